//! Membership changes on a single replica: rejections, quorum counting and notifications.

use std::{assert_matches, collections::BTreeMap};

use bytes::Bytes;
use election::{HardState, Index, NodeId, StoreId, Term, VoterId};
use replication::{
    Boot, Change, ClusterConfig, Effect, Fitness, Halt, Input, LinkEvent, Message, Mode, Outcome,
    ProposalId, ProposeError, Role,
};
use wal::{Entry, EntryKind, Op};

use super::{
    cluster::{Cluster, EPOCH},
    cluster_membership::{member, millis, numbers},
    disk::{Disk, boot, genesis, voter},
    harness::{
        Harness, append, appended, at, bound_boot, commits, entry, heartbeat_response, send,
    },
};

/// The leader of `nodes` voters in term 2, with its no-op committed and all followers responding.
fn leader(nodes: u64) -> Harness {
    let mut one = Harness::elected(bound_boot(nodes, 1, Vec::new()));
    one.sync();
    for node in 2..=nodes {
        one.receive(node, heartbeat_response(2, 1, EPOCH));
        one.receive(node, appended(2, 1));
    }
    assert_eq!(one.replica.status().commit, Index(1));
    one
}

fn change(one: &mut Harness, change: Change) -> Vec<Effect> {
    one.input(Input::Reconfigure { id: ProposalId(7), change })
}

fn refused(one: &mut Harness, what: Change) -> ProposeError {
    let effects = change(one, what);
    let refusal = effects.iter().find_map(|effect| match effect {
        Effect::Reply { outcome: Outcome::NotAccepted(refusal), .. } => Some(*refusal),
        _ => None,
    });
    refusal.unwrap_or_else(|| panic!("the change was accepted: {effects:?}"))
}

/// The configuration that these effects write.
fn written(effects: &[Effect]) -> Option<ClusterConfig> {
    let written = effects.iter().find_map(|effect| match effect {
        Effect::Persist { op: Op::Append(entries), .. } => entries.first(),
        _ => None,
    });
    let config = written.filter(|entry| entry.kind == EntryKind::Config);
    config.map(|entry| ClusterConfig::decode(&entry.payload).unwrap())
}

fn other(node: u64) -> VoterId {
    VoterId { store: StoreId(voter(node).store.0 + 0x100), ..voter(node) }
}

/// A leader that has replaced node 3 (committed at index 2), and named its new store at index 3.
fn with_a_learner() -> Harness {
    let mut one = leader(3);
    change(&mut one, Change::Replace(NodeId(3), None));
    one.sync();
    one.receive(2, appended(2, 2));
    let named = one.receive_from(other(3), Message::Bind { joined: true });
    let store = other(3).store;
    assert_eq!(written(&named).unwrap().learners[0].store, Some(store));
    let notice = Message::Named { store, at: at(2, 3) };
    assert!(named.iter().any(|effect| matches!(effect, Effect::Send { to, message, .. }
        if *to == other(3) && *message == notice)));
    one
}

#[test]
fn invalid_changes_are_refused_with_a_reason() {
    let mut one = leader(3);
    let long = "h".repeat(replication::ADDRESS_BYTES_MAX + 1);
    let mut cases = vec![
        (
            Change::Add(replication::Member { peer: "elsewhere:1".to_owned(), ..member(2) }),
            ProposeError::AlreadyMember,
        ),
        (Change::Add(replication::Member { peer: long, ..member(4) }), ProposeError::TooLarge),
        (Change::Remove(NodeId(4)), ProposeError::NotMember),
        (Change::Replace(NodeId(4), None), ProposeError::NotMember),
    ];
    for (what, refusal) in cases.drain(..) {
        assert_eq!(refused(&mut one, what.clone()), refusal, "{what:?}");
    }
    one.now = one.now.plus(millis(400));
    one.receive(3, heartbeat_response(2, 1, EPOCH));
    assert_eq!(
        refused(&mut one, Change::Remove(NodeId(3))),
        ProposeError::NoQuorum,
        "node 2 is unresponsive"
    );

    let mut alone = Harness::elected(bound_boot(1, 1, Vec::new()));
    alone.sync();
    assert_eq!(refused(&mut alone, Change::Remove(NodeId(1))), ProposeError::LastVoter);
    assert_eq!(refused(&mut alone, Change::Replace(NodeId(1), None)), ProposeError::LastVoter);

    let mut follower = Harness::new(1, vec![entry(1, 1)]);
    assert_eq!(refused(&mut follower, Change::Remove(NodeId(3))), ProposeError::NoLeader);
}

