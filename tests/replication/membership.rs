//! Single-server membership changes: adding, removing and replacing nodes.

use std::{assert_matches, collections::BTreeMap};

use bytes::Bytes;
use election::{HardState, Index, Micros, NodeId, Term};
use replication::{
    Boot, Change, ClusterConfig, Effect, Halt, Member, Message, Mode, Outcome, Role,
};
use wal::{Entry, EntryKind};

use super::{
    cluster::Cluster,
    cluster_membership::{member, millis, numbers},
    disk::voter,
    harness::{Harness, append, at, bound_boot, entry},
};

fn write(cluster: &mut Cluster, what: &str) {
    let leader = cluster.leader().unwrap();
    let id = cluster.propose(leader, what);
    cluster.run_until(what, |cluster| cluster.outcomes.contains_key(&id));
    assert_matches!(cluster.outcomes[&id], Outcome::Committed(_), "{what}");
}

/// Trap 25: a new node starts as a learner, and is promoted once it has kept up.
#[test]
fn three_become_five_and_three_again() {
    let mut cluster = Cluster::settled(3, 1);
    for node in [4, 5] {
        cluster.add_machine(node);
        cluster.start(NodeId(node));
        cluster.run_for(millis(300));
        assert_eq!(cluster.status(node).role, Role::Learner);
        assert!(!cluster.status(node).bound, "no configuration names it");
        cluster.change(&Change::Add(member(node)));
        write(&mut cluster, &format!("while {node} joins"));
        let voters: Vec<u64> = (1..=node).collect();
        cluster.run_until_voters(&voters);
        assert_eq!(cluster.config().target_size, u8::try_from(node).unwrap());
        write(&mut cluster, &format!("with {node}"));
    }
    cluster.run_for(millis(100));
    cluster.check_settled();
    assert_eq!(cluster.status(5).role, Role::Follower);
    for node in [1, 2] {
        cluster.change(&Change::Remove(NodeId(node)));
        cluster.run_for(millis(100));
        assert_eq!(cluster.nodes[&NodeId(node)].halt, Some(Halt::Removed));
        write(&mut cluster, &format!("without {node}"));
    }
    assert_eq!(numbers(&cluster.config().voters), [3, 4, 5]);
    assert_eq!(cluster.config().target_size, 3);
    cluster.run_for(millis(100));
    cluster.check_settled();
}

#[test]
fn a_dead_voter_of_three_is_replaced_by_another_disk() {
    let mut cluster = Cluster::settled(3, 2);
    let leader = cluster.leader().unwrap();
    let victim = cluster.follower();
    cluster.kill(victim, true);
    cluster.new_disk(victim.0);
    cluster.change(&Change::Replace(victim, None));
    assert_eq!(cluster.config().mode, Mode::Pair);
    assert_eq!(cluster.config().target_size, 3);
    write(&mut cluster, "by two");
    cluster.start(victim);
    cluster.run_until_voters(&[1, 2, 3]);
    assert_eq!(cluster.leader(), Some(leader), "the leader is unchanged");
    assert_eq!(cluster.config().mode, Mode::Majority);
    cluster.run_for(millis(100));
    assert_eq!(cluster.status(victim.0).role, Role::Follower);
    cluster.check_settled();
}

/// Trap 18, L3: an empty disk that starts before its node id is free waits, and then joins automatically.
#[test]
fn an_empty_disk_waits_until_the_lost_one_is_replaced() {
    for seed in 0..20 {
        let mut cluster = Cluster::settled(3, seed);
        let victim = cluster.follower();
        cluster.kill(victim, true);
        cluster.new_disk(victim.0);
        cluster.start(victim);
        // A response about the old store may still be in flight when the new one is named.
        cluster.run_for(Micros(seed * seed * 1_000));
        cluster.change(&Change::Replace(victim, None));
        cluster.run_until_voters(&[1, 2, 3]);
        assert_eq!(cluster.nodes[&victim].halt, None);
    }
}

