//! Sliding-window limit on failed binds per entry. They also count toward the directory's own lockout.

use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// Maximum failed binds per entry in [`FAILED_BINDS_PERIOD`].
pub const FAILED_BINDS_MAX: usize = 5;
/// The time for which a failed bind counts.
pub const FAILED_BINDS_PERIOD: Duration = Duration::from_mins(15);
/// Maximum failures of all entries that are remembered. Beyond it, the oldest is forgotten.
const REMEMBERED_MAX: usize = 8_192;

/// The time and entry id of each failure, oldest first.
type Failures = VecDeque<(Instant, Vec<u8>)>;

#[derive(Default)]
pub(crate) struct FailedBinds(Mutex<Failures>);

impl FailedBinds {
    /// Records a failure, or returns false if the entry is at its limit.
    pub(crate) fn add(&self, id: &[u8], now: Instant) -> bool {
        let mut failures = self.lock();
        if is_at_limit(&failures, id, now) {
            return false;
        }
        if failures.len() == REMEMBERED_MAX {
            failures.pop_front();
        }
        failures.push_back((now, id.to_vec()));
        true
    }

    pub(crate) fn remove_last(&self, id: &[u8]) {
        let mut failures = self.lock();
        if let Some(position) = failures.iter().rposition(|(_, it)| it == id) {
            failures.remove(position);
        }
    }

    pub(crate) fn is_locked(&self, id: &[u8], now: Instant) -> bool {
        is_at_limit(&self.lock(), id, now)
    }

    fn lock(&self) -> MutexGuard<'_, Failures> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_at_limit(failures: &Failures, id: &[u8], now: Instant) -> bool {
    let recent = failures.iter().rev().take_while(|(at, _)| now < *at + FAILED_BINDS_PERIOD);
    recent.filter(|(_, it)| it == id).count() >= FAILED_BINDS_MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_period_has_more_failures_than_the_limit() {
        let (binds, start) = (FailedBinds::default(), Instant::now());
        let minute = |count: u64| start + Duration::from_mins(count);
        let admitted = Vec::from_iter((0..25).filter(|count| binds.add(b"ann", minute(*count))));
        assert_eq!(admitted, [0, 1, 2, 3, 4, 15, 16, 17, 18, 19]);
        assert!(binds.is_locked(b"ann", minute(25)) && !binds.is_locked(b"bob", minute(25)));
        binds.remove_last(b"ann");
        assert!(!binds.is_locked(b"ann", minute(25)));
    }

    #[test]
    fn memory_is_limited() {
        let (binds, now) = (FailedBinds::default(), Instant::now());
        binds.lock().resize(REMEMBERED_MAX, (now, b"ann".to_vec()));
        assert!(binds.add(b"bob", now));
        assert_eq!(binds.lock().len(), REMEMBERED_MAX);
    }
}
