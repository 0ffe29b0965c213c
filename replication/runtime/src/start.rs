//! Loads the initial state from the newest readable checkpoint.

use std::{iter, ops::RangeInclusive, sync::Arc};

use bytes::Bytes;
use election::{EntryId, Index, Term};
use replication::{CheckpointHeader, ClusterConfig, read_chunks};
use wal::{Archive, CheckpointId, Entry};

use crate::{
    CheckpointError, Chunks, CommandId, Sink, StateMachine,
    applier::apply_commands,
    check::{
        CheckError, Digest, Encoding, ReadCheckpoint, catch_panic, compare_encoding, difference,
    },
    database::{Directory, Scratch},
    error::StateError,
    file_error::chain,
    shared_entry::Sharing,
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
    /// The state before the first entry, from which a replay begins while the log does.
    pub(crate) initial: Option<Arc<S>>,
    /// The place of a state on disk. This field is dropped after the state.
    pub(crate) directory: Directory,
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
        scratch: &Scratch,
    ) -> Result<Self, StateError> {
        let mut failure = StateError::NoState;
        for id in archive.checkpoints_before(*log.start()) {
            match Self::load(id, levels, scratch, reader(archive, id)) {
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
        Self::first(initial, scratch)
    }

    /// Starts before the first entry, with a state that can apply it.
    pub(crate) fn first(initial: S, scratch: &Scratch) -> Result<Self, StateError> {
        if S::IS_ON_DISK { Self::copy_of(&initial, scratch) } else { Ok(Self::new(initial)) }
    }

    /// Copies the initial state into a database.
    fn copy_of(initial: &S, scratch: &Scratch) -> Result<Self, StateError> {
        let invalid = |what| StateError::InvalidCheckpoint(format!("the initial state: {what}"));
        let bytes = Sink::collect(initial).map_err(|error| invalid(chain(&error)))?;
        let directory = scratch.create::<S>()?;
        let state = read_state(&mut iter::once(Ok(bytes.clone())), 0, true, &directory, 0)?;
        let is_lossy = initial.is_canonical(0) && Sink::collect(&state).ok() != Some(bytes);
        match difference(initial, &state).or_else(|| is_lossy.then(|| "its bytes".to_owned())) {
            Some(part) => Err(invalid(format!("its copy differs in {part}"))),
            None => Ok(Self { directory, ..Self::new(state) }),
        }
    }

    /// Returns a clone, which does not own the directory.
    pub(crate) fn snapshot(&self) -> Self {
        let (at, head, restored_level) = (self.at, self.head.clone(), self.restored_level);
        Self {
            at,
            head,
            restored_level,
            initial: self.initial.clone(),
            ..Self::new(self.state.clone())
        }
    }

    /// Starts before the first entry.
    pub fn new(state: S) -> Self {
        Self {
            at: EntryId::default(),
            state,
            head: CheckpointHeader::default(),
            restored_level: 0,
            initial: None,
            directory: Directory::default(),
        }
    }

    pub(crate) fn level(&self) -> u16 {
        self.head.configs.last().map_or(0, level_of).max(self.restored_level)
    }

    pub(crate) fn sharing(&self) -> Sharing {
        Sharing::of::<S>(self.restored_level, &self.head.configs)
    }

    /// Applies the next entries without an observer, and without a flush. The `skipped` commands are left out.
    pub(crate) fn apply(
        &mut self,
        entries: &[Entry],
        skipped: &[CommandId],
    ) -> Result<(), StateError> {
        let mut sharing = self.sharing();
        for entry in entries {
            apply_commands(&mut self.state, entry, self.restored_level, sharing, skipped, drop)?;
            sharing.record::<S>(entry);
            self.head.record(entry);
            self.at = EntryId { term: Term(entry.term), index: Index(entry.index) };
        }
        Ok(())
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

    /// The length and the checksum that the checkpoint of this state has.
    pub(crate) fn digest(&self) -> Result<(u64, u32), wal::Error> {
        let mut digest = Digest::default();
        digest.update(&self.head.encode());
        digest.add_state(&self.state)?;
        Ok(digest.finish())
    }

    /// Loads one of this node's own checkpoints, as a restart would.
    pub(crate) fn load_copy(
        &self,
        id: CheckpointId,
        scratch: &Scratch,
        read: ReadCheckpoint<'_>,
    ) -> Result<Self, StateError> {
        Self::load(id, Levels { restored: self.restored_level, supported: u16::MAX }, scratch, read)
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
        Self::load(id, levels, &Scratch::default(), reader(archive, id))
    }

    /// Loads a checkpoint. `read` returns its bytes from an offset, and no bytes at the end.
    pub(crate) fn load(
        id: CheckpointId,
        levels: Levels,
        scratch: &Scratch,
        read: impl Fn(u64, usize) -> Result<Bytes, wal::Error> + Copy,
    ) -> Result<Self, StateError> {
        let (head, state_at) = read_header(read)?;
        let level = head.configs.last().map_or(0, level_of).max(levels.restored);
        let (mut chunks, directory) = (read_chunks(read, state_at), scratch.create::<S>()?);
        Ok(Self {
            at: EntryId { term: Term(id.term), index: Index(id.index) },
            state: read_state(&mut chunks, level, level <= levels.supported, &directory, id.index)?,
            head,
            restored_level: levels.restored,
            initial: None,
            directory,
        })
    }
}

pub(crate) fn reader(
    archive: &Archive,
    id: CheckpointId,
) -> impl Fn(u64, usize) -> Result<Bytes, wal::Error> + Copy {
    move |offset, bytes_max| {
        Ok(archive.read_checkpoint(&id, offset, bytes_max)?.unwrap_or_default())
    }
}

/// Returns a checkpoint's header, and the offset of its state.
pub(crate) fn read_header(
    read: impl Fn(u64, usize) -> Result<Bytes, wal::Error>,
) -> Result<(CheckpointHeader, u64), StateError> {
    CheckpointHeader::read(read)?
        .map_err(|error| StateError::UnreadableCheckpoint(error.to_string()))
}

fn read_state<S: StateMachine>(
    chunks: &mut dyn Iterator<Item = Result<Bytes, wal::Error>>,
    level: u16,
    is_level_supported: bool,
    directory: &Directory,
    index: u64,
) -> Result<S, StateError> {
    let loaded = catch_panic(|| Chunks::load(chunks, level, &directory.path, index));
    loaded.or(Err(StateError::LoaderPanicked { index }))?.map_err(|error| match error {
        CheckpointError::Read(error) => error.into(),
        CheckpointError::Database(error) => directory.error(error),
        // A newer version's values look malformed too.
        CheckpointError::Malformed(reason) if is_level_supported => {
            StateError::InvalidCheckpoint(reason)
        }
        CheckpointError::Malformed(reason) | CheckpointError::Unsupported(reason) => {
            StateError::UnreadableCheckpoint(reason)
        }
    })
}

/// Returns the feature level of a configuration entry. A version that cannot decode it has already halted.
#[must_use]
pub fn level_of(entry: &Entry) -> u16 {
    ClusterConfig::decode(&entry.payload).map_or(0, |config| config.level)
}
