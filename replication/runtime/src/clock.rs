//! The node's clocks.
//!
//! The cores never read a clock; they receive the time with every input.
//!
//! Invariants:
//! - a jump of this host's wall clock is accepted only after it has persisted ([`SteadyClock`]);
//! - the cluster's time is the median of its clocks once a leader has published it, because this host's clock may be
//!   wrong;
//! - a jump of more than seven days is not trusted until it is confirmed (`clock/gap.rs`);
//! - neither is an offset from the median that an earlier run has stored (`clock/restart.rs`).
//!
//! All of this protects timestamps. It cannot tell downtime from a fast clock, so nothing may be deleted by these times.

mod gap;
mod restart;
#[cfg(test)]
pub(crate) mod test_host;

use std::{
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use election::Micros;
use replication::{CLOCK_TOLERANCE_US, Now, SteadyClock, Watermarks};

pub use self::gap::{ClockBehind, ClockGap};
use self::{gap::GapDetector, restart::RestartGap};

const SECOND_US: u64 = 1_000_000;
/// The fewest clocks among which a wrong one can be identified.
const CLOCKS_MIN: usize = 3;

/// A host's clocks. This is the only way in which the time reaches the step machines.
pub trait TimeSource: fmt::Debug + Send + Sync {
    /// The time since the node started.
    fn monotonic(&self) -> Micros;
    /// A monotonic clock that keeps counting while the host is suspended.
    fn boot_time(&self) -> Micros;
    /// The uncorrected wall clock, in microseconds since 1970.
    fn host_us(&self) -> u64;
    /// The kernel's wall clock, if a time service has synchronized it.
    fn synchronized_us(&self) -> Option<u64>;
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
    /// The cluster's median, once a leader has published it.
    median: Option<Running>,
    /// The timestamps that this node issues while it leads.
    timestamp: Option<Running>,
    voters: usize,
    target: usize,
    gap: GapDetector,
    restart_gap: Option<RestartGap>,
}

/// A time that advances with [`TimeSource::boot_time`], whatever happens to the wall clock.
#[derive(Clone, Copy, Debug)]
struct Running(i128);

impl Running {
    fn at(source: &dyn TimeSource, now_us: u64) -> Self {
        Self(i128::from(now_us) - i128::from(source.boot_time().0))
    }

    fn us(self, source: &dyn TimeSource) -> u64 {
        u64::try_from((i128::from(source.boot_time().0) + self.0).max(0)).unwrap_or(u64::MAX)
    }
}

/// Whether a time service vouches for this time. The node's may be another: a peer's, a filtered or a faked one.
fn is_synchronized(source: &dyn TimeSource, time_us: u64) -> bool {
    source.synchronized_us().is_some_and(|us| us.abs_diff(time_us) < CLOCK_TOLERANCE_US)
}

/// The clocks at one moment, in microseconds since 1970.
struct Readings {
    /// The cluster's median, or this host's clock while that is unknown.
    cluster_us: u64,
    /// This node's contribution to the leader's timestamps.
    stamp_us: u64,
    /// The time that is checked for a gap.
    unconfirmed_us: u64,
    /// During a gap: the time that replaces all of the above.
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
        (inner.voters, inner.target) = (voters, target);
    }

    /// Seconds by which the cluster's median is ahead of this host, to store for the next start. A jump of the host
    /// clock counts once it has lasted.
    pub fn median_ahead_s(&self) -> Option<i64> {
        let mut inner = self.inner();
        let median_us = inner.median?.us(&*self.source);
        let ahead_us = i128::from(median_us) - i128::from(inner.steady_host_us(&*self.source));
        i64::try_from(ahead_us / 1_000_000).ok()
    }

    /// Writes the times that [`Self::restore`] continues from. They belong to one moment, so they are stored together.
    pub(crate) fn save_times(&self, stored: &mut Watermarks) {
        stored.last_ran_us = self.trusted_us();
        stored.clock_gap_us = self.inner().gap_us(&*self.source);
        stored.booted_us = stored.last_ran_us.saturating_sub(self.source.boot_time().0);
    }

    /// Records the timestamp that this node would give an entry now, or `None` if it does not lead.
    pub fn on_own_timestamp(&self, stamp_us: Option<u64>) {
        self.inner().timestamp = stamp_us.map(|us| Running::at(&*self.source, us));
    }

    /// Returns the time up to which a leader's work is due, or `None` after an unconfirmed jump.
    pub fn due_us(&self) -> Option<u64> {
        let aging_us = self.aging_us();
        (!self.inner().gap.is_open()).then_some(aging_us)
    }

    /// Returns the cluster's time for a leader's work. It is never ahead of the timestamps, or new entries would seem
    /// outdated, and the leader would propose again and again what the state machine refuses as early.
    pub fn aging_us(&self) -> u64 {
        let mut inner = self.inner();
        let cluster_us = inner.cluster_time_us(&*self.source);
        inner.timestamp.map_or(cluster_us, |time| cluster_us.min(time.us(&*self.source)))
    }

    /// Records the median published by a leader.
    pub fn on_leader_median(&self, median_us: u64) {
        let mut inner = self.inner();
        if inner.stamps_restored_time() {
            // The median may be this node's own time.
            return;
        }
        if !inner.is_shrunk() || inner.median.is_none() {
            inner.set_median(&*self.source, median_us);
        }
        // A leader publishes no median while it has a gap itself.
        let clock_us = inner.read(&*self.source).unconfirmed_us;
        inner.gap.close_if_agreed(self.monotonic(), clock_us, median_us);
    }

    /// This host's clock, for its report. Unlike the node's other times, it never comes from a leader.
    pub(crate) fn host_us(&self) -> u64 {
        self.inner().steady_host_us(&*self.source)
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
    /// Whether too few voters remain for a median, so that the last one is extrapolated.
    const fn is_shrunk(&self) -> bool {
        self.voters < CLOCKS_MIN && self.target >= CLOCKS_MIN
    }

    /// Whether the time that was chosen at the start is unconfirmed, and too few voters remain to outvote it.
    const fn stamps_restored_time(&self) -> bool {
        self.restart_gap.is_some() && self.voters < CLOCKS_MIN
    }

    const fn has_gap(&self) -> bool {
        self.gap.is_open() || self.restart_gap.is_some()
    }

    fn steady_host_us(&mut self, source: &dyn TimeSource) -> u64 {
        self.wall.read(source.boot_time(), Micros(source.host_us())).0
    }

    fn cluster_time_us(&mut self, source: &dyn TimeSource) -> u64 {
        let readings = self.read(source);
        readings.extrapolated_us.unwrap_or(readings.cluster_us)
    }

    /// Reads the clocks and checks them for a gap.
    fn read(&mut self, source: &dyn TimeSource) -> Readings {
        let host_us = self.steady_host_us(source);
        let has_ended = |gap: &mut RestartGap| {
            gap.has_lasted(source, self.gap.earlier) || is_synchronized(source, host_us)
        };
        if self.restart_gap.take_if(has_ended).is_some() {
            // The step to the host's clock is no new jump.
            self.gap = GapDetector::default();
        }
        let restored = self.restart_gap.as_ref().map(|gap| gap.used);
        let cluster_us = restored.or(self.median).map_or(host_us, |time| time.us(source));
        let stamp_us =
            if self.is_shrunk() || self.stamps_restored_time() { cluster_us } else { host_us };
        // No other clock outvotes that of a sole voter.
        let unconfirmed_us = if self.voters == 1 { stamp_us } else { cluster_us };
        let extrapolated_us = self.gap.check(source, source.monotonic(), unconfirmed_us);
        if !self.has_gap() {
            self.gap.earlier = Micros(0);
        }
        Readings { cluster_us, stamp_us, unconfirmed_us, extrapolated_us }
    }

    fn set_median(&mut self, source: &dyn TimeSource, median_us: u64) {
        self.median = Some(Running::at(source, median_us));
        if self.restart_gap.take().is_some() {
            tracing::info!(time = source.format(median_us), "the time is confirmed");
        }
    }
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
    fn a_leader_with_a_fast_clock_measures_ages_by_its_timestamps() {
        let clock = Clock::start();
        clock.on_own_timestamp(Some(host_us() - 2 * DAY_US));
        assert!(near(clock.aging_us(), host_us() - 2 * DAY_US));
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
        assert!(clock.median_ahead_s().unwrap().abs_diff(-2 * 86_400) < 60);
    }
}
