//! Tests of cluster health in each quorum mode.

use std::{collections::BTreeMap, ops::Deref};

use replicated_log::peers::health::{DOWN_MS, Voting, VotingMode};

use super::*;

const BOTH: &[u64] = &[2, 3];

/// Voters numbered from 1, led by the first responsive one.
fn majority(voters: u64, silent_ms: &[(u64, u64)]) -> VoterView {
    let silent_ms: BTreeMap<u64, u64> = silent_ms.iter().copied().collect();
    let voters: Vec<u64> = (1..=voters).collect();
    VoterView {
        leader: voters.iter().copied().find(|node| !silent_ms.contains_key(node)),
        voting: Voting {
            at: (1, 1),
            mode: VotingMode::Majority,
            voters,
            auto_shrink: true,
            dead_after_ms: 500,
            solo_after_ms: 700,
            min_copies: 1,
        },
        is_settled: true,
        previous_voters: None,
        has_unknown_change: false,
        silent_ms,
        may_go_solo: Vec::new(),
        full: Vec::new(),
        cannot_go_solo: Vec::new(),
        corrupt: Vec::new(),
        unreachable: Vec::new(),
        down: Vec::new(),
        is_informed: true,
        lost_disks: Vec::new(),
        best_copy: None,
        waits: BTreeMap::new(),
        problems: Vec::new(),
        failed_fences: Vec::new(),
    }
}

/// Nodes 2 and 3 are left, and 2 leads.
fn two(mode: VotingMode, may_go_solo: &[u64]) -> VoterView {
    let voter_view = majority(3, &[]);
    let voting = Voting { mode, voters: vec![2, 3], ..voter_view.voting };
    VoterView { voting, leader: Some(2), may_go_solo: may_go_solo.to_vec(), ..voter_view }
}

fn silent(voter_view: VoterView, silent_ms: &[(u64, u64)]) -> VoterView {
    let silent_ms: BTreeMap<u64, u64> = silent_ms.iter().copied().collect();
    let leader = voter_view.leader.filter(|leader| !silent_ms.contains_key(leader));
    VoterView { silent_ms, leader, ..voter_view }
}

fn summary(voter_view: &VoterView) -> String {
    super::summary(&voter_view.health(), voter_view)
}

/// A cluster's health with its summary.
#[derive(Debug)]
struct Described {
    health: ClusterHealth,
    summary: String,
}

impl Deref for Described {
    type Target = ClusterHealth;

    fn deref(&self) -> &ClusterHealth {
        &self.health
    }
}

fn described(voter_view: &VoterView) -> Described {
    Described { health: voter_view.health(), summary: summary(voter_view) }
}

const ARMED: VotingMode = VotingMode::Armed { survivor: 3 };

#[test]
fn majority_tolerance_counts_only_responsive_voters() {
    let health = majority(3, &[]).health();
    assert_eq!((health.survives, health.copies), (vec![vec![1], vec![2], vec![3]], 2));
    assert_eq!(summary(&majority(3, &[])), "survives the loss of any one of 1, 2 and 3");
    assert_eq!(summary(&majority(5, &[])), "survives the loss of any two of 1, 2, 3, 4 and 5");
    let degraded = majority(3, &[(1, SILENT_MS)]).health();
    assert!(degraded.serves && degraded.survives.is_empty(), "{degraded:?}");
    let four = majority(5, &[(1, SILENT_MS)]).health();
    assert_eq!((four.survives.len(), four.ready_in_s), (4, None));
    let leaderless = VoterView { leader: None, ..majority(3, &[]) }.health();
    assert!(!leaderless.serves && leaderless.survives.is_empty() && leaderless.needs.is_empty());
}

