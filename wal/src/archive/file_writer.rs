//! Buffered sequential writer for an archive file.
//!
//! Invariants:
//! - at most 4 MiB are unsynced, so syncs stay short;
//! - the file and its directory entry are durable before it is published;
//! - the file is removed if this is dropped earlier.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{io::ErrorKind, path::PathBuf, sync::Arc};

use crate::{
    disk::{
        aligned::Aligned,
        io::{File, Io},
    },
    error::Error,
    format::cursor::len_u64,
};

/// Alignment of the parts that are read or rewritten independently.
pub(super) const PAGE_BYTES: usize = 4096;
/// Bytes written at once.
const WRITE_BYTES: usize = 1024 * 1024;
/// Bytes written between two syncs.
const SYNC_BYTES: u64 = 4 * 1024 * 1024;

/// An archive file being written.
#[derive(Debug)]
pub(super) struct FileWriter {
    io: Arc<dyn Io>,
    name: String,
    path: PathBuf,
    /// `None` once the file is finished.
    file: Option<Box<dyn File>>,
    /// Unwritten bytes, which belong at `offset`.
    buffer: Aligned,
    offset: u64,
    unsynced_bytes: u64,
    /// The file is listed, or about to be, so it stays when this is dropped.
    is_kept: bool,
}

impl FileWriter {
    /// A new file.
    pub(super) fn create(io: &Arc<dyn Io>, name: String) -> Result<Self, Error> {
        let path = io.path(&name);
        let file = io.create(&name).map_err(Error::io("create", &path))?;
        Ok(Self::new(io, name, path, file, 0))
    }

    /// Resumes a listed file, truncating it to `offset`. Creates it if a crash lost it.
    pub(super) fn resume(io: &Arc<dyn Io>, name: String, offset: u64) -> Result<Self, Error> {
        let path = io.path(&name);
        let file = match io.open(&name) {
            Err(error) if error.kind() == ErrorKind::NotFound => io.create(&name),
            opened => opened,
        };
        let file = file.map_err(Error::io("open", &path))?;
        file.set_len(offset).map_err(Error::io("shorten", &path))?;
        let mut output = Self::new(io, name, path, file, offset);
        output.is_kept = true;
        Ok(output)
    }

    fn new(
        io: &Arc<dyn Io>,
        name: String,
        path: PathBuf,
        file: Box<dyn File>,
        offset: u64,
    ) -> Self {
        let (io, buffer) = (Arc::clone(io), Aligned::default());
        Self { io, name, path, file: Some(file), buffer, offset, unsynced_bytes: 0, is_kept: false }
    }

    /// Length including buffered bytes.
    pub(super) fn len(&self) -> u64 {
        self.offset.saturating_add(len_u64(self.buffer.len()))
    }

    /// Adds `bytes`.
    pub(super) fn push(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.with(|buffer| buffer.extend(bytes))
    }

    /// Lets `add` append to the buffer.
    pub(super) fn with(&mut self, add: impl FnOnce(&mut Aligned)) -> Result<(), Error> {
        add(&mut self.buffer);
        if self.buffer.len() >= WRITE_BYTES { self.write() } else { Ok(()) }
    }

    fn write(&mut self) -> Result<(), Error> {
        let bytes = self.buffer.as_slice();
        self.file().write_at(bytes, self.offset).map_err(Error::io("write", &self.path))?;
        let len = len_u64(bytes.len());
        self.buffer.begin();
        self.offset = self.offset.saturating_add(len);
        self.unsynced_bytes = self.unsynced_bytes.saturating_add(len);
        if self.unsynced_bytes >= SYNC_BYTES { self.sync() } else { Ok(()) }
    }

    fn sync(&mut self) -> Result<(), Error> {
        self.file().sync_data().map_err(Error::io("sync", &self.path))?;
        self.unsynced_bytes = 0;
        Ok(())
    }

    /// Syncs the file's contents and its directory entry.
    pub(super) fn settle(&mut self) -> Result<(), Error> {
        self.write()?;
        self.sync()?;
        self.io.sync_dir().map_err(Error::io("sync the directory of", &self.path))
    }

    /// Settles and closes the file, so that many can wait to be listed together.
    pub(super) fn finish(&mut self) -> Result<(), Error> {
        self.settle()?;
        (self.file, self.buffer) = (None, Aligned::default());
        Ok(())
    }

    fn file(&self) -> &dyn File {
        self.file.as_deref().expect("a finished file is not written")
    }

    /// Prevents removal on drop.
    pub(super) const fn keep(&mut self) {
        self.is_kept = true;
    }
}

impl Drop for FileWriter {
    fn drop(&mut self) {
        if !self.is_kept {
            // A file that cannot be removed now is removed by the next recovery.
            drop(self.io.remove(&self.name));
        }
    }
}
