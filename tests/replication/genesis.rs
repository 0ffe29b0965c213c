//! The first start: binding stores to genesis voters.

use std::{assert_matches, collections::BTreeSet};

use election::{Micros, NodeId, StoreId, VoterId};
use replication::{Halt, Mode, Outcome};

use super::{cluster::Cluster, cluster_membership::millis};

#[test]
fn all_stores_are_bound_and_recorded() {
    for count in [1, 2, 3, 5] {
        let cluster = Cluster::settled(count, 3);
        for node in cluster.nodes.values() {
            let status = node.replica.as_ref().unwrap().status();
            assert!(status.bound);
            assert!(status.config.voters.iter().all(|member| member.store.is_some()));
            assert_eq!(status.config.predecessor.0, 0, "it follows the genesis");
            assert_eq!(node.disk.bindings.get(&node.id.node), Some(&node.id.store));
        }
    }
}

#[test]
fn three_nodes_elect_only_after_all_have_started() {
    // A majority of the two others is both.
    let mut cluster = Cluster::new(3, 1);
    cluster.start(NodeId(1));
    cluster.start(NodeId(2));
    cluster.run_for(millis(3_000));
    assert_eq!(cluster.leader(), None);
    assert!(cluster.nodes.values().all(|node| node.disk.hard_state.term.0 == 0));
    cluster.start(NodeId(3));
    cluster.run_for(millis(1_000));
    assert!(cluster.leader().is_some());
}

#[test]
fn four_of_five_can_start_and_the_fifth_is_bound_later() {
    let mut cluster = Cluster::new(5, 1);
    (1..=4).for_each(|node| cluster.start(NodeId(node)));
    cluster.run_for(millis(1_000));
    let leader = cluster.leader().expect("four of five elect");
    let id = cluster.propose(leader, "before the fifth");
    cluster.run_for(millis(100));
    assert_matches!(cluster.outcomes[&id], Outcome::Committed(_));
    let known = |cluster: &Cluster| {
        let voters = cluster.replica(leader).status().config.voters;
        voters.iter().filter(|member| member.store.is_some()).count()
    };
    assert_eq!(known(&cluster), 0, "store ids are recorded only when all are known");
    cluster.start(NodeId(5));
    cluster.run_for(millis(1_000));
    assert_eq!(cluster.leader(), Some(leader), "the leader is unchanged");
    assert_eq!(known(&cluster), 5);
    cluster.check_settled();
}

#[test]
fn wiped_disk_cannot_reuse_its_node_id() {
    // Traps 16 and 18: a disk that lost its term and vote is a different identity.
    for seed in 0..10 {
        let mut cluster = Cluster::settled(3, seed);
        let victim = NodeId(seed % 3 + 1);
        cluster.kill(victim, true);
        let node = cluster.nodes.get_mut(&victim).unwrap();
        let before = node.id.store;
        node.id = VoterId { node: victim, store: StoreId(before.0 + 0x100) };
        node.disk = super::disk::Disk::default();
        cluster.start(victim);
        cluster.run_for(millis(1_000));
        let halt = cluster.nodes[&victim].halt.clone();
        assert_matches!(halt, Some(Halt::BoundElsewhere { by, bound }) if by != victim && bound == before,
            "{halt:?}");
        assert!(cluster.leader().is_some(), "the other two continue");
    }
}

#[test]
fn at_most_one_copy_of_a_data_directory_ever_votes() {
    // Two directories claim node id 3, and each reaches some of the others first.
    for seed in 0..40 {
        let mut cluster = Cluster::new(5, seed);
        cluster.faults.delay_max = Micros(3_000);
        (1..=4).for_each(|node| {
            if node != 3 {
                cluster.start(NodeId(node));
            }
        });
        cluster.start(NodeId(3));
        cluster.run_for(Micros(seed * 100));
        // The first copy dies at a varying moment. The second has another store id.
        cluster.kill(NodeId(3), true);
        let bound_before = cluster.nodes[&NodeId(3)].disk.bindings.contains_key(&NodeId(3));
        let node = cluster.nodes.get_mut(&NodeId(3)).unwrap();
        let copy = VoterId { node: NodeId(3), store: StoreId(node.id.store.0 + 0x100) };
        node.id = copy;
        node.disk = super::disk::Disk::default();
        cluster.start(NodeId(3));
        cluster.start(NodeId(5));
        cluster.run_for(millis(2_000));
        let copy_bound = cluster.nodes[&NodeId(3)].disk.bindings.contains_key(&NodeId(3));
        assert!(!(bound_before && copy_bound), "seed {seed}: both became voters");
        let votes: BTreeSet<StoreId> = cluster
            .nodes
            .values()
            .filter_map(|node| node.disk.hard_state.voted_for)
            .filter(|vote| vote.node == NodeId(3))
            .map(|vote| vote.store)
            .collect();
        assert!(votes.len() <= 1, "only one store gets votes as node 3");
    }
}

#[test]
fn a_pair_and_a_single_voter_have_their_own_modes() {
    for (count, mode) in [(1, Mode::Solo), (2, Mode::Pair), (3, Mode::Majority)] {
        let cluster = Cluster::settled(count, 1);
        assert_eq!(cluster.replica(NodeId(1)).status().config.mode, mode);
    }
}

#[test]
fn a_single_voter_serves_within_a_few_fsyncs_of_its_startup_wait() {
    let mut cluster = Cluster::new(1, 1);
    cluster.start(NodeId(1));
    cluster.run_for(crate::constants::STARTUP_WAIT.plus(millis(5)));
    assert_eq!(cluster.committed.len(), 2, "no-op and configuration");
}
