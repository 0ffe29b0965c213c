//! Ages by the cluster's uptime. Dates cannot give them, because downtime and a fast clock look the same.
//!
//! Invariant: from level 17, a period destroys something only after the cluster has run for that long since it was
//! logged. Only a confirmation lets dates count instead.
//!
//! Each [`Uptime`] reports an interval that began after the previous one was committed. Intervals therefore never
//! overlap, and those after a row of the table all follow the entries up to that row.

mod access;
mod table;

use serde::{Deserialize, Serialize};

pub use self::table::UptimeTable;
pub(crate) use self::table::{CONFIRMED_DATE, ROWS};
use crate::{
    apply::Entry,
    files::UPLOAD_LIFETIME_US,
    limits::{LEVEL_7, LEVEL_17, SECOND_US},
    rejection::Rejection,
    state::State,
};

/// The longest time between two [`Uptime`]s of a running cluster.
pub const INTERVAL_US_MAX: u64 = 3_600 * SECOND_US;
/// The number of [`Uptime`]s that a busy cluster logs during its shortest period.
const INTERVALS_PER_PERIOD: u64 = 64;

/// Adds to the cluster's uptime.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Uptime {
    /// The index of the latest accepted `Uptime`, or 0 for the first. Any other value is rejected.
    pub after: u64,
    /// The time for which the proposing node has run since it applied that entry.
    pub elapsed_us: u64,
    /// The current date, if an owner or the configuration vouches for it.
    pub confirms: Option<u64>,
}

/// The moment at which expiry is checked. A date converts to the moment of an entry with that timestamp.
#[derive(Clone, Copy, Debug)]
pub struct ExpiryTime {
    /// The date, in microseconds since 1970.
    pub date_us: u64,
    /// Uptime that is not in the table yet.
    pub unlogged_us: u64,
}

impl From<u64> for ExpiryTime {
    fn from(date_us: u64) -> Self {
        Self { date_us, unlogged_us: 0 }
    }
}

/// A period that ends by uptime alone.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Period {
    /// The log time of its beginning.
    pub(crate) since_us: u64,
    pub(crate) length_us: u64,
}

/// The time after which new entries need an [`Uptime`], so that a period of this length ends on time.
#[must_use]
pub fn interval_us(period_us: u64) -> u64 {
    (period_us / INTERVALS_PER_PERIOD).clamp(SECOND_US, INTERVAL_US_MAX)
}

/// The time by which a period may end late without any downtime. It allows for the restarts of a rolling upgrade.
pub(crate) fn normal_delay_us(period_us: u64) -> u64 {
    period_us / table::RESOLUTION + 3 * interval_us(period_us) + 5 * SECOND_US
}

impl State {
    /// The logged uptime, or `None` below level 17. A restored cluster has it while it passes the lower levels too.
    #[must_use]
    pub fn uptime(&self) -> Option<&UptimeTable> {
        (self.reached_level >= Some(LEVEL_17)).then_some(&self.uptime)
    }

    /// Whether there is anything that a confirmed date could delete.
    #[must_use]
    pub fn has_content(&self) -> bool {
        self.files.len() > 0
            || self.has_ended_scheduled()
            || self.conversations.values().any(|it| it.posts.last_seq() > 0)
    }

    /// The shortest period that is in force at this date.
    #[must_use]
    pub fn shortest_period_us(&self, date_us: u64) -> Option<u64> {
        let periods = self.undo.periods().chain(self.chosen_lifetimes(date_us));
        let uploads = self.files.has_uploads().then_some(UPLOAD_LIFETIME_US);
        self.retention_periods_us().chain(periods.map(|it| it.length_us)).chain(uploads).min()
    }

    /// Whether a retention period can delete nothing yet, because no date is confirmed and the uptime is shorter.
    #[must_use]
    pub fn awaits_confirmation(&self) -> bool {
        self.uptime().is_some_and(|table| {
            table.confirmed().is_none()
                && self.retention_periods_us().any(|us| table.aged(us).is_none())
        })
    }

    pub(crate) fn retention_periods_us(&self) -> impl Iterator<Item = u64> {
        let channels = self.retention.keys().filter_map(|id| self.retention_us(*id));
        channels.chain(self.settings.retention_us).chain(self.files.limits.keep.period_us())
    }

    /// The moment at which an entry checks expiry. From [`LEVEL_7`] on its date is the leader's timestamp, because
    /// log time stays ahead of the clocks once they were wrong.
    pub(crate) fn expiry_time(&self, entry: Entry) -> ExpiryTime {
        if self.level >= LEVEL_7 { entry.clock_us } else { entry.time_us }.into()
    }

    /// The log time up to which everything has outlived this period.
    pub(crate) fn aged_upto_us(&self, period_us: u64, time: ExpiryTime) -> Option<u64> {
        let by_date = || self.uncertain_times.aged_upto_us(period_us, time.date_us);
        let Some(table) = self.uptime() else { return by_date() };
        let rest_us = period_us.saturating_sub(time.unlogged_us);
        let confirmed = table.confirmed().and_then(|(date_us, since_us)| {
            self.uncertain_times.aged_upto_us(rest_us.saturating_sub(since_us), date_us)
        });
        table.aged(rest_us).map(|row| row.time_us).max(confirmed)
    }

    pub(crate) fn add_uptime(&mut self, entry: Entry, uptime: Uptime) -> Result<(), Rejection> {
        if self.uptime().is_none_or(|table| table.index() != uptime.after) {
            return Err(Rejection::TimeInvalid);
        }
        self.uptime.add(entry.index, entry.time_us, uptime.elapsed_us);
        if let Some(date_us) = uptime.confirms.map(|us| us.min(entry.clock_us)) {
            self.uptime.confirm(date_us);
            if let Some(end) = self.end_of_uncertain_time(date_us) {
                self.record_uncertain_time(entry.time_us, end);
            }
        }
        self.undo.correct_dates(&self.uptime, entry.clock_us);
        self.end_outlived_access(entry.time_us);
        Ok(())
    }
}
