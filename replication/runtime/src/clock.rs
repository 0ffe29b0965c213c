//! The node's clocks.
//!
//! The cores never read a clock; they receive the time with every input.
//!
//! Invariants:
//! - a jump of this host's wall clock is accepted only after it has persisted ([`SteadyClock`]);
//! - clients get the median of the cluster's clocks once a leader has published it, because this host's clock may
//!   be wrong;
//! - clients never get a time before log time. The exception: log time is far ahead of the clocks, and the fold
//!   still accepts request ids made with the correct time;
//! - a jump of more than seven days is not trusted until it is confirmed (`clock/gap.rs`).

#[path = "clock/gap.rs"]
mod gap;
#[path = "../../../bin/node/engine/src/clock/utc.rs"]
pub mod utc;

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use chat::limits::{REQUEST_AHEAD_US_MAX, SECOND_US};
use election::Micros;
use replication::{Now, SteadyClock};
use rustix::time::{ClockId, clock_gettime};
use serde::Serialize;

pub use self::gap::ClockGap;
use self::gap::GapDetector;

/// The fewest clocks among which a wrong one can be identified.
const CLOCKS_MIN: usize = 3;

/// Monotonic time since the process started, the wall clock, and an estimate of the cluster's time.
#[derive(Debug)]
pub struct Clock {
    start: Instant,
    inner: Mutex<ClockState>,
}

#[derive(Debug, Default)]
struct ClockState {
    wall: SteadyClock,
    has_jumped: bool,
    /// The cluster's median minus [`boot_time`], once a leader has published it.
    median_ahead_us: Option<i128>,
    log_time_us: u64,
    /// Too few voters remain for a median, so the last one is extrapolated.
    is_shrunk: bool,
    /// The median is from an earlier run of this node.
    is_restored: bool,
    /// Request ids newer than this have not expired. `None` if they are checked against log time.
    floor_us: Option<u64>,
    /// The cluster time at which log time was first seen to be far ahead.
    frozen_since_us: Option<u64>,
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

/// Log time is ahead of the cluster's clocks, so the timestamps of new messages are frozen until the clocks catch
/// up.
#[derive(Clone, Debug, Eq, PartialEq, Serialize)]
#[cfg_attr(feature = "testkit", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "testkit", schema(as = TimesStand))]
pub struct FrozenTimestamps {
    /// The time since which this node has seen correct clocks.
    pub since: String,
    /// The time at which the clocks catch up. New messages have this timestamp until then.
    pub until: String,
}

impl Clock {
    /// A clock that starts now.
    pub fn start() -> Self {
        Self { start: Instant::now(), inner: Mutex::default() }
    }

    /// Returns the current monotonic and wall time.
    pub fn now(&self) -> Now {
        let monotonic = Micros(whole_micros(self.start.elapsed()));
        let mut inner = self.inner();
        let readings = inner.read();
        Now { monotonic, wall: Micros(readings.extrapolated_us.unwrap_or(readings.stamp_us)) }
    }

    /// Records the current and target number of voters. One or two remaining clocks cannot correct each other.
    pub(crate) fn set_voters(&self, voters: usize, target: usize) {
        let mut inner = self.inner();
        (inner.voters, inner.is_shrunk) = (voters, voters < CLOCKS_MIN && target >= CLOCKS_MIN);
    }

    /// Seconds by which the cluster's median is ahead of this host, to store for the next start. `None` if the host
    /// clock has just jumped, because it may be corrected by then.
    pub(crate) fn median_ahead_s(&self) -> Option<i64> {
        let inner = self.inner();
        let median_us = time_at_offset_us(inner.median_ahead_us.filter(|_| !inner.has_jumped)?)?;
        i64::try_from(i128::from(median_us) - i128::from(host_us())).ok().map(|us| us / 1_000_000)
    }

    /// Restores the median from an earlier run. It is discarded if log time is later, which means that the host
    /// clock has been set since.
    pub fn restore_median(&self, ahead_s: i64) {
        if ahead_s == 0 {
            return;
        }
        let median_us = host_us().saturating_add_signed(ahead_s.saturating_mul(1_000_000));
        let mut inner = self.inner();
        inner.median_ahead_us = Some(i128::from(median_us) - i128::from(boot_time().0));
        inner.is_restored = true;
    }

