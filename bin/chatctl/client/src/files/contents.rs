//! The contents of a local file, read to the end before an upload starts.
//!
//! An upload declares its length first, and the size that `stat` reports cannot be trusted for that: it is 0 for
//! pipes and most of `/proc`, 4096 in `/sys`, and out of date for a file that is being written.

use std::{
    fs::File,
    io::{self, Read as _, Seek as _},
    time::SystemTime,
};

/// The largest file that is read into memory.
const MEMORY_BYTES_MAX: u64 = 100 << 20;
/// Maximum attempts to read a file that changes during the read.
const READ_ATTEMPTS_MAX: usize = 3;

/// A consistent copy of a file.
#[derive(Debug, Eq, PartialEq)]
pub enum FileContents {
    /// All of its bytes.
    Complete(Vec<u8>),
    /// It has at least this many bytes, which is too much for memory. [`UploadSource`](crate::UploadSource) has no
    /// such limit.
    TooLarge(u64),
}

impl FileContents {
    /// Reads a regular file from its start, or a pipe until it is closed.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or keeps changing.
    pub fn read(mut file: &File) -> io::Result<Self> {
        if !file.metadata()?.is_file() {
            return Self::read_to_end(file);
        }
        read_unchanged(file, || {
            let size = file.metadata()?.len();
            if size > MEMORY_BYTES_MAX {
                return Ok(Self::TooLarge(size));
            }
            file.rewind()?;
            Self::read_to_end(file)
        })
    }

    fn read_to_end(source: impl io::Read) -> io::Result<Self> {
        let mut bytes = Vec::new();
        let size = source.take(MEMORY_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64;
        Ok(if size > MEMORY_BYTES_MAX { Self::TooLarge(size) } else { Self::Complete(bytes) })
    }

    /// The size in bytes.
    #[must_use]
    pub const fn size(&self) -> u64 {
        match self {
            Self::Complete(bytes) => bytes.len() as u64,
            Self::TooLarge(size) => *size,
        }
    }

    /// The bytes, unless the file is too large.
    #[must_use]
    pub fn bytes(&self) -> Option<&[u8]> {
        match self {
            Self::Complete(bytes) => Some(bytes),
            Self::TooLarge(_) => None,
        }
    }
}

/// The size and the modification time of a file.
pub(super) fn version_of(file: &File) -> io::Result<(u64, SystemTime)> {
    let metadata = file.metadata()?;
    Ok((metadata.len(), metadata.modified()?))
}

/// Repeats `read` until the size and modification time of the file are the same before and after it.
fn read_unchanged<T>(file: &File, mut read: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    for _ in 0..READ_ATTEMPTS_MAX {
        let before = version_of(file)?;
        let contents = read()?;
        if version_of(file)? == before {
            return Ok(contents);
        }
    }
    Err(io::Error::other("the file keeps changing while it is read; send a copy of it"))
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn a_changing_file_is_reread_and_then_rejected() {
        let file = tempfile::tempfile().unwrap();
        let read_with_changes = |changes| {
            let mut attempts = 0;
            read_unchanged(&file, || {
                attempts += 1;
                if attempts <= changes {
                    (&file).write_all(b"more")?;
                }
                Ok(attempts)
            })
        };
        assert_eq!(read_with_changes(READ_ATTEMPTS_MAX - 1).unwrap(), READ_ATTEMPTS_MAX);
        let error = read_with_changes(READ_ATTEMPTS_MAX).unwrap_err();
        assert!(error.to_string().contains("keeps changing"), "{error}");
    }

    #[test]
    fn reading_stops_past_the_largest_file_size() {
        let file = tempfile::tempfile().unwrap();
        file.set_len(MEMORY_BYTES_MAX).unwrap();
        assert!(FileContents::read(&file).unwrap().bytes().is_some());
        file.set_len(MEMORY_BYTES_MAX + 7).unwrap();
        assert_eq!(
            FileContents::read(&file).unwrap(),
            FileContents::TooLarge(MEMORY_BYTES_MAX + 7)
        );
        let endless = FileContents::read_to_end(io::repeat(0)).unwrap();
        assert_eq!(endless, FileContents::TooLarge(MEMORY_BYTES_MAX + 1));
    }
}
