//! Leaderless recovery of a damaged log: the voters queried, the terms used, and when entries may be discarded.

use election::{EntryId, Index, Micros, Term};
use replication::{
    Boot, ClusterConfig, Effect, Effects, Input, LinkEvent, LostRange, Member, Message, Role,
};
use wal::{FaultyKind, FaultyRange, Op};

use super::{
    disk::voter,
    harness::{Harness, append, at, bound_boot, entry, heartbeat, persist, send},
    repair,
};

/// The node's term at startup, and so the newest possible term of a lost entry.
const TERM: u64 = 5;

fn lost(kind: FaultyKind, first: u64, last: u64, terms: (u64, u64)) -> FaultyRange {
    FaultyRange { first, last, term_min: terms.0, term_max: terms.1, kind }
}

fn suspect(first: u64, last: u64) -> FaultyRange {
    lost(FaultyKind::Suspect, first, last, (1, 1))
}

fn corrupt(first: u64, last: u64) -> FaultyRange {
    lost(FaultyKind::Corrupt, first, last, (1, 1))
}

fn end_unknown(first: u64) -> FaultyRange {
    lost(FaultyKind::EndUnknown, first, u64::MAX, (1, u64::MAX))
}

/// Node 1 of `nodes`, linked to all others, with four entries of term 1 and these faulty ranges.
fn damaged_node(nodes: u64, faulty: Vec<FaultyRange>) -> Harness {
    let entries = (1..=4).map(|index| entry(1, index)).collect();
    linked(Boot { faulty, ..bound_boot(nodes, TERM, entries) }, nodes)
}

fn linked(boot: Boot, nodes: u64) -> Harness {
    let mut one = Harness::boot(boot);
    for peer in 2..=nodes {
        let event = LinkEvent::Up(voter(peer));
        one.input(Input::Link { peer: voter(peer).node, event });
    }
    one
}

/// The id, term and receivers of the latest request.
fn request(effects: &Effects) -> Option<(u64, u64, Vec<u64>)> {
    let requests = effects.iter().filter_map(|effect| match effect {
        Effect::Send { to, message: Message::RecoveryRequest { id, term }, .. } => {
            Some((*id, term.0, to.node.0))
        }
        _ => None,
    });
    let requests: Vec<_> = requests.collect();
    let &(id, term, _) = requests.last()?;
    let of_it = requests.iter().filter(|request| request.0 == id);
    Some((id, term, of_it.map(|request| request.2).collect()))
}

/// Advances time to the next request.
fn next_request(one: &mut Harness) -> (u64, u64, Vec<u64>) {
    for _ in 0..9 {
        one.now = one.now.max(one.replica.deadline());
        if let Some(requested) = request(&one.input(Input::Wake)) {
            return requested;
        }
    }
    panic!("no request was sent: {:?}", one.replica.status());
}

fn is_quiet(one: &mut Harness) -> bool {
    (0..9).all(|_| {
        one.now = one.now.max(one.replica.deadline().min(one.now.plus(Micros(100_000))));
        request(&one.input(Input::Wake)).is_none()
    })
}

fn response(one: &Harness, id: u64, term: u64, readable: EntryId) -> Message {
    damaged_response(one, id, term, (readable, readable))
}

/// A response from a voter that certainly held more than it can read.
fn damaged_response(one: &Harness, id: u64, term: u64, ends: (EntryId, EntryId)) -> Message {
    let status = one.replica.status();
    response_with_config(id, term, ends, status.config_index, &status.config)
}

fn response_with_config(
    id: u64,
    term: u64,
    ends: (EntryId, EntryId),
    config_index: Index,
    config: &ClusterConfig,
) -> Message {
    let (readable, held) = ends;
    let config = config.encode().into();
    Message::RecoveryResponse {
        id,
        term: Term(term),
        has_leader: false,
        readable,
        held,
        config_index,
        config,
    }
}

fn has_a_leader(one: &Harness, id: u64, term: u64) -> Message {
    let (config_index, config) = (Index(0), one.replica.status().config.encode().into());
    let (readable, held) = (at(1, 4), at(1, 4));
    Message::RecoveryResponse {
        id,
        term: Term(term),
        has_leader: true,
        readable,
        held,
        config_index,
        config,
    }
}

fn ops(effects: &Effects) -> Vec<&Op> {
    let ops = effects.iter().filter_map(|effect| match effect {
        Effect::Persist { op, .. } => Some(op),
        _ => None,
    });
    ops.collect()
}

