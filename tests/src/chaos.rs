//! Chaos testing with real processes and live clients: `cargo chaos`.
//!
//! A seed determines the plan, though timing varies between runs. Each kind of fault is injected once, then random
//! faults until time is up. After every round, the cluster must recover by itself. At the end, all acknowledged
//! results are compared with every node's history.

mod call_log;
mod clients;
mod cluster;
mod counters;
mod fence;
pub(crate) mod network;
mod node_failures;
mod plan;
mod stalls;

use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

pub use self::{
    call_log::Anomalies,
    fence::{fence_node, install_fence},
    network::enter,
    plan::Kind,
};
use self::{
    cluster::{ChaosCluster, CheckResult},
    network::Network,
    plan::{Fault, Plan, Round},
};
use crate::{
    cluster::{Cluster, Programs, eventually},
    delivery::full_history,
    relay::Conditions,
    strace,
};

/// A callback that receives progress lines.
pub type ProgressFn = fn(&str);

/// A round that takes longer than this is considered hung.
const ROUND_MAX: Duration = Duration::from_secs(180);

/// The run stops after this many failed rounds.
const VIOLATIONS_MAX: usize = 5;

/// Parameters of a chaos run.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The node binary.
    pub programs: Programs,
    /// The test tool, which the nodes run as their fence command.
    pub tool: Programs,
    /// Duration of fault injection.
    pub time: Duration,
    /// Number of nodes.
    pub nodes: u64,
    /// The seed of the plan.
    pub seed: u64,
    /// The conditions of a relay between the nodes.
    pub links: Option<Conditions>,
    /// Receives the progress lines.
    pub progress: ProgressFn,
}

/// Results of a chaos run.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// Messages acknowledged.
    pub acknowledged: u64,
    /// Differences between the history and the acknowledgements.
    pub anomalies: Anomalies,
    /// The longest wait for an acknowledgement after a failure that the cluster status reported as tolerated.
    pub longest_wait: Duration,
    /// Descriptions of violated guarantees.
    pub violations: Vec<String>,
    /// Faults that were never injected.
    pub missing: Vec<&'static str>,
}

/// Runs a plan.
///
/// # Panics
/// When a node misbehaves. The cluster's files are then kept.
pub async fn run(options: Options) -> Outcome {
    let Options { time, nodes, seed, links, progress, .. } = options;
    let mut plan = Plan::new(seed, nodes, &available_fault_kinds(links.is_some()));
    let first: Vec<String> = plan.first().iter().map(ToString::to_string).collect();
    progress(&format!(
        "{}\nplan: {}; then random faults",
        plan.failure_detection(),
        first.join("; ")
    ));
    let mut chaos = ChaosCluster::start(options, plan.failure_detection()).await;
    chaos.report(format_args!("{nodes} nodes serve from {}", chaos.cluster.dir().display()));
    let mut clients = chaos.start_clients();
    let (began, mut rounds) = (Instant::now(), 0);
    let mut violations = Vec::new();
    while rounds < first.len() || began.elapsed() < time {
        rounds += 1;
        let round = plan.next().expect("a plan never ends");
        chaos.report(format_args!("{rounds}: {round}"));
        let result = timeout(ROUND_MAX, Box::pin(run_round(&mut chaos, round))).await;
        if let Err(violation) = result.unwrap_or_else(|_| Err("the round hangs".to_owned())) {
            chaos.report(format_args!("VIOLATION: {violation}"));
            violations.push(violation);
            if violations.len() >= VIOLATIONS_MAX || heal(&mut chaos).await.is_err() {
                break;
            }
        }
    }
    clients.stop_sending().await;
    chaos.report(format_args!("{:?} files were uploaded and read back", clients.uploads));
    verify(chaos, violations).await
}

