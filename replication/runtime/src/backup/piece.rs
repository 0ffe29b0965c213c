//! Pieces: the immutable files that hold the entries of restore points.
//!
//! ```text
//! | HFBPIECE | version u32 | length u32 | entry | length u32 | entry | ... |
//! ```
//!
//! An entry is encoded as in a backup file. A piece is named by the SHA-256 of the whole file, so `sha256sum` can
//! verify it, and the same entries always give the same file.
//!
//! Pieces are cut by index range and not by content, because the state shows which ranges are unchanged without reading
//! them.

#![warn(clippy::indexing_slicing)]

use std::{fs::File, io::Read as _, path::Path};

use bytes::{Buf as _, BufMut as _, Bytes};
use sha2::{Digest, Sha256};
use wal::{Entry, IndexSet};

use super::{decode_entry, entry_prefix};
use crate::file_error::FileError;

/// The magic and the format version.
const START: &[u8; 12] = b"HFBPIECE\x01\0\0\0";
const SUFFIX: &str = ".piece";
/// The size of a piece's record in a restore point.
const RECORD_BYTES: usize = 72;

/// The pieces of a restore point.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PieceList {
    /// The name of their directory, which is beside the restore point.
    pub directory: String,
    /// The pieces, in the order of their entries.
    pub pieces: Vec<Piece>,
}

/// A piece, as a restore point lists it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Piece {
    hash: [u8; 32],
    /// The size of its file.
    pub bytes: u64,
    /// The index of its first entry.
    pub first: u64,
    /// The index of its last entry.
    pub last: u64,
    /// The number of its entries.
    pub entries: u64,
    /// The CRC-32 of their indexes.
    indexes_crc: u32,
    /// The checksum of its last entry.
    pub last_checksum: u32,
}

impl Piece {
    /// The size at which a piece is full, in a large store. Its last entry may exceed it.
    pub const FULL_BYTES_MAX: u64 = 16 << 20;
    /// The size that no piece exceeds.
    const BYTES_MAX: u64 = 2 * Self::FULL_BYTES_MAX;

    /// The name of its file.
    #[must_use]
    pub fn name(&self) -> String {
        hex::encode(self.hash) + SUFFIX
    }

    /// Whether a file has the name of a piece.
    #[must_use]
    pub fn is_name(name: &str) -> bool {
        let hash = name.strip_suffix(SUFFIX);
        hash.is_some_and(|hash| hex::decode_to_slice(hash, &mut [0; 32]).is_ok())
    }

    /// Whether it has exactly those entries of its range that are in `live`.
    #[must_use]
    pub fn matches(&self, live: &IndexSet) -> bool {
        live.count(self.first, self.last) == self.entries && {
            let mut crc = crc32fast::Hasher::new();
            live.range(self.first, self.last).for_each(|index| crc.update(&index.to_le_bytes()));
            crc.finalize() == self.indexes_crc
        }
    }

    /// Reads the file of a piece, and checks it against its name.
    ///
    /// # Errors
    /// The file is damaged or cannot be read.
    pub fn read(path: &Path) -> Result<Bytes, FileError> {
        let mut bytes = Vec::new();
        let read = File::open(path).and_then(|it| it.take(Self::BYTES_MAX).read_to_end(&mut bytes));
        read.map_err(FileError::io("read", path))?;
        if !path.ends_with(hex::encode(Sha256::digest(&bytes)) + SUFFIX) {
            let problem = "its SHA-256 differs from its name".to_owned();
            return Err(FileError::Damaged { path: path.to_path_buf(), problem });
        }
        Ok(bytes.into())
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut record = self.hash.to_vec();
        for number in [self.bytes, self.first, self.last, self.entries] {
            record.put_u64_le(number);
        }
        record.put_u32_le(self.indexes_crc);
        record.put_u32_le(self.last_checksum);
        record
    }

    pub fn decode(record: &[u8]) -> Option<Self> {
        let (hash, mut rest) =
            record.split_first_chunk().filter(|_| record.len() == RECORD_BYTES)?;
        let piece = Self {
            hash: *hash,
            bytes: rest.get_u64_le(),
            first: rest.get_u64_le(),
            last: rest.get_u64_le(),
            entries: rest.get_u64_le(),
            indexes_crc: rest.get_u32_le(),
            last_checksum: rest.get_u32_le(),
        };
        (piece.first <= piece.last && piece.bytes <= Self::BYTES_MAX).then_some(piece)
    }
}

/// Collects the entries of a new piece in memory.
#[derive(Debug, Default)]
pub struct PieceBuilder {
    bytes: Vec<u8>,
    indexes_crc: crc32fast::Hasher,
    first: u64,
    last: u64,
    entries: u64,
    last_checksum: u32,
}

impl PieceBuilder {
    /// Adds the next entry.
    pub fn add(&mut self, entry: &Entry) {
        if self.entries == 0 {
            self.bytes.extend_from_slice(START);
            self.first = entry.index;
        }
        let prefix = entry_prefix(entry);
        let length = u32::try_from(prefix.len() + entry.payload.len());
        self.bytes.put_u32_le(length.expect("an entry is smaller than 4 GiB"));
        self.bytes.extend_from_slice(&prefix);
        self.bytes.extend_from_slice(&entry.payload);
        self.indexes_crc.update(&entry.index.to_le_bytes());
        (self.last, self.last_checksum) = (entry.index, entry.checksum);
        self.entries += 1;
    }

    /// The size of the piece so far.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Returns the piece and the contents of its file, or `None` if it has no entries.
    #[must_use]
    pub fn finish(self) -> Option<(Piece, Bytes)> {
        let Self { bytes, indexes_crc, first, last, entries, last_checksum } = self;
        let piece = Piece {
            hash: Sha256::digest(&bytes).into(),
            bytes: bytes.len() as u64,
            first,
            last,
            entries,
            indexes_crc: indexes_crc.finalize(),
            last_checksum,
        };
        (entries > 0).then(|| (piece, bytes.into()))
    }
}

/// Decodes the contents of a piece's file. Returns `None` if they are malformed.
#[must_use]
pub fn piece_entries(bytes: &Bytes) -> Option<Vec<Entry>> {
    let (mut rest, mut entries) = (bytes.strip_prefix(START)?, Vec::new());
    while !rest.is_empty() {
        let length = usize::try_from(rest.try_get_u32_le().ok()?).ok()?;
        let (body, after) = rest.split_at_checked(length)?;
        entries.push(decode_entry(&bytes.slice_ref(body))?);
        rest = after;
    }
    Some(entries)
}
