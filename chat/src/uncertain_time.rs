//! Periods in which entries may have got timestamps that are too early, because the leader could not be sure of the
//! time. Only release 0.6.0 opens them.
//!
//! Invariant: nothing that was stamped in such a period expires by its date while the period is open, nor afterwards
//! before its timestamp plus the error that was found.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{
    checkpoint::section::{Section, all, item},
    limits::shrinkable,
    state::State,
};

/// The periods that have ended. Beyond this the oldest two are merged, which only postpones more.
pub const PERIODS_MAX: usize = shrinkable(64);

/// A period of uncertain timestamps, in microseconds since 1970.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct UncertainTime {
    /// Later timestamps are uncertain.
    pub since_us: u64,
    /// `None` while the period is open.
    pub end: Option<Confirmation>,
}

impl UncertainTime {
    /// Opens a period that includes the log time of its own entry.
    pub const FROM_NOW: Self = Self { since_us: u64::MAX, end: None };
}

/// The end of a period of uncertain timestamps.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Confirmation {
    /// The time that was confirmed.
    pub at_us: u64,
    /// The most by which a timestamp was too early, or `u64::MAX` if that is unknown.
    pub lag_us: u64,
}

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct UncertainTimes {
    /// The beginning and the end of each period whose timestamps were too early, oldest first.
    ended: Vec<(u64, Confirmation)>,
    open_since_us: Option<u64>,
}

impl UncertainTimes {
    /// The newest timestamp that is certainly at least `age_us` old at `now_us`.
    pub(crate) fn aged_upto_us(&self, age_us: u64, now_us: u64) -> Option<u64> {
        let upto_us = now_us.checked_sub(age_us)?;
        let current = self.ended.iter().filter(|(_, end)| upto_us < end.at_us);
        let limits =
            current.map(|(since_us, end)| upto_us.saturating_sub(end.lag_us).max(*since_us));
        Some(limits.chain(self.open_since_us).fold(upto_us, u64::min))
    }
}

impl State {
    /// The beginning of the open period of uncertain timestamps, if there is one.
    #[must_use]
    pub const fn uncertain_since_us(&self) -> Option<u64> {
        self.uncertain_times.open_since_us
    }

    /// The end of the open period, if there is one, at a confirmed date. The error of its timestamps is unknown.
    pub(crate) fn end_of_uncertain_time(&self, at_us: u64) -> Option<UncertainTime> {
        let end = Some(Confirmation { at_us, lag_us: u64::MAX });
        Some(UncertainTime { since_us: self.uncertain_since_us()?, end })
    }

    pub(crate) fn record_uncertain_time(&mut self, time_us: u64, period: UncertainTime) {
        let UncertainTime { since_us, end } = period;
        let since_us =
            if period == UncertainTime::FROM_NOW { time_us.saturating_sub(1) } else { since_us };
        let UncertainTimes { ended, open_since_us } = &mut self.uncertain_times;
        let Some(Confirmation { at_us, lag_us }) = end else {
            *open_since_us = Some(since_us.min(open_since_us.unwrap_or(u64::MAX)));
            return;
        };
        // Undo periods count from the leader's clock, which unlike log time can precede the period.
        let measured_us = if lag_us == u64::MAX { 0 } else { lag_us };
        // If another node or an earlier run has opened the period, the error of its timestamps is unknown.
        let (since_us, lag_us) = match open_since_us.take() {
            Some(open_us) if open_us != since_us => (since_us.min(open_us), u64::MAX),
            Some(_) | None => (since_us, lag_us),
        };
        let lag_us = lag_us.min(at_us.saturating_sub(since_us));
        let covers = |(known_us, end): &(u64, Confirmation)| {
            *known_us <= since_us && at_us <= end.at_us && lag_us <= end.lag_us
        };
        if lag_us == 0 || ended.iter().any(covers) {
            return;
        }
        ended.push((since_us, Confirmation { at_us, lag_us }));
        if ended.len() > PERIODS_MAX {
            let ((oldest_us, oldest), (next_us, next)) = (ended.remove(0), ended[0]);
            let end = Confirmation {
                at_us: oldest.at_us.max(next.at_us),
                lag_us: oldest.lag_us.max(next.lag_us),
            };
            ended[0] = (oldest_us.min(next_us), end);
        }
        self.undo.make_up_for(lag_us.max(measured_us), at_us);
    }
}

pub(crate) const UNCERTAIN_TIMES: Section = Section {
    tag: 85,
    name: "uncertain_times",
    items: |state| {
        let UncertainTimes { ended, open_since_us } = &state.uncertain_times;
        let ended = ended.iter().map(|&(since_us, end)| UncertainTime { since_us, end: Some(end) });
        all(ended.chain(open_since_us.map(|since_us| UncertainTime { since_us, end: None })))
    },
    load: |state, bytes| {
        let UncertainTimes { ended, open_since_us } = &mut state.uncertain_times;
        match item(bytes).filter(|_| open_since_us.is_none())? {
            UncertainTime { since_us, end: Some(end) } => ended.push((since_us, end)),
            UncertainTime { since_us, end: None } => *open_since_us = Some(since_us),
        }
        Some(())
    },
    check: |state, policy| policy.limit(state.uncertain_times.ended.len(), PERIODS_MAX),
};
