//! Limits on in-flight bytes and concurrent operations. Requests over a limit are rejected immediately, never queued.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::service::ServiceError;

/// A limit on the bytes of in-flight requests.
#[derive(Clone, Debug)]
pub(crate) struct ByteBudget {
    bytes: Arc<Semaphore>,
    bytes_max: usize,
}

impl ByteBudget {
    pub(crate) fn new(bytes_max: usize) -> Self {
        let bytes_max = bytes_max.min(Semaphore::MAX_PERMITS);
        Self { bytes: Arc::new(Semaphore::new(bytes_max)), bytes_max }
    }

    /// Returns the bytes currently reserved.
    pub(crate) fn reserved(&self) -> usize {
        self.bytes_max.saturating_sub(self.bytes.available_permits())
    }

    /// Reserves `bytes` until the permit is dropped.
    pub(crate) fn take(&self, bytes: usize) -> Result<OwnedSemaphorePermit, ServiceError> {
        u32::try_from(bytes)
            .ok()
            .and_then(|bytes| Arc::clone(&self.bytes).try_acquire_many_owned(bytes).ok())
            .ok_or_else(|| {
                ServiceError::unavailable("busy", "this node is handling too many requests")
            })
    }
}

/// A limit on concurrent operations.
#[derive(Clone, Debug)]
pub struct ConcurrencyLimit(Arc<Semaphore>);

impl ConcurrencyLimit {
    /// Allows `count` permits at a time.
    pub fn new(count: usize) -> Self {
        Self(Arc::new(Semaphore::new(count.min(Semaphore::MAX_PERMITS))))
    }

    /// Takes a permit, or returns `None` at the limit.
    pub fn take(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.0).try_acquire_owned().ok()
    }
}

/// A per-key concurrency limit. Only keys that hold a permit are stored.
#[derive(Clone, Debug)]
pub struct PerKeyLimit<K: Ord> {
    count_max: usize,
    held: Arc<Mutex<BTreeMap<K, usize>>>,
}

/// Permits held by a key, released on drop.
#[derive(Debug)]
pub struct KeyPermit<K: Ord> {
    key: K,
    count: usize,
    limit: PerKeyLimit<K>,
}

impl<K: Ord + Copy> PerKeyLimit<K> {
    /// Allows each key `count_max` permits at a time.
    pub fn new(count_max: usize) -> Self {
        Self { count_max, held: Arc::default() }
    }

    /// Takes a permit for this key, or returns `None` at its limit.
    pub fn take(&self, key: K) -> Option<KeyPermit<K>> {
        self.take_many(key, 1)
    }

    /// Takes `count` permits for this key. A key that holds none may exceed its limit, so that an oversized request
    /// can still run.
    pub(crate) fn take_many(&self, key: K, count: usize) -> Option<KeyPermit<K>> {
        assert!(count > 0, "at least one permit must be taken");
        let mut held = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        let before = held.get(&key).copied().unwrap_or(0);
        if before > 0 && before.saturating_add(count) > self.count_max {
            return None;
        }
        held.insert(key, before + count);
        drop(held);
        Some(KeyPermit { key, count, limit: self.clone() })
    }

    /// Returns the limit for each key.
    pub(crate) const fn limit(&self) -> usize {
        self.count_max
    }
}

impl<K: Ord> Drop for KeyPermit<K> {
    fn drop(&mut self) {
        let mut held = self.limit.held.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(count) = held.get_mut(&self.key) {
            *count -= self.count;
            if *count == 0 {
                held.remove(&self.key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_budget_rejects_when_full_and_recovers() {
        let in_flight = ByteBudget::new(10);
        let held = in_flight.take(10).unwrap();
        assert_eq!(in_flight.take(1).unwrap_err().code, "busy");
        drop(held);
        drop(in_flight.take(10).unwrap());
    }

    #[test]
    fn per_key_limit_is_independent_and_forgets_idle_keys() {
        let limit = PerKeyLimit::new(2);
        let held = (limit.take(1).unwrap(), limit.take(1).unwrap());
        assert!(limit.take(1).is_none());
        drop(limit.take(2).unwrap());
        drop(held.0);
        drop(limit.take(1).unwrap());
        drop(held.1);
        assert!(limit.held.lock().unwrap().is_empty());
    }
}
