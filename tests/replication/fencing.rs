//! The schedule of fence commands, a node's own pauses, and shrinking under `min_copies 2`.

use std::{assert_matches, collections::BTreeMap};

use election::{Micros, NodeId};
use replication::{FenceMethod, Input, Mode, Settings};

use super::{
    cluster::Cluster,
    cluster_membership::{millis, numbers},
};

/// The interval at which the tests look for commands.
const STEP_MS: u64 = 10;

/// A fenced pair that uses commands, with its leader and its follower.
fn fenced_pair(seed: u64, timeout_ms: Option<u64>) -> (Cluster, NodeId, NodeId) {
    let mut cluster = Cluster::with_auto_shrink(2, seed, false);
    for (node, peer) in [(NodeId(1), NodeId(2)), (NodeId(2), NodeId(1))] {
        cluster.input(node, Input::FenceMethods(vec![(peer, FenceMethod::Command)]));
        if let Some(timeout) = timeout_ms.map(millis) {
            cluster.input(node, Input::FenceTimeout { peer, timeout });
        }
    }
    cluster.run_until("the pair is fenced", |cluster| cluster.config().mode == Mode::Fenced);
    cluster.run_for(millis(1_000));
    let (leader, follower) = (cluster.leader().unwrap(), cluster.follower());
    (cluster, leader, follower)
}

/// Runs for `total_ms` with commands that fail after `takes_ms`. Returns the node and the start of each command.
fn run_failing_commands(cluster: &mut Cluster, takes_ms: u64, total_ms: u64) -> Vec<(NodeId, u64)> {
    let (mut starts, mut running) = (Vec::new(), BTreeMap::new());
    for elapsed_ms in (1..=total_ms / STEP_MS).map(|step| step * STEP_MS) {
        cluster.run_for(millis(STEP_MS));
        for (node, target) in cluster.fencing.clone() {
            let started_ms = *running.entry(node).or_insert_with(|| {
                starts.push((node, elapsed_ms));
                elapsed_ms
            });
            if elapsed_ms - started_ms >= takes_ms {
                running.remove(&node);
                cluster.input(node, Input::FenceFailed(target));
            }
        }
    }
    starts
}

/// Stops a node for `length`: it gets no input, and messages to it are lost.
fn pause(cluster: &mut Cluster, node: NodeId, length: Micros) {
    cluster.isolate(node);
    let replica = cluster.nodes.get_mut(&node).unwrap().replica.take();
    // A node without a replica would count as down, so suspend fencing during the pause.
    let fencing = std::mem::take(&mut cluster.fencing);
    cluster.run_for(length);
    cluster.fencing = fencing;
    cluster.nodes.get_mut(&node).unwrap().replica = replica;
}

/// Takes away a node's means of fencing, so that it does not react to its peer's pause.
fn disable_fence(cluster: &mut Cluster, node: NodeId) {
    cluster.input(node, Input::FenceMethods(Vec::new()));
}

#[test]
fn slow_command_fences_only_the_follower_of_a_partitioned_pair() {
    let (mut cluster, leader, follower) = fenced_pair(1, Some(4_000));
    cluster.isolate(leader);
    cluster.run_until("the leader fences", |cluster| cluster.fencing.contains_key(&leader));
    cluster.run_for(millis(4_000));
    assert!(!cluster.fencing.contains_key(&follower));
    cluster.kill(follower, false);
    cluster.serves_within(millis(500));
    assert_eq!(numbers(&cluster.config().voters), [leader.0]);
}

#[test]
fn retries_take_turns_and_never_overlap() {
    for (timeout_ms, takes_ms) in
        [(100, 0), (3_000, 0), (3_000, 1_500), (3_000, 3_000), (9_000, 9_000)]
    {
        let (mut cluster, leader, follower) = fenced_pair(takes_ms, Some(timeout_ms));
        cluster.isolate(leader);
        let starts = run_failing_commands(&mut cluster, takes_ms, 6 * (timeout_ms + 2_000));
        let nodes: Vec<NodeId> = starts.iter().map(|(node, _)| *node).collect();
        assert_eq!(nodes, [leader, follower].repeat(3), "{starts:?}");
        assert!((650..=750).contains(&starts[0].1), "{starts:?}");
        assert!(starts.is_sorted_by(|one, next| one.1 + timeout_ms + 1_500 < next.1), "{starts:?}");
    }
}

#[test]
fn without_a_timeout_the_follower_starts_two_seconds_after_the_leader() {
    let (mut cluster, leader, follower) = fenced_pair(2, None);
    cluster.isolate(leader);
    let starts = run_failing_commands(&mut cluster, 0, 6_500);
    let [(first, first_ms), (second, second_ms), (third, third_ms)] = starts[..] else {
        panic!("{starts:?}")
    };
    assert_eq!([first, second, third], [leader, follower, leader]);
    assert!((650..=800).contains(&first_ms) && (2_650..=3_100).contains(&second_ms), "{starts:?}");
    assert!((5_000..=5_100).contains(&(third_ms - first_ms)), "{starts:?}");
}

