//! The commands that a handle proposes. Each is a [`Request`] in postcard, and a call's is followed by its own command.

use serde::{Deserialize, Serialize};

use super::{App, encoding, keys::Key};

/// The most bytes that a call's request takes before its command.
const HEAD_BYTES_MAX: usize = 96;

// This is stored. Add variants only at the end, and change no field.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum Request<'a> {
    /// Starts a session, which expires after it was idle for that long.
    Open {
        #[serde(borrow)]
        identity: Identity<'a>,
        idle_us_max: u64,
    },
    /// Drops the replies below `floor`, which nobody awaits any more.
    Release { session: u64, floor: u64 },
    /// Does that too, and applies a command unless the session already has its number.
    Call { session: u64, floor: u64, number: u64, key: Option<Key> },
}

/// The type of the state. The first session binds a cluster to it.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct Identity<'a> {
    /// The name that serde has for it.
    pub(super) name: &'a str,
    /// The checksum of its `Default`, from which the log is replayed until it is compacted.
    pub(super) initial: u32,
}

impl Identity<'static> {
    pub(super) fn of<A: App>(initial: &A) -> Self {
        // A state without an encoding fails at its first check, with the cause.
        let bytes = encoding::encode(initial, usize::MAX).unwrap_or_default();
        Self { name: encoding::names(initial).0, initial: crc32fast::hash(&bytes) }
    }
}

impl<'a> Request<'a> {
    pub(super) fn encode(&self, command: &[u8]) -> Vec<u8> {
        let mut out = Vec::with_capacity(HEAD_BYTES_MAX + command.len());
        postcard::to_extend(self, &mut out).expect("a request has an encoding");
        out.extend_from_slice(command);
        out
    }

    /// Returns the request, and the command of a call.
    pub(super) fn decode(bytes: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let (request, rest) = postcard::take_from_bytes(bytes).ok()?;
        (rest.is_empty() != matches!(request, Self::Call { .. })).then_some((request, rest))
    }
}
