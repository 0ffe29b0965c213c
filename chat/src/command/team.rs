//! Commands for team administration: invites, roles, channel moderation and profiles.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    account::Role,
    id::{AccountId, ConversationId, InviteId, MessageId, TokenHash},
    limits::{ACCESS_LEVEL, TEAM_LEVEL},
    setting::Setting,
};

/// An action on the team, a channel or the caller's profile. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum TeamAction {
    /// Give an account another role.
    SetRole {
        /// The username.
        user: String,
        /// The new role.
        role: Role,
    },
    /// Suspend or unsuspend an account. Its messages stay.
    Suspend {
        /// The username.
        user: String,
        /// True for suspension, false for unsuspension.
        suspended: bool,
    },
    /// Create a single-use password-reset link.
    OpenReset {
        /// The username.
        user: String,
        /// SHA-256 of the link's token. A retry carries a new one, which replaces the first.
        token_hash: TokenHash,
    },
    /// Create an invite link.
    MakeInvite {
        /// SHA-256 of the link's token. A retry carries a new one, which replaces the first.
        token_hash: TokenHash,
        /// The maximum number of uses.
        uses: u32,
        /// The invite's lifetime, in microseconds.
        lifetime_us: u64,
        /// The names of the channels that invited users join.
        channels: Vec<String>,
    },
    /// Revoke an invite.
    RevokeInvite {
        /// The invite.
        invite: InviteId,
    },
    /// Set the caller's display name or status.
    SetProfile(SetProfile),
    /// Change a channel.
    SetChannel(SetChannel),
    /// Remove a user from a channel.
    RemoveMember {
        /// The channel's name.
        channel: String,
        /// The member's username.
        user: String,
    },
    /// Add or remove a channel moderator.
    SetRunner {
        /// The channel's name.
        channel: String,
        /// The member's username.
        user: String,
        /// True to add the moderator, false to remove them.
        runs: bool,
    },
    /// Permanently delete someone else's message for everyone.
    RemoveMessage {
        /// The message.
        message: MessageId,
    },
    /// Renew the session for a full lifetime.
    KeepSession,
    /// Store a preference that syncs across the caller's devices. Clients define its meaning.
    SetPreference {
        /// The preference's key.
        key: String,
        /// The value. An empty value removes the preference.
        value: String,
    },
    /// Find or create the group DM (a private channel) of exactly the caller and these users.
    OpenGroup {
        /// The other participants.
        users: Vec<String>,
    },
    /// Change a team-wide setting.
    Set(Setting),
    /// Revoke an account's unused password-reset link.
    RevokeReset {
        /// The username.
        user: String,
    },
    /// Permanently delete a channel with its messages and files.
    DeleteChannel {
        /// The channel's name.
        channel: String,
    },
}

/// A change to a profile. `None` leaves a field unchanged.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct SetProfile {
    /// The display name. An empty one falls back to the username.
    pub display_name: Option<String>,
    /// The status.
    pub status: Option<Status>,
}

/// A user's custom status.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Status {
    /// The status text; empty for no status.
    pub text: String,
    /// The expiry, in microseconds since 1970. `None` keeps the status until it is changed.
    pub until_us: Option<u64>,
}

/// A change to a channel. `None` leaves a field unchanged.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct SetChannel {
    /// The channel's current name.
    pub channel: String,
    /// The new name.
    pub name: Option<String>,
    /// The new topic.
    pub topic: Option<String>,
    /// Whether the channel is archived, which makes it read-only.
    pub archived: Option<bool>,
    /// Whether it is a default channel, which new accounts join automatically.
    pub for_newcomers: Option<bool>,
    /// The channel's retention.
    pub keep: Option<Keep>,
}

/// A channel's message retention.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Keep {
    /// Use the team's retention.
    AsAll,
    /// Keep messages forever.
    Forever,
    /// Keep messages for a fixed period.
    For {
        /// In microseconds.
        within_us: u64,
    },
}

/// Deletes expired messages. The leader proposes it, and the fold checks it against the entry's time.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Tick {
    /// The conversation.
    pub conversation: ConversationId,
    /// Up to this `seq`, but no more than [`TICK_MESSAGES_MAX`](crate::limits::TICK_MESSAGES_MAX) messages.
    pub upto: u64,
}

/// Sets a new password through a reset link, and opens a session. Needs no existing session.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Reset {
    /// The account whose password is set.
    pub account: AccountId,
    /// SHA-256 of the link's token.
    pub link: TokenHash,
    /// The new password as an argon2 PHC string, salted as in [`Register`](crate::Register).
    pub password_hash: String,
    /// SHA-256 of the token that opens the session. A retry carries a new one.
    pub token_hash: TokenHash,
}

impl TeamAction {
    /// The feature level that introduced it.
    pub(super) const fn level(&self) -> u16 {
        match self {
            Self::SetRole { .. }
            | Self::Suspend { .. }
            | Self::OpenReset { .. }
            | Self::MakeInvite { .. }
            | Self::RevokeInvite { .. }
            | Self::SetProfile(_)
            | Self::SetChannel(_)
            | Self::RemoveMember { .. }
            | Self::SetRunner { .. }
            | Self::RemoveMessage { .. }
            | Self::KeepSession
            | Self::SetPreference { .. }
            | Self::OpenGroup { .. } => TEAM_LEVEL,
            Self::Set(setting) => setting.level(),
            Self::RevokeReset { .. } | Self::DeleteChannel { .. } => ACCESS_LEVEL,
        }
    }

    /// The action without its token, for comparison with a retry.
    pub(crate) fn without_token(&self) -> Self {
        let mut act = self.clone();
        if let Self::OpenReset { token_hash, .. } | Self::MakeInvite { token_hash, .. } = &mut act {
            *token_hash = [0; 32];
        }
        act
    }
}