#[test]
fn a_change_that_names_a_store_admits_no_other() {
    let added = Change::Add(replication::Member { store: Some(other(4).store), ..member(4) });
    let replaced = Change::replace_with(NodeId(3), Some(voter(3).store), other(3).store);
    for (node, what) in [(4, added), (3, replaced)] {
        let mut one = leader(3);
        let learners = written(&change(&mut one, what.clone())).unwrap().learners;
        assert_eq!((learners.len(), learners[0].store), (1, Some(other(node).store)));
        one.sync();
        one.receive(2, appended(2, 2));

        let is_named = |effects: &[Effect]| {
            let is_notice =
                |it: &Effect| matches!(it, Effect::Send { message: Message::Named { .. }, .. });
            effects.iter().any(is_notice)
        };
        let stranger = VoterId { store: StoreId(0xdead), ..voter(node) };
        let effects = one.receive_from(stranger, Message::Bind { joined: true });
        assert!(written(&effects).is_none() && !is_named(&effects), "{effects:?}");
        assert!(is_named(&one.receive_from(other(node), Message::Bind { joined: true })));

        let retried = one.input(Input::Reconfigure { id: ProposalId(8), change: what });
        assert!(written(&retried).is_none() && one.replica.status().last.index == Index(3));
    }
}

#[test]
fn a_named_store_replaces_only_the_expected_one_and_is_never_a_former_one() {
    let (mut one, fresh) = (with_a_learner(), StoreId(0xf00d));
    one.sync();
    one.receive(2, appended(2, 3));
    for (node, lost, new, refusal) in [
        (3, Some(voter(3).store), fresh, ProposeError::AlreadyMember),
        (3, None, fresh, ProposeError::AlreadyMember),
        (3, Some(other(3).store), voter(3).store, ProposeError::AlreadyMember),
        (4, None, fresh, ProposeError::NotMember),
    ] {
        assert_eq!(refused(&mut one, Change::replace_with(NodeId(node), lost, new)), refusal);
    }
    let again = Change::Add(replication::Member { store: Some(fresh), ..member(3) });
    assert_eq!(refused(&mut one, again), ProposeError::AlreadyMember);
    let next = change(&mut one, Change::replace_with(NodeId(3), Some(other(3).store), fresh));
    assert_eq!(written(&next).unwrap().learners[0].store, Some(fresh));
}

/// A caller that does not know the outcome of a change retries it.
#[test]
fn changes_are_idempotent() {
    let mut one = leader(3);
    let retried = |one: &mut Harness, what: Change| {
        let effects = one.input(Input::Reconfigure { id: ProposalId(8), change: what.clone() });
        assert_eq!(written(&effects), None, "{what:?}");
        let committed =
            [one.sync(), one.receive(2, appended(2, one.replica.status().last.index.0))];
        let index = one.replica.status().last.index;
        let reply = Effect::Reply { id: ProposalId(8), outcome: Outcome::Committed(index) };
        assert!(committed.concat().contains(&reply), "{what:?}: {committed:?}");
    };
    retried(&mut one, Change::Add(member(2)));

    change(&mut one, Change::Replace(NodeId(3), Some(voter(3).store)));
    retried(&mut one, Change::Replace(NodeId(3), Some(voter(3).store)));
    retried(&mut one, Change::Replace(NodeId(3), None));
    one.receive_from(other(3), Message::Bind { joined: false });
    retried(&mut one, Change::Replace(NodeId(3), Some(voter(3).store)));
    assert_eq!(
        one.replica.status().config.learners[0].store,
        Some(other(3).store),
        "the new store is kept"
    );

    change(&mut one, Change::Remove(NodeId(3)));
    retried(&mut one, Change::Remove(NodeId(3)));
}

/// Traps 20 and 24: one change at a time.
#[test]
fn trap_24_a_change_waits_for_the_one_before_it() {
    let mut one = leader(3);
    assert_eq!(written(&change(&mut one, Change::Add(member(4)))).unwrap().predecessor, Index(0));
    assert_eq!(refused(&mut one, Change::Add(member(5))), ProposeError::ConfigPending);
    one.sync();
    let effects = one.receive(3, appended(2, 2));
    assert_eq!(commits(&effects), [2]);
    assert_eq!(written(&change(&mut one, Change::Add(member(5)))).unwrap().predecessor, Index(2));
}