#[test]
fn one_becomes_three_and_one_again() {
    let mut cluster = Cluster::settled(1, 1);
    for node in [2, 3] {
        cluster.add_machine(node);
        cluster.start(NodeId(node));
        cluster.change(&Change::Add(member(node)));
        let voters: Vec<u64> = (1..=node).collect();
        cluster.run_until_voters(&voters);
        write(&mut cluster, &format!("with {node}"));
    }
    for (node, mode) in [(1, Mode::Pair), (2, Mode::Solo)] {
        cluster.change(&Change::Remove(NodeId(node)));
        assert_eq!(cluster.config().mode, mode);
        write(&mut cluster, &format!("without {node}"));
        cluster.run_for(millis(100));
        assert_eq!(cluster.nodes[&NodeId(node)].halt, Some(Halt::Removed));
    }
    assert_eq!(cluster.leader(), Some(NodeId(3)));
    cluster.check_settled();
}

/// Trap 20, the single-server change bug (Ongaro 2015): two leaders change one configuration differently. The first
/// change was never replicated, and is truncated (trap 22).
#[test]
fn trap_20_two_leaders_make_conflicting_changes() {
    let mut cluster = Cluster::settled(4, 3);
    cluster.add_machine(5);
    cluster.start(NodeId(5));
    let first = cluster.leader().unwrap();
    for peer in cluster.peers_of(first).into_iter().filter(|peer| *peer != NodeId(5)) {
        cluster.set_link(first, peer, false, false);
    }
    let lost = cluster.reconfigure(first, Change::Add(member(5)));
    assert_eq!(
        numbers(&cluster.status(first.0).config.learners),
        [5],
        "active as soon as it is appended"
    );
    cluster.run_until("another leader", |cluster| {
        cluster.leader().is_some_and(|leader| leader != first)
    });
    cluster.change(&Change::Remove(first));
    write(&mut cluster, "by three");
    cluster.heal();
    cluster.run_for(millis(1_000));
    assert_eq!(cluster.outcomes.get(&lost), None, "the node halted before learning the outcome");
    assert_eq!(cluster.nodes[&first].halt, Some(Halt::Removed));
    assert_eq!(cluster.config().learners, []);
    assert_eq!(cluster.config().voters.len(), 3);
    assert!(cluster.status(5).last.index.0 == 0, "node 5 was never added");
    cluster.nodes.remove(&NodeId(5));
    cluster.check_settled();
}

/// Trap 22: a deposed leader's configuration is active until it is truncated.
#[test]
fn trap_22_unreplicated_change_is_undone() {
    let mut cluster = Cluster::settled(3, 5);
    let first = cluster.leader().unwrap();
    let victim = cluster.follower();
    cluster.isolate(first);
    let lost = cluster.reconfigure(first, Change::Remove(victim));
    assert_eq!(cluster.status(first.0).config.mode, Mode::Pair);
    cluster.run_for(millis(1_000));
    write(&mut cluster, "by the other two");
    cluster.heal();
    cluster.run_for(millis(1_000));
    assert_eq!(cluster.outcomes[&lost], Outcome::Unknown);
    assert_eq!(cluster.status(first.0).config.mode, Mode::Majority);
    assert_eq!(cluster.status(first.0).role, Role::Follower);
    cluster.check_settled();
}

/// A node that has not received its promotion must vote, or no leader could be elected.
#[test]
fn voter_unaware_of_its_promotion_votes() {
    let mut cluster = Cluster::settled(3, 4);
    let (leader, learner) = (cluster.leader().unwrap(), cluster.follower());
    cluster.kill(learner, true);
    cluster.new_disk(learner.0);
    cluster.change(&Change::Replace(learner, None));
    cluster.start(learner);
    cluster.run_until("the promotion", |cluster| cluster.status(leader.0).config.voters.len() == 3);
    cluster.set_link(leader, learner, false, false);
    cluster.run_for(millis(20));
    let status = cluster.status(leader.0);
    assert!(status.commit >= status.config_index, "committed by the other two");
    assert_eq!(cluster.status(learner.0).role, Role::Learner);
    cluster.kill(leader, true);
    cluster.run_until("a leader of two", |cluster| cluster.leader().is_some());
    cluster.run_for(millis(50));
    write(&mut cluster, "by two of three");
    assert_eq!(cluster.status(learner.0).role, Role::Follower);
}

/// The leader is removed while another node is being promoted.
#[test]
fn a_leader_is_removed_in_the_middle_of_a_promotion() {
    let mut cluster = Cluster::settled(3, 6);
    let leader = cluster.leader().unwrap();
    cluster.add_machine(4);
    cluster.start(NodeId(4));
    cluster.change(&Change::Add(member(4)));
    cluster.run_until("the promotion", |cluster| cluster.status(leader.0).config.voters.len() == 4);
    let id = cluster.reconfigure(leader, Change::Remove(leader));
    assert_matches!(cluster.outcomes[&id], Outcome::NotAccepted(_), "its successor does it");
    cluster.change(&Change::Remove(leader));
    cluster.run_for(millis(500));
    assert_eq!(cluster.nodes[&leader].halt, Some(Halt::Removed));
    assert_eq!(cluster.config().voters.len(), 3);
    write(&mut cluster, "without it");
    cluster.run_for(millis(100));
    cluster.check_settled();
}

