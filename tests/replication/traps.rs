//! One test for each consensus pitfall (`docs/internals/pitfalls.md`) that the effect sequence tests do not cover.

use std::assert_matches;

use bytes::Bytes;
use election::{Index, Micros, NodeId, Term, Ticket};
use replication::{
    ClusterConfig, Effect, Halt, Input, LinkEvent, Message, Outcome, ProposalId, ProposeError,
    ReadId, Role,
};
use wal::{Entry, EntryKind, Op};

use super::{
    cluster::{Cluster, EPOCH},
    cluster_membership::millis,
    disk::voter,
    harness::{
        Harness, append, appended, at, bound_boot, commits, counting_heartbeat, entry, heartbeat,
        heartbeat_response, send,
    },
};

fn conflict(term: u64, refused: election::EntryId, hint: election::EntryId) -> Message {
    Message::Conflict { term: Term(term), refused, hint }
}

#[test]
fn trap_3_vote_survives_a_restart() {
    let mut boot = bound_boot(3, 4, vec![entry(1, 1)]);
    boot.hard_state.voted_for = Some(voter(3));
    let mut one = Harness::boot(boot);
    let vote = Message::Election(election::Message::Vote {
        term: Term(4),
        last: at(3, 9),
        transfer: false,
    });
    let response =
        |granted| Message::Election(election::Message::VoteResponse { term: Term(4), granted });
    assert_eq!(one.receive(2, vote.clone()), [send(2, response(false), 0)]);
    assert_eq!(one.receive(3, vote), [send(3, response(true), 0)]);
}

#[test]
fn trap_9_an_old_write_of_a_rewritten_index_makes_nothing_durable() {
    let mut one = Harness::new(1, vec![entry(1, 1)]);
    one.receive(2, append(2, at(1, 1), 0, vec![entry(2, 2), entry(2, 3)]));
    let old = Ticket(2);
    one.receive(3, append(3, at(1, 1), 0, vec![entry(3, 2), entry(3, 3)]));
    one.input(Input::Durable(old));
    assert_eq!(one.replica.status().durable, Index(1), "2 and 3 were written again since");
    one.sync();
    assert_eq!(one.replica.status().durable, Index(3));
}

#[test]
fn trap_10_leader_counts_its_copy_only_after_fsync() {
    let mut one = Harness::lead_with(bound_boot(2, 1, Vec::new()));
    assert_eq!(commits(&one.receive(2, appended(2, 1))), [], "two of two, one of them not durable");
    assert_eq!(commits(&one.sync()), [1]);
}

#[test]
fn trap_19_a_restart_takes_its_members_from_the_log() {
    let mut boot = bound_boot(3, 2, vec![entry(2, 1)]);
    let later = ClusterConfig { target_size: 5, ..boot.genesis.clone() };
    boot.configs = vec![(Index(1), later.clone())];
    let status = Harness::boot(boot).replica.status();
    assert_eq!((status.config, status.config_index), (later, Index(1)), "not from the genesis");
}

#[test]
fn trap_20_no_configuration_before_an_own_entry_is_committed() {
    let mut boot = bound_boot(3, 1, vec![entry(1, 1)]);
    boot.genesis.voters[2].store = None;
    boot.bindings.insert(NodeId(3), voter(3).store);
    let mut one = Harness::lead_with(boot);
    let config = |effects: &[Effect]| {
        effects.iter().any(|effect| {
            matches!(effect, Effect::Persist { op: Op::Append(entries), .. }
                if entries[0].kind == EntryKind::Config)
        })
    };
    assert!(!config(&one.receive(3, appended(2, 1))), "the disk is known, nothing is committed");
    assert!(!config(&one.receive(2, appended(2, 2))));
    assert!(config(&one.sync()), "committed");
    let status = one.replica.status();
    assert_eq!((status.config_index, status.config.predecessor), (Index(3), Index(0)));
}

