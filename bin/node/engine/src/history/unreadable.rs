//! Decides when a read stops failing because of one unreadable body, and shows a placeholder instead.
//!
//! Until then the client tries another node, and a peer usually repairs the entry.

use std::{
    collections::BTreeMap,
    sync::PoisonError,
    time::{Duration, Instant},
};

use super::History;

/// Half of a client's default timeout.
const REPAIR_WAIT: Duration = Duration::from_secs(5);
/// With more unreadable entries than this, the record starts again.
const ENTRIES_MAX: usize = 65_536;

/// The time of the first failed read of each entry.
#[derive(Debug, Default)]
pub(super) struct Unreadable(BTreeMap<u64, Instant>);

impl Unreadable {
    fn are_overdue(&mut self, indexes: &[u64], now: Instant) -> bool {
        if self.0.len() + indexes.len() > ENTRIES_MAX {
            self.0.clear();
        }
        let newest = indexes.iter().map(|index| *self.0.entry(*index).or_insert(now)).max();
        newest.is_none_or(|since| now - since >= REPAIR_WAIT)
    }
}

impl History {
    /// Records that these live entries cannot be read. Returns whether reads should go on without them.
    pub(crate) fn gives_up_on(&self, indexes: &[u64]) -> bool {
        let unreadable = || self.unreadable.lock().unwrap_or_else(PoisonError::into_inner);
        indexes.is_empty() || unreadable().are_overdue(indexes, Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_entry_gets_time_for_a_repair_and_the_record_is_limited() {
        let (mut unreadable, start) = (Unreadable::default(), Instant::now());
        assert!(!unreadable.are_overdue(&[1, 2], start));
        assert!(unreadable.are_overdue(&[2], start + REPAIR_WAIT));
        assert!(!unreadable.are_overdue(&[2, 3], start + REPAIR_WAIT));
        unreadable.are_overdue(&Vec::from_iter((4..).take(ENTRIES_MAX)), start);
        assert_eq!(unreadable.0.len(), ENTRIES_MAX);
    }
}