/// Trap 20: a new leader does not know yet whether its predecessor's change is committed.
#[test]
fn trap_20_a_new_leader_changes_nothing_before_its_own_entry_is_committed() {
    let mut one = Harness::lead(1, vec![entry(1, 1)]);
    assert_eq!(refused(&mut one, Change::Remove(NodeId(3))), ProposeError::ConfigPending);
    one.sync();
    one.receive(2, appended(2, 2));
    assert!(written(&change(&mut one, Change::Remove(NodeId(3)))).is_some());
}

/// Trap 24: regardless of terms, a follower rejects a configuration that has the wrong predecessor, changes two
/// voters, or lacks store ids.
#[test]
fn trap_24_follower_rejects_an_invalid_successor_configuration() {
    let named = bound_boot(3, 1, Vec::new()).genesis;
    let mut fits = ClusterConfig {
        voters: named.voters[..2].to_vec(),
        mode: Mode::Pair,
        target_size: 2,
        ..named.clone()
    };
    let two =
        ClusterConfig { voters: named.voters[..1].to_vec(), mode: Mode::Solo, ..fits.clone() };
    let elsewhere = ClusterConfig { predecessor: Index(1), ..fits.clone() };
    let nameless = ClusterConfig { predecessor: Index(0), ..genesis(3) };
    let send = |one: &mut Harness, config: &ClusterConfig| {
        let payload = Bytes::from(config.encode());
        let entry = Entry::new(1, 1, EntryKind::Config, payload);
        one.receive(2, append(1, at(0, 0), 0, vec![entry]))
    };
    for config in [two, elsewhere, nameless] {
        let mut one = Harness::new(1, Vec::new());
        send(&mut one, &config);
        assert_eq!(one.replica.status().last.index, Index(0), "{config:?}");
    }
    let mut one = Harness::new(1, Vec::new());
    send(&mut one, &fits);
    fits.predecessor = Index(0);
    assert_eq!(one.replica.status().config, fits);
}

/// Traps 25 and 18: a learner counts towards no commit, read or timestamp, and neither does a removed store.
#[test]
fn trap_25_learner_counts_towards_no_quorum() {
    let mut one = with_a_learner();
    one.sync();
    one.receive_from(other(3), heartbeat_response(2, 1, EPOCH));
    assert_eq!(commits(&one.receive_from(other(3), appended(2, 3))), [], "a learner has it");
    assert_eq!(commits(&one.receive(3, appended(2, 3))), [], "the old disk has it");
    assert_eq!(commits(&one.receive(2, appended(2, 3))), [3], "the other voter has it");
    one.input(Input::Read { id: replication::ReadId(1) });
    let round = one.replica.status().term.0;
    let effects = one.receive_from(other(3), heartbeat_response(round, 2, EPOCH));
    assert!(!effects.iter().any(|effect| matches!(effect, Effect::ReadReady { .. })));
    let effects = one.receive(2, heartbeat_response(round, 2, EPOCH));
    assert!(effects.iter().any(|effect| matches!(effect, Effect::ReadReady { .. })));
    let peers = one.replica.status().peers;
    assert_eq!(peers.iter().map(|peer| peer.voter).collect::<Vec<_>>(), [true, false]);
}

/// A voter with a damaged log grants no votes, and would only enlarge the quorum.
#[test]
fn learner_is_promoted_only_with_an_intact_log() {
    let mut one = with_a_learner();
    let promoted_after = |one: &mut Harness, is_damaged| {
        (0..100).position(|_| {
            one.now = one.now.plus(millis(50));
            let effects = one.input(Input::Wake);
            let is_promoted = written(&effects).is_some_and(|config| config.voters.len() == 3);
            one.sync();
            let round = effects.iter().find_map(|effect| match effect {
                Effect::Send { message: Message::Heartbeat { round, .. }, .. } => Some(*round),
                _ => None,
            });
            let fitness = Fitness { draining: is_damaged, ..Fitness::default() };
            let Some(round) = round else { return is_promoted };
            let response =
                Message::HeartbeatResponse { term: Term(2), round, wall: EPOCH, fitness, level: 1 };
            one.receive(2, heartbeat_response(2, round, EPOCH));
            one.receive(2, appended(2, 3));
            one.receive_from(other(3), response);
            one.receive_from(other(3), appended(2, 3));
            is_promoted
        })
    };
    assert_eq!(promoted_after(&mut one, true), None);
    assert!(
        promoted_after(&mut one, false).is_some_and(|steps| steps >= 40),
        "the catch-up period restarts"
    );
}

