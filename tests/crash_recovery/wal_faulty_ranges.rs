//! Tests of faulty ranges. The first batch of each segment, called the segment start, lists them, and recovery must
//! also cope with losing that list.

use std::assert_matches;

use simulator::{
    crash::{open, small},
    sim::disk::SimDisk,
};
use wal::{Entry, EntryKind, Error, FAULTY_RANGES_MAX, FaultyKind, FaultyRange, Log, Op};

use crate::wal_repair::damaged_logs;

fn last_segment(disk: &SimDisk) -> String {
    disk.names().into_iter().filter(|name| name.starts_with("seg-")).max().unwrap()
}

fn append(log: &mut Log, ticket: u64, index: u64, term: u64, len: usize) {
    let fill = index.to_le_bytes();
    let payload: Vec<u8> = fill.into_iter().cycle().take(len).collect();
    let entry = Entry::new(index, term, EntryKind::Command, payload.into());
    log.stage(ticket, Op::Append(vec![entry]));
    log.write().unwrap();
    assert_eq!(log.sync().unwrap(), ticket);
}

/// The ranges without their kind, which may change once a suspect range is followed by more data.
fn bounds(faulty: &[FaultyRange]) -> Vec<(u64, u64, u64, u64)> {
    faulty.iter().map(|r| (r.first, r.last, r.term_min, r.term_max)).collect()
}

/// F16, F20: if the segment start that lists the faulty ranges is corrupt, recovery finds them again by scanning.
/// Later batch headers still record that the end of the log is uncertain.
#[test]
fn faulty_ranges_survive_loss_of_the_segment_start() {
    for (what, disk, original) in damaged_logs() {
        let (mut log, recovery) = open(&disk, &small()).unwrap();
        let (index, term) = recovery.last;
        append(&mut log, 1, index + 1, term, 100);
        append(&mut log, 2, index + 2, term, 100);
        drop(log);
        disk.crash();
        let segment = last_segment(&disk);
        for offset in [4096 + 30, 4096 + 200] {
            let disk = disk.fork(offset);
            disk.corrupt(&segment, offset, 1);
            for opening in 0..3 {
                let what = format!("{what}, byte {offset} of the start, opening {opening}");
                let (mut log, found) = open(&disk, &small()).unwrap();
                assert_eq!(bounds(&found.faulty), bounds(&recovery.faulty), "{what}");
                assert_eq!(found.last, (index + 2 + opening, term), "{what}");
                let around = wal::Recovery { last: recovery.last, ..found };
                original.expect_readable_entries(&log, &around, &what);
                append(&mut log, 1, index + 3 + opening, term, 100);
                drop(log);
                disk.crash();
            }
        }
    }
}

/// F16: once an uncertain log end is resolved with `Op::Settle`, it stays resolved even if that batch is lost.
#[test]
fn a_resolved_log_end_does_not_become_uncertain_again() {
    let (_, disk, _) =
        damaged_logs().into_iter().find(|(what, ..)| *what == "the last header").unwrap();
    let (mut log, recovery) = open(&disk, &small()).unwrap();
    assert_eq!(recovery.faulty.last().map(|range| range.kind), Some(FaultyKind::EndUnknown));
    let (index, term) = recovery.last;
    append(&mut log, 1, index + 1, term, 100);
    let before = disk.used_sectors(&last_segment(&disk));
    log.stage(2, Op::Settle);
    log.write().unwrap();
    log.sync().unwrap();
    append(&mut log, 3, index + 2, term, 100);
    drop(log);
    disk.crash();
    let segment = last_segment(&disk);
    let after = disk.used_sectors(&segment);
    let settled = after.into_iter().find(|sector| !before.contains(sector)).unwrap();
    for offset in [settled * 512 + 30, settled * 512 + 90] {
        let disk = disk.fork(offset);
        disk.corrupt(&segment, offset, 1);
        let (_log, found) = open(&disk, &small()).unwrap();
        assert_eq!((found.faulty, found.last), (vec![], (index + 2, term)), "byte {offset}");
    }
}

/// F16: at most 256 faulty ranges can be listed. A further one can be reported as soon as a queued repair frees a
/// slot.
#[test]
fn range_found_at_the_limit_waits_for_a_free_slot() {
    let disk = SimDisk::new(1);
    let (mut log, _) = open(&disk, &small()).unwrap();
    // The first entry is large, so that its repair will need a new segment.
    append(&mut log, 1, 1, 1, 6000);
    let large = log.reader().entry(1).unwrap().unwrap();
    let last = FAULTY_RANGES_MAX as u64 * 2 + 1;
    for index in 2..=last + 20 {
        append(&mut log, index, index, 1, if index > last { 7000 } else { 56 });
    }
    log.upkeep().unwrap();
    drop(log);
    disk.crash();
    for name in disk.names().into_iter().filter(|name| name.starts_with("seg-")) {
        for sector in disk.used_sectors(&name) {
            let mut bytes = [0; 512];
            disk.io().open(&name).unwrap().read_at(&mut bytes, sector * 512).unwrap();
            let index = u64::from_le_bytes(bytes[112..120].try_into().unwrap());
            if bytes.starts_with(b"WBAT") && index % 2 == 1 && index <= last {
                disk.corrupt(&name, sector * 512 + 130, 1);
            }
        }
    }
    let (mut log, recovery) = open(&disk, &small()).unwrap();
    assert!(recovery.is_whole(), "all segments are recovered from footers: {recovery:?}");
    let reader = log.reader();
    for index in (1..last).step_by(2) {
        assert_matches!(reader.entry(index), Err(Error::Faulty { .. }), "entry {index}");
    }
    assert_eq!(reader.faulty().len(), FAULTY_RANGES_MAX);
    assert_matches!(reader.entry(last), Err(Error::Damaged { .. }), "no more can be listed");
    // Append until the active segment has no space left for the repair.
    let (mut ticket, mut index) = (0, recovery.last.0);
    let segments = reader.stats().segments;
    let mut left = None;
    while left != Some(0) {
        (ticket, index) = (ticket + 1, index + 1);
        append(&mut log, ticket, index, 1, 7000);
        let begun = (reader.stats().segments > segments).then_some(4);
        left = left.map_or(begun, |left: u64| Some(left - 1));
    }
    let segments = reader.stats().segments;
    log.stage(ticket + 1, Op::Repair(large.clone()));
    assert_matches!(reader.entry(last), Err(Error::Faulty { .. }), "the repair frees a slot");
    log.write().unwrap();
    assert_eq!(log.sync().unwrap(), ticket + 1);
    assert_eq!(reader.stats().segments, segments + 1, "the repair starts a new segment");
    append(&mut log, ticket + 2, index + 1, 1, 7000);
    drop(log);
    disk.crash();
    let (log, recovery) = open(&disk, &small()).unwrap();
    assert_eq!(recovery.faulty.len(), FAULTY_RANGES_MAX - 1);
    assert_eq!(log.reader().entry(1).unwrap(), Some(large));
    assert_matches!(log.reader().entry(last), Err(Error::Faulty { .. }));
    assert_eq!(log.reader().faulty().len(), FAULTY_RANGES_MAX);
}
