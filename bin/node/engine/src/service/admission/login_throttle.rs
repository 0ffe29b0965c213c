//! Token-bucket rate limiter for failed logins, per username and per address.
//!
//! Accounts are never locked: a limited client gets the time of its next allowed attempt, and successful logins
//! cost nothing. Usernames are tracked as hashes whether or not they exist, so responses do not reveal that.
//!
//! ```text
//! bucket:  refills at N failures a minute and holds at most N
//! attempt: takes a token from both buckets, and returns them unless the password was wrong
//! ```

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv6Addr},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use chat::TokenHash;

use super::rate_limit::{KeyPermit, PerKeyLimit};
use crate::{
    config::{Limits, size},
    genesis::token_hash,
    metrics::Clients,
    service::ServiceError,
};

/// Maximum number of tracked usernames, and of tracked addresses.
const KEYS_MAX: usize = 4096;

/// Time for an empty bucket to refill.
const WINDOW: Duration = Duration::from_secs(60);

/// The login rate limiter.
#[derive(Clone, Debug)]
pub(crate) struct LoginThrottle {
    names: Arc<TokenBuckets<Name>>,
    addresses: Arc<TokenBuckets<IpAddr>>,
    /// Attempts in progress. An address gets half of the password hashing queue and a signed-in account a quarter,
    /// even if no attempt fails.
    address_slots: PerKeyLimit<IpAddr>,
    account_slots: PerKeyLimit<Name>,
    metrics: Clients,
}

/// A username's bucket key. Signed-in clients have a separate bucket, so that anonymous attempts cannot exhaust it.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
enum Name {
    Anonymous(TokenHash),
    Session(TokenHash),
}

/// A login in progress. Dropping it refunds its tokens.
#[derive(Debug)]
#[must_use = "a wrong password must be reported with `failed`"]
pub(crate) struct Attempt {
    throttle: LoginThrottle,
    name: Option<Name>,
    address: Option<IpAddr>,
    has_failed: bool,
    address_slot: Option<KeyPermit<IpAddr>>,
    account_slot: Option<KeyPermit<Name>>,
}

/// One token bucket per key.
#[derive(Debug)]
struct TokenBuckets<K> {
    /// The refill interval per token, or `None` for no limit.
    refill_interval: Option<Duration>,
    /// The time at which each key's bucket is full again.
    full_at: Mutex<BTreeMap<K, Instant>>,
}

impl LoginThrottle {
    pub(crate) fn new(limits: &Limits, metrics: Clients) -> Self {
        let hashes = size(limits.password_hashes + limits.password_queue);
        Self {
            address_slots: PerKeyLimit::new(hashes.div_ceil(2)),
            account_slots: PerKeyLimit::new(hashes.div_ceil(4)),
            names: Arc::new(TokenBuckets::new(limits.failed_logins_per_name)),
            addresses: Arc::new(TokenBuckets::new(limits.failed_logins_per_address)),
            metrics,
        }
    }

    /// Starts a login attempt, or fails with the time to wait.
    pub(crate) fn attempt(&self, name: &str, address: IpAddr) -> Result<Attempt, ServiceError> {
        self.attempt_at(Some(anonymous(name)), Some(address), Instant::now())
    }

    /// Starts a registration. It costs a hash, so rejected ones count against the address.
    pub(crate) fn registration(&self, address: IpAddr) -> Result<Attempt, ServiceError> {
        self.attempt_at(None, Some(address), Instant::now())
    }

    /// Starts a password check for a client that is already signed in.
    pub(crate) fn reauthentication(&self, name: &str) -> Result<Attempt, ServiceError> {
        self.attempt_at(Some(Name::Session(token_hash(name))), None, Instant::now())
    }