/// A leader steps down when its voters are unresponsive, however many learners respond.
#[test]
fn trap_28_learners_do_not_count_for_check_quorum() {
    let mut one = with_a_learner();
    for _ in 0..20 {
        one.now = one.now.plus(millis(50));
        one.receive_from(other(3), heartbeat_response(2, 1, EPOCH));
        one.input(Input::Wake);
    }
    assert_ne!(one.replica.status().role, Role::Leader);
}

/// Traps 18 and 23: a removed store is notified once its removal commits, and its votes and appends are ignored.
#[test]
fn trap_23_removed_store_is_notified() {
    let mut one = leader(3);
    change(&mut one, Change::Replace(NodeId(3), None));
    let vote = Message::Election(election::Message::PreVote { term: Term(3), last: at(2, 9) });
    let effects = one.receive(3, vote.clone());
    assert!(
        !effects.iter().any(|effect| matches!(effect, Effect::Send { message, .. }
        if matches!(message, Message::Removed { .. }))),
        "the removal is not committed yet"
    );
    one.sync();
    one.receive(2, appended(2, 2));
    let removed = Message::Removed { committed: at(2, 2) };
    for message in [vote, append(9, at(1, 1), 0, Vec::new()), Message::Bind { joined: true }] {
        let effects = one.receive(3, message);
        assert_eq!(effects, [send(3, removed.clone(), 3)]);
    }
    assert_eq!(one.replica.status().term, Term(2), "its term is ignored");
    let learners = one.replica.status().config.learners;
    assert_eq!(learners[0].store, None, "the old store does not become its own replacement");
}

#[test]
fn node_halts_on_removal_but_ignores_stale_notices() {
    let named = bound_boot(3, 1, Vec::new()).genesis;
    let config = ClusterConfig { learners: vec![member(4)], target_size: 4, ..named };
    let entries =
        vec![entry(1, 1), Entry::new(2, 1, EntryKind::Config, Bytes::from(config.encode()))];
    // A later term has overwritten this log's configuration.
    for committed in [at(1, 3), at(2, 1)] {
        let mut one = Harness::boot(bound_boot(3, 1, entries.clone()));
        assert_eq!(one.receive(2, Message::Removed { committed: at(1, 1) }), []);
        let effects = one.receive(2, Message::Removed { committed });
        assert_eq!(effects, [Effect::Halt(Halt::Removed)]);
    }
}

/// A joining node that has only the genesis of three voters.
fn joiner(node: u64) -> Harness {
    let genesis = genesis(3);
    let boot = boot(voter(node), &genesis, &Disk::default(), 1);
    Harness::boot(Boot { joined: true, ..boot })
}

/// Trap 26: a node outside the configuration accepts the log, but neither votes nor campaigns.
#[test]
fn trap_26_joining_node_accepts_the_log_and_does_not_vote() {
    let mut one = joiner(4);
    assert_eq!(one.replica.status().role, Role::Learner);
    let vote = Message::Election(election::Message::Vote {
        term: Term(2),
        last: at(9, 9),
        transfer: false,
    });
    assert_eq!(one.receive(2, vote.clone()), []);
    assert_eq!(
        one.receive(
            2,
            Message::Election(election::Message::PreVote { term: Term(2), last: at(9, 9) })
        ),
        []
    );
    assert_eq!(one.receive(2, Message::TimeoutNow { term: Term(0) }), []);
    one.receive(2, append(1, at(0, 0), 0, vec![entry(1, 1)]));
    assert_eq!(one.replica.status().last, at(1, 1));
    assert!(!one.replica.status().bound);
    for _ in 0..100 {
        one.now = one.now.max(one.replica.deadline());
        one.input(Input::Wake);
    }
    assert_eq!(one.replica.status().role, Role::Learner);
    assert_eq!(one.replica.status().term, Term(1));
}

