//! A snapshot is unaffected by later purges and erasures.

use std::{collections::BTreeSet, sync::Arc};

use super::{IDENTITY, fresh, io, small};
use crate::{Archive, Entry, EntryKind, Log, Op, Reader, RetainFilter};

fn message(index: u64) -> Entry {
    let payload = vec![u8::try_from(index % 251).unwrap(); 700 + usize::try_from(index).unwrap()];
    Entry::new(index, 1, EntryKind::Command, payload.into())
}

fn append(log: &mut Log, upto: u64) {
    for index in log.reader().bounds().1 + 1..=upto {
        // A checkpoint ends its segment.
        let is_checkpoint = index.is_multiple_of(100);
        let entry = if is_checkpoint {
            Entry::new(index, 1, EntryKind::Checkpoint, bytes::Bytes::new())
        } else {
            message(index)
        };
        log.stage(index, Op::Append(vec![entry]));
        log.write().unwrap();
    }
    log.sync().unwrap();
}

fn compact(archive: &Archive, reader: &Reader, live: &BTreeSet<u64>, upto: u64) {
    let live = Arc::new(live.iter().copied().collect());
    let sieve = RetainFilter { live, live_at: upto, upto, erases: true };
    let mut compaction = archive.compact(reader, sieve);
    while compaction.step(20_000).unwrap() {}
}

#[test]
fn snapshot_keeps_entries_purged_later() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, _) = fresh(dir.path(), &small());
    let archive = Archive::open(io(dir.path()), IDENTITY, &small()).unwrap();
    append(&mut log, 250);
    let is_live = |index: &u64| !index.is_multiple_of(3) && !index.is_multiple_of(100);
    let live: BTreeSet<u64> = (1..=250).filter(is_live).collect();
    compact(&archive, &log.reader(), &live, 100);
    log.purge(100).unwrap();

    for bytes_max in [1, 5_000, usize::MAX] {
        let mut snapshot = archive.snapshot(&log.reader(), 230).unwrap();
        assert_eq!(snapshot.live_at(), archive.live_at());
        if bytes_max == usize::MAX {
            append(&mut log, 400);
            let left = live.iter().copied().filter(|index| index.is_multiple_of(2)).collect();
            compact(&archive, &log.reader(), &left, 300);
            log.purge(300).unwrap();
            assert_eq!(log.reader().bounds().0, 301);
        }
        let mut found = Vec::new();
        loop {
            let next = snapshot.next(bytes_max).unwrap();
            if next.is_empty() {
                break;
            }
            found.extend(next);
        }
        let texts = found.iter().filter(|entry| live.contains(&entry.index));
        let wanted: Vec<Entry> = live.iter().copied().filter(|i| *i <= 230).map(message).collect();
        assert!(texts.eq(&wanted), "in pieces of {bytes_max}");
        assert!(found.is_sorted_by(|a, b| a.index < b.index));
        assert_eq!(found.last().unwrap().index, 230);
    }
}

#[test]
fn skipped_entries_are_not_read() {
    let dir = tempfile::tempdir().unwrap();
    let (mut log, _) = fresh(dir.path(), &small());
    let archive = Archive::open(io(dir.path()), IDENTITY, &small()).unwrap();
    append(&mut log, 250);
    let live = (1_u64..=250).filter(|index| !index.is_multiple_of(100)).collect();
    compact(&archive, &log.reader(), &live, 200);
    log.purge(200).unwrap();
    let mut snapshot = archive.snapshot(&log.reader(), 230).unwrap();
    let first = |found: Vec<Entry>| found.first().unwrap().index;
    assert_eq!(first(snapshot.next(1).unwrap()), 1);
    snapshot.skip(149);
    // Its block may begin a little earlier.
    assert!((145..=150).contains(&first(snapshot.next(1).unwrap())));
    // The log's part cannot be skipped.
    snapshot.skip(220);
    assert_eq!(first(snapshot.next(1).unwrap()), 201);
}
