//! The files in the data directory that carry the state of the check across restarts. Their only content is their
//! length, so they need no space on a full disk.

use std::{io, sync::Arc};

use wal::Io;

/// A file that stores its length, or is absent.
#[derive(Debug)]
pub(crate) struct MarkerFile {
    io: Arc<dyn Io>,
    name: &'static str,
    length: Option<u64>,
}

impl MarkerFile {
    pub(crate) fn read(io: Arc<dyn Io>, name: &'static str) -> Self {
        let length = io.open(name).and_then(|file| file.len()).ok();
        Self { io, name, length }
    }

    pub(crate) const fn length(&self) -> Option<u64> {
        self.length
    }

    /// Makes the change durable. A disk that is too full for that keeps no job of the archiver waiting.
    pub(crate) fn store(&mut self, length: Option<u64>) -> Result<(), wal::Error> {
        match self.write(length, true) {
            Err(error) if error.is_full() => self.warn(&error),
            stored => stored?,
        }
        Ok(())
    }

    fn write(&mut self, length: Option<u64>, syncs: bool) -> Result<(), wal::Error> {
        if std::mem::replace(&mut self.length, length) == length {
            return Ok(());
        }
        let (io, name) = (&self.io, self.name);
        let written = match length {
            Some(length) => io.open(name).or_else(|_missing| io.create(name)).and_then(|file| {
                file.set_len(length)?;
                if syncs { file.sync_all() } else { Ok(()) }
            }),
            // Its creation may have failed.
            None => io.remove(name).or_else(|error| {
                if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) }
            }),
        };
        let synced = written.and_then(|()| if syncs { io.sync_dir() } else { Ok(()) });
        synced.map_err(|source| wal::Error::Io { action: "update", path: io.path(name), source })
    }

    fn warn(&self, error: &(dyn std::error::Error + 'static)) {
        tracing::warn!(file = self.name, error, "cannot update a marker of the checkpoint check");
    }
}

/// The file `CHECK`. Its length is twice the number of loads in a row that began and did not end, plus one if
/// checkpoints were left out. It is absent while both are zero.
///
/// It has to outlast only the process, and no data depends on it. So it is not synced, and a failure is only logged.
#[derive(Debug)]
pub(super) struct Marker(MarkerFile);

impl Marker {
    pub(super) fn read(io: Arc<dyn Io>) -> Self {
        Self(MarkerFile::read(io, "CHECK"))
    }

    pub(super) fn unfinished_loads(&self) -> u64 {
        self.0.length.unwrap_or(0) / 2
    }

    pub(super) fn is_behind(&self) -> bool {
        self.0.length.unwrap_or(0) % 2 == 1
    }

    pub(super) fn set_unfinished_loads(&mut self, count: u64) {
        self.store(count, self.is_behind());
    }

    pub(super) fn set_behind(&mut self, is_behind: bool) {
        self.store(self.unfinished_loads(), is_behind);
    }

    fn store(&mut self, unfinished_loads: u64, is_behind: bool) {
        let length = unfinished_loads.saturating_mul(2) | u64::from(is_behind);
        if let Err(error) = self.0.write((length > 0).then_some(length), false) {
            self.0.warn(&error);
        }
    }
}
