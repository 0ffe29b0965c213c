//! A sole voter has restarted with a clock that is a day slow, and the other two nodes return.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use replication::Watermarks;

use super::*;
use crate::clock::{SECOND_US, UncertainPeriod};

const DAY_US: u64 = 86_400 * SECOND_US;
const LOG_US: u64 = 20_000 * DAY_US;
const SLOW_US: u64 = LOG_US + DAY_US;
const TRUE_US: u64 = SLOW_US + DAY_US;
const CORRECTION: UncertainPeriod =
    UncertainPeriod { since_us: LOG_US, end: Some((TRUE_US, DAY_US)) };

/// A host on which only the monotonic clock can advance.
#[derive(Debug)]
struct Host {
    wall_us: u64,
    monotonic_us: AtomicU64,
}

impl TimeSource for Host {
    fn monotonic(&self) -> Micros {
        Micros(self.monotonic_us.load(Ordering::Relaxed))
    }

    fn boot_time(&self) -> Micros {
        Micros(0)
    }

    fn host_us(&self) -> u64 {
        self.wall_us
    }

    fn format(&self, time_us: u64) -> String {
        time_us.to_string()
    }
}

impl Host {
    fn new(wall_us: u64) -> Arc<Self> {
        Arc::new(Self { wall_us, monotonic_us: AtomicU64::new(0) })
    }

    fn start(self: &Arc<Self>, voters: usize, earlier_run: Option<&Clock>) -> Clock {
        let mut stored = Watermarks::default();
        stored.unverified = earlier_run.and_then(Clock::unverified_time);
        stored.clock_ahead_s = earlier_run.and_then(Clock::median_ahead_s).unwrap_or(0);
        let clock = Clock::new(Arc::<Self>::clone(self));
        let log_time_us = earlier_run.map_or(LOG_US, |_| SLOW_US);
        clock.restore(&Watermarks::decode(&stored.encode()).unwrap(), log_time_us);
        clock.set_voters(voters, 3);
        clock.set_has_peers(true);
        clock.on_own_timestamp(None, true);
        clock
    }

    fn wait(&self) {
        self.monotonic_us.fetch_add(SETTLING_TIME.0, Ordering::Relaxed);
    }
}

#[test]
fn a_correction_is_recorded_whenever_a_node_restarts() {
    for (wall_us, restarts) in
        [SLOW_US, TRUE_US].into_iter().flat_map(|us| (0..16).map(move |it| (us, it)))
    {
        let host = Host::new(wall_us);
        let mut clock = host.start(1, None);
        clock.on_leader_median(SLOW_US);
        for (step, (voters, median_us)) in
            [(2, SLOW_US), (3, SLOW_US), (3, TRUE_US), (3, TRUE_US)].into_iter().enumerate()
        {
            if restarts & (1 << step) != 0 {
                clock = host.start(voters, Some(&clock));
            }
            clock.set_voters(voters, 3);
            host.wait();
            assert!(clock.retention_us() <= Some(SLOW_US), "{wall_us} {restarts} {step}");
            clock.on_leader_median(median_us);
        }
        assert_eq!(clock.uncertain_period(), Some(CORRECTION), "{wall_us} {restarts}");
        assert_eq!(clock.retention_us(), Some(SLOW_US));
        clock.on_recorded(CORRECTION);
        host.wait();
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
            host.wait();
        }
        clock.set_voters(1, 3);
        let period = since_us.map(|since_us| UncertainPeriod { since_us, end: None });
        assert_eq!(clock.uncertain_period(), period);
        clock.set_voters(3, 3);
        for is_agreed in [false, true] {
            host.wait();
            clock.on_leader_median(SLOW_US);
            assert_eq!(clock.is_agreed(), is_agreed);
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
    successor.on_unverified_time(Some(2), leader.unverified_us().unwrap());
    successor.on_leader_median(TRUE_US);
    assert_eq!(successor.retention_us(), Some(SLOW_US));
    successor.set_voters(3, 3);
    successor.on_leader_median(TRUE_US);
    assert_eq!(successor.uncertain_period(), Some(CORRECTION));
}
