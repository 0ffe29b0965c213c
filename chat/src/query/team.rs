//! Team queries: invites, password-reset links, the audit log, preferences and statuses.

use alloc::{string::String, vec::Vec};
use core::{cmp::Reverse, ops::Bound};

use crate::{
    command::Status,
    id::{AccountId, ConversationId, InviteId, TokenHash},
    limits::{self, GROUP_MAX},
    permissions::Permission,
    rejection::Rejection,
    state::State,
    team::AuditAction,
};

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
}

/// An audit log entry.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AuditView {
    /// The index of its entry.
    pub index: u64,
    /// Its log time.
    pub time_us: u64,
    /// The name of the user who did it.
    pub by: String,
    /// The action.
    pub deed: AuditAction,
    /// The affected user's name.
    pub user: Option<String>,
    /// The affected channel's name, without `#`.
    pub channel: Option<String>,
}

impl State {
    /// The invites that can still be used, newest first.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`].
    pub fn invites(&self, reader: AccountId, now_us: u64) -> Result<Vec<InviteView>, Rejection> {
        self.check_permission(reader, Permission::Invite)?;
        let now_us = now_us.max(self.time_us());
        let open = self.team.invites.values().filter(|invite| invite.is_open(now_us));
        let open = open.filter(|invite| self.can_invite(invite.by));
        let mut all: Vec<_> = open
            .map(|invite| InviteView {
                id: invite.id,
                by: self.name(invite.by).unwrap_or_default(),
                expires_us: invite.expires_us,
                uses: invite.uses,
                used: invite.used,
                channels: self.channels_seen(reader, &invite.channels),
            })
            .collect();
        all.sort_unstable_by_key(|invite| Reverse(invite.id));
        Ok(all)
    }

    fn channels_seen(&self, reader: AccountId, ids: &[ConversationId]) -> Vec<String> {
        let seen = ids.iter().filter(|id| self.conversation_known(**id).is_seen_by(reader));
        seen.filter_map(|id| self.channel_name(*id)).collect()
    }

    fn channel_name(&self, id: ConversationId) -> Option<String> {
        if let Some(name) = self.tombstones.names.get(&id) {
            return Some(name.as_str().into());
        }
        self.label(AccountId::default(), id)?.strip_prefix('#').map(String::from)
    }

    /// The account that a password-reset link is for, until the link expires. A used link is included, for retries.
    /// `now_us` is the node's clock.
    #[must_use]
    pub fn reset_link(&self, link: &TokenHash, now_us: u64) -> Option<AccountId> {
        let link = self.team.resets.get(link)?;
        (now_us.max(self.time_us()) < link.expires_us).then_some(link.account)
    }

    /// The audit log before the entry `before`, newest first.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`], [`Rejection::LimitInvalid`].
    pub fn audit_log(
        &self,
        reader: AccountId,
        before: Option<u64>,
        limit: usize,
    ) -> Result<Vec<AuditView>, Rejection> {
        self.check_permission(reader, Permission::ViewAuditLog)?;
        let limit = limits::page(limit)?;
        let before = before.unwrap_or(u64::MAX);
        let older = self.team.audit.iter().rev().skip_while(|(index, _)| **index >= before);
        let views = older.take(limit).map(|(&index, audited)| {
            let (account, conversation) = audited.deed.concerned();
            AuditView {
                index,
                time_us: audited.time_us,
                by: self.name(audited.by).unwrap_or_default(),
                deed: audited.deed,
                user: account.and_then(|account| self.name(account)),
                channel: conversation.and_then(|id| self.channel_name(id)),
            }
        });
        Ok(views.collect())
    }

    /// An account's preferences.
    pub fn preferences(&self, account: AccountId) -> impl Iterator<Item = (&String, &String)> {
        self.team.preferences_of(account)
    }

    /// For a group DM, the other participants' usernames; otherwise empty.
    #[must_use]
    pub fn group_participants(&self, reader: AccountId, id: ConversationId) -> Vec<String> {
        let group = self.conversations.get(&id).filter(|conversation| conversation.is_group());
        let people = group.into_iter().flat_map(|conversation| conversation.members.keys());
        let others = people.filter(|person| **person != reader).take(GROUP_MAX);
        others.filter_map(|person| self.name(*person)).collect()
    }

    /// An account's status, unless it has expired.
    #[must_use]
    pub fn status(&self, account: AccountId, now_us: u64) -> Option<Status> {
        let status = &self.team.profiles.get(&account)?.status;
        let is_over = status.until_us.is_some_and(|until_us| until_us <= now_us);
        (!status.text.is_empty() && !is_over).then(|| status.clone())
    }

    /// The names of the default channels, without `#`.
    #[must_use]
    pub fn default_channels(&self) -> Vec<String> {
        let ids = self.team.for_newcomers.after(Bound::Unbounded).map(|(id, ())| *id);
        ids.filter_map(|id| self.channel_name(id)).collect()
    }
}

impl AuditAction {
    /// The affected account and channel.
    const fn concerned(self) -> (Option<AccountId>, Option<ConversationId>) {
        match self {
            Self::RoleSet { account, .. }
            | Self::Suspended { account, .. }
            | Self::ResetOpened { account }
            | Self::ResetRevoked { account }
            | Self::EmojiRemoved { account } => (Some(account), None),
            Self::ChannelSet { conversation }
            | Self::ChannelDeleted { conversation }
            | Self::MessageRemoved { conversation, .. } => (None, Some(conversation)),
            Self::MemberRemoved { conversation, account } => (Some(account), Some(conversation)),
            Self::InviteMade { .. }
            | Self::InviteRevoked { .. }
            | Self::RegistrationSet { .. }
            | Self::Set(_)
            | Self::FileLimitsSet { .. }
            | Self::EraseWithinSet { .. } => (None, None),
        }
    }
}
