//! Encrypted, incremental backups in an S3 bucket. `docs/internals/offsite.md` has the format and the protocol.
//!
//! ```text
//! PREFIX/SERIES/data/RANDOM.age           a piece, a part of a restore point, or the configuration
//! PREFIX/SERIES/index/NUMBER-RANDOM.json  the objects of one backup, with an HMAC
//! ```
//!
//! A [`Round`] uploads one backup, and a [`Catalog`] finds the one to restore. Both block, and work on any [`Store`].
//!
//! Invariants:
//! - nodes never have the recovery key, and a restore trusts nothing that this key does not authenticate;
//! - an object counts only after it was read back, and is never overwritten;
//! - a round writes and deletes only in its own series.

mod bucket;
mod catalog;
mod credentials;
mod diagnosis;
mod error;
mod index;
mod key;
mod location;
mod round;
mod series;
mod store;
#[cfg(test)]
mod tests;
mod trial;

pub use self::{
    bucket::{Bucket, Target},
    catalog::{Catalog, Choice},
    credentials::Credentials,
    error::OffsiteError as Error,
    index::{Id, Index, IndexName, Kind, Object, Retained, StoredPiece},
    key::{RecoveryKey, SeriesKey},
    location::Location,
    round::{Backup, Round, StateWriter},
    store::{Copy, Listed, Listing, Store},
    trial::Trial,
};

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
