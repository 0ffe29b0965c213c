//! Looking after a team: who comes, who may do what, who forgot a password, and how people call themselves.

use std::{collections::BTreeMap, fmt, net::IpAddr};

use chat::{
    AccountView, Answer, AuditView, Body, ChannelView, Command, InviteId, InviteView, MessageId,
    MessageView, Rejection, RequestId, Role, SetProfile, Status, TeamAct, Usage, limits,
    limits::SECOND_US, plain,
};

use super::{
    Call, Caller, Opened, Refusal,
    account::Account,
    call::{page, wrong_answer},
    channel::named,
    password,
    session::fresh_token,
    setting::sibling,
};
use crate::genesis::token_hash;

/// An invitation lasts this long when nothing is said.
const INVITE_LIFETIME_S: u64 = 7 * 86_400;

/// The terms of a new invitation.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct NewInvite {
    /// How many may register by it; one, when nothing is said.
    pub uses: Option<u32>,
    /// For how long, in seconds; a week, when nothing is said.
    pub lifetime_s: Option<u64>,
    /// The channels that they are in from the start.
    pub channels: Vec<String>,
}

/// A link that lets somebody in. Nobody can tell it again.
#[derive(Clone, Eq, PartialEq)]
pub struct Link {
    /// The secret in it.
    pub token: String,
    /// What to open in a browser.
    pub url: String,
    /// When it ends, in microseconds since 1970.
    pub expires_us: u64,
}

/// Without the secret: it stands in no log.
impl fmt::Debug for Link {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "a link until {}", self.expires_us)
    }
}

/// What is to become of an account.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct ChangeUser {
    /// Its new role.
    pub role: Option<Role>,
    /// Locked out, or let in again.
    pub suspended: Option<bool>,
}

impl Call {
    /// Makes an invitation, for owners and admins.
    ///
    /// # Errors
    /// The caller may not do that, a channel is not there, or a value is out of bounds.
    pub async fn make_invite(
        &self,
        caller: Caller,
        request: RequestId,
        asked: NewInvite,
    ) -> Result<(InviteView, Link), Refusal> {
        let lifetime_s = asked.lifetime_s.unwrap_or(INVITE_LIFETIME_S);
        let channels = asked.channels.iter().map(|name| named(name));
        let channels = channels.collect::<Result<Vec<_>, _>>()?;
        let (token, token_hash) = fresh_token()?;
        let act = TeamAct::MakeInvite {
            token_hash,
            uses: asked.uses.unwrap_or(1),
            lifetime_us: lifetime_s.saturating_mul(SECOND_US),
            channels,
        };
        let accepted = self.act_in_team(caller, request, act).await?;
        let Answer::InviteMade { invite, expires_us } = accepted.answer else {
            return Err(wrong_answer(&accepted));
        };
        let made = self.look(|state| state.invites(caller.account, 0))?;
        let made = made.into_iter().find(|view| view.id == invite);
        // Made long ago, and asked for again: it may be used up, or revoked.
        let made = made.ok_or(Rejection::NoSuchInvite)?;
        Ok((made, self.link("invite", token, expires_us)))
    }

    /// The invitations that can still be used, newest first.
    ///
    /// # Errors
    /// The caller may not see them.
    pub async fn invites(&self, caller: Caller) -> Result<Vec<InviteView>, Refusal> {
        self.barrier().await?;
        let now_us = self.service.clock_us();
        Ok(self.look(|state| state.invites(caller.account, now_us))?)
    }

    /// Ends an invitation before its time.
    ///
    /// # Errors
    /// The caller may not do that, or there is none such.
    pub async fn revoke_invite(
        &self,
        caller: Caller,
        request: RequestId,
        invite: InviteId,
    ) -> Result<(), Refusal> {
        self.act_in_team(caller, request, TeamAct::RevokeInvite { invite }).await.map(drop)
    }

