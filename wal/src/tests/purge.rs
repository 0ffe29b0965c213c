//! Purge tests. A checkpoint ends its segment, so whole segments can be dropped.

use std::{
    fs,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use bytes::Bytes;
use tempfile::tempdir;

use super::{entries, entry, fresh, io, reopen, small};
use crate::{Entry, EntryKind, Error, HardState, Log, Op, Recovery, Vote, Writer, inspect};

fn checkpoint(index: u64, term: u64) -> Entry {
    Entry::new(index, term, EntryKind::Checkpoint, "".into())
}

/// First and last entry of each segment in use.
fn segments(dir: &Path) -> Vec<(u64, u64)> {
    let found = inspect(&io(dir)).unwrap();
    let entries = found.segments.iter().filter_map(|segment| segment.entries);
    entries.map(|(first, last, _)| (first, last)).collect()
}

fn stop(log: Log, orderly: bool) {
    if orderly {
        log.close().unwrap();
    }
}

/// Replacing a spare writes a whole segment of zeros, which an erasure in a quiet log must not cost.
#[test]
fn checkpoints_of_a_quiet_log_use_no_spare() {
    let dir = tempdir().unwrap();
    let (mut log, _) = fresh(dir.path(), &crate::Options { segment_bytes: 1 << 20, ..small() });
    let large_files = || {
        let files = fs::read_dir(dir.path()).unwrap().map(|file| file.unwrap().metadata().unwrap());
        files.filter(|file| file.len() == 1 << 20).count()
    };
    let mut index = 0;
    for (bytes, spares_made) in [(10, 1), (10, 1), (15_000, 1), (10, 2)] {
        let kinds = (index + 1..=index + 3).map(|index| entry(index, 1, bytes));
        index += 4;
        log.stage(index / 4, Op::Append(kinds.chain([checkpoint(index, 1)]).collect()));
        log.write().unwrap();
        log.sync().unwrap();
        log.upkeep().unwrap();
        assert_eq!(large_files(), spares_made, "at {index}");
    }
}

/// Holds for any grouping of entries into operations, and across restarts.
#[test]
fn no_segment_has_entries_on_both_sides_of_a_checkpoint() {
    for orderly in [true, false] {
        let dir = tempdir().unwrap();
        let (mut log, _) = fresh(dir.path(), &small());
        let kinds = (1..=9).map(|index| match index {
            3 | 4 => checkpoint(index, 1),
            _ => entry(index, 1, 100),
        });
        log.stage(1, Op::Append(kinds.collect()));
        log.stage(2, Op::Append(vec![checkpoint(10, 1)]));
        log.write().unwrap();
        assert_eq!(log.sync().unwrap(), 2);
        let end = |log: Log| stop(log, orderly);
        end(log);
        assert_eq!(segments(dir.path()), [(1, 3), (4, 4), (5, 10)]);
        // After a restart, the active segment is still known to end with a checkpoint.
        let (mut log, recovery) = reopen(dir.path(), &small());
        assert_eq!(recovery.last, (10, 1));
        log.stage(1, Op::Append(vec![entry(11, 1, 100)]));
        log.write().unwrap();
        log.sync().unwrap();
        end(log);
        assert_eq!(segments(dir.path()), [(1, 3), (4, 4), (5, 10), (11, 11)]);
    }
}

/// Fifty entries in each of several segments, each segment ended by a checkpoint.
fn full(dir: &Path) -> (Log, Recovery) {
    let (mut log, recovery) = fresh(dir, &small());
    for index in 1..=500 {
        let entry = if index % 50 == 0 { checkpoint(index, 1) } else { entry(index, 1, 200) };
        log.stage(index, Op::Append(vec![entry]));
        log.write().unwrap();
    }
    log.sync().unwrap();
    (log, recovery)
}

fn files(dir: &Path) -> usize {
    let names = io(dir).list().unwrap();
    names.iter().filter(|name| name.ends_with(".wal")).count()
}

#[test]
fn purged_entries_are_gone_and_the_rest_are_readable() {
    let dir = tempdir().unwrap();
    let (mut log, _) = full(dir.path());
    let (reader, before) = (log.reader(), files(dir.path()));
    let old = reader.read(1, 40, usize::MAX).unwrap();
    log.upkeep().unwrap();
    for (upto, first) in [(0, 1), (49, 1), (50, 51), (230, 201), (100, 201), (500, 451), (501, 451)]
    {
        assert_eq!(log.purge(upto).unwrap(), first, "up to {upto}");
        assert_eq!(reader.bounds(), (first, 500));
        let error = reader.read(first - 1, 500, usize::MAX).err();
        assert!(first == 1 || matches!(error, Some(Error::Purged { first: 2.., .. })));
        let kept = reader.read(first, 500, usize::MAX).unwrap();
        assert_eq!(kept, full_entries(first));
        assert_eq!(reader.term_of(first - 1), Some(u64::from(first > 1)));
        assert_eq!(reader.term_of(first.saturating_sub(2)), (first <= 2).then_some(0));
    }
    assert_eq!(old, entries(1..=40, 1, 200), "what was read before stays");
    log.upkeep().unwrap();
    assert!(files(dir.path()) + 8 <= before, "{} of {before}", files(dir.path()));
    drop(log);
    let (log, recovery) = reopen(dir.path(), &small());
    assert_eq!((recovery.first_index, recovery.base, recovery.last), (451, (450, 1), (500, 1)));
    assert_eq!(recovery.term_runs, [(450, 1)]);
    assert_eq!(log.reader().read(451, 500, usize::MAX).unwrap(), full_entries(451));
}

fn full_entries(first: u64) -> Vec<Entry> {
    let kind = |index| if index % 50 == 0 { checkpoint(index, 1) } else { entry(index, 1, 200) };
    (first..=500).map(kind).collect()
}

/// Damaged or missing segments can be purged right after opening, without a write.
#[test]
fn lost_leading_segments_can_be_purged_immediately() {
    for is_missing in [false, true] {
        let dir = tempdir().unwrap();
        let (log, _) = full(dir.path());
        log.close().unwrap();
        let used = inspect(&io(dir.path())).unwrap().segments;
        let first = dir.path().join(&used.iter().find(|one| one.entries.is_some()).unwrap().name);
        if is_missing {
            fs::remove_file(first).unwrap();
        } else {
            let mut bytes = fs::read(&first).unwrap();
            bytes[4096 + 512..].iter_mut().for_each(|byte| *byte ^= 0x55);
            fs::write(first, bytes).unwrap();
        }
        let (mut log, recovery) = reopen(dir.path(), &small());
        assert!(recovery.faulty.first().is_some_and(|lost| lost.first == 1), "{recovery:?}");
        log.upkeep().unwrap();
        assert_eq!(log.purge(100).unwrap(), 101, "{is_missing}");
        assert_eq!(log.reader().faulty(), []);
        drop(log);
        let (log, recovery) = reopen(dir.path(), &small());
        assert_eq!((recovery.base, recovery.faulty.as_slice()), ((100, 1), &[][..]));
        assert_eq!(log.reader().read(101, 500, usize::MAX).unwrap(), full_entries(101));
    }
}

/// Holds whichever segments were already removed and whichever metadata file is lost.
#[test]
fn purge_point_survives_loss_of_manifest_or_vote_file() {
    for (name, orderly, removes) in [
        ("MANIFEST", true, true),
        ("MANIFEST", false, true),
        ("MANIFEST", true, false),
        ("VOTE", true, true),
        ("VOTE", false, false),
    ] {
        let dir = tempdir().unwrap();
        let (mut log, _) = full(dir.path());
        let vote = HardState { term: 3, voted_for: Some(Vote { node: 2, store: 5 }) };
        log.stage(501, Op::Bind { node: 4, store: 44 });
        log.stage(502, Op::HardState(vote));
        log.write().unwrap();
        log.sync().unwrap();
        assert_eq!(log.purge(450).unwrap(), 451);
        if removes {
            log.upkeep().unwrap();
        }
        stop(log, orderly);
        fs::remove_file(dir.path().join(name)).unwrap();
        let (log, recovery) = reopen(dir.path(), &small());
        assert_eq!((recovery.base, recovery.last), ((450, 1), (500, 1)), "{name}");
        assert_eq!((recovery.hard_state, recovery.bindings.len()), (vote, 1));
        assert_eq!(log.reader().read(451, 500, usize::MAX).unwrap(), full_entries(451));
        let is_whole = name == "VOTE" || orderly;
        assert_eq!(recovery.is_whole(), is_whole, "{name} {orderly}: {recovery:?}");
    }
}

/// Without the segment start that holds the anchor, earlier entries count as lost, not purged.
#[test]
fn lost_entries_are_not_mistaken_for_purged() {
    let dir = tempdir().unwrap();
    let (mut log, _) = full(dir.path());
    log.upkeep().unwrap();
    assert_eq!(log.purge(100).unwrap(), 101);
    log.upkeep().unwrap();
    log.close().unwrap();
    let names = io(dir.path()).list().unwrap();
    let first = names.iter().filter(|name| name.ends_with(".wal")).min().unwrap();
    fs::remove_file(dir.path().join("MANIFEST")).unwrap();
    fs::remove_file(dir.path().join(first)).unwrap();
    let (_, recovery) = reopen(dir.path(), &small());
    assert_eq!((recovery.base, recovery.last), ((0, 0), (500, 1)));
    let lost: Vec<_> = recovery.faulty.iter().map(|range| (range.first, range.last)).collect();
    assert_eq!(lost, [(1, 149), (150, 150)]);
}

/// The purge runs while other threads append and read.
#[test]
fn a_writer_purges_between_its_batches() {
    let dir = tempdir().unwrap();
    let (log, _) = full(dir.path());
    let writer = Writer::spawn(log, Box::new(|_| {})).unwrap();
    let reader = writer.reader();
    let before = files(dir.path());
    thread::scope(|scope| {
        let append = scope.spawn(|| {
            let payload = [Bytes::from(vec![7; 300])];
            (1..=300).map(|_| writer.append(1, EntryKind::Command, &payload).unwrap()).last()
        });
        let read = scope.spawn(|| {
            for _ in 0..200 {
                let (first, last) = reader.bounds();
                match reader.read(first, last, 64 * 1024) {
                    Ok(found) => assert_eq!(found.first().map(|entry| entry.index), Some(first)),
                    Err(Error::Purged { index, first: now }) => {
                        assert!(index == first && now > index);
                    }
                    Err(error) => panic!("{error}"),
                }
            }
        });
        for upto in (50..=450).step_by(50) {
            assert_eq!(writer.purger().purge(upto).unwrap(), upto + 1);
        }
        assert_eq!(append.join().unwrap(), Some(800));
        read.join().unwrap();
    });
    // The files are removed in the background, and a stop leaves the rest to the next start.
    let deadline = Instant::now() + Duration::from_secs(30);
    while files(dir.path()) >= before {
        assert!(Instant::now() < deadline, "the purged segments were not removed");
        thread::yield_now();
    }
    writer.stop().unwrap();
    let (_, recovery) = reopen(dir.path(), &small());
    assert_eq!((recovery.base, recovery.last), ((450, 1), (800, 1)));
}
