//! Leadership transfer: the choice and timing of the successor, and proposals in the meantime.

use std::assert_matches;

use election::{Index, Micros, NodeId, Term};
use replication::{
    Change, DiskSpace, Effect, Effects, Fitness, Input, LinkEvent, Message, Outcome, ProposalId,
    ProposeError, Role,
};

use super::{
    cluster::{Cluster, EPOCH},
    cluster_membership::millis,
    constants::{COOL_DOWN, TRANSFER_RETRY_DELAY},
    harness::{Harness, append, appended, at, entry, heartbeat, send},
};

const FIT: Fitness = Fitness { has_space: true, stalled: false, draining: false };

fn response(round: u64, fitness: Fitness) -> Message {
    Message::HeartbeatResponse { term: Term(2), round, wall: EPOCH, fitness, level: 1 }
}

fn timeout_now(term: u64) -> Message {
    Message::TimeoutNow { term: Term(term) }
}

/// The nodes that were sent `TimeoutNow`.
fn timeout_now_targets(effects: &Effects) -> Vec<u64> {
    let notice = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message: Message::TimeoutNow { .. }, .. } => Some(to.node.0),
        _ => None,
    });
    notice.collect()
}

/// The leader of three in term 2, with its first entry committed and both followers healthy.
fn leader() -> Harness {
    let mut one = Harness::lead(1, Vec::new());
    one.sync();
    for node in [2, 3] {
        one.receive(node, response(1, FIT));
        one.receive(node, appended(2, 1));
    }
    one
}

/// Advances time while both followers respond to heartbeats.
fn pass(one: &mut Harness, span: Micros, fitness: [Fitness; 2]) -> Effects {
    let (until, mut effects) = (one.now.plus(span), Effects::new());
    while one.replica.deadline() <= until {
        one.now = one.replica.deadline();
        effects.extend(one.input(Input::Wake));
        for (node, fitness) in [2, 3].into_iter().zip(fitness) {
            effects.extend(one.receive(node, response(1, fitness)));
        }
    }
    one.now = until;
    effects
}

fn drain(one: &mut Harness) -> Effects {
    one.input(Input::Drain { node: NodeId(1), undo: false })
}

fn refusal(effects: &Effects) -> Option<ProposeError> {
    effects.iter().find_map(|effect| match effect {
        Effect::Reply { outcome: Outcome::NotAccepted(refusal), .. } => Some(*refusal),
        _ => None,
    })
}

/// Trap 34: proposals stop, the successor catches up, and only then is `TimeoutNow` sent.
#[test]
fn trap_34_proposals_stop_before_timeout_now_is_sent() {
    let mut one = leader();
    one.propose(1, b"the last");
    let log = |one: &Harness| one.replica.status().last;
    assert_eq!(log(&one), at(2, 2));
    assert_eq!(drain(&mut one), [], "no follower has the whole log yet");
    assert_eq!(refusal(&one.propose(2, b"too late")), Some(ProposeError::Draining));
    let forward = Message::Forward { id: 7, body: bytes::Bytes::from_static(b"x") };
    let refused = Message::Forwarded { id: 7, outcome: Err(ProposeError::Draining) };
    assert_eq!(one.receive(3, forward), [send(3, refused, 1)]);
    assert_eq!(log(&one), at(2, 2), "nothing was appended");
    // The entry is not durable on the leader yet, but the successor still gets `TimeoutNow`.
    let effects = one.receive(3, appended(2, 2));
    assert_eq!(effects.last(), Some(&send(3, timeout_now(2), 1)));
    assert_eq!(
        timeout_now_targets(&one.receive(2, appended(2, 2))),
        [],
        "TimeoutNow is sent only once"
    );
}

