//! Segments that a burst of large syncs allocates without writing zeros.

use std::assert_matches;

use simulator::{
    crash::{Contents, Model, open, small},
    sim::disk::SimDisk,
};
use wal::{Entry, EntryKind, Error, Log, Op, Options};

/// The entries of one large sync.
const LARGE: u64 = 16;

fn options() -> Options {
    Options { segment_bytes: 512 << 10, spare_segments: 2, ..small() }
}

struct Run {
    disk: SimDisk,
    model: Model,
    log: Log,
}

impl Run {
    /// Recovers the log, and checks it against the model.
    fn open(disk: SimDisk, mut model: Model) -> Self {
        let (log, recovery) = open(&disk, &options()).unwrap();
        assert_eq!(recovery.found, []);
        model.recover(Contents::of(&log, &recovery));
        Self { disk, model, log }
    }

    /// Runs a burst until the active segment and both spares are allocated.
    fn in_burst() -> Self {
        let mut run = Self::open(SimDisk::new(1), Model::new());
        let is_reached = (0..20).any(|_| {
            run.commit(LARGE).unwrap();
            run.disk.allocated_segments() == (2, 1)
        });
        assert!(is_reached);
        run
    }

    /// Continues on a copy of the disk, as after a kill.
    fn fork(&self, seed: u64) -> Self {
        Self::open(self.disk.fork(seed), self.model.clone())
    }

    fn crash(self) -> Self {
        self.disk.crash();
        Self::open(self.disk, self.model)
    }

    fn write(&mut self, count: u64) -> Result<(), Error> {
        let (last, term) = self.model.last();
        let entry = |n| Entry::new(last + n, term, EntryKind::Command, vec![7; 8000].into());
        self.model.submit(&mut self.log, Op::Append((1..=count).map(entry).collect()));
        self.log.write()
    }

    fn commit(&mut self, count: u64) -> Result<(), Error> {
        self.write(count)?;
        self.model.acknowledge(self.log.sync()?);
        self.log.upkeep()
    }
}

#[test]
fn small_syncs_and_a_nearly_full_disk_get_only_zero_filled_segments() {
    for (count, capacity) in [(7, None), (LARGE, Some(2_600 << 10))] {
        let mut run = Run::open(SimDisk::new(1), Model::new());
        run.disk.set_capacity(capacity);
        for _ in 0..12 {
            run.commit(count).unwrap();
            assert_eq!(run.disk.allocated_segments(), (0, 0));
        }
    }
}

#[test]
fn after_a_burst_or_a_restart_appends_need_no_space_again() {
    for mut run in [Run::in_burst(), Run::in_burst().crash()] {
        (0..6).for_each(|_| run.commit(1).unwrap());
        assert_eq!(run.disk.allocated_segments(), (0, 1));
        run.disk.set_free_bytes(0);
        run.commit(1).unwrap();
        run.crash();
    }
}

#[test]
fn the_power_may_fail_at_every_step_of_replacing_the_spares() {
    for call in 0.. {
        let mut run = Run::in_burst();
        run.disk.cut_power_after(call);
        let is_done = (0..6).all(|_| run.commit(1).is_ok());
        let mut run = run.crash();
        run.commit(1).unwrap();
        assert_eq!(run.disk.allocated_segments(), (0, 1));
        if is_done {
            break;
        }
    }
}

#[test]
fn spares_shrink_to_the_distance_between_checkpoints_and_grow_again() {
    let mut run = Run::open(SimDisk::new(1), Model::new());
    let newest_kib = |run: &Run| {
        let name = run.disk.names().into_iter().filter(|name| name.starts_with("seg-")).max();
        run.disk.bytes(&name.unwrap()).len() >> 10
    };
    for _ in 0..5 {
        (0..8).for_each(|_| run.commit(6).unwrap());
        run.model.submit(&mut run.log, run.model.checkpoint());
    }
    assert!((400..450).contains(&newest_kib(&run)), "{}", newest_kib(&run));
    (0..12).for_each(|_| run.commit(6).unwrap());
    assert_eq!(newest_kib(&run), 512);
    run.crash();
}

/// F1, F21.
#[test]
fn a_failed_conversion_stops_the_log_until_a_restart() {
    let mut run = Run::in_burst();
    run.disk.set_free_bytes(0);
    assert!(run.commit(1).unwrap_err().is_full());
    assert_matches!(run.log.sync(), Err(Error::Poisoned));
    let mut run = run.crash();
    run.log.upkeep().unwrap();
    run.commit(1).unwrap();
}

/// F20.
#[test]
fn a_torn_tail_with_unwritten_sectors_is_truncated_on_a_full_disk() {
    let before = Run::in_burst();
    for seed in 0..16 {
        let mut run = before.fork(seed);
        run.write(2).unwrap();
        run.disk.set_free_bytes(0);
        run.crash().crash();
    }
}
