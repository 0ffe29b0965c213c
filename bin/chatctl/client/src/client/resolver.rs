//! Happy Eyeballs (RFC 8305): staggered parallel connection attempts to a host's addresses.
//!
//! An unresponsive address causes only a short delay, for both HTTP and WebSockets. The address that connected is
//! remembered, and used until an attempt through it fails.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, SocketAddr},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use tokio::{
    net::{TcpStream, lookup_host},
    time::timeout,
};

use super::{CONNECT_TIMEOUT, endpoint::Endpoints};

/// Delay before the next address is tried.
const HEAD_START: Duration = Duration::from_millis(250);
/// Maximum number of addresses tried per host.
const ADDRESSES_MAX: usize = 16;

/// DNS resolver that remembers which address of each host works.
#[derive(Clone, Debug)]
pub(crate) struct Resolver {
    /// The port to probe on each host.
    ports: BTreeMap<String, u16>,
    /// There are at most as many hosts as endpoints.
    hosts: Arc<Mutex<BTreeMap<String, Host>>>,
    /// Static addresses that bypass DNS.
    static_hosts: BTreeMap<String, Vec<IpAddr>>,
}

/// The addresses of one host in the order in which they are tried.
#[derive(Clone, Debug, Default)]
struct Host {
    order: Vec<IpAddr>,
    /// Whether the first one has connected, and has not failed since.
    is_working: bool,
}

impl Host {
    fn rotate(&mut self) {
        if std::mem::take(&mut self.is_working) {
            self.order.rotate_left(1);
        }
    }
}

impl Resolver {
    pub(crate) fn of(endpoints: &Endpoints, static_hosts: BTreeMap<String, Vec<IpAddr>>) -> Self {
        let ports = endpoints.order().map(|at| endpoints.get(at));
        Self {
            ports: ports.map(|one| (one.host().to_owned(), one.port())).collect(),
            hosts: Arc::default(),
            static_hosts,
        }
    }

    /// Resolves a host to its addresses, in connection order.
    pub(crate) async fn look_up(&self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        let found: Vec<SocketAddr> = match self.static_hosts.get(host) {
            Some(working_address) => {
                working_address.iter().map(|address| (*address, port).into()).collect()
            }
            None => lookup_host((host, port)).await?.collect(),
        };
        if found.is_empty() {
            return Err(io::Error::other("the host name has no address"));
        }
        let mut ordered = interleave(&found);
        // DNS servers shuffle their records, which must not undo a rotation.
        if let Some(Host { order, .. }) = self.hosts().get(host) {
            ordered.sort_by_key(|address| {
                order.iter().position(|ip| *ip == address.ip()).unwrap_or(usize::MAX)
            });
        }
        Ok(ordered)
    }

    /// Connects to the first address that accepts.
    pub(crate) async fn connect(&self, host: &str, port: u16) -> io::Result<TcpStream> {
        let tcp = self.race(host, &self.look_up(host, port).await?).await?;
        tcp.set_nodelay(true)?;
        Ok(tcp)
    }

    /// Resolves a host to working addresses for the HTTP client, which opens its own connections.
    async fn for_http(self, host: String) -> io::Result<Vec<SocketAddr>> {
        let port = self.ports.get(&host).copied().unwrap_or(443);
        let addresses = self.look_up(&host, port).await?;
        if addresses.len() == 1 || self.hosts().get(&host).is_some_and(|host| host.is_working) {
            return Ok(addresses);
        }
        Ok(vec![self.race(&host, &addresses).await?.peer_addr()?])
    }

    /// Connects, and moves the address that accepted to the front.
    async fn race(&self, host: &str, addresses: &[SocketAddr]) -> io::Result<TcpStream> {
        let tcp = connect(addresses).await?;
        let winner = tcp.peer_addr()?;
        let mut order: Vec<_> = addresses.iter().map(SocketAddr::ip).collect();
        order.rotate_left(addresses.iter().position(|address| *address == winner).unwrap_or(0));
        self.hosts().insert(host.to_owned(), Host { order, is_working: true });
        Ok(tcp)
    }

    /// Moves the address in use to the back. Returns the number of known addresses.
    pub(crate) fn rotate(&self, host: &str) -> usize {
        self.hosts().get_mut(host).map_or(1, |host| {
            host.rotate();
            host.order.len()
        })
    }

    /// Returns an independent resolver that starts with the next address of every host.
    pub(crate) fn rotated(&self) -> Self {
        let mut hosts = self.hosts().clone();
        hosts.values_mut().for_each(Host::rotate);
        Self { hosts: Arc::new(Mutex::new(hosts)), ..self.clone() }
    }

    fn hosts(&self) -> MutexGuard<'_, BTreeMap<String, Host>> {
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let found = self.clone().for_http(name.as_str().to_owned());
        Box::pin(async move {
            let addresses: Addrs = Box::new(found.await?.into_iter());
            Ok(addresses)
        })
    }
}

/// Interleaves IPv4 and IPv6 addresses, starting with the family of the first and keeping the order within each
/// family.
fn interleave(found: &[SocketAddr]) -> Vec<SocketAddr> {
    let is_first = |address: &&SocketAddr| address.is_ipv6() == found[0].is_ipv6();
    let mut others = found.iter().filter(|address| !is_first(address));
    let mut ordered = Vec::new();
    for address in found.iter().filter(is_first) {
        ordered.push(*address);
        ordered.extend(others.next());
    }
    ordered.extend(others);
    ordered.truncate(ADDRESSES_MAX);
    ordered
}

/// Connects to the first address that accepts. Each attempt starts when the previous one has failed or had its head
/// start, and gets the full connect timeout.
pub(crate) async fn connect(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut waiting = addresses.iter().copied();
    let mut attempts = FuturesUnordered::new();
    let mut reason = io::Error::other("no address to connect to");
    loop {
        if let Some(address) = waiting.next() {
            attempts.push(timeout(CONNECT_TIMEOUT, TcpStream::connect(address)));
        }
        let delay = if waiting.len() == 0 { Duration::MAX } else { HEAD_START };
        match timeout(delay, attempts.next()).await {
            Ok(Some(Ok(Ok(tcp)))) => return Ok(tcp),
            Ok(Some(Ok(Err(error)))) => reason = error,
            Ok(Some(Err(_elapsed))) => {
                reason = io::Error::other(format!("no response within {CONNECT_TIMEOUT:?}"));
            }
            Ok(None) => return Err(reason),
            Err(_elapsed) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_families_are_interleaved() {
        let all = |addresses: &[&str]| -> Vec<SocketAddr> {
            addresses.iter().map(|address| address.parse().unwrap()).collect()
        };
        let found = all(&["[::1]:1", "[::2]:1", "[::3]:1", "1.1.1.1:1"]);
        assert_eq!(interleave(&found), all(&["[::1]:1", "1.1.1.1:1", "[::2]:1", "[::3]:1"]));
        let found = all(&["1.1.1.1:1", "[::1]:1", "[::2]:1"]);
        assert_eq!(interleave(&found), all(&["1.1.1.1:1", "[::1]:1", "[::2]:1"]));
    }
}
