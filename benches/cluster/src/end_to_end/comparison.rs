//! Runs the same workload on etcd, NATS and Holdfast, interleaved.
//!
//! Each system has three processes on loopback and one disk, and the same number of equally cheap clients with the
//! same message. etcd syncs on a majority before responding. NATS `JetStream` runs twice: with its default of no
//! syncs, and with a sync for every write. A program that is not on the `PATH` is unpacked from Debian's package. An
//! unavailable system is reported and skipped.

use std::time::Duration;

use anyhow::Result;
use benches::{Threshold, median, report_line, report_target};

use super::{Load, Row, TABLE_HEADER, baseline, holdfast::Holdfast, nats::Nats, print_row};
use crate::kit::etcd::Etcd;

/// Target throughput of pipelined sends, relative to NATS without syncs.
const PIPELINED_TARGET: f64 = 1.25;

/// A system under test.
pub(super) trait System {
    fn name(&self) -> &'static str;
    /// Measures a load. Its first client connects to the leader.
    fn row(&self, load: Load, span: Duration) -> Result<Row>;
}

impl System for Holdfast {
    fn name(&self) -> &'static str {
        "Holdfast"
    }

    fn row(&self, load: Load, span: Duration) -> Result<Row> {
        self.row(0..load.clients, load.in_flight, span)
    }
}

/// Measures every available system and prints the comparison table.
pub(super) fn compare(ours: Holdfast, loads: &[Load], span: Duration, rounds: usize) -> Result<()> {
    let mut systems: Vec<Box<dyn System>> = vec![Box::new(ours)];
    match Etcd::start(None) {
        Ok(etcd) => systems.push(Box::new(etcd)),
        Err(error) => report_line(&format!("skipping etcd: {error:#}")),
    }
    for (name, is_synced) in [("NATS", false), ("synced NATS", true)] {
        match Nats::start(is_synced) {
            Ok(nats) => systems.push(Box::new(nats)),
            Err(error) => report_line(&format!("skipping {name}: {error:#}")),
        }
    }
    report_line(TABLE_HEADER);
    for &load in loads {
        let mut rows: Vec<Vec<Row>> = vec![Vec::new(); systems.len()];
        let mut floors = Vec::new();
        for round in 0..rounds {
            if load.clients == 1 {
                floors.push(baseline::floor_ms()?);
            }
            // Rotate the order between rounds.
            for turn in 0..systems.len() {
                let at = (turn + round) % systems.len();
                let name = format!("{load}, {}", systems[at].name());
                rows[at].push(print_row(&name, systems[at].row(load, span)?));
            }
        }
        if load.clients == 1 {
            let ratios: Vec<f64> =
                rows[0].iter().zip(floors).map(|(ours, floor)| ours.p50 / floor).collect();
            report_line(&format!("  1: p50 / floor {:>20.2}", median(&ratios)));
        }
        for (peer, peer_rows) in systems.iter().zip(&rows).skip(1) {
            let ratios: Vec<f64> =
                rows[0].iter().zip(peer_rows).map(|(ours, peer)| ours.per_s / peer.per_s).collect();
            let name = format!("  {load}: {} / {}", systems[0].name(), peer.name());
            let ratio = median(&ratios);
            if load.in_flight > 1 && peer.name() == "NATS" {
                report_target(&name, ratio, Threshold::AtLeast(PIPELINED_TARGET), "");
            } else {
                report_line(&format!("{name:<26} {ratio:>10.2}"));
            }
        }
    }
    Ok(())
}
