//! Tests of staging a checkpoint and its history during state transfer.

use std::{path::Path, sync::Arc};

use super::{IDENTITY, append, entry, fresh, io, small};
use crate::{
    Archive, CHUNK_BYTES, CheckpointId, Identity, IndexSet, Log, Options, RetainFilter, RottenPart,
};

const LAST: u64 = 400;

fn options() -> Options {
    Options { segment_bytes: 64 * 1024, ..small() }
}

fn open(dir: &Path, node: u64) -> Archive {
    Archive::open(io(dir), Identity { node, ..IDENTITY }, &options()).unwrap()
}

fn fill(log: &mut Log, upto: u64) {
    log.stage(1, append(1..=upto, 1, 700));
    log.write().unwrap();
    log.sync().unwrap();
}

fn live() -> Arc<IndexSet> {
    Arc::new((1..=LAST).filter(|index| index % 5 != 2).collect())
}

fn compact(archive: &Archive, log: &Log, upto: u64) {
    let sieve = RetainFilter { live: live(), live_at: upto, upto, erases: false };
    let mut compaction = archive.compact(&log.reader(), sieve);
    while compaction.step(100_000).unwrap() {}
    assert_eq!(*compaction.lost(), IndexSet::default());
}

/// A node that has everything, with a checkpoint at the last entry.
fn source(dir: &Path) -> (Archive, CheckpointId, Vec<u8>) {
    let (mut log, _) = fresh(dir, &options());
    fill(&mut log, LAST);
    let archive = open(dir, 1);
    let state: Vec<u8> =
        (0..3 * CHUNK_BYTES + 77).map(|n| ((n * n) >> 8).to_le_bytes()[0]).collect();
    let mut writer = archive.begin_checkpoint(LAST, 1).unwrap();
    writer.write(&state).unwrap();
    let id = writer.finish().unwrap();
    compact(&archive, &log, LAST);
    (archive, id, state)
}

/// Holds regardless of the node's own entries and of interruptions.
#[test]
fn transfer_converges_from_any_starting_point() {
    let there = tempfile::tempdir().unwrap();
    let (source, id, state) = source(there.path());
    let live = live();
    for (own_history, own_log) in [(0, 0), (0, 90), (60, 200), (200, 200)] {
        let here = tempfile::tempdir().unwrap();
        let (mut log, _) = fresh(here.path(), &options());
        if own_log > 0 {
            fill(&mut log, own_log);
        }
        let mut archive = open(here.path(), 2);
        compact(&archive, &log, own_history);
        let (mut fetched, mut rounds) = (0, 0);
        loop {
            rounds += 1;
            assert!(rounds < 2000, "the transfer never ends");
            let mut staging = archive.stage(id).unwrap();
            for _ in 0..7 {
                let at = staging.checkpoint_bytes();
                if at < id.bytes {
                    let bytes = source.read_checkpoint(&id, at, 100_000).unwrap().unwrap();
                    staging.write_checkpoint(&bytes).unwrap();
                } else if !staging.copy(&live, &log.reader(), own_log, 20_000).unwrap() {
                    let after = staging.history_upto();
                    let found = source.entries(after, LAST, 20_000).unwrap();
                    let upto = found.last().map_or(LAST, |entry| entry.index);
                    fetched += found.len();
                    staging.add(&live, found, upto).unwrap();
                }
            }
            if staging.checkpoint_bytes() == id.bytes {
                assert_eq!(staging.read_checkpoint(9, 5).unwrap(), state[9..14]);
            }
            let is_all = staging.checkpoint_bytes() == id.bytes && staging.history_upto() == LAST;
            if is_all {
                assert!(staging.adopt().unwrap());
                break;
            }
            // Data that was not synced is transferred again.
            if rounds % 2 == 0 {
                staging.settle().unwrap();
            }
            drop(staging);
            archive = open(here.path(), 2);
        }
        assert!(fetched as u64 <= 2 * (LAST - own_log), "{fetched} fetched, {own_log} there");
        for archive in [&archive, &open(here.path(), 2)] {
            assert_eq!((archive.checkpoints(), archive.upto()), (vec![id], LAST));
            for index in 1..=LAST {
                let wanted = live.contains(index).then(|| entry(index, 1, 700));
                assert_eq!(archive.entry(index).unwrap(), wanted);
            }
        }
    }
}

/// A checkpoint that does not match its id is detected and transferred again.
#[test]
fn mismatched_checkpoint_is_rejected() {
    let there = tempfile::tempdir().unwrap();
    let (_, id, mut state) = source(there.path());
    let here = tempfile::tempdir().unwrap();
    let archive = open(here.path(), 2);
    let mut staging = archive.stage(id).unwrap();
    state[5] ^= 1;
    staging.write_checkpoint(&state).unwrap();
    assert_eq!(staging.checkpoint_bytes(), 0);
    state[5] ^= 1;
    staging.write_checkpoint(&state).unwrap();
    assert_eq!(staging.checkpoint_bytes(), id.bytes);
    assert!(!staging.adopt().unwrap(), "the history has not come");
    assert_eq!(archive.checkpoints(), []);
    assert_eq!(archive.stage(id).unwrap().checkpoint_bytes(), id.bytes);
}

/// Scrubbing reads every part and finds corruption before a reader does.
#[test]
fn scrub_finds_corruption_and_the_affected_data() {
    let dir = tempfile::tempdir().unwrap();
    let (archive, id, state) = source(dir.path());
    let mut scrub = archive.scrub();
    let mut pass = || {
        let mut found = Vec::new();
        while scrub.step(&mut found).unwrap() > 0 {}
        found
    };
    assert!(pass().is_empty());
    for path in std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path()) {
        let name = path.file_name().unwrap().to_str().unwrap();
        if !name.starts_with("checkpoint-") && !name.starts_with("history-") {
            continue;
        }
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[300_000 % 40_000] ^= 1;
        std::fs::write(&path, bytes).unwrap();
    }
    let parts: Vec<_> = pass().into_iter().map(|rot| rot.part).collect();
    assert!(parts.contains(&RottenPart::Chunk { id, offset: 0 }), "{parts:?}");
    let chunk = &state[..CHUNK_BYTES];
    assert!(archive.put_back_chunk(&id, 0, chunk).unwrap());
    for part in &parts {
        let RottenPart::Entries { first, last } = *part else { continue };
        assert!(last - first < 10, "{part:?}");
        let lost = (first..=last).filter(|&index| archive.entry(index).is_err());
        let lost: Vec<u64> = lost.filter(|&index| live().contains(index)).collect();
        assert_eq!(lost.len(), 1, "{part:?}");
        assert!(archive.put_back(entry(lost[0], 1, 700)));
    }
    assert!(parts.len() > 2, "{parts:?}");
    let (log, _) = super::reopen(dir.path(), &options());
    compact(&archive, &log, LAST);
    assert!(pass().is_empty());
}
