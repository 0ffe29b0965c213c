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
pub(super) struct Host {
    wall_us: u64,
    monotonic_us: Arc<AtomicU64>,
    elapsed_us: Arc<AtomicU64>,
}

impl TimeSource for Host {
    fn monotonic(&self) -> Micros {
        Micros(self.monotonic_us.load(Relaxed))
    }

    fn boot_time(&self) -> Micros {
        Micros(UPTIME_US + self.elapsed_us.load(Relaxed))
    }

    fn host_us(&self) -> u64 {
        self.wall_us + self.elapsed_us.load(Relaxed)
    }

    fn format(&self, time_us: u64) -> String {
        time_us.to_string()
    }
}

impl Host {
    pub(super) fn new(wall_us: u64) -> Self {
        Self { wall_us, ..Self::default() }
    }

    /// Starts a node that has peers, and does not know the voters yet.
    pub(super) fn restore(&self, stored: &Watermarks, log_time_us: u64) -> Clock {
        let clock = Clock::new(Arc::new(self.clone()));
        clock.restore(stored, log_time_us);
        clock.set_has_peers(true);
        clock
    }

    /// Starts one of three nodes.
    pub(super) fn start(&self, voters: usize, earlier_run: Option<&Clock>) -> Clock {
        let stored = earlier_run.map(stored).unwrap_or_default();
        let clock = self.restore(&stored, LOG_US.max(stored.last_ran_us));
        clock.set_voters(voters, 3);
        clock.on_own_timestamp(None, true);
        clock
    }

    /// Lets timers run out, while the other clocks stand still.
    pub(super) fn wait(&self, time: Micros) {
        self.monotonic_us.fetch_add(time.0, Relaxed);
    }

    pub(super) fn run_for(&self, us: u64) {
        self.wait(Micros(us));
        self.elapsed_us.fetch_add(us, Relaxed);
    }
}

/// What the node's next start would read from its disk.
pub(super) fn stored(clock: &Clock) -> Watermarks {
    let mut stored = Watermarks::default();
    stored.clock_ahead_s = clock.median_ahead_s().unwrap_or(0);
    clock.save_times(&mut stored);
    Watermarks::decode(&stored.encode()).unwrap()
}