#[test]
fn voters_connected_only_through_the_leader_cannot_lose_it() {
    let partitioned = |voters, unreachable: &[(u64, u64)]| {
        described(&VoterView { unreachable: unreachable.to_vec(), ..majority(voters, &[]) })
    };
    let three = partitioned(3, &[(3, 2)]);
    assert_eq!(three.survives, [[2], [3]], "a one-way link counts as no link");
    assert_eq!(three.summary, "survives the loss of any one of 2 and 3; not of node 1");
    let one_way = partitioned(3, &[(1, 2)]).health.survives;
    assert_eq!(one_way, [[2]], "a node that has not responded may be unable to receive");
    assert!(partitioned(5, &[(2, 3)]).survives.contains(&vec![1, 2]));
    let four = partitioned(5, &[(2, 3), (2, 4), (3, 4)]).health.survives;
    assert!(!four.contains(&vec![1, 5]) && four.contains(&vec![4, 5]), "{four:?}");
}

#[test]
fn voter_with_a_full_disk_adds_no_redundancy() {
    let tolerated_failures =
        |full: &[u64]| VoterView { full: full.to_vec(), ..majority(3, &[]) }.health().survives;
    assert_eq!(tolerated_failures(&[]), [[1], [2], [3]]);
    assert_eq!(tolerated_failures(&[3]), [[3]]);
    assert!(tolerated_failures(&[2, 3]).is_empty());
}

#[test]
fn tolerance_returns_once_unresponsive_voters_are_removed() {
    let ready = |voters, silent: &[(u64, u64)], dead_after_ms| {
        let mut voter_view = majority(voters, silent);
        voter_view.voting.dead_after_ms = dead_after_ms;
        voter_view.health().ready_in_s
    };
    assert_eq!(ready(3, &[(1, 250)], 500), Some(1));
    assert_eq!(ready(3, &[(1, 250)], 5_000), Some(6), "never too early");
    assert_eq!(ready(3, &[(1, 4_400)], 5_000), Some(1));
    assert_eq!(ready(5, &[(1, 9_000), (2, 1_300)], 5_000), Some(4), "the last one counts");
    assert_eq!(ready(3, &[(1, 9_000)], 5_000), None, "the removal is blocked");
    let voter_view = majority(3, &[(1, 250)]);
    assert_eq!(summary(&voter_view), "has no redundancy now, but survives one more failure in 1 s");
    let mut stays = voter_view;
    stays.voting.auto_shrink = false;
    assert_eq!(summary(&stays), "has no redundancy left");
}

#[test]
fn pair_tolerates_a_failure_if_the_other_voter_may_go_solo() {
    for (mode, may_go_solo, tolerated_failures, text) in [
        (VotingMode::Pair, &[][..], &[3][..], "survives the loss of node 3; not of node 2"),
        (ARMED, &[], &[2], "survives the loss of node 2; not of node 3"),
        (VotingMode::Fenced, BOTH, BOTH, "survives the loss of any one of 2 and 3"),
        (VotingMode::Fenced, &[3], &[2], "survives the loss of node 2; not of node 3"),
        (VotingMode::Fenced, &[], &[], "has no redundancy left"),
    ] {
        let voter_view = two(mode, may_go_solo);
        let health = described(&voter_view);
        assert_eq!(health.survives.concat(), tolerated_failures, "{mode:?}");
        assert_eq!((health.copies, health.serves), (2, true));
        assert_eq!(health.summary, text);
        // An unresponsive voter may be paused: chat is unavailable and no failure is tolerated.
        let health = described(&silent(voter_view, &[(3, SILENT_MS)]));
        assert!(!health.serves && health.survives.is_empty(), "{mode:?}");
        assert!(health.summary.starts_with("chat is temporarily unavailable: node 3"));
    }
    let unsettled = |mode| VoterView { is_settled: false, ..two(mode, &[]) }.health().survives;
    assert!(unsettled(VotingMode::Pair).is_empty() && unsettled(ARMED).is_empty());
    let mut two_copies = two(VotingMode::Fenced, BOTH);
    two_copies.voting.min_copies = 2;
    assert!(two_copies.health().survives.is_empty(), "nothing could be written then");
    let cannot_go_solo =
        VoterView { cannot_go_solo: vec![3], ..two(VotingMode::Fenced, BOTH) }.health();
    assert_eq!(
        cannot_go_solo.survives,
        [[3]],
        "a node with a corrupt log cannot become sole voter"
    );
}