#[test]
fn trap_23_long_partitioned_node_does_not_disrupt_the_cluster() {
    let mut cluster = Cluster::settled(3, 4);
    let (leader, away) = (cluster.leader().unwrap(), cluster.follower());
    let term = cluster.replica(leader).status().term;
    cluster.isolate(away);
    cluster.run_for(millis(3_000));
    assert_eq!(cluster.replica(away).status().term, term, "pre-votes do not raise the term");
    cluster.heal();
    cluster.run_for(millis(1_000));
    assert_eq!(cluster.leader(), Some(leader));
    assert_eq!(cluster.replica(leader).status().term, term);
}

#[test]
fn trap_27_a_partial_partition_changes_no_leader() {
    // Node `a` can reach every node except the leader.
    let mut cluster = Cluster::settled(3, 5);
    let (leader, a) = (cluster.leader().unwrap(), cluster.follower());
    let term = cluster.replica(leader).status().term;
    cluster.set_link(leader, a, false, true);
    cluster.run_for(millis(5_000));
    assert_eq!(cluster.leader(), Some(leader));
    assert_eq!(cluster.replica(leader).status().term, term);
    let id = cluster.propose(leader, "still here");
    cluster.run_for(millis(100));
    assert_matches!(cluster.outcomes[&id], Outcome::Committed(_));
}

#[test]
fn trap_28_leader_without_responses_steps_down() {
    // Its heartbeats still arrive, and would prevent an election indefinitely.
    let mut cluster = Cluster::settled(3, 6);
    let deaf = cluster.leader().unwrap();
    for peer in cluster.peers_of(deaf) {
        cluster.cut.insert((peer, deaf));
    }
    let since = cluster.now;
    cluster.run_until("another leader", |cluster| {
        cluster.leader() != Some(deaf) && cluster.leader().is_some()
    });
    assert!(cluster.now.since(since) < millis(900), "{:?}", cluster.now.since(since));
}

#[test]
fn trap_29_stale_leader_learns_the_newer_term() {
    let mut one = Harness::new(5, vec![entry(5, 1)]);
    let refusal = conflict(5, at(0, 0), at(0, 0));
    assert_eq!(one.receive(2, append(3, at(0, 0), 9, vec![entry(3, 1)])), [send(2, refusal, 0)]);
    assert_eq!(one.receive(2, heartbeat(3, 9, 7)), [send(2, heartbeat_response(5, 7, EPOCH), 0)]);
    assert_eq!(one.replica.status().leader, None);

    for response in
        [heartbeat_response(9, 1, EPOCH), appended(9, 1), conflict(9, at(1, 1), at(0, 0))]
    {
        let mut leader = Harness::lead(1, vec![entry(1, 1)]);
        leader.receive(3, response);
        let status = leader.replica.status();
        assert_eq!((status.role, status.term), (Role::Follower, Term(9)));
    }
}

#[test]
fn trap_31_a_message_carries_the_term_it_was_made_in() {
    let mut one = Harness::lead(1, Vec::new());
    let effects = one.propose(1, b"x");
    one.receive(2, heartbeat_response(9, 1, EPOCH));
    let terms = effects.iter().filter_map(|effect| match effect {
        Effect::Send { message: Message::Append { term, .. }, .. } => Some(*term),
        _ => None,
    });
    assert!(terms.eq([]), "nothing else is sent while the first probe is in flight");
    assert_eq!(one.replica.status().role, Role::Follower);
    one.now = one.now.plus(millis(50));
    assert!(
        !one.input(Input::Wake).iter().any(|effect| matches!(
            effect,
            Effect::Send { message: Message::Heartbeat { .. }, .. }
        )),
        "no heartbeat is sent after stepping down"
    );
}

