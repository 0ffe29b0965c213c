//! The times at which the archiver purges, and requests a checkpoint.

use std::{assert_matches, path::Path};

use election::StoreId;
use wal::{Entry, EntryKind, Log, Op, RealIo};

use super::*;
use crate::{
    boot::Disk,
    clock::{Clock, test_host::Host},
    peers::Reports,
    setup::{Setup, Tuning},
    testkit::{Weights, setup},
};

impl ArchiverHost for FreeSpace {
    fn send(&self, _: VoterId, _: TransferRequest) {}

    fn bytes_received(&self, _: NodeId) -> Option<u64> {
        None
    }

    fn free_space(&self) -> Option<FreeSpace> {
        Some(*self)
    }
}

/// Starts one of three nodes in this directory.
fn start(dir: &Path, time: &Host, setup: Setup) -> (Shared<Weights>, Log) {
    let clock = Arc::new(Clock::new(Arc::new(time.clone())));
    let reports = Reports::new(setup.node, 1, Arc::clone(&clock));
    for node in (1..=3).map(NodeId).filter(|peer| *peer != setup.node) {
        reports.connected(VoterId { node, store: StoreId(1) });
    }
    let disk = Disk::open(Arc::new(RealIo::new(dir).unwrap()), Arc::new(setup), 1).unwrap();
    let archive = disk.archive().unwrap();
    disk.load(archive, Weights).unwrap().share(clock, reports, Arc::new(()))
}

/// Returns the milliseconds from the second checkpoint of one of three nodes to its purge.
fn purge_delay_ms(node: NodeId, space: FreeSpace) -> u64 {
    let (dir, time) = (tempfile::tempdir().unwrap(), Host::default());
    let (shared, mut log) = start(dir.path(), &time, Setup { node, ..setup() });
    let checkpoint = |index| Entry::new(index, 1, EntryKind::Checkpoint, bytes::Bytes::new());
    log.stage(1, Op::Append((1..=2).map(checkpoint).collect()));
    log.write().and_then(|()| log.sync()).unwrap();
    shared.applier.commit(2, [], None).and_then(|()| shared.applier.step()).unwrap();
    let mut archiver = Archiver::new(&shared, Box::new(space));
    loop {
        let now = shared.clock.monotonic();
        match archiver.step().unwrap() {
            Step::Purge(0) => archiver.purged(Ok(1)),
            Step::Purge(_) => return now.0 / 1_000,
            Step::Wait(until) if until.0 < u64::MAX => time.run_for(until.since(now).0),
            Step::Worked(_) => {}
            Step::Wait(_) | Step::Transferred | Step::Rebuild | Step::Stopped => {
                panic!("nothing was purged")
            }
        }
    }
}

#[test]
fn nodes_take_turns_to_purge_unless_space_is_short() {
    let short = FreeSpace { free_bytes: 2 << 20, total_bytes: 1 << 30, reserve_bytes: 1 << 20 };
    for (space, delays) in [(FreeSpace::UNLIMITED, [0, 100, 200]), (short, [0; 3])] {
        assert_eq!([1, 2, 3].map(|node| purge_delay_ms(NodeId(node), space)), delays);
    }
}

#[test]
fn a_quiet_node_requests_a_checkpoint_after_its_interval() {
    let (dir, time, interval) = (tempfile::tempdir().unwrap(), Host::default(), Micros(1_000));
    let tuning = Tuning { checkpoint_interval: Some(interval), ..Tuning::default() };
    let (shared, _log) = start(dir.path(), &time, Setup { tuning, ..setup() });
    let mut archiver = Archiver::new(&shared, Box::new(FreeSpace::UNLIMITED));
    for (pause, request) in [(0, None), (interval.0 - 1, None), (1, Some(0))] {
        time.run_for(pause);
        assert_matches!(archiver.step().unwrap(), Step::Wait(_));
        assert_eq!(shared.history.check_report().wants_checkpoint_after, request);
    }
}
