//! Computes a checkpoint a second time: loads the newest installed one into a copy, and applies the log to that.
//!
//! The result is what a restart would have, so a state that differs from it is healed by one. No observer sees the copy.

use wal::{CHUNK_BYTES, CheckpointId, RottenPart, Store};

use super::{CheckError, MemoryWatch, catch_panic, difference, load_watched};
use crate::{
    StateMachine,
    applier::DATABASE_BATCH_ENTRIES,
    database::Scratch,
    error::StateError,
    start::{Start, reader},
};

/// Maximum bytes read from the log at a time.
const READ_BYTES_MAX: usize = 1 << 20;

/// The parameters of one replay.
pub(crate) struct Replay<'a> {
    pub(crate) store: &'a Store,
    pub(crate) scratch: &'a Scratch,
    pub(crate) watch: &'a MemoryWatch<'a>,
    pub(crate) is_cancelled: &'a dyn Fn() -> bool,
    /// The length and the checksum of the live state's encoding, or `None` if it could not be encoded.
    pub(crate) digest: Option<(u64, u32)>,
    /// The live state has failed its load check, so it may differ in a field that its encoding does not show.
    pub(crate) compares_fields: bool,
}

/// The result of a replay.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Replayed {
    Same,
    Differs,
    /// No checkpoint that the log continues can be read. A peer may have this part of the newest.
    NoBase(Option<RottenPart>),
    /// The log entry at this index is corrupt.
    NoEntry(u64),
    /// The copy could not be built, which says nothing about the live state.
    Failed(CheckError),
}

/// A result that ends the replay before the comparison.
type Early<T> = Result<Result<T, Replayed>, wal::Error>;

impl Replay<'_> {
    /// The error is a failed disk, or a node that is closing.
    pub(crate) fn run<S: StateMachine>(&self, live: &Start<S>) -> Result<Replayed, wal::Error> {
        let mut copy = match self.load_base(live)? {
            Ok(copy) => copy,
            Err(early) => return Ok(early),
        };
        let applied = self.apply(&mut copy, live.at.index.0)?;
        Ok(applied.and_then(|()| self.compare(live, &copy)).unwrap_or_else(|early| early))
    }

    /// Chooses its checkpoint as [`Start::read`] does.
    fn load_base<S: StateMachine>(&self, live: &Start<S>) -> Early<Start<S>> {
        let (archive, first) = (&self.store.archive, self.store.reader.bounds().0);
        let failed = |error| Replayed::Failed(CheckError::of_load(error));
        let mut corrupt = None;
        let is_older = |id: &CheckpointId| id.index < live.at.index.0;
        for id in archive.checkpoints_before(first).into_iter().filter(is_older) {
            let read = |offset, bytes_max| {
                self.check_cancelled()?;
                reader(archive, id)(offset, bytes_max)
            };
            match load_watched(self.watch, read, |read| live.load_copy(id, self.scratch, read)) {
                Ok(Err(StateError::InvalidCheckpoint(_))) => {}
                // A loader that drops data would make the copy differ, and a rebuild would drop it too.
                Ok(Ok(base)) if self.compares_fields => {
                    return Ok(base.compare_with(id).map(|_| base).map_err(Replayed::Failed));
                }
                Ok(loaded) => return Ok(loaded.map_err(failed)),
                Err((at, wal::Error::Rotten { .. })) => {
                    let offset = at - at % CHUNK_BYTES as u64;
                    corrupt.get_or_insert(RottenPart::Chunk { id, offset });
                }
                Err((_, error)) => return Err(error),
            }
        }
        let Some(initial) = live.initial.as_deref().filter(|_| first == 1) else {
            return Ok(Err(Replayed::NoBase(corrupt)));
        };
        let copy = Start::first(S::clone(initial), self.scratch).map_err(failed);
        Ok(copy.map(|copy| Start { restored_level: live.restored_level, ..copy }))
    }

    fn apply<S: StateMachine>(&self, copy: &mut Start<S>, last: u64) -> Early<()> {
        let mut applied = copy.at.index.0;
        while applied < last {
            self.check_cancelled()?;
            let upto = last.min(applied + DATABASE_BATCH_ENTRIES as u64);
            let entries = match self.store.reader.read(applied + 1, upto, READ_BYTES_MAX) {
                Err(wal::Error::Faulty { .. } | wal::Error::Damaged { .. }) => {
                    return Ok(Err(Replayed::NoEntry(applied + 1)));
                }
                read => read?,
            };
            applied = entries.last().expect("an applied entry is in the log").index;
            // The live state has applied the same cached entries, so a flip in those would otherwise repeat. It has also
            // applied them without an error.
            if !entries.iter().all(wal::Entry::is_intact) || copy.apply(&entries, &[]).is_err() {
                return Ok(Err(Replayed::Differs));
            }
            if S::IS_ON_DISK
                && let Err(error) = copy.state.flush(applied)
            {
                return Ok(Err(Replayed::Failed(CheckError::Database(error.to_string()))));
            }
        }
        Ok(Ok(()))
    }

    fn compare<S: StateMachine>(
        &self,
        live: &Start<S>,
        copy: &Start<S>,
    ) -> Result<Replayed, Replayed> {
        // A database that has applied entries is encoded only through a snapshot.
        let snapshot = S::IS_ON_DISK.then(|| copy.snapshot());
        let copy = snapshot.as_ref().unwrap_or(copy);
        let digest = catch_panic(|| copy.digest()).map_err(Replayed::Failed)?;
        let digest = digest.map_err(|error| Replayed::Failed(CheckError::of_encoding(&error)))?;
        let differs = self.digest != Some(digest)
            || self.compares_fields && difference(&live.state, &copy.state).is_some();
        Ok(if differs { Replayed::Differs } else { Replayed::Same })
    }

    fn check_cancelled(&self) -> Result<(), wal::Error> {
        if (self.is_cancelled)() { Err(wal::Error::Poisoned) } else { Ok(()) }
    }
}
