//! Loads the initial state from the newest readable checkpoint.

use std::ops::RangeInclusive;

use bytes::Bytes;
use election::{EntryId, Index, Term};
use replication::{CheckpointHeader, ClusterConfig, read_chunks};
use wal::{Archive, CheckpointId, Entry};

use crate::{
    CheckpointError, Chunks, StateMachine,
    check::{CheckError, Encoding, compare_encoding},
    error::StateError,
};

/// A starting point for applying: a state and the log metadata up to it.
#[derive(Debug)]
pub struct Start<S> {
    /// The last entry that is applied to the state.
    pub at: EntryId,
    pub state: S,
    /// The configurations and the lineage up to that entry.
    pub head: CheckpointHeader,
    pub(crate) restored_level: u16,
}

/// The feature levels that a state can have.
#[derive(Clone, Copy, Debug)]
pub struct Levels {
    /// The level of the backup that the cluster began with, or 0. Such a cluster rises from level 1 again, which its
    /// state machine must not notice.
    pub restored: u16,
    /// The highest level of this version.
    pub supported: u16,
}

impl Levels {
    #[must_use]
    pub const fn up_to(supported: u16) -> Self {
        Self { restored: 0, supported }
    }
}

impl<S: StateMachine> Start<S> {
    /// Loads the newest readable checkpoint. Without one, starts from `initial` if `log` begins at the first entry.
    ///
    /// # Errors
    /// [`StateError::NoState`] if no checkpoint is readable and the log was purged. Also fails if this version is
    /// too old for a checkpoint, and on I/O errors.
    pub fn read(
        archive: &Archive,
        log: RangeInclusive<u64>,
        initial: S,
        levels: Levels,
    ) -> Result<Self, StateError> {
        let mut failure = StateError::NoState;
        for id in archive.checkpoints_before(*log.start()) {
            match Self::from_checkpoint(archive, id, levels) {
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
        Self { at: EntryId::default(), state, head: CheckpointHeader::default(), restored_level: 0 }
    }

    pub(crate) fn level(&self) -> u16 {
        self.head.configs.last().map_or(0, level_of).max(self.restored_level)
    }

    /// The checkpoint that this state was loaded from, or `None` for the initial state.
    pub(crate) fn source(&self, archive: &Archive) -> Option<CheckpointId> {
        archive.checkpoints().into_iter().find(|id| id.index == self.at.index.0)
    }

    /// Compares a state that has just been loaded with its checkpoint.
    ///
    /// # Errors
    /// [`CheckError::Lossy`].
    pub fn check_load(&self, archive: &Archive) -> Result<Encoding, CheckError> {
        self.source(archive).map_or(Ok(Encoding::Same), |id| self.compare_with(id))
    }

    pub(crate) fn compare_with(&self, stored: CheckpointId) -> Result<Encoding, CheckError> {
        compare_encoding(&self.head, &self.state, self.level(), stored)
    }

    /// Loads the given checkpoint.
    ///
    /// # Errors
    /// The checkpoint is unreadable, or this version does not support it.
    pub fn from_checkpoint(
        archive: &Archive,
        id: CheckpointId,
        levels: Levels,
    ) -> Result<Self, StateError> {
        Self::load(id, levels, |offset, bytes_max| {
            let read = archive.read_checkpoint(&id, offset, bytes_max);
            read.map(Option::unwrap_or_default)
        })
    }

    /// Loads a checkpoint through `read`, as [`read_state`] does.
    pub(crate) fn load(
        id: CheckpointId,
        levels: Levels,
        read: impl Fn(u64, usize) -> Result<Bytes, wal::Error> + Copy,
    ) -> Result<Self, StateError> {
        let (head, state) = read_state(levels, read)?;
        Ok(Self {
            at: EntryId { term: Term(id.term), index: Index(id.index) },
            state,
            head,
            restored_level: levels.restored,
        })
    }
}

/// Decodes a checkpoint. `read` returns its bytes from an offset, and no bytes at the end.
///
/// # Errors
/// `read` fails, or the bytes are not a checkpoint that this version supports.
fn read_state<S: StateMachine>(
    levels: Levels,
    read: impl Fn(u64, usize) -> Result<Bytes, wal::Error> + Copy,
) -> Result<(CheckpointHeader, S), StateError> {
    let (head, state_at) = CheckpointHeader::read(read)?
        .map_err(|error| StateError::UnreadableCheckpoint(error.to_string()))?;
    let level = head.configs.last().map_or(0, level_of).max(levels.restored);
    match Chunks::load(&mut read_chunks(read, state_at), level) {
        Ok(state) => Ok((head, state)),
        Err(CheckpointError::Read(error)) => Err(error.into()),
        // A newer version's values look malformed too.
        Err(CheckpointError::Malformed(reason)) if level <= levels.supported => {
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
