//! Exact effect sequences: the order of writes and sends, and the tickets that sends wait for.

use std::assert_matches;

use bytes::Bytes;
use election::{Index, Micros, NodeId, StoreId, Term, Ticket, VoterId};
use replication::{
    ClusterConfig, Effect, Input, LinkEvent, Message, NO_ROUND, Outcome, ProposalId, ReadId, Role,
};
use wal::{Entry, EntryKind, Op};

use super::{
    cluster::EPOCH,
    disk::{Disk, boot, genesis, voter},
    harness::{
        Harness, append, appended, at, bound_boot, counting_heartbeat, entry, hard_state,
        heartbeat, heartbeat_response, persist, role, send,
    },
};

#[test]
fn vote_response_waits_for_the_vote_to_be_durable() {
    let mut one = Harness::new(1, vec![entry(1, 1)]);
    let effects = one.receive(
        2,
        Message::Election(election::Message::Vote {
            term: Term(2),
            last: at(1, 1),
            transfer: false,
        }),
    );
    assert_eq!(
        effects,
        [
            persist(1, hard_state(2, Some(2))),
            send(
                2,
                Message::Election(election::Message::VoteResponse { term: Term(2), granted: true }),
                1
            ),
            role(Role::Follower, 2, None),
        ]
    );
}

/// The candidate's and the voter's writes overlap, which saves one fsync of latency per election.
#[test]
fn candidate_requests_votes_during_its_own_write_and_leads_after_it() {
    let mut one = Harness::new(1, vec![entry(1, 1)]);
    one.receive(2, append(1, at(1, 1), 0, vec![entry(1, 2)]));
    one.now = one.replica.deadline();
    one.input(Input::Wake);
    let election_message = |message| Message::Election(message);
    let granted = election::Message::PreVoteResponse { term: Term(2), granted: true };
    let vote = election::Message::Vote { term: Term(2), last: at(1, 2), transfer: false };
    assert_eq!(
        one.receive(3, election_message(granted)),
        [
            persist(2, hard_state(2, Some(1))),
            send(2, election_message(vote), 1),
            send(3, election_message(vote), 1),
            role(Role::Candidate, 2, None),
        ],
        "the advertised log is durable first, at ticket 1"
    );
    let vote = election::Message::VoteResponse { term: Term(2), granted: true };
    for voter in [2, 3] {
        assert_eq!(
            one.receive(voter, election_message(vote)),
            [],
            "its own vote may still be lost"
        );
    }
    one.sync();
    assert_eq!(one.replica.status().role, Role::Leader);
}

#[test]
fn an_append_of_a_new_term_writes_term_then_entries_then_acknowledges() {
    // Traps 4 and 5: the term is written before its first entry, and the acknowledgement waits for both.
    let mut one = Harness::new(1, Vec::new());
    let effects = one.receive(2, append(2, at(0, 0), 0, vec![entry(2, 1)]));
    assert_eq!(
        effects,
        [
            persist(1, hard_state(2, None)),
            role(Role::Follower, 2, Some(2)),
            persist(2, Op::Append(vec![entry(2, 1)])),
            send(2, appended(2, 1), 2),
        ]
    );
    // A duplicate may not be durable yet, so its acknowledgement waits for the latest ticket.
    let again = one.receive(2, append(2, at(0, 0), 0, vec![entry(2, 1)]));
    assert_eq!(again, [send(2, appended(2, 1), 2)]);
}

#[test]
fn heartbeats_wait_for_the_term_and_not_for_entries() {
    let mut one = Harness::new(1, Vec::new());
    one.receive(2, append(2, at(0, 0), 0, vec![entry(2, 1)]));
    let effects = one.receive(2, heartbeat(2, 0, 1));
    assert_eq!(effects, [send(2, heartbeat_response(2, 1, EPOCH), 1)]);
}

/// A commit notification is sent immediately and needs no response.
#[test]
fn commit_only_heartbeat_gets_no_response() {
    let mut one = Harness::new(1, Vec::new());
    one.receive(2, append(2, at(0, 0), 0, vec![entry(2, 1)]));
    assert_eq!(one.receive(2, heartbeat(2, 1, NO_ROUND)), [Effect::Commit(Index(1))]);
}

