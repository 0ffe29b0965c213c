//! Compares sequential and point reads with raw `pread` calls on the same files.

use std::{fs::File, os::unix::fs::FileExt, path::Path, time::Instant};

use anyhow::{Context, Result, ensure};
use benches::{
    Threshold,
    filled_log::{
        Cache, Fill, Random, fill_log, open, raw_scan, scan_through, set_cache, used_segments,
    },
    interleave, is_full_run, median_of, median_ratio, percentile, report_target, time,
};
use wal::Reader;

use crate::Table;

const ROUNDS: usize = 5;
/// The log's per-entry overhead.
const FRAME_BYTES: usize = 32;
const ENTRY_SIZES: [(&str, usize); 2] = [("128 B", 128), ("1 KiB", 1_024)];

fn fill_of(entry_bytes: usize) -> Fill {
    Fill { payload_bytes: if is_full_run() { 200 << 20 } else { 2 << 20 }, entry_bytes, batch: 64 }
}

/// Both sides read the same files, so both rates count the payload.
pub(crate) fn run(dir: &Path, table: &mut Table) -> Result<()> {
    table.section("Log: reading every entry", "reading its files with one checksum");
    for (size, entry_bytes) in ENTRY_SIZES {
        let (fill, dir) = (fill_of(entry_bytes), tempfile::tempdir_in(dir)?);
        let dir = dir.path();
        fill_log(dir, fill)?;
        let files = used_segments(dir)?;
        for (name, cache) in [("from memory", Cache::Warm), ("from the disk", Cache::Cold)] {
            let rounds = interleave(ROUNDS, 2, |system| {
                // Each scan is the first of its process, as after a restart.
                let log = (system == 0).then(|| open(dir)).transpose()?;
                set_cache(dir, cache)?;
                let (span, read) = time(|| match &log {
                    Some((log, _)) => scan_through(&log.reader(), fill).map(drop),
                    None => Ok(raw_scan(&files).map(drop)?),
                });
                read?;
                log.map(|(log, _)| log.close()).transpose()?;
                Ok(fill.payload_bytes as f64 / span.as_secs_f64() / 1e6)
            })?;
            let ratio = median_ratio(&rounds[0], &rounds[1], |rate| *rate);
            let rate = median_of(&rounds[0], |rate| *rate);
            table.reads(&format!("{size}, {name}"), rate, ratio, Some(0.65));
        }
    }
    Ok(())
}

pub(crate) fn points(dir: &Path) -> Result<()> {
    let points = if is_full_run() { 20_000 } else { 100 };
    for (size, entry_bytes) in ENTRY_SIZES {
        let (fill, dir) = (fill_of(entry_bytes), tempfile::tempdir_in(dir)?);
        fill_log(dir.path(), fill)?;
        set_cache(dir.path(), Cache::Warm)?;
        let (log, _) = open(dir.path())?;
        let files = used_segments(dir.path())?.into_iter();
        let files = files.map(|(path, used)| Ok((File::open(path)?, used)));
        let (files, mut random) = (files.collect::<Result<Vec<_>>>()?, Random::default());
        let rounds = interleave(9, 2, |system| match system {
            0 => log_points(&log.reader(), fill, points, &mut random),
            _ => raw_points(&files, fill, points, &mut random),
        })?;
        let p50 = |samples: &Vec<f64>| percentile(samples, 500);
        let [ours, raw] = [0, 1].map(|at| median_of(&rounds[at], p50));
        let p99 = median_of(&rounds[0], |samples| percentile(samples, 990));
        let more = format!("p50 {ours:.2} and {raw:.2} us, p99 {p99:.2} us");
        let ratio = median_ratio(&rounds[0], &rounds[1], p50);
        report_target(&format!("one at random, {size}"), ratio, Threshold::AtMost(2.0), &more);
    }
    Ok(())
}

/// Reads random entries from the log, and returns the latency of each read in microseconds.
fn log_points(reader: &Reader, fill: Fill, points: usize, random: &mut Random) -> Result<Vec<f64>> {
    let mut samples = Vec::with_capacity(points);
    for _ in 0..points {
        let index = 1 + random.below(fill.entries());
        let start = Instant::now();
        let entry = reader.entry(index)?;
        samples.push(start.elapsed().as_secs_f64() * 1e6);
        ensure!(entry.is_some_and(|entry| entry.index == index), "entry {index} is missing");
    }
    Ok(samples)
}

/// Reads entry-sized ranges at random file offsets, and returns the latency of each read in microseconds.
fn raw_points(
    files: &[(File, u64)],
    fill: Fill,
    points: usize,
    random: &mut Random,
) -> Result<Vec<f64>> {
    let mut buffer = vec![0; FRAME_BYTES + fill.entry_bytes];
    let mut samples = Vec::with_capacity(points);
    for _ in 0..points {
        let file = usize::try_from(random.below(files.len() as u64))?;
        let (file, used) = files.get(file).context("there are files")?;
        let offset = random.below(used - buffer.len() as u64);
        let start = Instant::now();
        file.read_exact_at(&mut buffer, offset)?;
        samples.push(start.elapsed().as_secs_f64() * 1e6);
    }
    Ok(samples)
}
