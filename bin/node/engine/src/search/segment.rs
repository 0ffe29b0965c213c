//! An index segment: a file that records where each term occurs in a log range.
//!
//! ```text
//! | header: magic, version, checksum | range | positions | blocks | terms | groups | postings |
//! ```
//!
//! - range: the fields of [`LogRange`];
//! - positions: their number. The words of all message bodies are numbered consecutively, with one unused position
//!   after each body, so that no phrase spans two of them;
//! - blocks: runs of a few bodies, each as the deltas of its first position and its first log index;
//! - terms: sorted, with a delimiter around each;
//! - groups: for every [`GROUP_TERMS`] terms, the offsets of the first term and of its postings;
//! - postings: one [list](super::postings) of positions per term.
//!
//! Each of the last four sections starts with its length. Numbers are LEB128 varints, except for fixed-size
//! little-endian ones in the header and groups.
//!
//! A query scans the terms, because a word also matches inside others. It reads the remaining sections only for the
//! terms that it finds.
//!
//! Invariants: a file of another version or log is rejected and rebuilt, and no file content causes a panic.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

mod lookup;
mod writer;

use std::{
    fs::File,
    io::{self, Read as _},
    ops::Range,
    path::Path,
};

pub(super) use self::writer::{SEGMENT_BYTES, SegmentBuilder};
use super::{paged_file::PagedFile, postings::take_varint};

/// The file's magic number.
const MAGIC: [u8; 8] = *b"HFsearch";
/// Increment when the layout, the normalization or the definition of a link changes. Older segments are rebuilt.
const VERSION: u32 = 9;
/// Terms per entry of the lookup table.
const GROUP_TERMS: usize = 32;
/// More positions than any segment has. It limits the memory that a query allocates.
const POSITIONS_MAX: u32 = 1 << 23;

/// The log range that a segment covers.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct LogRange {
    /// The entry before the first.
    pub(super) after: u64,
    /// The last entry.
    pub(super) upto: u64,
    /// The number of message bodies.
    pub(super) bodies: u64,
    /// The index and payload checksum of the last body.
    pub(super) last: (u64, u32),
    /// The total size of the bodies.
    pub(super) bytes: u64,
}

/// An open segment.
#[derive(Debug)]
pub(super) struct Segment {
    layout: Layout,
    file: PagedFile,
}

/// The fixed fields of a segment, and the byte ranges of its sections.
#[derive(Debug)]
struct Layout {
    range: LogRange,
    positions: u32,
    blocks: Range<usize>,
    terms: Range<usize>,
    groups: Range<usize>,
    postings: Range<usize>,
}

impl Segment {
    /// Opens and verifies a segment. Returns `None` if it is invalid or belongs to another log.
    pub(super) fn open(path: &Path, seed: u32) -> io::Result<Option<Self>> {
        let mut file = File::open(path)?;
        let mut bytes = vec![0; usize::try_from(file.metadata()?.len()).unwrap_or(usize::MAX)];
        file.read_exact(&mut bytes)?;
        let layout = Layout::parse(&bytes, seed);
        Ok(layout.map(|layout| Self { layout, file: PagedFile::new(file, &bytes) }))
    }

    /// Reads the term list. Returns `None` if it is unreadable or corrupt.
    pub(super) fn terms(&self) -> Option<Vec<u8>> {
        Some(self.file.reader(&mut Vec::new()).read(self.layout.terms.clone())?.to_vec())
    }

    pub(super) const fn range(&self) -> LogRange {
        self.layout.range
    }
}

impl Layout {
    /// Parses a whole file. Returns `None` if the bytes are invalid.
    fn parse(bytes: &[u8], seed: u32) -> Option<Self> {
        let (magic, rest) = bytes.split_first_chunk()?;
        let (version, rest) = rest.split_first_chunk()?;
        let (crc, mut rest) = rest.split_first_chunk()?;
        if *magic != MAGIC || *version != VERSION.to_le_bytes() || *crc != checksum(seed, rest) {
            return None;
        }
        let mut number = || take_varint(&mut rest);
        let (after, upto, bodies) = (number()?, number()?, number()?);
        let last = (number()?, u32::try_from(number()?).ok()?);
        let range = LogRange { after, upto, bodies, last, bytes: number()? };
        let positions = u32::try_from(number()?).ok().filter(|count| *count <= POSITIONS_MAX)?;
        let mut section = || {
            let length = usize::try_from(take_varint(&mut rest)?).ok()?;
            let start = bytes.len().checked_sub(rest.len())?;
            rest.split_off(..length)?;
            Some(start..start.checked_add(length)?)
        };
        let [blocks, terms, groups, postings] = [section()?, section()?, section()?, section()?];
        Some(Self { range, positions, blocks, terms, groups, postings })
    }
}

/// Computes the CRC-32 of a segment. `seed` identifies its log.
fn checksum(seed: u32, body: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new_with_initial(seed);
    hasher.update(body);
    hasher.finalize().to_le_bytes()
}

#[cfg(test)]
#[expect(clippy::indexing_slicing, clippy::arithmetic_side_effects, reason = "a test fails loudly")]
mod tests;