    fn attempt_at(
        &self,
        name: Option<Name>,
        address: Option<IpAddr>,
        now: Instant,
    ) -> Result<Attempt, ServiceError> {
        let address = address.map(address_key);
        let reject = |wait: Duration| {
            self.metrics.logins_throttled.inc();
            let message = "too many failed logins for this username or from this address";
            ServiceError { retry_after: Some(wait), ..ServiceError::too_fast(message) }
        };
        if let Some(name) = name {
            self.names.take(name, now).map_err(reject)?;
        }
        // From here on, dropping the attempt refunds the username's token.
        let mut attempt = Attempt {
            throttle: self.clone(),
            name,
            address: None,
            has_failed: false,
            address_slot: None,
            account_slot: None,
        };
        if let Some(address) = address {
            self.addresses.take(address, now).map_err(reject)?;
            attempt.address = Some(address);
            let slot = self.address_slots.take(address).ok_or_else(|| {
                ServiceError::too_fast("too many logins from this address are in progress")
            })?;
            attempt.address_slot = Some(slot);
        }
        if let Some(name @ Name::Session(_)) = name {
            let slot = self.account_slots.take(name).ok_or_else(|| {
                ServiceError::too_fast("too many password checks of this account are in progress")
            })?;
            attempt.account_slot = Some(slot);
        }
        Ok(attempt)
    }
}

/// Returns the bucket key of a username as an anonymous client typed it.
fn anonymous(name: &str) -> Name {
    Name::Anonymous(token_hash(&name.to_lowercase()))
}

impl Attempt {
    /// Records a failure (wrong password or unknown account), so the tokens are not refunded.
    pub(crate) fn failed(mut self) {
        self.has_failed = true;
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        if !self.has_failed {
            if let Some(name) = &self.name {
                self.throttle.names.refund(name);
            }
            if let Some(address) = &self.address {
                self.throttle.addresses.refund(address);
            }
        }
    }
}

impl<K: Ord + Copy> TokenBuckets<K> {
    fn new(per_minute: u64) -> Self {
        let refill_interval =
            u32::try_from(per_minute).ok().and_then(|count| WINDOW.checked_div(count));
        Self { refill_interval, full_at: Mutex::default() }
    }

    /// Takes a token, or returns the time until one is available.
    fn take(&self, key: K, now: Instant) -> Result<(), Duration> {
        let Some(refill_interval) = self.refill_interval else { return Ok(()) };
        let mut keys = self.full_at.lock().unwrap_or_else(PoisonError::into_inner);
        let full_at = keys.get(&key).map_or(now, |full_at| now.max(*full_at)) + refill_interval;
        let wait = full_at.saturating_duration_since(now + WINDOW);
        if !wait.is_zero() {
            return Err(wait);
        }
        if keys.len() >= KEYS_MAX && !keys.contains_key(&key) {
            evict(&mut keys, now);
        }
        keys.insert(key, full_at);
        Ok(())
    }

    fn refund(&self, key: &K) {
        let Some(refill_interval) = self.refill_interval else { return };
        let mut keys = self.full_at.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(full_at) = keys.get_mut(key) {
            *full_at = full_at.checked_sub(refill_interval).unwrap_or(*full_at);
        }
    }
}

/// Evicts full buckets or, if there are none, the one closest to full.
fn evict<K: Ord + Copy>(keys: &mut BTreeMap<K, Instant>, now: Instant) {
    keys.retain(|_, full_at| *full_at > now);
    if keys.len() >= KEYS_MAX
        && let Some(soonest) = keys.iter().min_by_key(|(_, full_at)| **full_at).map(|(key, _)| *key)
    {
        keys.remove(&soonest);
    }
}

