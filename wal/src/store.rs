//! Reads live entries from either the log or the archive.

use crate::{Archive, Entry, Error, Reader};

/// The log together with its archive.
#[derive(Clone, Debug)]
pub struct Store {
    /// Checkpoints and history.
    pub archive: Archive,
    /// The log.
    pub reader: Reader,
}

impl Store {
    /// Reads the entries at the given ascending indexes, skipping those that are erased or past the end.
    ///
    /// # Errors
    /// If one is corrupt, or on an I/O error.
    pub fn pick(&self, indexes: &[u64]) -> Result<Vec<Entry>, Error> {
        let split = indexes.partition_point(|index| *index <= self.archive.upto());
        let (archived, in_log) = indexes.split_at(split);
        let mut entries = self.archive.pick(archived)?;
        for index in in_log {
            match self.reader.entry(*index) {
                // The entry was moved to the history just now.
                Err(Error::Purged { .. }) => entries.extend(self.archive.entry(*index)?),
                read => entries.extend(read?),
            }
        }
        Ok(entries)
    }
}
