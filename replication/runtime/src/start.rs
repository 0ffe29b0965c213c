//! Loads the fold's initial state from the newest readable checkpoint.

use std::{ops::RangeInclusive, time::Instant};

use bytes::Bytes;
use election::{EntryId, Index, Term};
use replication::{CheckpointHeader, read_chunks};
use wal::{Archive, CheckpointId};

use super::{StateError, level_of};
use crate::feature_level;

/// A starting point for the fold: a state and the log metadata up to it.
#[derive(Debug)]
pub struct Start {
    /// The last entry that is folded into the state.
    pub at: EntryId,
    /// The chat state to start from.
    pub state: chat::State,
    /// The configurations and the lineage up to that entry.
    pub head: CheckpointHeader,
}

impl Start {
    /// Loads the newest readable checkpoint. Without one, starts from genesis if `log` begins at the first entry.
    ///
    /// # Errors
    /// [`StateError::NoState`] if no checkpoint is readable and the log was purged. Also fails if this version is
    /// too old for a checkpoint, and on I/O errors.
    pub fn read(
        archive: &Archive,
        log: RangeInclusive<u64>,
        genesis: chat::Genesis,
    ) -> Result<Self, StateError> {
        let mut failure = StateError::NoState;
        for id in archive.checkpoints_before(*log.start()) {
            let started = Instant::now();
            match Self::from_checkpoint(archive, id) {
                Ok(start) => {
                    tracing::info!(index = id.index, took = ?started.elapsed(), "checkpoint read");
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
        Ok(Self::from_genesis(genesis))
    }

    /// Returns the state before the first entry.
    pub(crate) fn from_genesis(genesis: chat::Genesis) -> Self {
        let (at, state) = (EntryId::default(), chat::State::new(genesis));
        Self { at, state, head: CheckpointHeader::default() }
    }

    /// Loads the given checkpoint.
    ///
    /// # Errors
    /// The checkpoint is unreadable, or this version does not support it.
    pub(crate) fn from_checkpoint(archive: &Archive, id: CheckpointId) -> Result<Self, StateError> {
        let (head, state) = read_state(|offset, bytes_max| {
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
pub(super) fn read_state(
    read: impl Fn(u64, usize) -> Result<Bytes, wal::Error> + Copy,
) -> Result<(CheckpointHeader, chat::State), StateError> {
    let (head, state_at) = CheckpointHeader::read(read)?
        .map_err(|error| StateError::UnreadableCheckpoint(error.to_string()))?;
    let level = head.configs.last().map_or(0, level_of);
    match chat::State::read_checkpoint(read_chunks(read, state_at)) {
        // A newer version's values look malformed too.
        Err(error @ chat::CheckpointError::Malformed { .. })
            if level <= feature_level::supported() =>
        {
            Err(StateError::InvalidCheckpoint(error.to_string()))
        }
        state => Ok((head, state?.at_level(level))),
    }
}
