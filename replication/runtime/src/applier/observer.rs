//! The application's view of entries as they are applied.

use std::{error::Error, fmt, time::Duration};

use replication::STAMP_BYTES;
use wal::{Entry, EntryKind};

use super::AppliedEntry;
use crate::StateMachine;

/// Receives every applied entry on this node, in order. After a restart it receives the entries after the newest
/// checkpoint again, or for a state on disk those after its stored index.
/// Its methods can run on the thread that sends heartbeats, so they must not block.
pub trait Observer<S: StateMachine>: Send + Sync + 'static {
    /// Receives a batch before its proposers get their outcomes.
    fn applied(&self, batch: Batch<'_, S>);

    /// False saves the copies that a batch with shared entries needs.
    #[doc(hidden)]
    fn reads_batches(&self) -> bool {
        true
    }

    /// Called once the proposers of the last batch have their outcomes. Work that should not delay them belongs here.
    fn responded(&self) {}

    /// Called if the state machine has panicked, while its half-changed state is still locked. The node then drops that
    /// state, and stops with this error.
    fn panicked(&self, _error: &(dyn Error + 'static)) {}
}

/// The observer of an application that needs none.
impl<S: StateMachine> Observer<S> for () {
    fn applied(&self, _: Batch<'_, S>) {}

    fn reads_batches(&self) -> bool {
        false
    }
}

/// Consecutive entries that were applied together.
#[non_exhaustive]
pub struct Batch<'a, S: StateMachine> {
    /// The state after the last entry.
    pub state: &'a S,
    /// The log entries. A [shared](StateMachine::shares_entries) one appears as an entry for each command, all with its
    /// index, and always in one batch.
    pub entries: &'a [Entry],
    /// The result of each entry.
    pub results: &'a mut [AppliedEntry<S>],
    /// The time for which the state was locked.
    pub took: Duration,
}

impl<'a, S: StateMachine> Batch<'a, S> {
    /// Returns the index of each command with the bytes that were proposed.
    pub fn commands(&self) -> impl Iterator<Item = (u64, &'a [u8])> + use<'a, S> {
        let commands = self.entries.iter().filter(|entry| entry.kind == EntryKind::Command);
        commands.filter_map(|entry| Some((entry.index, entry.payload.get(STAMP_BYTES..)?)))
    }
}

impl<S: StateMachine> fmt::Debug for Batch<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Batch").field("entries", &self.entries.len()).finish_non_exhaustive()
    }
}
