//! Checkpoints (Raft's snapshots): the serialized state, from which a node starts instead of replaying the whole
//! log.
//!
//! A checkpoint is a sequence of postcard-encoded parts, without separators:
//!
//! ```text
//!   Version  Head
//!   Account       its requests, sessions (with their tokens), hidden messages    for each account
//!   Conversation  its members, its messages in packed chunks                     for each conversation
//!   Section       its items                                                      V2: for each kind in use
//! ```
//!
//! Invariants:
//! - The encoding is canonical: equal states give the same bytes on every node, and any accepted checkpoint
//!   re-encodes to itself.
//! - Nothing is stored twice. Indexes, counts and other derived data are rebuilt on reading, so a loaded state is
//!   consistent whatever the input was.
//! - The loader refuses only what the state cannot represent, or what could make a query or the fold panic. It never
//!   corrects a state. All other rules are [policy](crate::policy).
//! - Apart from the state, reading and writing need memory for only a few parts. A number from the input never sets
//!   the size of an allocation.
//!
//! These formats are released and frozen (see the golden files). New data goes into a new [section].

mod authors;
mod input;
mod output;
mod read;
pub(crate) mod section;
mod validate;
mod write;

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    accounts::{Role, registration::Registration},
    id::{AccountId, ConversationId, SessionId, TokenHash},
    limits::{NAME_BYTES_MAX, PASSWORD_HASH_BYTES_MAX, TOPIC_BYTES_MAX},
    messages::{packed::PACKED_BYTES_MAX, store::CHUNK_MESSAGES},
    request::RequestId,
};

/// Maximum size of a part, in bytes. It does not apply to the items of sections, which have a length prefix.
const PART_BYTES_MAX: usize = 8 << 10;

const _: () = assert!(
    CHUNK_MESSAGES * PACKED_BYTES_MAX as u64 <= PART_BYTES_MAX as u64,
    "a chunk of messages fits in a part"
);
const _: () = assert!(
    NAME_BYTES_MAX + PASSWORD_HASH_BYTES_MAX + TOPIC_BYTES_MAX + 256 <= PART_BYTES_MAX,
    "an account or channel fits in a part"
);

/// An error reading a checkpoint.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum CheckpointError<E> {
    /// The byte source failed.
    Source(E),
    /// The checkpoint has a version, section or variant that this build does not know. The node must be upgraded.
    UpgradeNeeded,
    /// The bytes are not the encoding of any state.
    Malformed {
        /// The end of the first invalid part, or its start if it cannot be decoded.
        offset: u64,
        /// The name of the section with that part.
        section: &'static str,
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
    /// The greatest request id that was evicted.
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

/// A conversation. Conversations are stored in creation order.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct ConversationPart<'a> {
    id: ConversationId,
    #[serde(borrow)]
    kind: KindPart<'a>,
    members: u64,
    messages: u64,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
enum KindPart<'a> {
    Direct(AccountId, AccountId),
    Channel {
        name: &'a str,
        topic: &'a str,
        private: bool,
        created_us: u64,
    },
    /// A channel in its undo period, whose name another one may have.
    DeletedChannel {
        name: &'a str,
        topic: &'a str,
        created_us: u64,
    },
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
            Self::UpgradeNeeded => {
                f.write_str("the checkpoint was written by a newer version: upgrade this node")
            }
            Self::Malformed { offset, section } => {
                write!(f, "the chat checkpoint is malformed at offset {offset}, in `{section}`")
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
