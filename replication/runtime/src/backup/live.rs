//! Reads the live entries of a running node as of one index.

use election::{EntryId, Index, Term};
use wal::{Entry, IndexSet, Snapshot, Store};

/// Maximum attempts to snapshot state and history together. A checkpoint rarely intervenes, and hardly ever
/// repeatedly.
const ATTEMPTS_MAX: usize = 10;

/// A point-in-time reader of all live entries after a cursor.
#[derive(Debug)]
pub struct LiveReader {
    /// The last entry in the snapshot.
    at: EntryId,
    /// Entries up to this index were returned or skipped.
    after: u64,
    live: IndexSet,
    snapshot: Snapshot,
}

/// An error while reading entries.
#[derive(Debug, thiserror::Error)]
pub enum LiveError {
    /// The log or history is unreadable.
    #[error("write-ahead log")]
    Log(#[from] wal::Error),
    /// A live entry is in neither the log nor the history.
    #[error("entry {0} is missing or damaged")]
    Missing(u64),
    /// Every attempt was invalidated by a newer checkpoint.
    #[error("the history changes too quickly to take a snapshot")]
    Invalidated,
}

/// Snapshots log and history from `cursor` to `index`. Returns `None` if entries deleted since `index` may already
/// be erased.
fn complete_snapshot(
    store: &Store,
    cursor: u64,
    index: u64,
) -> Result<Option<Snapshot>, LiveError> {
    let snapshot = store.archive.snapshot_after(&store.reader, cursor, index)?;
    Ok(Some(snapshot).filter(|snapshot| snapshot.live_at() <= index))
}

impl LiveReader {
    /// Takes a state together with its entries after `cursor`, which no compaction can then erase. `take` returns the
    /// current index and state, and `live` selects the entries.
    pub fn pin<T>(
        store: &Store,
        cursor: u64,
        take: impl Fn() -> (u64, T),
        live: impl FnOnce(&T) -> IndexSet,
    ) -> Result<(T, Self), LiveError> {
        for _ in 0..ATTEMPTS_MAX {
            let (index, state) = take();
            let term = store.reader.term_of(index);
            let snapshot = complete_snapshot(store, cursor, index)?;
            let Some((term, snapshot)) = term.zip(snapshot) else { continue };
            let (at, live) = (EntryId { term: Term(term), index: Index(index) }, live(&state));
            return Ok((state, Self { at, after: cursor, live, snapshot }));
        }
        Err(LiveError::Invalidated)
    }

    /// Returns the last entry applied to the snapshot's state.
    pub const fn at(&self) -> EntryId {
        self.at
    }

    /// Restarts at another cursor without listing the live entries again. Returns `None` if a checkpoint has
    /// invalidated the snapshot.
    pub fn after(self, store: &Store, cursor: u64) -> Result<Option<Self>, LiveError> {
        let snapshot = complete_snapshot(store, cursor, self.at.index.0)?;
        Ok(snapshot.map(|snapshot| Self { after: cursor, snapshot, ..self }))
    }

    /// Counts the live entries in `[first, last]`.
    pub fn count(&self, first: u64, last: u64) -> u64 {
        self.live.count(first, last.min(self.at.index.0))
    }

    /// The live entries.
    pub const fn live(&self) -> &IndexSet {
        &self.live
    }

    /// Reads only these of the live entries from now on.
    pub fn narrow(&mut self, wanted: IndexSet) {
        self.live = wanted;
    }

    /// Counts the entries that remain to be read.
    pub fn remaining(&self) -> u64 {
        self.live.count(self.after.saturating_add(1), self.at.index.0)
    }

    /// Reads about `bytes_max` bytes and returns the live entries in order. Returns an empty list at the end.
    pub fn next(&mut self, bytes_max: usize) -> Result<Vec<Entry>, LiveError> {
        let entries = self.next_with_gaps(bytes_max)?.into_iter();
        entries.map(|entry| entry.map_err(LiveError::Missing)).collect()
    }

    /// As [`next`](Self::next), but returns the index of each entry that the history has lost in its place.
    pub fn next_with_gaps(
        &mut self,
        bytes_max: usize,
    ) -> Result<Vec<Result<Entry, u64>>, LiveError> {
        let mut entries = Vec::new();
        let is_in_snapshot = |index: &u64| *index <= self.at.index.0;
        while entries.is_empty()
            && let Some(next) = self.live.next(self.after.saturating_add(1)).filter(is_in_snapshot)
        {
            // Skip ranges that contain only unwanted or dead entries.
            self.snapshot.skip(next.saturating_sub(1));
            let (last, found) = match self.snapshot.next(bytes_max) {
                Ok(found) => (found.last().map_or(self.at.index.0, |entry| entry.index), found),
                Err(wal::Error::Rotten { .. }) => (next, Vec::new()),
                Err(error) => return Err(error.into()),
            };
            let mut found =
                found.into_iter().filter(|entry| self.live.contains(entry.index)).peekable();
            let expected = self.live.range(self.after.saturating_add(1), last);
            entries
                .extend(expected.map(|index| found.next_if(|it| it.index == index).ok_or(index)));
            self.after = last;
        }
        Ok(entries)
    }
}