/// Trap 34: a failed transfer ends after an election timeout.
#[test]
fn trap_34_failed_transfer_times_out() {
    let mut one = leader();
    assert_eq!(timeout_now_targets(&drain(&mut one)).len(), 1);
    assert_eq!(refusal(&one.propose(1, b"held up")), Some(ProposeError::Draining));
    let effects = pass(&mut one, millis(150), [FIT, FIT]);
    assert_eq!(timeout_now_targets(&effects), [], "the successor did not campaign");
    assert_eq!(one.replica.status().role, Role::Leader);
    assert_eq!(refusal(&one.propose(2, b"taken")), None);
    for node in [2, 3] {
        one.receive(node, appended(2, 2));
    }
    let effects = pass(&mut one, Micros(TRANSFER_RETRY_DELAY.0 - 60_000), [FIT, FIT]);
    assert_eq!(timeout_now_targets(&effects), [], "clients are served during the pause");
    let effects = pass(&mut one, millis(120), [FIT, FIT]);
    assert_eq!(timeout_now_targets(&effects).len(), 1, "the transfer is retried");
}

/// Trap 34: `TimeoutNow` is valid only from the leader of the current term.
#[test]
fn trap_34_only_the_current_leader_can_transfer() {
    let mut one = Harness::new(2, vec![entry(2, 1)]);
    one.receive(2, heartbeat(2, 0, 1));
    assert_eq!(one.receive(3, timeout_now(2)), [], "the sender is not the leader");
    assert_eq!(one.receive(2, timeout_now(1)), [], "an old term");
    assert_eq!(one.receive(2, timeout_now(3)), [], "no leader of that term is known");
    assert_eq!(one.replica.status().role, Role::Follower);
    one.receive(2, timeout_now(2));
    let status = one.replica.status();
    assert_eq!((status.role, status.term), (Role::Candidate, Term(3)), "without a pre-vote");
}

fn transfer(one: &mut Harness, to: Option<u64>) -> Effects {
    let change = Change::Transfer(to.map(NodeId));
    one.input(Input::Reconfigure { id: ProposalId(9), change })
}

#[test]
fn transfer_goes_to_the_requested_node() {
    let mut one = leader();
    assert_eq!(
        timeout_now_targets(&transfer(&mut one, Some(3))),
        [],
        "the request has its own log entry"
    );
    assert_eq!(refusal(&transfer(&mut one, None)), Some(ProposeError::Draining), "one at a time");
    assert_eq!(
        timeout_now_targets(&one.receive(2, appended(2, 2))),
        [],
        "node 2 is not the target"
    );
    let committed = Effect::Reply { id: ProposalId(9), outcome: Outcome::Committed(Index(2)) };
    let effects = one.sync();
    assert!(effects.contains(&committed), "{effects:?}");
    assert_eq!(timeout_now_targets(&one.receive(3, appended(2, 2))), [3]);
}

#[test]
fn transfer_without_a_successor_is_refused_immediately() {
    let unfit =
        [Fitness { draining: true, ..FIT }, Fitness { stalled: true, has_space: true, ..FIT }];
    let mut one = leader();
    pass(&mut one, millis(100), unfit);
    for to in [None, Some(2), Some(3), Some(4)] {
        assert_eq!(refusal(&transfer(&mut one, to)), Some(ProposeError::NoSuccessor), "{to:?}");
    }
    one.input(Input::Link { peer: NodeId(3), event: LinkEvent::Lost });
    pass(&mut one, millis(100), [FIT, unfit[0]]);
    assert_eq!(refusal(&transfer(&mut one, Some(3))), Some(ProposeError::NoSuccessor));
    assert_eq!(
        refusal(&transfer(&mut one, Some(1))),
        None,
        "a transfer to the leader itself succeeds"
    );
    assert_eq!(refusal(&one.propose(1, b"x")), None);

    let mut follower = Harness::new(2, Vec::new());
    assert_eq!(refusal(&transfer(&mut follower, None)), Some(ProposeError::NoLeader));
}

#[test]
fn transfer_requested_at_a_follower_completes_there() {
    for seed in 0..10 {
        let mut cluster = Cluster::settled(5, seed);
        let old = cluster.leader().unwrap();
        let [requested, to] = [0, 3].map(|n| cluster.peers_of(old)[n]);
        let id = ProposalId(1_000);
        let change = Change::Transfer(Some(to));
        cluster.bodies.insert(id, bytes::Bytes::new());
        cluster.input(requested, Input::Reconfigure { id, change });
        cluster.run_for(millis(50));
        assert_eq!(cluster.leader(), Some(to));
        let outcome = cluster.outcomes[&id];
        assert_matches!(outcome, Outcome::Committed(_));
    }
}

