//! Loads the initial state from the newest readable checkpoint.

use std::ops::RangeInclusive;

use bytes::Bytes;
use election::{EntryId, Index, Term};
use replication::{CheckpointHeader, ClusterConfig, read_chunks};
use wal::{Archive, CheckpointId, Entry};

use crate::{CheckpointError, Chunks, StateMachine, error::StateError};

/// A starting point for applying: a state and the log metadata up to it.
#[derive(Debug)]
pub struct Start<S> {
    /// The last entry that is applied to the state.
    pub at: EntryId,
    pub state: S,
    /// The configurations and the lineage up to that entry.
    pub head: CheckpointHeader,
}

impl<S: StateMachine> Start<S> {
    /// Loads the newest readable checkpoint. Without one, starts from `initial` if `log` begins at the first entry.
    /// `supported` is the highest feature level of this version.
    ///
    /// # Errors
    /// [`StateError::NoState`] if no checkpoint is readable and the log was purged. Also fails if this version is
    /// too old for a checkpoint, and on I/O errors.
    pub fn read(
        archive: &Archive,
        log: RangeInclusive<u64>,
        initial: S,
        supported: u16,
    ) -> Result<Self, StateError> {
        let mut failure = StateError::NoState;
        for id in archive.checkpoints_before(*log.start()) {
            match Self::from_checkpoint(archive, id, supported) {
                Ok(start) => {
                    tracing::info!(index = id.index, "checkpoint read");
                    return Ok(start);
                }
                Err(StateError::Log(error @ wal::Error::Rotten { .. })) => {
                    let error = &error as &dyn std::error::Error;
                    tracing::error!(index = id.index, error, "checkpoint");
                }
                Err(error @ StateError::InvalidCheckpoint(_)) => {
                    tracing::error!(index = id.index, %error, "trying an older checkpoint");
                    // The peers have the same bytes, so a state transfer would not help.
                    failure = error;
                }
                Err(error) => return Err(error),
            }
        }
        if *log.start() > 1 || *log.end() < archive.upto() {
            return Err(failure);
        }
        archive.drop_checkpoints()?;
        Ok(Self::new(initial))
    }

    /// Starts before the first entry.
    pub fn new(state: S) -> Self {
        Self { at: EntryId::default(), state, head: CheckpointHeader::default() }
    }

    /// Loads the given checkpoint.
    ///
    /// # Errors
    /// The checkpoint is unreadable, or this version does not support it.
    pub fn from_checkpoint(
        archive: &Archive,
        id: CheckpointId,
        supported: u16,
    ) -> Result<Self, StateError> {
        let (head, state) = read_state(supported, |offset, bytes_max| {
            let read = archive.read_checkpoint(&id, offset, bytes_max);
            read.map(Option::unwrap_or_default)
        })?;
        Ok(Self { at: EntryId { term: Term(id.term), index: Index(id.index) }, state, head })
    }
}

/// Decodes a checkpoint. `read` returns its bytes from an offset, and no bytes at the end.
///
/// # Errors
/// `read` fails, or the bytes are not a checkpoint that this version supports.
pub(crate) fn read_state<S: StateMachine>(
    supported: u16,
    read: impl Fn(u64, usize) -> Result<Bytes, wal::Error> + Copy,
) -> Result<(CheckpointHeader, S), StateError> {
    let (head, state_at) = CheckpointHeader::read(read)?
        .map_err(|error| StateError::UnreadableCheckpoint(error.to_string()))?;
    let level = head.configs.last().map_or(0, level_of);
    match S::read_checkpoint(Chunks(&mut read_chunks(read, state_at)), level) {
        Ok(state) => Ok((head, state)),
        Err(CheckpointError::Read(error)) => Err(error.into()),
        // A newer version's values look malformed too.
        Err(CheckpointError::Malformed(reason)) if level <= supported => {
            Err(StateError::InvalidCheckpoint(reason))
        }
        Err(CheckpointError::Malformed(reason) | CheckpointError::Unsupported(reason)) => {
            Err(StateError::UnreadableCheckpoint(reason))
        }
    }
}

/// Returns the feature level of a configuration entry. A version that cannot decode it has already halted.
#[must_use]
pub fn level_of(entry: &Entry) -> u16 {
    ClusterConfig::decode(&entry.payload).map_or(0, |config| config.level)
}
