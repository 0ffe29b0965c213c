//! Compares the log with okaywal, raft-engine and a raw write loop, and the replicated log with raft-rs. All run the
//! same workloads, interleaved.
//!
//! An append counts once it is durable. Every log starts on a large enough zeroed file. The payloads of a batch
//! differ, so that compression gains nothing. `writers` are blocking threads. `tickets` are as many concurrent
//! appends from one thread, which only this log supports.
//!
//! `cargo bench --manifest-path benches/peers/Cargo.toml`, with `-- append`, `-- burst`, `-- stored` or
//! `-- replicated` for one part, or with a part of a workload's name. `--rounds=N` and `--baseline=PROGRAM` apply to
//! the replicated log; the program is this one from another commit.

mod holdfast_adapter;
mod namespaces;
mod okaywal_adapter;
mod raft_engine_adapter;
mod raft_rs;
mod reads;
mod replicated;
mod slow_disk;

use std::{
    env,
    fs::{self, File},
    io,
    path::Path,
    time::Duration,
};

use anyhow::Result;
use benches::{
    filled_log::Fill,
    interleave, is_full_run, median_of, median_ratio, report_line,
    wal::{Figures, Limit, RawLoop, WORKLOADS, Workload, format_amplification, run_after_burst},
};

use crate::{
    holdfast_adapter::{Holdfast, Tickets},
    okaywal_adapter::Okay,
    raft_engine_adapter::Raft,
};

/// Rounds per workload. The median is reported.
const ROUNDS: usize = 9;
/// The time for which one writer is measured after a burst.
const AFTER_BURST: Duration = Duration::from_secs(5);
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
        RawLoop::new(dir, limit.file_bytes)?.run(workload, limit.span)
    }

    fn fill(&self, _dir: &Path, _fill: Fill) -> Result<()> {
        anyhow::bail!("nothing is read back from a plain loop")
    }

    fn open(&self, _dir: &Path) -> Result<Box<dyn Stored>> {
        anyhow::bail!("nothing is read back from a plain loop")
    }
}

fn main() -> Result<()> {
    let stored: [&dyn System; 3] = [&Holdfast, &Okay, &Raft];
    reads::crash_if_requested(&stored)?;
    benches::replicated::serve_if_requested()?;
    raft_rs::serve_if_requested()?;
    let rounds = if is_full_run() { ROUNDS } else { 1 };
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let requested: Vec<_> =
        env::args().skip(1).filter(|argument| !argument.starts_with('-')).collect();
    let is_selected =
        |name: &str| requested.is_empty() || requested.iter().any(|one| name.contains(one));
    let limit = Limit::new(is_full_run());
    for workload in WORKLOADS.into_iter().filter(|it| is_selected("append") || is_selected(it.name))
    {
        appends(dir.path(), workload, limit)?;
    }
    if is_selected("append") {
        let in_memory = tempfile::tempdir_in(TMPFS)?;
        report_line("\non tmpfs, where nothing is flushed");
        appends(in_memory.path(), WORKLOADS[0], limit)?;
    }
    if is_selected("burst") {
        report_heading("1 writer after a burst");
        let limit = Limit { span: AFTER_BURST, ..limit };
        report_figures("holdfast", &[run_after_burst(dir.path(), WORKLOADS[0], limit)?]);
    }
    if is_selected("stored") {
        reads::compare(dir.path(), &stored, rounds)?;
    }
    replicated::compare(dir.path(), is_selected)
}

fn appends(dir: &Path, workload: Workload, limit: Limit) -> Result<()> {
    let mut systems: Vec<&dyn System> = vec![&Raw, &Okay, &Raft, &Holdfast];
    if workload.writers > 1 {
        systems.push(&Tickets);
    }
    let figures = interleave(ROUNDS, systems.len(), |at| {
        systems[at].run(tempfile::tempdir_in(dir)?.path(), workload, limit)
    })?;
    report_heading(workload.name);
    for (system, rounds) in systems.iter().zip(&figures) {
        report_figures(system.name(), rounds);
    }
    for ours in 3..systems.len() {
        for peer in 0..3 {
            let ratio = median_ratio(&figures[ours], &figures[peer], |it| it.per_second);
            let name = format!("{} / {}", systems[ours].name(), systems[peer].name());
            report_line(&format!("{name:<28} {ratio:>7.2}"));
        }
    }
    Ok(())
}

fn report_heading(name: &str) {
    report_line(&format!("\n{name:<26} entries/s   p50/p99 us   CPU us/entry   written/byte"));
}

fn report_figures(name: &str, rounds: &[Figures]) {
    report_line(&format!(
        "{name:<26} {:>9.0} {:>6.0}/{:<6.0} {:>12.2} {:>14}",
        median_of(rounds, |it| it.per_second),
        median_of(rounds, |it| it.p50_us),
        median_of(rounds, |it| it.p99_us),
        median_of(rounds, |it| it.cpu_us),
        format_amplification(rounds),
    ));
}

/// Syncs the prepared files before timing starts.
fn sync_files(dir: &Path) -> io::Result<()> {
    for file in fs::read_dir(dir)? {
        File::open(file?.path())?.sync_all()?;
    }
    File::open(dir)?.sync_all()
}
