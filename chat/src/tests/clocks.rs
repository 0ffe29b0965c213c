//! Wrong clocks: while log time is ahead of the clocks, requests still succeed, each at most once.

use std::{collections::BTreeSet, vec::Vec};

use proptest::prelude::*;

use crate::{
    Accepted, CommandResponse, Rejection, RequestId, State,
    limits::{DAY_US, LEVEL_2, SECOND_US, SWEEP_EVERY},
    tests::{
        checkpoint::{read, written},
        kit::{START_US, World, send, seq},
    },
};

/// A cluster at this feature level that first starts at `clock_us`.
fn begun(level: u16, clock_us: u64) -> World {
    let mut world = World::new();
    world.state.pass_level(1, level);
    world.clock_us = clock_us;
    for name in ["alice", "bob"] {
        world.register(name).outcome.unwrap();
    }
    world
}

fn read_again(state: &State) -> State {
    read(&written(state), 999).unwrap().at_level(LEVEL_2)
}

#[test]
fn correct_clocks_are_accepted_after_a_start_in_the_future() {
    let mut world = begun(LEVEL_2, START_US + 2 * DAY_US);
    let early = world.request();
    let first = world.act_as(early, "alice", send("@bob", "from the future"));
    assert_eq!(seq(first.outcome), Ok((1, false)));
    let stands_us = world.state.time_us();

    world.clock_us = START_US + 60 * SECOND_US;
    world.state = read_again(&world.state);
    for (at, expected) in [(1, 2), (2, 3)] {
        let sent = world.send("alice", "@bob", "from now");
        assert_eq!(seq(sent), Ok((expected, false)));
        let Ok(Accepted { response: CommandResponse::Sent { time_us, .. }, .. }) = sent else {
            panic!()
        };
        assert_eq!(time_us, stands_us + at, "log time advances by the minimum step");
    }
    // Earlier requests are still remembered, and ids based on the node's old time are accepted too.
    let again = world.act_as(early, "alice", send("@bob", "from the future"));
    assert_eq!(seq(again.outcome), Ok((1, true)));
    let runs_on = world.request_at(stands_us + DAY_US / 2);
    assert_eq!(seq(world.act_as(runs_on, "alice", send("@bob", "x")).outcome), Ok((4, false)));
    // Once the clocks catch up, log time follows them again.
    world.clock_us = stands_us + SECOND_US;
    world.send("alice", "@bob", "later").unwrap();
    assert_eq!(world.state.time_us(), stands_us + SECOND_US);
}

#[test]
fn old_logs_replay_unchanged() {
    let mut world = begun(LEVEL_2 - 1, START_US + 2 * DAY_US);
    world.clock_us = START_US;
    assert_eq!(world.send("alice", "@bob", "from now"), Err(Rejection::RequestIdExpired));
    let by_log_time = world.request_at(START_US + 2 * DAY_US);
    assert_eq!(seq(world.act_as(by_log_time, "alice", send("@bob", "x")).outcome), Ok((1, false)));
}

#[test]
fn requests_evicted_under_a_wrong_clock_are_not_executed_again() {
    // The level rises either before or after the outcomes are evicted.
    for changes_first in [true, false] {
        let mut world = begun(if changes_first { LEVEL_2 } else { 1 }, START_US);
        let request = world.request();
        world.act_as(request, "alice", send("@bob", "once")).outcome.unwrap();
        world.clock_us += 3 * DAY_US;
        for _ in 0..4 * SWEEP_EVERY {
            world.send("bob", "@alice", "x").unwrap();
        }
        let next = world.state.applied() + 1;
        world.state.pass_level(next, LEVEL_2);
        world.clock_us = START_US + 60 * SECOND_US;
        world.state = read_again(&world.state);
        let again = world.act_as(request, "alice", send("@bob", "once"));
        assert_eq!(again.outcome, Err(Rejection::RequestIdExpired), "{changes_first}");
        // An older build does not record what it evicted, so only a later id is certainly new.
        let new = world.send("alice", "@bob", "new");
        assert_eq!(new.is_ok(), changes_first, "{new:?}");
        assert_eq!(world.state.floor_us() < Some(world.clock_us), changes_first);
    }
}

#[test]
fn content_deleted_at_a_future_time_is_erased_in_time() {
    let mut world = begun(LEVEL_2, START_US + 9 * DAY_US);
    world.act("alice", send("@bob", ""));
    assert!(world.state.checkpoint_due_us().unwrap() > START_US + 9 * DAY_US);
    world.clock_us = START_US;
    world.send("alice", "@bob", "hi").unwrap();
    assert_eq!(world.state.checkpoint_due_us(), Some(START_US + DAY_US / 4));
    assert_eq!(read_again(&world.state), world.state);
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// Holds for any clock jumps, and for restarts from a checkpoint at any point.
    #[test]
    fn no_request_is_executed_twice_under_any_clocks(
        steps in prop::collection::vec((0..8_u64, 0..8_u64, 0..3_u128, 0..30_u8), 1..400),
        changes_at in 0..100_usize,
    ) {
        let mut world = begun(1, START_US);
        let mut outcome: BTreeSet<RequestId> = BTreeSet::new();
        let mut seqs = Vec::new();
        for (at, (clock, made, random, chance)) in steps.into_iter().enumerate() {
            let next = world.state.applied() + 1;
            if at == changes_at {
                world.state.pass_level(next, LEVEL_2);
            }
            world.clock_us = START_US + clock * DAY_US / 2;
            let request = RequestId::new((START_US + made * DAY_US / 2) / 1_000, random);
            let sent = seq(world.act_as(request, "alice", send("@bob", "x")).outcome);
            if let Ok((seq, false)) = sent {
                prop_assert!(outcome.insert(request), "{:?} is done twice", request);
                seqs.push(seq);
            }
            if chance == 0 && at >= changes_at {
                let again = read_again(&world.state);
                prop_assert_eq!(&again, &world.state);
                world.state = again;
            }
        }
        prop_assert!(seqs.iter().copied().eq(1..=seqs.len() as u64));
    }
}
