//! Client-visible downtime during failover, with real processes and default settings.
//!
//! - kill -9 of the leader of 3 and of 5 nodes: the time until a message sent at that instant is acknowledged, for
//!   a client of every node including the killed one;
//! - SIGTERM to the leader under continuous load: each client's longest gap;
//! - every pair of five nodes killed simultaneously.

use anyhow::Result;
use benches::{Threshold, millis, percentile, report_line, report_target};
use harness::failover::{FailoverTest, Wait};

use crate::kit::{build::Build, parts::Parts};

const KILLS: usize = 100;
const STOPS: usize = 30;
const TIMES_EACH_PAIR: usize = 10;

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
pub(crate) enum Part {
    Leader,
    Stop,
    Pairs,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Parts<Part>) -> Result<()> {
    report_line(&format!(
        "{:<26} {:>10}      {:<8} {:<7}",
        "milliseconds", "measured", "target", ""
    ));
    if args.includes(Part::Leader) {
        for nodes in [3, 5] {
            leaders(build, nodes, args.repetitions(KILLS)).await;
        }
    }
    if args.includes(Part::Stop) {
        for nodes in [3, 5] {
            stops(build, nodes, args.repetitions(STOPS)).await;
        }
    }
    if args.includes(Part::Pairs) {
        pairs(build, args.repetitions(TIMES_EACH_PAIR)).await;
    }
    Ok(())
}

/// Client wait times, split by whether the client's node failed.
#[derive(Default)]
struct Waits {
    hit: Vec<f64>,
    spared: Vec<f64>,
}

impl Waits {
    fn add(&mut self, failed_nodes: &[u64], waits: Vec<Wait>) {
        for Wait { node, span } in waits {
            let of = if failed_nodes.contains(&node) { &mut self.hit } else { &mut self.spared };
            of.push(millis(span));
        }
    }

    fn all(&self) -> Vec<f64> {
        self.hit.iter().chain(&self.spared).copied().collect()
    }

    /// Prints the percentile over all clients, followed by the breakdown.
    fn report_line(&self, name: &str, per_mille: usize, target: f64) {
        let of = |waits: &[f64]| percentile(waits, per_mille);
        let more = format!(
            "clients of the node(s) that failed {:.0}, of the others {:.0}",
            of(&self.hit),
            of(&self.spared)
        );
        report_target(name, of(&self.all()), Threshold::AtMost(target), &more);
    }
}

async fn leaders(build: &Build, nodes: usize, kills: usize) {
    let mut test = FailoverTest::start(build.programs, nodes).await;
    let mut waits = Waits::default();
    for _ in 0..kills {
        let leader = test.leader().await;
        waits.add(&[leader], test.kill(&[leader]).await);
        test.restart_nodes(&[leader]).await;
    }
    waits.report_line(&format!("kill -9 of {nodes}, p50"), 500, 250.0);
    waits.report_line(&format!("kill -9 of {nodes}, p99"), 990, 500.0);
    let messages = test.check().await;
    report_line(&format!(
        "  {kills} kills; worst {:.0} ms; {messages} messages, 0 lost, 0 duplicated",
        percentile(&waits.all(), 1_000)
    ));
}

async fn stops(build: &Build, nodes: usize, stops: usize) {
    let mut test = FailoverTest::start(build.programs, nodes).await;
    let mut waits = Waits::default();
    for _ in 0..stops {
        let (leader, gaps) = test.stop_leader().await;
        waits.add(&[leader], gaps);
        test.restart_nodes(&[leader]).await;
    }
    waits.report_line(&format!("SIGTERM of {nodes}, worst gap"), 1_000, 100.0);
    let messages = test.check().await;
    report_line(&format!(
        "  {stops} stops; median gap {:.0} ms; {messages} messages, 0 failed, 0 lost, 0 duplicated",
        percentile(&waits.all(), 500)
    ));
}

async fn pairs(build: &Build, times: usize) {
    let mut test = FailoverTest::start(build.programs, 5).await;
    let mut waits = Waits::default();
    for _ in 0..times {
        for first in 1..=5 {
            for second in first + 1..=5 {
                waits.add(&[first, second], test.kill(&[first, second]).await);
                test.restart_nodes(&[first, second]).await;
            }
        }
    }
    waits.report_line("pairs of 5, worst", 1_000, 1_000.0);
    let messages = test.check().await;
    report_line(&format!(
        "  10 pairs, {times} times each; median {:.0} ms; {messages} messages, 0 lost, 0 duplicated",
        percentile(&waits.all(), 500)
    ));
}
