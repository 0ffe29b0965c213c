//! Sliding window of fsync latencies. Election timeouts adapt to their 99th percentile.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

/// Window size. The third largest of this many samples is the 99th percentile.
const SAMPLES_MAX: usize = 256;
/// Minimum sample count. With fewer, the slowest sample alone would be the percentile.
const SAMPLES_MIN: usize = 100;
/// The number of samples behind the median.
const MEDIAN_SAMPLES: usize = 15;
/// Older samples are ignored.
const AGE_MAX: Duration = Duration::from_secs(60);

/// The newest samples of one kind.
#[derive(Debug, Default)]
pub(super) struct LatencyWindow(VecDeque<(Instant, Duration)>);

impl LatencyWindow {
    /// Adds a sample.
    pub(super) fn add(&mut self, now: Instant, span: Duration) {
        if self.0.len() == SAMPLES_MAX {
            self.0.pop_front();
        }
        self.0.push_back((now, span));
    }

    /// The median of the newest samples, however old they are, because an idle node does not sync.
    pub(super) fn recent_median(&self) -> Option<Duration> {
        let mut spans: Vec<_> =
            self.0.iter().rev().take(MEDIAN_SAMPLES).map(|(_, span)| *span).collect();
        spans.sort_unstable();
        spans.get(spans.len() / 2).copied()
    }

    /// The 99th percentile of the samples that are not too old; 0 when there are too few.
    pub(super) fn p99(&self, now: Instant) -> Duration {
        let fresh = self.0.iter().filter(|(at, _)| now.saturating_duration_since(*at) <= AGE_MAX);
        let mut spans: Vec<Duration> = fresh.map(|(_, span)| *span).collect();
        if spans.len() < SAMPLES_MIN {
            return Duration::ZERO;
        }
        spans.sort_unstable();
        let rank = (spans.len() * 99).div_ceil(100);
        spans.get(rank.saturating_sub(1)).copied().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_outlier_does_not_raise_the_percentile() {
        let (mut recent, now) = (LatencyWindow::default(), Instant::now());
        assert_eq!(recent.p99(now), Duration::ZERO);
        recent.add(now, Duration::from_millis(70));
        assert_eq!(recent.p99(now), Duration::ZERO, "one sample is too few");
        for _ in 0..SAMPLES_MAX - 1 {
            recent.add(now, Duration::from_millis(2));
        }
        assert_eq!(recent.p99(now), Duration::from_millis(2));
        for _ in 0..3 {
            recent.add(now, Duration::from_millis(30));
        }
        assert_eq!(recent.p99(now), Duration::from_millis(30));
        assert_eq!(recent.0.len(), SAMPLES_MAX);
        assert_eq!(recent.p99(now + AGE_MAX + Duration::from_secs(1)), Duration::ZERO);
    }
}
