//! The time that clients get, on top of the replicated log's clock.
//!
//! Invariant: clients never get a time before log time. The exception: log time is far ahead of the clocks, and the
//! fold still accepts request ids made with the correct time.

pub(crate) mod repeat;
pub mod utc;

use std::{
    ops::Deref,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use chat::limits::{REQUEST_AHEAD_US_MAX, SECOND_US};
use replicated_log::{clock::Clock as LogClock, threads::system_time::format_time};
pub use replicated_log::{clock::ClockGap, threads::system_time::host_us};
use serde::Serialize;

/// The node's clocks, and the chat's log time.
#[derive(Debug)]
pub struct Clock {
    log_clock: Arc<LogClock>,
    inner: Mutex<LogTime>,
}

#[derive(Debug, Default)]
struct LogTime {
    log_time_us: u64,
    /// Request ids newer than this have not expired. `None` if they are checked against log time.
    floor_us: Option<u64>,
    /// The cluster time at which log time was first seen to be far ahead.
    frozen_since_us: Option<u64>,
}

/// Log time is ahead of the cluster's clocks, so the timestamps of new messages are frozen until the clocks catch
/// up.
#[derive(Clone, Debug, Eq, PartialEq, Serialize, utoipa::ToSchema)]
#[schema(as = TimesStand)]
pub struct FrozenTimestamps {
    /// The time since which this node has seen correct clocks.
    pub since: String,
    /// The time at which the clocks catch up. New messages have this timestamp until then.
    pub until: String,
}

impl Clock {
    /// A clock that starts now.
    #[must_use]
    pub fn start() -> Self {
        Self::new(LogClock::start())
    }

    /// A clock on top of this one.
    #[must_use]
    pub fn new(log_clock: LogClock) -> Self {
        Self { log_clock: Arc::new(log_clock), inner: Mutex::default() }
    }

    /// Returns the clock that the replicated log must use.
    pub fn log_clock(&self) -> Arc<LogClock> {
        Arc::clone(&self.log_clock)
    }

    /// Records the fold's current log time and request id floor.
    pub(crate) fn on_applied(&self, state: &chat::State) {
        let mut inner = self.inner();
        inner.log_time_us = inner.log_time_us.max(state.time_us());
        inner.floor_us = state.floor_us();
    }

    /// The time reported to clients, which they use for request ids, in microseconds since 1970.
    pub fn client_us(&self) -> u64 {
        let inner = self.inner();
        let cluster_time_us = self.cluster_time_us();
        let accepts_correct_ids = inner.floor_us.is_some_and(|floor_us| floor_us < cluster_time_us);
        if inner.is_log_ahead_of(cluster_time_us) && accepts_correct_ids {
            cluster_time_us
        } else {
            cluster_time_us.max(inner.log_time_us)
        }
    }

    /// Returns the period for which message timestamps are frozen, if they are.
    pub(crate) fn frozen_timestamps(&self) -> Option<FrozenTimestamps> {
        let inner = self.inner();
        let cluster_time_us = self.cluster_time_us();
        // Log time still advances, but too slowly to notice.
        let until_us = inner.log_time_us.next_multiple_of(SECOND_US);
        inner.is_log_ahead_of(cluster_time_us).then(|| FrozenTimestamps {
            since: format_time(inner.frozen_since_us.unwrap_or(cluster_time_us)),
            until: format_time(until_us),
        })
    }

    /// Logs the start and end of frozen timestamps.
    pub(crate) fn log_changes(&self) {
        let mut inner = self.inner();
        let cluster_time_us = self.cluster_time_us();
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

    fn inner(&self) -> MutexGuard<'_, LogTime> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Deref for Clock {
    type Target = LogClock;

    fn deref(&self) -> &LogClock {
        &self.log_clock
    }
}

impl LogTime {
    /// Whether log time is ahead by more than normal clock skew.
    const fn is_log_ahead_of(&self, cluster_time_us: u64) -> bool {
        self.log_time_us > cluster_time_us.saturating_add(REQUEST_AHEAD_US_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_US: u64 = 86_400 * SECOND_US;

    fn near(one_us: u64, other_us: u64) -> bool {
        one_us.abs_diff(other_us) < 60 * SECOND_US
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
}