/// Traps 18 and 23: a replaced store comes back after its replacement became a voter. It halts without disrupting
/// the cluster.
#[test]
fn trap_23_returning_old_store_does_not_disrupt_the_cluster() {
    let mut cluster = Cluster::settled(3, 7);
    let number = cluster.follower();
    let old = cluster.nodes[&number].id;
    cluster.new_disk(number.0);
    cluster.run_for(millis(100));
    cluster.change(&Change::Replace(number, None));
    cluster.start(number);
    cluster.run_until_voters(&[1, 2, 3]);
    let leader = cluster.leader().unwrap();
    let (new, term) = (cluster.nodes[&number].id, cluster.status(leader.0).term);
    cluster.swap(old);
    cluster.run_for(millis(1_000));
    assert_eq!(cluster.nodes[&number].halt, Some(Halt::Removed));
    assert_eq!((cluster.leader(), cluster.status(leader.0).term), (Some(leader), term));
    cluster.swap(new);
    write(&mut cluster, "as before");
    cluster.run_for(millis(200));
    assert_eq!(cluster.status(leader.0).term, term);
    cluster.check_settled();
}

/// Trap 19: after the first start, the configuration comes from the log. The genesis is irrelevant for a node id
/// that was removed and re-added with another store.
#[test]
fn trap_19_genesis_node_id_is_removed_and_added_again() {
    let mut cluster = Cluster::settled(3, 8);
    let number = cluster.follower();
    cluster.change(&Change::Remove(number));
    cluster.run_for(millis(300));
    assert_eq!(cluster.nodes[&number].halt, Some(Halt::Removed));
    cluster.new_disk(number.0);
    cluster.start(number);
    cluster.run_for(millis(1_000));
    assert!(cluster.is_alive(number), "it waits to be added");
    assert!(!cluster.status(number.0).bound);
    cluster.change(&Change::Add(member(number.0)));
    cluster.run_until_voters(&[1, 2, 3]);
    cluster.kill(number, true);
    cluster.start(number);
    cluster.run_for(millis(500));
    assert_eq!(cluster.status(number.0).role, Role::Follower);
    cluster.check_settled();
}

/// Trap 25: a slow or partitioned learner stays a learner, and its catch-up period restarts.
#[test]
fn trap_25_only_a_learner_that_keeps_up_is_promoted() {
    let mut cluster = Cluster::settled(3, 9);
    let leader = cluster.leader().unwrap();
    for node in [4, 5] {
        cluster.add_machine(node);
        cluster.start(NodeId(node));
        cluster.change(&Change::Add(member(node)));
    }
    // Its disk takes longer than a round may.
    cluster.nodes.get_mut(&NodeId(4)).unwrap().fsync = millis(400);
    for lines in 0..60 {
        write(&mut cluster, &format!("line {lines}"));
        if lines == 25 {
            cluster.set_link(leader, NodeId(5), false, true);
            cluster.run_for(millis(100));
            cluster.set_link(leader, NodeId(5), true, true);
        }
        cluster.run_for(millis(48));
    }
    assert_eq!(
        numbers(&cluster.config().learners),
        [4, 5],
        "neither kept up for two seconds in a row"
    );
    for lines in 60..100 {
        write(&mut cluster, &format!("line {lines}"));
        cluster.run_for(millis(48));
    }
    assert_eq!(numbers(&cluster.config().learners), [4], "one kept up");
    cluster.nodes.get_mut(&NodeId(4)).unwrap().fsync = millis(1);
    cluster.run_until_voters(&[1, 2, 3, 4, 5]);
}