    /// Converts a monotonic time to an `Instant`.
    pub(crate) fn instant(&self, moment: Micros) -> Instant {
        // One day ahead means "never": nothing in the cores waits longer.
        const FAR_US: u64 = 86_400_000_000;
        let elapsed_us = whole_micros(self.start.elapsed());
        self.start + Duration::from_micros(moment.0.min(elapsed_us.saturating_add(FAR_US)))
    }

    /// Records the fold's current log time and request id floor.
    pub(crate) fn on_applied(&self, state: &chat::State) {
        let mut inner = self.inner();
        inner.log_time_us = inner.log_time_us.max(state.time_us());
        inner.floor_us = state.floor_us();
        inner.discard_stale_median();
    }

    /// Records the median published by a leader.
    pub(crate) fn on_leader_median(&self, median_us: u64) {
        let mut inner = self.inner();
        if !inner.is_shrunk || inner.median_ahead_us.is_none() {
            inner.set_median(median_us);
        }
        // A leader publishes no median while it has a gap itself.
        let clock_us = inner.read().unconfirmed_us;
        inner.gap.close_if_agreed(clock_us, median_us);
    }

    /// Returns the cluster's time, or this host's while that is unknown, in microseconds since 1970.
    pub(crate) fn cluster_time_us(&self) -> u64 {
        self.inner().cluster_time_us()
    }

    /// The time reported to clients, which they use for request ids, in microseconds since 1970.
    pub(crate) fn client_us(&self) -> u64 {
        let mut inner = self.inner();
        let cluster_time_us = inner.cluster_time_us();
        let accepts_correct_ids = inner.floor_us.is_some_and(|floor_us| floor_us < cluster_time_us);
        if inner.is_log_ahead_of(cluster_time_us) && accepts_correct_ids {
            cluster_time_us
        } else {
            cluster_time_us.max(inner.log_time_us)
        }
    }

    /// Returns the period for which message timestamps are frozen, if they are.
    pub(crate) fn frozen_timestamps(&self) -> Option<FrozenTimestamps> {
        let mut inner = self.inner();
        let cluster_time_us = inner.cluster_time_us();
        // Log time still advances, but too slowly to notice.
        let until_us = inner.log_time_us.next_multiple_of(SECOND_US);
        inner.is_log_ahead_of(cluster_time_us).then(|| FrozenTimestamps {
            since: format_time(inner.frozen_since_us.unwrap_or(cluster_time_us)),
            until: format_time(until_us),
        })
    }

    /// Logs clock jumps, and the start and end of frozen timestamps.
    pub(crate) fn log_changes(&self) {
        let mut inner = self.inner();
        let cluster_time_us = inner.cluster_time_us();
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
        let is_ahead = inner.is_log_ahead_of(cluster_time_us);
        if is_ahead == inner.frozen_since_us.is_some() {
            return;
        }
        inner.frozen_since_us = is_ahead.then_some(cluster_time_us);
        if is_ahead {
            tracing::warn!(
                until = format_time(inner.log_time_us),
                "log time is ahead of the clocks, which were wrong earlier: timestamps of new messages are \
                 frozen until the clocks catch up"
            );
        } else {
            tracing::info!("the clocks have caught up with log time");
        }
    }

    fn inner(&self) -> MutexGuard<'_, ClockState> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClockState {
    /// Discards a median from an earlier run if log time is already past it.
    fn discard_stale_median(&mut self) {
        let median_us = self.median_ahead_us.and_then(time_at_offset_us);
        let latest_us = median_us.map_or(0, |us| us.saturating_add(SECOND_US));
        if self.is_restored && self.log_time_us > latest_us {
            (self.median_ahead_us, self.is_restored) = (None, false);
        }
    }

    fn cluster_time_us(&mut self) -> u64 {
        let readings = self.read();
        readings.extrapolated_us.unwrap_or(readings.cluster_us)
    }

    /// Reads the clocks and checks them for a gap.
    fn read(&mut self) -> Readings {
        let host_us = self.wall.read(boot_time(), Micros(host_us())).0;
        let cluster_us = self.median_ahead_us.and_then(time_at_offset_us).unwrap_or(host_us);
        let stamp_us = if self.is_shrunk { cluster_us } else { host_us };
        // No other clock outvotes that of a sole voter.
        let unconfirmed_us = if self.voters == 1 { stamp_us } else { cluster_us };
        let extrapolated_us = self.gap.check(Instant::now(), unconfirmed_us);
        let extrapolated_us = extrapolated_us.filter(|_| self.has_peers);
        Readings { cluster_us, stamp_us, unconfirmed_us, extrapolated_us }
    }

