//! Measures the WAL's space overhead: bytes on disk per byte of payload.
//!
//! Every segment but the last counts in full, including its header, footer and unused end. Only the used part of
//! the last segment counts. Spare segments, `MANIFEST` and `VOTE` are excluded, because they do not grow with the
//! log.

use std::{fs, path::Path};

use anyhow::{Context, Result};
use benches::{
    Threshold,
    filled_log::{Fill, fill_log, used_segments},
    is_full_run, report_line, report_target,
};

const MIB: usize = 1024 * 1024;

struct Case {
    entry_bytes: usize,
    batch: usize,
    bound: Option<f64>,
}

/// Only the first case has a target. The others show the cost of small batches.
const CASES: [Case; 4] = [
    Case { entry_bytes: 1_024, batch: 64, bound: Some(1.05) },
    Case { entry_bytes: 128, batch: 64, bound: None },
    Case { entry_bytes: 1_024, batch: 1, bound: None },
    Case { entry_bytes: 128, batch: 1, bound: None },
];

pub(crate) fn run(dir: &Path) -> Result<()> {
    let batches = if is_full_run() { 8_000 } else { 40 };
    report_line("space                      on disk/payload   bound");
    for case in CASES {
        let Case { entry_bytes, batch, bound } = case;
        let payload_bytes = (batches * batch * entry_bytes).min(512 * MIB);
        let fill = Fill { payload_bytes, entry_bytes, batch };
        let dir = tempfile::tempdir_in(dir)?;
        fill_log(dir.path(), fill)?;
        let mut files = used_segments(dir.path())?;
        let (_, last) = files.pop().context("the log has a segment")?;
        let mut on_disk = last;
        for (path, _) in &files {
            on_disk += fs::metadata(path)?.len();
        }
        let payload = fill.entries() * entry_bytes as u64;
        let more = format!("{} + 1 segments, {} MiB of payload", files.len(), payload >> 20);
        let ratio = on_disk as f64 / payload as f64;
        let name = format!("{entry_bytes} B in batches of {batch}");
        match bound {
            Some(bound) => report_target(&name, ratio, Threshold::AtMost(bound), &more),
            None => report_line(&format!("{name:<26} {ratio:>10.2} {more:>56}")),
        }
    }
    Ok(())
}
