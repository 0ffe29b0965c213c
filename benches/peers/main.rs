//! Compares the WAL with okaywal, raft-engine and a raw write loop, on the same workloads, interleaved in one run.
//!
//! An append counts once it is durable. Every log starts on a large enough zeroed file. The payloads of a batch
//! differ, so that compression gains nothing. `writers` are blocking threads. `tasks` are as many concurrent
//! appends from one thread, which only this WAL supports.
//!
//! `cargo bench --manifest-path benches/peers/Cargo.toml`, with `-- append` or `-- stored` for one half, or
//! with a part of a workload's name.

mod holdfast_adapter;
mod okaywal_adapter;
mod raft_engine_adapter;
mod reads;

use std::{
    env,
    fs::{self, File},
    io,
    path::Path,
};

use anyhow::Result;
use benches::{
    Threshold,
    filled_log::Fill,
    is_full_run, median, report_line, report_target,
    wal::{Figures, Limit, WORKLOADS, Workload, run_raw, run_raw_direct},
};

use crate::{
    holdfast_adapter::{Holdfast, Tasks},
    okaywal_adapter::Okay,
    raft_engine_adapter::Raft,
};

/// Rounds per workload. The median is reported.
const ROUNDS: usize = 9;
/// An in-memory file system, on which an append costs only CPU time.
const TMPFS: &str = "/dev/shm";

/// A log under test.
trait System {
    fn name(&self) -> &'static str;
    /// Runs a workload on a new log in `dir`.
    fn run(&self, dir: &Path, workload: Workload, limit: Limit) -> Result<Figures>;
    /// Creates a log in `dir`, fills it and closes it cleanly.
    fn fill(&self, dir: &Path, fill: Fill) -> Result<()>;
    fn open(&self, dir: &Path) -> Result<Box<dyn Stored>>;
    /// Whether an open log can read back all entries.
    fn reads_all(&self) -> bool {
        true
    }
}

/// A log that was filled and is open.
trait Stored {
    /// Reads all entries, verifying checksums, and returns the payload bytes.
    fn read_all(&self, fill: Fill) -> Result<usize>;
    /// Appends one durable entry, so that the log is in use.
    fn append_one(&mut self) -> Result<()>;

    /// Reads one entry and returns its payload bytes.
    fn read_one(&self, index: u64) -> Result<usize>;
    fn close(self: Box<Self>) -> Result<()>;
}

/// The baseline: a raw loop of `pwrite` and `fdatasync`, with direct I/O where the file system has it.
struct Raw;

impl System for Raw {
    fn name(&self) -> &'static str {
        "raw loop"
    }

    fn run(&self, dir: &Path, workload: Workload, limit: Limit) -> Result<Figures> {
        let bytes = workload.append_bytes();
        run_raw_direct(dir, workload, limit, bytes)?
            .map_or_else(|| run_raw(dir, workload, limit, bytes), Ok)
    }

    fn fill(&self, _dir: &Path, _fill: Fill) -> Result<()> {
        anyhow::bail!("nothing is read back from a plain loop")
    }

    fn open(&self, _dir: &Path) -> Result<Box<dyn Stored>> {
        anyhow::bail!("nothing is read back from a plain loop")
    }
}

/// Target throughput relative to the raw loop, okaywal and raft-engine.
const BOUNDS: [Option<f64>; 3] = [Some(0.9), Some(1.0), Some(1.0)];
/// Target CPU time per entry with 64 writers, in microseconds.
const CPU_US_MAX: f64 = 7.0;

fn main() -> Result<()> {
    let stored: [&dyn System; 3] = [&Holdfast, &Okay, &Raft];
    reads::crash_if_requested(&stored)?;
    let rounds = if is_full_run() { ROUNDS } else { 1 };
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let requested: Vec<_> =
        env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let is_selected =
        |name: &str| requested.is_empty() || requested.iter().any(|one| name.contains(one));
    let limit = Limit::new(is_full_run());
    for workload in WORKLOADS.into_iter().filter(|it| is_selected("append") || is_selected(it.name))
    {
        appends(dir.path(), workload, limit, rounds, BOUNDS)?;
    }
    if is_selected("append") {
        let in_memory = tempfile::tempdir_in(TMPFS)?;
        report_line("\non tmpfs, where nothing is flushed");
        appends(in_memory.path(), WORKLOADS[0], limit, rounds, [None; 3])?;
    }
    if is_selected("stored") {
        reads::compare(dir.path(), &stored, rounds)?;
    }
    Ok(())
}

fn appends(
    dir: &Path,
    workload: Workload,
    limit: Limit,
    rounds: usize,
    bounds: [Option<f64>; 3],
) -> Result<()> {
    let mut systems: Vec<&dyn System> = vec![&Raw, &Okay, &Raft, &Holdfast];
    if workload.writers > 1 {
        systems.push(&Tasks);
    }
    let mut figures: Vec<Vec<Figures>> = vec![Vec::new(); systems.len()];
    for round in 0..rounds {
        // Rotate the order between rounds.
        for turn in 0..systems.len() {
            let at = (turn + round) % systems.len();
            let fresh = tempfile::tempdir_in(dir)?;
            figures[at].push(systems[at].run(fresh.path(), workload, limit)?);
        }
    }
    report_line(&format!("\n{:<26} entries/s   p50/p99 us   CPU us/entry", workload.name));
    let of = |at: usize, value: fn(&Figures) -> f64| {
        median(&figures[at].iter().map(value).collect::<Vec<_>>())
    };
    for (at, system) in systems.iter().enumerate() {
        report_line(&format!(
            "{:<26} {:>9.0} {:>6.0}/{:<6.0} {:>12.2}",
            system.name(),
            of(at, |figures| figures.per_second),
            of(at, |figures| figures.p50_us),
            of(at, |figures| figures.p99_us),
            of(at, |figures| figures.cpu_us),
        ));
    }
    for ours in 3..systems.len() {
        for (peer, bound) in bounds.into_iter().enumerate() {
            let pairs = figures[ours].iter().zip(&figures[peer]);
            let ratios: Vec<_> =
                pairs.map(|(ours, peer)| ours.per_second / peer.per_second).collect();
            let name = format!("{} / {}", systems[ours].name(), systems[peer].name());
            match bound {
                Some(bound) => report_target(&name, median(&ratios), Threshold::AtLeast(bound), ""),
                None => report_line(&format!("{name:<26} {:>10.2}", median(&ratios))),
            }
        }
        if workload.writers > 1 {
            let name = format!("{} CPU us", systems[ours].name());
            report_target(
                &name,
                of(ours, |figures| figures.cpu_us),
                Threshold::AtMost(CPU_US_MAX),
                "",
            );
        }
    }
    Ok(())
}

/// Syncs the prepared files before timing starts.
fn sync_files(dir: &Path) -> io::Result<()> {
    for file in fs::read_dir(dir)? {
        File::open(file?.path())?.sync_all()?;
    }
    File::open(dir)?.sync_all()
}