    /// Gives an account another role, locks it out, or lets it in again.
    ///
    /// # Errors
    /// The caller may not do that to this account, or there is none such.
    pub async fn change_user(
        &self,
        caller: Caller,
        request: RequestId,
        (name, change): (&str, ChangeUser),
    ) -> Result<AccountView, Refusal> {
        let user = known_user(name)?;
        let role = change.role.map(|role| TeamAct::SetRole { user: user.clone(), role });
        let suspend = |suspended| TeamAct::Suspend { user: user.clone(), suspended };
        let acts = role.into_iter().chain(change.suspended.map(suspend));
        let mut is_asked = false;
        for (act, request) in acts.zip([request, sibling(request, 1)?]) {
            self.act_in_team(caller, request, act).await?;
            is_asked = true;
        }
        if !is_asked {
            return Err(Refusal::malformed("say a role, or whether the account is suspended"));
        }
        Ok(self.look(|state| state.account_named(&user)).ok_or(Rejection::NoSuchUser)?)
    }

    /// Makes a link by which an account sets a new password, once.
    ///
    /// # Errors
    /// The caller may not do that to this account, or there is none such.
    pub async fn open_reset(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<Link, Refusal> {
        let (token, token_hash) = fresh_token()?;
        let act = TeamAct::OpenReset { user: known_user(name)?, token_hash };
        let accepted = self.act_in_team(caller, request, act).await?;
        let Answer::ResetOpened { expires_us, .. } = accepted.answer else {
            return Err(wrong_answer(&accepted));
        };
        // A retry gets its first outcome even if the link has been revoked since. Do not return a dead link.
        self.peek(|state| state.reset_link(&token_hash, 0)).ok_or(Rejection::NoSuchReset)?;
        Ok(self.link("reset", token, expires_us))
    }

    /// Revokes an account's unused password-reset link.
    ///
    /// # Errors
    /// The caller may not reset this account's password, or there is no active link.
    pub async fn revoke_reset(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<(), Refusal> {
        let act = TeamAct::RevokeReset { user: known_user(name)? };
        self.act_in_team(caller, request, act).await.map(drop)
    }

    /// Sets a new password by a one-time link, ends all sessions of the account, and opens one.
    ///
    /// # Errors
    /// The link is unknown, was used or is too old, or the password is none.
    pub async fn reset_password(
        &self,
        request: RequestId,
        from: IpAddr,
        (link, password): (&str, String),
    ) -> Result<Opened, Refusal> {
        let password = password::New::of(password)?;
        let desk = &self.service.shared;
        let attempt = desk.throttle.registration(from)?;
        let link = token_hash(token_in(link));
        self.barrier().await?;
        let now_us = self.service.clock_us();
        let known = self.peek(|state| {
            let account = state.reset_link(&link, now_us)?;
            let phc = state.password_hash(&state.name(account)?)?.phc.to_owned();
            Some((account, phc))
        });
        let Some((account, phc)) = known else {
            attempt.failed();
            return Err(Rejection::ResetUnknown.into());
        };
        let password_hash = desk.passwords.hash(password, request.salt(), Some(phc)).await?;
        let (token, token_hash) = fresh_token()?;
        let reset = chat::Reset { account, link, password_hash, token_hash };
        let accepted = self.submit(&Command::new(request, Body::Reset(reset))).await?;
        drop(attempt);
        let Answer::LoggedIn { expires_us, .. } = accepted.answer else {
            return Err(wrong_answer(&accepted));
        };
        Ok(self.opened(self.account(account)?, token, expires_us))
    }

    /// What owners and admins did, newest first, and where the next page begins: before this entry.
    ///
    /// # Errors
    /// The caller may not see it, or the page is too large.
    pub async fn audit_log(
        &self,
        caller: Caller,
        before: Option<u64>,
        limit: Option<usize>,
    ) -> Result<(Vec<AuditView>, Option<u64>), Refusal> {
        self.barrier().await?;
        let limit = page(limit)?;
        let items = self.look(|state| state.audit_log(caller.account, before, limit))?;
        let next = items.last().map(|last| last.index).filter(|_| items.len() == limit);
        Ok((items, next))
    }

    /// What is used of the bounds that a team may reach, for owners and admins.
    ///
    /// # Errors
    /// The caller may not see it.
    pub async fn usage(&self, caller: Caller) -> Result<Vec<Usage>, Refusal> {
        self.barrier().await?;
        Ok(self.look(|state| state.usage(caller.account))?)
    }

    /// Says how the caller is called, and what they are up to; what is missing stays.
    ///
    /// # Errors
    /// It is too long, or not one line.
    pub async fn set_profile(
        &self,
        caller: Caller,
        request: RequestId,
        (display_name, status): (Option<String>, Option<Status>),
    ) -> Result<Account, Refusal> {
        let display_name = display_name.map(|name| name.trim().to_owned());
        let status = status.map(|status| Status { text: status.text.trim().to_owned(), ..status });
        let profile = SetProfile { display_name, status };
        self.act_in_team(caller, request, TeamAct::SetProfile(profile)).await?;
        self.me(caller)
    }

    /// What the caller keeps for their own devices.
    #[must_use]
    pub fn preferences(&self, caller: Caller) -> BTreeMap<String, String> {
        self.look(|state| {
            let kept = state.preferences(caller.account);
            kept.map(|(key, value)| (key.clone(), value.clone())).collect()
        })
    }

    /// Keeps something for the caller's own devices; an empty value removes it.
    ///
    /// # Errors
    /// Its name or value is too long, or there is too much already.
    pub async fn set_preference(
        &self,
        caller: Caller,
        request: RequestId,
        (key, value): (String, String),
    ) -> Result<(), Refusal> {
        let act = TeamAct::SetPreference { key, value };
        self.act_in_team(caller, request, act).await.map(drop)
    }

    /// The talk of the caller and these people: the one that there is, or a new one.
    ///
    /// # Errors
    /// They are too few or too many, or one of them is not there.
    pub async fn open_group(
        &self,
        caller: Caller,
        request: RequestId,
        users: &[String],
    ) -> Result<ChannelView, Refusal> {
        let users = users.iter().map(|user| known_user(user)).collect::<Result<_, _>>()?;
        let accepted = self.act_in_team(caller, request, TeamAct::OpenGroup { users }).await?;
        let Answer::ChannelCreated { conversation } = accepted.answer else {
            return Err(wrong_answer(&accepted));
        };
        let label = self.peek(|state| state.label(caller.account, conversation));
        self.channel(caller, &label.unwrap_or_default())
    }

    /// Deletes a message of somebody else for everyone and for good.
    ///
    /// # Errors
    /// The caller does not run the channel, or there is no such message.
    pub async fn remove_message(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
    ) -> Result<MessageView, Refusal> {
        self.act_in_team(caller, request, TeamAct::RemoveMessage { message }).await?;
        self.message(caller, message).await
    }

    pub(super) async fn act_in_team(
        &self,
        caller: Caller,
        request: RequestId,
        act: TeamAct,
    ) -> Result<chat::Accepted, Refusal> {
        self.act(caller, request, chat::Action::Team(act)).await
    }

    /// What follows `#` reaches no server's log.
    fn link(&self, what: &str, token: String, expires_us: u64) -> Link {
        let url = format!("{}/#{what}={token}", self.service.address().trim_end_matches('/'));
        Link { token, url, expires_us }
    }
}

impl super::Service {
    /// Where people open the chat: at the team's address, or at this node where there is none.
    #[must_use]
    pub fn address(&self) -> String {
        if let Some(public) = &self.inner.public {
            return public.clone();
        }
        let me = self.inner.me;
        let core = self.inner.core.borrow();
        core.config.member(me).map(|member| member.client.clone()).unwrap_or_default()
    }
}

/// The secret in a link, or what was given instead of one.
pub(super) fn token_in(link: &str) -> &str {
    let link = plain::word(link);
    link.split_once('#').and_then(|(_, after)| after.split_once('=')).map_or(link, |(_, it)| it)
}

pub(super) fn known_user(name: &str) -> Result<String, Rejection> {
    limits::name(plain::name(name, '@')).map_err(|_invalid| Rejection::NoSuchUser)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_as_good_as_its_token() {
        for given in ["abc_-1", " abc_-1\n", "https://chat.example.org/#invite=abc_-1"] {
            assert_eq!(token_in(given), "abc_-1");
        }
    }
}
