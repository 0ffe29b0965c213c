//! Dials a peer whenever there is no link to it.
//!
//! The address that worked last is dialled at once, and the name is resolved meanwhile, so a slow or failed DNS server
//! delays nothing. A stale address is harmless, because the certificate establishes the peer's identity.

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc, time::Duration};

use election::NodeId;
use quinn::{Connection, ConnectionError};
use ring::rand::{SecureRandom, SystemRandom};
use tokio::{
    net::lookup_host,
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use tracing::{debug, warn};

use super::{
    DialFailure, endpoint,
    error::LinkError,
    identity::server_name,
    link::{self, HANDSHAKE_TIMEOUT, Side},
    peer::{Node, Peer},
};

/// The backoff after the first failed dial. Each delay is jittered to between 50% and 100% of its value.
const BACKOFF_MIN: Duration = Duration::from_millis(50);
/// The maximum backoff. It must be shorter than a sole voter's startup wait (`core/disk_rollback.rs`).
const BACKOFF_MAX: Duration = Duration::from_millis(750);
/// The extra delay before the node with the higher id dials, so that usually only one side does.
const DIAL_DELAY: Duration = Duration::from_millis(30);
/// A link that lasted this long resets the backoff.
const STABLE_LINK: Duration = Duration::from_millis(1_000);
/// An address from which nothing arrives for this long is given up until the next attempt.
const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_millis(1_000);
/// The head start of each address of a name over the next one (RFC 8305).
const HEAD_START: Duration = Duration::from_millis(100);
/// The maximum number of addresses of one name that are dialled, for each address family.
const ADDRESSES_MAX: usize = 4;

/// Dials the peer whenever there is no link to it, until aborted.
pub(super) async fn keep_dialling(node: Arc<Node>, peer: Arc<Peer>) {
    let mut linked = peer.linked.subscribe();
    let mut backoff = Backoff::new(node.me.node > peer.node);
    let mut last_error = String::new();
    let mut lookup = Lookup::default();
    loop {
        let since = *linked.borrow_and_update();
        let waiting = Instant::now();
        if linked.wait_for(|linked| !linked).await.is_err() {
            return;
        }
        if since && waiting.elapsed() >= STABLE_LINK {
            backoff.reset();
        }
        sleep(backoff.next()).await;
        if *linked.borrow() {
            continue;
        }
        let dialled = Instant::now();
        match dial(&node, &peer, &mut lookup).await {
            Ok(()) => {
                last_error.clear();
                if dialled.elapsed() >= STABLE_LINK {
                    backoff.reset();
                }
            }
            // Both sides keep the other connection, so this is not a failure.
            Err(error) if error.is_duplicate() => {}
            Err(error) => {
                peer.set_failure(error.dial_failure());
                // Warn about a dead peer once, not on every attempt.
                let new = describe(&error);
                if new == last_error {
                    debug!(peer = %peer.node, error = new, "cannot connect");
                } else {
                    let addresses = peer.addresses().join(", ");
                    warn!(peer = %peer.node, addresses, error = new, "cannot connect; trying on");
                    last_error = new;
                }
            }
        }
    }
}

/// An error and its causes in one line.
fn describe(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(": ");
        text.push_str(&error.to_string());
        cause = error.source();
    }
    text
}

/// Exponential backoff with jitter.
struct Backoff {
    random: SystemRandom,
    dial_delay: Duration,
    next: Duration,
}

impl Backoff {
    fn new(has_dial_delay: bool) -> Self {
        let dial_delay = if has_dial_delay { DIAL_DELAY } else { Duration::ZERO };
        Self { random: SystemRandom::new(), dial_delay, next: Duration::ZERO }
    }

    /// Makes the next delay zero.
    fn reset(&mut self) {
        self.next = Duration::ZERO;
    }

    fn next(&mut self) -> Duration {
        let pause = self.next;
        self.next = (pause * 2).clamp(BACKOFF_MIN, BACKOFF_MAX);
        let mut random = [0; 4];
        // Without random bytes there is simply no jitter.
        if self.random.fill(&mut random).is_err() {
            random = [0; 4];
        }
        let share = f64::from(u32::from_le_bytes(random)) / f64::from(u32::MAX);
        self.dial_delay + pause.mul_f64(0.5 + share / 2.0)
    }
}

/// A peer's addresses from DNS. A lookup has no time limit, and may outlast several attempts to connect.
#[derive(Default)]
struct Lookup {
    running: JoinSet<(String, Result<Vec<SocketAddr>, LinkError>)>,
    /// The names whose lookup is running.
    pending: Vec<String>,
    found: BTreeMap<String, Vec<SocketAddr>>,
}

impl Lookup {
    /// Looks up each name on its own, so that one which no longer resolves does not delay another.
    fn start(&mut self, local: SocketAddr, names: &[String]) {
        self.found.retain(|name, _| names.contains(name));
        for name in names.iter().cloned() {
            if !self.pending.contains(&name) {
                self.pending.push(name.clone());
                self.running.spawn(async move { (name.clone(), resolve(local, name).await) });
            }
        }
    }

