//! A sole voter has restarted with a clock that is a day slow, and the other two nodes return.

use replication::Watermarks;

use super::*;
use crate::clock::{
    UncertainPeriod,
    test_host::{DAY_US, Host, LOG_US},
};

const SLOW_US: u64 = LOG_US + DAY_US;
const TRUE_US: u64 = SLOW_US + DAY_US;
const CORRECTION: UncertainPeriod =
    UncertainPeriod { since_us: LOG_US, end: Some((TRUE_US, DAY_US)) };

/// Returns a sole voter that leads with this clock. A peer's clock rules out any other delay of expiry.
fn lead(wall_us: u64, earlier_run: Option<&Clock>) -> Clock {
    let clock = Host::new(wall_us).start(1, earlier_run);
    clock.on_own_timestamp(Some(wall_us), true);
    clock.on_peer_host(wall_us);
    assert!(clock.on_own_median(wall_us));
    clock
}

fn period_with_three_voters(clock: &Clock) -> Option<UncertainPeriod> {
    clock.set_voters(3, 3);
    clock.on_leader_median(TRUE_US);
    clock.uncertain_period()
}

#[test]
fn a_correction_between_two_runs_is_not_taken_for_downtime() {
    let mut clock = lead(SLOW_US, None);
    for _ in 0..2 {
        clock = lead(TRUE_US, Some(&clock));
        assert_eq!((clock.retention_us(), clock.expiry_delay_us()), (Some(SLOW_US), Some(DAY_US)));
    }
    assert_eq!(period_with_three_voters(&clock), Some(CORRECTION));
}

#[test]
fn an_owner_can_confirm_a_correction_once_the_timestamps_follow_it() {
    let clock = lead(TRUE_US, Some(&lead(SLOW_US, None)));
    assert_eq!((clock.confirm(), clock.uncertain_period()), (Ok(true), Some(CORRECTION)));
    clock.on_recorded(CORRECTION);
    assert_eq!(clock.deletion_us(), Some(TRUE_US));

    let still_slow = Host::new(TRUE_US).start(2, None);
    still_slow.on_leader_median(SLOW_US);
    still_slow.confirm().unwrap();
    assert_eq!(still_slow.uncertain_period().unwrap().end, None);
}

#[test]
fn a_downtime_postpones_nothing_once_a_second_clock_has_agreed() {
    for (ahead_us, period) in
        [(CLOCK_TOLERANCE_US - 1, None), (CLOCK_TOLERANCE_US, Some(CORRECTION))]
    {
        let before = lead(SLOW_US, None);
        before.on_peer_host(SLOW_US + ahead_us);
        assert_eq!(period_with_three_voters(&lead(TRUE_US, Some(&before))), period);
    }
}

#[test]
fn the_downtime_of_a_follower_postpones_nothing() {
    let clock = Host::new(TRUE_US).start(2, Some(&lead(SLOW_US, None)));
    assert_eq!(period_with_three_voters(&clock), None);
}

#[test]
fn a_run_of_few_voters_that_stored_nothing_is_unverified() {
    for (voters, end) in [(1, Some((TRUE_US, 2 * DAY_US))), (3, None)] {
        let clock = Host::new(TRUE_US).restore(&Watermarks::default(), SLOW_US);
        clock.on_unstored_term(LOG_US);
        clock.set_voters(voters, 3);
        clock.on_own_timestamp(Some(TRUE_US), true);
        assert_eq!(period_with_three_voters(&clock).and_then(|period| period.end), end);
    }
}

#[test]
fn a_wiped_node_and_the_running_node_of_a_pair_remember_a_slow_median() {
    let wiped = Host::new(TRUE_US).restore(&Watermarks::default(), 0);
    let running = Host::new(TRUE_US).start(3, None);
    running.on_leader_median(TRUE_US);
    for clock in [wiped, running] {
        clock.set_voters(2, 3);
        clock.on_leader_median(SLOW_US);
        assert_eq!(clock.retention_us(), Some(SLOW_US));
        let period = UncertainPeriod { since_us: SLOW_US - CLOCK_TOLERANCE_US, ..CORRECTION };
        assert_eq!(period_with_three_voters(&clock), Some(period));
    }
}

