//! The first page of a checkpoint or history file: its type and format version.
//!
//! Invariants:
//! - the rest of the file is readable without it, because `ARCHIVE` has the same information;
//! - a page of a newer version is rejected if its checksum is valid. A page with an invalid checksum is ignored.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::path::Path;

use super::file_writer::PAGE_BYTES;
use crate::{
    error::Error,
    format::cursor::{Cursor, len_u32, put},
};

/// Field sizes in bytes: magic 8, major 2, minor 2, length 4, two numbers of 8 each, zeros 28, checksum 4.
const HEADER_BYTES: usize = 64;
const COVERED_BYTES: usize = HEADER_BYTES - 4;
const FORMAT_MAJOR: u16 = 1;
const FORMAT_MINOR: u16 = 0;

pub(super) const CHECKPOINT: [u8; 8] = *b"HFWALCHK";
pub(super) const HISTORY: [u8; 8] = *b"HFWALHIS";

/// Encodes the page. The two numbers identify the file without `ARCHIVE`.
pub(super) fn encode(magic: [u8; 8], numbers: [u64; 2]) -> Vec<u8> {
    let mut page = vec![0; PAGE_BYTES];
    put(&mut page, 0, &magic);
    put(&mut page, 8, &FORMAT_MAJOR.to_le_bytes());
    put(&mut page, 10, &FORMAT_MINOR.to_le_bytes());
    put(&mut page, 12, &len_u32(HEADER_BYTES).to_le_bytes());
    put(&mut page, 16, &numbers[0].to_le_bytes());
    put(&mut page, 24, &numbers[1].to_le_bytes());
    let crc = crc32fast::hash(page.get(..COVERED_BYTES).unwrap_or_default());
    put(&mut page, COVERED_BYTES, &crc.to_le_bytes());
    page
}

/// Fails if a newer version wrote the page.
pub(super) fn check(page: &[u8], magic: [u8; 8], path: &Path) -> Result<(), Error> {
    match decode(page, magic) {
        Some(found) if found > FORMAT_MAJOR => {
            let path = path.to_path_buf();
            Err(Error::Version { path, found, supported: FORMAT_MAJOR })
        }
        Some(_) | None => Ok(()),
    }
}

/// The page's version, if its checksum is valid.
fn decode(page: &[u8], magic: [u8; 8]) -> Option<u16> {
    let mut cursor = Cursor::new(page);
    let is_known = cursor.array()? == magic;
    let (major, _) = cursor.u16().zip(cursor.u16())?;
    let len = usize::try_from(cursor.u32()?).ok()?;
    let (covered, crc) = page.get(..len)?.split_last_chunk::<4>()?;
    let holds = crc32fast::hash(covered) == u32::from_le_bytes(*crc);
    (is_known && holds).then_some(major)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn newer_version_is_rejected_but_corrupt_header_is_ignored() {
        let path = Path::new("history");
        let mut page = encode(HISTORY, [7, 0]);
        check(&page, HISTORY, path).unwrap();
        put(&mut page, 8, &[2]);
        check(&page, HISTORY, path).unwrap();
        let crc = crc32fast::hash(page.get(..60).unwrap());
        put(&mut page, 60, &crc.to_le_bytes());
        check(&page, CHECKPOINT, path).unwrap();
        let refused = check(&page, HISTORY, path);
        assert_matches!(refused, Err(Error::Version { found: 2, supported: 1, .. }));
    }
}
