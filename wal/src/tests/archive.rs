//! Archive tests on a real directory: round trips and containment of corruption.

use std::{assert_matches, fs, path::Path};

use super::{IDENTITY, io, small};
use crate::{Archive, CHUNK_BYTES, CheckpointId, Damage, Error};

fn open(dir: &Path) -> Archive {
    Archive::open(io(dir), IDENTITY, &small()).unwrap()
}

/// Bytes that depend on their offset.
fn state(len: usize, seed: u64) -> Vec<u8> {
    (seed..).flat_map(|n| (n * 0x9e37_79b9).to_le_bytes()).take(len).collect()
}

fn checkpoint(archive: &Archive, index: u64, bytes: &[u8]) -> CheckpointId {
    let mut writer = archive.begin_checkpoint(index, 3).unwrap();
    // Write in unaligned chunks.
    bytes.chunks(10_007).for_each(|chunk| writer.write(chunk).unwrap());
    writer.finish().unwrap()
}

fn read_all(archive: &Archive, id: &CheckpointId) -> Vec<u8> {
    let mut bytes = Vec::new();
    loop {
        let next = archive.read_checkpoint(id, bytes.len() as u64, usize::MAX).unwrap().unwrap();
        if next.is_empty() {
            return bytes;
        }
        bytes.extend_from_slice(&next);
    }
}

/// The only file whose name begins like this.
pub(super) fn file(dir: &Path, prefix: &str) -> std::path::PathBuf {
    let names = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let is_match =
        |path: &std::path::PathBuf| path.file_name().unwrap().to_str().unwrap().starts_with(prefix);
    let found: Vec<_> = names.filter(is_match).collect();
    assert_eq!(found.len(), 1, "{found:?}");
    found[0].clone()
}

#[test]
fn two_checkpoints_are_kept_and_read_back_whatever_their_length() {
    let dir = tempfile::tempdir().unwrap();
    let archive = open(dir.path());
    assert_eq!(archive.checkpoints(), []);
    let mut kept = Vec::new();
    for (index, len) in
        [0, 1, CHUNK_BYTES - 1, CHUNK_BYTES, 3 * CHUNK_BYTES + 5].into_iter().enumerate()
    {
        let index = 10 * (index as u64 + 1);
        let bytes = state(len, index);
        let id = checkpoint(&archive, index, &bytes);
        assert_eq!((id.index, id.term, id.bytes), (index, 3, len as u64));
        assert_eq!(id.checksum, crc32fast::hash(&bytes));
        kept.insert(0, (id, bytes));
        kept.truncate(2);
        for archive in [&archive, &open(dir.path())] {
            assert_eq!(archive.checkpoints(), kept.iter().map(|(id, _)| *id).collect::<Vec<_>>());
            for (id, bytes) in &kept {
                assert!(read_all(archive, id) == *bytes, "{id:?}");
            }
        }
    }
    let gone = CheckpointId { index: 10, ..kept[0].0 };
    assert_eq!(archive.read_checkpoint(&gone, 0, 1).unwrap(), None);
    // An abandoned checkpoint leaves no file.
    let mut writer = archive.begin_checkpoint(99, 3).unwrap();
    writer.write(&state(5_000_000, 1)).unwrap();
    drop(writer);
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 3);
}

#[test]
fn corrupt_chunk_is_reported_and_repairable() {
    let dir = tempfile::tempdir().unwrap();
    let archive = open(dir.path());
    let bytes = state(2 * CHUNK_BYTES + 9, 7);
    let id = checkpoint(&archive, 10, &bytes);
    let path = file(dir.path(), "checkpoint-");
    let mut corrupted = fs::read(&path).unwrap();
    corrupted[4096 + 256 * 1024 + 99] ^= 1;
    fs::write(&path, corrupted).unwrap();
    let chunk = CHUNK_BYTES as u64;
    assert_eq!(
        archive.read_checkpoint(&id, chunk - 1, 9).unwrap().unwrap(),
        bytes[CHUNK_BYTES - 1..CHUNK_BYTES]
    );
    let error = archive.read_checkpoint(&id, chunk + 5, 9).unwrap_err();
    assert_matches!(&error, Error::Rotten { path: named, offset: 266_240, damage: Damage::Chunk } if *named == path,
        "{error}");
    let good = &bytes[CHUNK_BYTES..2 * CHUNK_BYTES];
    assert!(!archive.put_back_chunk(&id, chunk, &good[1..]).unwrap());
    assert!(!archive.put_back_chunk(&id, chunk + 1, good).unwrap());
    assert!(archive.put_back_chunk(&id, chunk, good).unwrap());
    assert!(read_all(&archive, &id) == bytes);
    // A missing file is restored chunk by chunk.
    drop(archive);
    fs::remove_file(&path).unwrap();
    let archive = open(dir.path());
    assert_matches!(
        archive.read_checkpoint(&id, 0, 9),
        Err(Error::Rotten { damage: Damage::FileMissing, .. })
    );
    for (number, good) in bytes.chunks(CHUNK_BYTES).enumerate().rev() {
        assert!(archive.put_back_chunk(&id, number as u64 * chunk, good).unwrap());
    }
    assert!(read_all(&archive, &id) == bytes);
    assert!(read_all(&open(dir.path()), &id) == bytes);
}

#[test]
fn foreign_or_invalid_archive_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    checkpoint(&open(dir.path()), 10, &state(100, 1));
    let other = crate::Identity { node: 9, ..IDENTITY };
    let refused = Archive::open(io(dir.path()), other, &small());
    assert_matches!(refused, Err(Error::Damaged { damage: Damage::Misplaced, .. }));
    fs::remove_file(dir.path().join("ARCHIVE")).unwrap();
    let refused = Archive::open(io(dir.path()), IDENTITY, &small());
    assert_matches!(refused, Err(Error::Damaged { damage: Damage::FileMissing, .. }));
    Archive::remove(&*io(dir.path())).unwrap();
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    assert_eq!(open(dir.path()).checkpoints(), []);
}
