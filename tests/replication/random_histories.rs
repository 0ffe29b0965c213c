//! Random histories: message loss, duplication, reordering, partitions, and crashes that lose unsynced writes.

use std::assert_matches;

use election::{Index, Micros, NodeId};
use replication::Input;

use super::cluster::{Cluster, NetworkFaults};

/// The fault-free case: elect, propose at every node, and agree.
#[test]
fn fault_free_cluster_commits_and_agrees() {
    for count in [1, 2, 3, 5] {
        let mut cluster = Cluster::settled(count, 7);
        for node in 1..=count {
            cluster.propose(NodeId(node), &format!("from {node}"));
            cluster.read(NodeId(node));
        }
        cluster.run_for(Micros::from_millis(200));
        cluster.check_settled();
        assert_eq!(cluster.outcomes.len() as u64, count);
        assert!(cluster.reads.values().all(Option::is_some));
    }
}

pub(super) fn faults(seed: u64) -> NetworkFaults {
    NetworkFaults {
        delay_min: Micros(200),
        delay_max: Micros(if seed.is_multiple_of(3) { 40_000 } else { 1_500 }),
        drop_percent: [0, 2, 10, 25][seed as usize % 4],
        repeat_percent: [0, 5][seed as usize % 2],
    }
}

pub(super) fn random_history(seed: u64, faults: NetworkFaults, purges: bool) {
    let count = [3, 5, 2, 3, 3, 1][seed as usize / 4 % 6];
    let mut cluster = Cluster::new(count, seed);
    cluster.faults = faults;
    cluster.busy_percent = [0, 30, 90][seed as usize / 7 % 3];
    if seed % 5 < 2 {
        // Almost everything comes from disk, two entries at a time.
        cluster.limits.tail_bytes_max = 100;
        cluster.limits.append_entries_max = 2;
        cluster.limits.inflight_appends_max = 2;
    }
    for node in cluster.nodes.values_mut() {
        node.fsync = Micros([1_000, 1_000, 5_000, 20_000][seed as usize / 16 % 4]);
    }
    cluster.start_all();
    let mut proposals = 0;
    for _ in 0..120 {
        apply_event(&mut cluster, count, &mut proposals);
        if purges {
            purge_one(&mut cluster, count);
        }
        let pause = if cluster.random.up_to(3) == 0 { 400_000 } else { 20_000 };
        let pause = cluster.random.up_to(pause);
        cluster.run_for(Micros(pause));
    }
    cluster.faults = NetworkFaults { drop_percent: 0, repeat_percent: 0, ..cluster.faults };
    cluster.busy_percent = 0;
    cluster.heal();
    for node in 1..=count {
        if !cluster.is_alive(NodeId(node)) {
            cluster.start(NodeId(node));
        }
        // Flush the deferred inputs.
        cluster.input(NodeId(node), Input::Wake);
    }
    cluster.run_for(Micros::from_millis(2_000));
    let leader = cluster.leader().unwrap_or_else(|| panic!("seed {seed}: no leader"));
    let last = cluster.propose(leader, "last");
    cluster.run_for(Micros::from_millis(500));
    assert_matches!(cluster.outcomes[&last], replication::Outcome::Committed(_));
    cluster.check_settled();
}

/// Injects one random event.
pub(super) fn apply_event(cluster: &mut Cluster, count: u64, proposals: &mut u64) {
    let node = NodeId(cluster.random.up_to(count - 1) + 1);
    let peer = NodeId(cluster.random.up_to(count - 1) + 1);
    match cluster.random.up_to(19) {
        0 if cluster.is_alive(node) => cluster.kill(node, false),
        1 if cluster.is_alive(node) => cluster.kill(node, true),
        0..=5 if !cluster.is_alive(node) => cluster.start(node),
        2 if peer != node => cluster.set_link(node, peer, false, true),
        3 if peer != node => {
            cluster.cut.insert((node, peer));
        }
        4 => cluster.heal(),
        5 => {
            // Power fails on all nodes at once.
            for node in 1..=count {
                cluster.kill(NodeId(node), false);
            }
            for node in 1..=count {
                cluster.start(NodeId(node));
            }
        }
        6..=8 => strand_leader(cluster, proposals),
        11 if cluster.is_alive(node) => {
            cluster.input(node, Input::Shutdown);
            let pause = cluster.random.up_to(200_000);
            cluster.run_for(Micros(pause));
            cluster.kill(node, true);
        }
        12 if cluster.is_alive(node) => {
            cluster.nodes.get_mut(&node).unwrap().stalled = true;
            let pause = cluster.random.up_to(1_500_000);
            cluster.run_for(Micros(pause));
            cluster.unstall(node);
        }
        9 | 10 if cluster.is_alive(node) => {
            cluster.read(node);
        }
        _ => {
            *proposals += 1;
            cluster.propose(node, &format!("{proposals}"));
        }
    }
}

/// Purges a random committed prefix on a random node.
fn purge_one(cluster: &mut Cluster, count: u64) {
    let number = NodeId(cluster.random.up_to(count - 1) + 1);
    let node = &cluster.nodes[&number];
    let index = Index(cluster.random.up_to(node.commit.min(node.disk.settled()).0));
    if cluster.is_alive(number) && index > cluster.nodes[&number].disk.base {
        cluster.purge(number, index);
    }
}

/// An isolated leader appends entries that no other node has, and usually dies. This produces Raft's figure 8:
/// entries of several terms at one index.
fn strand_leader(cluster: &mut Cluster, proposals: &mut u64) {
    let Some(leader) = cluster.leader() else { return };
    cluster.isolate(leader);
    *proposals += 1;
    cluster.propose(leader, &format!("{proposals}"));
    cluster.run_for(Micros(5_000));
    if cluster.random.up_to(3) > 0 {
        cluster.kill(leader, false);
    }
    for peer in cluster.peers_of(leader) {
        cluster.set_link(leader, peer, true, cluster.is_alive(leader));
    }
}

#[test]
fn random_histories_never_diverge() {
    // For more seeds: `LIVES=20000 cargo test -p replication-tests random_histories`.
    let seeds = std::env::var("LIVES").map_or(200, |seeds| seeds.parse().unwrap());
    for seed in 0..seeds {
        random_history(seed, faults(seed), false);
    }
}
