//! Decides when a long copy reports its progress.

use std::time::{Duration, Instant};

const INTERVAL_MIN: Duration = Duration::from_secs(2);

/// Counts entries. A copy reports at most a hundred times, and a short one not at all.
#[derive(Debug)]
pub struct Progress {
    total: u64,
    done: u64,
    reported: Instant,
}

impl Progress {
    pub fn new(total: u64) -> Self {
        Self { total: total.max(1), done: 0, reported: Instant::now() }
    }

    /// Counts more entries, and returns the percentage if it is time to report it.
    pub fn advance(&mut self, entries: u64) -> Option<u64> {
        let before = self.done * 100 / self.total;
        self.done += entries;
        let percent = self.done * 100 / self.total;
        (percent > before && self.reported.elapsed() >= INTERVAL_MIN).then(|| {
            self.reported = Instant::now();
            percent
        })
    }
}
