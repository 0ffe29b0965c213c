//! Sector-level faults: torn batches, misdirected sectors, and corruption after a read.

use std::{assert_matches, ops::RangeInclusive, sync::Arc};

use bytes::Bytes;
use simulator::{
    crash::{IDENTITY, open, small},
    sim::disk::{SECTOR_BYTES, SimDisk},
};
use wal::{Entry, EntryKind, Error, Identity, Log, Op, Recovery, TailVerdict};

const SEGMENT: &str = "seg-00000000000000000001.wal";
const LENGTHS: RangeInclusive<u64> = 1..=6;

/// An entry of this many bytes, none of them zero.
fn entry(index: u64, len: usize) -> Entry {
    let fill = index.to_le_bytes()[0] | 1;
    Entry::new(index, 1, EntryKind::Command, Bytes::from(vec![fill; len]))
}

/// Creates a log with one synced batch for each payload length. Returns it with the sector numbers of each batch.
fn written(disk: &SimDisk, identity: Identity, lengths: &[usize]) -> (Log, Vec<Vec<u64>>) {
    let io = disk.io();
    Log::create(&io, identity, &small()).unwrap();
    let (mut log, _) = Log::open(Arc::clone(&io), small()).unwrap();
    let mut used = disk.used_sectors(SEGMENT);
    let mut batches = Vec::new();
    for (index, &len) in (1..).zip(lengths) {
        log.stage(index, Op::Append(vec![entry(index, len)]));
        log.write().unwrap();
        log.sync().unwrap();
        let now = disk.used_sectors(SEGMENT);
        let mut new: Vec<u64> =
            now.iter().copied().filter(|sector| !used.contains(sector)).collect();
        if index == 1 {
            // The first new sector is the segment start, not this batch.
            new.remove(0);
        }
        batches.push(new);
        used = now;
    }
    (log, batches)
}

fn last_of(disk: &SimDisk) -> Result<(u64, Recovery), Error> {
    let (log, recovery) = open(disk, &small())?;
    let entries = log.reader().read(1, u64::MAX, usize::MAX)?;
    for (index, found) in (1..).zip(&entries) {
        assert_eq!(*found, entry(index, found.payload.len()));
    }
    Ok((entries.len() as u64, recovery))
}

/// F12 F15: any subset of an interrupted batch's sectors may reach the disk. The batch is kept only if all do; the
/// log opens either way.
#[test]
fn batch_is_recovered_completely_or_not_at_all() {
    for sectors in LENGTHS {
        let disk = SimDisk::new(sectors);
        let len = usize::try_from(sectors).unwrap() * SECTOR_BYTES - 200;
        let (log, batches) = written(&disk, IDENTITY, &[700, 700, len]);
        drop(log);
        disk.kill();
        let batch = &batches[2];
        assert_eq!(batch.len() as u64, sectors);
        let all = (1 << sectors) - 1;
        for kept in 0..=all {
            let disk = disk.fork(kept);
            for (n, &sector) in batch.iter().enumerate() {
                if kept >> n & 1 == 0 {
                    disk.zero_sector(SEGMENT, sector);
                }
            }
            let (last, recovery) = last_of(&disk).unwrap();
            let (wanted, is_torn) = if kept == all { (3, false) } else { (2, kept != 0) };
            assert_eq!(last, wanted, "{kept:b} of {sectors}");
            assert_eq!(matches!(recovery.tail, TailVerdict::Torn { .. }), is_torn, "{kept:b}");
        }
    }
}

/// F9: if only zeros of a batch reached the disk, the log ends cleanly before it.
#[test]
fn a_tail_of_zeros_is_a_clean_end() {
    let disk = SimDisk::new(9);
    let (log, batches) = written(&disk, IDENTITY, &[700, 3000]);
    drop(log);
    disk.kill();
    batches[1].iter().for_each(|&sector| disk.zero_sector(SEGMENT, sector));
    let (last, recovery) = last_of(&disk).unwrap();
    assert_eq!((last, recovery.tail), (1, TailVerdict::CleanEnd));
}

/// F14: a copy of an old batch after the end fails its checksum, which covers the offset. Acknowledged data is
/// unaffected.
#[test]
fn copy_of_old_batch_after_the_end_is_ignored() {
    let disk = SimDisk::new(14);
    let (log, batches) = written(&disk, IDENTITY, &[300, 300, 300]);
    drop(log);
    disk.kill();
    let past_end = batches[2].last().unwrap() + 3;
    for from in [batches[0][0], batches[1][0], batches[2][0]] {
        let disk = disk.fork(from);
        disk.misdirect((SEGMENT, from), (SEGMENT, past_end));
        let (last, recovery) = last_of(&disk).unwrap();
        assert_eq!(last, 3, "sector {from}");
        assert_matches!(recovery.tail, TailVerdict::Torn { .. }, "{:?}", recovery.tail);
    }
}