#[test]
fn trap_32_leader_with_a_stalled_disk_steps_down() {
    let mut cluster = Cluster::settled(3, 8);
    let old_leader = cluster.leader().unwrap();
    cluster.nodes.get_mut(&old_leader).unwrap().stalled = true;
    let id = cluster.propose(old_leader, "it commits by the others' copies");
    cluster.run_for(millis(100));
    assert_matches!(cluster.outcomes[&id], Outcome::Committed(_));
    cluster.run_until("another leader", |cluster| {
        cluster.leader().is_some_and(|leader| leader != old_leader)
    });
    assert_eq!(cluster.replica(old_leader).status().role, Role::Follower);
    cluster.unstall(old_leader);
    cluster.run_for(millis(1_000));
    cluster.check_settled();
}

#[test]
fn trap_33_only_current_term_entries_commit_by_counting() {
    // Raft figure 8: two copies of an entry of term 1 prove nothing in term 2.
    let mut one = Harness::lead(1, vec![entry(1, 1), entry(1, 2)]);
    one.sync();
    assert_eq!(commits(&one.receive(2, appended(2, 2))), []);
    assert_eq!(commits(&one.receive(3, appended(2, 2))), []);
    assert_eq!(
        commits(&one.receive(3, appended(2, 3))),
        [3],
        "the current term's entry commits the earlier ones"
    );
}

#[test]
fn trap_36_stale_and_repeated_appends_change_nothing() {
    let mut one = Harness::new(2, Vec::new());
    let first = append(2, at(0, 0), 0, vec![entry(1, 1)]);
    let second = append(2, at(1, 1), 2, vec![entry(2, 2), entry(2, 3)]);
    one.receive(2, first.clone());
    one.receive(2, second.clone());
    for (again, matched) in [(first, 1), (second, 3)] {
        let effects = one.receive(2, again);
        assert_eq!(effects, [send(2, appended(2, matched), 2)]);
    }
    assert_eq!(one.replica.status().last, at(2, 3), "nothing was truncated");
    assert_eq!(one.replica.status().commit, Index(2));
}

#[test]
fn trap_36_committed_entries_are_never_truncated() {
    let mut one = Harness::new(2, Vec::new());
    one.receive(2, append(2, at(0, 0), 1, vec![entry(2, 1), entry(2, 2)]));
    let effects = one.receive(3, append(3, at(0, 0), 0, vec![entry(3, 1)]));
    assert_eq!(effects.last(), Some(&Effect::Halt(Halt::Diverged { by: NodeId(3), at: Index(1) })));
    assert_eq!(one.receive(3, heartbeat(3, 1, 1)), [], "a halted node sends nothing");
    assert_eq!(one.replica.deadline(), Micros(u64::MAX));
}

#[test]
fn trap_36_leader_that_contradicts_a_committed_entry_is_not_followed() {
    let mut one = Harness::new(3, Vec::new());
    one.receive(2, append(3, at(0, 0), 2, vec![entry(2, 1), entry(3, 2)]));
    assert_eq!(one.replica.status().commit, Index(2));
    let effects = one.receive(3, append(4, at(1, 2), 0, vec![entry(1, 3)]));
    assert_eq!(effects.last(), Some(&Effect::Halt(Halt::Diverged { by: NodeId(3), at: Index(2) })));
}

#[test]
fn trap_37_the_commit_index_stops_where_the_logs_are_known_to_match() {
    let mut one = Harness::new(1, vec![entry(1, 1), entry(1, 2), entry(1, 3)]);
    assert_eq!(commits(&one.receive(2, heartbeat(2, 3, 1))), [], "nothing was compared yet");
    assert_eq!(commits(&one.receive(2, append(2, at(1, 2), 3, Vec::new()))), [2]);
    assert_eq!(commits(&one.receive(2, heartbeat(2, 3, 2))), []);
    assert_eq!(commits(&one.receive(2, append(2, at(1, 3), 9, Vec::new()))), [3]);

    // The leader caps it as well.
    let mut leader = Harness::lead(1, vec![entry(1, 1)]);
    leader.sync();
    let effects = leader.receive(2, appended(2, 2));
    assert_eq!(commits(&effects), [2]);
    leader.now = leader.now.plus(millis(50));
    let effects = leader.input(Input::Wake);
    assert!(effects.contains(&send(2, counting_heartbeat(2, 2, 2, 2), 1)));
    assert!(effects.contains(&send(3, heartbeat(2, 0, 2), 1)), "node 3 has acknowledged nothing");
}