#[test]
fn sole_voter_with_a_corrupt_log_names_the_nodes_that_can_repair_it() {
    let voter_view = two(VotingMode::Solo, &[]);
    let voting = Voting { voters: vec![3], ..voter_view.voting };
    let mut voter_view =
        VoterView { voting, leader: None, corrupt: vec![3], down: vec![1, 2], ..voter_view };
    let why = "chat is down: node 3 cannot read a part of its log";
    assert_eq!(summary(&voter_view), format!("{why}: start nodes 1 and 2, which may have it"));
    voter_view.down.clear();
    assert!(
        summary(&voter_view)
            .starts_with(&format!("{why}, and is requesting it from the other nodes"))
    );
    voter_view.corrupt.clear();
    assert!(summary(&voter_view).starts_with("there is no leader"));
}

#[test]
fn summary_names_the_nodes_to_start() {
    let dead = |nodes: &[u64]| nodes.iter().map(|node| (*node, DOWN_MS)).collect::<Vec<_>>();
    let without =
        |voter_view: VoterView, nodes: &[u64]| described(&silent(voter_view, &dead(nodes)));
    for (health, text) in [
        (without(two(ARMED, &[]), &[3]), "node 3"),
        (without(two(VotingMode::Pair, &[]), &[2]), "node 2"),
        (without(two(VotingMode::Fenced, &[]), &[2]), "node 2"),
        (without(two(VotingMode::Fenced, BOTH), &[2, 3]), "nodes 2 and 3"),
        (without(two(ARMED, &[]), &[2, 3]), "node 3"),
    ] {
        let first_clause = health.summary.split(';').next().unwrap();
        assert_eq!(first_clause, format!("chat is down: start {text}"), "{health:?}");
        assert!(!health.serves);
    }
    let lost = |voters, nodes: &[u64]| {
        let voter_view = VoterView { leader: None, ..majority(voters, &dead(nodes)) };
        summary(&voter_view)
    };
    assert_eq!(lost(3, &[1, 3]), "chat is down: start node 1 or 3");
    assert_eq!(lost(5, &[1, 2, 3]), "chat is down: start node 1, 2 or 3");
    assert_eq!(lost(5, &[1, 2, 3, 4]), "chat is down: start any two of 1, 2, 3 and 4");
}

#[test]
fn sole_voter_below_min_copies_reports_that_it_rejects_writes() {
    let mut voter_view = VoterView { down: vec![1, 2], ..two(VotingMode::Solo, &[]) };
    voter_view.voting.voters = vec![3];
    assert_eq!(summary(&voter_view), "has no redundancy left; nodes 1 and 2 are down");
    voter_view.voting.min_copies = 2;
    let refused = "rejects writes, since each must be on two disks: start node 1 or 2";
    assert_eq!((summary(&voter_view).as_str(), voter_view.health().serves), (refused, true));
}

#[test]
fn joining_node_does_not_report_voters_as_down() {
    let gone = [(1, DOWN_MS), (2, DOWN_MS), (3, DOWN_MS)];
    let voter_view = VoterView { is_informed: false, leader: None, ..majority(3, &gone) };
    assert!(voter_view.health().needs.is_empty());
    assert!(summary(&voter_view).contains("ask another one"));
}

#[test]
fn voter_that_may_go_solo_gets_a_grace_period() {
    let silence = |ms| silent(two(VotingMode::Fenced, BOTH), &[(3, ms)]).health().needs;
    assert!(silence(DOWN_MS).is_empty(), "it may do so in a moment");
    assert_eq!(silence(DOWN_MS + 700), [[3]], "it has no proof: the other one is paused");
    let survivor = silent(two(ARMED, &[]), &[(2, DOWN_MS)]).health();
    assert!(survivor.needs.is_empty(), "{survivor:?}");
}

