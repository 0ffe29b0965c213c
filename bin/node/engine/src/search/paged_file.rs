//! Checksummed reads of parts of an immutable file.
//!
//! Invariant: a read returns the bytes that the file had when it was opened, or fails. The checksum of each page is
//! computed then, and kept in memory.

use std::{fs::File, ops::Range, os::unix::fs::FileExt as _};

const PAGE_BYTES: usize = 4 << 10;

/// A file with the checksums of its pages.
#[derive(Debug)]
pub(super) struct PagedFile {
    file: File,
    length: usize,
    checksums: Vec<u32>,
}

/// A reader that keeps the pages of its last read.
#[derive(Debug)]
pub(super) struct PageReader<'a> {
    file: &'a PagedFile,
    buffer: &'a mut Vec<u8>,
    /// The part of the file that `buffer` holds.
    buffered: Range<usize>,
}

impl PagedFile {
    /// Wraps a file whose verified content is `bytes`.
    pub(super) fn new(file: File, bytes: &[u8]) -> Self {
        let checksums = bytes.chunks(PAGE_BYTES).map(crc32fast::hash).collect();
        Self { file, length: bytes.len(), checksums }
    }

    pub(super) const fn reader<'a>(&'a self, buffer: &'a mut Vec<u8>) -> PageReader<'a> {
        PageReader { file: self, buffer, buffered: 0..0 }
    }
}

impl PageReader<'_> {
    /// Returns the bytes in `range`, or `None` if they are unreadable or corrupt.
    pub(super) fn read(&mut self, range: Range<usize>) -> Option<&[u8]> {
        let PagedFile { file, length, checksums } = self.file;
        if range.start > range.end || range.end > *length {
            return None;
        }
        if range.start < self.buffered.start || range.end > self.buffered.end {
            let first_page = range.start / PAGE_BYTES;
            let (start, end) = (first_page * PAGE_BYTES, range.end.next_multiple_of(PAGE_BYTES));
            let pages = start..end.min(*length);
            self.buffered = 0..0;
            self.buffer.resize(pages.len(), 0);
            file.read_exact_at(self.buffer, start as u64).ok()?;
            let mut checked = self.buffer.chunks(PAGE_BYTES).zip(&checksums[first_page..]);
            checked.all(|(page, checksum)| crc32fast::hash(page) == *checksum).then_some(())?;
            self.buffered = pages;
        }
        self.buffer.get(range.start - self.buffered.start..range.end - self.buffered.start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reads_of_a_changed_page_fail() {
        let bytes: Vec<u8> = (0..=250).cycle().take(2 * PAGE_BYTES + 100).collect();
        let file = tempfile::tempfile().unwrap();
        file.write_all_at(&bytes, 0).unwrap();
        let paged = PagedFile::new(file.try_clone().unwrap(), &bytes);
        file.write_all_at(&[255], PAGE_BYTES as u64).unwrap();
        let mut buffer = Vec::new();
        let mut reader = paged.reader(&mut buffer);
        for range in [0..0, 7..PAGE_BYTES, 9..10, 2 * PAGE_BYTES + 1..bytes.len(), 3..5] {
            assert_eq!(reader.read(range.clone()), Some(&bytes[range]));
            assert_eq!(reader.read(PAGE_BYTES + 9..PAGE_BYTES + 10), None);
        }
        assert_eq!(reader.read(2 * PAGE_BYTES..bytes.len() + 1), None, "beyond the end");
    }
}
