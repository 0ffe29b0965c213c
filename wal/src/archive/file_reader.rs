//! Read access to an archive file.
//!
//! Invariant: a missing file behaves like an entirely unreadable one.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{io::ErrorKind, path::PathBuf, sync::OnceLock};

use bytes::Bytes;

use super::{file_writer::PAGE_BYTES, header};
use crate::{
    disk::io::{File, Io},
    error::{Damage, Error, is_media_error},
    format::cursor::{len_u64, to_usize},
};

/// An archive file opened for reading.
#[derive(Debug)]
pub(super) struct FileReader {
    name: String,
    path: PathBuf,
    /// The open file; empty when it is lost.
    file: OnceLock<Box<dyn File>>,
}

/// Selects whether a read may use the page cache.
#[derive(Clone, Copy, Debug)]
pub(super) enum Source {
    Cache,
    Disk,
}

impl FileReader {
    /// Opens the file. Fails if a newer version wrote it.
    pub(super) fn open(io: &dyn Io, name: String, magic: [u8; 8]) -> Result<Self, Error> {
        let input = Self::open_plain(io, name)?;
        match input.read(0, len_u64(PAGE_BYTES), Source::Cache) {
            // A corrupt first page is harmless: `ARCHIVE` has the same information.
            Err(Error::Rotten { .. }) => {}
            page => header::check(&page?, magic, &input.path)?,
        }
        Ok(input)
    }

    /// Opens a file that has no header.
    pub(super) fn open_plain(io: &dyn Io, name: String) -> Result<Self, Error> {
        let path = io.path(&name);
        let file = match io.open(&name) {
            Err(error) if error.kind() == ErrorKind::NotFound => OnceLock::new(),
            opened => opened.map_err(Error::io("open", &path))?.into(),
        };
        Ok(Self { name, path, file })
    }

    /// Reads `offset..end`.
    ///
    /// # Errors
    /// [`Error::Rotten`] if the bytes are unreadable, or an I/O error.
    pub(super) fn read(&self, offset: u64, end: u64, source: Source) -> Result<Bytes, Error> {
        let Some(file) = self.file.get() else {
            return Err(self.corrupt(offset, Damage::FileMissing));
        };
        let mut bytes = vec![0; to_usize(end.saturating_sub(offset))];
        let read = match source {
            Source::Cache => file.read_at(&mut bytes, offset),
            Source::Disk => file.read_from_disk(&mut bytes, offset).map(drop),
        };
        match read {
            Ok(()) => Ok(bytes.into()),
            Err(error) if is_media_error(&error) => Err(self.corrupt(offset, Damage::Unreadable)),
            Err(error) => Err(Error::io("read", &self.path)(error)),
        }
    }

    pub(super) fn len(&self) -> Result<u64, Error> {
        let len = self.file.get().map_or(Ok(0), |file| file.len());
        len.map_err(Error::io("read", &self.path))
    }

    /// Durably overwrites part of the file, creating it if it is missing.
    pub(super) fn write(&self, io: &dyn Io, bytes: &[u8], offset: u64) -> Result<(), Error> {
        let file = match self.file.get() {
            Some(file) => file,
            None => {
                let made = io.create(&self.name).map_err(Error::io("create", &self.path))?;
                io.sync_dir().map_err(Error::io("sync the directory of", &self.path))?;
                self.file.get_or_init(|| made)
            }
        };
        let written = file.write_at(bytes, offset).and_then(|()| file.sync_data());
        written.map_err(Error::io("write", &self.path))
    }

    pub(super) fn corrupt(&self, offset: u64, damage: Damage) -> Error {
        Error::Rotten { path: self.path.clone(), offset, damage }
    }
}
