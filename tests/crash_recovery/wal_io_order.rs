//! Checks the order of the log's I/O calls directly, without relying on a crash to expose a mistake.

mod recorder;
mod rules;

use simulator::{
    crash::{Contents, IDENTITY, Model, Random, small},
    sim::disk::SimDisk,
};
use wal::{Entry, EntryKind, Error, HardState, Log, Op, Options, Recovery, Vote};

use self::{recorder::Recorder, rules::Protocol};
use crate::wal_repair::sample_log;

/// Creates the log if needed and opens it, checking every call.
fn open(recorder: &Recorder, options: &Options) -> Result<(Log, Contents), Error> {
    let (log, recovery) = open_raw(recorder, options)?;
    let contents = Contents::try_of(&log, &recovery)?;
    Ok((log, contents))
}

fn open_raw(recorder: &Recorder, options: &Options) -> Result<(Log, Recovery), Error> {
    let io = recorder.io();
    if !Log::exists(&io)? {
        Log::create(&io, IDENTITY, options)?;
    }
    let opened = Log::open(io, options.clone())?;
    recorder.protocol().opened();
    Ok(opened)
}

fn entry(index: u64, len: usize) -> Op {
    Op::Append(vec![Entry::new(
        index,
        1,
        EntryKind::Command,
        vec![index.to_le_bytes()[0]; len].into(),
    )])
}

/// F1 F3 F4 F5 F7 F8 F10 F13 F16 F22 F23, trap 7: random workloads of several processes, each killed or crashed at
/// any point, follow the required call order.
#[test]
fn io_calls_follow_the_rules_across_crashes() {
    let (mut maps, mut rotations, mut truncations, mut removals) = (0, 0, 0, 0);
    for seed in 0..100 {
        let disk = SimDisk::new(seed);
        let mut random = Random(seed);
        let options = Options { spare_segments: usize::try_from(seed % 3).unwrap(), ..small() };
        let mut model = Model::new();
        let mut protocol = Protocol::default();
        for _ in 0..6 {
            let recorder = Recorder::new(disk.io(), protocol);
            if random.below(3) == 0 {
                disk.cut_power_after(random.below(500));
            }
            // Ignore the error from the power cut. Below, it becomes either a machine crash or only a killed
            // process.
            drop(run_workload(&recorder, &options, &mut model, &mut random));
            let dead = recorder.protocol();
            (maps, rotations, truncations) =
                (maps + dead.maps, rotations + dead.rotations, truncations + dead.truncations);
            removals += dead.removals;
            if random.below(2) == 0 {
                disk.crash();
                // Unsynced data is now either on disk or gone.
                protocol = Protocol::default();
            } else {
                disk.kill();
                protocol = Protocol::after(&dead);
            }
        }
    }
    assert!(maps > 50 && rotations > 200 && truncations > 1, "{maps} {rotations} {truncations}");
    assert!(removals > 100, "{removals}");
}

/// Runs one process until it ends or the power fails.
fn run_workload(
    recorder: &Recorder,
    options: &Options,
    model: &mut Model,
    random: &mut Random,
) -> Result<(), Error> {
    let (mut log, mut recovery) = open_raw(recorder, options)?;
    model.recover(Contents::try_of(&log, &recovery)?);
    for _ in 0..random.below(50) {
        for _ in 0..random.below(6) {
            model.stage(&mut log, random);
        }
        if random.below(10) == 0 {
            model.submit(&mut log, model.checkpoint());
        }
        log.write()?;
        if random.below(3) > 0 {
            model.acknowledge(log.sync()?);
            recorder.protocol().acknowledged();
            log.reader().read(log.reader().bounds().0, u64::MAX, 20_000)?;
            if random.below(8) == 0 && model.purge(&mut log, random).is_none() {
                return Ok(());
            }
            if random.below(50) == 0 {
                let Some(rebased) = model.rebase(log, recovery, random) else { return Ok(()) };
                (log, recovery) = rebased;
            }
            recorder.protocol().acknowledged();
        }
        if random.below(8) == 0 {
            log.upkeep()?;
        }
    }
    if random.below(4) == 0 {
        log.close()?;
        recorder.protocol().acknowledged();
    }
    Ok(())
}

/// F7, F17: a process dies while recreating a lost file. The next one syncs the directory entry before relying on
/// it.
#[test]
fn file_recreated_by_dead_process_keeps_its_directory_entry() {
    let (disk, _) = sample_log(true);
    for name in ["MANIFEST", "VOTE"] {
        let lost = disk.fork(1);
        lost.lose(name);
        let whole = lost.fork(1);
        drop(open(&Recorder::new(whole.io(), Protocol::default()), &small()).unwrap());
        for call in 0..whole.calls() - lost.calls() {
            let disk = lost.fork(call);
            let recorder = Recorder::new(disk.io(), Protocol::default());
            disk.cut_power_after(call);
            drop(Log::open(recorder.io(), small()));
            disk.kill();
            let next = Recorder::new(disk.io(), Protocol::after(&recorder.protocol()));
            drop(Log::open(next.io(), small()).unwrap());
            next.protocol().opened();
        }
    }
}

