//! Purged logs: catching up from the log or from a checkpoint.

use election::{EntryId, Index, NodeId, Term};
use replication::{Boot, Effect, Input, LinkEvent, Message};
use wal::{EntryKind, FaultyKind, FaultyRange};

use super::{
    cluster::Cluster,
    cluster_membership::millis,
    disk::voter,
    harness::{Harness, at, bound_boot, entry, heartbeat, send},
    random_histories::{faults, random_history},
};

impl Cluster {
    /// Simulates a state transfer: the node gets the entries that `from` has purged, and restarts.
    pub(super) fn transfer(&mut self, node: NodeId, incarnation: u64, from: NodeId) {
        if self.nodes[&node].incarnation != incarnation || !self.is_alive(node) {
            return;
        }
        let disk = &self.nodes[&from].disk;
        let (base, purged) = (disk.base, disk.entries[..disk.base.0 as usize].to_vec());
        self.kill(node, true);
        let disk = &mut self.nodes.get_mut(&node).unwrap().disk;
        if disk.entries.get(..purged.len()) != Some(&purged[..]) {
            disk.entries = purged;
        }
        disk.base = disk.base.max(base);
        self.start(node);
    }

    /// Purges the node's log up to `index`.
    pub(super) fn purge(&mut self, node: NodeId, index: Index) {
        let disk = &mut self.nodes.get_mut(&node).unwrap().disk;
        disk.base = index;
        let term = Term(disk.entries[index.0 as usize - 1].term);
        self.input(node, Input::Purged { base: EntryId { term, index } });
    }
}

fn transfers(cluster: &Cluster) -> usize {
    cluster.journal.iter().filter(|line| line.contains("transfer from")).count()
}

/// Creates three nodes. One follower is down while the others commit ten entries.
fn one_missed_ten() -> (Cluster, NodeId, NodeId) {
    let mut cluster = Cluster::settled(3, 5);
    let (leader, away) = (cluster.leader().unwrap(), cluster.follower());
    cluster.kill(away, true);
    for n in 0..10 {
        cluster.propose(leader, &format!("{n}"));
    }
    cluster.run_for(millis(50));
    (cluster, leader, away)
}

#[test]
fn node_that_lacks_purged_entries_gets_a_checkpoint() {
    let (mut cluster, leader, away) = one_missed_ten();
    let last = cluster.nodes[&leader].commit;
    cluster.purge(leader, Index(last.0 - 2));
    cluster.start(away);
    cluster.run_for(millis(500));
    cluster.check_settled();
    assert!(transfers(&cluster) >= 1);
    assert_eq!(cluster.nodes[&away].disk.base, Index(last.0 - 2));
}

#[test]
fn node_that_has_the_base_entry_catches_up_from_the_log() {
    let (mut cluster, leader, away) = one_missed_ten();
    let held = cluster.nodes[&away].disk.entries.len() as u64;
    cluster.purge(leader, Index(held));
    // All entries are read from disk, starting at the first.
    cluster.start(away);
    cluster.run_for(millis(500));
    cluster.check_settled();
    assert_eq!(transfers(&cluster), 0);
}

#[test]
fn a_leader_makes_one_checkpoint_entry_at_a_time_and_a_follower_none() {
    let mut cluster = Cluster::settled(3, 5);
    let checkpoints = |cluster: &Cluster| {
        let kinds = cluster.committed.iter().map(|entry| entry.kind);
        kinds.filter(|kind| *kind == EntryKind::Checkpoint).count()
    };
    let (leader, follower) = (cluster.leader().unwrap(), cluster.follower());
    cluster.input(follower, Input::Checkpoint);
    cluster.run_for(millis(50));
    assert_eq!(checkpoints(&cluster), 0);
    for _ in 0..3 {
        cluster.input(leader, Input::Checkpoint);
    }
    cluster.run_for(millis(50));
    assert_eq!(checkpoints(&cluster), 1);
    cluster.input(leader, Input::Checkpoint);
    cluster.run_for(millis(50));
    assert_eq!(checkpoints(&cluster), 2);
}