/// Returns the kinds of fault that this machine can inject.
fn available_fault_kinds(has_relay: bool) -> Vec<Kind> {
    let (can_fake_clocks, can_trace, has_network) = (
        Cluster::clock_library().is_ok(),
        strace::prerequisites().is_ok(),
        has_relay || Network::is_available(),
    );
    let mut kinds = Kind::ALL.to_vec();
    kinds.retain(|kind| match kind {
        Kind::Kill | Kind::Restart | Kind::Pause | Kind::Wipe => true,
        Kind::Partition | Kind::Loss => has_network,
        Kind::FailedSync | Kind::SlowSync => can_trace,
        Kind::Clock => can_fake_clocks,
    });
    kinds
}

/// Undoes all faults after an aborted round.
async fn heal(chaos: &mut ChaosCluster) -> CheckResult {
    for node in chaos.cluster.ids() {
        chaos.restore(node).await;
    }
    chaos.wait_for_recovery().await
}

async fn run_round(chaos: &mut ChaosCluster, round: Round) -> CheckResult {
    let faults = match round {
        Round::Shrink(shrink) => return chaos.shrink(shrink).await,
        Round::Faults(faults) => faults,
    };
    let ranks = chaos.ranks().await;
    let node_of = |fault: &Fault| ranks[usize::try_from(fault.rank).expect("a few nodes")];
    let targets: Vec<(Fault, u64)> = faults.iter().map(|fault| (*fault, node_of(fault))).collect();
    let (kills, others): (Vec<_>, Vec<_>) =
        targets.iter().copied().partition(|(fault, _)| fault.kind == Kind::Kill);
    let failed_nodes: Vec<u64> = kills.iter().map(|(_, node)| *node).collect();
    let disturbed: Vec<u64> = others.iter().map(|(_, node)| *node).collect();
    for (fault, node) in others {
        chaos.inject(fault, node).await?;
    }
    if !failed_nodes.is_empty() {
        if !disturbed.is_empty() {
            sleep(chaos.settle_time()).await;
        }
        chaos.kill_and_measure(&failed_nodes, &disturbed, false).await?;
    }
    chaos.counters.double_faults += u64::from(faults.len() > 1);
    sleep(faults.iter().map(|fault| fault.duration).max().unwrap_or_default()).await;
    for (_, node) in targets {
        chaos.restore(node).await;
    }
    chaos.wait_for_recovery().await
}

/// Compares the clients' results with every node's history.
async fn verify(mut chaos: ChaosCluster, mut violations: Vec<String>) -> Outcome {
    let mut anomalies = Anomalies::default();
    if heal(&mut chaos).await.is_ok() {
        chaos.cluster.converged(&chaos.owner).await;
        chaos.report("all nodes hold the same state");
        for node in chaos.cluster.ids() {
            let reader = chaos.cluster.client_with(&[node], chaos.owner.token());
            let history = full_history(&reader, &chaos.general).await;
            anomalies = anomalies.and(chaos.call_log.compare(&history));
            let count = history.len() as u64;
            eventually("subscribers receive every message", async || {
                chaos.call_log.all_received(count)
            })
            .await;
        }
    }
    violations.extend(chaos.call_log.check());
    if !anomalies.is_empty() {
        violations.push(format!("the history does not match the acknowledgements: {anomalies:?}"));
    }
    if !violations.is_empty() {
        chaos.cluster.keep_files();
        chaos.report(format_args!("kept: {}", chaos.cluster.dir().display()));
    }
    for line in chaos.counters.table() {
        (chaos.progress)(&line);
    }
    (chaos.progress)(&format!(
        "{} sends acknowledged, {} reads; longest outage {} ms",
        chaos.call_log.acknowledged(),
        chaos.call_log.reads(),
        chaos.call_log.longest_gap().as_millis()
    ));
    Outcome {
        acknowledged: chaos.call_log.acknowledged(),
        anomalies,
        longest_wait: chaos.counters.longest_wait(),
        violations,
        missing: chaos.counters.missing(),
    }
}