#[test]
fn a_correction_is_recorded_whenever_a_node_restarts() {
    for (wall_us, restarts) in
        [SLOW_US, TRUE_US].into_iter().flat_map(|us| (0..16).map(move |it| (us, it)))
    {
        let host = Host::new(wall_us);
        let mut clock = host.start(1, None);
        clock.on_peer_host(TRUE_US);
        clock.on_leader_median(SLOW_US);
        for (step, (voters, median_us)) in
            [(2, SLOW_US), (3, SLOW_US), (3, TRUE_US), (3, TRUE_US)].into_iter().enumerate()
        {
            if restarts & (1 << step) != 0 {
                clock = host.start(voters, Some(&clock));
            }
            clock.set_voters(voters, 3);
            host.wait(SETTLING_TIME);
            assert!(clock.retention_us() <= Some(SLOW_US), "{wall_us} {restarts} {step}");
            clock.on_leader_median(median_us);
        }
        assert_eq!(clock.uncertain_period(), Some(CORRECTION), "{wall_us} {restarts}");
        assert_eq!(clock.retention_us(), Some(SLOW_US));
        clock.on_recorded(CORRECTION);
        host.wait(SETTLING_TIME);
        clock.on_leader_median(TRUE_US);
        assert_eq!((clock.uncertain_period(), clock.unverified_time()), (None, None));
        assert_eq!(clock.retention_us(), Some(TRUE_US));
    }
}

#[test]
fn a_later_clock_disputes_the_time_of_too_few_voters() {
    for (ahead_us, since_us) in [(CLOCK_TOLERANCE_US, Some(LOG_US)), (CLOCK_TOLERANCE_US - 1, None)]
    {
        let host = Host::new(SLOW_US + ahead_us);
        let clock = host.start(3, None);
        // The node learns of the smaller voter set only after a long state transfer.
        for _ in 0..3 {
            clock.on_median_of(Some(1), SLOW_US);
            host.wait(SETTLING_TIME);
        }
        clock.set_voters(1, 3);
        let period = since_us.map(|since_us| UncertainPeriod { since_us, end: None });
        assert_eq!(clock.uncertain_period(), period);
        clock.set_voters(3, 3);
        for is_agreed in [false, true] {
            host.wait(SETTLING_TIME);
            clock.on_leader_median(SLOW_US);
            assert_eq!(clock.agreed_us().is_some(), is_agreed);
        }
        clock.set_voters(1, 3);
        assert_eq!(clock.uncertain_period(), None, "three voters have outvoted this clock");
    }
}

#[test]
fn correct_clocks_postpone_nothing() {
    let host = Host::new(TRUE_US);
    let mut clock = host.start(1, None);
    for (voters, median_us) in [(1, TRUE_US), (2, TRUE_US), (3, TRUE_US + CLOCK_TOLERANCE_US - 1)] {
        clock = host.start(voters, Some(&clock));
        clock.on_leader_median(median_us);
        clock.on_peer_host(TRUE_US);
        assert_eq!((clock.uncertain_period(), clock.retention_us()), (None, Some(median_us)));
    }
}

#[test]
fn a_correction_keeps_an_earlier_period_that_is_not_recorded_yet() {
    let clock = Host::new(SLOW_US).start(1, None);
    clock.on_leader_median(SLOW_US);
    clock.inner().uncertainty.on_ended(7, SLOW_US, 2 * DAY_US);
    clock.set_voters(3, 3);
    clock.on_leader_median(TRUE_US);
    let both = UncertainPeriod { since_us: 7, end: Some((TRUE_US, 2 * DAY_US)) };
    assert_eq!(clock.uncertain_period(), Some(both));
}

#[test]
fn a_node_that_never_used_the_slow_time_learns_of_it_from_the_leader() {
    let leader = Host::new(SLOW_US).start(1, None);
    leader.on_leader_median(SLOW_US);
    let successor = Host::new(TRUE_US).start(2, None);
    successor.on_peer_host(TRUE_US);
    successor.on_unverified_time(Some(2), leader.unverified_us().unwrap());
    successor.on_leader_median(TRUE_US);
    assert_eq!(successor.retention_us(), Some(SLOW_US));
    successor.set_voters(3, 3);
    successor.on_leader_median(TRUE_US);
    assert_eq!(successor.uncertain_period(), Some(CORRECTION));
}
