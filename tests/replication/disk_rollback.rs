//! Data directories restored from an older copy, including that of a sole voter.

use election::{EntryId, Index, Micros, NodeId, Term};
use replication::{Boot, Effect, Halt, Input, LineageReport, Message, Role, Watermark};
use wal::Op;

use super::{
    cluster::Cluster,
    constants::STARTUP_WAIT,
    disk::voter,
    harness::{Harness, append, at, bound_boot, entry, persist, send},
};

const fn start(opened: u64, drawn: u64) -> u64 {
    opened << 32 | drawn
}

/// The boot state at the third start of this data directory.
fn third_start(nodes: u64, last: u64) -> Boot {
    let entries = (1..=last).map(|index| entry(1, index)).collect();
    Boot { run: start(3, 7), ..bound_boot(nodes, 4, entries) }
}

fn seen(run: u64, term: u64, held: EntryId) -> Watermark {
    Watermark { run, term: Term(term), held }
}

pub(super) fn vote(term: u64, last: EntryId) -> Message {
    Message::Election(election::Message::Vote { term: Term(term), last, transfer: false })
}

pub(super) fn grants(one: &mut Harness, from: u64, message: Message) -> bool {
    let granted = |effect: &Effect| {
        matches!(
            effect,
            Effect::Send {
                message: Message::Election(election::Message::VoteResponse { granted: true, .. }),
                ..
            }
        )
    };
    one.receive(from, message).iter().any(granted)
}

/// An unknown term, entry or start is each enough to detect a rollback.
#[test]
fn rolled_back_store_is_treated_as_having_lost_its_end() {
    for (what, was) in [
        ("an entry", seen(start(2, 1), 4, at(1, 4))),
        ("a different entry at that index", seen(start(2, 1), 4, at(2, 3))),
        ("a term", seen(start(2, 1), 6, at(1, 3))),
        ("a later start", seen(start(4, 1), 4, at(1, 3))),
        ("a start of another copy", seen(start(3, 8), 4, at(1, 3))),
    ] {
        let mut one = Harness::boot(third_start(3, 3));
        let effects = one.receive(2, Message::Watermark(was));
        let doubts = |effect: &&Effect| matches!(effect, Effect::Persist { op: Op::Doubt, .. });
        assert_eq!(effects.iter().filter(doubts).count(), 1, "{what}: {effects:?}");
        let lacks = |effect: &Effect| matches!(effect, Effect::Send { to, message: Message::RolledBack { held }, .. } if *to == voter(2) && *held == was.held);
        assert!(effects.iter().any(lacks), "{what} is reported back to the peer: {effects:?}");
        assert!(
            !grants(&mut one, 3, vote(was.term.0, at(3, 99))),
            "{what}: the node may have voted in that term"
        );
        one.now = one.now.plus(Micros::from_millis(10_000));
        one.input(Input::Wake);
        assert_eq!(one.replica.status().role, Role::Follower, "{what}: the node does not campaign");
        assert!(
            one.receive(2, Message::Watermark(was)).is_empty(),
            "{what}: a repeated report is ignored"
        );
    }
}

#[test]
fn intact_store_ignores_its_watermarks() {
    let mut one = Harness::boot(third_start(3, 3));
    let own = one.replica.watermark();
    assert_eq!(own.run, start(3, 7));
    for was in [
        seen(start(2, 1), 4, at(1, 3)),
        seen(start(3, 7), 4, at(1, 3)),
        // An older build reports no start.
        seen(0, 3, at(1, 1)),
        own,
        Watermark::default(),
    ] {
        assert_eq!(one.receive(2, Message::Watermark(was)), [], "{was:?}");
    }
    assert!(one.replica.status().faulty.is_empty());
}

/// The persisted commit hint holds after a restart: it is published, and no leader can truncate it.
#[test]
fn committed_entries_are_never_truncated_after_a_restart() {
    let boot = Boot { committed: at(1, 2), ..third_start(3, 3) };
    let mut one = Harness::boot(boot.clone());
    assert_eq!(one.replica.status().commit, Index(2));
    let effects = one.receive(2, append(5, at(0, 0), 0, vec![entry(5, 1)]));
    let halt = Halt::Diverged { by: NodeId(2), at: Index(1) };
    assert_eq!(
        effects.last(),
        Some(&Effect::Halt(halt)),
        "the halt names the leader and the index"
    );
    // Entries after the hint may be truncated.
    let mut one = Harness::boot(boot);
    let effects = one.receive(2, append(5, at(1, 2), 0, vec![entry(5, 3)]));
    assert!(effects.contains(&persist(2, Op::TruncateAfter(2))), "{effects:?}");
}

