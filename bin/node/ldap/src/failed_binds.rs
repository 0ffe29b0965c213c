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
        if pause(&failures, id, now).is_some() {
            return false;
        }
        if failures.len() == REMEMBERED_MAX {
            failures.pop_front();
        }
        failures.push_back((now, id.to_vec()));
        true
    }

    /// Forgets the entry's failures after a success, as the directory does.
    pub(crate) fn clear(&self, id: &[u8]) {
        self.lock().retain(|(_, it)| it != id);
    }

    /// Returns the time for which the entry stays at its limit, if it has reached that.
    pub(crate) fn pause(&self, id: &[u8], now: Instant) -> Option<Duration> {
        pause(&self.lock(), id, now)
    }

    fn lock(&self) -> MutexGuard<'_, Failures> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn pause(failures: &Failures, id: &[u8], now: Instant) -> Option<Duration> {
    let recent = failures.iter().rev().take_while(|(at, _)| now < *at + FAILED_BINDS_PERIOD);
    let (oldest, _) = recent.filter(|(_, it)| it == id).nth(FAILED_BINDS_MAX - 1)?;
    Some(*oldest + FAILED_BINDS_PERIOD - now)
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
        assert_eq!(binds.pause(b"ann", minute(25)), Some(Duration::from_mins(5)));
        assert_eq!(binds.pause(b"bob", minute(25)), None);
        assert!(binds.add(b"bob", minute(25)));
        binds.clear(b"ann");
        assert_eq!(*binds.lock(), [(minute(25), b"bob".to_vec())]);
    }

    #[test]
    fn memory_is_limited() {
        let (binds, now) = (FailedBinds::default(), Instant::now());
        binds.lock().resize(REMEMBERED_MAX, (now, b"ann".to_vec()));
        assert!(binds.add(b"bob", now));
        assert_eq!(binds.lock().len(), REMEMBERED_MAX);
    }
}