#[test]
fn a_leader_sends_in_parallel_with_its_own_fsync() {
    let mut one = Harness::lead(1, vec![entry(1, 1)]);
    let mut effects = one.sync();
    effects.extend(one.receive(2, appended(2, 2)));
    effects.extend(one.receive(3, appended(2, 2)));
    let commit = |to| send(to, counting_heartbeat(2, 2, NO_ROUND, 2), 1);
    assert_eq!(effects, [Effect::Commit(Index(2)), commit(2), commit(3)]);

    let effects = one.propose(7, b"hello");
    let payload = Bytes::from([&EPOCH.0.to_le_bytes()[..], b"hello"].concat());
    let made = Entry::new(3, 2, EntryKind::Command, payload);
    let message = append(2, at(2, 2), 2, vec![made.clone()]);
    assert_eq!(
        effects,
        [persist(3, Op::Append(vec![made])), send(2, message.clone(), 1), send(3, message, 1),],
        "after the hard state of the term, ticket 1, and nothing newer"
    );
    assert_eq!(one.receive(3, appended(2, 3)), [], "one copy of three");
    assert_eq!(
        one.sync(),
        [
            Effect::Commit(Index(3)),
            Effect::Reply { id: ProposalId(7), outcome: Outcome::Committed(Index(3)) },
            send(3, counting_heartbeat(2, 3, NO_ROUND, 3), 1),
        ],
        "node 2 gets the commit once it has the entry"
    );
    let notice = send(2, counting_heartbeat(2, 3, NO_ROUND, 3), 1);
    assert_eq!(one.receive(2, appended(2, 3)), [notice]);
}

#[test]
fn no_commit_heartbeat_while_appends_are_in_flight() {
    let mut one = Harness::lead(1, Vec::new());
    one.sync();
    one.receive(2, appended(2, 1));
    one.propose(1, b"one");
    one.sync();
    one.input(Input::Propose { id: ProposalId(2), body: Bytes::from_static(b"two") });
    let effects = one.receive(2, appended(2, 2));
    // Node 2 still has an append in flight, and gets the commit index after acknowledging it.
    assert_eq!(
        effects,
        [
            Effect::Commit(Index(2)),
            Effect::Reply { id: ProposalId(1), outcome: Outcome::Committed(Index(2)) },
        ]
    );
}

#[test]
fn sole_voter_binds_elects_itself_and_records_its_store() {
    let genesis = genesis(1);
    let mut one = Harness::boot(boot(voter(1), &genesis, &Disk::default(), 1));
    // The first wake emits the configuration and the binding. The campaign follows the startup wait.
    let mut fresh =
        replication::Replica::new(one.clock(), boot(voter(1), &genesis, &Disk::default(), 1));
    let mut effects = Vec::new();
    fresh.handle(one.clock(), Input::Wake, &mut effects);
    assert_eq!(
        effects,
        [
            Effect::Config(genesis.clone()),
            persist(1, Op::Bind { node: 1, store: voter(1).store.0 }),
        ]
    );
    assert_eq!(one.sync(), []);
    one.now = one.now.plus(crate::constants::STARTUP_WAIT);
    assert_eq!(
        one.input(Input::Wake),
        [persist(2, hard_state(1, Some(1))), role(Role::Candidate, 1, None)]
    );
    let no_op = Entry::new(1, 1, EntryKind::NoOp, Bytes::new());
    assert_eq!(one.sync(), [role(Role::Leader, 1, Some(1)), persist(3, Op::Append(vec![no_op]))]);
    let mut named = genesis;
    named.voters[0].store = Some(voter(1).store);
    let config = Entry::new(2, 1, EntryKind::Config, named.encode().into());
    assert_eq!(
        one.sync(),
        [Effect::Commit(Index(1)), persist(4, Op::Append(vec![config])), Effect::Config(named),]
    );
    assert_eq!(one.sync(), [Effect::Commit(Index(2))]);
    assert_eq!(
        one.input(Input::Read { id: ReadId(1) }),
        [Effect::ReadReady { id: ReadId(1), index: Index(2) }]
    );
}