/// F14 F22: another log's batch is rejected, even at the right offset after an identical prefix.
#[test]
fn batch_of_another_log_is_rejected() {
    let other = Identity { store: IDENTITY.store + 1, ..IDENTITY };
    let (mine, theirs) = (SimDisk::new(1), SimDisk::new(2));
    drop(written(&mine, IDENTITY, &[300, 300]).0);
    let (log, batches) = written(&theirs, other, &[300, 300, 300]);
    drop(log);
    mine.kill();
    copy_sector(&theirs, batches[2][0], &mine);
    if let Ok((last, _)) = last_of(&mine) {
        assert_eq!(last, 2);
    }
}

/// F16 F23: batches that vanish from the end of the log are detected by the manifest's durable watermark.
#[test]
fn tail_lost_without_trace_is_detected() {
    let disk = SimDisk::new(23);
    let (mut log, batches) = written(&disk, IDENTITY, &[700, 700, 700]);
    // Maintenance creates a spare segment, which rewrites the manifest and its watermark.
    log.upkeep().unwrap();
    drop(log);
    disk.kill();
    batches[2].iter().for_each(|&sector| disk.zero_sector(SEGMENT, sector));
    match open(&disk, &small()) {
        Ok((_, recovery)) => assert!(!recovery.is_whole(), "{recovery:?}"),
        Err(error) => assert_matches!(error, Error::Damaged { .. }),
    }
}

/// F16: an earlier clean shutdown does not hide corruption of a later run's last batch.
#[test]
fn clean_shutdown_applies_only_to_its_own_epoch() {
    let disk = SimDisk::new(24);
    let (log, _) = written(&disk, IDENTITY, &[700, 700]);
    log.close().unwrap();
    disk.crash();
    let before = disk.used_sectors(SEGMENT);
    let (mut log, recovery) = open(&disk, &small()).unwrap();
    assert_eq!(recovery.tail, TailVerdict::Stopped);
    log.stage(1, Op::Append(vec![entry(3, 300)]));
    log.write().unwrap();
    log.sync().unwrap();
    drop(log);
    disk.kill();
    let new = disk.used_sectors(SEGMENT).into_iter().find(|sector| !before.contains(sector));
    disk.corrupt(SEGMENT, new.unwrap() * SECTOR_BYTES as u64 + 9, 1);
    match open(&disk, &small()) {
        Ok((_, recovery)) => assert!(!recovery.is_whole(), "{recovery:?}"),
        Err(error) => assert_matches!(error, Error::Damaged { .. }),
    }
}

/// The checksum chain rejects a batch from a divergent history of the same log, even with the right offset and
/// number.
#[test]
fn batch_of_divergent_history_is_rejected() {
    let (mine, lost) = (SimDisk::new(1), SimDisk::new(2));
    drop(written(&mine, IDENTITY, &[300, 301]).0);
    let (log, batches) = written(&lost, IDENTITY, &[300, 302, 303]);
    drop(log);
    mine.kill();
    copy_sector(&lost, batches[2][0], &mine);
    if let Ok((last, _)) = last_of(&mine) {
        assert_eq!(last, 2);
    }
}

fn copy_sector(from: &SimDisk, number: u64, to: &SimDisk) {
    let (mut bytes, at) = ([0; SECTOR_BYTES], number * SECTOR_BYTES as u64);
    from.io().open(SEGMENT).unwrap().read_at(&mut bytes, at).unwrap();
    let segment = to.io().open(SEGMENT).unwrap();
    segment.write_at(&bytes, at).unwrap();
    segment.sync_data().unwrap();
}

/// F19: corruption after opening, in the active or a sealed segment, fails only reads of the affected entry.
#[test]
fn byte_corrupted_under_open_log_is_never_returned() {
    for (count, index) in [(10, 1), (10, 4), (10, 7), (30, 1), (30, 4), (30, 7)] {
        let disk = SimDisk::new(index);
        let (log, batches) = written(&disk, IDENTITY, &vec![3000; count]);
        let corrupted = batches[usize::try_from(index - 1).unwrap()][2];
        disk.corrupt(SEGMENT, corrupted * SECTOR_BYTES as u64 + 9, 1);
        let reader = log.reader();
        let read = reader.entry(index);
        assert_eq!(read.ok(), None, "entry {index} of {count}");
        for other in (1..=count as u64).filter(|&other| other != index) {
            assert_eq!(reader.entry(other).unwrap(), Some(entry(other, 3000)), "{index}: {other}");
        }
    }
}

/// F16 F20: an acknowledged batch is never truncated or modified by any number of recoveries, even if it looks
/// torn.
#[test]
fn acknowledged_batch_is_never_truncated() {
    let disk = SimDisk::new(16);
    let (log, batches) = written(&disk, IDENTITY, &[300, 3000, 300, 300]);
    drop(log);
    disk.kill();
    for lost in batches[1].iter().chain(&batches[2]) {
        let disk = disk.fork(*lost);
        disk.zero_sector(SEGMENT, *lost);
        let left = disk.used_sectors(SEGMENT);
        for _ in 0..3 {
            match open(&disk, &small()) {
                Ok((_, recovery)) => assert!(!recovery.is_whole(), "sector {lost}"),
                Err(error) => assert_matches!(error, Error::Damaged { .. }),
            }
            disk.crash();
            let now = disk.used_sectors(SEGMENT);
            assert!(left.iter().all(|sector| now.contains(sector)), "sector {lost} lost");
        }
    }
}
