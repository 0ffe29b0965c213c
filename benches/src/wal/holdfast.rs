//! Runs the append workloads on a [`Journal`].

use std::{path::Path, time::Instant};

use anyhow::Result;
use bytes::Bytes;
use wal::{Journal, Options};

use super::{Append, Figures, Limit, Workload, cpu_time, run};
use crate::{filled_log, payload, written_bytes};

/// The way in which a workload's writers append.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Shape {
    /// Each is a thread that blocks until its append is durable.
    Writers,
    /// One thread pushes a record for each, and then waits for the tickets.
    Tickets,
}

/// Runs a workload on a new journal below `dir`.
///
/// # Errors
/// The journal fails.
pub fn run_log(dir: &Path, workload: Workload, shape: Shape, limit: Limit) -> Result<Figures> {
    let dir = tempfile::tempdir_in(dir)?;
    let options = Options {
        segment_bytes: limit.file_bytes,
        small_segment_bytes: limit.file_bytes,
        spare_segments: 0,
        ..Options::default()
    };
    let journal = Journal::open_with(dir.path(), options)?;
    // The first append opens the segment, which takes more than one sync.
    journal.append("")?;
    match shape {
        Shape::Writers => run(workload, limit, &journal),
        Shape::Tickets => run_tickets(&journal, workload, limit),
    }
}

/// Runs a workload right after large batches have filled several segments of a journal with spares.
///
/// # Errors
/// The journal fails.
pub fn run_after_burst(dir: &Path, workload: Workload, limit: Limit) -> Result<Figures> {
    let (dir, options) = (tempfile::tempdir_in(dir)?, filled_log::options());
    let (batch, batches) = (vec![payload(1, 4 << 10); 64], 4 * options.segment_bytes / (256 << 10));
    let journal = Journal::open_with(dir.path(), options)?;
    for _ in 0..batches {
        journal.append_all(&batch)?;
    }
    run(workload, limit, &journal)
}

impl Append for Journal {
    fn append(&self, _writer: usize, payloads: &[Bytes]) -> Result<()> {
        self.append_all(payloads)?;
        Ok(())
    }
}

/// A sample is the time from the first push of a group to its last ticket.
fn run_tickets(journal: &Journal, workload: Workload, limit: Limit) -> Result<Figures> {
    let group = Workload { writers: 1, batch: workload.writers, ..workload };
    let record = payload(2, workload.entry_bytes);
    let (mut tickets, mut samples) = (Vec::new(), Vec::with_capacity(1 << 14));
    let (written, start, cpu) = (written_bytes("self"), Instant::now(), cpu_time());
    for _ in 0..limit.appends_max(group) {
        let started = Instant::now();
        for _ in 0..group.batch {
            tickets.push(journal.push(&record)?);
        }
        for ticket in tickets.drain(..) {
            ticket.wait()?;
        }
        samples.push(started.elapsed().as_secs_f64() * 1e6);
        if start.elapsed() >= limit.span {
            break;
        }
    }
    let figures = Figures::new(group, &samples, start.elapsed(), cpu_time().saturating_sub(cpu));
    Ok(figures.with_written(written_bytes("self") - written, group.batch * group.entry_bytes))
}
