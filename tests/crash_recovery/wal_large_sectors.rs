//! Disks with logical sectors of 4,096 bytes, on which a torn write may destroy the whole sector.

use std::{assert_matches, sync::Arc};

use simulator::{
    crash::{IDENTITY, open, small},
    sim::disk::{SECTOR_BYTES, SimDisk},
};
use wal::{
    BINDINGS_MAX, Entry, EntryKind, Error, FAULTY_RANGES_MAX, File, FileLayer, HardState, Io,
    IoLayer, Log, Op, Options, TailVerdict,
};

const LARGE: usize = 4096;
const SEGMENT: &str = "seg-00000000000000000001.wal";
/// The offset of the sparse index in a small segment's footer.
const INDEX_OFFSET: u64 = 56 * 1024;
/// Payload lengths, including those whose batches end around the last 512 bytes of a large sector.
const LENGTHS: [usize; 8] = [10, 700, 3472, 3480, 3984, 3992, 8000, 0];

fn entry_of(index: u64, len: usize) -> Entry {
    Entry::new(index, 1, EntryKind::Command, vec![index.to_le_bytes()[0] | 1; len].into())
}

fn entry(index: u64) -> Entry {
    entry_of(index, LENGTHS[usize::try_from(index).unwrap() % LENGTHS.len()])
}

fn commit(log: &mut Log, ticket: u64, op: Op) -> Result<(), Error> {
    log.stage(ticket, op);
    log.write()?;
    log.sync().map(drop)
}

fn large_disk() -> SimDisk {
    let disk = SimDisk::new(1);
    disk.set_sector_bytes(LARGE);
    disk
}

/// The way in which the last process of an earlier release ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum OldEnd {
    Closed,
    Killed,
    Torn,
}

/// Returns a disk with large sectors and a log of one entry without padding, which ends inside a sector.
fn old_log(end: OldEnd) -> SimDisk {
    let disk = SimDisk::new(1);
    let (mut log, _) = open(&disk, &small()).unwrap();
    log.stage(1, Op::HardState(HardState { term: 1, voted_for: None }));
    commit(&mut log, 2, Op::Append(vec![entry(1)])).unwrap();
    match end {
        OldEnd::Closed => log.close().unwrap(),
        OldEnd::Killed => {}
        OldEnd::Torn => {
            // The first of these two batches loses its second large sector.
            for (index, len) in [(2, 8000), (3, 10)] {
                log.stage(index + 1, Op::Append(vec![entry_of(index, len)]));
                log.write().unwrap();
            }
            let mut choices = vec![1; disk.unsynced_items().len()];
            choices[5..13].fill(0);
            disk.crash_with(&choices);
        }
    }
    disk.kill();
    disk.set_sector_bytes(LARGE);
    disk
}

/// Runs processes that append, vote, rotate and close. `acknowledged` is the last acknowledged index.
fn work(io: &Arc<dyn Io>, acknowledged: &mut u64) -> Result<(), Error> {
    if !Log::exists(io)? {
        Log::create(io, IDENTITY, &small())?;
    }
    for (term, count) in (1..).zip([0, 3, 0, 14]) {
        let (mut log, _) = Log::open(Arc::clone(io), small())?;
        if count > 0 {
            commit(&mut log, 1, Op::HardState(HardState { term, voted_for: None }))?;
        }
        for ticket in 2..2 + count {
            commit(&mut log, ticket, Op::Append(vec![entry(*acknowledged + 1)]))?;
            *acknowledged += 1;
            log.upkeep()?;
        }
        log.close()?;
    }
    Ok(())
}