#[test]
fn trap_37_matched_entries_stay_matched_within_a_term() {
    // A brief timeout starts a pre-vote. The leader resends nothing afterwards.
    let mut one = Harness::new(1, Vec::new());
    one.receive(2, append(2, at(0, 0), 0, vec![entry(2, 1)]));
    one.now = one.replica.deadline();
    one.input(Input::Wake);
    assert_eq!(one.replica.status().role, Role::PreCandidate);
    assert_eq!(commits(&one.receive(2, heartbeat(2, 1, 2))), [1]);
}

#[test]
fn trap_34_stopping_leader_transfers_without_losing_proposals() {
    for seed in 0..20 {
        let mut cluster = Cluster::settled(3, seed);
        let shutting_down = cluster.leader().unwrap();
        let other = cluster.follower();
        let mut requested = Vec::new();
        for n in 0..20 {
            requested.push(
                cluster.propose(if n % 2 == 0 { shutting_down } else { other }, &format!("{n}")),
            );
        }
        cluster.run_for(Micros(seed * 50));
        cluster.input(shutting_down, Input::Shutdown);
        let since = cluster.now;
        let late = cluster.propose(shutting_down, "too late");
        assert_eq!(cluster.outcomes[&late], Outcome::NotAccepted(ProposeError::Draining));
        cluster.run_until("a successor", |cluster| {
            cluster.leader().is_some_and(|leader| leader != shutting_down)
        });
        assert!(cluster.now.since(since) < millis(50), "{:?}", cluster.now.since(since));
        cluster.run_for(millis(100));
        for id in requested {
            let outcome = cluster.outcomes[&id];
            let drained = outcome == Outcome::NotAccepted(ProposeError::Draining);
            assert!(drained || matches!(outcome, Outcome::Committed(_)), "{outcome:?}");
        }
        let status = cluster.replica(shutting_down).status();
        assert!(status.draining && status.role == Role::Follower);
        // Its clients' later proposals are forwarded to the successor.
        let passed_on = cluster.propose(shutting_down, "passed on");
        cluster.run_for(millis(100));
        assert_matches!(cluster.outcomes[&passed_on], Outcome::Committed(_));
        cluster.check_settled();
    }
}

#[test]
fn trap_34_transfer_without_a_successor_ends() {
    let mut cluster = Cluster::settled(3, 2);
    let shutting_down = cluster.leader().unwrap();
    cluster.isolate(shutting_down);
    cluster.propose(shutting_down, "nobody hears this");
    cluster.input(shutting_down, Input::Shutdown);
    cluster.run_for(millis(151));
    assert_ne!(cluster.replica(shutting_down).status().role, Role::Leader);

    let mut alone = Cluster::settled(1, 2);
    let id = alone.propose(NodeId(1), "the last");
    alone.input(NodeId(1), Input::Shutdown);
    alone.run_for(millis(5));
    assert_matches!(alone.outcomes[&id], Outcome::Committed(_));
    assert_eq!(alone.replica(NodeId(1)).status().role, Role::Follower);
}

#[test]
fn trap_40_deposed_leader_serves_no_read() {
    let mut cluster = Cluster::settled(3, 9);
    let old = cluster.leader().unwrap();
    cluster.isolate(old);
    let stale = cluster.read(old);
    cluster.run_until("another leader", |cluster| {
        cluster.leader().is_some_and(|leader| leader != old)
    });
    let new = cluster.leader().unwrap();
    cluster.propose(new, "news");
    let during = cluster.read(old);
    cluster.run_for(millis(500));
    assert_eq!(cluster.reads[&stale], None, "the read fails instead of hanging");
    assert_eq!(cluster.reads[&during], None);
}

