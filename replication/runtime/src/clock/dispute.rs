//! A disagreement about the time that one or two voters cannot decide.
//!
//! They use the earlier clock, and a node that starts takes over their time. If its own clock is later, it may be the
//! right one, and everything that was stamped since its last run is uncertain until a third voter decides.

use election::Micros;
use replication::CLOCK_TOLERANCE_US;

use super::UncertainPeriod;

/// The time for a new voter set to become known, and for its voters to report their own clocks again.
const SETTLING_TIME: Micros = Micros::from_millis(5_000);
const NEVER: Micros = Micros(u64::MAX);

#[derive(Debug, Default)]
pub(super) struct Dispute {
    /// The end of this node's last run, or 0 if there was none.
    pub(super) last_ran_us: u64,
    since_us: Option<u64>,
    /// The beginning of the timestamps that only one or two voters have decided in this run.
    unverified_us: Option<u64>,
    /// [`NEVER`] while too few voters remain.
    settles_at: Micros,
}

impl Dispute {
    /// Compares this host's clock with the first time that a leader has published in this run.
    pub(super) fn on_first_median(&mut self, now: Micros, median_us: u64, host_us: u64) {
        if self.settles_at == NEVER {
            self.unverified_us = Some(median_us.saturating_sub(CLOCK_TOLERANCE_US));
        }
        if host_us.saturating_sub(median_us) >= CLOCK_TOLERANCE_US {
            let last_ran_us = if self.last_ran_us == 0 { u64::MAX } else { self.last_ran_us };
            self.since_us = Some(last_ran_us.min(median_us.saturating_sub(CLOCK_TOLERANCE_US)));
            // The node may not know yet that the voter set has shrunk.
            self.settles_at = self.settles_at.max(now.plus(SETTLING_TIME));
        }
    }

    /// The period that proves too early when the returning voters move the time forward. They may have restarted for a
    /// state transfer before they could record their dispute.
    pub(super) fn on_median(
        &mut self,
        now: Micros,
        old_us: u64,
        new_us: u64,
    ) -> Option<UncertainPeriod> {
        let lag_us = new_us.saturating_sub(old_us);
        let is_correction = lag_us >= CLOCK_TOLERANCE_US && !self.is_settled(now);
        let since_us = self.unverified_us.take_if(|_| is_correction)?;
        Some(UncertainPeriod { since_us, end: Some((new_us, lag_us)) })
    }

    pub(super) fn on_voters(&mut self, now: Micros, is_shrunk: bool) {
        if self.is_settled(now) {
            (self.since_us, self.unverified_us) = (None, None);
        }
        self.settles_at =
            if is_shrunk { NEVER } else { self.settles_at.min(now.plus(SETTLING_TIME)) };
    }

    /// Whether the cluster's time comes from enough clocks to decide a dispute, also another node's.
    pub(super) fn is_settled(&self, now: Micros) -> bool {
        now >= self.settles_at
    }

    /// The beginning of the timestamps that this node disputes.
    pub(super) fn since_us(&self) -> Option<u64> {
        self.since_us.filter(|_| self.settles_at == NEVER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEDIAN_US: u64 = 9 * CLOCK_TOLERANCE_US;

    fn started(last_ran_us: u64, ahead_us: u64) -> Dispute {
        let mut dispute = Dispute { last_ran_us, ..Dispute::default() };
        dispute.on_first_median(Micros(0), MEDIAN_US, MEDIAN_US + ahead_us);
        dispute
    }

    #[test]
    fn a_later_clock_disputes_the_time_of_too_few_voters() {
        for (last_ran_us, ahead_us, since_us) in [
            (7, CLOCK_TOLERANCE_US, Some(7)),
            (7, CLOCK_TOLERANCE_US - 1, None),
            (0, CLOCK_TOLERANCE_US, Some(MEDIAN_US - CLOCK_TOLERANCE_US)),
        ] {
            let mut dispute = started(last_ran_us, ahead_us);
            dispute.on_voters(Micros(0), true);
            assert_eq!(dispute.since_us(), since_us);
            dispute.on_voters(Micros(1), false);
            assert!(!dispute.is_settled(SETTLING_TIME));
            assert!(dispute.is_settled(SETTLING_TIME.plus(Micros(1))));
        }
    }

    #[test]
    fn a_clock_that_three_voters_have_outvoted_disputes_nothing() {
        let mut dispute = started(7, CLOCK_TOLERANCE_US);
        assert_eq!(dispute.since_us(), None);
        dispute.on_voters(SETTLING_TIME, true);
        assert_eq!(dispute.since_us(), None);
    }
}
