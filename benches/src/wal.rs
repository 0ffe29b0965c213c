//! The append workloads shared by all logs, and their measurement.
//!
//! Invariants:
//! - an append counts once it is durable;
//! - all writers start together, and timing ends when the last one finishes;
//! - CPU time is that of the whole process, user and system;
//! - all writes go to one preallocated file, so only [`run_after_burst`] measures preallocation.

mod holdfast;

use std::{
    path::Path,
    sync::{
        Barrier,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use bytes::Bytes;
use rustix::time::{ClockId, clock_gettime};
use tempfile::TempDir;
use wal::{File, Io as _, RealIo};

pub use self::holdfast::{Shape, run_after_burst, run_log};
use crate::{median, payload, percentile, written_bytes};

/// An append workload.
#[derive(Clone, Copy, Debug)]
pub struct Workload {
    /// The name in the report.
    pub name: &'static str,
    /// Number of threads. Each waits for its append to be durable before it starts the next.
    pub writers: usize,
    /// Entries in one append.
    pub batch: usize,
    /// Payload of an entry in bytes.
    pub entry_bytes: usize,
}

/// All workloads.
pub const WORKLOADS: [Workload; 6] = [
    Workload { name: "1 writer x 1, 128 B", writers: 1, batch: 1, entry_bytes: 128 },
    Workload { name: "1 writer x 1, 1 KiB", writers: 1, batch: 1, entry_bytes: 1_024 },
    Workload { name: "batch of 64, 128 B", writers: 1, batch: 64, entry_bytes: 128 },
    Workload { name: "batch of 64, 1 KiB", writers: 1, batch: 64, entry_bytes: 1_024 },
    Workload { name: "64 writers x 1, 128 B", writers: 64, batch: 1, entry_bytes: 128 },
    Workload { name: "64 writers x 1, 1 KiB", writers: 64, batch: 1, entry_bytes: 1_024 },
];

impl Workload {
    /// Returns the bytes that the WAL writes for one full group commit. The raw loop writes the same.
    #[must_use]
    pub const fn append_bytes(self) -> usize {
        const BATCH_BYTES: usize = 80;
        const FRAME_BYTES: usize = 32;
        let group = self.batch * self.writers;
        (BATCH_BYTES + group * (FRAME_BYTES + self.entry_bytes)).next_multiple_of(SECTOR_BYTES)
    }
}

/// The limits of a run, which ends at whichever is reached first.
#[derive(Clone, Copy, Debug)]
pub struct Limit {
    /// The time limit.
    pub span: Duration,
    /// The size of the preallocated file. A run writes at most three quarters of it.
    pub file_bytes: u64,
}

impl Limit {
    /// Returns the limits for `cargo bench`, or much smaller ones for the smoke run under `cargo test`.
    #[must_use]
    pub const fn new(is_full_run: bool) -> Self {
        if is_full_run {
            Self { span: Duration::from_millis(300), file_bytes: 64 << 20 }
        } else {
            Self { span: Duration::from_millis(5), file_bytes: 4 << 20 }
        }
    }

    /// Returns the number of appends that fit the file, allowing for any log's per-entry overhead.
    #[must_use]
    pub const fn appends_max(self, workload: Workload) -> u64 {
        const OVERHEAD_BYTES: usize = 64;
        let entries = workload.batch * (workload.entry_bytes + OVERHEAD_BYTES);
        let bytes = entries.next_multiple_of(SECTOR_BYTES) as u64;
        self.file_bytes / 4 * 3 / bytes
    }
}

const SECTOR_BYTES: usize = 512;
/// The alignment of memory for direct I/O.
const ALIGN: usize = 4_096;

/// The interface through which a workload appends to a log.
pub trait Append: Sync {
    /// Durably appends `payloads` as one batch. `writer` counts from 0.
    ///
    /// # Errors
    /// The log fails, which ends the run.
    fn append(&self, writer: usize, payloads: &[Bytes]) -> Result<()>;
}

/// The results of a run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Figures {
    /// Entries per second.
    pub per_second: f64,
    /// Median time of one append in microseconds.
    pub p50_us: f64,
    /// The 99th percentile of append latency in microseconds.
    pub p99_us: f64,
    /// CPU time per entry in microseconds.
    pub cpu_us: f64,
    /// The number of appends.
    pub appends: u64,
    /// The bytes that a node writes to its disk for each byte of payload, if they were counted.
    pub amplification: Option<f64>,
}

impl Figures {
    /// Computes the results from append latencies in microseconds, wall time and CPU time.
    #[must_use]
    pub fn new(workload: Workload, samples: &[f64], took: Duration, cpu: Duration) -> Self {
        let entries = (samples.len() * workload.batch) as f64;
        Self {
            per_second: entries / took.as_secs_f64(),
            p50_us: percentile(samples, 500),
            p99_us: percentile(samples, 990),
            cpu_us: cpu.as_secs_f64() * 1e6 / entries,
            appends: samples.len() as u64,
            amplification: None,
        }
    }

    /// Adds the bytes that were written for appends with this much payload each.
    #[must_use]
    pub fn with_written(self, bytes: f64, payload_bytes: usize) -> Self {
        let ratio = bytes / (self.appends as f64 * payload_bytes as f64);
        Self { amplification: Some(ratio).filter(|ratio| ratio.is_normal()), ..self }
    }
}

/// Formats the median amplification of some rounds. It is empty if none has one.
#[must_use]
pub fn format_amplification(rounds: &[Figures]) -> String {
    let counted: Vec<f64> = rounds.iter().filter_map(|round| round.amplification).collect();
    if counted.is_empty() { String::new() } else { format!("{:.2}", median(&counted)) }
}

/// Runs a workload on a log.
///
/// # Errors
/// The log fails.
pub fn run(workload: Workload, limit: Limit, log: &impl Append) -> Result<Figures> {
    // The payloads differ, so that a log gains nothing by compressing a batch.
    let payloads: Vec<_> =
        (2..).take(workload.batch).map(|n| Bytes::from(payload(n, workload.entry_bytes))).collect();
    let left = AtomicU64::new(limit.appends_max(workload));
    let start = Barrier::new(workload.writers + 1);
    let (mut started, written) = ((Instant::now(), Duration::ZERO), written_bytes("self"));
    let samples = thread::scope(|scope| {
        let (payloads, left, start) = (&payloads, &left, &start);
        let work = |writer| {
            move || -> Result<Vec<f64>> {
                let mut samples = Vec::with_capacity(1 << 14);
                start.wait();
                let started = Instant::now();
                while (samples.is_empty() || started.elapsed() < limit.span) && take_one(left) {
                    let one = Instant::now();
                    log.append(writer, payloads)?;
                    samples.push(one.elapsed().as_secs_f64() * 1e6);
                }
                Ok(samples)
            }
        };
        let threads: Vec<_> = (0..workload.writers).map(|n| scope.spawn(work(n))).collect();
        started = (Instant::now(), cpu_time());
        start.wait();
        let mut samples = Vec::new();
        for thread in threads {
            samples.append(&mut thread.join().ok().context("a writer panicked")??);
        }
        anyhow::Ok(samples)
    })?;
    let (took, cpu) = (started.0.elapsed(), cpu_time().saturating_sub(started.1));
    let figures = Figures::new(workload, &samples, took, cpu);
    Ok(figures.with_written(written_bytes("self") - written, workload.batch * workload.entry_bytes))
}

fn take_one(left: &AtomicU64) -> bool {
    left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok()
}

/// Returns this process's user and system CPU time.
#[must_use]
pub fn cpu_time() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or_default()
}

