//! Per-account shares of a node's resources, so that one member cannot exhaust what the team shares.
//!
//! Each share is a fraction of the node's limit and grows with it. Requests without a session are charged to the
//! client's address. Together, an account and an address get less than the whole.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex, PoisonError, Weak},
};

use chat::{AccountId, TokenHash};
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard, OwnedSemaphorePermit, Semaphore};

use super::{
    concurrency::{KeyPermit, PerKeyLimit},
    login_throttle::address_key,
};
use crate::{
    config::{Limits, size},
    service::{Caller, Kind, Service, ServiceError},
};

/// Parallel searches of one account: half of the node's queue.
pub const SEARCHES_PER_ACCOUNT_MAX: usize = crate::service::features::search::WAITING_MAX / 2;
/// Parallel downloads of one account: all streams of one HTTP/2 connection. Each buffers about 240 KiB.
pub const DOWNLOADS_PER_ACCOUNT_MAX: usize = 256;

/// The usage of every account.
#[derive(Debug)]
pub(crate) struct AccountShares {
    accounts: InFlightLimit<AccountId>,
    addresses: InFlightLimit<IpAddr>,
    websockets: PerKeyLimit<AccountId>,
    searches: PerKeyLimit<AccountId>,
    downloads: PerKeyLimit<AccountId>,
}

/// Limits the number and size of each key's in-flight requests.
#[derive(Debug)]
pub(crate) struct InFlightLimit<K: Ord> {
    requests: PerKeyLimit<K>,
    bytes: PerKeyLimit<K>,
}

/// A request's charge against its client's share. Dropping it releases the charge.
#[derive(Debug)]
pub enum InFlight {
    /// A request of a signed-in user.
    Account {
        /// The user's account.
        account: AccountId,
        /// The permits for the request and its bytes.
        _held: [KeyPermit<AccountId>; 2],
    },
    /// An anonymous request.
    Address {
        /// The permits for the request and its bytes.
        _held: [KeyPermit<IpAddr>; 2],
    },
}

impl InFlight {
    /// The account whose share of the text pool the request uses. Anonymous requests share one that does not exist.
    #[must_use]
    pub const fn account(&self) -> AccountId {
        match self {
            Self::Account { account, .. } => *account,
            Self::Address { .. } => AccountId(0),
        }
    }
}

impl AccountShares {
    pub(crate) fn new(limits: &Limits) -> Self {
        let (queue, bytes) = (size(limits.queued_requests), size(limits.in_flight_bytes));
        // A single WebSocket can always fill its pipeline, however short the queue is.
        let pipeline = size(limits.sends_in_flight);
        Self {
            accounts: InFlightLimit::new((queue / 2).max(pipeline), bytes / 2),
            addresses: InFlightLimit::new((queue / 4).max(pipeline / 2), bytes / 4),
            websockets: PerKeyLimit::new(size(limits.websockets).div_ceil(3)),
            searches: PerKeyLimit::new(SEARCHES_PER_ACCOUNT_MAX),
            downloads: PerKeyLimit::new(DOWNLOADS_PER_ACCOUNT_MAX),
        }
    }
}

impl<K: Ord + Copy> InFlightLimit<K> {
    pub(crate) fn new(requests: usize, bytes: usize) -> Self {
        Self { requests: PerKeyLimit::new(requests), bytes: PerKeyLimit::new(bytes) }
    }

    pub(crate) fn take(
        &self,
        key: K,
        bytes: usize,
        client: &str,
    ) -> Result<[KeyPermit<K>; 2], ServiceError> {
        let request = self.requests.take(key).ok_or_else(|| {
            exceeded(client, &format!("{} unanswered requests", self.requests.limit()))
        })?;
        let bytes = self.bytes.take_many(key, bytes).ok_or_else(|| {
            let kib = self.bytes.limit() / 1024;
            exceeded(client, &format!("{kib} KiB of unanswered requests"))
        })?;
        Ok([request, bytes])
    }
}

impl Service {
    /// Charges a request of `bytes` to the account of its token. Without a token that this node knows, the request
    /// is charged to its address.
    pub fn charge_request(
        &self,
        token: Option<TokenHash>,
        from: IpAddr,
        bytes: usize,
    ) -> Result<InFlight, ServiceError> {
        let now_us = self.clock_us();
        let caller = token.and_then(|token| Caller::find(&self.inner.fold.state(), &token, now_us));
        if let Some(Caller { account, .. }) = caller {
            return self.charge_account(account, bytes);
        }
        let addresses = &self.shared.shares.addresses;
        let held = addresses.take(address_key(from), bytes, "an address without a session")?;
        Ok(InFlight::Address { _held: held })
    }

    /// Charges a request of `bytes` to an account.
    pub fn charge_account(
        &self,
        account: AccountId,
        bytes: usize,
    ) -> Result<InFlight, ServiceError> {
        let held = self.shared.shares.accounts.take(account, bytes, ACCOUNT)?;
        Ok(InFlight::Account { account, _held: held })
    }

