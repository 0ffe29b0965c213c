//! The node's clocks.
//!
//! The cores never read a clock; they receive the time with every input.
//!
//! Invariants:
//! - a jump of this host's wall clock is accepted only after it has persisted ([`SteadyClock`]);
//! - the cluster's time is the median of its clocks once a leader has published it, because this host's clock may be
//!   wrong;
//! - a jump of more than seven days is not trusted until it is confirmed (`clock/gap.rs`).

mod gap;

use std::{
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use election::Micros;
use replication::{Now, SteadyClock};

pub use self::gap::ClockGap;
use self::gap::GapDetector;

const SECOND_US: u64 = 1_000_000;
/// The fewest clocks among which a wrong one can be identified.
const CLOCKS_MIN: usize = 3;
/// A smaller offset from the median is not restored. A time service corrects such errors in steps that are not noticed as
/// jumps, and the offset would then put the clock wrong by as much.
const RESTORED_OFFSET_S_MIN: u64 = 10;

/// Log time may be this far past a restored median: the offset is stored in whole seconds, and log time keeps the
/// highest median that there has ever been.
const RESTORED_LAG_US_MAX: u64 = 10 * SECOND_US;

/// A host's clocks. This is the only way in which the time reaches the step machines.
pub trait TimeSource: fmt::Debug + Send + Sync {
    /// The time since the node started.
    fn monotonic(&self) -> Micros;
    /// A monotonic clock that keeps counting while the host is suspended.
    fn boot_time(&self) -> Micros;
    /// The uncorrected wall clock, in microseconds since 1970.
    fn host_us(&self) -> u64;
    /// Formats a wall-clock time for people.
    fn format(&self, time_us: u64) -> String;
}

/// Monotonic time since the node started, the wall clock, and an estimate of the cluster's time.
#[derive(Debug)]
pub struct Clock {
    source: Arc<dyn TimeSource>,
    inner: Mutex<ClockState>,
}

#[derive(Debug, Default)]
struct ClockState {
    wall: SteadyClock,
    has_jumped: bool,
    /// The cluster's median minus [`TimeSource::boot_time`], once a leader has published it.
    median_ahead_us: Option<i128>,
    log_time_us: u64,
    /// Too few voters remain for a median, so the last one is extrapolated.
    is_shrunk: bool,
    /// The median is from an earlier run of this node.
    is_restored: bool,
    voters: usize,
    /// The cluster has other nodes, whether they vote or not.
    has_peers: bool,
    gap: GapDetector,
}

/// The clocks at one moment, in microseconds since 1970.
struct Readings {
    /// The cluster's median, or this host's clock while that is unknown.
    cluster_us: u64,
    /// This node's contribution to the leader's timestamps.
    stamp_us: u64,
    /// The time that is checked for a gap.
    unconfirmed_us: u64,
    /// During a gap in a cluster with other nodes: the time that replaces all of the above.
    extrapolated_us: Option<u64>,
}

impl Clock {
    #[must_use]
    pub fn new(source: Arc<dyn TimeSource>) -> Self {
        Self { source, inner: Mutex::default() }
    }

    /// Returns the time since the node started.
    pub fn monotonic(&self) -> Micros {
        self.source.monotonic()
    }

    /// Returns the current monotonic and wall time.
    pub fn now(&self) -> Now {
        let monotonic = self.monotonic();
        let mut inner = self.inner();
        let readings = inner.read(&*self.source);
        Now { monotonic, wall: Micros(readings.extrapolated_us.unwrap_or(readings.stamp_us)) }
    }

    /// Records the current and target number of voters. One or two remaining clocks cannot correct each other.
    pub fn set_voters(&self, voters: usize, target: usize) {
        let mut inner = self.inner();
        (inner.voters, inner.is_shrunk) = (voters, voters < CLOCKS_MIN && target >= CLOCKS_MIN);
    }

    /// Seconds by which the cluster's median is ahead of this host, to store for the next start. `None` if the host
    /// clock has just jumped, because it may be corrected by then.
    pub fn median_ahead_s(&self) -> Option<i64> {
        let inner = self.inner();
        let median_us =
            time_at_offset_us(&*self.source, inner.median_ahead_us.filter(|_| !inner.has_jumped)?)?;
        i64::try_from(i128::from(median_us) - i128::from(self.source.host_us()))
            .ok()
            .map(|us| us / 1_000_000)
    }

    /// Restores the median from an earlier run. It is discarded if log time is much later, which means that the host
    /// clock has been set since.
    pub fn restore_median(&self, ahead_s: i64) {
        if ahead_s.unsigned_abs() < RESTORED_OFFSET_S_MIN {
            return;
        }
        let median_us =
            self.source.host_us().saturating_add_signed(ahead_s.saturating_mul(1_000_000));
        let mut inner = self.inner();
        inner.median_ahead_us = Some(i128::from(median_us) - i128::from(self.source.boot_time().0));
        inner.is_restored = true;
    }

    /// Records the state machine's newest time.
    pub fn on_applied(&self, log_time_us: u64) {
        let mut inner = self.inner();
        inner.log_time_us = inner.log_time_us.max(log_time_us);
        inner.discard_stale_median(&*self.source);
    }

    /// Records the median published by a leader.
    pub fn on_leader_median(&self, median_us: u64) {
        let mut inner = self.inner();
        if !inner.is_shrunk || inner.median_ahead_us.is_none() {
            inner.set_median(&*self.source, median_us);
        }
        // A leader publishes no median while it has a gap itself.
        let clock_us = inner.read(&*self.source).unconfirmed_us;
        inner.gap.close_if_agreed(self.monotonic(), clock_us, median_us);
    }

    /// Returns the cluster's time, or this host's while that is unknown, in microseconds since 1970.
    pub fn cluster_time_us(&self) -> u64 {
        self.inner().cluster_time_us(&*self.source)
    }

    /// Logs clock jumps.
    pub fn log_changes(&self) {
        let mut inner = self.inner();
        inner.read(&*self.source);
        let jump_us = inner.wall.jump_us();
        if jump_us.is_some() != inner.has_jumped {
            inner.has_jumped = jump_us.is_some();
            match jump_us {
                Some(us) => tracing::warn!(
                    seconds = us / 1_000_000,
                    "this host's clock jumped: the new time is used once it has been stable for 30 seconds"
                ),
                None => tracing::info!("this host's clock is stable again"),
            }
        }
    }

    fn inner(&self) -> MutexGuard<'_, ClockState> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClockState {
    /// Discards a median from an earlier run if log time is already far past it.
    fn discard_stale_median(&mut self, source: &dyn TimeSource) {
        let median_us = self.median_ahead_us.and_then(|us| time_at_offset_us(source, us));
        let latest_us = median_us.map_or(0, |us| us.saturating_add(RESTORED_LAG_US_MAX));
        if self.is_restored && self.log_time_us > latest_us {
            (self.median_ahead_us, self.is_restored) = (None, false);
        }
    }

    fn cluster_time_us(&mut self, source: &dyn TimeSource) -> u64 {
        let readings = self.read(source);
        readings.extrapolated_us.unwrap_or(readings.cluster_us)
    }

    /// Reads the clocks and checks them for a gap.
    fn read(&mut self, source: &dyn TimeSource) -> Readings {
        let host_us = self.wall.read(source.boot_time(), Micros(source.host_us())).0;
        let cluster_us =
            self.median_ahead_us.and_then(|us| time_at_offset_us(source, us)).unwrap_or(host_us);
        let stamp_us = if self.is_shrunk { cluster_us } else { host_us };
        // No other clock outvotes that of a sole voter.
        let unconfirmed_us = if self.voters == 1 { stamp_us } else { cluster_us };
        let extrapolated_us = self.gap.check(source, source.monotonic(), unconfirmed_us);
        let extrapolated_us = extrapolated_us.filter(|_| self.has_peers);
        Readings { cluster_us, stamp_us, unconfirmed_us, extrapolated_us }
    }

    fn set_median(&mut self, source: &dyn TimeSource, median_us: u64) {
        self.is_restored = false;
        self.median_ahead_us = Some(i128::from(median_us) - i128::from(source.boot_time().0));
    }
}

/// The time on a clock that is `ahead_us` ahead of the boot time.
fn time_at_offset_us(source: &dyn TimeSource, ahead_us: i128) -> Option<u64> {
    u64::try_from(i128::from(source.boot_time().0) + ahead_us).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::threads::system_time::host_us;

    const DAY_US: u64 = 86_400 * SECOND_US;

    fn near(one_us: u64, other_us: u64) -> bool {
        one_us.abs_diff(other_us) < 60 * SECOND_US
    }

    #[test]
    fn the_cluster_median_overrides_a_wrong_host_clock() {
        let clock = Clock::start();
        assert!(near(clock.cluster_time_us(), host_us()), "no median has been received");
        clock.on_leader_median(host_us() - 2 * DAY_US);
        assert!(near(clock.cluster_time_us(), host_us() - 2 * DAY_US));
        assert!(near(clock.now().wall.0, host_us()), "the cores get the host clock");
    }

    #[test]
    fn the_last_of_three_voters_extrapolates_the_last_median() {
        let clock = Clock::start();
        clock.set_voters(3, 3);
        clock.on_leader_median(host_us() - 2 * DAY_US);
        clock.set_voters(1, 3);
        assert!(near(clock.now().wall.0, host_us() - 2 * DAY_US), "this host is two days ahead");
        clock.on_leader_median(host_us());
        assert!(
            near(clock.cluster_time_us(), host_us() - 2 * DAY_US),
            "its own clock is no median"
        );
        let ahead_s = clock.median_ahead_s().unwrap();
        clock.inner().has_jumped = true;
        assert_eq!(clock.median_ahead_s(), None, "it may be corrected before the next start");

        let restarted = |log_time_us| {
            let clock = Clock::start();
            clock.restore_median(ahead_s);
            clock.set_voters(1, 3);
            clock.on_applied(log_time_us);
            clock.now().wall.0
        };
        for past_s in [0, 5] {
            let median_us = host_us() - 2 * DAY_US;
            assert!(near(restarted(median_us + past_s * SECOND_US), median_us), "{past_s} s");
        }
        assert!(
            near(restarted(host_us() - SECOND_US), host_us()),
            "the clock was corrected in between"
        );
    }

    #[test]
    fn an_offset_of_a_few_seconds_is_not_restored() {
        for (ahead_s, is_restored) in [(9, false), (-9, false), (10, true), (-10, true)] {
            let clock = Clock::start();
            clock.restore_median(ahead_s);
            assert_eq!(clock.inner().is_restored, is_restored, "{ahead_s}");
        }
    }
}
