//! The table that maps uptime to log time.

use alloc::{sync::Arc, vec::Vec};

use serde::{Deserialize, Serialize};

use super::Period;
use crate::checkpoint::section::{Section, all, item};

/// A row is dropped once its neighbors are closer than its age divided by this. That only delays expiry.
pub(super) const RESOLUTION: u64 = 512;
/// The most rows that thinning can leave, with ages from a microsecond to `u64::MAX`. Ten years take about 4,300.
const ROWS_MAX: usize = 48_000;

/// The cluster's uptime at one entry.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Row {
    total_us: u64,
    pub(crate) index: u64,
    pub(crate) time_us: u64,
}

/// The uptime at some entries, and the last confirmed date.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct UptimeTable {
    /// By strictly ascending uptime.
    rows: Arc<Vec<Row>>,
    /// The uptime at the confirmation, and its date. Confirmed downtime is no part of the uptime, or it would age the
    /// entries that came after the downtime too.
    confirmed: Option<(u64, u64)>,
}

impl UptimeTable {
    /// The index of the newest row, or 0.
    #[must_use]
    pub fn index(&self) -> u64 {
        self.newest().index
    }

    /// The log time of the newest row, or 0.
    #[must_use]
    pub fn time_us(&self) -> u64 {
        self.newest().time_us
    }

    /// The last confirmed date, and the uptime since then.
    #[must_use]
    pub fn confirmed(&self) -> Option<(u64, u64)> {
        let (total_us, date_us) = self.confirmed?;
        Some((date_us, self.newest().total_us.saturating_sub(total_us)))
    }

    /// Adds an interval that began after the newest row, and a row for the entry at its end.
    pub(crate) fn add(&mut self, index: u64, time_us: u64, elapsed_us: u64) {
        let total_us = self.newest().total_us.saturating_add(elapsed_us);
        let older = self.rows.iter().copied().filter(|row| row.total_us < total_us);
        let mut rows: Vec<Row> = Vec::with_capacity(self.rows.len() + 1);
        for row in older.chain([Row { total_us, index, time_us }]) {
            if let [.., before, _] = rows.as_slice()
                && row.total_us - before.total_us < (total_us - row.total_us) / RESOLUTION
            {
                rows.pop();
            }
            rows.push(row);
        }
        self.rows = Arc::new(rows);
    }

    /// Confirms the date at the newest row.
    pub(crate) fn confirm(&mut self, date_us: u64) {
        self.confirmed = Some((self.newest().total_us, date_us));
    }

    /// The newest row that is at least this old. Log time can jump anywhere between two rows, so nothing after that
    /// row is known to be as old.
    pub(crate) fn aged(&self, age_us: u64) -> Option<Row> {
        let total_us = self.newest().total_us.checked_sub(age_us)?;
        let count = self.rows.partition_point(|row| row.total_us <= total_us);
        self.rows.get(count.checked_sub(1)?).copied()
    }

    /// Whether a period has ended, or will have after `unlogged_us` more.
    pub(crate) fn has_ended(&self, period: Period, unlogged_us: u64) -> bool {
        let row = self.aged(period.length_us.saturating_sub(unlogged_us));
        row.is_some_and(|row| period.since_us <= row.time_us)
    }

    /// The uptime that is still to be logged until a period ends.
    pub(crate) fn rest_us(&self, period: Period) -> u64 {
        let first = self.rows.get(self.rows.partition_point(|row| row.time_us < period.since_us));
        period
            .length_us
            .saturating_sub(first.map_or(0, |row| self.newest().total_us - row.total_us))
    }

    fn newest(&self) -> Row {
        self.rows.last().copied().unwrap_or_default()
    }
}

pub(crate) const ROWS: Section = Section {
    tag: 93,
    name: "uptime",
    items: |state| all(state.uptime.rows.iter()),
    load: |state, bytes| {
        let (row, rows) = (item::<Row>(bytes)?, Arc::make_mut(&mut state.uptime.rows));
        rows.last().is_none_or(|last| last.total_us < row.total_us).then(|| rows.push(row))
    },
    check: |state, policy| {
        let table = &state.uptime;
        policy.limit(table.rows.len(), ROWS_MAX);
        let mut require = policy.about(());
        require("unordered", table.rows.is_sorted_by_key(|row| row.time_us));
        require("future_index", table.index() <= state.applied());
        require("future_time", table.time_us() <= state.time_us());
    },
};

pub(crate) const CONFIRMED_DATE: Section = Section {
    tag: 94,
    name: "confirmed_date",
    items: |state| all(state.uptime.confirmed.into_iter()),
    load: |state, bytes| state.uptime.confirmed.replace(item(bytes)?).is_none().then_some(()),
    check: |state, policy| {
        let is_past = |(_, date_us)| date_us <= state.time_us();
        policy.require((), "future_time", state.uptime.confirmed.is_none_or(is_past));
    },
};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{limits::DAY_US, uptime::INTERVAL_US_MAX};

    #[test]
    fn ten_years_take_few_rows_and_delay_little() {
        let (mut table, mut now_us) = (UptimeTable::default(), 0);
        // A day's rows are thinned together, which keeps the test quick.
        for hour in 1..=3_650 * 24 {
            now_us += INTERVAL_US_MAX;
            if hour % 24 == 0 {
                table.add(hour, now_us, INTERVAL_US_MAX);
            } else {
                let row = Row { total_us: now_us, index: hour, time_us: now_us };
                Arc::make_mut(&mut table.rows).push(row);
            }
        }
        assert!(table.rows.len() < 4_500, "{}", table.rows.len());
        for period_us in (1..3_650).map(|days| days * DAY_US + 1) {
            let age_us = now_us - table.aged(period_us).unwrap().time_us;
            let latest_us = period_us + INTERVAL_US_MAX + period_us / RESOLUTION;
            assert!((period_us..=latest_us).contains(&age_us), "{age_us} for {period_us}");
        }
    }

    #[test]
    fn rows_of_every_age_stay_within_the_limit() {
        let ages = core::iter::successors(Some(u64::MAX), |us| us.checked_sub(us / 1_024 + 1));
        let rows = ages.map(|age_us| Row { total_us: u64::MAX - age_us, ..Row::default() });
        let mut table = UptimeTable { rows: Arc::new(rows.collect()), confirmed: None };
        table.add(1, 1, u64::MAX);
        assert!((ROWS_MAX * 3 / 4..=ROWS_MAX).contains(&table.rows.len()), "{}", table.rows.len());
    }
}
