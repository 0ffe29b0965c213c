//! Compares a loaded state with the bytes that it came from, by encoding it again.
//!
//! The stored length and checksum stand for those bytes. The disk is not read, so damage never looks like a mismatch.

use replication::CheckpointHeader;
use wal::CheckpointId;

use super::{CheckError, catch_panic};
use crate::{Sink, StateMachine};

/// The result of a comparison that does not fail the check.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Encoding {
    Same,
    /// The bytes differ, but the state machine does not declare them canonical.
    Differs,
}

/// The running length and checksum of an encoding, as in a [`CheckpointId`].
#[derive(Default)]
pub(crate) struct Digest {
    bytes: u64,
    checksum: crc32fast::Hasher,
}

impl Digest {
    pub(crate) fn update(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len() as u64;
        self.checksum.update(bytes);
    }

    pub(crate) fn add_state(&mut self, state: &impl StateMachine) -> Result<(), wal::Error> {
        Sink::fill(state, &mut |bytes| {
            self.update(bytes);
            Ok(())
        })
    }

    pub(crate) fn finish(self) -> (u64, u32) {
        (self.bytes, self.checksum.finalize())
    }

    /// Adds the encoding of `loaded`, and compares the result with `stored`.
    pub(crate) fn compare(
        mut self,
        loaded: &impl StateMachine,
        level: u16,
        stored: (u64, u32),
    ) -> Result<Encoding, CheckError> {
        let encoded = catch_panic(|| self.add_state(loaded));
        if matches!(encoded, Ok(Ok(()))) && self.finish() == stored {
            Ok(Encoding::Same)
        } else if loaded.is_canonical(level) {
            Err(CheckError::Lossy)
        } else {
            Ok(Encoding::Differs)
        }
    }
}

/// Compares a header and a state with the checkpoint from which they were loaded. A backup has the default header.
///
/// # Errors
/// [`CheckError::Lossy`].
pub fn compare_encoding(
    head: &CheckpointHeader,
    loaded: &impl StateMachine,
    level: u16,
    stored: CheckpointId,
) -> Result<Encoding, CheckError> {
    let mut digest = Digest::default();
    digest.update(&head.encode());
    digest.compare(loaded, level, (stored.bytes, stored.checksum))
}
