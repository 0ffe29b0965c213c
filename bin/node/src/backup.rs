//! The backup file: the whole chat as it was behind one entry of the log. `GET /v1/admin/backup` writes it,
//! `node restore` makes a new cluster of it.
//!
//! ```text
//! | HFBACKUP | version u32 | head | settings | state | state | ... | entry | entry | ... | end |
//!
//! a record:  | length u32 | CRC-32 u32 | kind u8 | body, length bytes |
//!   1 head   | index u64 | term u64 | log time u64, us | number of entries u64 | the cluster's name |
//!   2 state  | the next bytes of the state in the encoding of checkpoints, without anybody logged in |
//!   3 entry  | index u64 | term u64 | entry checksum u32 | kind u8 | payload |
//!   4 end    | SHA-256 of every byte before this record |
//!   5 settings | the cluster settings, encoded as in a genesis |  optional; written from feature level 7 on
//! ```
//!
//! Numbers are little-endian. A CRC covers the offset of its record in the file (u64), length, kind and body.
//! The entries are those of the log that somebody can still read at the state, ascending.
//!
//! What always holds: a file that is cut, changed or out of order is refused, with the byte where that shows; no
//! more memory is allocated than bytes have come, whatever length the file claims. Passwords and tokens are in it
//! only as hashes, as in the log; no session is in it, so that none comes back that has ended since.

pub(crate) mod contents;
mod read;
mod write;

use std::io;

pub use self::{read::Reader, write::Writer};

/// The version of the file's format. Older ones are read for ever.
pub const BACKUP_VERSION: u32 = 1;
/// The longest body of a record.
pub const RECORD_BYTES_MAX: usize = 1 << 20;

const MAGIC: [u8; 8] = *b"HFBACKUP";
/// Size of a record's head: length, CRC and kind.
const RECORD_HEAD_BYTES: usize = 9;

const HEAD: u8 = 1;
const STATE: u8 = 2;
const ENTRY: u8 = 3;
const END: u8 = 4;
const SETTINGS: u8 = 5;

/// What a backup holds.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Head {
    /// The last entry of the log that is in the state.
    pub index: u64,
    /// That entry's term.
    pub term: u64,
    /// Log time there, in microseconds since 1970.
    pub time_us: u64,
    /// How many entries follow the state.
    pub entries: u64,
    /// The cluster's name.
    pub cluster_name: String,
}

/// Why a file is no backup, or not a whole one.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The file cannot be read.
    #[error("it cannot be read at byte {offset}")]
    Unreadable {
        /// Where.
        offset: u64,
        /// What the system said.
        source: io::Error,
    },
    /// The file is something else.
    #[error("it is no backup")]
    Foreign,
    /// A later version wrote it.
    #[error(
        "its format is {found} and this program knows {}: use the newer program",
        BACKUP_VERSION
    )]
    Newer {
        /// That version.
        found: u32,
    },
    /// A later version wrote the state in it.
    #[error("its state has something that this program does not know: use the newer program")]
    NewerState,
    /// The end is missing.
    #[error("it is cut off at byte {offset}")]
    Cut {
        /// How long the file is.
        offset: u64,
    },
    /// Something in it is not as it was written.
    #[error("at byte {offset} {what}")]
    Damaged {
        /// Where the record begins that shows it.
        offset: u64,
        /// What is wrong there.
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

#[cfg(test)]
mod tests;
