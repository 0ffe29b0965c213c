//! Where the fold begins: at the newest checkpoint that can be read.

use std::{ops::RangeInclusive, time::Instant};

use bytes::Bytes;
use election::{EntryId, Index, Term};
use replication::{CheckpointHead, pieces};
use wal::{Archive, CheckpointId};

use super::{StateError, level_of};

/// Where a fold can begin: a state, and what is known of the log up to it.
#[derive(Debug)]
pub(crate) struct Start {
    /// The last entry that is folded into the state.
    pub(crate) at: EntryId,
    pub(crate) state: chat::State,
    /// The configurations and the lineage up to that entry.
    pub(crate) head: CheckpointHead,
}

impl Start {
    /// Begin at the newest checkpoint of the archive; or from nothing, when the log, which has these entries,
    /// reaches back to the first.
    ///
    /// # Errors
    /// [`StateError::NoState`] when no checkpoint can be read and the log lacks something before it; when this
    /// version is too old for one; when the system refuses.
    pub(crate) fn read(
        archive: &Archive,
        log: RangeInclusive<u64>,
        genesis: chat::Genesis,
    ) -> Result<Self, StateError> {
        for id in archive.checkpoints_before(*log.start()) {
            let begun = Instant::now();
            match Self::from_checkpoint(archive, id) {
                Ok(start) => {
                    tracing::info!(index = id.index, took = ?begun.elapsed(), "checkpoint read");
                    return Ok(start);
                }
                Err(StateError::Log(error @ wal::Error::Rotten { .. })) => {
                    let error = &error as &dyn std::error::Error;
                    tracing::error!(index = id.index, error, "checkpoint");
                }
                Err(error) => return Err(error),
            }
        }
        if *log.start() > 1 || *log.end() < archive.upto() {
            return Err(StateError::NoState);
        }
        archive.drop_checkpoints()?;
        Ok(Self::before_all(genesis))
    }

    /// The beginning before the first entry.
    pub(crate) fn before_all(genesis: chat::Genesis) -> Self {
        let (at, state) = (EntryId::default(), chat::State::new(genesis));
        Self { at, state, head: CheckpointHead::default() }
    }

    /// The beginning at one checkpoint.
    ///
    /// # Errors
    /// It cannot be read, or not by this version.
    pub(crate) fn from_checkpoint(archive: &Archive, id: CheckpointId) -> Result<Self, StateError> {
        let (head, state) = read_state(|offset, bytes_max| {
            let read = archive.read_checkpoint(&id, offset, bytes_max);
            read.map(Option::unwrap_or_default)
        })?;
        Ok(Self { at: EntryId { term: Term(id.term), index: Index(id.index) }, state, head })
    }
}

/// Read a whole checkpoint; `read` gives its bytes from an offset on, and none at its end.
///
/// # Errors
/// Those of `read`; the bytes are no checkpoint, or not one for this version.
pub(super) fn read_state(
    read: impl Fn(u64, usize) -> Result<Bytes, wal::Error> + Copy,
) -> Result<(CheckpointHead, chat::State), StateError> {
    let (head, state_at) = CheckpointHead::read(read)?
        .map_err(|error| StateError::UnreadableCheckpoint(error.to_string()))?;
    let state = chat::State::read_checkpoint(pieces(read, state_at))?;
    let level = head.configs.last().map_or(0, level_of);
    Ok((head, state.at_level(level)))
}
