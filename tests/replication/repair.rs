//! Log repair: the messages, writes and refused votes of a node with a damaged log.

use election::{EntryId, Index, NodeId, Term};
use replication::{Boot, Effect, Effects, Fitness, Halt, Input, LinkEvent, Message, Role};
use wal::{Entry, EntryKind, FaultyKind, FaultyRange, Op};

use super::{
    disk::voter,
    harness::{
        Harness, append, appended, at, bound_boot, commits, counting_heartbeat, entry, heartbeat,
        persist, send,
    },
};

fn lost(first: u64, last: u64, terms: (u64, u64)) -> FaultyRange {
    let kind = FaultyKind::Corrupt;
    FaultyRange { first, last, term_min: terms.0, term_max: terms.1, kind }
}

fn end_unknown(first: u64, term_min: u64) -> FaultyRange {
    let kind = FaultyKind::EndUnknown;
    FaultyRange { first, last: u64::MAX, term_min, term_max: u64::MAX, kind }
}

/// Node 1 of three in `term`, linked to both others, with these entries, some of them lost.
fn damaged(term: u64, entries: Vec<Entry>, faulty: Vec<FaultyRange>) -> Harness {
    let mut one = Harness::boot(Boot { faulty, ..bound_boot(3, term, entries) });
    for peer in [2, 3] {
        let event = LinkEvent::Up(voter(peer));
        one.input(Input::Link { peer: voter(peer).node, event });
    }
    one
}

fn of_term_one(count: u64) -> Vec<Entry> {
    (1..=count).map(|index| entry(1, index)).collect()
}

/// The receiver, id, range and anchor of a repair request.
fn request(effects: &Effects) -> Option<(u64, u64, (u64, u64), EntryId)> {
    effects.iter().find_map(|effect| match effect {
        Effect::Send {
            to,
            message: Message::RepairRequest { id, first, last, anchor, .. },
            ..
        } => Some((to.node.0, *id, (first.0, last.0), *anchor)),
        _ => None,
    })
}

/// Advances time to the next request.
pub(super) fn next_request(one: &mut Harness) -> (u64, u64, (u64, u64), EntryId) {
    for _ in 0..9 {
        one.now = one.now.max(one.replica.deadline());
        if let Some(requested) = request(&one.input(Input::Wake)) {
            return requested;
        }
    }
    panic!("no request was sent: {:?}", one.replica.status());
}

pub(super) fn repair_response(
    id: u64,
    term: u64,
    end: Option<u64>,
    entries: Option<Vec<Entry>>,
) -> Message {
    let (holds, entries) = (entries.is_some(), entries.unwrap_or_default());
    let first = Index(entries.first().map_or(1, |entry| entry.index));
    Message::RepairResponse { id, term: Term(term), end: end.map(Index), holds, first, entries }
}

fn vote(term: u64, last: EntryId) -> Message {
    Message::Election(election::Message::Vote { term: Term(term), last, transfer: false })
}

fn grants(effects: &Effects) -> bool {
    effects.iter().any(|effect| {
        matches!(
            effect,
            Effect::Send {
                message: Message::Election(election::Message::VoteResponse { granted: true, .. }),
                ..
            }
        )
    })
}

fn ops(effects: &Effects) -> Vec<&Op> {
    let ops = effects.iter().filter_map(|effect| match effect {
        Effect::Persist { op, .. } => Some(op),
        _ => None,
    });
    ops.collect()
}

/// Trap 13, F16: a node with a damaged log does not campaign, and votes for no log that ends before the last entry
/// it may have lost.
#[test]
fn trap_13_unreadable_entries_count_when_voting() {
    for (faulty, refused, granted) in [
        // The last entry is lost, and its term is known.
        (lost(3, 3, (1, 1)), at(1, 2), at(1, 3)),
        // The term is unknown, so the highest possible one counts.
        (lost(3, 3, (1, 4)), at(3, 9), at(4, 3)),
        // The length is unknown, so only a log of a later term is certainly no shorter.
        (end_unknown(4, 1), at(5, 99), at(6, 1)),
        // A hole in the middle leaves the end known.
        (lost(2, 2, (1, 1)), at(1, 2), at(1, 3)),
    ] {
        let mut one = damaged(5, of_term_one(3), vec![faulty]);
        one.now = one.now.plus(election::Micros::from_millis(10_000));
        one.input(Input::Wake);
        assert_eq!(
            one.replica.status().role,
            Role::Follower,
            "a node with {faulty:?} does not campaign"
        );
        let pre_vote =
            Message::Election(election::Message::PreVote { term: Term(8), last: refused });
        let response =
            Message::Election(election::Message::PreVoteResponse { term: Term(5), granted: false });
        assert!(one.receive(2, pre_vote).contains(&send(2, response, 0)), "{faulty:?}");
        assert!(!grants(&one.receive(2, vote(8, refused))), "{faulty:?} {refused:?}");
        assert!(grants(&one.receive(3, vote(9, granted))), "{faulty:?} {granted:?}");
    }
}

