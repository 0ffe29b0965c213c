//! Team state: invites, password-reset links, profiles, preferences, channel retention and the audit log.

use alloc::{string::String, vec::Vec};
use core::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::{
    account::{Registration, Role},
    command::{Keep, Status},
    files::FileLimits,
    id::{AccountId, ConversationId, InviteId, MessageId, TokenHash},
    limits::{AUDIT_MAX, AUDIT_PER_MEMBER_MAX, RESETS_MAX},
    persistent_map::Map,
    setting::Setting,
};

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Team {
    /// At most [`INVITES_MAX`](crate::limits::INVITES_MAX), by the hash of their token.
    pub(crate) invites: Map<TokenHash, Invite>,
    /// At most [`RESETS_MAX`], by the hash of their token, and one for an account.
    pub(crate) resets: Map<TokenHash, ResetLink>,
    /// Only non-empty profiles are stored.
    pub(crate) profiles: Map<AccountId, Profile>,
    /// The newest [`AUDIT_MAX`], by the index of their entry.
    pub(crate) audit: Map<u64, AuditEntry>,
    /// The default channels, at most [`DEFAULT_CHANNELS_MAX`](crate::limits::DEFAULT_CHANNELS_MAX).
    pub(crate) for_newcomers: Map<ConversationId, ()>,
    /// Conversations that have their own retention, or in which retention has deleted messages.
    pub(crate) retention: Map<ConversationId, ChannelRetention>,
    /// At most [`PREFERENCES_MAX`](crate::limits::PREFERENCES_MAX) per account.
    pub(crate) preferences: Map<(AccountId, String), String>,
    /// Saved messages, at most [`SAVED_MAX`](crate::limits::SAVED_MAX) per account.
    pub(crate) saved: Map<(AccountId, MessageId), ConversationId>,
}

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
}

/// A conversation's retention, and its deletion progress.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct ChannelRetention {
    pub(crate) keep: Keep,
    /// All messages up to this `seq` are deleted.
    pub(crate) deleted_upto: u64,
    /// Whether a shorter team retention overrides `keep`. Stored in its own checkpoint section.
    #[serde(skip)]
    pub(crate) is_capped: bool,
}

/// A single-use password-reset link. A used one is kept until it expires, for retries.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct ResetLink {
    pub(crate) account: AccountId,
    pub(crate) expires_us: u64,
    pub(crate) is_used: bool,
    /// The account that created the link; unknown below [`ACCESS_LEVEL`](crate::limits::ACCESS_LEVEL). Stored in its
    /// own checkpoint section.
    #[serde(skip)]
    pub(crate) issuer: Option<AccountId>,
}

#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Profile {
    pub(crate) display_name: String,
    pub(crate) status: Status,
}

/// An audit log entry.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct AuditEntry {
    pub(crate) by: AccountId,
    pub(crate) time_us: u64,
    pub(crate) deed: AuditAction,
}

/// An action in the audit log. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum AuditAction {
    /// An account's role was changed.
    RoleSet {
        /// The account whose role was set.
        account: AccountId,
        /// The new role.
        role: Role,
    },
    /// An account was suspended or unsuspended.
    Suspended {
        /// The account.
        account: AccountId,
        /// True for suspension, false for unsuspension.
        suspended: bool,
    },
    /// A password-reset link was created.
    ResetOpened {
        /// The account that the link is for.
        account: AccountId,
    },
    /// An invite was made.
    InviteMade {
        /// The invite.
        invite: InviteId,
    },
    /// An invite was revoked.
    InviteRevoked {
        /// The invite.
        invite: InviteId,
    },
    /// The registration policy was changed.
    RegistrationSet {
        /// The new rule.
        registration: Registration,
    },
    /// The erasure deadline was changed.
    EraseWithinSet {
        /// In microseconds.
        within_us: u64,
    },
    /// A public channel was renamed, archived, or the like.
    ChannelSet {
        /// The channel.
        conversation: ConversationId,
    },
    /// A member was removed from a public channel.
    MemberRemoved {
        /// The channel.
        conversation: ConversationId,
        /// The member that was removed.
        account: AccountId,
    },
    /// Someone else's message was deleted from a public channel.
    MessageRemoved {
        /// The channel.
        conversation: ConversationId,
        /// The message.
        message: MessageId,
    },
    /// A team-wide setting was changed.
    Set(Setting),
    /// The file limits or file retention were changed.
    FileLimitsSet {
        /// All limits after the change.
        limits: FileLimits,
    },
    /// Someone else's custom emoji was removed.
    EmojiRemoved {
        /// The account that had added it.
        account: AccountId,
    },
    /// A password-reset link was revoked.
    ResetRevoked {
        /// The account that the link was for.
        account: AccountId,
    },
    /// An owner deleted a channel.
    ChannelDeleted {
        /// The deleted channel.
        conversation: ConversationId,
    },
}

