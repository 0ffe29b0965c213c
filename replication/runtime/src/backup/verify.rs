//! Checks that the parts of a backup agree with each other.

use std::iter;

use bytes::Bytes;
use replication::{CheckpointHeader, TERM_MAX};
use wal::{CheckpointId, IndexSet};

use super::{Head, Source};
use crate::{check::Digest, file_error::FileError};

impl Source {
    /// Passes the state's chunks to `load`. Returns its result with the id of the checkpoint that has the same bytes.
    /// An error of the file ends the chunks, and takes precedence over what `load` makes of that.
    pub fn read_state<T>(
        &mut self,
        load: impl FnOnce(&mut dyn Iterator<Item = Result<Bytes, wal::Error>>) -> T,
    ) -> Result<(T, CheckpointId), FileError> {
        let Head { index, term, .. } = *self.head();
        if term > TERM_MAX.0 {
            return Err(self.damaged("invalid term"));
        }
        let (mut digest, mut failure) = (Digest::default(), None);
        digest.update(&CheckpointHeader::default().encode());
        let mut chunks = iter::from_fn(|| {
            if failure.is_some() {
                return None;
            }
            Some(match self.state().transpose()? {
                Ok(chunk) => {
                    digest.update(&chunk);
                    Ok(chunk)
                }
                Err(error) => {
                    failure = Some(error);
                    Err(wal::Error::Poisoned)
                }
            })
        });
        let loaded = load(&mut chunks);
        chunks.for_each(drop);
        let (bytes, checksum) = digest.finish();
        let id = CheckpointId { index, term, bytes, checksum };
        failure.map_or(Ok((loaded, id)), Err)
    }

    /// Checks that a file has the live entries, or that a restore point lists them.
    pub fn check_listing(&mut self, live: &IndexSet) -> Result<(), FileError> {
        let Head { index, entries, .. } = *self.head();
        let Some(list) = self.piece_list() else { return self.read_entries(live, |_| Ok(())) };
        if live.count(0, index) != entries || !list.pieces.iter().all(|piece| piece.matches(live)) {
            return Err(self.damaged("the pieces do not match the state"));
        }
        Ok(())
    }

    /// Passes the entries that follow the state to `visit`, and verifies the backup to its end.
    pub fn read_entries(
        &mut self,
        live: &IndexSet,
        mut visit: impl FnMut(&wal::Entry) -> Result<(), FileError>,
    ) -> Result<(), FileError> {
        self.check_pieces_exist()?;
        let mut expected = live.range(0, self.head().index);
        while let Some(entry) = self.entry()? {
            if self.is_lossy && !live.contains(entry.index) {
                continue;
            }
            if expected.next() != Some(entry.index) {
                return Err(self.damaged("the entries do not match the state"));
            }
            visit(&entry)?;
        }
        if expected.next().is_some() {
            return Err(self.damaged("entries of the state are missing"));
        }
        Ok(())
    }
}
