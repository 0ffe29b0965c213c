//! A time that only one or two voters have decided, and that may therefore be too early.
//!
//! Voters that restart in a shrunken cluster have only their own clocks, and a node that joins them takes over their
//! time. Each of those nodes remembers that time, also across restarts, and compares it with the medians that follow
//! once there are enough voters again. Leaders pass it on in their reports, so that their successors know it.
//!
//! After a restart it counts on from the last run, because what looks like downtime may be the correction of the clock.
//!
//! Invariant: a node forgets an unverified time only if two hosts' clocks show that it is not too early, or after that
//! comparison, once the application has recorded any difference. Until then nothing expires by a later time.

use election::Micros;
use replication::{CLOCK_TOLERANCE_US, UnverifiedTime};

use super::{Clock, ClockState, Running, TimeSource, doubt::precedes};

/// The time for a new voter set to become known, and for its voters to report their own clocks again.
const SETTLING_TIME: Micros = Micros::from_millis(5_000);

#[derive(Debug, Default)]
pub(super) struct Verification {
    /// The newest timestamp in the log when this node started, or 0 if there was none.
    started_at_us: u64,
    unverified: Option<Unverified>,
    /// The restored time if all of the downtime was real, until this node leads or follows.
    with_downtime: Option<Running>,
    /// The unverified time of an earlier run that ended before it could store one, until the voters are known.
    unstored: Option<(u64, Running)>,
    pub(super) medians: Medians,
}

#[derive(Debug)]
struct Unverified {
    /// No unverified timestamp is earlier.
    since_us: u64,
    /// The earliest time that the voters have used.
    time: Running,
    /// The largest error that has been passed on to the application.
    reported_lag_us: u64,
}

/// Whether the published medians come from enough hosts' clocks.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Medians {
    #[default]
    Settled,
    Awaited,
    SettlingUntil(Micros),
}

impl Verification {
    pub(super) fn restore(
        &mut self,
        source: &dyn TimeSource,
        stored: Option<UnverifiedTime>,
        log_time_us: u64,
        elapsed_us: u64,
    ) {
        self.started_at_us = log_time_us;
        let ahead_us = stored.map_or(0, |it| it.ahead_s.saturating_mul(1_000_000));
        self.with_downtime =
            Some(Running::at(source, source.host_us().saturating_add_signed(ahead_us)));
        if let Some(UnverifiedTime { since_us, time_us, .. }) = stored {
            self.remember(since_us, Running::at(source, time_us.saturating_add(elapsed_us)));
        }
    }

    pub(super) fn on_voters(&mut self, are_too_few: bool) {
        if let Some((since_us, time)) = self.unstored.take().filter(|_| are_too_few) {
            self.remember(since_us, time);
        }
        if are_too_few {
            self.medians = Medians::Awaited;
        }
    }

    pub(super) const fn on_leading(&mut self) {
        self.with_downtime = None;
    }

    /// A leader accounts for the cluster's downtime. This node's own may be far longer, and must postpone nothing.
    pub(super) fn on_following(&mut self) {
        if let (Some(time), Some(it)) = (self.with_downtime.take(), &mut self.unverified) {
            it.time = it.time.max(time);
        }
    }

    /// Forgets an unverified time that cannot be too early, so that a later downtime postpones nothing.
    pub(super) fn on_upper_bound(&mut self, source: &dyn TimeSource, latest_us: u64) {
        if self.lag_us(source, latest_us) == 0 {
            self.unverified = None;
        }
    }

    fn remember(&mut self, since_us: u64, time: Running) {
        let it = self.unverified.get_or_insert(Unverified { since_us, time, reported_lag_us: 0 });
        it.since_us = it.since_us.min(since_us);
        // Otherwise the delays of the reports would add up.
        if it.time.0 - time.0 >= i128::from(CLOCK_TOLERANCE_US / 2) {
            it.time = time;
        }
        self.medians = Medians::Awaited;
    }

    /// The amount by which the unverified time is behind this one, if correct clocks cannot differ that much.
    pub(super) fn lag_us(&self, source: &dyn TimeSource, time_us: u64) -> u64 {
        let lag_us = self.unverified.as_ref().map(|it| time_us.saturating_sub(it.time.us(source)));
        lag_us.filter(|us| *us >= CLOCK_TOLERANCE_US).unwrap_or(0)
    }
}