#[test]
fn a_lost_disk_needs_recovery_only_if_the_other_voter_cannot_continue() {
    let lost = |mode, may_go_solo: &[u64]| VoterView {
        lost_disks: vec![3],
        best_copy: Some(2),
        ..silent(two(mode, may_go_solo), &[(3, 10 * DOWN_MS)])
    };
    assert!(lost(ARMED, &[]).health().needs_recovery);
    assert!(lost(VotingMode::Fenced, &[]).health().needs_recovery);
    let fencing = lost(VotingMode::Fenced, BOTH);
    assert!(
        !fencing.health().needs_recovery && summary(&fencing).contains("node 2 continues alone")
    );
    let failed = FailedFence { by: 2, node: 3, error: "exit status 1".to_owned(), has_lock: false };
    assert!(VoterView { failed_fences: vec![failed], ..fencing }.health().needs_recovery);
}

#[test]
fn a_failed_fence_command_does_not_count_where_a_lock_replaces_it() {
    let survives = |has_lock| {
        let failed = FailedFence { by: 2, node: 3, error: "exit status 1".to_owned(), has_lock };
        VoterView { failed_fences: vec![failed], ..two(VotingMode::Fenced, BOTH) }.health().survives
    };
    assert_eq!(survives(false), [[2]]);
    assert_eq!(survives(true), [[2], [3]]);
}

#[test]
fn an_uncommitted_change_tolerates_only_what_both_configurations_do() {
    for (before, after, tolerated) in [(2, 3, 0), (3, 3, 1), (4, 3, 0), (4, 5, 1), (5, 4, 1)] {
        let view =
            VoterView { previous_voters: Some((1..=before).collect()), ..majority(after, &[]) };
        let largest = view.health().survives.iter().map(Vec::len).max().unwrap_or(0);
        assert_eq!(largest, tolerated, "{before} to {after}");
    }
    assert!(
        VoterView { has_unknown_change: true, ..majority(5, &[]) }.health().survives.is_empty()
    );
}

#[test]
fn a_voter_with_a_damaged_log_is_not_relied_on() {
    assert_eq!(VoterView { corrupt: vec![3], ..majority(3, &[]) }.health().survives, [[3]]);
}

#[test]
fn a_voter_that_waits_after_a_reboot_names_its_peers_and_the_command() {
    let wait = |nodes: &[u64], count| replicated_log::peers::health::PeerWait {
        nodes: nodes.to_vec(),
        count,
    };
    let waits = BTreeMap::from([(3, wait(&[1, 2], 1))]);
    let armed = silent(two(VotingMode::Armed { survivor: 3 }, &[]), &[(2, 9_000)]);
    let waiting = VoterView { waits: waits.clone(), down: vec![1, 2], ..armed };
    let (health, text) = (waiting.health(), summary(&waiting));
    assert_eq!((health.needs, health.waiting), (vec![vec![1], vec![2]], vec![3]));
    assert!(
        text.starts_with("chat is down: after a reboot, node 3 waits for node 1 or 2 to confirm"),
        "{text}"
    );
    assert!(
        text.contains("Start as many of nodes 1 and 2 as you can")
            && text.contains(" continue-alone"),
        "{text}"
    );
    // A lost disk is no reason to recover from a backup, because the survivor can continue.
    let health = VoterView { lost_disks: vec![1, 2], ..waiting }.health();
    assert!(!health.needs_recovery && health.waiting == [3]);
    // The command cannot help a node that needs the survivor's vote.
    let other = silent(two(VotingMode::Armed { survivor: 2 }, &[]), &[(2, 9_000)]);
    let health = VoterView { waits: waits.clone(), ..other }.health();
    assert_eq!((health.needs, health.waiting), (vec![vec![2]], vec![]));
    let serving = VoterView { waits, ..two(VotingMode::Armed { survivor: 3 }, &[]) }.health();
    assert!(serving.serves && serving.survives.is_empty());
}