#[test]
fn a_binding_is_written_before_it_is_confirmed() {
    let mut genesis = genesis(3);
    genesis.voters[0].store = Some(voter(1).store);
    let mut one = Harness::boot(boot(voter(1), &genesis, &Disk::default(), 1));
    let bound = |node| Message::Bound { node: NodeId(node), store: voter(node).store };
    let op = |node: u64| Op::Bind { node, store: voter(node).store.0 };
    assert_eq!(
        one.receive(2, Message::Bind { joined: false }),
        [persist(1, op(2)), send(2, bound(2), 1)]
    );
    assert_eq!(
        one.receive(3, Message::Bind { joined: false }),
        [persist(2, op(3)), send(3, bound(3), 2)]
    );
    assert_eq!(
        one.receive(2, Message::Bind { joined: false }),
        [send(2, bound(2), 2)],
        "the first binding stays"
    );
}

#[test]
fn forward_response_carries_the_entry_id() {
    let mut one = Harness::lead(1, Vec::new());
    one.sync();
    let body = Bytes::from_static(b"hi");
    let effects = one.receive(3, Message::Forward { id: 9, body: body.clone() });
    assert_matches!(effects[0], Effect::Persist { ticket: Ticket(3), .. });
    let response = Message::Forwarded { id: 9, outcome: Ok(at(2, 2)) };
    assert_eq!(effects[1], send(3, response, 1));
    assert_eq!(
        one.receive(3, Message::Forward { id: 9, body }),
        [],
        "a duplicate is not proposed again"
    );
}

#[test]
fn batched_proposals_share_one_write_and_one_append() {
    let mut one = Harness::lead(1, Vec::new());
    one.sync();
    one.receive(2, appended(2, 1));
    let body = || Bytes::from_static(b"hi");
    let forward = |id| Message::Forward { id, body: body() };
    let effects = one.inputs(vec![
        Input::Propose { id: ProposalId(1), body: body() },
        Input::Message { from: voter(3), message: forward(8) },
        Input::Message { from: voter(3), message: forward(9) },
    ]);
    let Effect::Persist { ticket: Ticket(3), op: Op::Append(entries) } = &effects[0] else {
        panic!("{effects:?}")
    };
    assert_eq!(entries.iter().map(|entry| entry.index).collect::<Vec<_>>(), [2, 3, 4]);
    let response = |id, index| Message::Forwarded { id, outcome: Ok(at(2, index)) };
    let sent = append(2, at(2, 1), 1, entries.clone());
    assert_eq!(
        effects[1..],
        [send(3, response(8, 3), 1), send(3, response(9, 4), 1), send(2, sent, 1)]
    );
    // All three share one ticket, so none counts locally before it is durable.
    let effects = one.receive(2, appended(2, 4));
    assert_eq!(effects, []);
    let effects = one.sync();
    let reply = Effect::Reply { id: ProposalId(1), outcome: Outcome::Committed(Index(2)) };
    assert_eq!(effects[..2], [Effect::Commit(Index(4)), reply]);
}

#[test]
fn effect_between_two_proposals_splits_the_batch() {
    let mut one = Harness::lead(1, Vec::new());
    one.sync();
    let propose = |id| Input::Propose { id: ProposalId(id), body: Bytes::from_static(b"hi") };
    let committed = Input::Message { from: voter(2), message: appended(2, 1) };
    let effects = one.inputs(vec![propose(1), committed, propose(2)]);
    let tickets: Vec<_> = effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::Persist { ticket, op: Op::Append(entries) } => Some((ticket.0, entries.len())),
            _ => None,
        })
        .collect();
    assert_eq!(tickets, [(3, 1), (4, 1)]);
    assert_eq!(effects[1], Effect::Commit(Index(1)), "the commit keeps its position");
}

#[test]
fn forwarded_proposal_completes_at_the_local_commit() {
    let mut one = Harness::new(1, Vec::new());
    one.receive(2, heartbeat(2, 0, 1));
    let effects = one.propose(5, b"hi");
    let Effect::Send { message: Message::Forward { id, .. }, .. } = effects[0] else {
        panic!("{effects:?}")
    };
    assert_eq!(one.receive(2, Message::Forwarded { id, outcome: Ok(at(2, 1)) }), []);
    one.receive(2, append(2, at(0, 0), 0, vec![entry(2, 1)]));
    let effects = one.receive(2, heartbeat(2, 1, 2));
    assert_eq!(
        effects[1..],
        [
            Effect::Commit(Index(1)),
            Effect::Reply { id: ProposalId(5), outcome: Outcome::Committed(Index(1)) },
        ]
    );
}

