//! A sole voter: with a damaged log it leads only after repair, and at shutdown it transfers leadership to a
//! learner that has its log.

use election::{Index, Mode, NodeId};
use replication::{Boot, Effect, Input, LinkEvent, LostRange, Message, Role};
use wal::{FaultyKind, FaultyRange, Op};

use super::{
    cluster::Cluster,
    cluster_membership::millis,
    disk::voter,
    harness::{Harness, at, bound_boot, entry},
};

/// Shrinks three nodes to one by killing successive leaders, with writes in between. Returns the last node, which
/// is also down, and the last index that another node has.
fn down_to_one(seed: u64) -> (Cluster, NodeId, u64) {
    let mut cluster = Cluster::with_auto_shrink(3, seed, true);
    let mut shared = 0;
    for nth in 0..2 {
        let leader = cluster.leader().unwrap();
        for text in ["one", "two", "three"] {
            cluster.propose(leader, &format!("{text} of leader {nth}"));
            cluster.run_for(millis(10));
        }
        shared = cluster.committed.len() as u64;
        cluster.kill(leader, false);
        cluster.run_for(millis(2_000));
    }
    assert_eq!(cluster.config().mode, Mode::Solo);
    let last = cluster.leader().unwrap();
    cluster.propose(last, "nobody else has this");
    cluster.run_for(millis(10));
    cluster.kill(last, false);
    (cluster, last, shared)
}

fn start_others(cluster: &mut Cluster, last: NodeId) {
    for node in cluster.peers_of(last) {
        cluster.start(node);
        cluster.announce_locks(node);
    }
}

#[test]
fn damaged_sole_voter_is_repaired_by_removed_nodes_and_leads() {
    for seed in 0..6 {
        let (mut cluster, last, shared) = down_to_one(seed);
        let first = 2 + seed % (shared - 2);
        cluster.nodes.get_mut(&last).unwrap().disk.lose(first, shared);
        let committed = cluster.committed.len();
        cluster.start(last);
        cluster.announce_locks(last);
        cluster.run_for(millis(3_000));
        assert_eq!(cluster.leader(), None, "a node with a damaged log does not lead");
        start_others(&mut cluster, last);
        cluster.run_until_voters(&[1, 2, 3]);
        assert!(cluster.committed.len() > committed);
        assert_eq!(cluster.status(last.0).faulty, []);
        cluster.run_for(millis(1_000));
        cluster.check_settled();
    }
}

/// The node reports the lost entries and the nodes that it queried. No other node takes over, since that would fork
/// the history.
#[test]
fn entries_only_the_sole_voter_had_are_reported_and_never_replaced() {
    let (mut cluster, last, _) = down_to_one(1);
    let committed = cluster.committed.len();
    let lost = committed as u64;
    cluster.nodes.get_mut(&last).unwrap().disk.lose(lost, lost);
    cluster.start(last);
    start_others(&mut cluster, last);
    cluster.run_for(millis(5_000));
    assert_eq!((cluster.leader(), cluster.committed.len()), (None, committed));
    let (first, queried) = (Index(lost), cluster.peers_of(last));
    let unrecoverable = LostRange { first, last: Some(first), queried };
    assert_eq!(cluster.status(last.0).unrecoverable, [unrecoverable]);
}

/// Corruption found while serving is repaired from a learner, and the node then leads again.
#[test]
fn sole_leader_that_finds_corruption_leads_again_after_repair() {
    let (mut cluster, last, shared) = down_to_one(2);
    cluster.start(last);
    cluster.run_until("it leads", |cluster| cluster.leader() == Some(last));
    let other = cluster.peers_of(last)[0];
    cluster.start(other);
    cluster.run_until("a learner is added", |cluster| !cluster.config().learners.is_empty());
    cluster.run_for(millis(100));
    let disk = &mut cluster.nodes.get_mut(&last).unwrap().disk;
    disk.lose(shared, shared);
    let ranges = disk.lost.list();
    cluster.input(last, Input::Damaged { ranges });
    cluster.run_until("the leader steps down", |cluster| cluster.leader().is_none());
    cluster.run_until("it leads again", |cluster| cluster.leader() == Some(last));
    assert_eq!(cluster.status(last.0).faulty, []);
}

