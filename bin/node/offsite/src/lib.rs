//! Encrypted, incremental backups in an S3 bucket. `docs/internals/offsite.md` has the format and the protocol.
//!
//! ```text
//! PREFIX/SERIES/data/RANDOM.age           a piece, a part of a restore point, or the configuration
//! PREFIX/SERIES/index/NUMBER-RANDOM.json  the objects of one backup, with an HMAC
//! PREFIX/SERIES/tail/FIRST-LAST-….tail    consecutive log entries, with an HMAC
//! ```
//!
//! A [`Round`] uploads one full backup, and a [`Shipper`] the log. A [`Catalog`] finds the backup to restore, and a
//! [`Chain`] the entries after it. They all block, and work on any [`Store`].
//!
//! Invariants:
//! - nodes never have the recovery key, and a restore trusts nothing that this key does not authenticate;
//! - an object counts only after it was read back, and is never overwritten;
//! - a round writes and deletes only in its own series.

mod bucket;
mod catalog;
mod chain;
mod credentials;
mod diagnosis;
mod error;
mod index;
mod key;
mod location;
mod round;
mod series;
mod shipper;
mod store;
mod tail;
#[cfg(test)]
mod tests;
mod trial;

pub use self::{
    bucket::{Bucket, Target},
    catalog::{Catalog, Choice},
    chain::{Chain, Link},
    credentials::Credentials,
    error::OffsiteError as Error,
    index::{Base, Id, Index, IndexName, Kind, Object, Retained, StoredPiece},
    key::{RecoveryKey, SeriesKey},
    location::Location,
    round::{Backup, NEW_TAILS_MAX, Round, StateWriter},
    shipper::{Log, Shipper, Standing},
    store::{Copy, Listed, Listing, Store},
    tail::{Mark, Tail, TailHeader, TailName},
    trial::Trial,
};

/// The time of an entry in microseconds since 1970. Only commands have one.
#[must_use]
pub fn stamp_us(entry: &wal::Entry) -> Option<u64> {
    let stamped = replication::split_stamp(&entry.payload);
    stamped.filter(|_| entry.kind == wal::EntryKind::Command).map(|(stamp_us, _)| stamp_us)
}

fn fill_random(bytes: &mut [u8]) {
    getrandom::fill(bytes).expect("the system has a random number generator");
}

/// Decodes a text file as editors and shells save it: in UTF-8, or in UTF-16 with a byte order mark. Keys are ASCII, so
/// notes in another encoding do no harm.
fn decode_text(bytes: &[u8]) -> Result<String, String> {
    let (text, ..) = encoding_rs::UTF_8.decode(bytes);
    if text.contains('\0') {
        return Err("it is not a text file in UTF-8 or UTF-16".to_owned());
    }
    Ok(text.into_owned())
}

/// The lines of a text without the space around them, with any system's line endings.
fn lines(text: &str) -> Vec<String> {
    let is_space = |it: char| it.is_whitespace() || matches!(it, '\u{200b}' | '\u{feff}');
    let text = text.replace("\r\n", "\n");
    text.split(['\n', '\r']).map(|line| line.trim_matches(is_space).to_owned()).collect()
}