#[test]
fn follower_batches_reads_into_one_request() {
    let mut one = Harness::new(1, Vec::new());
    one.receive(2, heartbeat(2, 0, 1));
    let first = one.input(Input::Read { id: ReadId(1) });
    let Effect::Send { message: Message::Read { id }, .. } = first[0] else { panic!("{first:?}") };
    assert_eq!(one.input(Input::Read { id: ReadId(2) }), [], "the read waits for the next request");
    assert_eq!(one.input(Input::Read { id: ReadId(3) }), []);
    let stale = Message::ReadResponse { id: id.wrapping_sub(1), index: Some(Index(1)) };
    assert_eq!(one.receive(2, stale), [], "a response to another request");
    let other = Message::ReadResponse { id, index: Some(Index(1)) };
    assert_eq!(one.receive(3, other.clone()), [], "a response from another node");
    let effects = one.receive(2, other);
    assert_eq!(effects[0], Effect::ReadReady { id: ReadId(1), index: Index(1) });
    assert_eq!(effects[1], send(2, Message::Read { id: id + 1 }, 1));
    assert_eq!(
        one.receive(2, Message::ReadResponse { id: id + 1, index: None }),
        [Effect::ReadFailed { id: ReadId(2) }, Effect::ReadFailed { id: ReadId(3) }]
    );
}

#[test]
fn a_link_that_comes_up_is_probed() {
    let mut one = Harness::lead(1, vec![entry(1, 1)]);
    one.sync();
    one.receive(2, appended(2, 2));
    let up = Input::Link { peer: NodeId(2), event: LinkEvent::Up(voter(2)) };
    assert_eq!(one.input(up), [send(2, append(2, at(2, 2), 2, Vec::new()), 1)]);
}

#[test]
fn trap_31_response_from_an_older_term_is_ignored() {
    let mut one = Harness::lead(1, vec![entry(1, 1)]);
    one.sync();
    assert_eq!(one.receive(2, appended(1, 2)), []);
    assert!(one.receive(2, appended(2, 2)).contains(&Effect::Commit(Index(2))));
}

#[test]
fn response_from_another_store_is_ignored() {
    let mut one = Harness::lead(1, vec![entry(1, 1)]);
    one.sync();
    let mut wiped = voter(2);
    wiped.store.0 += 1;
    assert_eq!(one.receive_from(wiped, appended(2, 2)), []);
    assert_eq!(
        one.receive_from(wiped, heartbeat_response(9, 1, EPOCH)),
        [],
        "even its term is ignored"
    );
    let response = Message::Bound { node: NodeId(2), store: voter(2).store };
    let request = Message::Bind { joined: false };
    assert_eq!(
        one.receive_from(wiped, request.clone()),
        [],
        "the leader does not know the commit index yet"
    );
    one.receive(2, appended(2, 2));
    let effects = one.receive_from(wiped, request);
    assert_matches!(&effects[..], [Effect::Send { to, message, .. }] if *to == wiped && *message == response,
        "the leader reports the bound store: {effects:?}");
}

#[test]
fn restart_does_not_repeat_the_binding() {
    let boot = bound_boot(3, 1, Vec::new());
    let mut replica = replication::Replica::new(Harness::new(1, Vec::new()).clock(), boot.clone());
    let mut effects = Vec::new();
    replica.handle(Harness::new(1, Vec::new()).clock(), Input::Wake, &mut effects);
    assert_eq!(effects, [Effect::Config(boot.genesis)]);
    assert!(replica.status().bound);
}

