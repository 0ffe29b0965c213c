//! Team administration and profiles: invites, roles, suspension, password resets, the audit log, preferences and
//! group DMs.

use std::{collections::BTreeMap, fmt, net::IpAddr};

use chat::{
    AccountView, AuditView, Body, ChannelView, Command, CommandResponse, InviteId, InviteView,
    MessageId, MessageView, Rejection, RequestId, Role, SetProfile, Status, TeamAction, Usage,
    limits, limits::SECOND_US, plain,
};

use super::{
    Caller, NewSession, RequestContext, ServiceError,
    account::Account,
    channel::named,
    context::{page, unexpected_result},
    password,
    session::fresh_token,
    setting::sibling,
};
use crate::genesis::token_hash;

/// The default lifetime of an invite.
const INVITE_LIFETIME_S: u64 = 7 * 86_400;

/// The options of a new invite.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct NewInvite {
    /// The maximum number of uses. Defaults to one.
    pub uses: Option<u32>,
    /// The lifetime in seconds. Defaults to a week.
    pub lifetime_s: Option<u64>,
    /// The channels that invited users join.
    pub channels: Vec<String>,
}

/// An invite or password reset link. It cannot be retrieved again.
#[derive(Clone, Eq, PartialEq)]
pub struct Link {
    /// The secret token.
    pub token: String,
    /// The URL to open in a browser.
    pub url: String,
    /// The expiry time, in microseconds since 1970.
    pub expires_us: u64,
}

/// Omits the secret, so that it is never logged.
impl fmt::Debug for Link {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "a link until {}", self.expires_us)
    }
}

/// Changes to an account. `None` leaves a field unchanged.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct ChangeUser {
    /// Its new role.
    pub role: Option<Role>,
    /// Whether it is suspended.
    pub suspended: Option<bool>,
}

impl RequestContext {
    /// Creates an invite. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission, a channel does not exist, or a value is out of range.
    pub async fn make_invite(
        &self,
        caller: Caller,
        request: RequestId,
        asked: NewInvite,
    ) -> Result<(InviteView, Link), ServiceError> {
        let lifetime_s = asked.lifetime_s.unwrap_or(INVITE_LIFETIME_S);
        let channels = asked.channels.iter().map(|name| named(name));
        let channels = channels.collect::<Result<Vec<_>, _>>()?;
        let (token, token_hash) = fresh_token()?;
        let act = TeamAction::MakeInvite {
            token_hash,
            uses: asked.uses.unwrap_or(1),
            lifetime_us: lifetime_s.saturating_mul(SECOND_US),
            channels,
        };
        let accepted = self.execute_team_action(caller, request, act).await?;
        let CommandResponse::InviteMade { invite, expires_us } = accepted.answer else {
            return Err(unexpected_result(&accepted));
        };
        let made = self.read_state(|state| state.invites(caller.account, 0))?;
        let made = made.into_iter().find(|view| view.id == invite);
        // On a late retry the invite may already be used up or revoked.
        let made = made.ok_or(Rejection::NoSuchInvite)?;
        Ok((made, self.link("invite", token, expires_us)))
    }

    /// Lists active invites, newest first.
    ///
    /// # Errors
    /// The caller lacks the permission.
    pub async fn invites(&self, caller: Caller) -> Result<Vec<InviteView>, ServiceError> {
        self.barrier().await?;
        let now_us = self.service.clock_us();
        Ok(self.read_state(|state| state.invites(caller.account, now_us))?)
    }

    /// Revokes an invite.
    ///
    /// # Errors
    /// The caller lacks the permission, or the invite does not exist.
    pub async fn revoke_invite(
        &self,
        caller: Caller,
        request: RequestId,
        invite: InviteId,
    ) -> Result<(), ServiceError> {
        self.execute_team_action(caller, request, TeamAction::RevokeInvite { invite })
            .await
            .map(drop)
    }