impl AuditAction {
    /// Whether a channel moderator can do this without being an admin.
    pub(crate) const fn is_moderation(self) -> bool {
        matches!(
            self,
            Self::ChannelSet { .. } | Self::MemberRemoved { .. } | Self::MessageRemoved { .. }
        )
    }
}

impl Team {
    /// The invite that this token is for, if it can still be used.
    pub(crate) fn invite(&self, token: &TokenHash, time_us: u64) -> Option<&Invite> {
        self.invites.get(token).filter(|invite| invite.is_open(time_us))
    }

    pub(crate) fn token_of_invite(&self, id: InviteId) -> Option<TokenHash> {
        self.invites.iter().find(|(_, invite)| invite.id == id).map(|(token, _)| *token)
    }

    /// Removes expired and used-up invites.
    pub(crate) fn sweep_invites(&mut self, time_us: u64) {
        let over = self.invites.iter().filter(|(_, invite)| !invite.is_open(time_us));
        for token in over.map(|(token, _)| *token).collect::<Vec<_>>() {
            self.invites.remove(&token);
        }
    }

    /// Adds a password-reset link, replacing the account's previous one. At the limit, evicts the link that expires
    /// first.
    pub(crate) fn open_reset(&mut self, token: TokenHash, link: ResetLink, time_us: u64) {
        let is_over =
            |other: &ResetLink| other.account == link.account || other.expires_us <= time_us;
        let over = self.resets.iter().filter(|(_, other)| is_over(other));
        for token in over.map(|(token, _)| *token).collect::<Vec<_>>() {
            self.resets.remove(&token);
        }
        if self.resets.len() >= RESETS_MAX
            && let Some((&first, _)) = self.resets.iter().min_by_key(|(_, link)| link.expires_us)
        {
            self.resets.remove(&first);
        }
        self.resets.insert(token, link);
    }

    /// Removes a deleted account's data. Its audit log entries stay.
    pub(crate) fn forget(&mut self, account: AccountId) {
        self.profiles.remove(&account);
        for key in self.preferences_of(account).map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.preferences.remove(&(account, key));
        }
        for message in self.saved_by(account).map(|(message, _)| message).collect::<Vec<_>>() {
            self.saved.remove(&(account, message));
        }
        self.drop_resets(account);
    }

    /// Removes a deleted channel from the default channels, retention settings and invites.
    pub(crate) fn forget_channel(&mut self, id: ConversationId) {
        self.for_newcomers.remove(&id);
        self.retention.remove(&id);
        let affected = self.invites.iter().filter(|(_, invite)| invite.channels.contains(&id));
        for token in affected.map(|(token, _)| *token).collect::<Vec<_>>() {
            if let Some(invite) = self.invites.get_mut(&token) {
                invite.channels.retain(|channel| *channel != id);
            }
        }
    }

    pub(crate) fn preferences_of(
        &self,
        account: AccountId,
    ) -> impl Iterator<Item = (&String, &String)> {
        let own = self.preferences.after(Bound::Included(&(account, String::new())));
        let own = own.take_while(move |((of, _), _)| *of == account);
        own.map(|((_, key), value)| (key, value))
    }

    /// An account's saved messages, oldest first.
    pub(crate) fn saved_by(
        &self,
        account: AccountId,
    ) -> impl Iterator<Item = (MessageId, ConversationId)> {
        let own = self.saved.after(Bound::Included(&(account, MessageId::default())));
        let own = own.take_while(move |((of, _), _)| *of == account);
        own.map(|((_, message), conversation)| (*message, *conversation))
    }

    pub(crate) fn drop_resets(&mut self, account: AccountId) {
        let own = self.resets.iter().find(|(_, link)| link.account == account);
        if let Some((&token, _)) = own {
            self.resets.remove(&token);
        }
    }

    /// Appends to the audit log. Returns the entry that was evicted, if any.
    pub(crate) fn append_audit(&mut self, index: u64, audited: AuditEntry) -> Option<AuditEntry> {
        self.audit.insert(index, audited);
        if self.audit.len() > AUDIT_MAX { self.audit.pop_first().map(|(_, old)| old) } else { None }
    }

    /// Evicts a member's oldest moderation entry if they have used their share of the audit log.
    pub(crate) fn trim_audit_of(&mut self, member: AccountId) {
        let own = self.audit.iter().filter(|(_, it)| it.by == member && it.deed.is_moderation());
        let mut indexes = own.map(|(index, _)| *index);
        if let Some(oldest) = indexes.next()
            && 1 + indexes.count() >= AUDIT_PER_MEMBER_MAX
        {
            self.audit.remove(&oldest);
        }
    }
}

impl Invite {
    pub(crate) const fn is_open(&self, time_us: u64) -> bool {
        time_us < self.expires_us && self.used < self.uses
    }
}

impl Profile {
    pub(crate) const fn is_empty(&self) -> bool {
        self.display_name.is_empty() && self.status.text.is_empty()
    }
}