/// Trap 23: a learner never campaigns, but still learns that it was removed while offline.
#[test]
fn trap_23_learner_removed_while_offline_is_notified() {
    let mut cluster = Cluster::settled(3, 10);
    cluster.add_machine(4);
    cluster.start(NodeId(4));
    cluster.change(&Change::Add(member(4)));
    cluster.run_for(millis(500));
    assert!(cluster.status(4).bound);
    cluster.isolate(NodeId(4));
    cluster.change(&Change::Remove(NodeId(4)));
    cluster.run_for(millis(500));
    cluster.cut.clear();
    cluster.run_for(millis(500));
    assert_eq!(cluster.nodes[&NodeId(4)].halt, Some(Halt::Removed));
}

/// Trap 26: a new node does not campaign, but a quorum of four may need its vote before its log has its promotion
/// (Raft thesis §4.2.2). Its log names it by then. A `Named` message alone does not let it vote.
#[test]
fn trap_26_new_node_votes_once_its_log_names_it() {
    let boot = Boot { me: voter(4), bindings: BTreeMap::new(), ..bound_boot(3, 1, Vec::new()) };
    let mut named =
        ClusterConfig { learners: vec![member(4)], target_size: 4, ..boot.genesis.clone() };
    named.learners[0].store = Some(voter(4).store);
    let mut one = Harness::boot(boot);
    let vote = Message::Election(election::Message::Vote {
        term: Term(2),
        last: at(1, 9),
        transfer: false,
    });
    assert_eq!(one.receive(1, vote.clone()), [], "no configuration names it");
    one.receive(1, Message::Named { store: voter(4).store, at: at(1, 1) });
    assert_eq!(one.receive(1, vote.clone()), [], "its own log does not name it");
    let entry = Entry::new(1, 1, EntryKind::Config, Bytes::from(named.encode()));
    one.receive(1, append(1, at(0, 0), 0, vec![entry]));
    one.now = one.now.plus(millis(1_000));
    let effects = one.receive(1, vote);
    let granted =
        Message::Election(election::Message::VoteResponse { term: Term(2), granted: true });
    let grants =
        |effect: &Effect| matches!(effect, Effect::Send { message, .. } if *message == granted);
    assert!(effects.iter().any(grants), "{effects:?}");
}

/// Trap 29, Raft thesis §4.2.2: the node with the newest log is a learner in that log, and every candidate needs
/// its vote. It leads until a voter has the log, and makes no membership changes meanwhile.
#[test]
fn trap_29_a_learner_with_the_newest_log_leads_until_a_voter_has_it() {
    let mut cluster = Cluster::new(3, 4);
    cluster.add_machine(4);
    let mut learns = cluster.genesis.clone();
    for member in &mut learns.voters {
        member.store = Some(voter(member.node.0).store);
    }
    learns.learners = vec![Member { store: Some(voter(4).store), ..member(4) }];
    learns.target_size = 4;
    let mut votes = ClusterConfig { predecessor: Index(1), ..learns.clone() };
    votes.voters.append(&mut votes.learners);
    let config = |index, config: &ClusterConfig| {
        Entry::new(index, 1, EntryKind::Config, config.encode().into())
    };
    // Node 1 led term 1 and promoted node 4 while isolated. Node 2 led term 2, replicated only to node 4, and is
    // lost.
    let unseen = vec![config(1, &learns), config(2, &votes)];
    let newest = vec![config(1, &learns), entry(2, 2)];
    for (node, entries) in [(1, unseen), (3, vec![config(1, &learns)]), (4, newest.clone())] {
        let disk = &mut cluster.nodes.get_mut(&NodeId(node)).unwrap().disk;
        disk.hard_state = HardState { term: Term(2), voted_for: None };
        disk.entries = entries;
    }
    [1, 3, 4].into_iter().for_each(|node| cluster.start(NodeId(node)));
    let (learner, now) = (NodeId(4), |cluster: &Cluster| cluster.clock(NodeId(4)));
    cluster.run_until("the learner knows the voters' clocks", |cluster| {
        cluster.replica(learner).timestamp_us(now(cluster)).is_some()
    });
    assert_eq!(cluster.replica(learner).clock_us(now(&cluster)), None, "it confirms no time");
    cluster.run_until("a voter that leads", |cluster| {
        cluster.leader().is_some_and(|leader| leader != NodeId(4))
    });
    assert_eq!(cluster.leaders.get(&Term(3)), Some(&NodeId(4)), "{:#?}", cluster.journal);
    assert_eq!(cluster.committed[..2], newest);
    cluster.run_for(millis(100));
    write(&mut cluster, "without the lost one");
    cluster.change(&Change::Remove(NodeId(2)));
    cluster.run_until_voters(&[1, 3, 4]);
}
