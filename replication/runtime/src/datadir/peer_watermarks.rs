//! The file `SEEN` in the data directory: the watermarks of the peers' stores, and this node's last known commit
//! index. `replication::Watermarks` explains their purpose.
//!
//! Two slots are overwritten alternately, so a crash leaves one intact and a full disk does not matter. An
//! unreadable file is treated as empty; no guarantee depends on this file alone.

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::Path,
};

use replication::Watermarks;

const FILE: &str = "SEEN";
/// Size of a slot: more than enough for all tracked stores, at 64 bytes each.
const SLOT_BYTES: usize = 8 * 1024;
/// Size of a slot's header: checksum 4, length 4, sequence 8.
const HEADER_BYTES: usize = 16;

/// The open file.
#[derive(Debug)]
pub struct WatermarkFile {
    file: File,
    sequence: u64,
}

impl WatermarkFile {
    /// Opens or creates the file, and returns it with its contents.
    pub fn open(data_dir: &Path) -> io::Result<(Self, Watermarks)> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false).mode(0o600);
        let file = options.open(data_dir.join(FILE))?;
        let length = 2 * SLOT_BYTES as u64;
        if file.metadata()?.len() != length {
            file.set_len(length)?;
            // The file gets its full size now. Until the first write is synced there is nothing to lose.
            file.write_all_at(&[0; 2 * SLOT_BYTES], 0)?;
        }
        let (sequence, watermarks) = newest(&file);
        Ok((Self { file, sequence }, watermarks))
    }

    /// Writes and syncs the watermarks.
    pub fn write(&mut self, watermarks: &Watermarks) -> io::Result<()> {
        self.sequence += 1;
        let body = watermarks.encode();
        let mut slot = Vec::with_capacity(HEADER_BYTES + body.len());
        slot.extend_from_slice(&[0; 4]);
        slot.extend_from_slice(&u32::try_from(body.len()).unwrap_or(u32::MAX).to_le_bytes());
        slot.extend_from_slice(&self.sequence.to_le_bytes());
        slot.extend_from_slice(&body);
        assert!(slot.len() <= SLOT_BYTES, "the number of tracked stores is limited");
        let checksum = crc32fast::hash(&slot[4..]);
        slot[..4].copy_from_slice(&checksum.to_le_bytes());
        self.file.write_all_at(&slot, self.sequence % 2 * SLOT_BYTES as u64)?;
        self.file.sync_data()
    }
}

/// Reads a stopped node's watermarks without modifying anything.
pub fn read_stopped(data_dir: &Path) -> Watermarks {
    File::open(data_dir.join(FILE))
        .map_or_else(|_none| Watermarks::default(), |file| newest(&file).1)
}

fn newest(file: &File) -> (u64, Watermarks) {
    let slots = [0, 1].map(|slot| read(file, slot));
    slots.into_iter().flatten().max_by_key(|(sequence, _)| *sequence).unwrap_or_default()
}

/// Decodes a slot if its checksum is valid.
fn read(file: &File, slot: u64) -> Option<(u64, Watermarks)> {
    let mut bytes = [0; SLOT_BYTES];
    file.read_exact_at(&mut bytes, slot * SLOT_BYTES as u64).ok()?;
    let (checksum, rest) = bytes.split_first_chunk()?;
    let (length, _) = rest.split_first_chunk()?;
    let length = usize::try_from(u32::from_le_bytes(*length)).ok()?;
    let covered = rest.get(..(HEADER_BYTES - 4).checked_add(length)?)?;
    if crc32fast::hash(covered) != u32::from_le_bytes(*checksum) {
        return None;
    }
    let (sequence, body) = covered.get(4..)?.split_first_chunk()?;
    Some((u64::from_le_bytes(*sequence), Watermarks::decode(body)?))
}

#[cfg(test)]
mod tests {
    use election::{EntryId, Index, NodeId, StoreId, Term, VoterId};
    use replication::{DISKS_MAX, Watermark};

    use super::*;

    fn held(index: u64) -> EntryId {
        EntryId { term: Term(u64::MAX), index: Index(index) }
    }

    fn committed(index: u64) -> Watermarks {
        let mut watermarks = Watermarks::default();
        watermarks.committed = held(index);
        watermarks
    }

    #[test]
    fn the_newest_valid_slot_wins_and_a_corrupt_file_is_empty() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(read_stopped(dir.path()), Watermarks::default());
        let (mut file, watermarks) = WatermarkFile::open(dir.path()).unwrap();
        assert_eq!(watermarks, Watermarks::default());
        for index in 1..=3 {
            file.write(&committed(index)).unwrap();
            let (_, read) = WatermarkFile::open(dir.path()).unwrap();
            assert_eq!(read.committed, held(index));
            assert_eq!(read_stopped(dir.path()), read);
        }
        // The third write went to the second slot.
        let raw = OpenOptions::new().write(true).open(dir.path().join(FILE)).unwrap();
        raw.write_all_at(b"rot", SLOT_BYTES as u64 + 20).unwrap();
        let (mut file, read) = WatermarkFile::open(dir.path()).unwrap();
        assert_eq!(read.committed, held(2));
        file.write(&committed(4)).unwrap();
        raw.set_len(10).unwrap();
        assert_eq!(WatermarkFile::open(dir.path()).unwrap().1, Watermarks::default());
    }

    #[test]
    fn all_tracked_stores_fit_in_a_slot() {
        let dir = tempfile::tempdir().unwrap();
        let (mut file, mut watermarks) = WatermarkFile::open(dir.path()).unwrap();
        for store in 0..DISKS_MAX as u128 {
            let disk = VoterId { node: NodeId(u64::MAX), store: StoreId(u128::MAX - store) };
            watermarks.merge(
                disk,
                Watermark { run: u64::MAX, term: Term(u64::MAX), held: held(u64::MAX) },
            );
        }
        file.write(&watermarks).unwrap();
        assert_eq!(WatermarkFile::open(dir.path()).unwrap().1, watermarks);
    }
}
