//! A host for the unit tests, whose clocks advance only on request.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use election::Micros;
use replication::Watermarks;

use super::{Clock, SECOND_US, TimeSource};

pub(super) const DAY_US: u64 = 86_400 * SECOND_US;
/// The newest timestamp in the log at a test's first start.
pub(super) const LOG_US: u64 = 20_000 * DAY_US;
pub(super) const UPTIME_US: u64 = 500 * SECOND_US;

#[derive(Clone, Debug, Default)]
pub(crate) struct Host {
    wall_us: Arc<AtomicU64>,
    elapsed_us: Arc<AtomicU64>,
    /// The kernel's clock at the start, or 0 while it is not synchronized.
    kernel_us: Arc<AtomicU64>,
}

impl TimeSource for Host {
    fn monotonic(&self) -> Micros {
        Micros(self.elapsed_us.load(Relaxed))
    }

    fn boot_time(&self) -> Micros {
        Micros(UPTIME_US + self.elapsed_us.load(Relaxed))
    }

    fn host_us(&self) -> u64 {
        self.wall_us.load(Relaxed)
    }

    fn synchronized_us(&self) -> Option<u64> {
        let start_us = self.kernel_us.load(Relaxed);
        (start_us > 0).then(|| start_us + self.elapsed_us.load(Relaxed))
    }

    fn format(&self, time_us: u64) -> String {
        time_us.to_string()
    }
}

impl Host {
    pub(super) fn new(wall_us: u64) -> Self {
        Self { wall_us: Arc::new(wall_us.into()), ..Self::default() }
    }

    /// Starts a node that does not know the voters yet.
    pub(super) fn restore(&self, stored: &Watermarks, log_time_us: u64) -> Clock {
        let clock = Clock::new(Arc::new(self.clone()));
        clock.restore(stored, log_time_us);
        clock
    }

    pub(super) fn set(&self, wall_us: u64) {
        self.wall_us.store(wall_us, Relaxed);
    }

    pub(super) fn synchronize(&self, kernel_us: u64) {
        self.kernel_us.store(kernel_us - self.elapsed_us.load(Relaxed), Relaxed);
    }

    pub(crate) fn run_for(&self, us: u64) {
        self.wall_us.fetch_add(us, Relaxed);
        self.elapsed_us.fetch_add(us, Relaxed);
    }
}
