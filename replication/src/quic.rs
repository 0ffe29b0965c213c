//! The transport between nodes: QUIC with mutual TLS. No other module uses quinn or rustls.
//!
//! There is one connection per pair of nodes, and one unidirectional stream per lane and direction. A message
//! arrives once and in lane order, or a [`LinkEvent`] reports that its connection was lost; nothing is resent. Only
//! presence packets may be dropped silently. The certificate and hello of a connection authenticate the sender. Every
//! queue and frame has a size limit, and no remote input can make this module panic.

use core::fmt;
use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use election::{Micros, NodeId, VoterId};
use quinn::AsyncUdpSocket;
use tokio::{
    runtime::Handle,
    sync::{mpsc, watch},
};

use self::{error::CloseCode, identity::Credentials, peer::Node};
use crate::{
    Lane, LinkEvent, LinkSample, Message, RttSamples, TransferRequest, TransferResponse,
    codec::Packet,
};

mod congestion;
mod dial;
mod endpoint;
mod error;
pub mod identity;
mod lane;
mod last_append;
mod link;
mod peer;

pub use endpoint::bind_udp;
pub use error::{DialFailure, StartError, TlsError};
pub use peer::GUESTS_MAX;

/// An event from the transport to the driver.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// From the peer's core.
    Message {
        /// The authenticated sender.
        from: VoterId,
        /// The message.
        message: Message,
    },
    /// From the peer's driver.
    Report {
        /// The authenticated sender.
        from: VoterId,
        /// The report, at most [`REPORT_BYTES_MAX`](crate::codec::REPORT_BYTES_MAX) long.
        bytes: Bytes,
    },
    /// Presence and typing of the peer's users.
    Presence {
        /// The authenticated sender.
        from: VoterId,
        /// The packet, at most [`PRESENCE_BYTES_MAX`](crate::codec::PRESENCE_BYTES_MAX) long.
        bytes: Bytes,
    },
    /// A joining node, usually a guest, requests the genesis.
    GenesisRequest {
        /// The authenticated sender.
        from: VoterId,
    },
    /// A peer's response to a genesis request.
    Genesis {
        /// The authenticated sender.
        from: VoterId,
        /// The genesis, at most [`GENESIS_BYTES_MAX`](crate::codec::GENESIS_BYTES_MAX) long.
        bytes: Bytes,
    },
    /// A peer's request for state transfer or history repair: see [`serve_transfer`](crate::serve_transfer).
    TransferRequest {
        /// The authenticated sender.
        from: VoterId,
        /// The request.
        request: TransferRequest,
    },
    /// A peer's response to such a request from this node.
    TransferResponse {
        /// The authenticated sender.
        from: VoterId,
        /// The response.
        response: TransferResponse,
    },
    /// A peer rejected this process, because two processes are running from copies of one data directory.
    DuplicateProcess {
        /// The peer that refused it.
        by: NodeId,
    },
    /// The link to a peer changed. After `Up` and until the next link event, every message from that peer has the
    /// identity that `Up` named.
    Link {
        /// The peer.
        peer: NodeId,
        /// The change.
        event: LinkEvent,
    },
}

/// The certificates and key as PEM text. The caller reads the files.
#[derive(Clone)]
pub struct TlsOptions {
    /// The cluster's certificate authority.
    pub ca_pem: Vec<u8>,
    /// This node's certificate and any intermediates.
    pub cert_pem: Vec<u8>,
    /// This node's private key.
    pub key_pem: Vec<u8>,
}

impl fmt::Debug for TlsOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TlsOptions(..)")
    }
}

/// The options for starting a transport.
#[derive(Debug)]
pub struct Options {
    /// This node.
    pub me: VoterId,
    /// Its cluster.
    pub cluster: u128,
    /// The UDP address to listen on.
    pub listen: SocketAddr,
    /// Its certificates.
    pub tls: TlsOptions,
    /// Identifies this process. It must be greater than at every earlier start of this data directory, and differ
    /// from that of any copy. A connection with a later epoch replaces that of a dead earlier process. Epoch 0 is
    /// for a process that only fetches its data, which also gets the link events of guests.
    pub epoch: u64,
    /// The channel for events, with a capacity of [`EVENTS_MAX`]. While it is full, the transport stops reading,
    /// which applies backpressure to the peers.
    pub events: mpsc::Sender<Event>,
    /// The send queue limits for each lane and peer.
    pub queues: QueueLimits,
}

