//! Probes the other nodes' client ports, to choose the target of tunnels and to explain links that are down.

use std::{collections::BTreeMap, io::ErrorKind, sync::Arc, time::Duration};

use engine::service::{Cause, PeerEndpoint};
use futures_util::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use tokio::time::{Instant, sleep};

use super::{Tunnels, connect};

/// The pause between two rounds of probes. A node that serves and has all its links sends none.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Tunnels start after this long without a leader, which is longer than an election takes.
const CUT_OFF_AFTER: Duration = Duration::from_secs(3);

impl Tunnels {
    /// Runs until it is dropped.
    pub(crate) async fn monitor(self: Arc<Self>) {
        tokio::join!(Box::pin(self.track_target()), Box::pin(self.explain_links()));
    }

    async fn track_target(&self) {
        let mut served_at = Instant::now();
        while self.public_name.is_some() {
            sleep(PROBE_INTERVAL).await;
            if self.service.can_serve() {
                served_at = Instant::now();
            }
            let current = self.target.borrow().clone();
            let next = if served_at.elapsed() < CUT_OFF_AFTER {
                None
            } else {
                self.choose_target(current.as_ref()).await
            };
            if next != current {
                match &next {
                    Some(peer) => {
                        tracing::warn!(peer = %peer.node, "this node cannot serve: passing clients of the public name on to a peer");
                    }
                    None => tracing::info!("no longer passing clients on to a peer"),
                }
                self.target.send_replace(next);
            }
        }
    }

    /// Keeps the current target while it can serve, and otherwise takes the first peer that can.
    async fn choose_target(&self, current: Option<&PeerEndpoint>) -> Option<PeerEndpoint> {
        if let Some(current) = current
            && let Some(current) = self.if_serving(current.clone()).await
        {
            return Some(current);
        }
        let peers = self.service.peer_endpoints().into_iter();
        let probes: FuturesUnordered<_> = peers.map(|peer| self.if_serving(peer)).collect();
        probes.filter_map(std::future::ready).next().await
    }

    async fn if_serving(&self, peer: PeerEndpoint) -> Option<PeerEndpoint> {
        let tcp = connect(self.resolver.addresses(&peer).await, &peer).await.ok()?;
        let (_, can_serve) = self.open(tcp, &peer).await.ok()?;
        can_serve.then_some(peer)
    }

    async fn explain_links(&self) {
        let mut previous = BTreeMap::new();
        loop {
            sleep(PROBE_INTERVAL).await;
            let mut peers = self.service.peer_endpoints();
            self.resolver.set_peers(&peers);
            peers.retain(|peer| self.transport().is_ok_and(|it| it.rtt(peer.node).is_none()));
            let causes = join_all(peers.iter().map(|peer| self.probe(peer))).await;
            let causes: BTreeMap<_, _> = peers.iter().map(|peer| peer.node).zip(causes).collect();
            for (peer, cause) in &causes {
                // A node that has just started accepts clients a moment before its link is up.
                let is_certain = *cause != Some(Cause::Udp) || previous.get(peer) == Some(cause);
                self.service.record_probe(*peer, cause.filter(|_| is_certain));
            }
            previous = causes;
        }
    }

    /// Finds out why a peer does not respond on its peer port.
    async fn probe(&self, peer: &PeerEndpoint) -> Option<Cause> {
        let addresses = self.resolver.addresses(peer).await;
        if addresses.is_empty() {
            return Some(Cause::Dns);
        }
        match connect(addresses, peer).await {
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => Some(Cause::Process),
            Err(_) => Some(Cause::Host),
            // A proxy or the kernel of a paused process also accepts connections, so only a handshake counts.
            Ok(tcp) if peer.url.https => self.open(tcp, peer).await.ok().map(|_| Cause::Udp),
            Ok(_) => None,
        }
    }
}