fn new_term(term: u64) -> Op {
    Op::HardState(wal::HardState { term, voted_for: None })
}

fn grants(one: &mut Harness, term: u64, last: EntryId) -> bool {
    let vote = Message::Election(election::Message::PreVote { term: Term(term), last });
    one.receive(2, vote).iter().any(|effect| {
        matches!(
            effect,
            Effect::Send {
                message: Message::Election(election::Message::PreVoteResponse {
                    granted: true,
                    ..
                }),
                ..
            }
        )
    })
}

/// Makes all peers respond that they have no leader, so that the node adopts a new term. Returns the request in
/// that term.
fn in_new_term(one: &mut Harness) -> (u64, u64, Vec<u64>) {
    let (id, term, others) = next_request(one);
    let mut effects = Effects::new();
    for node in &others {
        assert_eq!(ops(&effects), Vec::<&Op>::new(), "no new term before all have responded");
        effects = one.receive(*node, response(one, id, term, at(1, 2)));
    }
    assert_eq!(ops(&effects), [&new_term(TERM + 1)], "{effects:?}");
    let requested = request(&effects).expect("the request is repeated immediately");
    assert_eq!((requested.1, &requested.2), (TERM + 1, &others));
    one.sync();
    requested
}

/// Trap 13: there is no leader, and no voter can read the lost entries. They are discarded once every voter has
/// confirmed that from a newer term, and the node can then campaign.
#[test]
fn trap_13_entries_no_voter_can_read_are_discarded_in_a_new_term() {
    for (faulty, cut, readable) in [
        (vec![end_unknown(5)], None, at(1, 4)),
        (vec![suspect(3, 4)], Some(2), at(1, 2)),
        (vec![suspect(3, 4), end_unknown(5)], Some(2), at(1, 2)),
        (vec![corrupt(4, 4)], Some(3), at(1, 3)),
        (vec![corrupt(3, 3), suspect(4, 4)], Some(2), at(1, 2)),
        (vec![corrupt(4, 4), end_unknown(5)], Some(3), at(1, 3)),
    ] {
        let mut one = damaged_node(3, faulty.clone());
        let (id, term, _) = in_new_term(&mut one);
        // A response from a term in which the voter could still acknowledge the lost entries does not count.
        assert_eq!(ops(&one.receive(2, response(&one, id, TERM, readable))), Vec::<&Op>::new());
        assert_eq!(ops(&one.receive(3, response(&one, id, term, readable))), Vec::<&Op>::new());
        assert_eq!(one.replica.status().faulty, faulty);
        let effects = one.receive(2, response(&one, id, term, readable));
        let settles = faulty.contains(&end_unknown(5));
        let mut expected: Vec<Op> = cut.map(Op::TruncateAfter).into_iter().collect();
        expected.extend(settles.then_some(Op::Settle));
        assert_eq!(ops(&effects), expected.iter().collect::<Vec<_>>(), "{faulty:?}");
        let status = one.replica.status();
        assert_eq!((&status.faulty, status.last), (&Vec::new(), readable));
        assert_eq!(status.discarded_from, Some(readable.index.next()));
        one.sync();
        one.now = one.now.plus(Micros::from_millis(1_000));
        one.input(Input::Wake);
        assert_eq!(one.replica.status().role, Role::PreCandidate);
        assert!(is_quiet(&mut one), "no further requests are sent");
    }
}

/// If another voter can read further, nothing is discarded. That voter may get this node's vote, but no shorter log
/// may.
#[test]
fn trap_13_only_the_longest_readable_log_gets_the_vote() {
    let mut one = damaged_node(3, vec![end_unknown(5)]);
    assert!(!grants(&mut one, 9, at(TERM, 99)), "the log may have been longer");
    let (id, term, _) = in_new_term(&mut one);
    one.receive(2, response(&one, id, term, at(2, 6)));
    assert!(!grants(&mut one, 9, at(2, 7)), "node 3 has not responded yet");
    assert_eq!(ops(&one.receive(3, response(&one, id, term, at(1, 9)))), Vec::<&Op>::new());
    assert!(!grants(&mut one, 9, at(2, 5)));
    assert!(!grants(&mut one, 9, at(1, 9)));
    assert!(grants(&mut one, 9, at(2, 6)));
    assert_eq!(one.replica.status().faulty, [end_unknown(5)]);
    assert_eq!(one.replica.status().discarded_from, None);
    assert!(grants(&mut one, 9, at(4, 5)), "a log of a later term is complete");
    // New damage invalidates the earlier conclusion.
    one.input(Input::Damaged { ranges: vec![corrupt(2, 2)] });
    assert!(!grants(&mut one, 9, at(2, 6)));
}