    /// Changes an account's role, or suspends or unsuspends it.
    ///
    /// # Errors
    /// The caller may not change this account, or it does not exist.
    pub async fn change_user(
        &self,
        caller: Caller,
        request: RequestId,
        (name, change): (&str, ChangeUser),
    ) -> Result<AccountView, ServiceError> {
        let user = known_user(name)?;
        let role = change.role.map(|role| TeamAction::SetRole { user: user.clone(), role });
        let suspend = |suspended| TeamAction::Suspend { user: user.clone(), suspended };
        let acts = role.into_iter().chain(change.suspended.map(suspend));
        let mut is_asked = false;
        for (act, request) in acts.zip([request, sibling(request, 1)?]) {
            self.execute_team_action(caller, request, act).await?;
            is_asked = true;
        }
        if !is_asked {
            return Err(ServiceError::malformed(
                "specify a role, or whether the account is suspended",
            ));
        }
        Ok(self.read_state(|state| state.account_named(&user)).ok_or(Rejection::NoSuchUser)?)
    }

    /// Creates a single-use password reset link for an account.
    ///
    /// # Errors
    /// The caller may not reset this account's password, or it does not exist.
    pub async fn open_reset(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<Link, ServiceError> {
        let (token, token_hash) = fresh_token()?;
        let act = TeamAction::OpenReset { user: known_user(name)?, token_hash };
        let accepted = self.execute_team_action(caller, request, act).await?;
        let CommandResponse::ResetOpened { expires_us, .. } = accepted.answer else {
            return Err(unexpected_result(&accepted));
        };
        // A retry gets its first outcome even if the link has been revoked since. Do not return a dead link.
        self.read_untracked(|state| state.reset_link(&token_hash, 0))
            .ok_or(Rejection::NoSuchReset)?;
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
    ) -> Result<(), ServiceError> {
        let act = TeamAction::RevokeReset { user: known_user(name)? };
        self.execute_team_action(caller, request, act).await.map(drop)
    }

    /// Sets a new password with a reset link, ends all of the account's sessions, and creates a new one.
    ///
    /// # Errors
    /// The link is unknown, used or expired, or the password is invalid.
    pub async fn reset_password(
        &self,
        request: RequestId,
        from: IpAddr,
        (link, password): (&str, String),
    ) -> Result<NewSession, ServiceError> {
        let password = password::NewPassword::of(password)?;
        let shared = &self.service.shared;
        let attempt = shared.login_throttle.registration(from)?;
        let link = token_hash(token_in(link));
        self.barrier().await?;
        let now_us = self.service.clock_us();
        let known = self.read_untracked(|state| {
            let account = state.reset_link(&link, now_us)?;
            let phc = state.password_hash(&state.name(account)?)?.phc.to_owned();
            Some((account, phc))
        });
        let Some((account, phc)) = known else {
            attempt.failed();
            return Err(Rejection::ResetUnknown.into());
        };
        let password_hash = shared.passwords.hash(password, request.salt(), Some(phc)).await?;
        let (token, token_hash) = fresh_token()?;
        let reset = chat::Reset { account, link, password_hash, token_hash };
        let accepted = self.submit(&Command::new(request, Body::Reset(reset))).await?;
        drop(attempt);
        let CommandResponse::LoggedIn { expires_us, .. } = accepted.answer else {
            return Err(unexpected_result(&accepted));
        };
        Ok(self.opened(self.account(account)?, token, expires_us))
    }

    /// Lists the audit log, newest first, with the cursor of the next page.
    ///
    /// # Errors
    /// The caller lacks the permission, or `limit` is too large.
    pub async fn audit_log(
        &self,
        caller: Caller,
        before: Option<u64>,
        limit: Option<usize>,
    ) -> Result<(Vec<AuditView>, Option<u64>), ServiceError> {
        self.barrier().await?;
        let limit = page(limit)?;
        let items = self.read_state(|state| state.audit_log(caller.account, before, limit))?;
        let next = items.last().map(|last| last.index).filter(|_| items.len() == limit);
        Ok((items, next))
    }

    /// Returns the team's usage of its limits. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission.
    pub async fn usage(&self, caller: Caller) -> Result<Vec<Usage>, ServiceError> {
        self.barrier().await?;
        Ok(self.read_state(|state| state.usage(caller.account))?)
    }

    /// Sets the caller's display name and status. `None` leaves a value unchanged.
    ///
    /// # Errors
    /// A value is too long or has more than one line.
    pub async fn set_profile(
        &self,
        caller: Caller,
        request: RequestId,
        (display_name, status): (Option<String>, Option<Status>),
    ) -> Result<Account, ServiceError> {
        let display_name = display_name.map(|name| name.trim().to_owned());
        let status = status.map(|status| Status { text: status.text.trim().to_owned(), ..status });
        let profile = SetProfile { display_name, status };
        self.execute_team_action(caller, request, TeamAction::SetProfile(profile)).await?;
        self.me(caller)
    }

    /// Returns the caller's preferences, which sync across their devices.
    #[must_use]
    pub fn preferences(&self, caller: Caller) -> BTreeMap<String, String> {
        self.read_state(|state| {
            let kept = state.preferences(caller.account);
            kept.map(|(key, value)| (key.clone(), value.clone())).collect()
        })
    }

    /// Sets a preference. An empty value removes it.
    ///
    /// # Errors
    /// The key or value is too long, or the preference quota is used up.
    pub async fn set_preference(
        &self,
        caller: Caller,
        request: RequestId,
        (key, value): (String, String),
    ) -> Result<(), ServiceError> {
        let act = TeamAction::SetPreference { key, value };
        self.execute_team_action(caller, request, act).await.map(drop)
    }

    /// Returns the group DM of the caller and these users, creating it if needed.
    ///
    /// # Errors
    /// There are too few or too many users, or one of them does not exist.
    pub async fn open_group(
        &self,
        caller: Caller,
        request: RequestId,
        users: &[String],
    ) -> Result<ChannelView, ServiceError> {
        let users = users.iter().map(|user| known_user(user)).collect::<Result<_, _>>()?;
        let accepted =
            self.execute_team_action(caller, request, TeamAction::OpenGroup { users }).await?;
        let CommandResponse::ChannelCreated { conversation } = accepted.answer else {
            return Err(unexpected_result(&accepted));
        };
        let label = self.read_untracked(|state| state.label(caller.account, conversation));
        self.channel(caller, &label.unwrap_or_default())
    }

    /// Permanently deletes another user's message for everyone.
    ///
    /// # Errors
    /// The caller is not a moderator of the channel, or the message does not exist.
    pub async fn remove_message(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
    ) -> Result<MessageView, ServiceError> {
        self.execute_team_action(caller, request, TeamAction::RemoveMessage { message }).await?;
        self.message(caller, message).await
    }

    pub(super) async fn execute_team_action(
        &self,
        caller: Caller,
        request: RequestId,
        act: TeamAction,
    ) -> Result<chat::Accepted, ServiceError> {
        self.execute(caller, request, chat::Action::Team(act)).await
    }

    /// Builds a link with the token in the URL fragment, which never reaches a server's log.
    fn link(&self, what: &str, token: String, expires_us: u64) -> Link {
        let url = format!("{}/#{what}={token}", self.service.address().trim_end_matches('/'));
        Link { token, url, expires_us }
    }
}

impl super::Service {
    /// Returns the team's public URL, or this node's if there is none.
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

/// Extracts the token from a link, or returns the input if it is not a link.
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
    fn link_and_bare_token_are_equivalent() {
        for given in ["abc_-1", " abc_-1\n", "https://chat.example.org/#invite=abc_-1"] {
            assert_eq!(token_in(given), "abc_-1");
        }
    }
}
