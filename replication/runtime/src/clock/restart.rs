//! The time after the restart of a node whose clock was known to be wrong.
//!
//! A node stores the offset of the cluster's median from its host's clock. At the next start it cannot tell whether the
//! clock was corrected meanwhile, so it has two readings: the clock, and the clock plus the offset. It discards a
//! reading that precedes its last run. If one remains, and the host's uptime agrees with it, that is the time.
//! Otherwise it continues from its last run, and opens a clock gap.
//!
//! Invariants during that gap:
//! - neither reading moves log time forward, because the clock may have jumped by any amount;
//! - the stored offset stays, so a restart confirms nothing.

use election::Micros;
use replication::{CLOCK_TOLERANCE_US, Watermarks};

use super::{
    Clock, ClockGap, ClockState, Running, TimeSource,
    gap::{JUMP_US_MAX, TRUSTED_AFTER},
};

#[derive(Debug)]
pub(super) struct RestartGap {
    /// Continues from the last run, so it is not ahead of the true time.
    pub(super) floor: Running,
    /// The source of log time: the floor, or the earlier one of another voter.
    pub(super) used: Running,
    /// The earliest reading that does not precede the last run.
    estimate: Option<Running>,
    pub(super) found: Micros,
    pub(super) report: ClockGap,
}

impl RestartGap {
    /// Whether this time precedes the last run.
    pub(super) fn rules_out(&self, source: &dyn TimeSource, time_us: u64) -> bool {
        precedes(time_us, self.floor.us(source))
    }

    /// Whether the node has run for long enough to trust its clock. One that is certainly wrong is never trusted.
    pub(super) fn has_lasted(&self, source: &dyn TimeSource, earlier: Micros) -> bool {
        source.monotonic().since(self.found).plus(earlier) >= TRUSTED_AFTER
            && !self.rules_out(source, source.host_us())
    }
}

impl ClockState {
    /// Takes over a peer's time if it is plausible, which is better than a clock that is known to be wrong. With three
    /// voters or more, their median decides instead.
    pub(super) fn end_restart_gap(&mut self, source: &dyn TimeSource, peer_us: u64) {
        if let Some(gap) = self.restart_gap.as_ref().filter(|_| self.stamps_restored_time()) {
            let is_plausible = peer_us
                <= gap.estimate.unwrap_or(gap.used).us(source).saturating_add(JUMP_US_MAX)
                || peer_us.abs_diff(source.host_us()) < CLOCK_TOLERANCE_US;
            if is_plausible && !gap.rules_out(source, peer_us) {
                self.set_median(source, peer_us);
            }
        }
    }
}

/// Whether one time is earlier than another by more than correct clocks can differ.
const fn precedes(time_us: u64, other_us: u64) -> bool {
    time_us.saturating_add(CLOCK_TOLERANCE_US) <= other_us
}

/// Returns the two readings in ascending order, and the time according to the host's uptime if that matches one. After
/// a reboot, or on another host, it does so only by chance.
fn readings_us(
    source: &dyn TimeSource,
    host_us: u64,
    stored: &Watermarks,
) -> (Vec<u64>, Option<u64>) {
    let with_offset_us =
        host_us.saturating_add_signed(stored.clock_ahead_s.saturating_mul(1_000_000));
    let readings_us = vec![host_us.min(with_offset_us), host_us.max(with_offset_us)];
    let by_uptime_us = Some(stored.booted_us.saturating_add(source.boot_time().0)).filter(|us| {
        stored.booted_us > 0 && readings_us.iter().any(|it| it.abs_diff(*us) < CLOCK_TOLERANCE_US)
    });
    (readings_us, by_uptime_us)
}

impl Clock {
    /// Whether the host's uptime shows that it has not rebooted since these times were stored.
    pub fn is_same_boot(&self, stored: &Watermarks) -> bool {
        readings_us(&*self.source, self.source.host_us(), stored).1.is_some()
    }

    /// Continues from what an earlier run has stored. `log_time_us` is the newest timestamp in the log.
    pub fn restore(&self, stored: &Watermarks, log_time_us: u64) {
        self.resume(stored.last_ran_us, log_time_us);
        self.inner().resume_gap(&*self.source, stored.clock_gap_us);

        let (source, offset_us) = (&*self.source, stored.clock_ahead_s.saturating_mul(1_000_000));

        let host_us = source.host_us();
        let (mut readings_us, by_uptime_us) = readings_us(source, host_us, stored);
        // Release 0.2.0 stored no time.
        let last_ran_us = if stored.last_ran_us > 0 { stored.last_ran_us } else { log_time_us };
        let floor_us = by_uptime_us.unwrap_or(last_ran_us);
        // A time service corrects a small error in steps that are not noticed as jumps, so it is not restored.
        if offset_us.unsigned_abs() < CLOCK_TOLERANCE_US {
            return;
        }
        readings_us.retain(|us| !precedes(*us, floor_us));
        if by_uptime_us.is_some() && readings_us.len() == 1 {
            return self.inner().set_median(source, floor_us);
        }
        self.inner().restart_gap = Some(RestartGap {
            floor: Running::at(source, floor_us),
            used: Running::at(source, floor_us),
            estimate: readings_us.first().map(|us| Running::at(source, *us)),
            found: source.monotonic(),
            report: ClockGap { from: source.format(last_ran_us), to: source.format(host_us) },
        });
    }

    /// The most likely time, for comparisons with clocks outside the cluster. Nothing may expire by it.
    pub fn estimate_us(&self) -> u64 {
        let estimate = self.inner().restart_gap.as_ref().and_then(|gap| gap.estimate);
        estimate.map_or_else(|| self.unconfirmed_us(), |time| time.us(&*self.source))
    }

    /// Receives the time of another voter that has a gap too. Timestamps follow the earlier of the two, and so must the
    /// time that clients get.
    pub fn on_unconfirmed_voter_time(&self, peer_us: u64) {
        if let Some(RestartGap { used, .. }) = &mut self.inner().restart_gap
            && peer_us.saturating_add(CLOCK_TOLERANCE_US / 2) < used.us(&*self.source)
        {
            *used = Running::at(&*self.source, peer_us);
        }
    }
}

#[cfg(test)]
mod tests;