/// F16: if a commit quorum knows that it lost entries, they may have been committed. Nothing is discarded, and no
/// log without them is elected.
#[test]
fn trap_13_entries_lost_by_a_commit_quorum_are_not_discarded() {
    let (lost_there, shorter) = ((at(1, 2), at(1, 4)), (at(1, 2), at(1, 2)));
    for (faulty, other, goes) in [
        (corrupt(3, 4), lost_there, false),
        (corrupt(3, 4), shorter, true),
        (suspect(3, 4), lost_there, true),
        // A hole, followed by a readable entry.
        (corrupt(3, 3), lost_there, false),
        (corrupt(3, 3), shorter, true),
        (suspect(3, 3), lost_there, true),
    ] {
        let mut one = damaged_node(3, vec![faulty]);
        let (id, term, _) = in_new_term(&mut one);
        one.receive(2, damaged_response(&one, id, term, other));
        let effects = one.receive(3, response(&one, id, term, at(1, 2)));
        let expected: Vec<Op> = goes.then_some(Op::TruncateAfter(2)).into_iter().collect();
        assert_eq!(ops(&effects), expected.iter().collect::<Vec<_>>(), "{faulty:?} {other:?}");
        assert_eq!(one.replica.status().discarded_from, goes.then_some(Index(3)));
        assert_eq!(grants(&mut one, 9, at(1, 2)), goes);
    }
}

/// A committed entry waits for a voter that can read it, and no shorter log gets the vote.
#[test]
fn trap_13_committed_entry_is_never_discarded() {
    let entries = (1..=4).map(|index| entry(1, index)).collect();
    let (commit, faulty) = (Index(4), vec![suspect(4, 4)]);
    let mut one = linked(Boot { commit, faulty, ..bound_boot(3, TERM, entries) }, 3);
    let (id, term, _) = in_new_term(&mut one);
    for node in [2, 3] {
        assert_eq!(ops(&one.receive(node, response(&one, id, term, at(1, 3)))), Vec::<&Op>::new());
    }
    assert!(!grants(&mut one, 9, at(1, 3)));
    assert!(grants(&mut one, 9, at(1, 4)));
}

/// Trap 13: a torn write may leave readable entries after lost ones. If no other log reaches the lost ones, they
/// were never committed, and the log is truncated there.
#[test]
fn trap_13_hole_that_no_other_log_reaches_is_discarded() {
    for (end, goes) in [(at(1, 1), true), (at(2, 1), true), (at(1, 2), false), (at(2, 9), false)] {
        let mut one = damaged_node(3, vec![suspect(2, 3)]);
        let (id, term, _) = in_new_term(&mut one);
        assert_eq!(ops(&one.receive(2, response(&one, id, term, at(1, 1)))), Vec::<&Op>::new());
        let effects = one.receive(3, response(&one, id, term, end));
        let expected: Vec<Op> = goes.then_some(Op::TruncateAfter(1)).into_iter().collect();
        assert_eq!(ops(&effects), expected.iter().collect::<Vec<_>>(), "{end:?}");
        let status = one.replica.status();
        assert_eq!(status.faulty.is_empty(), goes);
        assert_eq!(status.discarded_from, goes.then_some(Index(2)));
    }
}

/// The lost entry 3 may be node 3's, and committed. Entry 4 is on no other node, and would block every election.
#[test]
fn trap_13_anchor_that_no_other_log_reaches_is_discarded() {
    for (end, goes) in [(at(1, 3), true), (at(1, 9), true), (at(2, 4), false)] {
        let entries = vec![entry(1, 1), entry(1, 2), entry(1, 3), entry(2, 4)];
        let faulty = vec![lost(FaultyKind::Corrupt, 3, 3, (1, 2))];
        let mut one = linked(Boot { faulty: faulty.clone(), ..bound_boot(3, TERM, entries) }, 3);
        let (id, term, _) = in_new_term(&mut one);
        one.receive(2, response(&one, id, term, at(1, 2)));
        let effects = one.receive(3, response(&one, id, term, end));
        assert_eq!(ops(&effects), Vec::from_iter(goes.then_some(&Op::TruncateAfter(3))));
        assert_eq!(one.replica.status().faulty, faulty);

        let (id, term, _) = next_request(&mut one);
        one.receive(3, response(&one, id, term, end));
        assert!(!grants(&mut one, term + 1, at(1, 2)), "this log may lack a committed entry");
        assert!(grants(&mut one, term + 2, end));
    }
}

