//! Tracks the periods in which entries may have got timestamps that are too early.
//!
//! One or two voters stamp entries with an early time during a gap or a doubt. If a later time is then confirmed, those
//! entries look older than they are, and the application has to postpone their expiry.

use replication::CLOCK_TOLERANCE_US;

use super::{
    CLOCKS_MIN, Clock, ClockState, Medians, Running, SECOND_US, TimeSource, gap::JUMP_US_MAX,
};

/// A period of uncertain timestamps, in microseconds since 1970.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct UncertainPeriod {
    /// No uncertain timestamp is earlier.
    pub since_us: u64,
    /// The confirmed time at which the period ended, and the amount by which the timestamps were too early.
    pub end: Option<(u64, u64)>,
}

#[derive(Debug, Default)]
pub(super) struct Uncertainty {
    open: Option<OpenPeriod>,
    /// A period that has ended, until the application has recorded it.
    ended: Option<UncertainPeriod>,
    pub(super) is_agreed: bool,
    /// The sum of the forward steps in this run, because a clock may be corrected in several.
    stepped_us: u64,
}

#[derive(Debug)]
struct OpenPeriod {
    since_us: u64,
    time: Running,
    /// An entry may have been stamped with that time.
    was_used: bool,
}

impl Uncertainty {
    /// Records a reading of an uncertain time. `stamped_us` is log time, if this node's clock can have decided it.
    pub(super) fn on_uncertain(&mut self, time: Running, floor_us: u64, stamped_us: Option<u64>) {
        let open =
            self.open.get_or_insert(OpenPeriod { since_us: floor_us, time, was_used: false });
        open.time = open.time.min(time);
        open.was_used |= stamped_us > Some(open.since_us);
    }

    pub(super) fn on_confirmed(&mut self, source: &dyn TimeSource, now_us: u64) {
        let Some(open) = self.open.take().filter(|open| open.was_used) else { return };
        let lag_us =
            Some(now_us.saturating_sub(open.time.us(source))).filter(|us| *us >= SECOND_US);
        self.on_ended(open.since_us, now_us, lag_us.unwrap_or(0));
    }

    /// Merges a period that has ended with any that the application has yet to record.
    pub(super) fn on_ended(&mut self, since_us: u64, now_us: u64, lag_us: u64) {
        self.ended = Some(UncertainPeriod {
            since_us: self.ended.map_or(since_us, |earlier| earlier.since_us.min(since_us)),
            end: Some((now_us, lag_us.max(self.unrecorded_lag_us()))),
        });
    }

    pub(super) fn since_us(&self) -> Option<u64> {
        self.open.as_ref().map(|open| open.since_us)
    }

    pub(super) fn unrecorded_lag_us(&self) -> u64 {
        self.ended.and_then(|period| period.end).map_or(0, |(_, lag_us)| lag_us)
    }
}

impl ClockState {
    /// If the cluster's time steps forward, the clocks that decide it were slow or have become fast. Either way, all
    /// entries look older by that step. A step of more than seven days is a clock gap instead.
    pub(super) fn check_for_step(&mut self, source: &dyn TimeSource, median_us: u64) {
        let step_us = self.median.map_or(0, |before| median_us.saturating_sub(before.us(source)));
        // A paused host sees a step too, so larger clusters leave this to the leader. They also record the step that
        // verifies a time more precisely.
        let is_responsible = (1..CLOCKS_MIN).contains(&self.target)
            || self.timestamp.is_some() && self.verification.medians == Medians::Settled;
        if is_responsible && (CLOCK_TOLERANCE_US..=JUMP_US_MAX).contains(&step_us) {
            let lag_us = JUMP_US_MAX.min(self.uncertainty.stepped_us + step_us);
            self.uncertainty.stepped_us = lag_us;
            self.uncertainty.on_ended(0, median_us, lag_us);
        }
    }
}

impl Clock {
    /// The time, if this node leads with enough voters and undisputed timestamps. Only then may it end another node's
    /// period. A delay of expiry does not apply to it, or the period would end before its last entries.
    pub fn agreed_us(&self) -> Option<u64> {
        let mut inner = self.inner();
        let is_agreed =
            inner.uncertainty.is_agreed && inner.verification.medians == Medians::Settled;
        inner.due_us(&*self.source).filter(|_| is_agreed && inner.doubt.is_none())
    }

    /// The period that the application should record in its state, so that every later leader knows it.
    pub fn uncertain_period(&self) -> Option<UncertainPeriod> {
        let mut inner = self.inner();
        inner.read(&*self.source);
        let disputed_us = inner.disputed_since_us(&*self.source);
        let Uncertainty { open, ended, .. } = &inner.uncertainty;
        let since_us = open.as_ref().filter(|open| open.was_used).map(|open| open.since_us);
        let since_us = since_us.or(disputed_us);
        ended.or_else(|| since_us.map(|since_us| UncertainPeriod { since_us, end: None }))
    }

    /// Forgets a period that has ended and is recorded. Until then, [`Clock::retention_us`] postpones everything.
    pub fn on_recorded(&self, period: UncertainPeriod) {
        self.inner().uncertainty.ended.take_if(|ended| *ended == period);
    }
}

#[cfg(test)]
mod tests {
    use replication::Watermarks;

    use super::*;
    use crate::clock::test_host::{DAY_US, Host, LOG_US};

    #[test]
    fn a_period_ends_now_even_if_expiry_is_delayed() {
        let clock = Host::new(LOG_US + DAY_US).start(3, None);
        assert_eq!(
            (clock.retention_us(), clock.agreed_us()),
            (Some(LOG_US), Some(LOG_US + DAY_US))
        );
    }

    #[test]
    fn forward_steps_postpone_all_expiry_by_up_to_seven_days() {
        for (nodes, leads) in [(1, true), (2, false), (3, true), (3, false)] {
            let clock = Host::new(LOG_US).restore(&Watermarks::default(), LOG_US);
            clock.set_voters(nodes, nodes);
            clock.set_has_peers(nodes > 1);
            for (day, lag_days) in
                [(0, None), (1, Some(1)), (3, Some(3)), (2, None), (9, Some(7)), (90, None)]
            {
                let time_us = LOG_US + day * DAY_US;
                clock.on_own_timestamp(leads.then_some(time_us), true);
                clock.on_own_median(time_us);
                let period = lag_days.filter(|_| nodes < 3 || leads).map(|days| UncertainPeriod {
                    since_us: 0,
                    end: Some((time_us, days * DAY_US)),
                });
                assert_eq!(clock.uncertain_period(), period, "{nodes} nodes on day {day}");
                period.into_iter().for_each(|it| clock.on_recorded(it));
            }
        }
    }
}
