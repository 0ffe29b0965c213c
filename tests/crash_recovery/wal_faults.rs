//! Failed writes and syncs, a full disk, garbage after a crash.

use std::{assert_matches, collections::BTreeSet};

use simulator::{
    crash::{Contents, Model, Random, open, small},
    sim::disk::SimDisk,
};
use wal::{Entry, EntryKind, Error, Log, Op};

use crate::wal_repair::sample_log;

fn entry(index: u64, len: usize) -> Op {
    let payload = vec![index.to_le_bytes()[0] | 1; len];
    Op::Append(vec![Entry::new(index, 1, EntryKind::Command, payload.into())])
}

/// Traps 6 and 8.
#[test]
fn failed_write_or_sync_is_never_retried() {
    for fail in [SimDisk::fail_write_after, SimDisk::fail_sync_after] {
        let disk = SimDisk::new(4);
        let (mut log, _) = open(&disk, &small()).unwrap();
        log.stage(1, entry(1, 100));
        log.write().unwrap();
        assert_eq!(log.sync().unwrap(), 1);
        fail(&disk, 0);
        log.stage(2, entry(2, 100));
        let failed = log.write().and_then(|()| log.sync());
        assert_matches!(failed, Err(Error::Io { .. }));
        let calls = disk.calls();
        assert_matches!(log.write(), Err(Error::Poisoned));
        assert_matches!(log.sync(), Err(Error::Poisoned));
        assert_matches!(log.upkeep(), Err(Error::Poisoned));
        assert_matches!(log.reader().read(1, 1, 9), Err(Error::Poisoned));
        assert_matches!(log.close(), Err(Error::Poisoned));
        assert_eq!(disk.calls(), calls, "the disk was not touched again");
    }
}

/// An entry that recovery found must survive a power loss.
fn one_entry_is_found_and_stays(disk: &SimDisk) {
    let (log, recovery) = open(disk, &small()).unwrap();
    assert_eq!(recovery.last, (1, 1));
    drop(log);
    disk.crash();
    let (_log, recovery) = open(disk, &small()).unwrap();
    assert_eq!(recovery.last, (1, 1));
}

/// After a failed sync, the cache holds data that is not on disk and the next sync succeeds. A new process must not
/// trust the cache (F2).
#[test]
fn cache_is_not_trusted_after_failed_sync() {
    let disk = SimDisk::new(5);
    let (mut log, _) = open(&disk, &small()).unwrap();
    log.stage(1, entry(1, 100));
    log.write().unwrap();
    log.sync().unwrap();
    log.stage(2, entry(2, 100));
    log.write().unwrap();
    disk.fail_sync_after(0);
    log.sync().unwrap_err();
    drop(log);
    disk.kill();
    one_entry_is_found_and_stays(&disk);
}

/// A killed process leaves unsynced writes. Recovery must sync them before relying on them (F3).
#[test]
fn data_recovered_after_kill_survives_crash() {
    for seed in 0..50 {
        let disk = SimDisk::new(seed);
        let (mut log, _) = open(&disk, &small()).unwrap();
        log.stage(1, entry(1, 100));
        log.write().unwrap();
        drop(log);
        disk.kill();
        one_entry_is_found_and_stays(&disk);
    }
}

/// A process that is killed while creating the log leaves unsynced directory entries. Recovery must sync them too.
#[test]
fn log_survives_crash_after_kill_during_creation() {
    let whole = SimDisk::new(0);
    drop(open(&whole, &small()).unwrap());
    for n in 0..whole.calls() {
        for seed in 0..8 {
            let disk = SimDisk::new(seed);
            disk.cut_power_after(n);
            drop(open(&disk, &small()));
            disk.kill();
            let (mut log, _) = open(&disk, &small()).unwrap();
            log.stage(1, entry(1, 100));
            log.write().unwrap();
            assert_eq!(log.sync().unwrap(), 1);
            drop(log);
            disk.crash();
            let (_log, recovery) = open(&disk, &small()).unwrap();
            assert_eq!(recovery.last, (1, 1), "killed at call {n}, seed {seed}");
        }
    }
}