/// Cuts the power at each call, and destroys every sector that is being written. Returns the calls after which an
/// acknowledged entry cannot be read.
fn losses(start: &SimDisk, last: u64, io: fn(&SimDisk) -> Arc<dyn Io>) -> Vec<u64> {
    let mut losses = Vec::new();
    for cut in 0.. {
        let (disk, mut acknowledged) = (start.fork(cut), last);
        disk.cut_power_after(cut);
        let worked = work(&io(&disk), &mut acknowledged);
        disk.set_garbage(true);
        let garbage: Vec<_> = disk.unsynced_items().iter().map(|item| item.states - 1).collect();
        disk.crash_with(&garbage);
        let read = open(&disk, &small())
            .and_then(|(log, _)| log.reader().read(1, acknowledged, usize::MAX));
        if !read.is_ok_and(|found| found.into_iter().eq((1..=acknowledged).map(entry))) {
            losses.push(cut);
        }
        if worked.is_ok() {
            assert_eq!(acknowledged, last + 17);
            break;
        }
    }
    losses
}

/// F13: this covers batches, `CLEAN`, segment headers, footers and slots.
#[test]
fn a_destroyed_sector_holds_no_acknowledged_entry() {
    assert_eq!(losses(&large_disk(), 0, SimDisk::io), [0; 0]);
}

/// F13: neither an append, nor `CLEAN`, nor the zeroing of a torn tail rewrites an old log's last sector.
#[test]
fn the_last_sector_of_an_unpadded_log_is_never_rewritten() {
    for end in [OldEnd::Closed, OldEnd::Killed, OldEnd::Torn] {
        assert_eq!(losses(&old_log(end), 1, SimDisk::io), [0; 0], "{end:?}");
    }
}

#[derive(Debug)]
struct UnknownSectorSize<T>(T);

impl IoLayer for UnknownSectorSize<Arc<dyn Io>> {
    fn below(&self) -> &dyn Io {
        &*self.0
    }

    fn file(&self, _name: &str, below: Box<dyn File>) -> Box<dyn File> {
        Box::new(UnknownSectorSize(below))
    }
}

impl FileLayer for UnknownSectorSize<Box<dyn File>> {
    fn below(&self) -> &dyn File {
        &*self.0
    }

    fn sector_bytes(&self) -> Option<usize> {
        None
    }
}

/// Shows that the tests above detect a shared sector.
#[test]
fn without_the_sector_size_acknowledged_entries_are_destroyed() {
    let losses = losses(&large_disk(), 0, |disk| Arc::new(UnknownSectorSize(disk.io())));
    assert!(losses.len() > 10, "{losses:?}");
}

#[test]
fn a_torn_tail_is_zeroed_if_it_has_its_own_sectors() {
    let disk = large_disk();
    let (mut log, _) = open(&disk, &small()).unwrap();
    commit(&mut log, 1, Op::Append(vec![entry(1)])).unwrap();
    let before = disk.bytes(SEGMENT);
    log.stage(2, Op::Append(vec![entry_of(2, 5000)]));
    log.write().unwrap();
    for choices in [[1, 0], [0, 1]] {
        let disk = disk.fork(1);
        disk.crash_with(&choices);
        let (_, recovery) = open(&disk, &small()).unwrap();
        assert_matches!(recovery.tail, TailVerdict::Torn { cut_bytes: 4096.. }, "{recovery:?}");
        assert!(disk.bytes(SEGMENT) == before);
    }
}

#[test]
fn a_torn_tail_that_stays_in_place_does_not_hide_entries_from_a_rebuilt_index() {
    let disk = old_log(OldEnd::Torn);
    let (log, recovery) = open(&disk, &small()).unwrap();
    assert_eq!(recovery.tail, TailVerdict::Torn { cut_bytes: 0 });
    drop(log);
    work(&disk.io(), &mut 1).unwrap();
    disk.corrupt(SEGMENT, INDEX_OFFSET, 1);
    let (log, _) = open(&disk, &small()).unwrap();
    assert_eq!(log.reader().read(1, 2, usize::MAX).unwrap(), [entry(1), entry(2)]);
}

