//! Log time: the leader's timestamps are the median of the voters' clocks.

use election::Micros;
use replication::{BatchInput, Effect, Now, Outcome, ProposalId, ProposeError, split_stamp};
use wal::Op;

use super::{
    cluster::EPOCH,
    cluster_membership::millis,
    harness::{Harness, bound_boot, heartbeat_response},
};

#[test]
fn log_time_is_the_median_of_the_voters_clocks() {
    let mut one = Harness::elected(bound_boot(3, 1, Vec::new()));
    let stamp = |effects: &[Effect]| match &effects[0] {
        Effect::Persist { op: Op::Append(entries), .. } => {
            split_stamp(&entries[0].payload).unwrap().0
        }
        other => panic!("{other:?}"),
    };
    let hour = millis(3_600_000);
    let refused = Outcome::NotAccepted(ProposeError::NoLeader);
    assert_eq!(
        one.propose(1, b"x"),
        [Effect::Reply { id: ProposalId(1), outcome: refused }],
        "one clock is not enough, because log time cannot be turned back"
    );
    one.receive(2, heartbeat_response(2, 1, EPOCH.plus(hour)));
    assert_eq!(stamp(&one.propose(2, b"x")), EPOCH.0, "the lower of two clocks");
    one.receive(3, heartbeat_response(2, 1, EPOCH.plus(Micros(5))));
    assert_eq!(stamp(&one.propose(3, b"x")), EPOCH.0 + 5, "one wrong clock has no effect");
}

#[test]
fn setting_the_leaders_clock_does_not_move_log_time() {
    let mut one = Harness::elected(bound_boot(3, 1, Vec::new()));
    for node in [2, 3] {
        one.receive(node, heartbeat_response(2, 1, EPOCH));
    }
    // The leader's wall clock jumps after the others' offsets were measured.
    one.wall = EPOCH.plus(millis(3_600_000));
    let Effect::Persist { op: Op::Append(entries), .. } = &one.propose(1, b"x")[0] else {
        panic!("it leads and knows two clocks");
    };
    assert_eq!(split_stamp(&entries[0].payload).unwrap().0, EPOCH.0);
}

#[test]
fn two_wrong_clocks_of_five_do_not_move_log_time() {
    let mut one = Harness::elected(bound_boot(5, 1, Vec::new()));
    let stamp = |one: &mut Harness, id| match &one.propose(id, b"x")[..] {
        [Effect::Persist { op: Op::Append(entries), .. }, ..] => {
            Some(split_stamp(&entries[0].payload).unwrap().0 - EPOCH.0)
        }
        _ => None,
    };
    let mut stamps = Vec::new();
    // The two nodes with wrong clocks respond first.
    for (node, ahead) in [(2, 3_600_000), (3, 7_200_000), (4, 5), (5, 9)] {
        one.receive(node, heartbeat_response(2, 1, EPOCH.plus(millis(ahead))));
        stamps.push(stamp(&mut one, node));
    }
    assert_eq!(stamps, [None, Some(0), Some(5_000), Some(9_000)]);
}

#[test]
fn a_disputed_timestamp_is_used_but_not_published() {
    let mut one = Harness::elected(bound_boot(5, 1, Vec::new()));
    one.receive(2, heartbeat_response(2, 1, EPOCH.since(millis(3_600_000))));
    for node in [3, 3, 4] {
        one.receive(node, heartbeat_response(2, 1, EPOCH));
        let (now, mut effects) = (Now { monotonic: one.now, wall: one.wall }, Vec::new());
        let batch = BatchInput::Proposals { first: ProposalId(1), bodies: vec!["x".into(); 2] };
        assert_eq!(one.replica.handle_batches(now, [batch], &mut effects), []);
        let Effect::Persist { op: Op::Append(entries), .. } = &effects[0] else {
            panic!("it knows a majority of the clocks");
        };
        let bodies = entries.iter().flat_map(|entry| split_stamp(&entry.payload).unwrap().1);
        assert!(bodies.eq(b"xx".iter().copied()), "{entries:?}");
        let is_agreed = node == 4;
        assert_eq!(one.replica.clock_us(now), is_agreed.then_some(EPOCH.0));
    }
}