/// The commit hint is also checked against the log: an end that looks like a torn write was once intact.
#[test]
fn log_shorter_than_the_commit_hint_is_in_doubt() {
    let one = Harness::boot(Boot { committed: at(1, 9), ..third_start(3, 3) });
    assert!(!one.replica.status().faulty.is_empty());
    assert_eq!(one.replica.status().commit, Index(0));
}

#[test]
fn sole_voter_waits_for_rollback_reports_before_leading() {
    let mut one = Harness::boot(third_start(1, 3));
    one.now = one.now.plus(Micros(STARTUP_WAIT.0 - 1));
    one.input(Input::Wake);
    assert_eq!(one.replica.status().role, Role::Follower);
    assert_eq!(one.replica.deadline(), one.now.plus(Micros(1)));
    one.now = one.replica.deadline();
    one.input(Input::Wake);
    one.input(Input::Wake);
    one.sync();
    assert_eq!(one.replica.status().role, Role::Leader);
}

/// The founder may be a copy of the unused directory, while the cluster that it founded has grown.
#[test]
fn empty_sole_founder_leads_only_if_no_peer_has_a_history() {
    for commit in [Index(0), Index(9)] {
        let mut one = Harness::boot(third_start(1, 0));
        one.now = one.now.plus(Micros(STARTUP_WAIT.0 - 1));
        one.input(Input::Wake);
        assert_eq!(one.replica.status().role, Role::Follower);
        let report = LineageReport {
            commit,
            span: None,
            is_unknown: false,
            needs_reply: true,
            fork: None,
            serves: false,
        };
        let effects = one.receive(2, Message::Lineage(report));
        let halts = matches!(effects.last(), Some(Effect::Halt(Halt::Forked { .. })));
        assert_eq!(halts, commit > Index(0), "{effects:?}");
        one.now = one.now.plus(Micros(1));
        one.input(Input::Wake);
        one.input(Input::Wake);
        one.sync();
        assert_eq!(one.replica.status().role == Role::Leader, !halts);
    }
}

/// The node is sole voter in its old log while the others serve a later history, which any peer can report.
#[test]
fn sole_voter_halts_when_a_peer_reports_a_rollback() {
    let mut one = Harness::boot(third_start(1, 3));
    let was = seen(start(2, 1), 9, at(7, 50));
    let effects = one.receive(3, Message::Watermark(was));
    let halt = Effect::Halt(Halt::RolledBack { by: NodeId(3), held: was.held });
    assert_eq!(effects.last(), Some(&halt));
    assert!(effects.contains(&send(3, Message::RolledBack { held: was.held }, 0)), "{effects:?}");
}

/// Entries acknowledged by two of three survive a rollback: the node that never had them does not get the vote of
/// the node that lost them.
#[test]
fn rolled_back_store_does_not_vote_for_a_shorter_log() {
    for seed in 0..20 {
        let mut cluster = Cluster::settled(3, seed);
        let leader = cluster.leader().unwrap();
        let [forgets, late] = cluster.peers_of(leader)[..] else { unreachable!("three nodes") };
        let copy = cluster.nodes[&forgets].disk.clone();
        cluster.isolate(late);
        for number in 0..20 {
            cluster.propose(leader, &format!("acknowledged {number}"));
        }
        cluster.run_for(Micros::from_millis(200));
        assert!(cluster.committed.len() >= 20);
        let was = cluster.replica(forgets).watermark();
        cluster.kill(forgets, true);
        cluster.kill(leader, true);
        cluster.nodes.get_mut(&forgets).unwrap().disk = copy;
        cluster.heal();
        cluster.start(forgets);
        let from = cluster.nodes[&late].id;
        cluster.input(forgets, Input::Message { from, message: Message::Watermark(was) });
        cluster.run_for(Micros::from_millis(3_000));
        assert_eq!(cluster.leader(), None, "seed {seed}");
        cluster.start(leader);
        cluster.run_until("all nodes have the entries", |cluster| {
            cluster
                .nodes
                .values()
                .all(|node| node.disk.entries.len() > cluster.committed.len().min(20))
                && cluster.leader().is_some()
                && !cluster.nodes[&forgets].disk.end_in_doubt
        });
        cluster.propose(leader, "and it goes on");
        cluster.run_for(Micros::from_millis(500));
        cluster.check_settled();
    }
}
