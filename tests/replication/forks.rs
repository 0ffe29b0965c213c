//! Fork detection in one replica: what waits for the comparison of lineages, and when a node stops.

use std::assert_matches;

use election::{Index, Micros, NodeId, Term};
use replication::{
    Boot, Effect, Effects, EpochId, EpochSpan, Fork, Halt, Input, LINEAGE_LEVEL, LineageReport,
    LinkEvent, Message, Role, Timing, Watermark,
};
use wal::{Entry, EntryKind, FaultyKind, FaultyRange, Op};

use super::{
    constants::{BUFFERED_MAX, GRACE_ELECTIONS},
    disk::voter,
    disk_rollback::vote,
    harness::{Harness, append, at, bound_boot, commits, entry, heartbeat},
};

const SHARED: u128 = 0xa;
const OWN: u128 = 0xb;
const OTHER: u128 = 0xc;

fn epoch_start(term: u64, index: u64, id: u128) -> Entry {
    Entry::new(index, term, EntryKind::NoOp, id.to_be_bytes().to_vec().into())
}

fn span(id: u128, first: u64, last: u64) -> Option<EpochSpan> {
    Some(EpochSpan { id: EpochId(id), first: Index(first), last: Index(last) })
}

/// A log with entries 1 to 3 in the epoch `SHARED` of term 1, and 4 to 6 in the epoch `OWN` of term 2.
fn boot(nodes: u64, committed: u64) -> Boot {
    let shared = [epoch_start(1, 1, SHARED), entry(1, 2), entry(1, 3)];
    let entries = [shared, [epoch_start(2, 4, OWN), entry(2, 5), entry(2, 6)]].concat();
    let committed = at(entries[committed as usize - 1].term, committed);
    Boot { level: LINEAGE_LEVEL, committed, ..bound_boot(nodes, 2, entries) }
}

/// The node with a new link to node 2.
fn linked(boot: Boot) -> Harness {
    let mut one = Harness::boot(boot);
    let effects = one.input(Input::Link { peer: NodeId(2), event: LinkEvent::Up(voter(2)) });
    assert_matches!(
        effects[..],
        [Effect::Send { message: Message::Lineage(_), .. }],
        "{effects:?}"
    );
    one
}

fn report(commit: u64, span: Option<EpochSpan>, serves: bool) -> Message {
    let commit = Index(commit);
    Message::Lineage(LineageReport {
        commit,
        span,
        is_unknown: false,
        needs_reply: false,
        fork: None,
        serves,
    })
}

fn sent(effects: &Effects) -> Vec<&Message> {
    let messages = effects.iter().filter_map(|effect| match effect {
        Effect::Send { message, .. } => Some(message),
        _ => None,
    });
    messages.filter(|message| !matches!(message, Message::Lineage(_))).collect()
}

fn halt(effects: &Effects) -> Option<&Halt> {
    effects
        .iter()
        .find_map(|effect| if let Effect::Halt(halt) = effect { Some(halt) } else { None })
}

/// Lets the grace period pass, with a report from node 2 every 100 ms. Returns all effects.
fn outlast_grace(one: &mut Harness, report: &Message) -> Effects {
    let end = one.now.plus(Micros(Timing::default().election_timeout.0 * (GRACE_ELECTIONS + 1)));
    let mut effects = Effects::new();
    while one.now < end {
        one.now = one.now.plus(Micros::from_millis(100));
        effects.extend(one.receive(2, report.clone()));
        effects.extend(one.input(Input::Wake));
        effects.extend(one.sync());
    }
    effects
}

#[test]
fn messages_are_buffered_up_to_the_limit_but_the_watermark_is_never_dropped() {
    let mut one = linked(boot(3, 6));
    for round in 1..=BUFFERED_MAX as u64 + 5 {
        assert_eq!(one.receive(2, heartbeat(9, 0, round)), []);
    }
    assert_eq!(
        one.receive(2, Message::Watermark(Watermark { held: at(9, 50), ..Watermark::default() })),
        []
    );
    assert_eq!(one.replica.status().term, Term(2));
    let effects = one.receive(2, report(6, span(OWN, 4, 6), true));
    let responses = |message: &&&Message| matches!(message, Message::HeartbeatResponse { .. });
    assert_eq!(sent(&effects).iter().filter(responses).count(), BUFFERED_MAX);
    assert!(sent(&effects).contains(&&Message::RolledBack { held: at(9, 50) }));
    assert_eq!(one.replica.status().term, Term(9));
}

#[test]
fn a_buffered_vote_request_does_not_overtake_the_watermark() {
    let mut one = linked(boot(3, 6));
    one.now = one.now.plus(Micros::from_millis(60_000));
    one.receive(2, vote(9, at(2, 6)));
    one.receive(2, Message::Watermark(Watermark { held: at(8, 50), ..Watermark::default() }));
    let mut effects = one.receive(2, report(6, span(OWN, 4, 6), true));
    effects.extend(one.sync());
    let is_granted = |message: &&Message| {
        matches!(message, Message::Election(election::Message::VoteResponse { granted: true, .. }))
    };
    assert!(sent(&effects).contains(&&Message::RolledBack { held: at(8, 50) }), "{effects:?}");
    assert!(!sent(&effects).iter().any(is_granted), "{effects:?}");
}

