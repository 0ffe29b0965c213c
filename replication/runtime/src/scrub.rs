//! The scrub: rereads sealed segments, checkpoints and history at a limited rate, to find corruption while
//! other nodes still have the data.
//!
//! Invariants:
//! - in any period it reads at most one step more than the rate allows;
//! - a pass begins at most once per hour.

use std::time::Duration;

use wal::{ArchiveScrub, Finding, RottenPart, Scrub, ScrubStep, Store};

use crate::history::History;

/// The shortest time from the beginning of one pass to that of the next.
const PASS_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// The delay when there is nothing to read because no segment is sealed yet.
const IDLE_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum bytes per step, so that other disk I/O is not delayed for long.
const STEP_BYTES_MAX: u64 = 256 * 1024;
/// Steps per second, unless [`STEP_BYTES_MAX`] requires more.
const STEPS_PER_S: u64 = 10;

/// One pass over the log and then the archive.
#[derive(Debug)]
pub struct ScrubPass {
    log: Scrub,
    archive: ArchiveScrub,
    in_archive: bool,
    /// The pass has found something to read.
    has_read: bool,
    history: History,
}

impl ScrubPass {
    #[must_use]
    pub fn new(store: &Store, history: History) -> Self {
        Self {
            log: Scrub::new(&store.reader),
            archive: store.archive.scrub(),
            in_archive: false,
            has_read: false,
            history,
        }
    }

    /// Verifies about `bytes_max` bytes, and queues damaged parts of the archive for repair.
    pub fn step(&mut self, bytes_max: u64) -> ScrubStep {
        if !self.in_archive {
            let step = self.log.step(bytes_max);
            self.in_archive = step.is_pass_over || step.read_bytes == 0;
            if step.read_bytes > 0 {
                self.has_read = true;
                return ScrubStep { is_pass_over: false, ..step };
            }
        }
        let mut found = Vec::new();
        // The thread that writes the archive gets the same error and stops the node.
        let read_bytes = self.archive.step(&mut found).unwrap_or_default();
        self.in_archive = read_bytes > 0;
        self.has_read |= read_bytes > 0;
        let is_pass_over = read_bytes == 0 && std::mem::take(&mut self.has_read);
        let findings = found.into_iter().filter_map(|corruption| {
            self.history.repair(corruption.part);
            let wal::Error::Rotten { path, offset, damage } = corruption.error else { return None };
            let entries = match corruption.part {
                RottenPart::Entries { first, last } => Some((first, last)),
                RottenPart::Chunk { .. } => None,
            };
            Some(Finding { path, offset, damage, entries })
        });
        let findings = findings.collect();
        ScrubStep { read_bytes, findings, is_pass_over, ..ScrubStep::default() }
    }
}

/// The scrub's rate limiter.
#[derive(Debug)]
pub struct ScrubPacer {
    bytes_per_s: u64,
    /// The earliest start of the next step that keeps the reads within the rate.
    next_step_at: Duration,
    /// The earliest start of the next pass.
    next_pass_at: Duration,
}

impl ScrubPacer {
    #[must_use]
    pub const fn new(bytes_per_s: u64) -> Self {
        Self { bytes_per_s, next_step_at: Duration::ZERO, next_pass_at: PASS_INTERVAL }
    }

    #[must_use]
    pub fn step_bytes(&self) -> u64 {
        (self.bytes_per_s / STEPS_PER_S).clamp(1, STEP_BYTES_MAX)
    }

    /// Returns the delay after a step that ended at `now`.
    pub fn after(&mut self, now: Duration, step: &ScrubStep) -> Duration {
        if step.read_bytes == 0 && !step.is_pass_over {
            self.next_pass_at = now.saturating_add(IDLE_INTERVAL).saturating_add(PASS_INTERVAL);
            return IDLE_INTERVAL;
        }
        let nanos = u128::from(step.read_bytes) * 1_000_000_000;
        let nanos = nanos.div_ceil(u128::from(self.bytes_per_s));
        let cost = Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));
        // Idle time does not accumulate into a burst.
        self.next_step_at = self.next_step_at.max(now).saturating_add(cost);
        let mut next_at = self.next_step_at;
        if step.is_pass_over {
            next_at = next_at.max(self.next_pass_at);
            self.next_pass_at = next_at.saturating_add(PASS_INTERVAL);
        }
        next_at.saturating_sub(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(read_bytes: u64) -> ScrubStep {
        ScrubStep { read_bytes, ..ScrubStep::default() }
    }

    /// Steps have the requested size or sometimes one large batch, and the disk's latency varies.
    #[test]
    fn no_more_is_read_than_the_rate_allows_and_one_step() {
        for rate in [1, 1_000, 8 << 20, 1 << 34] {
            let mut pacer = ScrubPacer::new(rate);
            let (mut now, mut before) = (Duration::ZERO, 0);
            for n in 0_u64..10_000 {
                let bytes = if n % 7 == 0 { 1 << 20 } else { pacer.step_bytes() };
                let elapsed = u128::from(rate) * now.as_nanos() / 1_000_000_000;
                assert!(u128::from(before) <= elapsed, "{before} bytes in {now:?} at {rate}/s");
                now += Duration::from_micros(n % 5 * 300);
                now += pacer.after(now, &read(bytes));
                before += bytes;
            }
        }
    }

    #[test]
    fn the_rate_is_reached_when_the_disk_is_faster() {
        let mut pacer = ScrubPacer::new(8 << 20);
        let (mut now, mut sum) = (Duration::ZERO, 0);
        while now < Duration::from_secs(60) {
            sum += pacer.step_bytes();
            now += pacer.after(now, &read(pacer.step_bytes()));
        }
        assert!(sum >= 59 * (8 << 20), "{sum} bytes in {now:?}");
    }

    #[test]
    fn a_pass_begins_at_most_once_in_its_interval() {
        let mut pacer = ScrubPacer::new(8 << 20);
        let over = ScrubStep { is_pass_over: true, ..read(1 << 20) };
        let mut now = Duration::ZERO;
        let mut started = vec![now];
        for _ in 0..5 {
            now += Duration::from_millis(3);
            now += pacer.after(now, &over);
            started.push(now);
        }
        for pair in started.windows(2) {
            assert!(pair[1] - pair[0] >= PASS_INTERVAL, "{started:?}");
            assert!(pair[1] - pair[0] < PASS_INTERVAL + Duration::from_secs(1), "{started:?}");
        }
        // A pass that takes longer is followed at once by the next.
        now += 3 * PASS_INTERVAL;
        assert!(pacer.after(now, &over) < Duration::from_secs(1));
    }

    #[test]
    fn an_idle_scrub_retries_later() {
        let mut pacer = ScrubPacer::new(8 << 20);
        assert_eq!(pacer.after(Duration::from_secs(5), &ScrubStep::default()), IDLE_INTERVAL);
        assert!(ScrubPacer::new(1).step_bytes() >= 1);
        assert_eq!(ScrubPacer::new(u64::MAX).step_bytes(), STEP_BYTES_MAX);
    }
}
