//! Commands for reactions, mentions, pins, saved messages and marking unread.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    command::Target,
    id::{AccountId, MessageId},
    limits::THREADS_LEVEL,
    request::RequestId,
};

/// An action on a message. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum MessageAction {
    /// Add or remove a reaction. Idempotent.
    React {
        /// The message.
        message: MessageId,
        /// A Unicode emoji, or `:name:` for a custom emoji.
        emoji: String,
        /// True to add the reaction, false to remove it.
        given: bool,
    },
    /// Send a message.
    Post(Posting),
    /// Mark a message and all later ones as unread.
    Unread {
        /// The message.
        message: MessageId,
    },
    /// Pin or unpin a message. Idempotent.
    Pin {
        /// The message.
        message: MessageId,
        /// True to pin, false to unpin.
        pinned: bool,
    },
    /// Add a message to the caller's saved messages, or remove it. Idempotent.
    Save {
        /// The message.
        message: MessageId,
        /// True to save, false to remove.
        saved: bool,
    },
}

impl MessageAction {
    /// The feature level that introduced it.
    pub(super) const fn level(&self) -> u16 {
        match self {
            Self::React { .. }
            | Self::Post(_)
            | Self::Unread { .. }
            | Self::Pin { .. }
            | Self::Save { .. } => THREADS_LEVEL,
        }
    }
}

/// A message with its mentions. The proposing node parses them from the body, and the fold does not parse it again.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Posting {
    /// The recipient.
    pub to: Target,
    /// The message body.
    pub text: String,
    /// The message of the same conversation that this one replies to.
    pub reply_to: Option<MessageId>,
    /// Reject as `out_of_order` unless this earlier request of the account is settled.
    pub after_request: Option<RequestId>,
    /// The mentioned accounts. Only the first [`MENTIONS_MAX`](crate::limits::MENTIONS_MAX) count.
    pub mentions: Vec<AccountId>,
    /// Everybody in the conversation is mentioned.
    pub everyone: bool,
}
