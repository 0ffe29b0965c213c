//! Tests that a purged log recovers its first index, even if the manifest is lost and only the vote file records
//! it.

use simulator::{
    crash::{IDENTITY, open, small},
    sim::disk::SimDisk,
};
use wal::{Entry, EntryKind, Error, Log, Op};

/// Returns a cleanly closed log that had five segments of ten entries, of which the first three were purged.
fn purged() -> SimDisk {
    let disk = SimDisk::new(1);
    let (mut log, _) = open(&disk, &small()).unwrap();
    for index in 1..=50 {
        let kind = if index % 10 == 0 { EntryKind::Checkpoint } else { EntryKind::Command };
        let entry = Entry::new(index, 1, kind, vec![7; 600].into());
        log.stage(index, Op::Append(vec![entry]));
        log.write().unwrap();
        log.sync().unwrap();
    }
    assert_eq!(log.purge(30).unwrap(), 31);
    log.upkeep().unwrap();
    log.close().unwrap();
    disk.crash();
    disk
}

/// If the tail of a segment was truncated and replaced in the next segment, the two can only be purged together.
/// This must also hold after a restart.
#[test]
fn segments_that_share_entries_are_purged_together() {
    let disk = SimDisk::new(3);
    let (mut log, _) = open(&disk, &small()).unwrap();
    let entries = |indexes: std::ops::RangeInclusive<u64>, term| {
        let kind = |index| match (index, term) {
            (10, 1) | (20, 2) => EntryKind::Checkpoint,
            _ => EntryKind::Command,
        };
        Op::Append(indexes.map(|index| Entry::new(index, term, kind(index), "".into())).collect())
    };
    for (ticket, op) in
        [(1, entries(1..=12, 1)), (2, Op::TruncateAfter(5)), (3, entries(6..=21, 2))]
    {
        log.stage(ticket, op);
        log.write().unwrap();
    }
    log.sync().unwrap();
    assert_eq!(log.purge(19).unwrap(), 1);
    drop(log);
    disk.crash();
    let (mut log, _) = open(&disk, &small()).unwrap();
    assert_eq!(log.purge(19).unwrap(), 1);
    assert_eq!(log.purge(20).unwrap(), 21);
    drop(log);
    disk.crash();
    let (_log, recovery) = open(&disk, &small()).unwrap();
    assert_eq!((recovery.base, recovery.last), ((20, 2), (21, 2)));
}

/// F23: the first segment and the manifest are both lost. The next segment must not be mistaken for the start of
/// the log.
#[test]
fn a_lost_segment_is_not_mistaken_for_a_purged_one() {
    let disk = purged();
    let segments = || disk.names().into_iter().filter(|name| name.starts_with("seg-"));
    let (log, recovery) = open(&disk.fork(1), &small()).unwrap();
    assert_eq!((recovery.base, recovery.last), ((30, 1), (50, 1)));
    drop(log);
    for (lost, is_whole) in [(None, true), (segments().min(), false)] {
        let disk = disk.fork(1);
        disk.lose("MANIFEST");
        lost.iter().for_each(|name| disk.lose(name));
        let (log, recovery) = open(&disk, &small()).unwrap();
        assert_eq!((recovery.is_whole(), recovery.last), (is_whole, (50, 1)), "{recovery:?}");
        for index in 31..=50 {
            let found = log.reader().entry(index);
            let is_there = is_whole || index > 40;
            assert_eq!(matches!(found, Ok(Some(_))), is_there, "{index}: {found:?}");
            assert!(is_there || matches!(found, Err(Error::Faulty { .. })));
        }
    }
}

/// The manifest lists only existing segments, however many were purged.
#[test]
fn purged_segments_leave_the_manifest() {
    let disk = SimDisk::new(2);
    Log::create(&disk.io(), IDENTITY, &small()).unwrap();
    let (mut log, _) = open(&disk, &small()).unwrap();
    for index in 1..=4000 {
        let entry = Entry::new(index, 1, EntryKind::Checkpoint, "".into());
        log.stage(index, Op::Append(vec![entry]));
        log.write().unwrap();
        log.sync().unwrap();
        if index % 10 == 0 {
            assert_eq!(log.purge(index - 5).unwrap(), index - 4);
            log.upkeep().unwrap();
        }
    }
    assert!(disk.names().len() < 20, "{:?}", disk.names());
    assert!(disk.used_sectors("MANIFEST").len() < 10);
    drop(log);
    disk.crash();
    let (_log, recovery) = open(&disk, &small()).unwrap();
    assert_eq!((recovery.base, recovery.last), ((3995, 1), (4000, 1)));
}

/// A purge copies the vote to the vote file. If the log lost its own copy, that would look like damage.
#[test]
fn a_purge_syncs_the_vote_before_it_copies_it() {
    let disk = purged();
    let (mut log, _) = open(&disk, &small()).unwrap();
    let vote = wal::HardState { term: 9, voted_for: None };
    log.stage(1, Op::Append(vec![Entry::new(51, 1, EntryKind::Command, "".into())]));
    log.stage(2, Op::HardState(vote));
    log.write().unwrap();
    assert_eq!(log.purge(40).unwrap(), 41);
    for seed in 0..20 {
        let disk = disk.fork(seed);
        disk.crash();
        let (_log, recovery) = open(&disk, &small()).unwrap();
        assert_eq!((recovery.hard_state, recovery.last, recovery.faulty), (vote, (51, 1), vec![]));
    }
}