/// The last working IP address for each `HOST:PORT` of a peer.
pub type Addresses = BTreeMap<String, SocketAddr>;

/// The capacity of the event channel.
pub const EVENTS_MAX: usize = 256;

/// The send queue limits for one peer, in bytes. If a lane overflows, the connection is closed and redialled, and
/// both cores are notified.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct QueueLimits {
    /// In [`Lane::Control`].
    pub control_bytes: usize,
    /// In [`Lane::Log`].
    pub log_bytes: usize,
    /// In [`Lane::Bulk`].
    pub bulk_bytes: usize,
}

/// The transport of one node. Dropping it closes every connection.
#[derive(Debug)]
pub struct Transport {
    node: Arc<Node>,
}

impl Transport {
    /// Binds the port and listens. No connection is made or accepted before [`Self::set_peers`]. Must be called
    /// within a tokio runtime, which then runs the connections.
    ///
    /// # Errors
    /// If the port cannot be bound or the certificates are not valid for this node.
    pub fn start(options: Options) -> Result<Self, StartError> {
        Self::start_with_idle_timeout(options, Micros(0))
    }

    /// Like [`Self::start`], but keeps a silent link for at least this long, if the peer does too.
    ///
    /// # Errors
    /// As `start`.
    pub fn start_with_idle_timeout(options: Options, idle: Micros) -> Result<Self, StartError> {
        Self::start_on(options, u32::try_from(idle.0 / 1_000).unwrap_or(u32::MAX), endpoint::bind)
    }

    /// Starts on the socket that `bind` returns.
    fn start_on(
        options: Options,
        idle_ms: u32,
        bind: impl FnOnce(SocketAddr) -> io::Result<Arc<dyn AsyncUdpSocket>>,
    ) -> Result<Self, StartError> {
        let runtime = Handle::try_current()?;
        let credentials = Credentials::load(&options.tls, options.cluster, options.me.node)?;
        let (endpoint, local) = endpoint::listen(options.listen, bind, &credentials, idle_ms)?;
        let node = Arc::new(Node::new(options, endpoint, local, credentials, runtime, idle_ms));
        node.runtime.spawn(endpoint::accept(Arc::clone(&node)));
        Ok(Self { node })
    }

    /// Sets the peers (`HOST:PORT`) to dial and accept, and closes connections to former peers. The list may
    /// include this node.
    ///
    /// Up to [`GUESTS_MAX`] other nodes of the cluster may connect as guests: nodes that are joining, were removed,
    /// or joined while this node was down. A guest may request the genesis and exchange messages with the core. It
    /// causes no link events, and its proposals, reads and reports are dropped. It becomes a peer as soon as it is
    /// listed here.
    ///
    /// A node that is listed several times is dialled at each of its addresses.
    pub fn set_peers(&self, peers: Vec<(NodeId, String)>) {
        self.node.set_peers(peers);
    }

    /// Sends a packet without blocking. Drops it if there is no connection, the peer's identity is not `to`, or the
    /// lane is full.
    pub fn send(&self, to: VoterId, lane: Lane, packet: Packet) {
        self.node.send(to, lane, packet);
    }

    /// Sends a presence packet on a lane of its own, which has the lowest priority. Drops it if there is no
    /// connection, the peer is too old to know it, or the lane is full. A full lane does not close the connection.
    pub fn send_presence(&self, to: VoterId, bytes: Bytes) {
        if let Some(link) = self.node.link(to.node).filter(|link| link.voter == to) {
            link.send_presence(bytes);
        }
    }

    /// Replaces the certificates for new connections. Existing connections are kept.
    ///
    /// # Errors
    /// If they are not valid for this node. The old ones then stay in use.
    pub fn set_tls(&self, tls: &TlsOptions) -> Result<(), StartError> {
        let credentials = Credentials::load(tls, self.node.cluster, self.node.me.node)?;
        self.node
            .endpoint
            .set_server_config(Some(endpoint::server_config(&credentials, self.node.idle_ms)?));
        self.node.set_credentials(credentials);
        Ok(())
    }

