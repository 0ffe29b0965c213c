//! The limit on connections from one address, `limits.connections_per_address`.
//!
//! A connection counts against its address until it presents a valid token, and from then on against its account. An
//! office behind NAT can therefore fill the node with signed-in users, while anonymous clients cannot. An account has
//! only a few such places. Its further connections keep counting against their address, so one member cannot fill the
//! node either. Where registration is open, somebody who registers hundreds of accounts can.

use std::{
    net::IpAddr,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll},
};

use axum::http::Request;
use chat::AccountId;
use engine::{
    config::{Limits, size},
    service::{
        concurrency::{KeyPermit, PerKeyLimit},
        login_throttle::address_key,
    },
};
use tower_service::Service;

use super::{
    forwarded::TrustedProxies, limits::EXEMPT_CONNECTIONS_PER_ACCOUNT, linger::Linger,
    tunnel::TunneledClient,
};

/// The open connections of every address and account.
#[derive(Clone, Debug)]
pub(crate) struct AddressLimit {
    addresses: PerKeyLimit<IpAddr>,
    accounts: PerKeyLimit<AccountId>,
    proxies: TrustedProxies,
}

/// A connection's place in the [`AddressLimit`], which is released when the last clone is dropped. The default is that
/// of a trusted proxy, which is not limited because it carries the requests of many clients.
#[derive(Clone, Debug, Default)]
pub(crate) struct AddressPermit(Option<Arc<Mutex<Charge>>>);

#[derive(Debug)]
enum Charge {
    Address { _permit: KeyPermit<IpAddr>, accounts: PerKeyLimit<AccountId> },
    Account { _permit: KeyPermit<AccountId> },
}

impl AddressLimit {
    pub(crate) fn new(limits: &Limits, proxies: TrustedProxies) -> Self {
        Self {
            addresses: PerKeyLimit::new(size(limits.connections_per_address)),
            accounts: PerKeyLimit::new(EXEMPT_CONNECTIONS_PER_ACCOUNT),
            proxies,
        }
    }

    /// Admits a connection, or returns `None` if its address is at the limit.
    pub(crate) fn take(&self, from: IpAddr) -> Option<AddressPermit> {
        if self.proxies.contains(from) {
            return Some(AddressPermit::default());
        }
        let permit = self.addresses.take(address_key(from))?;
        let charge = Charge::Address { _permit: permit, accounts: self.accounts.clone() };
        Some(AddressPermit(Some(Arc::new(Mutex::new(charge)))))
    }
}

impl AddressPermit {
    pub(crate) const fn is_proxy(&self) -> bool {
        self.0.is_none()
    }

    /// Charges the connection to another address: that of the client at the far end of a tunnel.
    pub(crate) fn replace(&self, other: Self) {
        if let (Some(charge), Some(other)) = (&self.0, other.0.and_then(Arc::into_inner)) {
            *charge.lock().unwrap_or_else(PoisonError::into_inner) =
                other.into_inner().unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Moves the connection from its address to the account that has authenticated on it, if that has a place left.
    pub(crate) fn transfer_to(&self, account: AccountId) {
        let Some(charge) = &self.0 else { return };
        let mut charge = charge.lock().unwrap_or_else(PoisonError::into_inner);
        if let Charge::Address { accounts, .. } = &*charge
            && let Some(permit) = accounts.take(account)
        {
            *charge = Charge::Account { _permit: permit };
        }
    }
}

/// A connection's service that adds the connection's permit and [`Linger`], and the client of a tunnel, to each request.
#[derive(Clone, Debug)]
pub(crate) struct WithPermit<S> {
    pub(crate) inner: S,
    pub(crate) permit: AddressPermit,
    pub(crate) linger: Linger,
    pub(crate) client: Option<TunneledClient>,
}

impl<S: Service<Request<B>>, B> Service<Request<B>> for WithPermit<S> {
    type Response = S::Response;
    type Error = S::Error;
    type Future = S::Future;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, mut request: Request<B>) -> S::Future {
        request.extensions_mut().insert(self.permit.clone());
        request.extensions_mut().insert(self.linger.clone());
        if let Some(client) = self.client {
            request.extensions_mut().insert(client);
        }
        self.inner.call(request)
    }
}

#[cfg(test)]
mod tests {
    use std::{iter, net::Ipv4Addr};

    use super::*;

    const OFFICE: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

    #[test]
    fn by_default_one_address_has_10_000_users_and_2_048_anonymous_connections() {
        let limits = Limits::DEFAULT;
        let limit = AddressLimit::new(&limits, TrustedProxies::default());
        let sign_in = |account| {
            let permit = limit.take(OFFICE).unwrap();
            permit.transfer_to(AccountId(account));
            permit
        };
        // A browser has a WebSocket and an HTTP connection.
        let users: Vec<_> = (0..10_000).flat_map(|user| [sign_in(user), sign_in(user)]).collect();
        let anonymous: Vec<_> = iter::from_fn(|| limit.take(OFFICE)).collect();
        assert_eq!(anonymous.len(), 2_048);
        assert!(users.len() + anonymous.len() < size(limits.connections));
        assert!(users.len() / 2 + anonymous.len() < size(limits.websockets));
    }

    #[test]
    fn an_account_has_a_limited_number_of_exempt_connections() {
        let limits = Limits { connections_per_address: 3, ..Limits::DEFAULT };
        let limit = AddressLimit::new(&limits, TrustedProxies::default());
        let sign_in = || limit.take(OFFICE).inspect(|permit| permit.transfer_to(AccountId(1)));
        for _after_all_have_closed in 0..2 {
            let held: Vec<_> = iter::from_fn(sign_in).collect();
            assert_eq!(held.len(), EXEMPT_CONNECTIONS_PER_ACCOUNT + 3);
        }
    }
}
