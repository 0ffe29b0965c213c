//! Runs the same workload on etcd, NATS and Holdfast, interleaved.
//!
//! Each system has three processes on loopback and one disk, and the same number of equally cheap clients with the
//! same message and one request in flight. etcd syncs on a majority before responding; NATS `JetStream` does not
//! sync. Both run from Debian's packages, unpacked but not installed. An unavailable system is reported and
//! skipped.

use std::time::Duration;

use anyhow::Result;
use benches::{Threshold, median, report_line, report_target};

use super::{Row, TABLE_HEADER, baseline, holdfast::Holdfast, nats::Nats, print_row};
use crate::kit::etcd::Etcd;

/// Target throughput relative to NATS, by number of clients.
const NATS_RATIO_TARGETS: [(usize, f64); 2] = [(64, 1.0), (512, 1.3)];

/// A system under test.
pub(super) trait System {
    fn name(&self) -> &'static str;
    /// Measures this many clients. The first connects to the leader.
    fn row(&self, clients: usize, span: Duration) -> Result<Row>;
}

impl System for Holdfast {
    fn name(&self) -> &'static str {
        "Holdfast"
    }

    fn row(&self, clients: usize, span: Duration) -> Result<Row> {
        self.row(0..clients, span)
    }
}

/// Measures every available system and prints the comparison table.
pub(super) fn compare(
    ours: Holdfast,
    counts: &[usize],
    span: Duration,
    rounds: usize,
) -> Result<()> {
    let mut systems: Vec<Box<dyn System>> = vec![Box::new(ours)];
    match Etcd::start(None) {
        Ok(etcd) => systems.push(Box::new(etcd)),
        Err(error) => report_line(&format!("skipping etcd: {error:#}")),
    }
    match Nats::start() {
        Ok(nats) => systems.push(Box::new(nats)),
        Err(error) => report_line(&format!("skipping NATS: {error:#}")),
    }
    report_line(TABLE_HEADER);
    for &count in counts {
        let mut rows: Vec<Vec<Row>> = vec![Vec::new(); systems.len()];
        let mut floors = Vec::new();
        for round in 0..rounds {
            if count == 1 {
                floors.push(baseline::floor_ms()?);
            }
            // Rotate the order between rounds.
            for turn in 0..systems.len() {
                let at = (turn + round) % systems.len();
                let name = format!("{count}, {}", systems[at].name());
                rows[at].push(print_row(&name, systems[at].row(count, span)?));
            }
        }
        if count == 1 {
            let ratios: Vec<f64> =
                rows[0].iter().zip(floors).map(|(ours, floor)| ours.p50 / floor).collect();
            report_line(&format!("  1: p50 / floor {:>20.2}", median(&ratios)));
        }
        for (peer, peer_rows) in systems.iter().zip(&rows).skip(1) {
            let ratios: Vec<f64> =
                rows[0].iter().zip(peer_rows).map(|(ours, peer)| ours.per_s / peer.per_s).collect();
            let name = format!("  {count}: {} / {}", systems[0].name(), peer.name());
            let ratio = median(&ratios);
            match NATS_RATIO_TARGETS.iter().find(|(of, _)| *of == count && peer.name() == "NATS") {
                Some((_, target)) => report_target(&name, ratio, Threshold::AtLeast(*target), ""),
                None => report_line(&format!("{name:<26} {ratio:>10.2}")),
            }
        }
    }
    Ok(())
}