#[test]
fn forked_peer_is_ignored_and_a_leaderless_node_stops() {
    let mut one = linked(boot(3, 6));
    one.receive(2, heartbeat(9, 0, 1));
    let forked = report(8, span(OTHER, 4, 8), true);
    let mut effects = one.receive(2, forked.clone());
    effects.extend(one.receive(2, report(8, span(SHARED, 1, 3), true)));
    effects.extend(
        one.receive(2, Message::Watermark(Watermark { term: Term(9), ..Watermark::default() })),
    );
    assert_eq!(halt(&effects), None, "an election in its own history may still succeed");
    effects.extend(outlast_grace(&mut one, &forked));
    let fork = Fork { differs_at: Index(4), common: Index(3) };
    assert_eq!(halt(&effects), Some(&Halt::Forked { by: NodeId(2), fork }));
    assert!(sent(&effects).is_empty(), "{effects:?}");
    assert!(!effects.iter().any(|effect| matches!(effect, Effect::Persist { .. })), "{effects:?}");
}

#[test]
fn a_node_does_not_stop_for_a_forked_peer_that_does_not_serve() {
    let mut one = linked(boot(3, 6));
    assert_eq!(halt(&outlast_grace(&mut one, &report(8, span(OTHER, 4, 8), false))), None);
    assert_eq!(one.replica.forks().len(), 1);
}

#[test]
fn a_follower_that_is_catching_up_does_not_stop_for_a_forked_peer() {
    let mut one = linked(boot(3, 6));
    one.input(Input::Link { peer: NodeId(3), event: LinkEvent::Up(voter(3)) });
    one.receive(3, report(6, span(OWN, 4, 6), true));
    // Node 3 leads term 9, of which this node has no entry yet. 10 s are more than three grace periods.
    for round in 1..=100 {
        one.now = one.now.plus(Micros::from_millis(100));
        let mut effects = one.receive(3, heartbeat(9, 0, round));
        effects.extend(one.receive(2, report(8, span(OTHER, 4, 8), true)));
        effects.extend(one.input(Input::Wake));
        effects.extend(one.sync());
        assert_eq!(halt(&effects), None);
    }
    assert_eq!((one.replica.status().leader, one.replica.forks().len()), (Some(NodeId(3)), 1));
}

#[test]
fn forked_sole_voter_stops_only_if_it_is_not_yet_leader() {
    let forked = report(8, span(OTHER, 4, 8), true);
    let mut starting = linked(boot(1, 6));
    assert_matches!(halt(&outlast_grace(&mut starting, &forked)), Some(Halt::Forked { .. }));

    let mut leading = linked(boot(1, 6));
    outlast_grace(&mut leading, &report(8, span(OTHER, 4, 8), false));
    assert_eq!(halt(&outlast_grace(&mut leading, &forked)), None);
    assert_eq!(leading.replica.status().role, Role::Leader);
}

#[test]
fn an_epoch_that_cannot_be_read_is_no_mismatch() {
    let lost =
        FaultyRange { first: 4, last: 4, term_min: 2, term_max: 2, kind: FaultyKind::Corrupt };
    let mut lineage = replication::Lineage::default();
    lineage.record(&epoch_start(1, 1, SHARED));
    let mut one = linked(Boot { faulty: vec![lost], lineage, ..boot(3, 6) });
    one.receive(2, report(6, span(OWN, 4, 6), true));
    assert!(one.replica.trusts(voter(2)));
}

/// The entries above the stored commit index have the leader's indexes and terms, and other contents.
#[test]
fn an_uncommitted_tail_of_another_history_is_dropped_and_never_reused() {
    let mut one = linked(boot(3, 3));
    one.receive(2, report(6, span(SHARED, 1, 3), true));
    let Message::Append { term, previous, commit, entries, .. } = append(2, at(2, 6), 6, vec![])
    else {
        unreachable!("it is an append")
    };
    let effects = one
        .receive(2, Message::Append { term, previous, commit, entries, epoch: span(OTHER, 4, 6) });
    assert_matches!(
        effects[..],
        [.., Effect::Persist { op: Op::TruncateAfter(3), .. }, _],
        "{effects:?}"
    );
    assert_matches!(sent(&effects)[..], [Message::Conflict { .. }]);
    assert_eq!(commits(&effects), [0; 0]);
}

#[test]
fn a_repair_is_refused_to_a_log_of_another_history() {
    let mut one = linked(boot(3, 3));
    one.receive(2, report(3, span(SHARED, 1, 3), false));
    let repair_request = |id| Message::RepairRequest {
        id: 1,
        first: Index(5),
        last: Index(5),
        anchor: at(2, 6),
        epoch: span(id, 4, 4),
    };
    let refused = one.receive(2, repair_request(OTHER));
    assert_matches!(
        sent(&refused)[..],
        [Message::RepairResponse { holds: false, .. }],
        "{refused:?}"
    );
    assert_matches!(one.receive(2, repair_request(OWN))[..], [Effect::Fetch { .. }]);
}

/// The link was compared before the fork began.
#[test]
fn an_append_that_contradicts_the_committed_lineage_is_a_fork_before_its_term_counts() {
    let mut one = linked(boot(3, 6));
    one.receive(2, report(3, span(SHARED, 1, 3), false));
    let (previous, entries) = (at(1, 3), vec![epoch_start(9, 4, OTHER)]);
    let append = Message::Append {
        term: Term(9),
        previous,
        commit: Index(3),
        entries,
        epoch: span(SHARED, 1, 3),
    };
    assert_eq!(sent(&one.receive(2, append)).len(), 0);
    assert_eq!((one.replica.status().term, one.replica.trusts(voter(2))), (Term(2), false));
    // If the sender was only a deposed leader, its log is overwritten in time.
    one.receive(2, report(6, span(OWN, 4, 6), true));
    assert!(one.replica.trusts(voter(2)));
}