#[test]
fn a_configuration_takes_effect_when_appended() {
    // Traps 22 and 24: the configuration names its predecessor.
    let mut one = Harness::new(1, Vec::new());
    let genesis = one.replica.status().config;
    let changed = ClusterConfig { target_size: 5, predecessor: Index(0), ..genesis.clone() };
    let config = Entry::new(1, 2, EntryKind::Config, changed.encode().into());
    let effects = one.receive(2, append(2, at(0, 0), 0, vec![config]));
    assert_eq!(effects[3], Effect::Config(changed.clone()));
    assert_eq!(one.replica.status().config, changed);
    // A new leader does not have the entry.
    let effects = one.receive(3, append(3, at(0, 0), 0, vec![entry(3, 1)]));
    assert_eq!(
        effects,
        [
            persist(3, hard_state(3, None)),
            role(Role::Follower, 3, Some(3)),
            persist(4, Op::TruncateAfter(0)),
            Effect::Config(genesis),
            persist(5, Op::Append(vec![entry(3, 1)])),
            send(3, appended(3, 1), 5),
        ]
    );
}

#[test]
fn node_cannot_confirm_its_own_binding() {
    let mut one = Harness::boot(boot(voter(1), &genesis(3), &Disk::default(), 1));
    let bound = Message::Bound { node: NodeId(1), store: voter(1).store };
    let copy = VoterId { node: NodeId(1), store: StoreId(9) };
    assert_eq!(one.receive_from(copy, bound.clone()), []);
    assert_eq!(one.receive(2, bound.clone()), []);
    assert!(!one.replica.status().bound, "one other voter is not a majority of two");
    one.receive(3, bound);
    assert!(one.replica.status().bound);
}

#[test]
fn messages_without_promises_wait_for_no_fsync() {
    let mut one = Harness::new(2, Vec::new());
    one.receive(2, append(2, at(0, 0), 0, vec![entry(2, 1)]));
    let waits = |effects: &Vec<Effect>| {
        let sends = effects.iter().filter_map(|effect| match effect {
            Effect::Send { after, .. } => Some(*after),
            _ => None,
        });
        sends.collect::<Vec<_>>()
    };
    assert_eq!(waits(&one.propose(1, b"a")), [Ticket(0)], "a forward");
    assert_eq!(waits(&one.input(Input::Read { id: ReadId(1) })), [Ticket(0)], "a read request");
    let body = Bytes::from_static(b"b");
    let refused = one.receive(3, Message::Forward { id: 7, body });
    assert_eq!(waits(&refused), [Ticket(0)], "a refusal");
}

#[test]
fn two_proposals_at_one_position_both_get_an_outcome() {
    let mut one = Harness::new(2, Vec::new());
    one.receive(2, heartbeat(2, 0, 1));
    let mut ids = Vec::new();
    for id in [1, 2] {
        for effect in one.propose(id, b"a") {
            if let Effect::Send { message: Message::Forward { id, .. }, .. } = effect {
                ids.push(id);
            }
        }
    }
    let mut responses = Vec::new();
    for id in ids {
        responses.extend(one.receive(2, Message::Forwarded { id, outcome: Ok(at(2, 1)) }));
    }
    assert_eq!(responses, [Effect::Reply { id: ProposalId(1), outcome: Outcome::Unknown }]);
    let effects = one.receive(2, append(2, at(0, 0), 1, vec![entry(2, 1)]));
    let outcome = Outcome::Committed(Index(1));
    assert!(effects.contains(&Effect::Reply { id: ProposalId(2), outcome }), "{effects:?}");
}

#[test]
fn lost_append_is_resent_under_read_load() {
    let mut leader = Harness::lead(1, Vec::new());
    leader.sync();
    leader.receive(2, appended(2, 1));
    leader.propose(1, b"lost");
    let mut sent_again = false;
    for id in 0..40 {
        leader.now = leader.now.plus(Micros::from_millis(10));
        let mut effects = leader.input(Input::Read { id: ReadId(id) });
        if leader.replica.deadline() <= leader.now {
            effects.extend(leader.input(Input::Wake));
        }
        for effect in effects {
            match effect {
                Effect::Send { to, message: Message::Heartbeat { round, .. }, .. }
                    if to == voter(2) =>
                {
                    leader.receive(2, heartbeat_response(2, round, EPOCH));
                }
                Effect::Send { to, message: Message::Append { .. }, .. } => {
                    sent_again |= to == voter(2);
                }
                _ => {}
            }
        }
    }
    assert_eq!(leader.replica.status().role, Role::Leader);
    assert!(sent_again, "no resend after 400 ms without an acknowledgement");
}