/// At least one stride of the index lies between the truncation and the next entry, on either kind of disk.
#[test]
fn a_rebuilt_index_finds_an_entry_that_is_far_from_its_truncation() {
    for disk in [large_disk(), SimDisk::new(1)] {
        let (mut log, _) = open(&disk, &small()).unwrap();
        let entries = || (1..=5).map(|index| entry_of(index, 10));
        let votes = (1..=7).map(|term| Op::HardState(HardState { term, voted_for: None }));
        let checkpoint = Entry::new(6, 1, EntryKind::Checkpoint, "".into());
        let last = entries().skip(3).chain([checkpoint, entry(7)]);
        let ops = [Op::Append(entries().collect()), Op::TruncateAfter(3)].into_iter();
        for (ticket, op) in (1..).zip(ops.chain(votes).chain([Op::Append(last.collect())])) {
            commit(&mut log, ticket, op).unwrap();
        }
        log.close().unwrap();
        disk.corrupt(SEGMENT, INDEX_OFFSET, 1);
        let (log, _) = open(&disk, &small()).unwrap();
        assert_eq!(log.reader().read(1, 5, usize::MAX).unwrap(), Vec::from_iter(entries()));
    }
}

#[test]
fn a_padded_clean_shutdown_needs_no_scan_on_any_disk() {
    for (written_on, read_on) in [(LARGE, LARGE), (LARGE, SECTOR_BYTES), (1024, LARGE)] {
        let disk = SimDisk::new(1);
        disk.set_sector_bytes(written_on);
        work(&disk.io(), &mut 0).unwrap();
        disk.set_sector_bytes(read_on);
        let (_, recovery) = open(&disk, &small()).unwrap();
        assert_eq!((recovery.tail, recovery.scanned_bytes), (TailVerdict::Stopped, 0));
    }
}

#[test]
fn a_full_segment_has_a_sector_left_for_the_clean_shutdown() {
    for count in 10..=14 {
        let disk = large_disk();
        let (mut log, _) = open(&disk, &small()).unwrap();
        for index in 1..=count {
            commit(&mut log, index, Op::Append(vec![entry_of(index, 10)])).unwrap();
        }
        log.close().unwrap();
        assert_eq!(open(&disk, &small()).unwrap().1.tail, TailVerdict::Stopped, "{count}");
    }
}

/// The options allow the same entries on every disk.
#[test]
fn the_largest_entry_fits_after_the_largest_segment_start() {
    let with_max = |entry_bytes_max| Options { entry_bytes_max, tail_cache_bytes: 0, ..small() };
    let is_valid = |bytes| Log::create(&SimDisk::new(1).io(), IDENTITY, &with_max(bytes)).is_ok();
    let largest = (0..32 * 1024).rev().find(|bytes| is_valid(*bytes)).unwrap();
    let (disk, options) = (large_disk(), with_max(largest));
    let (mut log, _) = open(&disk, &options).unwrap();
    // Every other entry is corrupted, so that each becomes a faulty range of its own.
    let last = 2 * FAULTY_RANGES_MAX as u64;
    let marked = |index: u64| {
        let marker = if index.is_multiple_of(2) { "intact.." } else { "corrupt!" };
        Entry::new(index, 1, EntryKind::Command, marker.into())
    };
    commit(&mut log, 1, Op::Append((1..=last).map(marked).collect())).unwrap();
    for (at, word) in (0..).step_by(8).zip(disk.bytes(SEGMENT).chunks(8)) {
        if word == b"corrupt!" {
            disk.corrupt(SEGMENT, at, 1);
        }
    }
    (1..=last).for_each(|index| drop(log.reader().entry(index)));
    assert_eq!(log.reader().faulty().len(), FAULTY_RANGES_MAX);
    let bindings = BINDINGS_MAX as u64;
    (0..bindings).for_each(|node| log.stage(2 + node, Op::Bind { node, store: 1 }));
    let large = [entry_of(last + 1, largest), entry_of(last + 2, largest)];
    commit(&mut log, 2 + bindings, Op::Append(large.to_vec())).unwrap();
    log.close().unwrap();
    let (log, _) = open(&disk, &options).unwrap();
    assert_eq!(log.reader().read(last + 1, last + 2, usize::MAX).unwrap(), large);
}