/// The peers have the lost entry 2, but not entry 3. While the hole stays, entry 4 blocks every election.
#[test]
fn trap_13_hole_that_another_log_reaches_in_part_is_repaired_up_to_there() {
    let mut one = damaged_node(3, vec![corrupt(2, 3)]);
    let (id, term, _) = in_new_term(&mut one);
    one.receive(2, response(&one, id, term, at(1, 2)));
    one.receive(3, response(&one, id, term, at(1, 2)));
    let (to, id, wanted, anchor) = repair::next_request(&mut one);
    assert_eq!((wanted, anchor), ((2, 2), at(1, 2)));
    one.receive(to, repair::repair_response(id, term, None, Some(vec![entry(1, 2)])));
    one.sync();

    let (id, term, _) = next_request(&mut one);
    let effects = one.receive(3, response(&one, id, term, at(1, 2)));
    assert_eq!(ops(&effects), [&Op::TruncateAfter(2)]);
    assert!(grants(&mut one, term + 1, at(1, 2)));
}

/// A hole that another log reaches is not discarded, because it can be repaired from there.
#[test]
fn repairable_hole_is_kept_when_the_end_is_settled() {
    let hole = corrupt(2, 2);
    let mut one = damaged_node(3, vec![hole, end_unknown(5)]);
    let (id, term, _) = in_new_term(&mut one);
    one.receive(2, response(&one, id, term, at(1, 4)));
    assert_eq!(ops(&one.receive(3, response(&one, id, term, at(1, 3)))), [&Op::Settle]);
    assert_eq!(one.replica.status().faulty, [hole]);
    one.now = one.now.plus(Micros::from_millis(1_000));
    one.input(Input::Wake);
    assert_eq!(one.replica.status().role, Role::Follower, "the log is still damaged");
}

/// A damaged node deposes no leader: no term starts while any voter has one, and responses from before a leader
/// contact expire.
#[test]
fn trap_28_damaged_node_does_not_depose_a_leader() {
    let mut one = damaged_node(3, vec![end_unknown(5)]);
    let (id, term, _) = next_request(&mut one);
    one.receive(2, response(&one, id, term, at(1, 2)));
    let effects = one.receive(3, has_a_leader(&one, id, term));
    assert_eq!(ops(&effects), Vec::<&Op>::new());
    // Node 3 sends one heartbeat as leader, and then stops.
    one.receive(3, heartbeat(TERM + 1, 0, 1));
    assert!(request(&one.input(Input::Wake)).is_none());
    assert!(one.replica.deadline() > one.now, "the replica does not busy-loop");
    assert_eq!(ops(&one.receive(3, response(&one, id, TERM + 1, at(1, 2)))), Vec::<&Op>::new());
    one.now = one.now.plus(Micros::from_millis(1_000));
    let (id, term, _) = next_request(&mut one);
    assert_eq!(term, TERM + 1);
    let before = one.receive(2, response(&one, id, term, at(1, 2)));
    assert_eq!(ops(&before), Vec::<&Op>::new(), "node 3 must respond again");
    assert_eq!(ops(&one.receive(3, response(&one, id, term, at(1, 2)))), [&Op::Settle]);
}

/// The receiver adopts the term before it responds, unless it has a leader.
#[test]
fn response_waits_for_the_term_and_the_log() {
    let mut one = Harness::new(1, vec![entry(1, 1)]);
    let (readable, config) = (at(1, 1), one.replica.status().config.encode());
    let recovery_request = |term| Message::RecoveryRequest { id: 7, term: Term(term) };
    let recovery_response = |term, has_leader, readable| Message::RecoveryResponse {
        id: 7,
        term: Term(term),
        has_leader,
        readable,
        held: readable,
        config_index: Index(0),
        config: config.clone().into(),
    };
    let effects = one.receive(3, recovery_request(4));
    assert!(effects.contains(&persist(1, new_term(4))), "{effects:?}");
    assert_eq!(effects.last(), Some(&send(3, recovery_response(4, false, readable), 1)));
    // A leader's entries are durable before a response reports them.
    one.receive(2, append(4, at(1, 1), 0, vec![entry(4, 2)]));
    assert_eq!(
        one.receive(3, recovery_request(9)),
        [send(3, recovery_response(4, true, at(4, 2)), 2)]
    );
    let mut leader = Harness::lead(1, Vec::new());
    let term = leader.replica.status().term.0;
    assert_eq!(
        leader.receive(3, recovery_request(9)),
        [send(3, recovery_response(term, true, at(term, 1)), 2)]
    );
}

