//! The replicated log on one or three processes, which share this machine's CPUs and its disk.

use std::{env, path::Path, thread, time::Duration};

use anyhow::{Context as _, Result, ensure};
use benches::{
    Threshold::AtMost,
    filled_log::options,
    interleave, is_full_run, median_of, median_ratio,
    replicated::{
        At, CHECKPOINTS, Entries, IN_FLIGHT, Load, NODES, loopback_hosts, span, start, start_on,
        workload,
    },
    report_line, report_target,
    wal::{Figures, Limit, RawLoop},
};

use crate::Table;

const ROUNDS: usize = 3;

pub(crate) fn run(dir: &Path, table: &mut Table) -> Result<()> {
    let limit = Limit::new(is_full_run());
    let raws =
        (0..NODES).map(|_| RawLoop::new(dir, limit.file_bytes)).collect::<Result<Vec<_>>>()?;
    let mut cluster = start(NODES, dir, options().segment_bytes)?;
    let hosts = loopback_hosts(&env::current_exe()?)?;
    let mut sharing = start_on(hosts, dir, options().segment_bytes, Entries::Shared)?;
    table.section(
        "Replicated log: 3 processes, TLS, 256 B",
        "3 such loops at once, without a network",
    );
    let singles = IN_FLIGHT.map(|count| (count, "", Load::in_flight(count)));
    let batches = (64 * 64, ", 64 per call", Load::Batches(64, 64));
    for (in_flight, note, load) in singles.into_iter().chain([batches]) {
        // A lone command shares nothing, and the batches would show the same as 4,096 in flight.
        let shares = in_flight > 1 && note.is_empty();
        let rounds = interleave(ROUNDS, if shares { 3 } else { 2 }, |system| {
            cluster.settle();
            sharing.settle();
            match system {
                0 => cluster.run(At::Leader, load, span()),
                1 => run_together(&raws, in_flight, limit.span),
                _ => sharing.run(At::Leader, load, span()),
            }
        })?;
        table.appends(&format!("{in_flight} in flight{note}"), &rounds[0], &rounds[1], None);
        if let Some(shared) = rounds.get(2) {
            table.appends(&format!("{in_flight} in flight, shared"), shared, &rounds[1], None);
        }
    }
    table.section("Linearizable reads on the leader", "as many proposals in flight");
    for in_flight in [1, 512] {
        let loads = [Load::Reads(in_flight), Load::in_flight(in_flight)];
        let rounds = interleave(ROUNDS, 2, |at| cluster.run(At::Leader, loads[at], limit.span))?;
        table.requests(&format!("{in_flight} in flight"), "reads", [&rounds[0], &rounds[1]], None);
    }
    Ok(())
}

/// Runs a raw loop for each node, and returns the figures of the one that completes a majority.
fn run_together(raws: &[RawLoop], in_flight: usize, span: Duration) -> Result<Figures> {
    let mut all = thread::scope(|scope| {
        let spawn = |raw: &'_ RawLoop| raw.run(workload(in_flight), span);
        let threads: Vec<_> = raws.iter().map(|raw| scope.spawn(move || spawn(raw))).collect();
        let join =
            threads.into_iter().map(|thread| thread.join().ok().context("a loop panicked")?);
        join.collect::<Result<Vec<_>>>()
    })?;
    all.sort_by(|a, b| a.per_second.total_cmp(&b.per_second));
    Ok(all[NODES / 2])
}

/// Measures the highest load on a new cluster, for long enough to include the cost of its checkpoints.
pub(crate) fn over_checkpoints(dir: &Path, nodes: usize) -> Result<()> {
    let in_flight = if is_full_run() { 4_096 } else { 64 };
    let mut cluster = start(nodes, dir, options().segment_bytes)?;
    cluster.settle();
    let Figures { per_second, p50_us, p99_us, cpu_us, appends, .. } =
        cluster.run_over_checkpoints(in_flight)?;
    report_line(&format!(
        "{per_second:.0} entries/s, p50 {:.2} ms, p99 {:.2} ms, {cpu_us:.2} us of CPU time per entry, \
         {CHECKPOINTS} checkpoints in {appends} entries",
        p50_us / 1e3,
        p99_us / 1e3,
    ));
    Ok(())
}

/// Compares the p99 of one proposer in a new cluster, which is filling its spare segments, with that in an older one.
pub(crate) fn while_filling(dir: &Path) -> Result<()> {
    let segment_bytes = options().segment_bytes;
    let mut settled = start(NODES, dir, segment_bytes)?;
    let rounds = interleave(ROUNDS, 2, |system| {
        settled.settle();
        if system == 1 {
            return settled.run(At::Leader, Load::in_flight(1), span());
        }
        // Larger segments make the filling last for the whole measurement.
        let large = 16 * segment_bytes;
        let mut filling = start(NODES, dir, large)?;
        let figures = filling.run(At::Leader, Load::in_flight(1), span())?;
        let is_filled = filling.bytes()? > 2 * large * NODES as u64;
        ensure!(!is_filled || !is_full_run(), "this disk fills segments too fast to measure it");
        Ok(figures)
    })?;
    let [with, without] = [0, 1].map(|at| median_of(&rounds[at], |it| it.p99_us) / 1e3);
    let ratio = median_ratio(&rounds[0], &rounds[1], |it| it.p99_us);
    report_target(
        "p99, filling / not",
        ratio,
        AtMost(3.0),
        &format!("{with:.2} and {without:.2} ms"),
    );
    Ok(())
}

/// Compares the CPU time per entry when all nodes propose with that when only the leader does.
pub(crate) fn forwarding(dir: &Path) -> Result<()> {
    let mut cluster = start(NODES, dir, options().segment_bytes)?;
    let rounds = interleave(5, 2, |system| {
        cluster.settle();
        let (at, in_flight) = [(At::AllNodes, 513 / NODES), (At::Leader, 513)][system];
        cluster.run(at, Load::in_flight(in_flight), span())
    })?;
    let [all, leader] = [0, 1].map(|at| median_of(&rounds[at], |it| it.cpu_us));
    let ratio = median_ratio(&rounds[0], &rounds[1], |it| it.cpu_us);
    report_target(
        "CPU, all nodes / leader",
        ratio,
        AtMost(1.3),
        &format!("{all:.1} and {leader:.1} us"),
    );
    Ok(())
}
