//! A disk with unreadable ranges.

use std::{
    io,
    ops::Range,
    sync::{Arc, Mutex},
};

use bytes::Bytes;

use crate::{File, FileLayer, Io, IoLayer, RealIo};

/// Bytes of one file that cannot be read.
pub(super) type BadRange = Arc<Mutex<Option<(String, Range<u64>)>>>;

/// A disk that fails reads and maps of those bytes.
#[derive(Debug)]
pub(super) struct BadDisk {
    disk: RealIo,
    bad_range: BadRange,
}

#[derive(Debug)]
struct BadFile {
    file: Box<dyn File>,
    name: String,
    bad_range: BadRange,
}

impl BadDisk {
    pub(super) fn new(disk: RealIo, bad_range: &BadRange) -> Self {
        Self { disk, bad_range: Arc::clone(bad_range) }
    }
}

impl IoLayer for BadDisk {
    fn below(&self) -> &dyn Io {
        &self.disk
    }

    fn file(&self, name: &str, below: Box<dyn File>) -> Box<dyn File> {
        Box::new(BadFile {
            file: below,
            name: name.to_owned(),
            bad_range: Arc::clone(&self.bad_range),
        })
    }
}

impl BadFile {
    fn check(&self, range: &Range<u64>) -> io::Result<()> {
        match &*self.bad_range.lock().unwrap() {
            Some((name, bad_range))
                if *name == self.name
                    && range.start < bad_range.end
                    && bad_range.start < range.end =>
            {
                Err(io::Error::from_raw_os_error(5))
            }
            Some(_) | None => Ok(()),
        }
    }
}

impl FileLayer for BadFile {
    fn below(&self) -> &dyn File {
        &*self.file
    }

    /// Tests name bad ranges by their offsets in a log without padding.
    fn sector_bytes(&self) -> Option<usize> {
        None
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.check(&(offset..offset + buffer.len() as u64))?;
        self.file.read_at(buffer, offset)
    }

    fn read_from_disk(&self, buffer: &mut [u8], offset: u64) -> io::Result<bool> {
        self.check(&(offset..offset + buffer.len() as u64))?;
        self.file.read_from_disk(buffer, offset)
    }

    fn map(&self, range: Range<u64>) -> io::Result<Bytes> {
        self.check(&range)?;
        self.file.map(range)
    }
}