impl ClockState {
    /// Remembers a median of too few voters if it is the first of this run, or if a restarted voter has set it back.
    pub(super) fn on_median_of_few(&mut self, source: &dyn TimeSource, median_us: u64) {
        let since_us = match (self.median, self.verification.started_at_us) {
            (Some(own), _) if !precedes(median_us, own.us(source)) => return,
            (None, started_at_us @ 1..) => started_at_us,
            _ => median_us.max(self.log_time_us).saturating_sub(CLOCK_TOLERANCE_US),
        };
        self.verification.remember(since_us, Running::at(source, median_us));
    }

    /// Compares the unverified time with a median of enough voters.
    pub(super) fn verify(&mut self, source: &dyn TimeSource, median_us: u64) {
        let (now, lag_us) = (source.monotonic(), self.verification.lag_us(source, median_us));
        let Verification { unverified, medians, .. } = &mut self.verification;
        *medians = match *medians {
            Medians::Awaited => Medians::SettlingUntil(now.plus(SETTLING_TIME)),
            Medians::SettlingUntil(end) if now < end => *medians,
            Medians::SettlingUntil(_) | Medians::Settled => Medians::Settled,
        };
        let Some(it) = unverified else { return };
        if lag_us.saturating_sub(it.reported_lag_us) >= CLOCK_TOLERANCE_US {
            it.reported_lag_us = lag_us;
            self.uncertainty.on_ended(it.since_us, median_us, lag_us);
        } else if *medians == Medians::Settled && self.uncertainty.unrecorded_lag_us() == 0 {
            *unverified = None;
        }
    }

    /// Compares the unverified time with the host's clock, which an owner has confirmed. Returns whether it was behind.
    pub(super) fn confirm_unverified(&mut self, source: &dyn TimeSource, stamp_us: u64) -> bool {
        let host_us = source.host_us();
        let lag_us = self.verification.lag_us(source, host_us);
        // While the timestamps are behind too, the period goes on.
        let has_ended = lag_us > 0 && !precedes(stamp_us, host_us);
        if has_ended && let Some(it) = &mut self.verification.unverified {
            it.time = Running::at(source, host_us);
            self.uncertainty.on_ended(it.since_us, host_us, lag_us);
        }
        has_ended
    }

    /// The beginning of the timestamps that this host's later clock disputes, while no third voter can decide. The
    /// application records that at once, in case this node is gone by then.
    pub(super) fn disputed_since_us(&mut self, source: &dyn TimeSource) -> Option<u64> {
        let since_us = self.verification.unverified.as_ref()?.since_us;
        let ahead_us = self.steady_host_us(source).saturating_sub(self.median?.us(source));
        (self.is_shrunk() && ahead_us >= CLOCK_TOLERANCE_US).then_some(since_us)
    }
}

impl Clock {
    /// Reports that the log has entries from a term of which nothing else was stored. Their time is at least `time_us`.
    pub(crate) fn on_unstored_term(&self, time_us: u64) {
        let since_us = time_us.saturating_sub(CLOCK_TOLERANCE_US);
        self.inner().verification.unstored = Some((since_us, Running::at(&*self.source, time_us)));
    }

    /// The beginning and the current reading of the unverified time, for this node's report.
    pub(crate) fn unverified_us(&self) -> Option<(u64, u64)> {
        let inner = self.inner();
        inner.verification.unverified.as_ref().map(|it| (it.since_us, it.time.us(&*self.source)))
    }

    /// Takes over the unverified time of a leader with this many voters, unless this node is verifying it already.
    pub(crate) fn on_unverified_time(
        &self,
        voters: Option<usize>,
        (since_us, time_us): (u64, u64),
    ) {
        let mut inner = self.inner();
        inner.verification.on_following();
        if inner.lacks_voters(voters) || inner.median.is_none() {
            inner.verification.remember(since_us, Running::at(&*self.source, time_us));
        }
    }

    /// The unverified time, to store for the next start.
    pub(super) fn unverified_time(&self) -> Option<UnverifiedTime> {
        let mut inner = self.inner();
        let &Unverified { since_us, time, .. } = inner.verification.unverified.as_ref()?;
        let ahead_s = inner.ahead_s(&*self.source, time)?;
        Some(UnverifiedTime { since_us, time_us: time.us(&*self.source), ahead_s })
    }
}

#[cfg(test)]
mod tests;
