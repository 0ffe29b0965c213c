//! Shared benchmark code: seeded workloads, percentiles and reporting.
//!
//! Invariants:
//! - the same seed produces the same bytes;
//! - compared figures are measured interleaved, in one run on one machine, so quote their ratios.

pub mod filled_log;
pub mod replicated;
pub mod wal;

use std::{
    fs,
    path::Path,
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context, Result};

static IS_FULL_RUN: AtomicBool = AtomicBool::new(true);
static IS_TARGET_MISSED: AtomicBool = AtomicBool::new(false);
/// The name and value of each measurement since the last [`take_figures`].
static FIGURES: Mutex<Vec<(String, f64)>> = Mutex::new(Vec::new());

/// Whether this run measures. Tests run a tiny version of every benchmark to keep it working.
#[must_use]
pub fn is_full_run() -> bool {
    IS_FULL_RUN.load(Ordering::Relaxed)
}

/// Selects the full or the tiny version of the benchmarks.
pub fn set_full_run(is_full: bool) {
    IS_FULL_RUN.store(is_full, Ordering::Relaxed);
}

/// Returns and forgets the measurements that [`report_target`] has printed.
pub fn take_figures() -> Vec<(String, f64)> {
    std::mem::take(&mut FIGURES.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Whether [`report_target`] has printed a missed target.
#[must_use]
pub fn is_target_missed() -> bool {
    IS_TARGET_MISSED.load(Ordering::Relaxed)
}

/// Measures `systems` in turn for `rounds` rounds, and returns the results of each. The order rotates, because a
/// machine's speed drifts.
///
/// # Errors
/// The first error of `measure`, which receives the number of a system.
pub fn interleave<T>(
    rounds: usize,
    systems: usize,
    mut measure: impl FnMut(usize) -> Result<T>,
) -> Result<Vec<Vec<T>>> {
    let mut results: Vec<Vec<T>> = (0..systems).map(|_| Vec::new()).collect();
    for round in 0..if is_full_run() { rounds } else { 1 } {
        for at in (round..round + systems).map(|turn| turn % systems) {
            results[at].push(measure(at)?);
        }
    }
    Ok(results)
}

/// The median of one value of each round.
pub fn median_of<T>(rounds: &[T], value: impl Fn(&T) -> f64) -> f64 {
    median(&rounds.iter().map(value).collect::<Vec<_>>())
}

/// The median ratio of a value in the rounds of two systems.
pub fn median_ratio<T>(ours: &[T], other: &[T], value: impl Fn(&T) -> f64) -> f64 {
    let ratios = ours.iter().zip(other).map(|(ours, other)| value(ours) / value(other));
    median(&ratios.collect::<Vec<_>>())
}

/// Prints a line of the report.
#[expect(clippy::print_stdout, reason = "a benchmark's report is its output")]
pub fn report_line(line: &str) {
    println!("{line}");
}

/// Returns reproducible pseudorandom bytes, which do not compress well.
#[must_use]
pub fn payload(seed: u64, bytes: usize) -> Vec<u8> {
    let mut state = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    (0..bytes)
        .map(|_| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            state.to_le_bytes()[3]
        })
        .collect()
}

/// Runs `work` and returns its duration and result.
pub fn time<T>(work: impl FnOnce() -> T) -> (Duration, T) {
    let start = Instant::now();
    let result = work();
    (start.elapsed(), result)
}

/// Reads a memory field from `/proc/PID/status`, such as `VmRSS` (all resident memory) or `RssAnon` (excluding file
/// pages).
///
/// # Errors
/// The process or field does not exist.
pub fn memory_bytes(process: &str, field: &str) -> Result<f64> {
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(field));
    let kib = line.and_then(|line| line.strip_prefix(':')?.trim().strip_suffix(" kB"));
    Ok(kib.context("a process has memory")?.parse::<f64>()? * 1_024.0)
}

/// The bytes that a process has written to disks, or NaN where the system does not count them.
#[must_use]
pub fn written_bytes(process: &str) -> f64 {
    let counters = fs::read_to_string(format!("/proc/{process}/io")).unwrap_or_default();
    let bytes = counters.lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse().ok());
    bytes.unwrap_or(f64::NAN)
}

/// Returns the total size of the files in `dir` whose names begin with one of `prefixes`.
///
/// # Errors
/// When the directory cannot be read.
pub fn files_bytes(dir: &Path, prefixes: &[&str]) -> Result<u64> {
    let files = fs::read_dir(dir)?.map(|file| {
        let file = file?;
        let name = file.file_name();
        let is_one = prefixes.iter().any(|prefix| name.to_string_lossy().starts_with(prefix));
        Ok(if is_one { file.metadata()?.len() } else { 0 })
    });
    files.sum()
}

/// Returns a percentile, given in thousandths: 500 is the median and 1000 is the maximum.
///
/// # Panics
/// When there are no samples.
#[must_use]
pub fn percentile(samples: &[f64], per_mille: usize) -> f64 {
    assert!(!samples.is_empty(), "a percentile needs samples");
    let mut sorted = samples.to_vec();
    sorted.sort_by(f64::total_cmp);
    let index = (sorted.len() * per_mille).div_ceil(1_000).clamp(1, sorted.len());
    sorted[index - 1]
}

/// The median.
#[must_use]
pub fn median(samples: &[f64]) -> f64 {
    percentile(samples, 500)
}

/// Converts a duration to milliseconds.
#[must_use]
pub fn millis(span: Duration) -> f64 {
    span.as_secs_f64() * 1_000.0
}

/// The target for a measurement.
#[derive(Clone, Copy, Debug)]
pub enum Threshold {
    /// The measurement should be at least this value.
    AtLeast(f64),
    /// The measurement should be at most this value.
    AtMost(f64),
}

/// Prints a measurement with its target. A smoke run does not check the target.
pub fn report_target(name: &str, value: f64, bound: Threshold, more: &str) {
    FIGURES.lock().unwrap_or_else(PoisonError::into_inner).push((name.trim().to_owned(), value));
    let (sign, limit, holds) = match bound {
        Threshold::AtLeast(limit) => (">=", limit, value >= limit),
        Threshold::AtMost(limit) => ("<=", limit, value <= limit),
    };
    IS_TARGET_MISSED.fetch_or(is_full_run() && !holds, Ordering::Relaxed);
    let verdict = match (is_full_run(), holds) {
        (false, _) => "smoke",
        (true, true) => "holds",
        (true, false) => "MISSED",
    };
    report_line(&format!("{name:<26} {value:>10.2} {sign:>4} {limit:<8} {verdict:<7} {more}"));
}
