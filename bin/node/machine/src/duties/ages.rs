//! The age of messages, which log time alone cannot give: it stands still while it is ahead of the clocks.

use std::{collections::VecDeque, time::Duration};

use super::push::EXPIRY;
use crate::duty::Now;

/// Minimum time between samples. It limits their number to [`EXPIRY`] divided by this.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);

/// Samples of log time by the monotonic clock. A message is at least as old as the first sample that includes it.
#[derive(Debug, Default)]
pub(crate) struct Ages(VecDeque<(Duration, u64)>);

impl Ages {
    pub(crate) fn sample(&mut self, log_time_us: u64, now: Duration) {
        if self
            .0
            .back()
            .is_none_or(|(at, last_us)| *last_us < log_time_us && *at + SAMPLE_INTERVAL <= now)
        {
            self.0.push_back((now, log_time_us));
        }
        while self.0.get(1).is_some_and(|(at, _)| *at + EXPIRY <= now) {
            self.0.pop_front();
        }
    }

    /// The log time up to which messages are at least `age` old, by their timestamps or by the samples.
    pub(crate) fn older_than(&self, age: Duration, now: Now) -> u64 {
        let by_clock =
            now.wall_us.saturating_sub(u64::try_from(age.as_micros()).unwrap_or(u64::MAX));
        let old = self.0.partition_point(|(at, _)| *at + age <= now.monotonic);
        let by_samples = old.checked_sub(1).map_or(0, |last| self.0[last].1);
        by_clock.max(by_samples)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_samples_is_limited() {
        let mut ages = Ages::default();
        for step in 0..400_000 {
            ages.sample(u64::from(step), SAMPLE_INTERVAL / 4 * step);
        }
        let limit = EXPIRY.as_millis() / SAMPLE_INTERVAL.as_millis() + 1;
        assert_eq!(u128::try_from(ages.0.len()).unwrap(), limit);
    }
}