/// F7: a log was restored from a backup, and its directory entries were never synced.
#[test]
fn a_log_that_was_copied_survives_a_crash() {
    let (original, _) = sample_log(true);
    let copied = SimDisk::new(1);
    let (from, to) = (original.io(), copied.io());
    for name in original.names() {
        let (file, copy) = (from.open(&name).unwrap(), to.create(&name).unwrap());
        let mut bytes = vec![0; usize::try_from(file.len().unwrap()).unwrap()];
        file.read_at(&mut bytes, 0).unwrap();
        copy.write_at(&bytes, 0).unwrap();
        copy.sync_all().unwrap();
    }
    copied.kill();
    let (mut log, found) = open(&copied, &small()).unwrap();
    let next = found.last.0 + 1;
    let added = Entry::new(next, found.last.1, EntryKind::Command, vec![1; 100].into());
    log.stage(1, Op::Append(vec![added]));
    log.write().unwrap();
    assert_eq!(log.sync().unwrap(), 1);
    drop(log);
    for seed in 0..16 {
        let disk = copied.fork(seed);
        disk.crash();
        let (_log, recovery) = open(&disk, &small()).unwrap();
        assert!(recovery.is_whole() && recovery.rebuilt.is_empty(), "{recovery:?}");
        assert_eq!(recovery.last.0, next);
    }
}

#[test]
fn truncation_and_replacement_are_atomic() {
    let mut found = BTreeSet::new();
    for seed in 0..200 {
        let disk = SimDisk::new(seed);
        let (mut log, _) = open(&disk, &small()).unwrap();
        for index in 1..=5 {
            log.stage(index, entry(index, 900));
        }
        log.write().unwrap();
        log.sync().unwrap();
        log.stage(6, Op::TruncateAfter(2));
        let replacement = [3, 4, 5, 6]
            .map(|index| Entry::new(index, 2, EntryKind::Command, vec![7; 1500].into()));
        log.stage(7, Op::Append(replacement.to_vec()));
        log.write().unwrap();
        drop(log);
        disk.crash();
        let (_log, recovery) = open(&disk, &small()).unwrap();
        found.insert(recovery.last);
    }
    assert_eq!(found, [(5, 1), (6, 2)].into(), "both outcomes occur, and no other");
}

/// F21: lack of space for a spare is harmless. Without space for any segment the log stops, reopens on the full
/// disk, and resumes once there is space.
#[test]
fn log_continues_without_space_for_a_spare() {
    let disk = SimDisk::new(6);
    let (mut log, _) = open(&disk, &small()).unwrap();
    // Allow space for the manifest, the vote file and one segment, but not for a second segment.
    disk.set_capacity(Some((128 + 8 + 64 + 32) * 1024));
    log.upkeep().unwrap();
    let mut durable = 0;
    let error = loop {
        log.stage(durable + 1, entry(durable + 1, 1000));
        match log.write().and_then(|()| log.sync()) {
            Ok(ticket) => durable = ticket,
            Err(error) => break error,
        }
    };
    assert!(durable > 30, "{durable}");
    assert!(error.to_string().contains("cannot prepare"), "{error}");
    drop(log);
    disk.crash();
    // The disk is still full: opening needs no space.
    let (log, recovery) = open(&disk, &small()).unwrap();
    assert_eq!(recovery.last.0, durable);
    drop(log);
    disk.crash();
    disk.set_capacity(None);
    let (mut log, _) = open(&disk, &small()).unwrap();
    log.stage(1, entry(durable + 1, 1000));
    log.write().unwrap();
    assert_eq!(log.sync().unwrap(), 1);
}

/// On a bad disk, an interrupted write may leave garbage. Recovery may then fail, but must not lose or invent data.
#[test]
fn garbage_is_never_returned_as_data() {
    let mut stopped = 0;
    for seed in 0..150 {
        let disk = SimDisk::new(seed);
        disk.set_garbage(true);
        let (mut model, mut random) = (Model::new(), Random(seed));
        let Ok((mut log, _)) = open(&disk, &small()) else { continue };
        for _ in 0..20 {
            model.stage(&mut log, &mut random);
            log.write().unwrap();
            if random.below(2) == 0 {
                model.acknowledge(log.sync().unwrap());
            }
        }
        drop(log);
        disk.crash();
        match open(&disk, &small()) {
            Ok((log, recovery)) if recovery.is_whole() => {
                model.recover(Contents::of(&log, &recovery));
            }
            Ok(_) | Err(Error::Damaged { .. }) => stopped += 1,
            Err(error) => panic!("{error}"),
        }
    }
    assert!(stopped < 150, "at least one seed must recover");
}

#[test]
fn a_lock_is_released_when_its_process_dies() {
    let disk = SimDisk::new(8);
    let (_log, _) = open(&disk, &small()).unwrap();
    assert_matches!(Log::open(disk.io(), small()), Err(Error::Locked { .. }));
    disk.kill();
    open(&disk, &small()).unwrap();
}
