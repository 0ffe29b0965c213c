//! The addresses of the other nodes' client ports.
//!
//! A lookup can take longer than a client waits: glibc gives a silent name server 5 s. So lookups run in the background
//! without a time limit, and connections use the last addresses that were found.

use std::{
    collections::BTreeMap,
    io,
    net::IpAddr,
    sync::{Arc, Mutex, PoisonError},
};

use election::NodeId;
use engine::service::PeerEndpoint;
use futures_util::{FutureExt as _, future::BoxFuture};
use tokio::{net::lookup_host, sync::watch};

/// Looks up a host name.
type Resolve = fn(String) -> BoxFuture<'static, io::Result<Vec<IpAddr>>>;

/// Remembers one name for each node, so its size follows the cluster's.
pub(super) struct Resolver {
    resolve: Resolve,
    names: Mutex<BTreeMap<NodeId, Arc<Name>>>,
}

struct Name {
    host: String,
    lookup: watch::Sender<Lookup>,
}

#[derive(Default)]
struct Lookup {
    is_running: bool,
    /// The result of the last lookup that succeeded.
    found: Vec<IpAddr>,
}

impl Resolver {
    pub(super) fn system() -> Self {
        Self::with(|host| {
            async move { Ok(lookup_host((host, 0)).await?.map(|address| address.ip()).collect()) }
                .boxed()
        })
    }

    fn with(resolve: Resolve) -> Self {
        Self { resolve, names: Mutex::default() }
    }

    /// Returns the last known addresses at once, and refreshes them in the background. Without any, waits for that
    /// lookup, and returns none if it fails. Cancelling this does not cancel the lookup.
    pub(super) async fn addresses(&self, peer: &PeerEndpoint) -> Vec<IpAddr> {
        let name = self.name(peer).0;
        self.refresh(&name);
        let mut lookup = name.lookup.subscribe();
        let done = lookup.wait_for(|it| !it.found.is_empty() || !it.is_running).await;
        done.map(|it| it.found.clone()).unwrap_or_default()
    }

    /// Looks up the names that are new, so that their addresses are known before the name server can fail.
    pub(super) fn set_peers(&self, peers: &[PeerEndpoint]) {
        let mut names = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        names.retain(|node, _| peers.iter().any(|peer| peer.node == *node));
        drop(names);
        for (name, _) in peers.iter().map(|peer| self.name(peer)).filter(|(_, is_new)| *is_new) {
            self.refresh(&name);
        }
    }

    /// Returns the peer's name, and whether it is new.
    fn name(&self, peer: &PeerEndpoint) -> (Arc<Name>, bool) {
        let host = &peer.url.at.host;
        let mut names = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(name) = names.get(&peer.node).filter(|name| name.host == *host) {
            return (Arc::clone(name), false);
        }
        let name = Arc::new(Name { host: host.clone(), lookup: watch::Sender::default() });
        names.insert(peer.node, Arc::clone(&name));
        (name, true)
    }

    /// Starts a lookup, unless one is running.
    fn refresh(&self, name: &Arc<Name>) {
        if !name.lookup.send_if_modified(|it| !std::mem::replace(&mut it.is_running, true)) {
            return;
        }
        let (name, lookup) = (Arc::clone(name), (self.resolve)(name.host.clone()));
        tokio::spawn(async move {
            let found = lookup.await.unwrap_or_default();
            name.lookup.send_modify(|it| {
                it.is_running = false;
                if !found.is_empty() {
                    it.found = found;
                }
            });
        });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU8, Ordering};

    use super::*;

    #[tokio::test]
    async fn only_the_first_lookup_is_awaited_and_a_failed_one_changes_nothing() {
        static LOOKUPS: AtomicU8 = AtomicU8::new(0);
        let resolver = Resolver::with(|_| {
            let number = LOOKUPS.fetch_add(1, Ordering::Relaxed);
            let result = if number == 1 {
                Err(io::ErrorKind::TimedOut.into())
            } else {
                Ok(vec![[10, 0, 0, number].into()])
            };
            tokio::task::yield_now().map(|()| result).boxed()
        });
        let peer = PeerEndpoint { node: NodeId(2), url: "https://chat2.test".parse().unwrap() };
        assert_eq!(resolver.addresses(&peer).await, [IpAddr::from([10, 0, 0, 0])]);
        for expected in [0, 0, 2] {
            for _ in 0..3 {
                let at_once = resolver.addresses(&peer).now_or_never().unwrap();
                assert_eq!(at_once, [IpAddr::from([10, 0, 0, expected])]);
            }
            resolver.name(&peer).0.lookup.subscribe().wait_for(|it| !it.is_running).await.unwrap();
        }
        resolver.set_peers(&[]);
        assert!(resolver.names.lock().unwrap().is_empty());
    }
}