#[test]
fn random_histories_with_purged_logs_never_diverge() {
    // For more seeds: `LIVES=20000 cargo test -p replication-tests purged`.
    let seeds = std::env::var("LIVES").map_or(200, |seeds| seeds.parse().unwrap());
    for seed in 0..seeds {
        random_history(seed, faults(seed), true);
    }
}

/// Its checkpoint may be newer than the start of the leader's log, and the entries in between are not needed.
#[test]
fn a_node_that_is_back_from_a_state_transfer_is_probed_at_the_end_of_the_log() {
    let entries = (1..=9).map(|index| entry(1, index)).collect();
    let boot = Boot { first: Index(6), commit: Index(5), ..bound_boot(3, 1, entries) };
    let mut one = Harness::lead_with(boot);
    one.receive(2, Message::Conflict { term: Term(2), refused: at(1, 9), hint: at(1, 2) });
    let effects = one.input(Input::Link { peer: NodeId(2), event: LinkEvent::Up(voter(2)) });
    let is_probe = |effect: &Effect| matches!(effect, Effect::Send { message: Message::Append { previous, .. }, .. } if *previous == at(2, 10));
    assert!(effects.iter().any(is_probe), "{effects:?}");
}

/// A leader must not deny having a purged entry: the requester would truncate its log or assume a fork.
#[test]
fn leader_reports_that_requested_entries_are_purged() {
    let entries = (1..=9).map(|index| entry(1, index)).collect();
    let boot = Boot { first: Index(6), commit: Index(5), ..bound_boot(3, 1, entries) };
    let mut one = Harness::lead_with(boot);
    let repair_request = |first, last, anchor| {
        let (first, last) = (Index(first), Index(last));
        Message::RepairRequest { id: 7, first, last, anchor, epoch: None }
    };
    let behind = send(2, Message::Behind { term: Term(2), base: at(1, 5) }, 1);
    assert_eq!(one.receive(2, repair_request(3, 4, at(1, 5))), std::slice::from_ref(&behind));
    assert_eq!(one.receive(2, repair_request(3, 3, at(1, 4))), [behind]);
    let response = one.receive(2, repair_request(6, 6, at(1, 7)));
    assert!(
        !response
            .iter()
            .any(|effect| matches!(effect, Effect::Send { message: Message::Behind { .. }, .. }))
    );
}

#[test]
fn leader_reports_a_purge_that_came_while_it_read_the_entries() {
    let entries: Vec<_> = (1..=9).map(|index| entry(1, index)).collect();
    let mut one = Harness::lead_with(Boot { commit: Index(5), ..bound_boot(3, 1, entries) });
    let (first, last) = (Index(3), Index(3));
    let effects = one
        .receive(2, Message::RepairRequest { id: 7, first, last, anchor: at(1, 3), epoch: None });
    let [Effect::Fetch { fetch, .. }] = effects[..] else { panic!("{effects:?}") };
    one.input(Input::Purged { base: at(1, 5) });
    let effects = one.input(Input::Fetched { fetch, entries: vec![entry(1, 3)] });
    assert_eq!(effects, [send(2, Message::Behind { term: Term(2), base: at(1, 5) }, 1)]);
}

#[test]
fn node_whose_lost_entries_are_purged_elsewhere_needs_a_checkpoint() {
    let entries: Vec<_> = (1..=9).map(|index| entry(1, index)).collect();
    let kind = FaultyKind::Corrupt;
    let lost = FaultyRange { first: 3, last: 3, term_min: 1, term_max: 1, kind };
    let transfer = Effect::Transfer { from: voter(2) };
    for (faulty, wanted) in [(vec![lost], true), (vec![], false)] {
        let mut one = Harness::boot(Boot { faulty, ..bound_boot(3, 1, entries.clone()) });
        one.receive(2, heartbeat(1, 9, 1));
        let effects = one.receive(2, Message::Behind { term: Term(1), base: at(1, 5) });
        assert_eq!(effects.contains(&transfer), wanted);
    }
}