/// Node 1 of a pair may have lost its sole-voter configuration and everything after it. The other node's shorter
/// log proves nothing, so no entry is discarded.
#[test]
fn entries_possibly_committed_as_sole_voter_are_not_discarded() {
    let lost = |first, last| FaultyRange {
        first,
        last,
        term_min: 1,
        term_max: 1,
        kind: FaultyKind::Corrupt,
    };
    let armed = |survivor| Mode::Armed { survivor: NodeId(survivor) };
    for (mode, range, is_cut) in [
        (armed(1), lost(3, 3), false),
        (armed(1), lost(3, 4), false),
        (Mode::Fenced, lost(3, 3), false),
        // In these modes node 1 cannot have become sole voter.
        (armed(2), lost(3, 3), true),
        (Mode::Pair, lost(3, 3), true),
    ] {
        let mut boot = bound_boot(2, 1, (1..=4).map(|index| entry(1, index)).collect());
        boot.genesis.mode = mode;
        let mut one = Harness::boot(Boot { faulty: vec![range], ..boot });
        one.input(Input::Link { peer: NodeId(2), event: LinkEvent::Up(voter(2)) });
        let mut was_cut = false;
        for _ in 0..30 {
            one.now = one.now.max(one.replica.deadline());
            for effect in one.input(Input::Wake) {
                let Effect::Send { message: Message::RecoveryRequest { id, term }, .. } = effect
                else {
                    continue;
                };
                let (has_leader, end) = (false, at(1, 2));
                let config = one.replica.status().config.encode().into();
                let (readable, held, config_index) = (end, end, Index(0));
                let notice = Message::RecoveryResponse {
                    id,
                    term,
                    has_leader,
                    readable,
                    held,
                    config_index,
                    config,
                };
                was_cut |= one.receive(2, notice).iter().any(|effect| {
                    matches!(effect, Effect::Persist { op: Op::TruncateAfter(2), .. })
                });
                one.sync();
            }
        }
        assert_eq!(was_cut, is_cut, "{mode:?} {range:?}");
        assert_ne!(one.replica.status().role, Role::Leader);
    }
}

/// A sole leader, and another node that has just restarted.
fn one_is_back(seed: u64) -> (Cluster, NodeId, NodeId) {
    let (mut cluster, last, _) = down_to_one(seed);
    let heir = cluster.peers_of(last)[seed as usize % 2];
    cluster.start(last);
    cluster.run_until("it leads", |cluster| cluster.leader() == Some(last));
    cluster.start(heir);
    (cluster, last, heir)
}

/// The learner would have been promoted two seconds later.
#[test]
fn stopping_sole_voter_transfers_to_a_learner() {
    for seed in 0..6 {
        let (mut cluster, last, heir) = one_is_back(seed);
        if seed < 3 {
            cluster.announce_locks(heir);
            cluster.announce_locks(last);
        }
        cluster.run_until("a learner keeps up", |cluster| {
            cluster.status(last.0).peers.iter().any(|peer| peer.caught_up_since.is_some())
        });
        assert_eq!(cluster.config().mode, Mode::Solo, "the learner is not promoted yet");
        let queried = cluster.now;
        cluster.input(last, Input::Shutdown);
        let spared = format!("n{last} spared");
        cluster.run_until("shutdown may proceed", |cluster| {
            cluster.journal.iter().any(|line| line.ends_with(&spared))
        });
        assert!(cluster.now.since(queried) < millis(1_000), "{}", cluster.journal.join("\n"));
        cluster.kill(last, true);
        cluster.serves_within(millis(500));
        assert_eq!((cluster.leader(), cluster.config().mode), (Some(heir), Mode::Solo));
        start_others(&mut cluster, heir);
        cluster.run_until_voters(&[1, 2, 3]);
        cluster.check_settled();
    }
}

/// The other node has just reconnected, and has not caught up.
#[test]
fn stopping_sole_voter_waits_for_a_reconnected_node() {
    for seed in 0..6 {
        let (mut cluster, last, heir) = one_is_back(seed);
        cluster.run_until("it is back", |cluster| {
            !cluster.replica(last).status().config.learners.is_empty()
        });
        assert!(cluster.status(last.0).peers.iter().all(|peer| peer.caught_up_since.is_none()));
        cluster.input(last, Input::Shutdown);
        let spared = format!("n{last} spared");
        cluster.run_until("shutdown may proceed", |cluster| {
            cluster.journal.iter().any(|line| line.ends_with(&spared))
        });
        cluster.kill(last, true);
        cluster.serves_within(millis(500));
        assert_eq!(cluster.leader(), Some(heir));
    }
}

#[test]
fn sole_voter_without_a_standby_stops_immediately() {
    let (mut cluster, last, _) = down_to_one(7);
    cluster.start(last);
    cluster.run_until("it leads", |cluster| cluster.leader() == Some(last));
    cluster.input(last, Input::Shutdown);
    assert!(cluster.journal.iter().any(|line| line.ends_with(&format!("n{last} spared"))));
}