/// A checkpoint restores entries that every other log has purged. Without a leader, this log may be the only one
/// that can lead.
#[test]
fn lost_entry_purged_elsewhere_triggers_a_state_transfer() {
    let mut one = damaged(1, of_term_one(5), vec![lost(2, 3, (1, 1))]);
    for (first, is_purged) in [(2, false), (4, true)] {
        let (to, id, ..) = next_request(&mut one);
        let (first, entries) = (Index(first), Vec::new());
        let term = Term(1);
        let repair_response =
            Message::RepairResponse { id, term, end: None, holds: false, first, entries };
        let transfer = Effect::Transfer { from: voter(to) };
        assert_eq!(one.receive(to, repair_response).contains(&transfer), is_purged, "{first}");
    }
}

/// Traps 11 and 17, F16: lost entries are repaired from any node that has the anchor, leader or not.
#[test]
fn trap_17_lost_entry_is_repaired_from_any_log_with_the_anchor() {
    let mut one = damaged(1, of_term_one(5), vec![lost(2, 3, (1, 1))]);
    let (to, id, wanted, anchor) = next_request(&mut one);
    assert_eq!((wanted, anchor), ((2, 3), at(1, 3)), "its term is known");
    // The responder lacks the anchor and is not the leader, so nothing happens.
    assert_eq!(ops(&one.receive(to, repair_response(id, 1, None, None))), Vec::<&Op>::new());
    let (to, id, ..) = next_request(&mut one);
    // A response to another request, or from another node, is ignored.
    let good = || Some(vec![entry(1, 2), entry(1, 3)]);
    assert_eq!(one.receive(5 - to, repair_response(id, 1, None, good())), []);
    assert_eq!(one.receive(to, repair_response(id + 1, 1, None, good())), []);
    let effects = one.receive(to, repair_response(id, 1, None, good()));
    assert_eq!(
        effects[..2],
        [persist(1, Op::Repair(entry(1, 2))), persist(2, Op::Repair(entry(1, 3))),]
    );
    assert_eq!(one.replica.status().faulty, []);
    assert_eq!(one.replica.status().durable, Index(1), "not durable until the repair is synced");
    one.sync();
    assert_eq!(one.replica.status().durable, Index(5));
}

/// Log matching: a lost entry is not replaced while the leader may lack the local entry after it. The repair waits
/// until that is known, and a conflicting local entry is truncated first.
#[test]
fn trap_36_repair_never_mixes_two_logs() {
    let entries = vec![entry(1, 1), entry(1, 2), entry(3, 3)];
    let mut one = damaged(4, entries, vec![lost(2, 2, (1, 3))]);
    // The leader of term 5 has (2, 2), which fits the lost entry's term range but may be a different entry.
    let effects = one.receive(2, append(5, at(1, 1), 0, vec![entry(2, 2)]));
    assert_eq!(ops(&effects).len(), 1, "the term alone is written: {effects:?}");
    assert!(effects.contains(&send(2, appended(5, 1), 1)));
    let (to, id, wanted, anchor) = request(&effects).unwrap_or_else(|| next_request(&mut one));
    assert_eq!((to, wanted, anchor), (2, (2, 2), at(3, 3)), "the leader is queried first");
    let effects = one.receive(2, repair_response(id, 5, Some(3), None));
    assert_eq!(ops(&effects), [&Op::TruncateAfter(2)], "the local entry was never committed");
    assert!(!one.replica.status().faulty.is_empty());
    // No entry follows the lost one now, so the leader's replaces it.
    let effects = one.receive(2, append(5, at(1, 1), 0, vec![entry(2, 2), entry(5, 3)]));
    assert_eq!(ops(&effects), [&Op::Repair(entry(2, 2)), &Op::Append(vec![entry(5, 3)])]);
    assert_eq!(one.replica.status().faulty, []);
}

/// F16: a lost end of the log still counts when voting, until the leader's entries replace it. Nothing is truncated
/// just for being unreadable.
#[test]
fn trap_14_lost_end_is_replaced_not_truncated() {
    let mut one = damaged(2, of_term_one(4), vec![lost(3, 4, (1, 2))]);
    let effects = one.receive(2, append(2, at(1, 2), 0, vec![entry(2, 3)]));
    assert_eq!(ops(&effects), [&Op::Repair(entry(2, 3))]);
    assert_eq!(one.replica.status().last, at(2, 4));
    assert!(!grants(&one.receive(3, vote(9, at(2, 3)))), "4 may have been of term 2 as well");
    // This entry cannot be the lost one, so the lost one was never committed.
    let effects = one.receive(2, append(9, at(2, 3), 0, vec![entry(9, 4)]));
    assert_eq!(ops(&effects)[1..], [&Op::TruncateAfter(3), &Op::Append(vec![entry(9, 4)])]);
    assert_eq!(one.replica.status().faulty, []);
}

