//! Random histories in which nodes join, leave and have their disks replaced.

use std::assert_matches;

use election::{Micros, NodeId, VoterId};
use replication::{Change, ClusterConfig, Halt, Member, Outcome, Role};
use wal::EntryKind;

use super::{
    cluster::{Cluster, NetworkFaults},
    cluster_membership::{member, millis, numbers},
    random_histories::{apply_event, faults},
};

/// The highest node id in use.
const NUMBERS: u64 = 6;

/// Requests a change from the leader, and returns whether it committed.
fn request_change(cluster: &mut Cluster, change: Change) -> bool {
    let Some(leader) = cluster.leader() else { return false };
    let id = cluster.reconfigure(leader, change);
    cluster.run_for(millis(60));
    matches!(cluster.outcomes.get(&id), Some(Outcome::Committed(_)))
}

/// Adds a node, giving it an empty disk if its id is free.
fn join(cluster: &mut Cluster, number: u64) {
    let node = NodeId(number);
    match cluster.nodes.get(&node).map(|node| node.halt.is_some()) {
        None => cluster.add_machine(number),
        Some(true) => cluster.new_disk(number),
        Some(false) => {}
    }
    if !cluster.is_alive(node) {
        cluster.start(node);
    }
    request_change(cluster, Change::Add(member(number)));
}

/// Replaces a node's disk once the change commits. Sometimes the old disk briefly comes back.
fn replace(cluster: &mut Cluster, number: u64) {
    let node = NodeId(number);
    let Some(old) = cluster.nodes.get(&node).map(|node| node.id) else { return };
    if !request_change(cluster, Change::Replace(node, Some(old.store))) {
        return;
    }
    // If the node id was already free, this same store may have been assigned to it.
    if cluster.config().member(node).is_some_and(|member| member.store == Some(old.store)) {
        return;
    }
    cluster.new_disk(number);
    let new = cluster.nodes[&node].id;
    cluster.start(node);
    if cluster.random.up_to(1) == 0 {
        let pause = cluster.random.up_to(600_000);
        cluster.run_for(Micros(pause));
        cluster.swap(old);
        cluster.run_for(millis(400));
        cluster.swap(new);
    }
}

fn incarnation(seed: u64) {
    let mut cluster = Cluster::new([3, 1, 5, 4][seed as usize % 4], seed);
    cluster.timing.promote_after = millis(200);
    cluster.start_all();
    cluster.run_for(millis(1_000));
    cluster.faults = faults(seed / 4);
    let mut proposals = 0;
    for _ in 0..80 {
        let number = cluster.random.up_to(NUMBERS - 1) + 1;
        match cluster.random.up_to(9) {
            0 => join(&mut cluster, number),
            1 => {
                request_change(&mut cluster, Change::Remove(NodeId(number)));
            }
            2 => replace(&mut cluster, number),
            _ => {
                let there = cluster.nodes.len() as u64;
                if cluster.nodes.keys().all(|node| node.0 <= there) {
                    apply_event(&mut cluster, there, &mut proposals);
                }
            }
        }
        let pause = if cluster.random.up_to(3) == 0 { 400_000 } else { 20_000 };
        let pause = cluster.random.up_to(pause);
        cluster.run_for(Micros(pause));
    }
    heal(&mut cluster, seed);
}

fn history_text(cluster: &Cluster, seed: u64) -> String {
    format!("seed {seed}:\n{}", cluster.journal.join("\n"))
}

/// The stores that each committed configuration names.
fn named(cluster: &Cluster) -> Vec<Vec<VoterId>> {
    let configs = cluster.committed.iter().filter(|entry| entry.kind == EntryKind::Config);
    let named = configs.map(|entry| {
        let config = ClusterConfig::decode(&entry.payload).unwrap();
        let members = config.voters.into_iter().chain(config.learners);
        let named = |member: Member| Some(VoterId { node: member.node, store: member.store? });
        members.filter_map(named).collect()
    });
    named.collect()
}

/// Restarts every remaining member, and checks that the cluster serves and agrees.
fn heal(cluster: &mut Cluster, seed: u64) {
    cluster.faults = NetworkFaults { drop_percent: 0, repeat_percent: 0, ..cluster.faults };
    // Use the store that the last configuration names, even if the test had replaced it.
    for named in named(cluster).pop().unwrap_or_default() {
        if cluster.nodes[&named.node].id != named {
            cluster.swap(named);
        }
    }
    cluster.heal();
    for node in cluster.nodes.keys().copied().collect::<Vec<_>>() {
        if !cluster.is_alive(node) && cluster.nodes[&node].halt.is_none() {
            cluster.start(node);
        }
    }
    cluster.run_for(millis(6_000));
    let leader = cluster.leader();
    let leader = leader.unwrap_or_else(|| panic!("no leader, {}", history_text(cluster, seed)));
    let last = cluster.propose(leader, "last");
    cluster.run_for(millis(500));
    assert_matches!(cluster.outcomes[&last], Outcome::Committed(_), "seed {seed}");
    let config = cluster.config();
    for (node, this) in &cluster.nodes {
        let is_named =
            config.member(*node).is_some_and(|member| member.store == Some(this.id.store));
        match &this.halt {
            None if is_named => {
                let equal = this.disk.view() == cluster.committed;
                assert!(equal, "{node} is behind, {}", history_text(cluster, seed));
            }
            // A store that no committed configuration ever named waits to be added.
            None => assert!(
                this.disk.view().is_empty() || !named(cluster).concat().contains(&this.id),
                "{node} was removed but keeps running, {}",
                history_text(cluster, seed)
            ),
            Some(Halt::Removed) => {
                assert!(!is_named, "seed {seed}: {node} wrongly halted");
            }
            // This store started before its node id was free. It would be accepted after a restart.
            Some(Halt::BoundElsewhere { bound, .. }) => assert_ne!(*bound, this.id.store),
            Some(halt) => panic!("seed {seed}: {node} {halt:?}"),
        }
    }
    let voters = config.voters.iter().all(|member| {
        let status = cluster.status(member.node.0);
        matches!(status.role, Role::Leader | Role::Follower)
    });
    assert!(voters, "seed {seed}: {:?}", numbers(&config.voters));
}

#[test]
fn random_changes_of_membership_keep_one_history() {
    // For more seeds: `LIVES=20000 cargo test -p replication-tests random_changes`.
    let seeds = std::env::var("LIVES").map_or(150, |seeds| seeds.parse().unwrap());
    // The extra seeds are regression tests. A joiner's binding was mistaken for a genesis binding. Removed nodes
    // were never notified: a joiner that its log did not name yet, and an offline learner. A leader promoted a
    // learner before its first commit. A removal notice was lost. An overwritten entry at a later index named a
    // node.
    for seed in (0..seeds).chain([278, 281, 510, 603, 740, 5870]) {
        incarnation(seed);
    }
}
