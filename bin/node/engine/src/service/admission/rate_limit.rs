//! Keyed rate limiters: token buckets and fixed windows.
//!
//! Both receive the time from the caller, and return the time to wait when they refuse. Idle keys are forgotten.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

/// Maximum number of buckets. Anonymous clients choose some of the keys.
pub(super) const BUCKETS_MAX: usize = 4096;

/// One token bucket per key.
#[derive(Debug)]
pub(crate) struct TokenBuckets<K> {
    /// The time in which an empty bucket refills.
    period: Duration,
    /// The refill time of one token, or `None` for no limit.
    interval: Option<Duration>,
    /// A bucket is stored as the time at which it is full again.
    buckets: Mutex<Expiring<K, ()>>,
}

impl<K: Ord + Copy> TokenBuckets<K> {
    /// Creates buckets that hold `burst` tokens and refill in `period`. A `burst` of 0 disables the limit.
    pub(crate) fn new(burst: u64, period: Duration) -> Self {
        let interval = u32::try_from(burst).ok().and_then(|burst| period.checked_div(burst));
        Self { period, interval, buckets: Mutex::new(Expiring::new()) }
    }

    /// Takes a token, or returns the time until one is available.
    pub(crate) fn take(&self, key: K, now: Instant) -> Result<(), Duration> {
        let Some(interval) = self.interval else { return Ok(()) };
        let mut buckets = self.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        let buckets = buckets.swept(now, self.period);
        let full_at = buckets.get(&key).map_or(now, |(full_at, ())| now.max(*full_at)) + interval;
        let wait = full_at.saturating_duration_since(now + self.period);
        if !wait.is_zero() {
            return Err(wait);
        }
        // Evicting the fullest bucket keeps the keys that are being limited.
        if buckets.len() >= BUCKETS_MAX
            && !buckets.contains_key(&key)
            && let Some((&fullest, _)) = buckets.iter().min_by_key(|(_, bucket)| **bucket)
        {
            buckets.remove(&fullest);
        }
        buckets.insert(key, (full_at, ()));
        Ok(())
    }

    /// Returns a token that was taken.
    pub(crate) fn refund(&self, key: &K) {
        let Some(interval) = self.interval else { return };
        let mut buckets = self.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((full_at, ())) = buckets.entries.get_mut(key) {
            *full_at = full_at.checked_sub(interval).unwrap_or(*full_at);
        }
    }

    #[cfg(test)]
    pub(crate) fn len(&self) -> usize {
        self.buckets.lock().unwrap().entries.len()
    }
}

/// One fixed window per key, which starts with the key's first request. Only the keys of the last two periods are
/// stored.
#[derive(Debug)]
pub(crate) struct FixedWindows<K> {
    limit: u64,
    period: Duration,
    /// A window is stored as its end and its count.
    windows: Mutex<Expiring<K, u64>>,
}

impl<K: Ord> FixedWindows<K> {
    /// Allows each key `limit` requests per `period`. A `limit` of 0 disables the limit.
    pub(crate) const fn new(limit: u64, period: Duration) -> Self {
        Self { limit, period, windows: Mutex::new(Expiring::new()) }
    }

    pub(crate) const fn per_second(limit: u64) -> Self {
        Self::new(limit, Duration::from_secs(1))
    }

    /// Counts a request, or returns the time until the key's window ends.
    pub(crate) fn take(&self, key: K, now: Instant) -> Result<(), Duration> {
        if self.limit == 0 {
            return Ok(());
        }
        self.take_within(self.limit, key, 1, now)
    }

    /// Counts `amount` against a limit that the caller chooses each time, or returns the time until the key's window
    /// ends.
    pub(crate) fn take_within(
        &self,
        limit: u64,
        key: K,
        amount: u64,
        now: Instant,
    ) -> Result<(), Duration> {
        let mut windows = self.windows.lock().unwrap_or_else(PoisonError::into_inner);
        let (end, count) = windows.swept(now, self.period).entry(key).or_insert((now, 0));
        if *end <= now {
            (*end, *count) = (now + self.period, 0);
        }
        if count.saturating_add(amount) > limit {
            return Err(*end - now);
        }
        *count += amount;
        Ok(())
    }
}

/// A map whose entries each have the time from which they are no longer needed.
#[derive(Debug)]
struct Expiring<K, V> {
    entries: BTreeMap<K, (Instant, V)>,
    next_sweep: Option<Instant>,
}

impl<K: Ord, V> Expiring<K, V> {
    const fn new() -> Self {
        Self { entries: BTreeMap::new(), next_sweep: None }
    }

    /// Returns the entries. Expired ones are removed only once per `period`, because that visits every key.
    fn swept(&mut self, now: Instant, period: Duration) -> &mut BTreeMap<K, (Instant, V)> {
        if self.next_sweep.is_none_or(|next| next <= now) {
            self.entries.retain(|_, (expiry, _)| *expiry > now);
            self.next_sweep = Some(now + period);
        }
        &mut self.entries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn windows_are_per_key_and_forgotten_after_they_end() {
        let (limiter, start) = (FixedWindows::per_second(2), Instant::now());
        limiter.take(1, start).unwrap();
        limiter.take(1, start).unwrap();
        assert_eq!(limiter.take(1, start + SECOND / 4), Err(SECOND * 3 / 4));
        limiter.take(2, start).unwrap();
        limiter.take(1, start + SECOND).unwrap();
        assert_eq!(limiter.windows.lock().unwrap().entries.len(), 1);
    }

    #[test]
    fn a_window_ends_on_time_between_two_sweeps() {
        let (limiter, start) = (FixedWindows::per_second(1), Instant::now());
        limiter.take(1, start).unwrap();
        limiter.take(2, start + SECOND / 2).unwrap();
        assert_eq!(limiter.take(2, start + SECOND), Err(SECOND / 2));
        limiter.take(2, start + SECOND * 3 / 2).unwrap();
    }

    #[test]
    fn zero_disables_the_rate_limit() {
        let (windows, buckets) = (FixedWindows::per_second(0), TokenBuckets::new(0, SECOND));
        let now = Instant::now();
        for _ in 0..1000 {
            windows.take(1, now).unwrap();
            buckets.take(1, now).unwrap();
        }
    }
}
