//! Invite links: tokens that allow registration, with an expiry, a number of uses and channels to join. An existing
//! account can use one to join its channels.

mod withdrawal;

use alloc::{string::String, vec::Vec};
use core::cmp::Reverse;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    guests::GuestTerms,
    id::{AccountId, ConversationId, InviteId, TokenHash},
    limits::{self, CONVERSATIONS_PER_ACCOUNT_MAX, INVITE_USES_MAX, shrinkable},
    outcome::{Change, CommandResponse, Event},
    permissions::Permission,
    persistent_map::Map,
    problems::Problem,
    rejection::Rejection,
    scheduled::check_time,
    state::State,
};

/// Active invites per team.
pub const INVITES_MAX: usize = shrinkable(1_024);
/// Active invites of one admin: their share of [`INVITES_MAX`]. Owners are exempt.
pub const INVITES_PER_ADMIN_MAX: usize = shrinkable(512);
/// Channels per invite.
pub const INVITE_CHANNELS_MAX: usize = 16;

/// An invite.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Invite {
    pub(crate) id: InviteId,
    pub(crate) by: AccountId,
    pub(crate) expires_us: u64,
    /// The maximum number of uses.
    pub(crate) uses: u32,
    pub(crate) used: u32,
    pub(crate) channels: Vec<ConversationId>,
    /// Set if it creates guests. Stored in its own checkpoint section.
    #[serde(skip)]
    pub(crate) guest: Option<GuestTerms>,
    /// The log time of its creation, from level 17. Stored in its own checkpoint section.
    #[serde(skip)]
    pub(crate) created_us: Option<u64>,
}

impl Invite {
    pub(crate) const fn is_open(&self, time_us: u64) -> bool {
        time_us < self.expires_us && self.used < self.uses
    }
}

/// The limits and channels of an invite to create.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InviteTerms<'a> {
    pub(crate) uses: u32,
    pub(crate) lifetime_us: u64,
    pub(crate) channels: &'a [String],
    pub(crate) guest: Option<GuestTerms>,
}

/// An invite that can still be used.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct InviteView {
    /// The invite's id.
    pub id: InviteId,
    /// The name of the user who made it.
    pub by: String,
    /// The expiry, in log time.
    pub expires_us: u64,
    /// The maximum number of uses.
    pub uses: u32,
    /// The number of uses so far.
    pub used: u32,
    /// The invite's channels that the reader can see, without `#`.
    pub channels: Vec<String>,
    /// Set if it creates guests.
    pub guest: Option<GuestTerms>,
    /// The reason why nobody can join with it for now.
    pub problem: Option<Problem>,
}

impl State {
    pub(crate) fn make_invite(
        &mut self,
        entry: Entry,
        by: AccountId,
        token: TokenHash,
        InviteTerms { uses, lifetime_us, channels, guest }: InviteTerms<'_>,
    ) -> ExecResult {
        self.check_permission(by, Permission::Invite)?;
        limits::invite(uses, lifetime_us)?;
        if channels.len() > INVITE_CHANNELS_MAX {
            return Err(Rejection::InviteInvalid);
        }
        let until_us =
            guest.and_then(|it| it.until_us).map(|it| check_time(entry, it)).transpose()?;
        if guest.is_some() {
            self.check_may_have_guests()?;
            if channels.is_empty() {
                return Err(Rejection::GuestInviteInvalid);
            }
        }
        if self.invites.contains_key(&token) {
            return Err(Rejection::Malformed);
        }
        let channels = channels.iter().map(|name| self.visible_channel(by, name));
        let channels = channels.collect::<Result<Vec<ConversationId>, _>>()?;
        self.sweep_invites(entry.time_us);
        if self.invites.len() >= INVITES_MAX {
            return Err(Rejection::TooManyInvites);
        }
        self.check_invite_quota(by)?;
        let (id, expires_us) = (
            InviteId(entry.index),
            (entry.time_us + lifetime_us).min(until_us.unwrap_or(u64::MAX)),
        );
        let created_us = self.uptime().map(|_| entry.time_us);
        let invite = Invite { id, by, expires_us, uses, used: 0, channels, guest, created_us };
        self.invites.insert(token, invite);
        let action = if guest.is_some() && self.level >= limits::LEVEL_16 {
            AuditAction::GuestInviteMade { invite: id }
        } else {
            AuditAction::InviteMade { invite: id }
        };
        self.audit(entry, by, action);
        Ok((CommandResponse::InviteMade { invite: id, expires_us }, None))
    }

