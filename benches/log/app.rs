//! The cost of the typed front: `Replicated` on three processes, beside the log that it is built on.

use std::{env, path::Path, time::Duration};

use anyhow::Result;
use benches::{
    Threshold::AtMost,
    filled_log::options,
    interleave, is_full_run, median_of,
    replicated::{At, Cluster, Entries, IN_FLIGHT, Load, loopback_hosts, span, start_on},
    report_line, report_target,
    wal::Figures,
};

use crate::Table;

const ROUNDS: usize = 5;
/// The keys that fill the table of `call_once`, at 41 bytes each.
const KEYS: usize = (64 << 20) / 41;

fn start(dir: &Path, entries: Entries) -> Result<Cluster> {
    let hosts = loopback_hosts(&env::current_exe()?)?;
    let cluster = start_on(hosts, dir, options().segment_bytes, entries)?;
    cluster.settle();
    Ok(cluster)
}

/// Makes this many calls with 512 in flight, or a few in a smoke run.
fn run_counted(cluster: &mut Cluster, calls: usize) -> Result<Figures> {
    let load = if is_full_run() { Load::Counted(512, calls) } else { Load::Counted(2, 4) };
    cluster.run(At::Leader, load, Duration::ZERO)
}

fn add_row(table: &mut Table, name: &str, rounds: &[Vec<Figures>], target: f64) {
    let [ours, baseline] = [0, 1].map(|at| median_of(&rounds[at], |it| it.cpu_us));
    report_line(&format!("  {name}: {ours:.1} us of CPU time per call, against {baseline:.1}"));
    table.requests(name, "calls", [&rounds[0], &rounds[1]], Some(target));
}

pub(crate) fn calls(dir: &Path, table: &mut Table) -> Result<()> {
    let mut clusters = [start(dir, Entries::Calls)?, start(dir, Entries::Shared)?];
    table.section(
        "`Replicated::call`: 3 processes, a string of 256 B",
        "`propose` with shared entries",
    );
    for (in_flight, target) in IN_FLIGHT.into_iter().zip([0.95, 0.85, 0.7, 0.7]) {
        let rounds = interleave(ROUNDS, 2, |system| {
            clusters.iter().for_each(Cluster::settle);
            clusters[system].run(At::Leader, Load::in_flight(in_flight), span())
        })?;
        add_row(table, &format!("call, {in_flight} in flight"), &rounds, target);
    }
    Ok(())
}

pub(crate) fn keys(dir: &Path, table: &mut Table) -> Result<()> {
    table.section("`Replicated::call_once`, until its table is full", "as many of `call`");
    let rounds = interleave(3, 2, |system| {
        run_counted(&mut start(dir, [Entries::KeyedCalls, Entries::Calls][system])?, KEYS)
    })?;
    add_row(table, "call_once, 512 in flight", &rounds, 0.7);
    Ok(())
}

pub(crate) fn memory(dir: &Path) -> Result<()> {
    let mut cluster = start(dir, Entries::Calls)?;
    let mut after = Vec::new();
    // Short runs keep the benchmark's own samples out of the figure.
    for _ in 0..10 {
        run_counted(&mut cluster, 1_000_000)?;
        after.push(cluster.memory_bytes()? / 1e6);
    }
    let detail = format!("{:.0} and {:.0} MB on three nodes", after[9], after[0]);
    report_target("memory, 10 M / 1 M calls", after[9] / after[0], AtMost(1.1), &detail);
    Ok(())
}
