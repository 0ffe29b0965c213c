//! Deterministic, seed-generated sequences of log operations that precede a power failure.

use wal::{Entry, EntryKind, Log, Op, Options};

use super::{
    contents::Contents,
    model::{Model, Random, open, small},
};
use crate::sim::disk::{SECTOR_BYTES, SimDisk};

/// Upper bound on the payload size of most entries. It is small, so that few sectors are unsynced at any time.
const PAYLOAD_MAX: u64 = 1500;
/// Size of an all-zero payload. Such entries fill a segment quickly but change few sectors, which keeps the number
/// of crash states small.
const ZEROS_BYTES: usize = 7 * 1024;
/// This many of those entries in one sync start a burst.
const BURST_ENTRIES: u64 = 6;
/// The logical sector size of a 4Kn disk.
const LARGE_SECTOR_BYTES: usize = 4096;

/// Disk faults in addition to the power failure.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Kind {
    /// No further fault: each unsynced sector holds either its old or its new contents.
    Crash,
    /// A sector that was being written may hold anything.
    Garbage,
    /// Synced data is corrupted, misdirected or never written.
    Fault,
}

/// A sequence of log operations and restarts, fully determined by a seed.
#[derive(Clone, Debug)]
pub struct History {
    seed: u64,
    kind: Kind,
    options: Options,
    /// The disk's logical sector size in the first process lifetime, and in the later ones. They differ for a log
    /// that was written without padding.
    sector_bytes: [usize; 2],
}

/// The disk and model at the point where a history stopped.
#[derive(Debug)]
pub(super) struct CrashPoint {
    pub(super) disk: SimDisk,
    pub(super) model: Model,
}

impl History {
    /// Creates the history for `seed`.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let mut random = Random(seed);
        let kind = match random.below(8) {
            0 => Kind::Garbage,
            1 => Kind::Fault,
            _ => Kind::Crash,
        };
        let options = Options {
            spare_segments: random.index_below(3),
            batch_bytes_max: if random.below(2) == 0 { 4096 } else { 16 * 1024 },
            ..small()
        };
        let sector_bytes = match random.below(6) {
            0 => [LARGE_SECTOR_BYTES; 2],
            1 => [SECTOR_BYTES, LARGE_SECTOR_BYTES],
            _ => [SECTOR_BYTES; 2],
        };
        Self { seed, kind, options, sector_bytes }
    }

    /// The seed.
    #[must_use]
    pub const fn seed(&self) -> u64 {
        self.seed
    }

    /// The kind of faults in this history.
    #[must_use]
    pub const fn kind(&self) -> Kind {
        self.kind
    }

    pub(super) const fn options(&self) -> &Options {
        &self.options
    }

    /// Returns the number of I/O calls that the history makes.
    ///
    /// # Panics
    /// When the log violates an invariant without any crash.
    #[must_use]
    pub fn calls(&self) -> u64 {
        self.run_until_crash(None).disk.calls()
    }

    /// Runs the history until the power fails during I/O call `cut`. The caller decides which unsynced writes
    /// survive.
    pub(super) fn run_until_crash(&self, cut: Option<u64>) -> CrashPoint {
        let disk = SimDisk::new(self.seed);
        let mut random = Random(!self.seed);
        let mut model = Model::new();
        for life in 0..=random.below(3) {
            disk.set_sector_bytes(self.sector_bytes[usize::from(life > 0)]);
            if let Some(cut) = cut {
                disk.cut_power_after(cut.saturating_sub(disk.calls()));
            }
            if self.run_process(&disk, &mut model, &mut random).is_none() {
                break;
            }
            match random.below(3) {
                // A crash between two process lifetimes gets one random outcome. Only the last crash is explored
                // exhaustively.
                0 if life > 0 => disk.crash(),
                _ => disk.kill(),
            }
        }
        disk.set_garbage(self.kind == Kind::Garbage);
        CrashPoint { disk, model }
    }

    /// Runs one process lifetime. Returns `None` if the power failed.
    fn run_process(&self, disk: &SimDisk, model: &mut Model, random: &mut Random) -> Option<()> {
        let (mut log, mut recovery) = open(disk, &self.options).ok()?;
        model.recover(Contents::try_of(&log, &recovery).ok()?);
        if random.below(2) == 0 {
            let (last, term) = model.last();
            let is_burst = random.below(4) == 0;
            let count = if is_burst { BURST_ENTRIES + random.below(2) } else { random.below(8) };
            let zeros = (1..=count).map(|i| {
                Entry::new(last + i, term, EntryKind::Command, vec![0; ZEROS_BYTES].into())
            });
            model.submit(&mut log, Op::Append(zeros.collect()));
            if is_burst {
                // New spares are now allocated, and the checkpoint moves on to the next spare.
                model.submit(&mut log, model.checkpoint());
                settle(&mut log, model)?;
                log.upkeep().ok()?;
            }
        }
        for _ in 0..=random.below(5) {
            work(&mut log, model, random)?;
            if random.below(16) == 0 {
                settle(&mut log, model)?;
                (log, recovery) = model.rebase(log, recovery, random)?;
            }
        }
        if random.below(2) == 0 {
            log.close().ok()?;
        }
        Some(())
    }
}

/// Submits and writes a few random operations, then randomly syncs, runs maintenance or purges.
fn work(log: &mut Log, model: &mut Model, random: &mut Random) -> Option<()> {
    for _ in 0..=random.below(3) {
        let op = model.draw(random, PAYLOAD_MAX);
        model.submit(log, op);
    }
    if random.below(5) == 0 {
        model.submit(log, model.checkpoint());
    }
    log.write().ok()?;
    if random.below(3) > 0 {
        model.acknowledge(log.sync().ok()?);
    }
    if random.below(3) == 0 {
        log.upkeep().ok()?;
    }
    if random.below(4) == 0 {
        settle(log, model)?;
        model.purge(log, random)?;
    }
    Some(())
}

/// Writes and syncs everything that is queued.
fn settle(log: &mut Log, model: &mut Model) -> Option<()> {
    log.write().ok()?;
    model.acknowledge(log.sync().ok()?);
    Some(())
}