/// Traps 10 and 17: an unreadable entry is neither acknowledged to a leader nor published to the fold.
#[test]
fn trap_10_a_lost_entry_is_neither_acknowledged_nor_applied() {
    let mut one = damaged(2, of_term_one(3), vec![lost(2, 2, (1, 1))]);
    let effects = one.receive(2, append(2, at(1, 3), 3, vec![entry(2, 4)]));
    assert!(effects.contains(&send(2, appended(2, 1), 1)), "{effects:?}");
    assert_eq!(commits(&effects), [1]);
    let (_, id, ..) = request(&effects).unwrap_or_else(|| next_request(&mut one));
    let effects = one.receive(2, repair_response(id, 2, Some(4), Some(vec![entry(1, 2)])));
    assert_eq!(commits(&effects), [3]);
    assert!(effects.contains(&send(2, appended(2, 4), 2)), "after the repair: {effects:?}");
}

/// Trap 12: the end stays in doubt until the leader has reported its own end, and the log matches up to there. The
/// leader's term must be durable here, and have a committed entry.
#[test]
fn trap_12_only_the_leader_settles_a_doubtful_end() {
    let mut one = damaged(2, of_term_one(2), vec![end_unknown(3, 1)]);
    let (to, id, wanted, _) = next_request(&mut one);
    assert_eq!(wanted, (1, 0), "nothing but the end");
    assert_eq!(
        ops(&one.receive(to, repair_response(id, 2, Some(2), Some(Vec::new())))),
        Vec::<&Op>::new()
    );
    // Node 3 leads term 3. Its end is known, but its entry is not committed yet.
    let effects = one.receive(3, append(3, at(1, 2), 0, vec![entry(3, 3)]));
    let (to, id, ..) = request(&effects).unwrap_or_else(|| next_request(&mut one));
    let (to, id) = if to == 3 {
        (to, id)
    } else {
        one.receive(to, repair_response(id, 2, None, Some(Vec::new())));
        let (to, id, ..) = next_request(&mut one);
        (to, id)
    };
    assert_eq!(to, 3, "the leader is queried");
    one.receive(3, heartbeat(3, 0, 1));
    let effects = one.receive(3, repair_response(id, 3, Some(3), Some(Vec::new())));
    assert_eq!(ops(&effects), Vec::<&Op>::new());
    assert!(!grants(&one.receive(2, vote(4, at(2, 9)))));
    let effects = one.receive(3, append(3, at(3, 3), 3, Vec::new()));
    assert_eq!(ops(&effects), [&Op::Settle]);
    assert_eq!(one.replica.status().faulty, []);
}

/// Trap 37: a voter that lost acknowledged entries persists and reports that, and does not vote on its shortened
/// log. The leader does not count it until it has them again.
#[test]
fn trap_37_voter_that_lost_a_suffix_neither_votes_nor_counts() {
    let mut one = damaged(2, vec![entry(2, 1)], Vec::new());
    let effects = one.receive(2, counting_heartbeat(2, 0, 1, 3));
    let regressed = Message::Regressed { term: Term(2), matched: Index(3), end: Index(1) };
    assert_eq!(ops(&effects), [&Op::Doubt]);
    assert!(effects.contains(&send(2, regressed.clone(), 1)));
    assert!(!grants(&one.receive(3, vote(3, at(2, 3)))), "entry 4 may also have existed");
    // A duplicate heartbeat changes nothing.
    assert_eq!(ops(&one.receive(2, counting_heartbeat(2, 0, 1, 3))), Vec::<&Op>::new());

    let mut leader = Harness::lead(1, vec![entry(1, 1)]);
    leader.sync();
    assert_eq!(commits(&leader.receive(2, appended(2, 2))), [2]);
    let effects = leader.receive(2, regressed_to(2, 2, 1));
    assert!(effects.iter().any(|effect| matches!(effect,
        Effect::Send { message: Message::Append { previous, .. }, .. } if *previous == at(1, 1))));
    leader.propose(7, b"more");
    leader.sync();
    assert_eq!(commits(&leader.receive(2, appended(2, 1))), [], "less than it had");
    assert_eq!(commits(&leader.receive(2, appended(2, 3))), [3], "all of it, and more");
}

fn regressed_to(term: u64, matched: u64, end: u64) -> Message {
    Message::Regressed { term: Term(term), matched: Index(matched), end: Index(end) }
}

