//! The presence packets that a node broadcasts to its peers, encoded with postcard.
//!
//! The format is positional. A later version may add variants or append fields, which this one ignores.

use bytes::Bytes;
use chat::AccountId;
use serde::{Deserialize, Serialize};

use super::{Presence, Typing};

/// The random id of one run of a node. The users of a restarted node's previous run expire like those of a dead
/// node, which gives them time to reconnect.
pub(super) type SourceId = u128;

/// A packet between nodes.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum Packet {
    /// The changes that lead from the previous version of the sender's list to `version`. Without changes, it is a
    /// heartbeat that repeats the current version.
    Update { source: SourceId, version: u64, changes: Vec<(AccountId, Presence)> },
    /// The sender's whole list.
    Snapshot { source: SourceId, version: u64, users: Vec<(AccountId, Presence)> },
    /// A request for the whole list of `source`.
    SnapshotRequest { source: SourceId },
    /// The users who are typing on the sender.
    Typing(Vec<Typing>),
}

impl Packet {
    pub(super) fn encode(&self) -> Bytes {
        // Plain numbers always encode.
        postcard::to_vec(self).unwrap_or_default().into()
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}
