//! A point-in-time view of the history and the log, for long-running copies.
//!
//! Invariant: every entry live at [`Snapshot::live_at`] stays readable despite purges and compactions. The disk
//! space is released when the snapshot is dropped.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::sync::Arc;

use super::{Archive, files::Files};
use crate::{Entry, Reader, error::Error, reader::pinned::Pinned};

/// A point-in-time sequence of entries, read once in ascending order.
#[derive(Debug)]
pub struct Snapshot {
    files: Arc<Files>,
    /// The last entry that was read from the history.
    after: u64,
    /// Entries up to this index come from the history, later ones from the log.
    log_after: u64,
    log: Pinned,
}

impl Archive {
    /// Takes a snapshot of this archive and its log, up to `last`.
    ///
    /// # Errors
    /// [`Error::Faulty`] if an entry of the log is damaged. Also fails if the log is poisoned.
    pub fn snapshot(&self, reader: &Reader, last: u64) -> Result<Snapshot, Error> {
        self.snapshot_after(reader, 0, last)
    }

    /// Takes a snapshot of the entries in `after + 1..=last`, from this archive and its log.
    ///
    /// # Errors
    /// As [`Archive::snapshot`].
    pub fn snapshot_after(
        &self,
        reader: &Reader,
        after: u64,
        last: u64,
    ) -> Result<Snapshot, Error> {
        // Pin the log first: entries purged later stay pinned, and those purged earlier are already in the history.
        let log = reader.pin(after, last)?;
        Ok(Snapshot { files: self.files(), after, log_after: log.after(), log })
    }
}

impl Snapshot {
    /// The index of the checkpoint that the last compaction used. Entries that it no longer needed may be absent.
    #[must_use]
    pub fn live_at(&self) -> u64 {
        self.files.live_at
    }

    /// Skips history entries up to `upto`.
    pub fn skip(&mut self, upto: u64) {
        self.after = self.after.max(upto.min(self.log_after));
    }

    /// The next entries: about `bytes_max` bytes of them, and at least one if there is any.
    ///
    /// # Errors
    /// If one of them is corrupt, or on an I/O error.
    pub fn next(&mut self, bytes_max: usize) -> Result<Vec<Entry>, Error> {
        if self.after < self.log_after {
            let found = self.files.entries(self.after, self.log_after, bytes_max)?;
            self.after = found.last().map_or(self.log_after, |entry| entry.index);
            if !found.is_empty() {
                return Ok(found);
            }
        }
        self.log.next(bytes_max)
    }
}
