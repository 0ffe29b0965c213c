//! Restarts of the last of three voters with fast and slow clocks, corrected and uncorrected.

use super::*;
use crate::clock::{
    ClockBehind,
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
fn after_a_reboot_or_a_jump_log_time_continues_from_the_last_run() {
    for case @ (before, down, after, is_reboot) in [
        (-72, 1, 0, true),
        (-72, 1, -72, true),
        (-72, 1, -24, true),
        (-72, 96, -72, true),
        (72, 1, 72, true),
        (72, 1, 0, true),
        (72, 96, 0, true),
        (-9_000, 1, 0, true),
        (-1, 0, 18, true),
        (-1, 0, 18, false),
        (1, 0, 18, false),
    ] {
        let clock = restart(before, down, after, is_reboot);
        assert_eq!(clock.on_own_median(clock.now().wall.0), None, "{case:?}");
        assert_eq!((clock.now().wall.0, clock.due_us()), (hour(0), Some(hour(0))), "{case:?}");
        assert!(clock.gap().is_some(), "{case:?}");
        assert_eq!((clock.median_ahead_s(), clock.trusted_us()), (None, hour(0)));
    }
    assert_eq!(restart(-72, 1, -72, true).estimate_us(), hour(1), "one-time codes still work");
}

#[test]
fn without_a_reboot_log_time_is_right_and_a_single_reading_is_trusted() {
    for (before, after, is_trusted) in
        [(-72, -72, true), (72, 0, true), (-72, 0, false), (72, 72, false)]
    {
        let clock = restart(before, 1, after, false);
        assert_eq!((clock.now().wall.0, clock.gap().is_none()), (hour(1), is_trusted));
    }
    assert_eq!(restart(0, 1, 0, false).gap(), None, "the clock was right");
}

#[test]
fn a_peer_an_owner_or_a_median_confirms_the_later_reading() {
    let confirmations: [fn(&Clock); 3] = [
        |clock| clock.on_peer_time(hour(96), false),
        |clock| assert_eq!(clock.confirm(), Ok(hour(96))),
        |clock| {
            clock.set_voters(3, 3);
            assert_eq!(clock.on_own_median(hour(96)), Some(hour(96)));
        },
    ];
    for confirm in confirmations {
        let clock = restart(72, 96, 0, true);
        confirm(&clock);
        assert_eq!((clock.now().wall.0, clock.gap()), (hour(96), None));
    }
}

#[test]
fn a_day_of_running_confirms_a_clock_unless_it_precedes_the_last_run() {
    for (clock_at, used) in [(96, 120), (960, 984), (-72, 24)] {
        let (host, mut stored) = (Host::new(hour(clock_at)), Watermarks::default());
        (stored.clock_ahead_s, stored.last_ran_us) = (-72 * 3_600, hour(0));
        let clock = host.restore(&stored, hour(0));
        clock.set_voters(1, 3);
        host.run_for(TRUSTED_AFTER.0);
        assert_eq!(clock.now().wall.0, hour(used));
    }
}

#[test]
fn a_synchronized_clock_is_trusted_even_if_it_precedes_the_last_run() {
    for clock_at in [96, -72] {
        let (host, mut stored) = (Host::new(hour(clock_at)), Watermarks::default());
        (stored.clock_ahead_s, stored.last_ran_us) = (-72 * 3_600, hour(0));
        let clock = host.restore(&stored, hour(0));
        clock.set_voters(1, 3);
        host.synchronize(hour(1));
        assert!(clock.gap().is_some(), "the kernel has another time");
        host.synchronize(hour(clock_at));
        assert_eq!((clock.now().wall.0, clock.gap()), (hour(clock_at), None));
    }
}

#[test]
fn other_unconfirmed_times_confirm_nothing() {
    let clock = restart(-72, 5, 0, false);
    clock.on_peer_time(hour(30), true);
    clock.on_peer_time(hour(-1), false);
    clock.on_peer_time(hour(999), false);
    clock.on_leader_median(hour(5));
    clock.on_unconfirmed_voter_time(hour(77));
    clock.on_unconfirmed_voter_time(hour(2));
    assert_eq!((clock.cluster_time_us(), clock.gap().is_some()), (hour(2), true));
    assert_eq!(restart(-72, 1, -72, true).confirm(), Err(ClockBehind));
}

#[test]
fn nothing_is_due_before_the_leaders_timestamp() {
    let clock = restart(0, 0, 72, true);
    clock.on_own_timestamp(Some(hour(0)));
    assert_eq!(clock.due_us(), Some(hour(0)));
}

#[test]
fn an_offset_of_a_few_seconds_is_not_restored() {
    for (ahead_s, is_restored) in [(9, false), (-9, false), (10, true), (-10, true)] {
        let mut stored = Watermarks::default();
        stored.clock_ahead_s = ahead_s;
        let clock = Host::new(hour(0)).restore(&stored, 0);
        assert_eq!(clock.gap().is_some(), is_restored, "{ahead_s}");
    }
}
