//! Tracks the periods in which entries may have got timestamps that are too early.
//!
//! One or two voters stamp entries with an early time during a gap or a doubt. If a later time is then confirmed, those
//! entries look older than they are, and the application has to postpone their expiry.

use super::{Clock, Medians, Running, SECOND_US, TimeSource};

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

impl Clock {
    /// Whether this node leads, with enough voters and undisputed timestamps. Only then may it end another
    /// node's period.
    pub fn is_agreed(&self) -> bool {
        let inner = self.inner();
        inner.uncertainty.is_agreed && inner.verification.medians == Medians::Settled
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