    async fn next(&mut self) -> Option<Result<(), LinkError>> {
        let (name, found) = self.running.join_next().await?.ok()?;
        self.pending.retain(|pending| *pending != name);
        Some(found.map(|found| drop(self.found.insert(name, found))))
    }
}

/// Dials a peer and serves the connection until it ends. An error means that no link came up.
async fn dial(node: &Arc<Node>, peer: &Peer, lookup: &mut Lookup) -> Result<(), LinkError> {
    let names = peer.addresses();
    if names.is_empty() {
        return Err(LinkError::NotMember(peer.node));
    }
    let connection = connect_any(node, peer, &names, lookup).await?;
    // The link runs in its own task, so that aborting the dialler does not drop the link's last event.
    let serving = tokio::spawn(link::serve(Arc::clone(node), connection, Side::Dialled));
    serving.await.unwrap_or(Ok(()))
}

/// Connects to the first address that responds.
async fn connect_any(
    node: &Arc<Node>,
    peer: &Peer,
    names: &[String],
    lookup: &mut Lookup,
) -> Result<Connection, LinkError> {
    let last_working = names.iter().find_map(|name| node.addresses.borrow().get(name).copied());
    lookup.start(node.local, names);
    let (mut dialled, mut attempts, mut failure) = (Vec::new(), JoinSet::new(), None::<LinkError>);
    loop {
        let found = names.iter().filter_map(|name| lookup.found.get(name)).flatten();
        for &remote in last_working.iter().chain(found) {
            if !dialled.contains(&remote) {
                dialled.push(remote);
                let delay = HEAD_START * u32::try_from(attempts.len()).unwrap_or(0);
                attempts.spawn(connect(Arc::clone(node), peer.node, remote, delay));
            }
        }
        if let Some(error) = failure.take_if(|_| attempts.is_empty()) {
            return Err(error);
        }
        if dialled.is_empty() {
            peer.set_failure(Some(DialFailure::Dns));
        }
        let error = tokio::select! {
            Some(found) = lookup.next() => match found {
                Ok(()) => {
                    if dialled.is_empty() {
                        peer.set_failure(None);
                    }
                    continue;
                }
                Err(error) => error,
            },
            Some(Ok(attempt)) = attempts.join_next() => match attempt {
                Ok(connection) => return Ok(connection),
                Err(error) => error,
            },
            // The runtime is shutting down.
            else => return Err(LinkError::NoDriver),
        };
        // A timeout says the least about the cause.
        failure = failure.filter(|known| known.dial_failure().is_some()).or(Some(error));
    }
}

async fn connect(
    node: Arc<Node>,
    peer: NodeId,
    remote: SocketAddr,
    delay: Duration,
) -> Result<Connection, LinkError> {
    sleep(delay).await;
    let config = endpoint::client_config(node.credentials().client(peer)?, node.idle_ms);
    let mut connecting = node.endpoint.connect_with(config, remote, &server_name(peer))?;
    let timed_out = |_elapsed| ConnectionError::TimedOut;
    timeout(FIRST_RESPONSE_TIMEOUT, connecting.handshake_data()).await.map_err(timed_out)??;
    Ok(timeout(HANDSHAKE_TIMEOUT, connecting).await.map_err(timed_out)??)
}

async fn resolve(local: SocketAddr, address: String) -> Result<Vec<SocketAddr>, LinkError> {
    let found = match lookup_host(address.clone()).await {
        Ok(found) => usable(local, found),
        Err(source) => return Err(LinkError::Resolve { address, source }),
    };
    if found.is_empty() { Err(LinkError::NoAddress { address }) } else { Ok(found) }
}

/// Selects the addresses to dial from a socket that is bound to `local`.
fn usable(local: SocketAddr, found: impl Iterator<Item = SocketAddr>) -> Vec<SocketAddr> {
    let is_dual_stack = local.is_ipv6() && local.ip().is_unspecified();
    let mut counts = [0; 2];
    let is_usable = |remote: &SocketAddr| {
        let count = &mut counts[usize::from(remote.is_ipv6())];
        *count += 1;
        *count <= ADDRESSES_MAX && (is_dual_stack || remote.is_ipv6() == local.is_ipv6())
    };
    found.filter(is_usable).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_grows_to_its_limit_and_resets() {
        let mut backoff = Backoff::new(true);
        assert_eq!(backoff.next(), DIAL_DELAY);
        let mut expected = BACKOFF_MIN;
        for _ in 0..10 {
            let pause = backoff.next() - DIAL_DELAY;
            assert!(pause >= expected / 2 && pause <= expected, "{pause:?} {expected:?}");
            expected = (expected * 2).min(BACKOFF_MAX);
        }
        backoff.reset();
        assert_eq!(backoff.next(), DIAL_DELAY);
    }

    #[test]
    fn many_addresses_of_one_family_do_not_displace_the_other() {
        let [v4, v6, both] = ["127.0.0.1:1", "[::1]:1", "[::]:1"].map(|it| it.parse().unwrap());
        let found = || std::iter::repeat_n(v6, ADDRESSES_MAX + 1).chain([v4]);
        assert_eq!(usable(both, found()), found().skip(1).collect::<Vec<_>>());
        assert_eq!(usable(v4, found()), [v4]);
    }
}
