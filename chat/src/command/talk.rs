//! What people do with messages beside writing them.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    command::Target,
    id::{AccountId, MessageId},
    limits::TALK_LEVEL,
    request::RequestId,
};

/// One act of it, in a session. Later kinds are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum TalkAct {
    /// React to a message, or take that back. No error when it is so already.
    React {
        /// Which one.
        message: MessageId,
        /// With what.
        emoji: String,
        /// From now on, or no longer.
        given: bool,
    },
    /// Send a message.
    Post(Posting),
    /// Count a message and all after it as not read.
    Unread {
        /// Which one.
        message: MessageId,
    },
    /// Pin a message to its conversation, or take it off. No error when it is so already.
    Pin {
        /// Which one.
        message: MessageId,
        /// From now on, or no longer.
        pinned: bool,
    },
    /// Put a message on one's own list, or take it off. No error when it is so already.
    Save {
        /// Which one.
        message: MessageId,
        /// From now on, or no longer.
        saved: bool,
    },
}

impl TalkAct {
    /// The feature level that brought it.
    pub(super) const fn level(&self) -> u16 {
        match self {
            Self::React { .. }
            | Self::Post(_)
            | Self::Unread { .. }
            | Self::Pin { .. }
            | Self::Save { .. } => TALK_LEVEL,
        }
    }
}

/// A message, and whom it mentions: its node has found them in the text, and nobody looks there again.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Posting {
    /// To whom.
    pub to: Target,
    /// The text.
    pub text: String,
    /// The message of the same conversation that this one answers.
    pub reply_to: Option<MessageId>,
    /// Refuse as `out_of_order` unless this earlier request of the account is settled.
    pub after_request: Option<RequestId>,
    /// The accounts mentioned: of more than [`MENTIONS_MAX`](crate::limits::MENTIONS_MAX) the first ones.
    pub mentions: Vec<AccountId>,
    /// Everybody in the conversation is mentioned.
    pub everyone: bool,
}