#[test]
fn trap_40_round_started_before_the_read_does_not_count() {
    let mut one = Harness::lead(1, Vec::new());
    one.sync();
    one.receive(2, appended(2, 1));
    // Round 1 was sent at the election.
    one.input(Input::Read { id: ReadId(1) });
    assert_eq!(one.receive(2, heartbeat_response(2, 1, EPOCH)), []);
    one.input(Input::Read { id: ReadId(2) });
    let ready = Effect::ReadReady { id: ReadId(1), index: Index(1) };
    let effects = one.receive(2, heartbeat_response(2, 2, EPOCH));
    assert_eq!(effects[0], ready);
    assert!(!effects.contains(&Effect::ReadReady { id: ReadId(2), index: Index(1) }));
    let effects = one.receive(2, heartbeat_response(2, 3, EPOCH));
    assert_eq!(effects, [Effect::ReadReady { id: ReadId(2), index: Index(1) }]);
}

#[test]
fn trap_41_new_leader_serves_no_read_before_its_first_commit() {
    let mut one = Harness::lead(1, vec![entry(1, 1)]);
    one.input(Input::Read { id: ReadId(1) });
    one.receive(2, heartbeat_response(2, 1, EPOCH));
    one.sync();
    let effects = one.receive(2, appended(2, 2));
    assert!(commits(&effects) == [2] && effects.contains(&send(3, heartbeat(2, 0, 2), 1)));
    let effects = one.receive(3, heartbeat_response(2, 2, EPOCH));
    assert_eq!(effects, [Effect::ReadReady { id: ReadId(1), index: Index(2) }]);
}

#[test]
fn trap_43_an_outcome_that_cannot_be_known_is_unknown() {
    let mut one = Harness::new(1, Vec::new());
    assert_eq!(
        one.propose(1, b"x"),
        [Effect::Reply {
            id: ProposalId(1),
            outcome: Outcome::NotAccepted(ProposeError::NoLeader)
        }]
    );
    let unknown = |id| Effect::Reply { id: ProposalId(id), outcome: Outcome::Unknown };
    // The link to the leader breaks before its response arrives.
    one.receive(2, heartbeat(2, 0, 1));
    one.propose(2, b"x");
    let lost = Input::Link { peer: NodeId(2), event: LinkEvent::Lost };
    assert_eq!(one.input(lost)[0], unknown(2));
    // Another entry is committed at the proposal's index.
    one.receive(2, heartbeat(2, 0, 2));
    let up = Input::Link { peer: NodeId(2), event: LinkEvent::Up(voter(2)) };
    one.input(up);
    let requested = one.propose(3, b"x");
    let Effect::Send { message: Message::Forward { id, .. }, .. } = requested[0] else {
        panic!("{requested:?}")
    };
    one.receive(2, Message::Forwarded { id, outcome: Ok(at(2, 1)) });
    let effects = one.receive(3, append(3, at(0, 0), 1, vec![entry(3, 1)]));
    assert!(effects.contains(&unknown(3)));
    // The leader disappears after responding.
    let requested = one.propose(4, b"x");
    let Effect::Send { message: Message::Forward { id, .. }, .. } = requested[0] else {
        panic!("{requested:?}")
    };
    one.receive(3, Message::Forwarded { id, outcome: Ok(at(3, 2)) });
    let until = one.now.plus(millis(600));
    let mut replies = Vec::new();
    while one.replica.deadline() <= until {
        one.now = one.replica.deadline();
        replies.extend(one.input(Input::Wake));
    }
    assert!(replies.contains(&unknown(4)), "within an election of losing the leader");
}

