//! The entries of a backup. One that this node cannot read is requested from the peers, and otherwise replaced.

use std::{
    collections::BTreeMap,
    thread,
    time::{Duration, Instant},
};

use chat::{AccountId, State};
use wal::{Entry, IndexSet};

use crate::{
    backup::placeholder,
    fold::{LiveError, LiveReader},
    history::{History, Store},
    service::operations::checks::describe_lost,
};

/// The time for one repair. It is shorter than a client's idle timeout.
const REPAIR_WAIT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Finding an author visits every message, so it is done for this many indexes at once.
const AUTHOR_INDEXES: u64 = 1 << 20;

#[derive(Debug)]
pub(crate) struct Entries {
    pub(crate) bodies: LiveReader,
    /// The entries that were replaced so far.
    pub(crate) lost: IndexSet,
    /// The time that the next repair gets. After one timeout no other is waited for, or a large loss would take days.
    repair_wait: Duration,
    state: State,
    store: Store,
    history: History,
    authors: BTreeMap<u64, AccountId>,
}

impl Entries {
    pub(crate) fn new(bodies: LiveReader, state: State, store: Store, history: History) -> Self {
        let (lost, authors) = Default::default();
        Self { bodies, lost, repair_wait: REPAIR_WAIT, state, store, history, authors }
    }

    /// Reads about `bytes_max` bytes of entries. Returns an empty list at the end.
    pub(crate) fn next(&mut self, bytes_max: usize) -> Result<Vec<Entry>, LiveError> {
        let entries = self.bodies.next_with_gaps(bytes_max)?.into_iter();
        entries.map(|entry| entry.or_else(|index| self.repair_or_replace(index))).collect()
    }

    /// Describes the entries that were replaced, if there are any.
    pub(crate) fn loss(&self) -> Option<String> {
        describe_lost(&self.state, &self.lost)
    }

    #[expect(clippy::disallowed_methods, reason = "a backup runs on a blocking thread")]
    fn repair_or_replace(&mut self, index: u64) -> Result<Entry, LiveError> {
        let started = Instant::now();
        loop {
            // This also requests the repair.
            if let Some(entry) = self.history.read_live(&self.store, vec![index])?.entries.pop() {
                return Ok(entry);
            } else if self.history.lost().contains(index) {
                break;
            } else if started.elapsed() >= self.repair_wait {
                self.repair_wait = Duration::ZERO;
                break;
            }
            thread::sleep(POLL_INTERVAL);
        }
        if !self.authors.contains_key(&index) {
            let near = index..index.saturating_add(AUTHOR_INDEXES);
            self.authors = self.state.written().filter(|(at, _)| near.contains(at)).collect();
        }
        self.lost.insert(index);
        let author = self.authors.get(&index).copied().unwrap_or_default();
        Ok(placeholder::entry(index, self.bodies.at().term.0, author))
    }
}