    fn set_median(&mut self, median_us: u64) {
        self.is_restored = false;
        self.median_ahead_us = Some(i128::from(median_us) - i128::from(boot_time().0));
    }

    /// Whether log time is ahead by more than normal clock skew.
    const fn is_log_ahead_of(&self, cluster_time_us: u64) -> bool {
        self.log_time_us > cluster_time_us.saturating_add(REQUEST_AHEAD_US_MAX)
    }
}

/// Returns this host's uncorrected wall clock, in microseconds since 1970.
pub fn host_us() -> u64 {
    // A clock before 1970 reads as 1970: the median of the voters' clocks outvotes it.
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, whole_micros)
}

/// Reads a monotonic clock that keeps counting while the host is suspended.
fn boot_time() -> Micros {
    let now = clock_gettime(ClockId::Boottime);
    let seconds = u64::try_from(now.tv_sec).unwrap_or_default();
    Micros(seconds * 1_000_000 + u64::try_from(now.tv_nsec).unwrap_or_default() / 1_000)
}

/// The time on a clock that is `ahead_us` ahead of [`boot_time`].
fn time_at_offset_us(ahead_us: i128) -> Option<u64> {
    u64::try_from(i128::from(boot_time().0) + ahead_us).ok()
}

/// Formats a time to the second.
fn format_time(time_us: u64) -> String {
    let seconds = i64::try_from(time_us / SECOND_US).unwrap_or(i64::MAX);
    utc::rfc3339_seconds(seconds).unwrap_or_else(|| utc::rfc3339(time_us))
}

fn whole_micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_US: u64 = 86_400 * SECOND_US;

    fn near(one_us: u64, other_us: u64) -> bool {
        one_us.abs_diff(other_us) < 60 * SECOND_US
    }

    #[test]
    fn the_cluster_median_overrides_a_wrong_host_clock() {
        let clock = Clock::start();
        assert!(near(clock.client_us(), host_us()), "no median has been received");
        clock.on_leader_median(host_us() - 2 * DAY_US);
        assert!(near(clock.client_us(), host_us() - 2 * DAY_US));
        assert!(near(clock.now().wall.0, host_us()), "the cores get the host clock");
    }

    #[test]
    fn clients_get_log_time_unless_ids_from_correct_clocks_are_accepted() {
        let clock = Clock::start();
        let ahead_us = host_us() + 2 * DAY_US;
        clock.inner().log_time_us = ahead_us;
        for (floor_us, expected_us) in [
            (None, ahead_us),
            (Some(host_us() - DAY_US), host_us()),
            // Request ids up to this floor were forgotten.
            (Some(host_us() + DAY_US), ahead_us),
        ] {
            clock.inner().floor_us = floor_us;
            assert!(near(clock.client_us(), expected_us), "{floor_us:?}");
        }
        assert!(clock.frozen_timestamps().is_some());
        clock.log_changes();
        let since = clock.frozen_timestamps().unwrap();
        assert_eq!(clock.frozen_timestamps(), Some(since), "the start time does not change");

        // Within normal clock skew, log time wins.
        clock.inner().log_time_us = host_us() + 5 * SECOND_US;
        assert!(clock.client_us() >= clock.inner().log_time_us);
        assert_eq!(clock.frozen_timestamps(), None);
    }

    #[test]
    fn the_last_of_three_voters_extrapolates_the_last_median() {
        let clock = Clock::start();
        clock.set_voters(3, 3);
        clock.on_leader_median(host_us() - 2 * DAY_US);
        clock.set_voters(1, 3);
        assert!(near(clock.now().wall.0, host_us() - 2 * DAY_US), "this host is two days ahead");
        clock.on_leader_median(host_us());
        assert!(near(clock.client_us(), host_us() - 2 * DAY_US), "its own clock is no median");
        let ahead_s = clock.median_ahead_s().unwrap();
        clock.inner().has_jumped = true;
        assert_eq!(clock.median_ahead_s(), None, "it may be corrected before the next start");

        let restarted = |log_time_us| {
            let clock = Clock::start();
            clock.restore_median(ahead_s);
            clock.set_voters(1, 3);
            clock.inner().log_time_us = log_time_us;
            clock.inner().discard_stale_median();
            clock.now().wall.0
        };
        assert!(near(restarted(host_us() - 2 * DAY_US), host_us() - 2 * DAY_US));
        assert!(
            near(restarted(host_us() - SECOND_US), host_us()),
            "the clock was corrected in between"
        );
    }
}