#[test]
fn drained_node_follows_and_votes_but_does_not_lead() {
    let mut one = Harness::new(2, vec![entry(2, 1)]);
    one.receive(2, heartbeat(2, 0, 1));
    for undo in [false, true] {
        let requested = one.input(Input::Drain { node: NodeId(3), undo });
        assert_eq!(requested, [send(3, Message::Drain { undo }, 0)], "the request is forwarded");
    }
    assert!(!one.replica.status().draining);
    one.receive(3, Message::Drain { undo: false });
    assert!(one.replica.status().draining);
    assert_eq!(one.replica.deadline(), Micros(u64::MAX), "a drained node does not campaign");
    assert_eq!(one.receive(2, timeout_now(2)), [], "a drained node ignores TimeoutNow");
    let fitness = Fitness { draining: true, ..FIT };
    assert_eq!(one.receive(2, heartbeat(2, 0, 2)), [send(2, response(2, fitness), 0)]);
    assert_eq!(one.receive(2, append(2, at(2, 1), 0, vec![entry(2, 2)])).len(), 2);
    one.now = one.now.plus(millis(200));
    let vote = Message::Election(election::Message::Vote {
        term: Term(3),
        last: at(2, 2),
        transfer: false,
    });
    let granted =
        Message::Election(election::Message::VoteResponse { term: Term(3), granted: true });
    assert!(one.receive(3, vote).contains(&send(3, granted, 2)));
}

#[test]
fn a_drain_can_be_undone() {
    let mut one = leader();
    one.propose(3, b"the last");
    assert_eq!(drain(&mut one), [], "no follower has the whole log yet");
    assert_eq!(refusal(&one.propose(1, b"held up")), Some(ProposeError::Draining));
    let undo = Input::Drain { node: NodeId(1), undo: true };
    assert_eq!(one.input(undo.clone()), []);
    assert_eq!(one.input(undo), [], "undo is idempotent");
    assert!(!one.replica.status().draining);
    assert_eq!(refusal(&one.propose(2, b"it leads on")), None);
    for node in [2, 3] {
        assert_eq!(
            timeout_now_targets(&one.receive(node, appended(2, 2))),
            [],
            "the transfer was cancelled"
        );
    }

    let mut two = Harness::new(2, vec![entry(2, 1)]);
    two.receive(2, heartbeat(2, 0, 1));
    two.receive(3, Message::Drain { undo: false });
    two.receive(3, Message::Drain { undo: true });
    assert_eq!(two.receive(2, heartbeat(2, 0, 2)), [send(2, response(2, FIT), 0)]);
    assert!(!two.receive(2, timeout_now(2)).is_empty(), "TimeoutNow is accepted again");
}

#[test]
fn drained_leader_waits_for_an_eligible_successor() {
    let mut one = leader();
    let unfit = [Fitness { draining: true, ..FIT }, Fitness { stalled: true, ..FIT }];
    pass(&mut one, millis(100), unfit);
    assert_eq!(timeout_now_targets(&drain(&mut one)), []);
    assert_eq!(refusal(&one.propose(1, b"it leads on meanwhile")), None);
    for node in [2, 3] {
        one.receive(node, appended(2, 2));
    }
    let effects = pass(&mut one, millis(100), [unfit[0], FIT]);
    assert_eq!(timeout_now_targets(&effects), [3]);
}