/// F11: one `pwrite` and one `fdatasync`, and never `fsync`, for a batch that needs no new segment.
#[test]
fn an_append_costs_one_write_and_one_flush() {
    let disk = SimDisk::new(1);
    let recorder = Recorder::new(disk.io(), Protocol::default());
    let (mut log, _) = open(&recorder, &small()).unwrap();
    log.upkeep().unwrap();
    // The first append of a fresh log starts its first segment.
    log.stage(1, entry(1, 100));
    log.write().unwrap();
    log.sync().unwrap();
    for index in 2..20 {
        recorder.protocol().begin_counting();
        let calls = disk.calls();
        log.stage(index, entry(index, 100));
        log.write().unwrap();
        assert_eq!(log.sync().unwrap(), index);
        assert_eq!(disk.calls() - calls, 2, "no other call");
        let protocol = recorder.protocol();
        assert_eq!((protocol.batches, protocol.syncs), (1, 1));
        protocol.acknowledged();
    }
}

/// F17: a vote is stored in the log and in both slots of the vote file, and all three are synced before it is
/// durable.
#[test]
fn vote_costs_one_flush_for_each_of_its_three_copies() {
    let disk = SimDisk::new(2);
    let recorder = Recorder::new(disk.io(), Protocol::default());
    let (mut log, _) = open(&recorder, &small()).unwrap();
    log.stage(1, entry(1, 100));
    log.write().unwrap();
    log.sync().unwrap();
    recorder.protocol().begin_counting();
    let vote = HardState { term: 2, voted_for: Some(Vote { node: 2, store: 22 }) };
    log.stage(2, Op::HardState(vote));
    log.write().unwrap();
    assert_eq!(log.sync().unwrap(), 2);
    let protocol = recorder.protocol();
    assert_eq!((protocol.batches, protocol.syncs), (1, 3));
    protocol.acknowledged();
}

/// F2: after a failed sync, the next process syncs and evicts the affected pages before reading them, in chunks for
/// a large segment.
#[test]
fn recovery_after_failed_sync_bypasses_the_cache() {
    let bytes = 8 << 20;
    let large = Options { segment_bytes: bytes, small_segment_bytes: bytes, ..small() };
    let large = Options { entry_bytes_max: 1 << 20, ..large };
    for n in 0..8 {
        check_cache_bypass(n, &small(), 3000);
        check_cache_bypass(n, &large, 900_000);
    }
}

/// Appends entries of `payload_bytes` until sync `n` fails, and checks the next process's recovery.
fn check_cache_bypass(n: u64, options: &Options, payload_bytes: usize) {
    let disk = SimDisk::new(n);
    let recorder = Recorder::new(disk.io(), Protocol::default());
    let (mut log, _) = open(&recorder, options).unwrap();
    disk.fail_sync_after(n);
    let mut durable = 0;
    let failed = (1..100).any(|index| {
        log.stage(index, entry(index, payload_bytes));
        let synced = log.write().and_then(|()| log.sync());
        durable = *synced.as_ref().unwrap_or(&durable);
        synced.is_err()
    });
    assert!(failed);
    drop(log);
    disk.kill();
    let next = Recorder::new(disk.io(), Protocol::after(&recorder.protocol()));
    let (_log, contents) = open(&next, options).unwrap();
    assert_eq!(contents.entries.len() as u64, durable, "sync {n}");
}

/// F6: recovery reads only with `pread`, so that a bad sector causes an error instead of `SIGBUS`. Only readers
/// memory-map sealed segments.
#[test]
fn recovery_maps_nothing() {
    let disk = SimDisk::new(3);
    let recorder = Recorder::new(disk.io(), Protocol::default());
    let (mut log, _) = open(&recorder, &small()).unwrap();
    for index in 1..60 {
        log.stage(index, entry(index, 4000));
        log.write().unwrap();
        log.sync().unwrap();
    }
    log.upkeep().unwrap();
    drop(log);
    disk.crash();
    let recorder = Recorder::new(disk.io(), Protocol::default());
    let (log, recovery) = Log::open(recorder.io(), small()).unwrap();
    assert_eq!(recovery.last, (59, 1));
    assert_eq!(recorder.protocol().maps, 0);
    recorder.protocol().opened();
    log.reader().read(1, 59, usize::MAX).unwrap();
    assert!(recorder.protocol().maps > 2);
}

/// F20: recovering a torn log only zeroes existing sectors, so it needs no space.
#[test]
fn recovery_needs_no_space() {
    let mut truncations = 0;
    for seed in 0..100 {
        let disk = SimDisk::new(seed);
        let recorder = Recorder::new(disk.io(), Protocol::default());
        let (mut log, _) = open(&recorder, &small()).unwrap();
        for index in 1..10 {
            log.stage(index, entry(index, 3000));
            log.write().unwrap();
            if index < 8 {
                log.sync().unwrap();
            }
        }
        drop(log);
        disk.crash();
        disk.set_capacity(Some(0));
        let recorder = Recorder::new(disk.io(), Protocol::default());
        let (_log, contents) = open(&recorder, &small()).unwrap();
        assert!(contents.entries.len() >= 7);
        truncations += recorder.protocol().truncations;
    }
    assert!(truncations > 10, "{truncations}");
}
