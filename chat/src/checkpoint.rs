//! The state as bytes, and back: what a node begins its fold with instead of the whole log.
//!
//! One part after another, each in postcard, without anything between them:
//!
//! ```text
//!   Version  Head
//!   Account  its requests, sessions (each with its tokens), hidden messages      for each account
//!   Talk     its members, its messages in packed chunks                          for each conversation
//!   Section  its items                                                           V2: for each kind in use
//! ```
//!
//! What always holds:
//! - Equal states give the same bytes, on every node. Bytes that are read are the bytes that the state
//!   read from them gives.
//! - Nothing stands there twice: indexes, counts and whatever else follows from the rest are made anew, so a state
//!   that was read has its parts in order, whatever the bytes were.
//! - Beside the state, reading and writing take the memory of a few parts. A number that was read never sets the
//!   size of an allocation.
//!
//! The shapes here are released and frozen (golden bytes in the tests). What comes later is a new
//! [section].

mod access;
mod authors;
mod face;
mod file;
mod input;
mod judge;
mod output;
mod read;
pub(crate) mod section;
mod talk;
mod team;
mod write;

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    account::{Registration, Role},
    id::{AccountId, ConversationId, SessionId, TokenHash},
    limits::{NAME_BYTES_MAX, PASSWORD_HASH_BYTES_MAX, TOPIC_BYTES_MAX},
    message::{CHUNK_MESSAGES, PACKED_BYTES_MAX},
    request::RequestId,
};

/// Bytes of the longest part.
const PART_BYTES_MAX: usize = 8 << 10;

const _: () = assert!(
    CHUNK_MESSAGES * PACKED_BYTES_MAX as u64 <= PART_BYTES_MAX as u64,
    "a chunk of messages is a part"
);
const _: () = assert!(
    NAME_BYTES_MAX + PASSWORD_HASH_BYTES_MAX + TOPIC_BYTES_MAX + 256 <= PART_BYTES_MAX,
    "and so is whatever has names in it"
);

/// Why a checkpoint cannot be read.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CheckpointError<E> {
    /// The bytes cannot be had.
    Source(E),
    /// The checkpoint has a version, or something else, that this build does not know: this node must be upgraded.
    UpgradeNeeded,
    /// No state is written like this.
    Malformed {
        /// Where the first impossible part ends, or where it begins when it is not whole.
        offset: u64,
    },
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
enum Version {
    V1,
    /// The parts of V1, then sections.
    V2,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct Head {
    applied: u64,
    time_us: u64,
    hash: u64,
    owner_token: Option<TokenHash>,
    registration: Registration,
    erase_within_us: u64,
    followed_by_none_us: Option<u64>,
    followed_by_one_us: Option<u64>,
    swept: AccountId,
    accounts: u64,
    conversations: u64,
}

/// An account, in the order of registration.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct AccountPart<'a> {
    id: AccountId,
    name: &'a str,
    role: Role,
    password_hash: &'a str,
    password_generation: u32,
    deleted: bool,
    /// The greatest id of a request that was dropped for the cap.
    dropped: Option<RequestId>,
    requests: u64,
    sessions: u64,
    hidden: u64,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct SessionPart {
    id: SessionId,
    opened_us: u64,
    tokens: u64,
    access: u64,
}

/// A conversation, in the order in which they began.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct TalkPart<'a> {
    id: ConversationId,
    #[serde(borrow)]
    kind: KindPart<'a>,
    members: u64,
    messages: u64,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
enum KindPart<'a> {
    Direct(AccountId, AccountId),
    Channel { name: &'a str, topic: &'a str, private: bool, created_us: u64 },
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct MemberPart {
    id: AccountId,
    joined: u64,
    read_upto: u64,
}

impl<E: fmt::Display> fmt::Display for CheckpointError<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Source(_) => f.write_str("the checkpoint cannot be read"),
            Self::UpgradeNeeded => f.write_str(
                "a checkpoint with something that this build does not know: upgrade this node",
            ),
            Self::Malformed { offset } => {
                write!(f, "bytes that are no checkpoint of the chat, at {offset}")
            }
        }
    }
}

impl<E: core::error::Error + 'static> core::error::Error for CheckpointError<E> {
    fn source(&self) -> Option<&(dyn core::error::Error + 'static)> {
        match self {
            Self::Source(error) => Some(error),
            Self::UpgradeNeeded | Self::Malformed { .. } => None,
        }
    }
}
