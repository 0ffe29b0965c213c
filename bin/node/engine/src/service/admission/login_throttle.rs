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
    net::{IpAddr, Ipv6Addr},
    sync::Arc,
    time::{Duration, Instant},
};

use chat::TokenHash;

use super::{
    concurrency::{KeyPermit, PerKeyLimit},
    rate_limit::TokenBuckets,
};
use crate::{
    config::{Limits, size},
    genesis::token_hash,
    metrics::Clients,
    service::ServiceError,
};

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

impl LoginThrottle {
    pub(crate) fn new(limits: &Limits, metrics: Clients) -> Self {
        let hashes = size(limits.password_hashes + limits.password_queue);
        Self {
            address_slots: PerKeyLimit::new(hashes.div_ceil(2)),
            account_slots: PerKeyLimit::new(hashes.div_ceil(4)),
            names: Arc::new(TokenBuckets::new(limits.failed_logins_per_name, WINDOW)),
            addresses: Arc::new(TokenBuckets::new(limits.failed_logins_per_address, WINDOW)),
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
    use crate::{metrics::Metrics, service::admission::rate_limit::BUCKETS_MAX};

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
        for number in 0..BUCKETS_MAX + 10 {
            throttle
                .attempt_at(Some(anonymous(&number.to_string())), Some(host(1)), start)
                .unwrap()
                .failed();
        }
        assert_eq!(throttle.names.len(), BUCKETS_MAX);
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
