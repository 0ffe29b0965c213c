//! Fails each I/O call of a workload in turn, for each kind of call, with an I/O error and with a full disk.

use std::assert_matches;

use simulator::{
    crash::{Contents, Model, Random, open, small},
    sim::disk::{Call, Fault, SimDisk},
};
use wal::{Entry, EntryKind, Error, Log, Op, Options};

fn options() -> Options {
    Options { spare_segments: 2, ..small() }
}

/// Runs two process lifetimes that rotate segments, create spares and write footers. Returns the first error.
fn run_workload(disk: &SimDisk, model: &mut Model, seed: u64) -> Result<(), Error> {
    let mut random = Random(seed);
    for incarnation in 0..2 {
        // An incomplete spare left by a crash, which recovery removes.
        drop(disk.io().create("seg-00000000000000000099.wal"));
        let (mut log, recovery) = open(disk, &options())?;
        model.recover(Contents::try_of(&log, &recovery)?);
        for _ in 0..9 {
            model.stage(&mut log, &mut random);
            let (last, term) = model.last();
            let entry = Entry::new(last + 1, term, EntryKind::Command, vec![0; 7000].into());
            model.submit(&mut log, Op::Append(vec![entry]));
            log.write()?;
            model.acknowledge(log.sync()?);
            log.upkeep()?;
        }
        if incarnation == 0 || random.below(2) == 0 {
            log.close()?;
        }
    }
    Ok(())
}

/// Checks, with and without a power loss after the failure, that no acknowledged data is missing and the log still
/// works.
fn check(disk: &SimDisk, model: &Model, what: &str) {
    for loses_power in [false, true] {
        let (disk, mut model) = (disk.fork(7), model.clone());
        if loses_power {
            disk.crash();
        } else {
            disk.kill();
        }
        let (mut log, recovery) = open(&disk, &options())
            .unwrap_or_else(|error| panic!("{what}, {loses_power}: {error}"));
        model.recover(Contents::of(&log, &recovery));
        append_one(&mut log, &mut model);
    }
}

fn append_one(log: &mut Log, model: &mut Model) {
    let (last, term) = model.last();
    let entry = Entry::new(last + 1, term, EntryKind::Command, vec![1; 100].into());
    model.submit(log, Op::Append(vec![entry]));
    log.write().unwrap();
    assert!(log.sync().unwrap() > 0);
}

/// F1, F2, F20: each call of each kind fails in turn with `EIO`.
#[test]
fn every_call_of_every_kind_may_fail_once() {
    for call in Call::ALL {
        let mut failed = 0;
        for n in 0.. {
            let (disk, mut model) = (SimDisk::new(n), Model::new());
            disk.inject(call, n, Fault::Eio);
            let result = run_workload(&disk, &mut model, 3);
            if disk.has_pending_fault() {
                result.unwrap();
                break;
            }
            failed += 1;
            check(&disk, &model, &format!("{call:?} {n}"));
        }
        assert!(failed > 0, "{call:?}");
    }
}

/// F21: each write and each file creation fails in turn with `ENOSPC`. Only operations that need space may fail.
#[test]
fn every_write_and_every_new_file_may_find_the_disk_full() {
    for call in [Call::Write, Call::Create] {
        for n in 0.. {
            let (disk, mut model) = (SimDisk::new(n), Model::new());
            disk.inject(call, n, Fault::Full);
            let result = run_workload(&disk, &mut model, 4);
            if disk.has_pending_fault() {
                result.unwrap();
                break;
            }
            check(&disk, &model, &format!("{call:?} {n}"));
        }
    }
}

/// F21: on a disk of any size, the log runs until it is full and then fails. Recovery needs no space, and the log
/// resumes once there is some.
#[test]
fn a_full_disk_of_any_size_loses_nothing() {
    let whole = SimDisk::new(0);
    run_workload(&whole, &mut Model::new(), 5).unwrap();
    let (mut refused, mut served) = (0, 0);
    for kib in (136..1000).step_by(12) {
        let (disk, mut model) = (SimDisk::new(kib), Model::new());
        disk.set_capacity(Some(kib * 1024));
        match run_workload(&disk, &mut model, 5) {
            Ok(()) => served += 1,
            Err(error) => {
                refused += 1;
                assert_matches!(error, Error::Io { .. }, "{kib} KiB: {error}");
            }
        }
        disk.crash();
        if Log::exists(&disk.io()).unwrap() {
            // Still full.
            let (log, recovery) = Log::open(disk.io(), options()).unwrap();
            model.recover(Contents::of(&log, &recovery));
        }
        disk.crash();
        disk.set_capacity(None);
        let (mut log, recovery) = open(&disk, &options()).unwrap();
        model.recover(Contents::of(&log, &recovery));
        append_one(&mut log, &mut model);
    }
    assert!(refused > 10 && served > 5, "{refused}, {served}");
}