    /// Takes one of the caller's WebSocket slots, until the permit is dropped.
    pub fn websocket_slot(&self, caller: Caller) -> Result<KeyPermit<AccountId>, ServiceError> {
        slot(&self.shared.shares.websockets, caller, "open WebSockets")
    }

    pub(crate) fn search_slot(&self, caller: Caller) -> Result<KeyPermit<AccountId>, ServiceError> {
        slot(&self.shared.shares.searches, caller, "parallel searches")
    }

    pub(crate) fn download_slot(
        &self,
        caller: Caller,
    ) -> Result<KeyPermit<AccountId>, ServiceError> {
        slot(&self.shared.shares.downloads, caller, "parallel downloads")
    }
}

pub(super) const ACCOUNT: &str = "an account";

fn slot(
    shares: &PerKeyLimit<AccountId>,
    caller: Caller,
    resource: &str,
) -> Result<KeyPermit<AccountId>, ServiceError> {
    let share = shares.take(caller.account);
    share.ok_or_else(|| exceeded(ACCOUNT, &format!("{} {resource}", shares.limit())))
}

pub(super) fn exceeded(client: &str, limit: &str) -> ServiceError {
    ServiceError::new(
        Kind::TooFast,
        "share_exceeded",
        format!("{client} may have at most {limit} on this node"),
        "wait until some have finished, or close some, then retry",
    )
}

/// A lock that accounts take in round-robin order: each account has at most one waiter in the shared queue, however
/// many requests it has.
#[derive(Debug)]
pub(crate) struct FairLock {
    shared: Arc<Semaphore>,
    accounts: Mutex<BTreeMap<AccountId, Weak<AsyncMutex<()>>>>,
}

/// Holds a [`FairLock`] until it is dropped.
#[derive(Debug)]
pub(crate) struct FairGuard {
    _shared: OwnedSemaphorePermit,
    _account: OwnedMutexGuard<()>,
}

impl Default for FairLock {
    fn default() -> Self {
        Self::for_holders(1)
    }
}

impl FairLock {
    /// Creates a lock that this many accounts can hold at once.
    pub(crate) fn for_holders(count: usize) -> Self {
        Self { shared: Arc::new(Semaphore::new(count)), accounts: Mutex::default() }
    }

    pub(crate) async fn lock(&self, account: AccountId) -> FairGuard {
        let own = self.queue_of(account).lock_owned().await;
        let shared = Arc::clone(&self.shared).acquire_owned().await;
        FairGuard { _shared: shared.expect("the semaphore is never closed"), _account: own }
    }

    fn queue_of(&self, account: AccountId) -> Arc<AsyncMutex<()>> {
        let mut accounts = self.accounts.lock().unwrap_or_else(PoisonError::into_inner);
        accounts.retain(|_, queue| queue.strong_count() > 0);
        let queue = accounts.get(&account).and_then(Weak::upgrade).unwrap_or_default();
        accounts.insert(account, Arc::downgrade(&queue));
        queue
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn one_account_takes_only_one_of_several_turns() {
        let lock = FairLock::for_holders(2);
        let guards =
            [1, 1, 2, 3].map(|id| futures_util::FutureExt::now_or_never(lock.lock(AccountId(id))));
        assert_eq!(guards.each_ref().map(Option::is_some), [true, false, true, false]);
    }

    #[test]
    fn another_account_goes_before_the_backlog_of_the_first() {
        let lock = FairLock::default();
        let held = lock.lock(AccountId(1)).now_or_never().unwrap();
        let (mut backlog, mut other) =
            (pin!(lock.lock(AccountId(1))), pin!(lock.lock(AccountId(2))));
        assert!(backlog.as_mut().now_or_never().is_none());
        assert!(other.as_mut().now_or_never().is_none());
        drop(held);
        assert!(backlog.as_mut().now_or_never().is_none());
        drop(other.now_or_never().unwrap());
        drop(backlog.now_or_never().unwrap());
        drop(lock.lock(AccountId(3)).now_or_never().unwrap());
        assert_eq!(lock.accounts.lock().unwrap().len(), 1, "idle accounts are forgotten");
    }

    #[test]
    fn the_default_shares_are_the_documented_ones() {
        let shares = AccountShares::new(&Limits::DEFAULT);
        assert_eq!(
            (shares.accounts.requests.limit(), shares.accounts.bytes.limit()),
            (2_048, 32 << 20)
        );
        assert_eq!(
            (shares.addresses.requests.limit(), shares.addresses.bytes.limit()),
            (1_024, 16 << 20)
        );
        assert_eq!((shares.websockets.limit(), shares.searches.limit()), (5_462, 32));
    }

    #[test]
    fn a_single_request_may_be_larger_than_the_share() {
        let limit = InFlightLimit::new(10, 100);
        let held = limit.take(1, 101, ACCOUNT).unwrap();
        assert_eq!(limit.take(1, 1, ACCOUNT).unwrap_err().code, "share_exceeded");
        drop(held);
        let _held = (limit.take(1, 60, ACCOUNT).unwrap(), limit.take(1, 40, ACCOUNT).unwrap());
        limit.take(1, 1, ACCOUNT).unwrap_err();
    }
}