#[test]
fn a_node_does_not_fence_a_healthy_peer_after_its_own_pause() {
    for timeout_ms in [None, Some(100), Some(3_000)] {
        for (pause_ms, leader_pauses) in
            [(800, true), (3_000, true), (3_000, false), (6_000, false)]
        {
            let (mut cluster, leader, follower) = fenced_pair(3, timeout_ms);
            let (paused, peer) =
                if leader_pauses { (leader, follower) } else { (follower, leader) };
            disable_fence(&mut cluster, peer);
            pause(&mut cluster, paused, millis(pause_ms));
            // The link takes a moment to return.
            assert_eq!(
                run_failing_commands(&mut cluster, 0, 800),
                [],
                "{timeout_ms:?}, {pause_ms}"
            );
            cluster.heal();
            assert_eq!(run_failing_commands(&mut cluster, 0, 5_000), []);
            cluster.serves_within(millis(500));
        }
    }
}

#[test]
fn a_peer_that_died_during_the_pause_is_fenced_later() {
    for timeout_ms in [None, Some(1_000)] {
        let (mut cluster, leader, follower) = fenced_pair(4, timeout_ms);
        cluster.kill(leader, false);
        pause(&mut cluster, follower, millis(3_000));
        cluster.serves_within(millis(10_000));
    }
}

#[test]
fn pause_does_not_delay_a_failover_after_the_peer_responds() {
    let (mut cluster, leader, follower) = fenced_pair(10, None);
    disable_fence(&mut cluster, follower);
    pause(&mut cluster, leader, millis(3_000));
    cluster.heal();
    cluster.run_for(millis(500));
    cluster.kill(follower, false);
    cluster.serves_within(millis(900));
}

#[test]
fn paused_follower_fences_only_in_its_own_turns() {
    let (mut cluster, leader, follower) = fenced_pair(5, Some(3_000));
    disable_fence(&mut cluster, leader);
    pause(&mut cluster, follower, millis(6_000));
    // Its turns start 5.7 s and 15.7 s after the last message; the leader's is at 10.7 s.
    let starts = run_failing_commands(&mut cluster, 0, 12_000);
    assert_matches!(starts[..], [(_, 9_600..=9_750)], "{starts:?}");
}

#[test]
fn a_paused_survivor_does_not_drop_its_healthy_peer() {
    let mut cluster = Cluster::with_auto_shrink(2, 6, false);
    let Mode::Armed { survivor } = cluster.config().mode else { panic!("{:?}", cluster.config()) };
    pause(&mut cluster, survivor, millis(3_000));
    cluster.run_for(millis(500));
    assert_eq!(numbers(&cluster.status(survivor.0).config.voters), [1, 2]);
}

#[test]
fn a_peer_with_an_empty_disk_does_not_cancel_the_fence_command() {
    let (mut cluster, leader, follower) = fenced_pair(11, Some(10_000));
    cluster.kill(follower, true);
    cluster.new_disk(follower.0);
    cluster.start(follower);
    cluster.run_until("the leader fences", |cluster| cluster.fencing.contains_key(&leader));
    for _ in 0..5_000 / STEP_MS {
        cluster.run_for(millis(STEP_MS));
        assert!(cluster.fencing.contains_key(&leader));
    }
    cluster.kill(follower, false);
    cluster.serves_within(millis(500));
}

fn with_two_copies(nodes: u64, seed: u64) -> Cluster {
    let mut cluster = Cluster::new(nodes, seed);
    cluster.genesis.settings = Settings {
        auto_shrink: true,
        dead_after: millis(500),
        min_copies: 2,
        ..Settings::default()
    };
    cluster.start_all();
    cluster.run_for(millis(1_000));
    cluster
}

#[test]
fn with_two_copies_any_two_of_three_serve() {
    let mut cluster = with_two_copies(3, 7);
    let rebooted = cluster.follower();
    cluster.kill(rebooted, false);
    cluster.run_for(millis(8_000));
    assert_eq!(numbers(&cluster.config().voters), [1, 2, 3]);
    cluster.kill(cluster.follower(), false);
    cluster.run_for(millis(2_000));
    cluster.start(rebooted);
    cluster.serves_within(millis(2_000));
}

#[test]
fn with_two_copies_five_shrink_to_three_and_no_further() {
    let mut cluster = with_two_copies(5, 8);
    for _ in 0..3 {
        cluster.kill(cluster.follower(), false);
        cluster.run_for(millis(3_000));
        cluster.serves_within(millis(500));
    }
    assert_eq!(cluster.config().voters.len(), 3);
}

#[test]
fn with_two_copies_a_stopping_node_does_not_wait_for_a_shrink() {
    for leader_stops in [false, true] {
        let mut cluster = with_two_copies(3, 9);
        cluster.kill(cluster.follower(), false);
        cluster.run_for(millis(2_000));
        let stopping = if leader_stops { cluster.leader().unwrap() } else { cluster.follower() };
        cluster.input(stopping, Input::Shutdown);
        cluster.run_for(millis(500));
        let spared = format!("n{stopping} spared");
        assert!(cluster.journal.iter().any(|line| line.ends_with(&spared)));
        assert_eq!(numbers(&cluster.status(stopping.0).config.voters), [1, 2, 3]);
    }
}
