//! The limits on test notifications, which a member can cause at will.

use std::time::{Duration, Instant};

use chat::AccountId;
use tokio::sync::OwnedSemaphorePermit;

use crate::service::{
    ServiceError,
    admission::{
        concurrency::{ConcurrencyLimit, KeyPermit, PerKeyLimit},
        rate_limit::FixedWindows,
    },
};

/// Concurrent test notifications per node.
pub(super) const RUNNING_MAX: usize = 16;
/// Concurrent test notifications per account and node.
const RUNNING_PER_ACCOUNT_MAX: usize = 2;
/// Test notifications per account, node and [`WINDOW`].
const PER_WINDOW_MAX: u64 = 10;
const WINDOW: Duration = Duration::from_mins(1);

/// A fixed-window rate limiter with concurrency limits.
#[derive(Debug)]
pub(super) struct TestLimit {
    running: ConcurrencyLimit,
    by_account: PerKeyLimit<AccountId>,
    rate: FixedWindows<AccountId>,
}

type Permit = (KeyPermit<AccountId>, OwnedSemaphorePermit);

impl Default for TestLimit {
    fn default() -> Self {
        Self {
            running: ConcurrencyLimit::new(RUNNING_MAX),
            by_account: PerKeyLimit::new(RUNNING_PER_ACCOUNT_MAX),
            rate: FixedWindows::new(PER_WINDOW_MAX, WINDOW),
        }
    }
}

impl TestLimit {
    pub(super) fn admit(&self, account: AccountId) -> Result<Permit, ServiceError> {
        self.admit_at(account, Instant::now())
    }

    fn admit_at(&self, account: AccountId, now: Instant) -> Result<Permit, ServiceError> {
        let permit =
            self.by_account.take(account).and_then(|own| Some((own, self.running.take()?)));
        let permit = permit
            .ok_or_else(|| ServiceError::too_fast("too many test notifications are being sent"))?;
        if let Err(wait) = self.rate.take(account, now) {
            let message = format!(
                "rate limit exceeded: at most {PER_WINDOW_MAX} test notifications per minute"
            );
            return Err(ServiceError {
                retry_after: Some(wait),
                ..ServiceError::too_fast(message)
            });
        }
        Ok(permit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_account_has_its_own_window() {
        let (limit, now) = (TestLimit::default(), Instant::now());
        for _ in 0..PER_WINDOW_MAX {
            drop(limit.admit_at(AccountId(1), now).unwrap());
        }
        assert_eq!(limit.admit_at(AccountId(1), now).unwrap_err().retry_after, Some(WINDOW));
        drop(limit.admit_at(AccountId(2), now).unwrap());
        drop(limit.admit_at(AccountId(1), now + WINDOW).unwrap());
    }

    #[test]
    fn one_account_cannot_take_all_permits() {
        let limit = TestLimit::default();
        let own: Vec<_> = (0..9).filter_map(|_| limit.admit(AccountId(1)).ok()).collect();
        let others: Vec<_> = (2..99).filter_map(|id| limit.admit(AccountId(id)).ok()).collect();
        assert_eq!((own.len(), own.len() + others.len()), (RUNNING_PER_ACCOUNT_MAX, RUNNING_MAX));
    }
}
