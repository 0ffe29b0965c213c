//! The contents of an upload of any size, of which only the start is in memory.

use std::{
    fs::File,
    io::{self, Read as _, Write},
    os::unix::fs::FileExt as _,
    time::SystemTime,
};

use chat::limits::FILE_BYTES_MAX;

use super::contents::{FileContents, version_of};

/// The bytes of a large file or of a stream that stay in memory.
const HEAD_BYTES: usize = 16 << 20;

/// The contents of an upload. [`UploadSource::open`] takes them from a file. They can also be written to an empty
/// source, which keeps all but the first 16 MiB in a temporary file.
#[derive(Debug, Default)]
pub struct UploadSource {
    head: Vec<u8>,
    size: u64,
    /// The bytes after `head`.
    rest: Option<Rest>,
}

#[derive(Debug)]
enum Rest {
    /// A temporary file that begins after the head.
    Spilled(File),
    /// The original file, with the size and modification time that it must keep.
    InPlace(File, (u64, SystemTime)),
}

impl UploadSource {
    /// Takes a regular file from its start, or reads a pipe until it is closed. A file of up to 100 MiB is copied into
    /// memory. A larger one is read during the upload, which fails if the file changes.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or keeps changing.
    pub fn open(file: &File) -> io::Result<Self> {
        if !file.metadata()?.is_file() {
            let mut source = Self::default();
            // One byte more is enough for a node to refuse the upload.
            io::copy(&mut file.take(FILE_BYTES_MAX + 1), &mut source)?;
            return Ok(source);
        }
        if let FileContents::Complete(bytes) = FileContents::read(file)? {
            return Ok(bytes.into());
        }
        let (version, mut head) = (version_of(file)?, vec![0; HEAD_BYTES]);
        file.read_exact_at(&mut head, 0)?;
        Ok(Self { head, size: version.0, rest: Some(Rest::InPlace(file.try_clone()?, version)) })
    }

    /// The size in bytes.
    #[must_use]
    pub const fn size(&self) -> u64 {
        self.size
    }

    /// The first 16 MiB or more, which is enough to recognize a format.
    #[must_use]
    pub fn head(&self) -> &[u8] {
        &self.head
    }

    /// Reads up to `bytes_max` bytes at `offset`.
    pub(super) fn read(&self, offset: u64, bytes_max: usize) -> io::Result<Vec<u8>> {
        let left = usize::try_from(self.size.saturating_sub(offset)).unwrap_or(usize::MAX);
        let mut bytes = part_of(&self.head, offset, bytes_max);
        let (from_head, next) = (bytes.len(), offset + bytes.len() as u64);
        bytes.resize(bytes_max.min(left), 0);
        let unread = &mut bytes[from_head..];
        match self.rest.as_ref().filter(|_| !unread.is_empty()) {
            Some(Rest::Spilled(file)) => {
                file.read_exact_at(unread, next - self.head.len() as u64)?;
            }
            Some(Rest::InPlace(file, version)) => {
                let read = file.read_exact_at(unread, next);
                if version_of(file)? != *version {
                    return Err(io::Error::other(
                        "the file changed during the upload; send a copy of it",
                    ));
                }
                read?;
            }
            None => {}
        }
        Ok(bytes)
    }
}

/// Copies up to `bytes_max` bytes at `offset`.
pub(super) fn part_of(bytes: &[u8], offset: u64, bytes_max: usize) -> Vec<u8> {
    let rest = bytes.get(usize::try_from(offset).unwrap_or(usize::MAX)..).unwrap_or_default();
    rest[..bytes_max.min(rest.len())].to_vec()
}

impl From<Vec<u8>> for UploadSource {
    fn from(head: Vec<u8>) -> Self {
        Self { size: head.len() as u64, head, rest: None }
    }
}

impl Write for UploadSource {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let room = HEAD_BYTES.saturating_sub(self.head.len());
        if room == 0 && self.rest.is_none() {
            self.rest = Some(Rest::Spilled(tempfile::tempfile().map_err(explain)?));
        }
        let written = match &mut self.rest {
            None => self.head.write(&bytes[..room.min(bytes.len())])?,
            Some(Rest::Spilled(file)) => file.write(bytes).map_err(explain)?,
            Some(Rest::InPlace(..)) => return Err(io::ErrorKind::Unsupported.into()),
        };
        self.size += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn explain(error: io::Error) -> io::Error {
    let directory = std::env::temp_dir();
    let message = format!(
        "cannot write a temporary file in {}: {error}; set TMPDIR to another directory",
        directory.display()
    );
    io::Error::new(error.kind(), message)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: u64 = HEAD_BYTES as u64;

    #[test]
    fn a_long_stream_is_kept_in_a_temporary_file() {
        let mut source = UploadSource::default();
        source.write_all(&vec![1; HEAD_BYTES - 2]).unwrap();
        source.write_all(b"abcde").unwrap();
        assert_eq!((source.size(), source.head().len()), (HEAD + 3, HEAD_BYTES));
        assert_eq!(source.read(HEAD - 2, 99).unwrap(), b"abcde");
        assert_eq!(source.read(HEAD + 1, 1).unwrap(), b"d");
    }

    #[test]
    fn a_large_file_is_read_in_place_until_it_changes() {
        let file = tempfile::tempfile().unwrap();
        file.write_all_at(b"end", FILE_BYTES_MAX - 3).unwrap();
        let source = UploadSource::open(&file).unwrap();
        assert_eq!((source.size(), source.head().len()), (FILE_BYTES_MAX, HEAD_BYTES));
        assert_eq!(source.read(FILE_BYTES_MAX - 4, 99).unwrap(), b"\0end");
        file.set_len(HEAD).unwrap();
        let error = source.read(HEAD, 1).unwrap_err();
        assert!(error.to_string().contains("changed during the upload"), "{error}");
    }
}
