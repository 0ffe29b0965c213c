//! Compares a journal's appends with a raw loop that writes and syncs the same bytes.

use std::path::Path;

use anyhow::Result;
use benches::{
    interleave, is_full_run,
    wal::{Limit, RawLoop, Shape, WORKLOADS, Workload, run_log},
};

use crate::Table;

const ROUNDS: usize = 5;
/// The name, the workload, its shape and the target.
const CASES: [(&str, Workload, Shape, Option<f64>); 3] = [
    ("128 B, one at a time", WORKLOADS[0], Shape::Writers, Some(0.9)),
    ("128 B, 64 tickets in flight", WORKLOADS[4], Shape::Tickets, Some(0.85)),
    ("1 KiB, 64 tickets in flight", WORKLOADS[5], Shape::Tickets, None),
];

pub(crate) fn run(dir: &Path, table: &mut Table) -> Result<()> {
    let limit = Limit::new(is_full_run());
    table.section("Log: durable appends", "a loop that writes and syncs the same bytes");
    for (name, workload, shape, target) in CASES {
        // Both write to a new file: a virtual disk may be faster where it has been written twice.
        let rounds = interleave(ROUNDS, 2, |system| match system {
            0 => run_log(dir, workload, shape, limit),
            _ => RawLoop::new(dir, limit.file_bytes)?.run(workload, limit.span),
        })?;
        table.appends(name, &rounds[0], &rounds[1], target);
    }
    Ok(())
}