/// Trap 26: old configurations do not make a voter of a new store that reuses a genesis node id, and it accepts
/// nothing before it receives `Named`.
#[test]
fn trap_26_old_configurations_do_not_make_a_new_store_a_voter() {
    let mut one = joiner(1);
    let mut named = bound_boot(3, 1, Vec::new()).genesis;
    named.voters[0].store = Some(other(1).store);
    let old = ClusterConfig { predecessor: Index(0), ..named };
    let entries = vec![Entry::new(1, 1, EntryKind::Config, Bytes::from(old.encode()))];
    let message = append(1, at(0, 0), 1, entries);
    assert_eq!(one.receive(2, message.clone()), [], "its node id may belong to another store");
    one.receive(2, Message::Named { store: voter(1).store, at: at(1, 9) });
    one.receive(2, message);
    assert_eq!(one.replica.status().commit, Index(1));
    assert_eq!(one.replica.status().role, Role::Learner);
    for _ in 0..100 {
        one.now = one.now.max(one.replica.deadline());
        one.input(Input::Wake);
    }
    assert_eq!(one.replica.status().term, Term(1), "the node never campaigned");
}

/// Trap 18: a sole founder whose disk was replaced does not found a second cluster.
#[test]
fn trap_18_wiped_founder_does_not_found_a_second_cluster() {
    let genesis = genesis(1);
    let boot = boot(voter(1), &genesis, &Disk::default(), 1);
    let mut founder = Harness::boot(boot.clone());
    assert!(founder.replica.status().bound, "there is no other voter to confirm");
    founder.sync();
    let mut wiped = Harness::boot(Boot { joined: true, ..boot });
    for _ in 0..100 {
        wiped.now = wiped.now.max(wiped.replica.deadline());
        wiped.input(Input::Wake);
    }
    assert!(!wiped.replica.status().bound);
    assert_eq!(wiped.replica.status().term, Term(0));
}

/// Trap 18: replacement stores for a majority of the genesis node ids know nothing that was committed, and must not
/// start a second history, with or without original nodes.
#[test]
fn trap_18_joined_stores_do_not_start_a_second_history() {
    for survivors in 0..=2 {
        let mut cluster = Cluster::new(5, survivors);
        cluster.start_all();
        cluster.run_for(millis(1_000));
        let leader = cluster.leader().unwrap();
        cluster.propose(leader, "what must not be forgotten");
        cluster.run_for(millis(100));
        let numbers: Vec<u64> = cluster.nodes.keys().map(|node| node.0).collect();
        numbers.iter().for_each(|node| cluster.kill(NodeId(*node), true));
        let (first, later) = numbers.split_at(survivors as usize);
        later.iter().for_each(|node| cluster.new_disk(*node));
        let history = cluster.committed.clone();
        let began = cluster.leaders.len();
        numbers.iter().for_each(|node| cluster.start(NodeId(*node)));
        cluster.run_for(millis(10_000));
        assert_eq!(cluster.leaders.len(), began, "{survivors}: {:#?}", cluster.journal);
        assert_eq!(cluster.committed, history);
        for node in later.iter().map(|node| &cluster.nodes[&NodeId(*node)]) {
            assert_eq!(node.disk.bindings, BTreeMap::new(), "{survivors}: no new store is bound");
            assert_eq!(node.disk.hard_state, HardState::default(), "no new store votes");
            assert!(node.disk.entries.is_empty());
        }
        for node in first.iter().map(|node| &cluster.nodes[&NodeId(*node)]) {
            assert!(
                node.disk.bindings.values().all(|store| store.0 < 0x100),
                "original nodes bind no new store"
            );
        }
    }
}

/// A genesis voter does not bind a joining store, even if the store that owns the node id has not started yet.
#[test]
fn founder_does_not_bind_a_joining_store() {
    let founder = |node| boot(voter(node), &genesis(3), &Disk::default(), 1);
    let mut one = Harness::boot(founder(1));
    assert_eq!(one.receive_from(other(3), Message::Bind { joined: true }), []);
    let bound = Message::Bound { node: NodeId(3), store: voter(3).store };
    let effects = one.receive(3, Message::Bind { joined: false });
    assert!(effects.contains(&send(3, bound, 1)), "the node id is still free: {effects:?}");

    let mut late = joiner(1);
    assert_eq!(
        late.receive(3, Message::Bind { joined: false }),
        [],
        "a joining store binds no founder"
    );
    for node in 2..=3 {
        late.receive(node, Message::Bound { node: NodeId(1), store: voter(1).store });
    }
    assert!(!late.replica.status().bound, "a joining store ignores confirmations");
}