/// Returns the rate limit key of an address. For IPv6 that is the /64 prefix, which a single host usually gets.
pub fn address_key(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => {
            IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() & !u128::from(u64::MAX)))
        }
        address @ IpAddr::V4(_) => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Metrics;

    fn throttle(per_name: u64, per_address: u64) -> LoginThrottle {
        let limits = Limits {
            failed_logins_per_name: per_name,
            failed_logins_per_address: per_address,
            ..Limits::default()
        };
        LoginThrottle::new(&limits, Metrics::new().clients)
    }

    fn host(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    #[test]
    fn username_limit_applies_across_addresses_and_refills() {
        let throttle = throttle(3, 1_000);
        let start = Instant::now();
        for last in 1..=3 {
            throttle.attempt_at(Some(anonymous("ann")), Some(host(last)), start).unwrap().failed();
        }
        let error = throttle.attempt_at(Some(anonymous("Ann")), Some(host(4)), start).unwrap_err();
        assert_eq!(error.code, "too_fast");
        assert_eq!(error.retry_after, Some(Duration::from_secs(20)));
        drop(throttle.attempt_at(Some(anonymous("bob")), Some(host(4)), start).unwrap());
        let later = start + Duration::from_secs(20);
        throttle.attempt_at(Some(anonymous("ann")), Some(host(4)), later).unwrap().failed();
        throttle.attempt_at(Some(anonymous("ann")), Some(host(4)), later).unwrap_err();
    }

    #[test]
    fn address_limit_applies_across_usernames() {
        let throttle = throttle(1_000, 2);
        let start = Instant::now();
        for name in ["ann", "bob"] {
            throttle.attempt_at(Some(anonymous(name)), Some(host(1)), start).unwrap().failed();
        }
        throttle.attempt_at(Some(anonymous("carl")), Some(host(1)), start).unwrap_err();
        drop(throttle.attempt_at(Some(anonymous("carl")), Some(host(2)), start).unwrap());
    }

    #[test]
    fn anonymous_failures_do_not_limit_a_signed_in_user() {
        let throttle = throttle(1, 1_000);
        for name in ["ann", "ann again", "Ann"] {
            throttle.attempt(name, host(1)).map(Attempt::failed).ok();
        }
        throttle.attempt("ann", host(2)).unwrap_err();
        throttle.reauthentication("ann").unwrap().failed();
        throttle.reauthentication("ann").unwrap_err();
    }

    #[test]
    fn successful_logins_cost_nothing() {
        let throttle = throttle(1, 1);
        let start = Instant::now();
        for _ in 0..100 {
            drop(throttle.attempt_at(Some(anonymous("ann")), Some(host(1)), start).unwrap());
        }
        throttle.attempt_at(Some(anonymous("ann")), Some(host(1)), start).unwrap().failed();
        throttle.attempt_at(Some(anonymous("ann")), Some(host(1)), start).unwrap_err();
    }

    #[test]
    fn attempts_in_progress_count_until_they_end() {
        let throttle = throttle(1, 1);
        let start = Instant::now();
        let in_progress =
            throttle.attempt_at(Some(anonymous("ann")), Some(host(1)), start).unwrap();
        throttle.attempt_at(Some(anonymous("ann")), Some(host(2)), start).unwrap_err();
        drop(in_progress);
        drop(throttle.attempt_at(Some(anonymous("ann")), Some(host(2)), start).unwrap());
    }

    #[test]
    fn one_client_cannot_fill_the_password_queue() {
        let throttle = throttle(0, 0);
        let mut logins: Vec<_> = (0..33).map(|_| throttle.registration(host(1)).unwrap()).collect();
        assert_eq!(throttle.attempt("ann", host(1)).unwrap_err().code, "too_fast");
        let _checks: Vec<_> = (0..17).map(|_| throttle.reauthentication("ann").unwrap()).collect();
        assert_eq!(throttle.reauthentication("ann").unwrap_err().code, "too_fast");
        drop(throttle.attempt("bob", host(2)).unwrap());
        drop(throttle.reauthentication("bob").unwrap());
        logins.pop();
        drop(throttle.attempt("ann", host(1)).unwrap());
    }

    #[test]
    fn zero_disables_the_login_limit() {
        let throttle = throttle(0, 0);
        let start = Instant::now();
        for _ in 0..1_000 {
            throttle.attempt_at(Some(anonymous("ann")), Some(host(1)), start).unwrap().failed();
        }
    }

    #[test]
    fn eviction_keeps_the_most_throttled_usernames() {
        let throttle = throttle(2, 0);
        let start = Instant::now();
        for _ in 0..2 {
            throttle.attempt_at(Some(anonymous("ann")), Some(host(1)), start).unwrap().failed();
        }
        for number in 0..KEYS_MAX + 10 {
            throttle
                .attempt_at(Some(anonymous(&number.to_string())), Some(host(1)), start)
                .unwrap()
                .failed();
        }
        assert_eq!(throttle.names.full_at.lock().unwrap().len(), KEYS_MAX);
        throttle.attempt_at(Some(anonymous("ann")), Some(host(1)), start).unwrap_err();
    }

    #[test]
    fn ipv6_addresses_are_grouped_by_prefix() {
        let parse = |text: &str| address_key(text.parse().unwrap());
        assert_eq!(parse("2001:db8::1"), parse("2001:db8::ffff"));
        assert_ne!(parse("2001:db8::1"), parse("2001:db8:0:1::1"));
        assert_eq!(parse("::ffff:10.0.0.1"), parse("10.0.0.1"));
        assert_ne!(parse("10.0.0.1"), parse("10.0.0.2"));
    }
}