    /// Uses an invite or the owner's token with an existing account. A use is counted only if the account joins a
    /// channel. The registration policy does not apply, because no account is created.
    pub(crate) fn accept_invite(
        &mut self,
        entry: Entry,
        account: AccountId,
        token: &TokenHash,
    ) -> ExecResult {
        if self.owner_token == Some(*token) {
            if self.is_guest(account) {
                return Err(Rejection::InviteForMembers);
            }
            self.check_has_password(account)?;
            return Ok(self.claim_ownership(entry, account));
        }
        let invite = self.open_invite(token, entry.time_us).filter(|it| self.can_invite(it.by));
        let invite = invite.ok_or(Rejection::InviteUnknown)?;
        if self.is_guest(account) && invite.guest.is_none() {
            return Err(Rejection::InviteForMembers);
        }
        let mut channels = invite.channels.clone();
        channels.sort_unstable();
        channels.dedup();
        channels.retain(|id| {
            let channel = self.conversation_known(*id);
            self.is_visible(channel, invite.by)
                && self.has_capacity(*id)
                && !self.is_member(account, *id)
        });
        if channels.is_empty() {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if self.account_known(account).conversations.len() + channels.len()
            > CONVERSATIONS_PER_ACCOUNT_MAX
        {
            return Err(Rejection::TooManyConversations);
        }
        for id in channels {
            self.add_member(entry, account, id);
            self.record_join(id, account, account);
        }
        if let Some(invite) = self.invites.get_mut(&self.invite_key(token)) {
            invite.used += 1;
            let id = invite.id;
            self.revoke_copies_of(id);
        }
        let event = Event::InviteAccepted { index: entry.index, account };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }

    /// The labels of an invite's channels that `account` is a member of.
    #[must_use]
    pub fn joined_invite_channels(&self, account: AccountId, token: &TokenHash) -> Vec<String> {
        let mut labels = Vec::new();
        for &id in self
            .invites
            .get(&self.invite_key(token))
            .into_iter()
            .flat_map(|invite| &invite.channels)
        {
            let label = self.label(account, id).filter(|_| self.is_member(account, id));
            labels.extend(label.filter(|label| !labels.contains(label)));
        }
        labels
    }

    /// A membership event for each channel that `account` joined with the entry at `index` and is still in.
    pub fn invite_joins(&self, account: AccountId, index: u64) -> impl Iterator<Item = Event> {
        let joined = self.memberships(account).filter(move |it| it.member.joined == index);
        joined.map(move |it| Event::Member {
            index,
            conversation: it.id,
            account,
            change: Change::Joined,
        })
    }

    /// The creator and the guest terms of an invite that can still be used.
    #[must_use]
    pub fn inviter(
        &self,
        token: &TokenHash,
        now_us: u64,
    ) -> Option<(AccountId, Option<GuestTerms>)> {
        let invite = self.open_invite(token, now_us.max(self.time_us()))?;
        self.can_invite(invite.by).then_some((invite.by, invite.guest))
    }

    /// Gives an invite the token of a retry.
    pub(crate) fn replace_invite_token(&mut self, id: InviteId, token: TokenHash) {
        if let Some(before) = self.token_of_invite(id)
            && let Some(invite) = self.invites.remove(&before)
        {
            self.invites.insert(token, invite);
        }
    }

    pub(crate) fn revoke_invite(
        &mut self,
        entry: Entry,
        by: AccountId,
        invite: InviteId,
    ) -> ExecResult {
        self.check_permission(by, Permission::Invite)?;
        let token = self.token_of_invite(invite).ok_or(Rejection::NoSuchInvite)?;
        self.invites.remove(&token);
        self.audit(entry, by, AuditAction::InviteRevoked { invite });
        Ok((CommandResponse::SettingChanged, None))
    }

    /// Expired and used-up invites must have been removed first.
    fn check_invite_quota(&self, by: AccountId) -> Result<(), Rejection> {
        let own = self.invites.values().filter(|invite| invite.by == by);
        let is_full = self.has_team_quotas(by) && own.count() >= INVITES_PER_ADMIN_MAX;
        if is_full { Err(Rejection::InviteQuota) } else { Ok(()) }
    }

    /// Whether the account is active and has the permission to invite.
    pub(crate) fn can_invite(&self, account: AccountId) -> bool {
        self.is_active(account)
            && self.check_not_refused(account).is_ok()
            && self.check_permission(account, Permission::Invite).is_ok()
    }

    /// The invite that this token is for, if it can still be used.
    pub(crate) fn open_invite(&self, token: &TokenHash, time_us: u64) -> Option<&Invite> {
        let invite = self.invites.get(&self.invite_key(token)).filter(|it| it.is_open(time_us))?;
        (!self.has_safe_defaults() || !self.leads_guests_nowhere(invite)).then_some(invite)
    }

    /// Whether this is a guest invite none of whose channels can be joined.
    pub(crate) fn leads_guests_nowhere(&self, invite: &Invite) -> bool {
        let can_join = |id: &ConversationId| self.reads(invite.by, *id) && self.has_capacity(*id);
        invite.guest.is_some() && !invite.channels.iter().any(can_join)
    }

    fn token_of_invite(&self, id: InviteId) -> Option<TokenHash> {
        self.invites.iter().find(|(_, invite)| invite.id == id).map(|(token, _)| *token)
    }

    /// Removes expired and used-up invites.
    fn sweep_invites(&mut self, time_us: u64) {
        let over = self.invites.iter().filter(|(_, invite)| !invite.is_open(time_us));
        for token in over.map(|(token, _)| *token).collect::<Vec<_>>() {
            self.invites.remove(&token);
        }
    }

    /// The invites that can still be used, newest first.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`].
    pub fn invites(&self, reader: AccountId, now_us: u64) -> Result<Vec<InviteView>, Rejection> {
        self.check_permission(reader, Permission::Invite)?;
        Ok(self.open_invites(Some(reader), now_us))
    }

    /// Removes all invites, for a restore.
    #[must_use]
    pub fn without_invites(mut self) -> Self {
        self.invites = Map::new();
        self
    }

    /// The invites that can still be used, with the channels that `reader` sees, or else their creator.
    #[must_use]
    pub fn open_invites(&self, reader: Option<AccountId>, now_us: u64) -> Vec<InviteView> {
        let now_us = now_us.max(self.time_us());
        let open = self.invites.values().filter(|invite| invite.is_open(now_us));
        let open = open.filter(|invite| self.can_invite(invite.by));
        let mut all: Vec<_> = open
            .map(|invite| InviteView {
                id: invite.id,
                by: self.name(invite.by).unwrap_or_default(),
                expires_us: invite.expires_us,
                uses: invite.uses,
                used: invite.used,
                guest: invite.guest,
                problem: self.invite_problem(invite),
                channels: self.visible_channel_names(reader.unwrap_or(invite.by), &invite.channels),
            })
            .collect();
        all.sort_unstable_by_key(|invite| Reverse(invite.id));
        all
    }

    fn visible_channel_names(&self, reader: AccountId, ids: &[ConversationId]) -> Vec<String> {
        let seen = ids.iter().filter(|id| self.reads(reader, **id));
        seen.filter_map(|id| self.channel_name(*id)).collect()
    }
}

pub(crate) const INVITES: Section = Section {
    tag: 1,
    name: "invites",
    items: |state| all(state.invites.iter()),
    load: |state, bytes| {
        let (token, invite) = item::<(TokenHash, Invite)>(bytes)?;
        state.accounts.get(invite.by)?;
        invite.channels.iter().all(|id| state.has_channel(*id)).then_some(())?;
        state.invites.push(token, invite).ok()
    },
    check: |state, policy| {
        policy.limit(state.invites.len(), INVITES_MAX);
        for invite in state.invites.values() {
            let mut require = policy.about(invite.id);
            require("future_index", invite.id.0 <= state.applied());
            require("too_many_uses", (invite.used..=INVITE_USES_MAX).contains(&invite.uses));
            require("too_many_channels", invite.channels.len() <= INVITE_CHANNELS_MAX);
            // A refusal by the single sign-on provider only suspends an account's invites.
            let may_invite = state.is_active(invite.by)
                && state.check_permission(invite.by, Permission::Invite).is_ok();
            require("issuer_not_allowed", may_invite || state.level < limits::LEVEL_7);
        }
    },
};

pub(crate) const INVITE_TIMES: Section = Section {
    tag: 96,
    name: "invite_times",
    items: |state| {
        all(state.invites.iter().filter_map(|(token, it)| Some((token, it.created_us?))))
    },
    load: |state, bytes| {
        let (token, created_us) = item::<(TokenHash, u64)>(bytes)?;
        state.invites.get_mut(&token)?.created_us = Some(created_us);
        Some(())
    },
    check: |_, _| {},
};