/// Trap 18: if two machines run with one node id, the later one is halted. If the earlier one is unresponsive, the
/// later one waits to replace it.
#[test]
fn trap_18_store_that_claims_a_live_node_id_is_rejected() {
    let mut one = leader(3);
    let bound = Message::Bound { node: NodeId(3), store: voter(3).store };
    let is_told = |one: &mut Harness| {
        let effects = one.receive_from(other(3), Message::Bind { joined: true });
        effects.iter().any(|effect| {
            matches!(effect, Effect::Send { to, message, .. }
            if *to == other(3) && *message == bound)
        })
    };
    assert!(!is_told(&mut one));
    one.now = one.now.plus(millis(10));
    assert!(!is_told(&mut one));
    one.receive(3, heartbeat_response(2, 1, EPOCH));
    assert!(is_told(&mut one));
}

/// Trap 18: a node that is still at the genesis counts only the stores that it has bound. Otherwise a replacement
/// store could grant it votes and accept its entries.
#[test]
fn trap_18_genesis_counts_only_bound_stores() {
    let bindings = BTreeMap::from([(NodeId(1), voter(1).store)]);
    let disk = Disk { bindings, ..Disk::default() };
    let elect = |elector: VoterId, joined: bool| {
        let mut one = Harness::boot(boot(voter(1), &genesis(3), &disk, 1));
        let (peer, event) = (elector.node, LinkEvent::Up(elector));
        let requested = one.input(Input::Link { peer, event });
        let is_request = |effect: &Effect| {
            matches!(effect, Effect::Send { to, message, .. }
            if *to == elector && *message == Message::Bind { joined: false })
        };
        assert!(requested.iter().any(is_request), "the node requests its own binding too");
        one.receive_from(elector, Message::Bind { joined });
        while one.replica.status().role != Role::PreCandidate {
            one.now = one.now.max(one.replica.deadline());
            one.input(Input::Wake);
        }
        one.receive_from(
            elector,
            Message::Election(election::Message::PreVoteResponse { term: Term(1), granted: true }),
        );
        one.sync();
        one.receive_from(
            elector,
            Message::Election(election::Message::VoteResponse { term: Term(1), granted: true }),
        );
        one.replica.status().role
    };
    assert_eq!(elect(voter(2), false), Role::Leader);
    assert_eq!(elect(other(2), true), Role::PreCandidate);
}

/// Traps 18 and 37: the leader's progress for a store does not carry over to its replacement, even if the genesis
/// named neither.
#[test]
fn trap_37_progress_is_reset_for_a_replacement_store() {
    let mut boot = bound_boot(3, 1, Vec::new());
    for member in &mut boot.genesis.voters[1..] {
        boot.bindings.insert(member.node, member.store.take().unwrap());
    }
    let mut one = Harness::elected(boot);
    one.sync();
    one.receive(2, heartbeat_response(2, 1, EPOCH));
    one.receive(3, heartbeat_response(2, 1, EPOCH));
    one.receive(2, appended(2, 1));
    let ack = Input::Message { from: voter(3), message: appended(2, 1) };
    let change = Input::Reconfigure { id: ProposalId(7), change: Change::Replace(NodeId(3), None) };
    let effects = one.inputs(vec![ack, change]);
    let config = written(&effects).unwrap();
    assert_eq!(numbers(&config.learners), [3]);
    let peers = one.replica.status().peers;
    let replaced = peers.iter().find(|peer| peer.node == NodeId(3)).unwrap();
    assert_eq!(replaced.matched, Some(Index(0)), "the new store's progress is unknown");
}

/// A node that was offline for long follows and votes for nodes that it does not know.
#[test]
fn unknown_node_can_be_elected_and_followed() {
    let mut one = Harness::new(1, vec![entry(1, 1)]);
    let candidate = voter(9);
    let vote = Message::Election(election::Message::Vote {
        term: Term(2),
        last: at(1, 1),
        transfer: false,
    });
    let effects = one.receive_from(candidate, vote);
    let granted =
        Message::Election(election::Message::VoteResponse { term: Term(2), granted: true });
    assert!(
        effects.iter().any(|effect| matches!(effect, Effect::Send { to, message, .. }
        if *to == candidate && *message == granted)),
        "{effects:?}"
    );
    let effects = one.receive_from(candidate, append(2, at(1, 1), 0, vec![entry(2, 2)]));
    let taken = Message::Appended { term: Term(2), matched: Index(2) };
    assert!(
        effects.iter().any(|effect| matches!(effect, Effect::Send { to, message, .. }
        if *to == candidate && *message == taken)),
        "{effects:?}"
    );
    let requested = one.propose(1, b"to the stranger");
    assert_matches!(&requested[..], [Effect::Send { to, message: Message::Forward { .. }, .. }]
        if *to == candidate);
}