/// Trap 43: no older entry can commit after one of a newer term, so its proposal fails immediately.
#[test]
fn trap_43_proposal_fails_at_the_next_leaders_first_commit() {
    let mut one = Harness::new(1, Vec::new());
    one.receive(2, heartbeat(2, 0, 1));
    let request_change = |one: &mut Harness, id, place| {
        let requested = one.propose(id, b"x");
        let Effect::Send { message: Message::Forward { id, .. }, .. } = requested[0] else {
            panic!("{requested:?}")
        };
        one.receive(2, Message::Forwarded { id, outcome: Ok(place) })
    };
    assert_eq!(request_change(&mut one, 1, at(2, 7)), []);
    // The next leader never saw it.
    let no_op = Entry::new(1, 3, EntryKind::NoOp, Bytes::new());
    let effects = one.receive(3, append(3, at(0, 0), 0, vec![no_op]));
    let reply = |effects: &replication::Effects| {
        effects.iter().any(|effect| matches!(effect, Effect::Reply { .. }))
    };
    assert!(!reply(&effects), "the outcome is open until the new leader commits");
    let unknown = Effect::Reply { id: ProposalId(1), outcome: Outcome::Unknown };
    assert_eq!(one.receive(3, heartbeat(3, 1, 1))[1..], [Effect::Commit(Index(1)), unknown]);
}

#[test]
fn trap_43_client_gets_an_outcome_soon_after_its_leader_dies() {
    for seed in 0..20 {
        let mut cluster = Cluster::settled(3, seed);
        let (leader, other) = (cluster.leader().unwrap(), cluster.follower());
        let id = cluster.propose(other, "was it taken?");
        cluster.run_for(Micros(seed * 100));
        cluster.kill(leader, false);
        let killed = cluster.now;
        cluster.run_until("an outcome", |cluster| cluster.outcomes.contains_key(&id));
        assert!(cluster.now.since(killed) <= millis(550), "{:?}", cluster.now.since(killed));
    }
}

#[test]
fn log_backtracking_skips_a_term_at_a_time() {
    // Raft §5.3: the leader has 1 1 1 4 4 5 5, the follower 1 1 1 2 2 3 3 3.
    let terms = |terms: &[u64]| -> Vec<Entry> {
        terms.iter().zip(1..).map(|(term, index)| entry(*term, index)).collect()
    };
    let mut follower = Harness::new(6, terms(&[1, 1, 1, 2, 2, 3, 3, 3]));
    let mut leader = Harness::lead(5, terms(&[1, 1, 1, 4, 4, 5, 5]));
    let probe = append(6, at(5, 7), 0, Vec::new());
    let refusal = follower.receive(2, probe);
    assert_eq!(refusal[1], send(2, conflict(6, at(5, 7), at(3, 7)), 0), "{refusal:?}");
    let next = leader.receive(2, conflict(6, at(5, 7), at(3, 7)));
    let [Effect::Fetch { fetch, first, last, .. }] = next[..] else { panic!("{next:?}") };
    assert_eq!((first, last), (Index(4), Index(7)), "one probe finds the match point");
    let entries = terms(&[1, 1, 1, 4, 4, 5, 5]).split_off(3);
    let next = leader.input(Input::Fetched { fetch, entries: entries.clone() });
    assert_eq!(next, [send(2, append(6, at(1, 3), 0, entries), 1)]);
    assert_eq!(
        leader.receive(2, conflict(6, at(5, 7), at(3, 7))),
        [],
        "a duplicate response is stale"
    );
}

