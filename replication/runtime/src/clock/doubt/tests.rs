//! Restarts of the last of three voters with fast and slow clocks, corrected and uncorrected.

use super::*;
use crate::clock::{
    ClockBehind, SECOND_US, UncertainPeriod,
    test_host::{Host, UPTIME_US},
};

const HOUR_US: i64 = 3_600_000_000;

/// The time at so many hours after the node's last run.
const fn hour(hours: i64) -> u64 {
    (500_000 * HOUR_US + hours * HOUR_US).unsigned_abs()
}

/// The clock was off by `before` hours. After `down` hours, it is off by `after`.
fn restart(before: i64, down: i64, after: i64, is_reboot: bool) -> Clock {
    let mut stored = Watermarks::default();
    (stored.clock_ahead_s, stored.last_ran_us) = (-before * 3_600, hour(0));
    stored.booted_us = if is_reboot { hour(-999) } else { hour(down) - UPTIME_US };
    let clock = Host::new(hour(down + after)).restore(&stored, hour(0));
    clock.set_voters(1, 3);
    clock
}

#[test]
fn after_a_reboot_log_time_is_not_ahead_and_access_does_not_end_late() {
    for (before, down, after, stamp, access) in [
        (-72, 1, 0, 1, 73),
        (-72, 1, -72, 0, 1),
        (-72, 1, -24, 0, 49),
        (-72, 96, -72, 24, 96),
        (72, 1, 72, 1, 73),
        (72, 1, 0, 1, 1),
        (72, 96, 0, 24, 96),
        // The later reading is beyond a clock gap, and would end every new session.
        (-9_000, 1, 0, 1, 1),
    ] {
        let (clock, case) = (restart(before, down, after, true), (before, down, after));
        assert!(!clock.on_own_median(clock.now().wall.0), "{case:?}");
        assert_eq!(
            (clock.now().wall.0, clock.due_us()),
            (hour(stamp), Some(hour(stamp))),
            "{case:?}"
        );
        assert_eq!(clock.access_doubt(), Some((hour(0), hour(access))), "{case:?}");
        assert_eq!(
            (clock.retention_us(), clock.median_ahead_s(), clock.trusted_us()),
            (None, None, hour(0))
        );
    }
    assert_eq!(restart(-72, 1, -72, true).estimate_us(), hour(1), "one-time codes still work");
}

#[test]
fn without_a_reboot_log_time_is_right_and_a_single_reading_is_trusted() {
    for (before, after, is_trusted) in
        [(-72, -72, true), (72, 0, true), (-72, 0, false), (72, 72, false)]
    {
        let clock = restart(before, 1, after, false);
        assert_eq!(
            (clock.now().wall.0, clock.retention_us()),
            (hour(1), is_trusted.then_some(hour(1)))
        );
    }
    assert_eq!(restart(0, 1, 0, false).retention_us(), Some(hour(1)), "the clock was right");
}

#[test]
fn confirming_the_later_reading_postpones_retention_by_the_difference() {
    let confirmations: [fn(&Clock); 3] = [
        |clock| clock.on_peer_time(hour(96), false),
        |clock| assert_eq!(clock.confirm(), Ok(true)),
        |clock| {
            clock.set_voters(3, 3);
            assert!(clock.on_own_median(hour(96)));
        },
    ];
    for confirm in confirmations {
        let clock = restart(72, 96, 0, true);
        assert_eq!(clock.uncertain_period(), None, "nothing was stamped");
        clock.on_applied(hour(24));
        assert_eq!(
            clock.uncertain_period(),
            Some(UncertainPeriod { since_us: hour(0), end: None })
        );
        clock.on_peer_host(hour(96));
        confirm(&clock);
        assert_eq!((clock.now().wall.0, clock.retention_us()), (hour(96), Some(hour(24))));
        let period = clock.uncertain_period().unwrap();
        assert_eq!(period.end, Some((hour(96), hour(96) - hour(24))));
        clock.on_recorded(period);
        assert_eq!((clock.retention_us(), clock.uncertain_period()), (Some(hour(96)), None));
    }
}

#[test]
fn other_doubtful_times_confirm_nothing() {
    let clock = restart(-72, 5, 0, true);
    clock.on_peer_time(hour(30), false);
    clock.on_peer_time(hour(-1), true);
    clock.on_leader_median(hour(5));
    clock.on_doubtful_voter_time(hour(77));
    clock.on_doubtful_voter_time(hour(2));
    assert_eq!((clock.cluster_time_us(), clock.retention_us()), (hour(2), None));
    assert_eq!(restart(-72, 1, -72, true).confirm(), Err(ClockBehind));
}

#[test]
fn nothing_is_due_before_the_leaders_timestamp() {
    let clock = restart(0, 0, 72, true);
    clock.on_own_timestamp(Some(hour(0)), false);
    assert_eq!((clock.due_us(), clock.retention_us()), (Some(hour(0)), Some(hour(0))));
}

#[test]
fn an_offset_of_a_few_seconds_is_not_restored() {
    for (ahead_s, is_restored) in [(9, false), (-9, false), (10, true), (-10, true)] {
        let (clock, mut stored) = (Clock::start(), Watermarks::default());
        stored.clock_ahead_s = ahead_s;
        clock.restore(&stored, 0);
        assert_eq!(clock.doubt().is_some(), is_restored, "{ahead_s}");
    }
}

#[test]
fn an_error_of_a_few_seconds_is_recorded_too() {
    let clock = restart(72, 1, 0, true);
    clock.on_applied(clock.now().wall.0);
    assert_eq!(clock.uncertain_period().unwrap().end, None);
    let true_us = hour(1) + 9 * SECOND_US;
    clock.on_peer_time(true_us, true);
    assert_eq!(clock.uncertain_period().unwrap().end, Some((true_us, 9 * SECOND_US)));
}
