//! Scripts for bugs that the simulator has found, and that fit no other file.

use election::{Mode, NodeId};
use replication::{Fitness, Input, Message, repair_ranges};

use super::{
    cluster::EPOCH,
    cluster_membership::millis,
    harness::{Harness, appended, bound_boot, heartbeat_response},
};

#[test]
fn a_new_pair_records_its_stores_before_the_leader_continues_alone() {
    let mut boot = bound_boot(2, 0, Vec::new());
    for member in &mut boot.genesis.voters {
        boot.bindings.insert(member.node, member.store.take().unwrap());
    }
    (boot.genesis.settings.auto_shrink, boot.genesis.settings.solo_after) = (true, millis(20));
    let mut one = Harness::lead_with(boot);
    one.receive(2, appended(1, 1));
    // The follower has been silent for longer than `solo_after` when the leader's slow disk completes the first commit.
    for _ in 0..10 {
        one.now = one.now.plus(millis(10));
        one.input(Input::Wake);
    }
    one.sync();
    let config = one.replica.status().config;
    assert!(
        config.mode == Mode::Pair && config.voters.iter().all(|it| it.store.is_some()),
        "{config:?}"
    );
}

#[test]
fn a_voter_that_has_caught_up_is_not_removed() {
    for catches_up in [true, false] {
        let mut boot = bound_boot(3, 0, Vec::new());
        (boot.genesis.settings.auto_shrink, boot.genesis.settings.dead_after) = (true, millis(500));
        let mut one = Harness::lead_with(boot);
        one.sync();
        one.receive(2, appended(1, 1));
        let mut stalled = heartbeat_response(1, 1, EPOCH);
        if let Message::HeartbeatResponse { fitness, .. } = &mut stalled {
            *fitness = Fitness { stalled: true, ..Fitness::default() };
        }
        for elapsed_ms in 1..=1_000 {
            one.now = one.now.plus(millis(1));
            if catches_up && elapsed_ms == 499 {
                one.receive(3, appended(1, 1));
            }
            one.receive(2, heartbeat_response(1, 1, EPOCH));
            one.receive(3, stalled.clone());
            one.input(Input::Wake);
        }
        let voters = one.replica.status().config.voters.clone();
        assert_eq!(voters.iter().any(|voter| voter.node == NodeId(3)), catches_up);
    }
}

#[test]
fn nearby_lost_entries_share_one_request() {
    let lost = (10..1_000).step_by(3).chain([5_000, 5_064, 5_129]).collect();
    assert_eq!(repair_ranges(&lost), [(10, 997), (5_000, 5_064), (5_129, 5_129)]);
}
