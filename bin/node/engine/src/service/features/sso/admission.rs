//! Limits on single sign-on requests, which are anonymous and may wait for the provider.
//!
//! They are separate from the limits on password logins, so a provider that hangs never blocks those.

use std::{net::IpAddr, time::Instant};

use tokio::sync::OwnedSemaphorePermit;

use crate::{
    config::Limits,
    metrics::Clients,
    service::{
        ServiceError,
        admission::{
            concurrency::{ConcurrencyLimit, KeyPermit, PerKeyLimit},
            login_throttle::{Attempt, LoginThrottle, address_key},
            rate_limit::FixedWindows,
        },
    },
};

/// Maximum requests per second from one address.
const REQUESTS_PER_ADDRESS_PER_S_MAX: u64 = 50;
/// Maximum requests that wait for the provider.
const WAITING_MAX: usize = 128;
/// Maximum requests from one address that wait for the provider.
const WAITING_PER_ADDRESS_MAX: usize = 8;

#[derive(Debug)]
pub(super) struct Admission {
    rate: FixedWindows<IpAddr>,
    failures: LoginThrottle,
    waiting: ConcurrencyLimit,
    waiting_per_address: PerKeyLimit<IpAddr>,
}

impl Admission {
    pub(super) fn new(limits: &Limits, metrics: Clients) -> Self {
        Self {
            rate: FixedWindows::per_second(REQUESTS_PER_ADDRESS_PER_S_MAX),
            failures: LoginThrottle::new(limits, metrics),
            waiting: ConcurrencyLimit::new(WAITING_MAX),
            waiting_per_address: PerKeyLimit::new(WAITING_PER_ADDRESS_MAX),
        }
    }

    /// Admits a request. If it is reported as failed, it counts toward `limits.failed_logins_per_address`.
    pub(super) fn admit(&self, from: IpAddr) -> Result<Attempt, ServiceError> {
        self.count(from)?;
        self.failures.registration(from)
    }

    /// Admits a request with a password. Its failure also counts toward `limits.failed_logins_per_name`.
    pub(super) fn admit_name(&self, name: &str, from: IpAddr) -> Result<Attempt, ServiceError> {
        self.count(from)?;
        self.failures.attempt(name, from)
    }

    fn count(&self, from: IpAddr) -> Result<(), ServiceError> {
        let counted = self.rate.take(address_key(from), Instant::now());
        counted
            .map_err(|_wait| ServiceError::too_fast("too many sign-in requests from this address"))
    }

    /// Takes the permits for one call to the provider.
    pub(super) fn reserve_call(
        &self,
        from: IpAddr,
    ) -> Result<(KeyPermit<IpAddr>, OwnedSemaphorePermit), ServiceError> {
        let own = self.waiting_per_address.take(address_key(from)).ok_or_else(|| {
            ServiceError::too_fast("too many sign-ins from this address are in progress")
        })?;
        let shared = self.waiting.take().ok_or_else(|| {
            ServiceError::unavailable("busy", "too many sign-ins are waiting for the provider")
        })?;
        Ok((own, shared))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Metrics;

    fn admission() -> Admission {
        let limits = Limits { failed_logins_per_address: 2, ..Limits::default() };
        Admission::new(&limits, Metrics::new().clients)
    }

    fn host(number: usize) -> IpAddr {
        IpAddr::from([10, 0, 0, u8::try_from(number).unwrap()])
    }

    #[test]
    fn one_address_cannot_take_all_calls() {
        let admission = admission();
        let reserve = |number| admission.reserve_call(host(number));
        let mut held: Vec<_> = (0..WAITING_PER_ADDRESS_MAX).map(|_| reserve(0).unwrap()).collect();
        assert_eq!(reserve(0).unwrap_err().code, "too_fast");
        held.extend((WAITING_PER_ADDRESS_MAX..WAITING_MAX).map(|number| reserve(number).unwrap()));
        assert_eq!(reserve(1).unwrap_err().code, "busy");
        held.pop();
        drop(reserve(1).unwrap());
    }

    #[test]
    fn requests_and_failures_are_limited_per_address() {
        let admission = admission();
        let admitted = (0..10_000).take_while(|_| admission.admit(host(1)).is_ok()).count();
        assert!((REQUESTS_PER_ADDRESS_PER_S_MAX..10_000).contains(&(admitted as u64)));
        for _ in 0..2 {
            admission.admit(host(2)).unwrap().failed();
        }
        assert_eq!(admission.admit(host(2)).unwrap_err().code, "too_fast");
        drop(admission.admit(host(3)).unwrap());
    }
}
