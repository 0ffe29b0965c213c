//! Compares the replicated log with raft-rs over raft-engine. Both sync on a majority, but only ours encrypts.

use std::path::Path;

use anyhow::Result;
use benches::{
    Threshold::AtLeast,
    filled_log::options,
    interleave, median_of, median_ratio,
    replicated::{At, IN_FLIGHT, span, start},
    report_target,
};

use crate::{
    raft_rs::{self, Syncs},
    report_figures, report_heading,
};

const ROUNDS: usize = 5;
/// The target for each number of proposals in flight.
const TARGETS: [f64; 4] = [1.0, 1.1, 1.0, 0.9];

pub fn compare(dir: &Path, is_selected: impl Fn(&str) -> bool) -> Result<()> {
    let name = |in_flight: usize| format!("replicated, {in_flight} in flight");
    let cases = IN_FLIGHT.into_iter().zip(TARGETS);
    let cases: Vec<_> = cases.filter(|(in_flight, _)| is_selected(&name(*in_flight))).collect();
    if cases.is_empty() {
        return Ok(());
    }
    let mut systems = [
        ("ours", start(dir, options().segment_bytes)?),
        ("raft-rs, inline syncs", raft_rs::start(dir, Syncs::Inline)?),
        ("raft-rs, a thread for syncs", raft_rs::start(dir, Syncs::OnThread)?),
    ];
    systems.iter().for_each(|(_, cluster)| cluster.settle());
    for (in_flight, target) in cases {
        let figures = interleave(ROUNDS, systems.len(), |at| {
            let figures = systems[at].1.propose(At::Leader, in_flight, span());
            systems[at].1.settle();
            figures
        })?;
        report_heading(&name(in_flight));
        for ((name, _), rounds) in systems.iter().zip(&figures) {
            report_figures(name, rounds);
        }
        let rate = |at: usize| median_of(&figures[at], |it| it.per_second);
        let faster = if rate(1) > rate(2) { 1 } else { 2 };
        let ratio = median_ratio(&figures[0], &figures[faster], |it| it.per_second);
        report_target("ours / the faster raft-rs", ratio, AtLeast(target), "");
    }
    Ok(())
}
