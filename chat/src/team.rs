//! What the state holds of a team beside its accounts and conversations: invitations, one-time links,
//! how people call themselves, and who did what to whom.

use alloc::{string::String, vec::Vec};
use core::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::{
    account::{Registration, Role},
    command::{Keep, Status},
    files::FileLimits,
    id::{AccountId, ConversationId, InviteId, MessageId, TokenHash},
    limits::{AUDIT_MAX, AUDIT_PER_MEMBER_MAX, RESETS_MAX},
    map::Map,
    setting::Setting,
};

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Team {
    /// At most [`INVITES_MAX`](crate::limits::INVITES_MAX), by the hash of their token.
    pub(crate) invites: Map<TokenHash, Invite>,
    /// At most [`RESETS_MAX`], by the hash of their token, and one for an account.
    pub(crate) resets: Map<TokenHash, Link>,
    /// Of those who say anything.
    pub(crate) profiles: Map<AccountId, Profile>,
    /// The newest [`AUDIT_MAX`], by the index of their entry.
    pub(crate) audit: Map<u64, Audited>,
    /// Where whoever registers is from the start, at most
    /// [`NEWCOMER_CHANNELS_MAX`](crate::limits::NEWCOMER_CHANNELS_MAX).
    pub(crate) for_newcomers: Map<ConversationId, ()>,
    /// The conversations that keep messages for a time of their own, or have deleted some for their age.
    pub(crate) kept: Map<ConversationId, Kept>,
    /// What people keep for their own devices, at most
    /// [`PREFERENCES_MAX`](crate::limits::PREFERENCES_MAX) each.
    pub(crate) preferences: Map<(AccountId, String), String>,
    /// The messages that people want to find again, at most [`SAVED_MAX`](crate::limits::SAVED_MAX) each.
    pub(crate) saved: Map<(AccountId, MessageId), ConversationId>,
}

/// An invitation.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Invite {
    pub(crate) id: InviteId,
    pub(crate) by: AccountId,
    pub(crate) expires_us: u64,
    /// How many may register by it, and how many have.
    pub(crate) uses: u32,
    pub(crate) used: u32,
    pub(crate) channels: Vec<ConversationId>,
}

/// How long a conversation keeps its messages, and how far that was done.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Kept {
    pub(crate) keep: Keep,
    /// All messages up to this `seq` are deleted.
    pub(crate) deleted_upto: u64,
    /// Whether a shorter team retention overrides `keep`. Stored in its own checkpoint section.
    #[serde(skip)]
    pub(crate) is_capped: bool,
}

/// A one-time link to a new password. A used one is known until its end, for retries.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Link {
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

/// Something that was done, and by whom.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Audited {
    pub(crate) by: AccountId,
    pub(crate) time_us: u64,
    pub(crate) deed: Deed,
}

/// What was done. Later kinds are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Deed {
    /// An account has another role.
    RoleSet {
        /// The account whose role was set.
        account: AccountId,
        /// Which one.
        role: Role,
    },
    /// An account was locked out, or let in again.
    Suspended {
        /// The account that was locked out or let in.
        account: AccountId,
        /// Out, or in again.
        suspended: bool,
    },
    /// A link to a new password was made.
    ResetOpened {
        /// For whom.
        account: AccountId,
    },
    /// An invitation was made.
    InviteMade {
        /// Which one.
        invite: InviteId,
    },
    /// An invitation was ended before its time.
    InviteRevoked {
        /// Which one.
        invite: InviteId,
    },
    /// Others may register than before.
    RegistrationSet {
        /// The new rule.
        registration: Registration,
    },
    /// Deleted texts are erased within another time.
    EraseWithinSet {
        /// In microseconds.
        within_us: u64,
    },
    /// A public channel was renamed, archived, or the like.
    ChannelSet {
        /// Which one.
        conversation: ConversationId,
    },
    /// Somebody was put out of a public channel.
    MemberRemoved {
        /// Which one.
        conversation: ConversationId,
        /// The member that was removed.
        account: AccountId,
    },
    /// A message of somebody else was deleted for everyone in a public channel.
    MessageRemoved {
        /// Which one.
        conversation: ConversationId,
        /// The message.
        message: MessageId,
    },
    /// A setting of the whole chat has another value.
    Set(Setting),
    /// Files may be larger or smaller than before, or are kept for another time.
    FileLimitsSet {
        /// All that holds from then on.
        limits: FileLimits,
    },
    /// An emoji that somebody else had added was taken away.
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

impl Deed {
    /// Whether a channel moderator can do this without being an admin.
    pub(crate) const fn is_moderation(self) -> bool {
        matches!(
            self,
            Self::ChannelSet { .. } | Self::MemberRemoved { .. } | Self::MessageRemoved { .. }
        )
    }
}

impl Team {
    /// The invitation that this token is for, if it can still be used.
    pub(crate) fn invite(&self, token: &TokenHash, time_us: u64) -> Option<&Invite> {
        self.invites.get(token).filter(|invite| invite.is_open(time_us))
    }

    pub(crate) fn token_of_invite(&self, id: InviteId) -> Option<TokenHash> {
        self.invites.iter().find(|(_, invite)| invite.id == id).map(|(token, _)| *token)
    }

    /// Forget invitations that nobody can use any more.
    pub(crate) fn sweep_invites(&mut self, time_us: u64) {
        let over = self.invites.iter().filter(|(_, invite)| !invite.is_open(time_us));
        for token in over.map(|(token, _)| *token).collect::<Vec<_>>() {
            self.invites.remove(&token);
        }
    }

    /// Make a link to a new password the only one of its account; of too many the first to end goes.
    pub(crate) fn open_reset(&mut self, token: TokenHash, link: Link, time_us: u64) {
        let is_over = |other: &Link| other.account == link.account || other.expires_us <= time_us;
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

    /// Nothing of an account is left here when it is deleted, but for what it did.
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

    /// Removes a deleted channel from the default channels, retention settings and invitations.
    pub(crate) fn forget_channel(&mut self, id: ConversationId) {
        self.for_newcomers.remove(&id);
        self.kept.remove(&id);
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

    /// The messages that somebody saved, in the order in which they were sent.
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
    pub(crate) fn note(&mut self, index: u64, audited: Audited) -> Option<Audited> {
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
