//! The backup file: a snapshot of the state and its live entries as of one log entry, from which a new cluster starts.
//!
//! ```text
//! | HFBACKUP | version u32 | head | settings | level | state | state | ... | entry | entry | ... | end |
//!
//! a record:  | length u32 | CRC-32 u32 | kind u8 | body, length bytes |
//!   1 head   | index u64 | term u64 | log time u64, us | number of entries u64 | the cluster's name |
//!   2 state  | the next bytes of the state, encoded as in a checkpoint |
//!   3 entry  | index u64 | term u64 | entry checksum u32 | kind u8 | payload |
//!   4 end    | SHA-256 of every byte before this record |
//!   5 settings | the cluster settings, encoded as in a genesis |  optional; written from feature level 7 on
//!   8 level  | feature level u16 |  in the backups of `ReplicatedLog`, which have no settings, and in version 2
//! ```
//!
//! Numbers are little-endian. A CRC covers the record's file offset (u64), length, kind and body. The entries are
//! the state's live log entries, in ascending order.
//!
//! A restore point is an incremental backup. It has the same records, but lists files with its entries, the
//! [`Piece`]s. The list precedes the state, so that it can be read alone.
//!
//! ```text
//! | HFRPOINT | version u32 | head | settings | directory | piece | piece | ... | state | state | ... | end |
//!
//!   6 directory | the name of the directory with the pieces, which is beside the restore point |
//!   7 piece     | SHA-256 | bytes u64 | first u64 | last u64 | entries u64 | indexes CRC u32 | last checksum u32 |
//! ```
//!
//! Version 2 marks an *exact* state, on which the log can be replayed. The application must remove from it what a restore
//! must not bring back, such as sessions. All other backups have version 1, and lack that already.
//!
//! Invariants:
//! - a truncated, modified or reordered file is rejected, with the offset of the problem;
//! - memory is allocated only for bytes that have been read, whatever length the file claims.

mod check;
mod import;
mod live;
pub mod parts;
mod piece;
mod progress;
mod read;
mod source;
mod stopped;
mod verify;
mod write;

use std::io;

use bytes::Bytes;
use wal::{Entry, EntryKind};

pub(crate) use self::check::{compare_reloaded, with_chunks};
pub use self::{
    check::{Verdict, check_state},
    import::{Seed, import},
    live::{LiveError, LiveReader},
    piece::{Piece, PieceBuilder, PieceList, piece_entries},
    progress::Progress,
    read::Reader,
    source::Source,
    stopped::StoppedLog,
    write::{CHUNK_BYTES, StateSink, Writer},
};

/// The newest backup format version. Older versions always remain readable.
pub const BACKUP_VERSION: u32 = EXACT_VERSION;
const USUAL_VERSION: u32 = 1;
const EXACT_VERSION: u32 = 2;
/// Maximum size of a record body.
pub const RECORD_BYTES_MAX: usize = 1 << 20;

const MAGIC: [u8; 8] = *b"HFBACKUP";
const POINT_MAGIC: [u8; 8] = *b"HFRPOINT";
/// Size of a record header: length, CRC and kind.
const RECORD_HEADER_BYTES: usize = 9;

const HEADER: u8 = 1;
const STATE: u8 = 2;
const ENTRY: u8 = 3;
const END: u8 = 4;
const SETTINGS: u8 = 5;
const DIRECTORY: u8 = 6;
const PIECE: u8 = 7;
const LEVEL: u8 = 8;

/// The backup's header.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Head {
    /// Index of the last log entry applied to the state.
    pub index: u64,
    /// That entry's term.
    pub term: u64,
    /// Log time at that entry, in microseconds since 1970.
    pub time_us: u64,
    /// Number of entries that follow the state.
    pub entries: u64,
    /// The cluster's name.
    pub cluster_name: String,
}

/// An error while reading a backup.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The file cannot be read.
    #[error("read error at byte {offset}")]
    Unreadable {
        /// The file offset.
        offset: u64,
        /// The I/O error.
        source: io::Error,
    },
    /// The file is not a backup.
    #[error("not a Holdfast backup")]
    NotABackup,
    /// A newer version wrote the backup.
    #[error(
        "the backup has format version {found}, but this program supports up to {}: use a newer release",
        BACKUP_VERSION
    )]
    Newer {
        /// The backup's format version.
        found: u32,
    },
    /// The state in the backup needs a newer version.
    #[error("the backup contains data that this program does not support: use a newer release")]
    NewerState,
    /// The file is truncated.
    #[error("truncated at byte {offset}")]
    Truncated {
        /// The file's length.
        offset: u64,
    },
    /// The file is corrupt.
    #[error("{what} at byte {offset}")]
    Corrupt {
        /// Offset of the corrupt record.
        offset: u64,
        /// A description of the corruption.
        what: &'static str,
    },
}

/// The checksum of a record.
fn record_crc(offset: u64, length: [u8; 4], kind: u8, body: &[&[u8]]) -> u32 {
    let mut crc = crc32fast::Hasher::new();
    crc.update(&offset.to_le_bytes());
    crc.update(&length);
    crc.update(&[kind]);
    body.iter().for_each(|part| crc.update(part));
    crc.finalize()
}

/// The bytes that precede an entry's payload.
fn entry_prefix(entry: &Entry) -> Vec<u8> {
    let Entry { index, term, kind, checksum, payload: _ } = entry;
    [&index.to_le_bytes()[..], &term.to_le_bytes(), &checksum.to_le_bytes(), &[*kind as u8]]
        .concat()
}

/// Decodes an entry, and returns it if its checksum is right.
fn decode_entry(body: &Bytes) -> Option<Entry> {
    let (index, rest) = body.split_first_chunk()?;
    let (term, rest) = rest.split_first_chunk()?;
    let (checksum, rest) = rest.split_first_chunk()?;
    let (kind, payload) = rest.split_first()?;
    let entry = Entry {
        index: u64::from_le_bytes(*index),
        term: u64::from_le_bytes(*term),
        kind: EntryKind::from_u8(*kind)?,
        checksum: u32::from_le_bytes(*checksum),
        payload: body.slice_ref(payload),
    };
    entry.is_intact().then_some(entry)
}