#[test]
fn full_leader_transfers_to_a_node_with_space_after_the_cool_down() {
    let mut one = leader();
    let full = Fitness { has_space: false, ..FIT };
    one.input(Input::Space(DiskSpace::Low));
    let effects = pass(&mut one, Micros(COOL_DOWN.0 - 60_000), [full, FIT]);
    assert_eq!(timeout_now_targets(&effects), [], "the cool-down has not passed");
    assert_eq!(refusal(&one.propose(1, b"x")), Some(ProposeError::NoSpace));
    let effects = pass(&mut one, millis(500), [full, full]);
    assert_eq!(timeout_now_targets(&effects), [], "no follower has free space");
    let effects = pass(&mut one, millis(100), [full, FIT]);
    assert_eq!(timeout_now_targets(&effects), [3]);
}

#[test]
fn successor_with_free_space_is_preferred() {
    for (has_capacity, node) in [([true, false], 2), ([false, true], 3)] {
        let mut one = leader();
        pass(&mut one, millis(100), has_capacity.map(|has_space| Fitness { has_space, ..FIT }));
        assert_eq!(timeout_now_targets(&drain(&mut one)), [node]);
    }
}

/// Trap 32: a leader with a stalled disk transfers leadership, and steps down even if that fails.
#[test]
fn trap_32_stalled_leader_transfers_or_steps_down() {
    let mut one = leader();
    one.propose(1, b"the disk is asked to write this");
    for node in [2, 3] {
        one.receive(node, appended(2, 2));
    }
    let fitness = [FIT, Fitness { stalled: true, ..FIT }];
    let effects = pass(&mut one, millis(999), fitness);
    assert_eq!(timeout_now_targets(&effects), []);
    let effects = pass(&mut one, millis(50), fitness);
    assert_eq!(timeout_now_targets(&effects), [2]);
    assert_eq!(one.replica.status().role, Role::Leader);
    pass(&mut one, millis(150), [FIT, FIT]);
    assert_eq!(
        one.replica.status().role,
        Role::Follower,
        "the leader steps down without a successor"
    );
    assert_eq!(one.replica.deadline(), Micros(u64::MAX), "a stalled node does not campaign");
}

#[test]
fn drained_leader_transfers_within_milliseconds() {
    for seed in 0..20 {
        let mut cluster = Cluster::settled(5, seed);
        let old = cluster.leader().unwrap();
        let other = cluster.follower();
        let requested: Vec<ProposalId> =
            (0..10).map(|n| cluster.propose(if n % 2 == 0 { old } else { other }, "x")).collect();
        cluster.run_for(Micros(seed * 50));
        cluster.input(other, Input::Drain { node: old, undo: false });
        let since = cluster.now;
        cluster.run_until("a successor", |cluster| {
            cluster.leader().is_some_and(|leader| leader != old)
        });
        assert!(cluster.now.since(since) < millis(20), "{:?}", cluster.now.since(since));
        cluster.run_for(millis(100));
        for id in requested {
            let outcome = cluster.outcomes[&id];
            let drained = outcome == Outcome::NotAccepted(ProposeError::Draining);
            assert!(drained || matches!(outcome, Outcome::Committed(_)), "{outcome:?}");
        }
        // The drained node does not campaign even when its successor dies.
        let next = cluster.leader().unwrap();
        cluster.kill(next, false);
        cluster.run_for(millis(1_000));
        assert!(cluster.leader().is_some_and(|leader| leader != old));
    }
}

/// Trap 35: a restarted node knows no leader, and waits for one before it campaigns.
#[test]
fn trap_35_a_restarted_node_waits_a_whole_election_timeout() {
    for seed in 0..20 {
        let mut cluster = Cluster::settled(3, seed);
        let (leader, other) = (cluster.leader().unwrap(), cluster.follower());
        let term = cluster.replica(leader).status().term;
        cluster.kill(other, false);
        cluster.run_for(Micros(seed * 3_000));
        cluster.start(other);
        let until = cluster.now.plus(cluster.timing.election_timeout);
        assert!(cluster.replica(other).status().leader.is_none());
        cluster.input(other, Input::Wake);
        assert!(cluster.replica(other).deadline() >= until, "no earlier campaign");
        cluster.run_for(millis(1_000));
        assert_eq!(cluster.leader(), Some(leader));
        assert_eq!(cluster.replica(leader).status().term, term);
    }
}
