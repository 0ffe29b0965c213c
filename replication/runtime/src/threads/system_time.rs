//! The operating system's clocks.

use std::{
    sync::Arc,
    time::{Duration, Instant, UNIX_EPOCH},
};

use election::Micros;
use jiff::Timestamp;
use rustix::time::clock_gettime;

use crate::clock::{Clock, TimeSource};

#[derive(Debug)]
pub struct SystemTime(Instant);

impl SystemTime {
    #[must_use]
    pub fn start() -> Self {
        Self(Instant::now())
    }
}

impl TimeSource for SystemTime {
    fn monotonic(&self) -> Micros {
        Micros(whole_micros(self.0.elapsed()))
    }

    fn boot_time(&self) -> Micros {
        let now = clock_gettime(super::platform::BOOT_CLOCK);
        let seconds = u64::try_from(now.tv_sec).unwrap_or_default();
        Micros(seconds * 1_000_000 + u64::try_from(now.tv_nsec).unwrap_or_default() / 1_000)
    }

    fn host_us(&self) -> u64 {
        host_us()
    }

    fn synchronized_us(&self) -> Option<u64> {
        super::platform::synchronized_time_s()?.checked_mul(1_000_000)
    }

    fn format(&self, time_us: u64) -> String {
        format_time(time_us)
    }
}

impl Clock {
    /// A clock on the operating system's time that starts now.
    #[must_use]
    pub fn start() -> Self {
        Self::new(Arc::new(SystemTime::start()))
    }
}

/// Returns this host's uncorrected wall clock, in microseconds since 1970.
#[must_use]
pub fn host_us() -> u64 {
    // A clock before 1970 reads as 1970: the median of the voters' clocks outvotes it.
    std::time::SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, whole_micros)
}

/// Formats a time as RFC 3339, to the second. A time after the year 9999 is shown as the latest supported time.
#[must_use]
pub fn format_time(time_us: u64) -> String {
    let seconds = i64::try_from(time_us / 1_000_000).unwrap_or(i64::MAX);
    Timestamp::from_second(seconds)
        .map_or_else(|_| format!("{:.6}", Timestamp::MAX), |time| time.to_string())
}

/// The time from now until `moment`. One day ahead means "never": nothing in a node waits longer.
pub(super) fn time_until(clock: &Clock, moment: Micros) -> Duration {
    Duration::from_micros(moment.since(clock.monotonic()).0).min(Duration::from_hours(24))
}

fn whole_micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}