    /// Closes every connection. Peers get [`LinkEvent::SteppedDown`] if `stepped_down` is set, otherwise
    /// [`LinkEvent::Lost`]. Nothing is sent or delivered afterwards. [`Self::closed`] waits until the peers are
    /// notified.
    pub fn close(&self, stepped_down: bool) {
        self.node.close(if stepped_down { CloseCode::SteppedDown } else { CloseCode::Stopped });
    }

    /// Waits, after [`Self::close`], until the peers are notified or unreachable. This can take three probe
    /// timeouts, so use a deadline.
    pub fn closed(&self) -> impl Future<Output = ()> + Send + use<> {
        let endpoint = self.node.endpoint.clone();
        async move { endpoint.wait_idle().await }
    }

    /// The round-trip time to a connected peer.
    #[must_use]
    pub fn rtt(&self, peer: NodeId) -> Option<Duration> {
        Some(self.node.link(peer)?.connection.rtt())
    }

    /// The measurements of the link to a connected peer.
    #[must_use]
    pub fn sample(&self, peer: NodeId) -> Option<LinkSample> {
        let stats = self.node.link(peer)?.connection.stats();
        Some(LinkSample {
            rtt: Micros(u64::try_from(stats.path.rtt.as_micros()).unwrap_or(u64::MAX)),
            sent: stats.path.sent_packets,
            lost: stats.path.lost_packets,
            bytes: stats.udp_tx.bytes + stats.udp_rx.bytes,
        })
    }

    /// Takes the round trips to a connected peer that have ended since the previous call.
    #[must_use]
    pub fn take_rtt_samples(&self, peer: NodeId) -> Option<RttSamples> {
        congestion::take_rtt_samples(&self.node.link(peer)?.connection)
    }

    /// The bytes that have arrived on the lane of a peer's transfer responses, once one response has.
    #[must_use]
    pub fn bulk_bytes_received(&self, peer: NodeId) -> Option<u64> {
        Some(self.node.link(peer)?.bulk_received.get()?.load(Ordering::Relaxed))
    }

    /// The reason why the last attempt to dial a peer failed, if it is known.
    #[must_use]
    pub fn dial_failure(&self, peer: NodeId) -> Option<DialFailure> {
        self.node.dial_failure(peer)
    }

    /// Supplies the addresses that an earlier process stored, and returns a channel with their changes. Call it before
    /// [`Self::set_peers`].
    #[must_use]
    pub fn restore_addresses(&self, stored: Addresses) -> watch::Receiver<Addresses> {
        self.node.addresses.send_replace(stored);
        self.node.addresses.subscribe()
    }

    /// The mutual TLS configuration that connects to `peer`, for another protocol between nodes.
    ///
    /// # Errors
    /// If the key does not match the certificate, which was checked when they were loaded.
    pub fn client_tls(&self, peer: NodeId) -> Result<rustls::ClientConfig, rustls::Error> {
        self.node.credentials().client(peer)
    }

    /// The mutual TLS configuration that accepts any node of the cluster, for another protocol between nodes.
    ///
    /// # Errors
    /// As [`Self::client_tls`].
    pub fn server_tls(&self) -> Result<rustls::ServerConfig, rustls::Error> {
        self.node.credentials().server()
    }

    /// Whether a verified certificate belongs to a current member.
    #[must_use]
    pub fn is_member(&self, certificate: &[u8]) -> bool {
        let node = identity::read_identity(certificate, self.node.cluster);
        node.is_ok_and(|node| self.node.peer(node).is_ok_and(|(_, guest)| guest.is_none()))
    }

    /// The local address, with the assigned port if port 0 was requested.
    #[must_use]
    pub fn local_addr(&self) -> SocketAddr {
        self.node.local
    }
}

impl Drop for Transport {
    fn drop(&mut self) {
        self.close(false);
    }
}

#[cfg(test)]
mod tests;
