//! The cost of a message across three nodes, in hardware-independent counters.

use std::fs;

use chatctl::{Client, Target};
use tests::cluster::Cluster;
use tokio::sync::mpsc;

use crate::gateway::{self, LineClient};

/// The number of messages measured in one round.
const MESSAGES: u64 = 2_000;
/// Heartbeats and reports add to a round that a busy machine slows down, so the cheapest round counts.
const ROUNDS: usize = 4;

/// The nodes' cumulative resource usage.
#[derive(Debug)]
struct Usage {
    /// Heap allocations.
    allocations: u64,
    /// Voluntary context switches.
    context_switches: u64,
    /// Read and write syscalls.
    syscalls: u64,
}

impl Usage {
    async fn by(cluster: &Cluster) -> Self {
        let mut used = Self { allocations: 0, context_switches: 0, syscalls: 0 };
        for id in cluster.ids() {
            let allocated = LineClient::to(cluster, id).await.call(&["allocated"]).await;
            used.allocations += allocated.parse::<u64>().unwrap();
            let process = format!("/proc/{}", cluster.pid(id));
            for task in fs::read_dir(format!("{process}/task")).unwrap() {
                // A thread may exit after it was listed.
                let status = fs::read_to_string(task.unwrap().path().join("status"));
                used.context_switches +=
                    number(&status.unwrap_or_default(), "voluntary_ctxt_switches:");
            }
            let syscalls = fs::read_to_string(format!("{process}/io")).unwrap();
            used.syscalls += number(&syscalls, "syscr:") + number(&syscalls, "syscw:");
        }
        used
    }
}

/// Parses the number on the line that starts with `name`.
fn number(text: &str, name: &str) -> u64 {
    let found = text.lines().find_map(|line| line.strip_prefix(name));
    found.map_or(0, |number| number.trim().parse().unwrap())
}

async fn send_messages(client: &Client, to: &Target, count: u64) {
    let (lines, rest) = mpsc::channel(64);
    let sending = client.stream_send(to, rest, |_| {});
    let producing = async move {
        for number in 0..count {
            lines.send(format!("message {number} of many")).await.unwrap();
        }
    };
    let (summary, ()) = tokio::join!(sending, producing);
    assert_eq!(summary.acknowledged, count);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_stays_within_its_resource_budget() {
    let cluster = gateway::start().await;
    let owner = cluster.owner().await;
    owner.create_channel("general", false, None).await.unwrap();
    let to = "#general".parse().unwrap();
    let mut usage = vec![Usage::by(&cluster).await];
    for _ in 0..ROUNDS {
        send_messages(&owner, &to, MESSAGES).await;
        usage.push(Usage::by(&cluster).await);
    }
    assert!(usage[1].allocations > usage[0].allocations, "allocations are counted");
    let each = |counter: fn(&Usage) -> u64| {
        // A thread that exits takes its context switches with it.
        let rounds =
            usage.windows(2).filter_map(|pair| counter(&pair[1]).checked_sub(counter(&pair[0])));
        rounds.min().unwrap() as f64 / MESSAGES as f64
    };
    let costs = [
        ("allocations", each(|it| it.allocations), 70.0),
        ("context switches", each(|it| it.context_switches), 2.0),
        ("reads and writes", each(|it| it.syscalls), 1.0),
    ];
    for (what, cost, budget) in costs {
        println!("{what}: {cost:.1} of {budget}");
        assert!(cost <= budget, "{cost:.1} {what} per message exceed the budget of {budget}");
    }
}
