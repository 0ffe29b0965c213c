//! The wait for a majority of the members after a reboot.

use election::{Index, Micros, Mode, NodeId, StoreId, Term, VoterId};
use replication::{
    Awaited, Boot, Effect, Input, LINEAGE_LEVEL, LineageReport, Message, Role, Watermark,
    Watermarks,
};

use super::{
    disk::voter,
    disk_rollback::{grants, vote},
    harness::{Harness, append, at, bound_boot, entry},
};

/// Node 1 of `members`, of which the first `voters` are left. Its log has three entries of term 1.
fn shrunk(members: u64, voters: usize, mode: Mode) -> Boot {
    let mut boot = bound_boot(members, 1, (1..=3).map(|index| entry(1, index)).collect());
    boot.genesis.known = boot.genesis.voters.split_off(voters);
    boot.genesis.mode = mode;
    Boot { run: 3 << 32, ..boot }
}

fn start(boot: Boot, recorded: Option<Watermark>) -> Harness {
    let (mut one, mut stored) = (Harness::boot(boot), Watermarks::default());
    stored.own = recorded;
    for node in 2..=5 {
        stored.merge(voter(node), Watermark::default());
    }
    one.replica.check_disk(&stored);
    one
}

fn greet(one: &mut Harness, from: VoterId) {
    one.receive_from(from, Message::Watermark(Watermark::default()));
}

/// Lets ten seconds pass.
fn leads(one: &mut Harness) -> bool {
    for _ in 0..100 {
        one.now = one.now.plus(Micros::from_millis(100));
        one.input(Input::Wake);
        one.sync();
        if one.replica.status().role == Role::Leader {
            return true;
        }
    }
    false
}

#[test]
fn last_voter_leads_only_once_a_majority_has_seen_nothing_newer() {
    for (voters, mode) in [(1, Mode::Solo), (2, Mode::Armed { survivor: NodeId(1) })] {
        let mut one = start(shrunk(5, voters, mode), None);
        greet(&mut one, voter(3));
        greet(&mut one, voter(3));
        greet(&mut one, VoterId { store: StoreId(99), ..voter(4) });
        greet(&mut one, voter(9));
        assert!(!leads(&mut one), "{mode:?}");
        let nodes = [2, 4, 5].map(NodeId).into();
        assert_eq!(one.replica.awaited(), Some(Awaited { nodes, count: 1 }));
        assert_eq!(one.replica.checked_watermark(), None);
        greet(&mut one, voter(5));
        assert!(leads(&mut one) && one.replica.checked_watermark().is_some(), "{mode:?}");
    }
}

/// A peer with an old configuration takes this node for a guest, and drops the status that names the wait.
#[test]
fn lineage_reports_ask_for_a_missing_greeting() {
    let boot = Boot { level: LINEAGE_LEVEL, ..shrunk(5, 1, Mode::Solo) };
    let mut one = start(boot, None);
    let report = LineageReport {
        commit: Index(0),
        span: None,
        is_unknown: true,
        needs_reply: true,
        fork: None,
        serves: false,
    };
    for is_missing in [true, false] {
        let effects = one.receive(2, Message::Lineage(report));
        let asks = effects.iter().find_map(|effect| {
            let Effect::Send { message: Message::Lineage(own), .. } = effect else { return None };
            Some(own.needs_reply)
        });
        assert_eq!(asks, Some(is_missing));
        greet(&mut one, voter(2));
    }
}

#[test]
fn restart_within_a_boot_waits_only_with_an_older_copy() {
    let own = Watermark { run: 2 << 32, term: Term(1), held: at(1, 3) };
    for (recorded, is_current) in [
        (own, true),
        (Watermark { held: at(1, 4), ..own }, false),
        (Watermark { term: Term(2), ..own }, false),
        (Watermark { run: 4 << 32, ..own }, false),
    ] {
        let mut one = start(shrunk(3, 1, Mode::Solo), Some(recorded));
        assert_eq!(leads(&mut one), is_current, "{recorded:?}");
    }
}

#[test]
fn single_node_preferred_survivor_and_operator_need_no_peers() {
    assert!(leads(&mut start(shrunk(1, 1, Mode::Solo), None)));
    let mut preferred = start(shrunk(3, 1, Mode::Solo), None);
    preferred.replica.prefer_survivor(Some(NodeId(1)));
    assert!(leads(&mut preferred));
    let mut told = start(shrunk(3, 1, Mode::Solo), None);
    assert!(told.replica.continue_alone() && !told.replica.continue_alone() && leads(&mut told));
}

#[test]
fn learner_that_has_never_run_is_not_awaited() {
    // The node has met only the last of these disks.
    for (store, waits) in [(None, false), (Some(StoreId(99)), false), (Some(voter(2).store), true)]
    {
        let mut boot = shrunk(1, 1, Mode::Solo);
        let mut config = shrunk(2, 1, Mode::Solo).genesis;
        config.learners = std::mem::take(&mut config.known);
        config.learners[0].store = store;
        boot.configs.push((at(1, 2).index, config));
        assert_eq!(leads(&mut start(boot, None)), !waits, "{store:?}");
    }
}

/// Three voters of five members elect with two votes, which a restored disk and a stale one could give.
#[test]
fn voter_of_a_minority_quorum_grants_no_vote_until_it_is_checked() {
    let mut one = start(shrunk(5, 3, Mode::Majority), None);
    one.now = one.now.plus(Micros::from_millis(1_000));
    greet(&mut one, voter(2));
    assert!(!grants(&mut one, 2, vote(2, at(1, 3))));
    greet(&mut one, voter(4));
    assert!(grants(&mut one, 2, vote(2, at(1, 3))));
    let mut whole = start(shrunk(5, 5, Mode::Majority), None);
    assert!(whole.replica.awaited().is_none() && !whole.replica.continue_alone());
}

#[test]
fn catching_up_with_a_leader_ends_the_wait() {
    let mut one = start(shrunk(5, 3, Mode::Majority), None);
    greet(&mut one, voter(2));
    one.receive(2, append(2, at(1, 3), 3, vec![entry(2, 4)]));
    assert!(one.replica.awaited().is_some(), "nothing of the leader's term is committed");
    one.receive(2, append(2, at(2, 4), 4, Vec::new()));
    assert_eq!(one.replica.awaited(), None);
}

/// The other voter is as stale as the restored survivor, and only a node without a vote has seen more.
#[test]
fn recovery_never_gives_up_an_entry_that_a_peer_has_seen() {
    for (seen, recovers) in [(at(1, 3), true), (at(2, 9), false)] {
        let mut one = start(shrunk(3, 2, Mode::Armed { survivor: NodeId(1) }), None);
        one.receive(3, Message::Watermark(Watermark { run: 4 << 32, term: Term(2), held: seen }));
        for _ in 0..20 {
            one.now = one.now.plus(Micros::from_millis(200));
            for effect in [one.input(Input::Wake), one.sync()].concat() {
                let Effect::Send { message: Message::RecoveryRequest { id, term }, .. } = effect
                else {
                    continue;
                };
                let status = one.replica.status();
                let response = Message::RecoveryResponse {
                    id,
                    term,
                    has_leader: false,
                    readable: at(1, 3),
                    held: at(1, 3),
                    config_index: status.config_index,
                    config: status.config.encode().into(),
                };
                one.receive(2, response);
            }
        }
        assert_eq!(one.replica.status().faulty.is_empty(), recovers, "{seen:?}");
    }
}
