//! What looks after a team: who may come, who may do what, how a channel is run, how people call themselves.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    account::Role,
    id::{AccountId, ConversationId, InviteId, MessageId, TokenHash},
    limits::{ACCESS_LEVEL, TEAM_LEVEL},
    setting::Setting,
};

/// One act of it, in a session. Later kinds are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum TeamAct {
    /// Give an account another role.
    SetRole {
        /// The account's name.
        user: String,
        /// The new one.
        role: Role,
    },
    /// Lock an account out, or let it in again. What it wrote stays.
    Suspend {
        /// The account's name.
        user: String,
        /// Out, or in again.
        suspended: bool,
    },
    /// Make a link by which an account sets a new password, once.
    OpenReset {
        /// The account's name.
        user: String,
        /// SHA-256 of the link's token. A retry brings a fresh one, which takes the place of the first.
        token_hash: TokenHash,
    },
    /// Make a link by which people register.
    MakeInvite {
        /// SHA-256 of the link's token. A retry brings a fresh one, which takes the place of the first.
        token_hash: TokenHash,
        /// How many may.
        uses: u32,
        /// For how long, in microseconds.
        lifetime_us: u64,
        /// The channels that they are in from the start, by name.
        channels: Vec<String>,
    },
    /// End an invitation before its time.
    RevokeInvite {
        /// Which one.
        invite: InviteId,
    },
    /// Say how one is called, and what one is up to.
    SetProfile(SetProfile),
    /// Change a channel.
    SetChannel(SetChannel),
    /// Have somebody be in a channel no longer.
    RemoveMember {
        /// The channel's name.
        channel: String,
        /// The member's name.
        user: String,
    },
    /// Share running a channel with a member of it, or take that back.
    SetRunner {
        /// The channel's name.
        channel: String,
        /// The member's name.
        user: String,
        /// From now on, or no longer.
        runs: bool,
    },
    /// Delete a message of somebody else for everyone and for good.
    RemoveMessage {
        /// Which one.
        message: MessageId,
    },
    /// The session is in use: it ends a whole lifetime from now.
    KeepSession,
    /// Keep something for one's own devices: clients say what it means.
    SetPreference {
        /// What it is called.
        key: String,
        /// What it is; empty for nothing.
        value: String,
    },
    /// Talk to several people: a private channel of exactly these and oneself, the one that there is or a new one.
    OpenGroup {
        /// The others.
        users: Vec<String>,
    },
    /// Change a setting of the whole chat.
    Set(Setting),
    /// Revoke an account's unused password-reset link.
    RevokeReset {
        /// The account's name.
        user: String,
    },
    /// Permanently delete a channel with its messages and files.
    DeleteChannel {
        /// The channel's name.
        channel: String,
    },
}

/// What is missing stays.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct SetProfile {
    /// What people call the account; empty for its name.
    pub display_name: Option<String>,
    /// What it is up to.
    pub status: Option<Status>,
}

/// What somebody is up to, and until when.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Status {
    /// In words; empty for nothing.
    pub text: String,
    /// It shows until then, in microseconds since 1970; without an end until it is changed.
    pub until_us: Option<u64>,
}

/// What is missing stays.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct SetChannel {
    /// The channel's name now.
    pub channel: String,
    /// Its name from now on.
    pub name: Option<String>,
    /// What it is about.
    pub topic: Option<String>,
    /// Nobody writes to an archived channel; whoever could read it still can.
    pub archived: Option<bool>,
    /// New accounts are members from the start.
    pub for_newcomers: Option<bool>,
    /// How long its messages are kept.
    pub keep: Option<Keep>,
}

/// How long the messages of a channel are kept.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Keep {
    /// As everywhere.
    AsAll,
    /// Whatever holds elsewhere.
    Forever,
    /// So long.
    For {
        /// In microseconds.
        within_us: u64,
    },
}

/// Delete what was kept for long enough. Proposed by the leader's node; the fold judges it by log time.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Tick {
    /// Where.
    pub conversation: ConversationId,
    /// Up to this `seq`, but no more than [`TICK_MESSAGES_MAX`](crate::limits::TICK_MESSAGES_MAX) messages.
    pub upto: u64,
}

/// Set a new password by a one-time link, and open a session. Not done in a session.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Reset {
    /// The account whose password is set.
    pub account: AccountId,
    /// SHA-256 of the link's token.
    pub link: TokenHash,
    /// The new password as an argon2 PHC string, salted as in [`Register`](crate::Register).
    pub password_hash: String,
    /// SHA-256 of the token that the session answers to. A retry brings a fresh one.
    pub token_hash: TokenHash,
}

impl TeamAct {
    /// The feature level that brought it.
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

    /// What a retry has in common with the first attempt.
    pub(crate) fn without_token(&self) -> Self {
        let mut act = self.clone();
        if let Self::OpenReset { token_hash, .. } | Self::MakeInvite { token_hash, .. } = &mut act {
            *token_hash = [0; 32];
        }
        act
    }
}
