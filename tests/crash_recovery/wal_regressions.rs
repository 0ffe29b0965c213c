//! Regression tests for bugs found by crash-state exploration.

use std::ops::RangeInclusive;

use simulator::{
    crash::{open, small},
    sim::disk::{SECTOR_BYTES, SimDisk},
};
use wal::{Entry, EntryKind, Error, Log, Op, Options};

const FIRST_SEGMENT: &str = "seg-00000000000000000001.wal";
/// First sector of a small segment's footer.
const FOOTER_SECTOR: u64 = 56 * 1024 / SECTOR_BYTES as u64;

fn plain(index: u64, fill: u8, len: usize) -> Entry {
    Entry::new(index, 1, EntryKind::Command, vec![fill; len].into())
}

fn append(log: &mut Log, ticket: u64, indexes: RangeInclusive<u64>, fill: u8, len: usize) {
    let entries = indexes.map(|index| plain(index, fill, len));
    log.stage(ticket, Op::Append(entries.collect()));
    log.write().unwrap();
    assert_eq!(log.sync().unwrap(), ticket);
}

/// F16, F23: one manifest slot is lost. If the other slot still held the previous state, recovery would take the
/// earlier clean shutdown as the end of the log, and lose the writes that were acknowledged after it.
#[test]
fn lost_manifest_slot_does_not_hide_writes_after_clean_shutdown() {
    let disk = SimDisk::new(1);
    let (mut log, _) = open(&disk, &small()).unwrap();
    append(&mut log, 1, 1..=3, 1, 100);
    log.close().unwrap();
    disk.kill();
    let (mut log, _) = open(&disk, &small()).unwrap();
    append(&mut log, 1, 4..=5, 2, 100);
    drop(log);
    disk.crash();
    for sector in disk.used_sectors("MANIFEST") {
        let disk = disk.fork(sector);
        disk.zero_sector("MANIFEST", sector);
        let (_, recovery) = open(&disk, &small()).unwrap();
        assert_eq!(recovery.last, (5, 1), "without sector {sector}");
    }
}

/// F16, F19: a sealed segment's index is corrupt, and so is the batch that replaced some entries. The intact old
/// entries must not be returned.
#[test]
fn a_rebuilt_index_finds_no_entry_that_was_replaced() {
    let disk = SimDisk::new(2);
    let (mut log, _) = open(&disk, &small()).unwrap();
    append(&mut log, 1, 1..=6, 1, 100);
    let replacing = disk.used_sectors(FIRST_SEGMENT).last().unwrap() + 1;
    log.stage(2, Op::TruncateAfter(1));
    append(&mut log, 3, 2..=4, 2, 100);
    for index in 5..20 {
        append(&mut log, index - 1, index..=index, 3, 6000);
    }
    log.upkeep().unwrap();
    drop(log);
    disk.crash();
    disk.corrupt(FIRST_SEGMENT, FOOTER_SECTOR * SECTOR_BYTES as u64, 1);
    disk.zero_sector(FIRST_SEGMENT, replacing);
    let (log, recovery) = open(&disk, &small()).unwrap();
    assert_eq!(recovery.last, (19, 1));
    for index in 1..=4 {
        match log.reader().entry(index) {
            Ok(entry) => {
                let fill = if index == 1 { 1 } else { 2 };
                assert_eq!(entry.unwrap().payload[0], fill, "entry {index}");
            }
            Err(Error::Faulty { .. }) => {}
            Err(error) => panic!("entry {index}: {error}"),
        }
    }
}

/// F16: a lost batch truncated and replaced entries, and the next one is torn. The truncation point is unknown, so
/// the old entries must not be trusted.
#[test]
fn a_lost_truncation_before_a_torn_batch_is_not_forgotten() {
    let disk = SimDisk::new(3);
    let (mut log, _) = open(&disk, &small()).unwrap();
    append(&mut log, 1, 1..=2, 1, 100);
    let replacing = disk.used_sectors(FIRST_SEGMENT).last().unwrap() + 1;
    log.stage(2, Op::TruncateAfter(0));
    append(&mut log, 3, 1..=2, 2, 100);
    let entry = Entry::new(3, 1, EntryKind::Command, vec![3; 1500].into());
    log.stage(4, Op::Append(vec![entry]));
    log.write().unwrap();
    drop(log);
    // Only the header sector of the last batch reaches the disk.
    let choices: Vec<_> =
        (0..disk.unsynced_items().len()).map(|piece| usize::from(piece == 0)).collect();
    disk.crash_with(&choices);
    disk.zero_sector(FIRST_SEGMENT, replacing);
    match open(&disk, &small()) {
        Err(Error::Damaged { .. }) => {}
        other => panic!("{:?}", other.map(|(_, recovery)| recovery)),
    }
}

/// F16, F20: one or both manifest slots and a segment header are lost. A file that may hold batches must not be
/// removed as an orphan.
#[test]
fn headerless_segment_with_batches_is_not_an_orphan() {
    let disk = SimDisk::new(4);
    let options = Options { spare_segments: 0, ..small() };
    let (mut log, _) = open(&disk, &options).unwrap();
    for index in 1..=10 {
        append(&mut log, index, index..=index, 1, 7000);
    }
    drop(log);
    disk.crash();
    let second = "seg-00000000000000000002.wal";
    assert!(disk.names().iter().any(|name| name == second));
    disk.corrupt(second, 30, 1);
    for slots in [&[0][..], &[64 * 1024], &[0, 64 * 1024]] {
        let disk = disk.fork(0);
        slots.iter().for_each(|slot| disk.corrupt("MANIFEST", slot + 40, 1));
        match open(&disk, &options) {
            Ok((_, recovery)) => assert_eq!(recovery.last, (10, 1), "{slots:?}"),
            Err(Error::Damaged { .. }) => assert_eq!(slots.len(), 2),
            Err(error) => panic!("{slots:?}: {error}"),
        }
        assert!(disk.names().iter().any(|name| name == second), "{slots:?}");
    }
}

/// F16, F20: a crash keeps only the last of several unacknowledged batches. The segment's first batch is corrupt
/// too, so recovery cannot know how many batches are missing. It must ignore the segment permanently.
#[test]
fn segment_with_lost_start_and_unacknowledged_batches_is_set_aside() {
    let disk = SimDisk::new(5);
    let (mut log, _) = open(&disk, &small()).unwrap();
    log.stage(1, Op::Append((1..=8).map(|index| plain(index, 1, 3000)).collect()));
    log.write().unwrap();
    log.stage(2, Op::Append((9..=9).map(|index| plain(index, 1, 100)).collect()));
    log.write().unwrap();
    drop(log);
    let unsynced_items = disk.unsynced_items();
    let last = unsynced_items.len() - 1;
    disk.crash_with(&(0..=last).map(|piece| usize::from(piece == last)).collect::<Vec<_>>());
    disk.corrupt(FIRST_SEGMENT, 4096 + 30, 1);
    let (mut log, recovery) = open(&disk, &small()).unwrap();
    assert_eq!((recovery.last, recovery.faulty.len()), ((0, 0), 1), "{recovery:?}");
    log.stage(1, Op::Settle);
    log.write().unwrap();
    log.sync().unwrap();
    for index in 1..=9 {
        append(&mut log, index + 1, index..=index, 2, 50);
        let disk = disk.fork(index);
        disk.crash();
        let (log, recovery) = open(&disk, &small()).unwrap();
        assert_eq!((recovery.last, recovery.faulty), ((index, 1), vec![]));
        let entries = log.reader().read(1, index, usize::MAX).unwrap();
        assert!(entries.iter().all(|entry| entry.payload[0] == 2));
    }
}