/// Trap 17: an append with a flipped bit also counts as malformed.
#[test]
fn a_malformed_append_is_ignored() {
    let mut broken = entry(2, 1);
    broken.checksum ^= 1;
    let config = Entry::new(1, 2, EntryKind::Config, Bytes::from_static(b"garbage"));
    for (previous, entries) in [
        (at(0, 0), vec![entry(2, 2)]),
        (at(0, 0), vec![entry(2, 1), entry(1, 2)]),
        (at(0, 0), vec![entry(3, 1)]),
        (at(0, 0), vec![broken]),
        (at(0, 0), vec![config]),
        (at(2, u64::MAX), vec![entry(2, 0)]),
        (at(2, 0), Vec::new()),
        (at(3, 1), Vec::new()),
    ] {
        let mut one = Harness::new(2, Vec::new());
        let effects = one.receive(2, append(2, previous, 9, entries));
        assert_eq!(effects.len(), 1, "only the leader is noted: {effects:?}");
        assert_eq!(one.replica.status().last, at(0, 0));
    }
}

#[test]
fn a_failover_takes_about_two_tenths_of_a_second() {
    let mut spans: Vec<u64> = (0..200)
        .map(|seed| {
            let mut cluster = Cluster::settled(3, seed);
            for node in cluster.nodes.values_mut() {
                node.fsync = Micros(2_000);
            }
            cluster.run_for(Micros(seed * 777 % 50_000));
            cluster.kill(cluster.leader().unwrap(), false);
            let (killed, before) = (cluster.now, cluster.committed.len());
            cluster.run_until("a commit", |cluster| cluster.committed.len() > before);
            cluster.now.since(killed).0 / 1_000
        })
        .collect();
    spans.sort_unstable();
    let (median, worst) = (spans[spans.len() / 2], spans[spans.len() - 1]);
    assert!(median <= 200 && worst <= 300, "median {median} ms, worst {worst} ms");
}

#[test]
fn an_announced_step_down_elects_at_once() {
    let mut cluster = Cluster::settled(3, 3);
    let leader = cluster.leader().unwrap();
    cluster.kill(leader, false);
    let (killed, before) = (cluster.now, cluster.committed.len());
    for peer in cluster.peers_of(leader) {
        let event = LinkEvent::SteppedDown;
        cluster.input(peer, Input::Link { peer: leader, event });
    }
    cluster.run_until("a commit", |cluster| cluster.committed.len() > before);
    assert!(cluster.now.since(killed) < millis(10), "{:?}", cluster.now.since(killed));
}

#[test]
fn maximum_values_do_not_panic() {
    let largest = at(u64::MAX, u64::MAX);
    let term = Term(u64::MAX);
    for term in [term, Term(2), Term(1)] {
        for message in [
            append(term.0, largest, u64::MAX, Vec::new()),
            append(term.0, at(1, 1), u64::MAX, vec![entry(term.0, u64::MAX)]),
            heartbeat(term.0, u64::MAX, u64::MAX),
            heartbeat_response(term.0, u64::MAX, Micros(u64::MAX)),
            appended(term.0, u64::MAX),
            conflict(term.0, largest, largest),
            Message::Election(election::Message::PreVote { term, last: largest }),
            Message::Election(election::Message::PreVoteResponse { term, granted: true }),
            Message::Election(election::Message::PreVoteResponse { term, granted: false }),
            Message::Election(election::Message::Vote { term, last: largest, transfer: true }),
            Message::Election(election::Message::VoteResponse { term, granted: true }),
            Message::TimeoutNow { term },
            Message::Forwarded { id: u64::MAX, outcome: Ok(largest) },
            Message::ForwardedBatch { id: u64::MAX, at: largest, count: u16::MAX },
            Message::ForwardBatch { id: u64::MAX, bodies: vec!["a".into(), "b".into()] },
            Message::ReadResponse { id: u64::MAX, index: Some(Index(u64::MAX)) },
        ] {
            for mut one in [Harness::new(1, vec![entry(1, 1)]), Harness::lead(1, vec![entry(1, 1)])]
            {
                one.receive(2, message.clone());
                for _ in 0..10 {
                    one.now = one.now.max(one.replica.deadline().min(one.now.plus(millis(100))));
                    one.input(Input::Wake);
                    one.sync();
                }
            }
        }
    }
}
