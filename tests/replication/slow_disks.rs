//! Elections on disks that need longer than `disk_stall` to store a vote.

use std::assert_matches;

use election::NodeId;
use replication::{Outcome, Role};

use super::{cluster::Cluster, cluster_membership::millis};

/// Each write takes 400 ms, and a vote takes three.
#[test]
fn nodes_with_slow_disks_elect_a_leader_and_keep_it() {
    for (count, seed) in [1, 2, 3, 5].into_iter().flat_map(|it| (0..8).map(move |seed| (it, seed)))
    {
        let mut cluster = Cluster::settled(count, seed);
        for id in (1..=count).map(NodeId) {
            cluster.kill(id, true);
            let node = cluster.nodes.get_mut(&id).unwrap();
            (node.fsync, node.vote_write) = (millis(400), millis(800));
        }
        cluster.start_all();
        cluster.run_for(millis(15_000));
        let leader = cluster.leader().unwrap_or_else(|| panic!("{count} nodes, seed {seed}"));
        let term = cluster.replica(leader).status().term;
        let id = cluster.propose(leader, "slow, but stored");
        cluster.run_for(millis(5_000));
        assert_matches!(cluster.outcomes[&id], Outcome::Committed(_));
        assert_eq!(cluster.replica(leader).status().term, term, "{count} nodes, seed {seed}");
        cluster.check_settled();
    }
}

#[test]
fn a_candidate_whose_disk_hangs_does_not_block_the_others() {
    for seed in 0..8 {
        let mut cluster = Cluster::new(3, seed);
        cluster.start_all();
        cluster.run_for(millis(50));
        cluster.nodes.get_mut(&NodeId(1)).unwrap().stalled = true;
        cluster.run_until("node 1 campaigns", |it| {
            it.replica(NodeId(1)).status().role == Role::Candidate
        });
        cluster.run_for(millis(3_000));
        assert!(cluster.leader().is_some_and(|leader| leader != NodeId(1)), "seed {seed}");
    }
}
