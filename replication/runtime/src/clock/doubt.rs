//! The time after the restart of a node whose clock was known to be wrong.
//!
//! A node stores the offset of the cluster's median from its host's clock. At the next start it cannot tell whether the
//! clock was corrected meanwhile, so it has two readings: the clock, and the clock plus the offset. It discards a
//! reading that precedes its last run. If one remains, and the host's uptime agrees with it, that is the time.
//! Otherwise the time is in doubt until a peer, a median of three clocks or an owner confirms it.
//!
//! Invariants while it is in doubt:
//! - the offset never moves log time forward, because the clock may have been corrected in part;
//! - access ends by the later reading, and nothing is deleted;
//! - the stored offset stays, so a restart confirms nothing.

use replication::{CLOCK_TOLERANCE_US, Watermarks};
use serde::{Deserialize, Serialize};

use super::{Clock, Running, TimeSource, gap::JUMP_US_MAX};

/// A node has restarted with a clock that was wrong, and cannot tell whether it was corrected. Retention is paused
/// while the leader is in doubt.
// Sent between nodes as postcard, which is positional. Do not add, reorder or skip fields.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ClockDoubt {
    /// The time that the host's clock showed at the restart.
    pub host: String,
    /// The time that it was then, if that clock was still as wrong as before.
    pub with_offset: String,
    /// The time from which the node has continued.
    pub used: String,
}

#[derive(Debug)]
pub(super) struct Doubt {
    /// Continues from the last run, so it is not ahead of the true time.
    pub(super) floor: Running,
    /// The source of log time.
    pub(super) used: Running,
    /// The readings that do not precede the last run, earliest first.
    readings: Vec<Running>,
    report: ClockDoubt,
}

impl Doubt {
    fn readings_us(&self, source: &dyn TimeSource) -> impl Iterator<Item = u64> {
        self.readings.iter().map(|reading| reading.us(source))
    }

    /// Whether this time precedes the last run.
    pub(super) fn rules_out(&self, source: &dyn TimeSource, time_us: u64) -> bool {
        precedes(time_us, self.floor.us(source))
    }

    /// Whether the time of a peer that has no doubt ends this one. The clock of another voter already counts in every
    /// timestamp, and is better than one that is known to be wrong. Any other must agree with a reading.
    pub(super) fn is_ended_by(
        &self,
        source: &dyn TimeSource,
        peer_us: u64,
        is_voter: bool,
    ) -> bool {
        let mut readings_us = self.readings_us(source).chain([source.host_us()]);
        let is_plausible = peer_us.saturating_sub(self.used.us(source)) <= JUMP_US_MAX;
        !self.rules_out(source, peer_us)
            && (is_voter && is_plausible
                || readings_us.any(|us| us.abs_diff(peer_us) < CLOCK_TOLERANCE_US))
    }
}

/// Whether one time is earlier than another by more than correct clocks can differ.
pub(super) const fn precedes(time_us: u64, other_us: u64) -> bool {
    time_us.saturating_add(CLOCK_TOLERANCE_US) <= other_us
}

impl Clock {
    /// Continues from what an earlier run has stored. `log_time_us` is the newest timestamp in the log.
    pub fn restore(&self, stored: &Watermarks, log_time_us: u64) {
        self.resume(stored.last_ran_us, log_time_us);

        let (source, offset_us) = (&*self.source, stored.clock_ahead_s.saturating_mul(1_000_000));

        let host_us = source.host_us();
        let with_offset_us = host_us.saturating_add_signed(offset_us);
        let mut readings_us = vec![host_us.min(with_offset_us), host_us.max(with_offset_us)];
        // After a reboot, or on another host, this matches a reading only by chance.
        let by_uptime_us =
            Some(stored.booted_us.saturating_add(source.boot_time().0)).filter(|us| {
                stored.booted_us > 0
                    && readings_us.iter().any(|it| it.abs_diff(*us) < CLOCK_TOLERANCE_US)
            });
        // Release 0.2.0 stored no time.
        let last_ran_us = if stored.last_ran_us > 0 { stored.last_ran_us } else { log_time_us };
        let floor_us = by_uptime_us.unwrap_or(last_ran_us);
        let elapsed_us = floor_us.saturating_sub(last_ran_us);
        self.restore_witnessed(stored.witnessed_us, last_ran_us, elapsed_us);
        self.inner().verification.restore(source, stored.unverified, log_time_us, elapsed_us);
        // A time service corrects a small error in steps that are not noticed as jumps, so it is not restored.
        if offset_us.unsigned_abs() < CLOCK_TOLERANCE_US {
            return;
        }
        readings_us.retain(|us| !precedes(*us, floor_us));
        if by_uptime_us.is_some() && readings_us.len() == 1 {
            return self.inner().set_median(source, floor_us);
        }
        let is_clock_usable = by_uptime_us.is_none() && readings_us.contains(&host_us);
        let used_us = readings_us
            .first()
            .filter(|_| is_clock_usable)
            .map_or(floor_us, |us| floor_us.max(*us));
        let [host, with_offset, used] =
            [host_us, with_offset_us, used_us].map(|us| source.format(us));
        self.inner().doubt = Some(Doubt {
            floor: Running::at(source, floor_us),
            used: Running::at(source, used_us),
            readings: readings_us.into_iter().map(|us| Running::at(source, us)).collect(),
            report: ClockDoubt { host, with_offset, used },
        });
    }

    /// The doubt, if there is one.
    pub fn doubt(&self) -> Option<ClockDoubt> {
        self.inner().doubt.as_ref().map(|doubt| doubt.report.clone())
    }

    /// The most likely time, for comparisons with clocks outside the cluster. Nothing may expire by it.
    pub fn estimate_us(&self) -> u64 {
        let earliest_us =
            self.inner().doubt.as_ref().and_then(|doubt| doubt.readings_us(&*self.source).next());
        earliest_us.unwrap_or_else(|| self.cluster_time_us())
    }

    /// While the time is in doubt: the time at which that began, and the later reading, by which access ends. A reading
    /// beyond a clock gap is ignored, as the clock is during a gap.
    pub fn access_doubt(&self) -> Option<(u64, u64)> {
        let (mut inner, source) = (self.inner(), &*self.source);
        inner.doubt.as_ref()?;
        let limit_us = inner.cluster_time_us(source).saturating_add(JUMP_US_MAX);
        let latest_us =
            inner.doubt.as_ref()?.readings_us(source).filter(|us| *us <= limit_us).last()?;
        Some((inner.uncertainty.since_us()?, latest_us))
    }

    /// Receives the time of another voter that is in doubt too. Timestamps follow the earlier of the two, and so must
    /// the time that clients get.
    pub fn on_doubtful_voter_time(&self, peer_us: u64) {
        if let Some(Doubt { used, .. }) = &mut self.inner().doubt
            && peer_us.saturating_add(CLOCK_TOLERANCE_US / 2) < used.us(&*self.source)
        {
            *used = Running::at(&*self.source, peer_us);
        }
    }
}

#[cfg(test)]
mod tests;
