//! The cost of a pipelined message across three nodes, in counters. They depend on the size of batches, and so on
//! scheduling: run this on an idle machine.
//!
//! Only the tests' build of the node counts its allocations: `--node target/debug/test_tool`.

use std::{fs, io, os::unix::net::UnixStream};

use anyhow::{Context as _, Result, ensure};
use benches::{Threshold::AtMost, is_full_run, report_target};
use harness::{
    cluster::{ALLOCATIONS_FILE, Cluster},
    workload::{general, set_up_channel},
};
use holdfast_client::Client;
use tokio::sync::mpsc;

use crate::kit::build::Build;

/// Heartbeats and reports add to a slow round, so the cheapest round counts.
const ROUNDS: usize = 4;

/// The nodes' cumulative resource usage.
#[derive(Default)]
struct Usage {
    /// Heap allocations.
    allocations: u64,
    /// Voluntary context switches.
    context_switches: u64,
    /// Read and write syscalls.
    syscalls: u64,
}

impl Usage {
    fn by(cluster: &Cluster) -> Result<Self> {
        let mut used = Self::default();
        for id in cluster.ids() {
            if let Ok(counter) = UnixStream::connect(cluster.node_dir(id).join(ALLOCATIONS_FILE)) {
                used.allocations += io::read_to_string(counter)?.parse::<u64>()?;
            }
            let process = format!("/proc/{}", cluster.pid(id));
            for task in fs::read_dir(format!("{process}/task"))? {
                // A thread may exit after it was listed.
                if let Ok(status) = fs::read_to_string(task?.path().join("status")) {
                    used.context_switches += number(&status, "voluntary_ctxt_switches:")?;
                }
            }
            let syscalls = fs::read_to_string(format!("{process}/io"))?;
            used.syscalls += number(&syscalls, "syscr:")? + number(&syscalls, "syscw:")?;
        }
        Ok(used)
    }
}

/// Parses the number on the line that starts with `name`.
fn number(text: &str, name: &str) -> Result<u64> {
    let found = text.lines().find_map(|line| line.strip_prefix(name));
    Ok(found.with_context(|| format!("/proc has no {name}"))?.trim().parse()?)
}

async fn send_messages(client: &Client, count: u64) -> Result<()> {
    let (lines, rest) = mpsc::channel(64);
    let producing = async move {
        for number in 0..count {
            lines.send(format!("message {number} of many")).await?;
        }
        Ok(())
    };
    let to = general();
    let (summary, produced) = tokio::join!(client.stream_send(&to, rest, |_| {}), producing);
    ensure!(summary.acknowledged == count, "{summary:?}");
    produced
}

#[tokio::main]
pub(crate) async fn run(build: &Build) -> Result<()> {
    let messages = if is_full_run() { 2_000 } else { 20 };
    let mut cluster = Cluster::init(build.programs, 3);
    for id in cluster.ids() {
        fs::write(cluster.node_dir(id).join(ALLOCATIONS_FILE), "")?;
    }
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    let mut usage = vec![Usage::by(&cluster)?];
    for _ in 0..ROUNDS {
        send_messages(&owner, messages).await?;
        usage.push(Usage::by(&cluster)?);
    }
    let report = |name, counter: fn(&Usage) -> u64, budget| {
        // A thread that exits takes its context switches with it.
        let rounds =
            usage.windows(2).filter_map(|pair| counter(&pair[1]).checked_sub(counter(&pair[0])));
        if let Some(cost) = rounds.filter(|cost| *cost > 0).min() {
            report_target(name, cost as f64 / messages as f64, AtMost(budget), "per message");
        }
    };
    report("allocations", |it| it.allocations, 70.0);
    report("context switches", |it| it.context_switches, 2.0);
    report("reads and writes", |it| it.syscalls, 1.0);
    Ok(())
}