/// Trap 32: a leader that finds its log damaged transfers leadership, and is not chosen as a successor.
#[test]
fn trap_32_leader_with_a_lost_entry_transfers_leadership() {
    let mut one = Harness::lead(1, of_term_one(3));
    one.sync();
    for peer in [2, 3] {
        one.receive(peer, appended(2, 4));
    }
    let ranges = vec![lost(2, 2, (1, 1))];
    let effects = one.input(Input::Damaged { ranges: ranges.clone() });
    let over = Message::TimeoutNow { term: Term(2) };
    let notice = |to| effects.contains(&send(to, over.clone(), 1));
    assert!(notice(2) || notice(3), "{effects:?}");
    assert_eq!(one.replica.status().faulty, ranges);
    // As a follower, it reports itself as draining in every response.
    let effects = one.receive(2, heartbeat(3, 0, 1));
    let fitness = Fitness { draining: true, ..Fitness::default() };
    assert!(effects.iter().any(|effect| matches!(effect,
        Effect::Send { message: Message::HeartbeatResponse { fitness: found, .. }, .. }
            if *found == fitness)));
}

/// A node supplies its readable entries if it has the requester's anchor.
#[test]
fn repair_request_is_served_from_memory_or_disk() {
    let mut one = Harness::new(1, of_term_one(2));
    one.receive(2, append(2, at(1, 2), 0, vec![entry(2, 3), entry(2, 4)]));
    let repair_request = |first, last, anchor| Message::RepairRequest {
        epoch: None,
        id: 9,
        first: Index(first),
        last: Index(last),
        anchor,
    };
    let response = |first, entries| {
        let (id, term, first) = (9, Term(2), Index(first));
        send(3, Message::RepairResponse { id, term, end: None, holds: true, first, entries }, 1)
    };
    assert_eq!(one.receive(3, repair_request(3, 3, at(2, 4))), [response(3, vec![entry(2, 3)])]);
    let other = Message::RepairResponse {
        id: 9,
        term: Term(2),
        end: None,
        holds: false,
        first: Index(3),
        entries: Vec::new(),
    };
    assert_eq!(one.receive(3, repair_request(3, 3, at(1, 4))), [send(3, other, 1)]);
    let effects = one.receive(3, repair_request(1, 2, at(2, 4)));
    let [Effect::Fetch { fetch, first, last, .. }] = effects[..] else { panic!("{effects:?}") };
    assert_eq!((first, last), (Index(1), Index(2)));
    let fetched = Input::Fetched { fetch, entries: of_term_one(2) };
    assert_eq!(one.input(fetched.clone()), [response(1, of_term_one(2))]);
    assert_eq!(one.input(fetched), [], "once");
}

/// Diverged histories are never repaired: the node halts if a leader lacks a committed anchor.
#[test]
fn a_leader_without_a_committed_entry_is_never_followed() {
    let mut one = damaged(2, of_term_one(3), vec![lost(3, 3, (1, 1))]);
    one.receive(2, append(2, at(1, 2), 0, vec![entry(1, 3), entry(2, 4)]));
    assert_eq!(one.replica.status().faulty, [], "the leader's append repairs it");
    let found = vec![lost(2, 2, (1, 1))];
    one.receive(2, append(2, at(2, 4), 4, Vec::new()));
    let effects = one.input(Input::Damaged { ranges: found });
    let (to, id, ..) = request(&effects).unwrap_or_else(|| next_request(&mut one));
    assert_eq!(to, 2);
    let effects = one.receive(2, repair_response(id, 2, Some(4), None));
    let [Effect::Send { message: Message::Lineage(report), .. }, Effect::Halt(halt)] = &effects[..]
    else {
        panic!("{effects:?}")
    };
    assert_eq!(report.fork, Some(Index(2)));
    assert_eq!(*halt, Halt::Diverged { by: NodeId(2), at: Index(2) });
}

/// A repaired configuration entry takes effect.
#[test]
fn repaired_configuration_becomes_active() {
    let mut boot = bound_boot(3, 1, of_term_one(3));
    let mut config = boot.genesis.clone();
    config.target_size = 5;
    let back = Entry::new(2, 1, EntryKind::Config, config.encode().into());
    boot.faulty = vec![lost(2, 2, (1, 1))];
    let mut one = Harness::boot(boot);
    let event = LinkEvent::Up(voter(2));
    one.input(Input::Link { peer: voter(2).node, event });
    let (to, id, ..) = next_request(&mut one);
    let effects = one.receive(to, repair_response(id, 1, None, Some(vec![back.clone()])));
    assert_eq!(effects[..2], [persist(1, Op::Repair(back)), Effect::Config(config.clone())]);
    let status = one.replica.status();
    assert_eq!((status.config, status.config_index), (config, Index(2)));
}