/// The baseline that the logs are compared with: one thread that does one `pwrite` and one `fdatasync` per append into
/// a zero-filled file. It writes as the log does, with direct I/O from a huge page where the system has them.
#[derive(Debug)]
pub struct RawLoop {
    file: Box<dyn File>,
    file_bytes: u64,
    _dir: TempDir,
}

impl RawLoop {
    /// Creates the file in a new directory below `dir`.
    ///
    /// # Errors
    /// The file cannot be created or written.
    pub fn new(dir: &Path, file_bytes: u64) -> Result<Self> {
        let dir = tempfile::tempdir_in(dir)?;
        let file = RealIo::new(dir.path())?.create("raw")?;
        file.write_directly(true);
        let zeros = vec![0; (1 << 20) + ALIGN];
        for at in (0..file_bytes).step_by(1 << 20) {
            file.write_at(aligned(&zeros), at)?;
        }
        file.sync_all()?;
        Ok(Self { file, file_bytes, _dir: dir })
    }

    /// Runs a workload. One write covers all its writers, like a perfect group commit without threads.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn run(&self, workload: Workload, span: Duration) -> Result<Figures> {
        let sector_bytes = self.file.sector_bytes().unwrap_or(SECTOR_BYTES);
        let data = payload(1, workload.append_bytes().next_multiple_of(sector_bytes) + ALIGN);
        let data = aligned(&data);
        let offsets = (0..self.file_bytes - data.len() as u64).step_by(data.len());
        let mut samples = Vec::with_capacity(1 << 14);
        let (start, cpu) = (Instant::now(), cpu_time());
        for at in offsets.cycle() {
            let started = Instant::now();
            self.file.write_at(data, at)?;
            self.file.sync_data()?;
            samples.push(started.elapsed().as_secs_f64() * 1e6);
            if start.elapsed() >= span {
                break;
            }
        }
        let entries = Workload { batch: workload.batch * workload.writers, ..workload };
        Ok(Figures::new(entries, &samples, start.elapsed(), cpu_time().saturating_sub(cpu)))
    }
}

/// The aligned part of a buffer that has `ALIGN` bytes to spare.
fn aligned(buffer: &[u8]) -> &[u8] {
    let start = buffer.as_ptr().align_offset(ALIGN).min(ALIGN);
    &buffer[start..start + buffer.len() - ALIGN]
}