/// Traps 13 and 14: a voter with a damaged end reports its last readable entry, and the last one that it certainly
/// held.
#[test]
fn damaged_voter_reports_what_it_can_read() {
    for (faulty, readable, held) in [
        (vec![suspect(3, 4), end_unknown(5)], 2, 2),
        (vec![corrupt(3, 3), suspect(4, 4)], 2, 3),
        (vec![corrupt(2, 2)], 4, 4),
    ] {
        let mut one = damaged_node(3, faulty.clone());
        let effects = one.receive(2, Message::RecoveryRequest { id: 7, term: Term(9) });
        let reported = effects.iter().find_map(|effect| match effect {
            Effect::Send {
                message: Message::RecoveryResponse { readable, held, term, .. },
                ..
            } => Some((*readable, *held, *term)),
            _ => None,
        });
        assert_eq!(reported, Some((at(1, readable), at(1, held), Term(9))));
        assert_eq!(one.replica.status().faulty, faulty);
    }
}

/// Trap 20: the voters come from the newest readable configuration. Another store with a voter's node id does not
/// count.
#[test]
fn trap_20_voters_of_the_newest_configuration_are_queried() {
    let mut one = damaged_node(3, vec![end_unknown(5)]);
    let mut newest = one.replica.status().config;
    let fourth = voter(4);
    let (peer, client) = ("h:4".to_owned(), "https://h:4".to_owned());
    newest.voters.push(Member { node: fourth.node, store: Some(fourth.store), peer, client });
    let ends = (at(1, 2), at(1, 2));
    let notice = |id, term, index| response_with_config(id, term, ends, Index(index), &newest);
    let (id, term, others) = next_request(&mut one);
    assert_eq!(others, [2, 3]);
    one.receive(2, notice(id, term, 4));
    assert_eq!(ops(&one.receive(3, response(&one, id, term, at(1, 2)))), Vec::<&Op>::new());
    let (id, term, others) = next_request(&mut one);
    assert_eq!((term, &others[..]), (TERM, &[2, 3, 4][..]));
    let other_store = election::VoterId { store: voter(9).store, ..fourth };
    assert_eq!(ops(&one.receive_from(other_store, notice(id, term, 4))), Vec::<&Op>::new());
    assert_eq!(ops(&one.receive(4, notice(id, term, 4))), [&new_term(TERM + 1)]);
    let (id, term, _) = next_request(&mut one);
    for node in [2, 3] {
        assert_eq!(ops(&one.receive(node, notice(id, term, 4))), Vec::<&Op>::new());
    }
    assert_eq!(ops(&one.receive(4, notice(id, term, 4))), [&Op::Settle]);
}

/// Any absent voter may have the entry. Nothing is concluded without every voter, from a response to another
/// request, or before the new term.
#[test]
fn nothing_is_concluded_without_every_voter() {
    let mut one = damaged_node(5, vec![suspect(4, 4)]);
    let (id, term, others) = next_request(&mut one);
    assert_eq!(others, [2, 3, 4, 5]);
    for node in [2, 3, 4] {
        one.receive(node, response(&one, id, term, at(1, 3)));
    }
    assert_eq!(ops(&one.receive(5, response(&one, id + 100, term, at(1, 3)))), Vec::<&Op>::new());
    assert_eq!(ops(&one.receive(5, response(&one, 0, term, at(1, 3)))), Vec::<&Op>::new());
    assert_eq!(one.replica.status().term, Term(TERM));
    assert!(!grants(&mut one, 9, at(1, 3)));
    one.input(Input::Link { peer: voter(5).node, event: LinkEvent::Lost });
    let unrecoverable = LostRange {
        first: Index(4),
        last: Some(Index(4)),
        queried: [2, 3, 4].map(|node| voter(node).node).to_vec(),
    };
    assert_eq!(
        one.replica.status().unrecoverable,
        [unrecoverable],
        "no reachable voter has the entry"
    );
}
