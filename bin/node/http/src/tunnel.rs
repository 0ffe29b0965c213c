//! Tunnels for the clients of a node that is cut off from the leader.
//!
//! A browser or a webhook sender cannot choose another address of the public name. So such a node passes their
//! connections on to a node that can serve, over mutual TLS to that node's client port.
//!
//! ```text
//!  cut-off node ── TLS with ALPN holdfast-tunnel/1 ──► serving node
//!               ◄── one byte: 1 if it can serve ──────
//!               ─── the client's IPv6 address ───────►
//!               ◄── the client's HTTP bytes ─────────►
//! ```
//!
//! Invariants:
//! - only connections for the public name are passed on, so health checks and `doctor` see the node itself;
//! - neither a tunnel nor an ACME challenge is ever passed on;
//! - only a member of the cluster can name a client's address.

mod closable;
mod monitor;
mod resolver;

use std::{
    io,
    net::{IpAddr, Ipv6Addr},
    sync::{Arc, Weak},
    time::Duration,
};

use engine::service::{PeerEndpoint, Service};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use replication::quic::{Transport, identity::server_name};
use rustls::ServerConnection;
use rustls_pki_types::ServerName;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy, split},
    net::TcpStream,
    sync::watch,
    time::{sleep, timeout},
};
use tokio_rustls::{StartHandshake, TlsConnector, client, server};

use self::{closable::closable, resolver::Resolver};
use super::{Options, Tls, acceptor::Connection, tls::ACME_PROTOCOL};

/// The ALPN protocol of a tunnel.
pub(crate) const PROTOCOL: &[u8] = b"holdfast-tunnel/1";

/// The time for each of the two steps that open a tunnel: TCP and TLS.
const OPEN_TIMEOUT: Duration = Duration::from_secs(3);
/// The time for which tunnels stay open after they are no longer needed, so that their requests can finish.
const DRAIN_TIME: Duration = Duration::from_secs(10);

/// The address of the client at the far end of a tunnel, as a request extension.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TunneledClient(pub(crate) IpAddr);

/// Both ends of this node's tunnels.
pub(crate) struct Tunnels {
    service: Service,
    /// An open connection must not keep the peer port bound during a restart.
    transport: Weak<Transport>,
    /// The name whose connections are passed on. A node behind a proxy that ends TLS has none.
    public_name: Option<String>,
    /// The node that gets this node's clients, while it is cut off.
    target: watch::Sender<Option<PeerEndpoint>>,
    resolver: Resolver,
}

impl Tunnels {
    pub(crate) fn new(service: Service, transport: Weak<Transport>, options: &Options) -> Self {
        let public = options.public.as_ref().filter(|_| !matches!(options.tls, Tls::Off));
        let public_name = public.map(|public| public.at.host.clone());
        Self {
            service,
            transport,
            public_name,
            target: watch::Sender::default(),
            resolver: Resolver::system(),
        }
    }

    /// Whether this connection is passed on while the node is cut off.
    pub(crate) fn applies_to(&self, tls: &ServerConnection) -> bool {
        let names = tls.server_name().zip(self.public_name.as_deref());
        names.is_some_and(|(name, public)| name.eq_ignore_ascii_case(public))
            && !matches!(tls.alpn_protocol(), Some(PROTOCOL | ACME_PROTOCOL))
    }

    /// Returns the connection if this node is to serve it. It then closes when the node is cut off, so that its client
    /// reconnects. Otherwise passes it on, and returns an error when it has ended.
    pub(crate) async fn route(
        &self,
        stream: Box<dyn Connection>,
        from: IpAddr,
    ) -> io::Result<Box<dyn Connection>> {
        let mut target = self.target.subscribe();
        let Some(peer) = target.borrow_and_update().clone() else {
            return Ok(Box::new(closable(stream, async move {
                // The sender is dropped at shutdown, when connections must drain instead.
                if target.changed().await.is_err() {
                    std::future::pending::<()>().await;
                }
            })));
        };
        let drained = async {
            // If another node has taken the place of this target, this one has failed.
            if target.changed().await.is_ok() && target.borrow().is_none() {
                sleep(DRAIN_TIME).await;
            }
        };
        let mut stopping = self.service.draining();
        tokio::select! {
            ended = Box::pin(self.pass_on(stream, from, &peer)) => ended?,
            () = drained => {}
            _ = stopping.wait_for(|is_stopping| *is_stopping) => {}
        }
        Err(io::ErrorKind::ConnectionAborted.into())
    }

    async fn pass_on(
        &self,
        mut stream: Box<dyn Connection>,
        from: IpAddr,
        peer: &PeerEndpoint,
    ) -> io::Result<()> {
        let tcp = connect(self.resolver.addresses(peer).await, peer).await?;
        let (mut tunnel, _can_serve) = self.open(tcp, peer).await?;
        let from = match from {
            IpAddr::V4(from) => from.to_ipv6_mapped(),
            IpAddr::V6(from) => from,
        };
        tunnel.write_u128(from.to_bits()).await?;
        tunnel.flush().await?;
        // The other node's timeouts apply to the client. Once it has closed, the client cannot hold on to its permit.
        let ((mut requests, mut to_client), (mut responses, mut to_peer)) =
            (split(&mut stream), split(tunnel));
        tokio::select! {
            sent = copy(&mut requests, &mut to_peer) => sent?,
            received = copy(&mut responses, &mut to_client) => received?,
        };
        timeout(OPEN_TIMEOUT, to_client.shutdown()).await?
    }

    /// Authenticates both ends, and returns whether the peer can serve.
    async fn open(
        &self,
        tcp: TcpStream,
        peer: &PeerEndpoint,
    ) -> io::Result<(client::TlsStream<TcpStream>, bool)> {
        let mut tls = self.transport()?.client_tls(peer.node).map_err(io::Error::other)?;
        tls.alpn_protocols = vec![PROTOCOL.to_vec()];
        let name = ServerName::try_from(server_name(peer.node)).map_err(io::Error::other)?;
        let opening = async {
            let mut tunnel = TlsConnector::from(Arc::new(tls)).connect(name, tcp).await?;
            let can_serve = tunnel.read_u8().await? == 1;
            Ok((tunnel, can_serve))
        };
        timeout(OPEN_TIMEOUT, opening).await?
    }

    /// Accepts a tunnel from another node.
    pub(crate) async fn accept<T: Connection>(
        &self,
        start: StartHandshake<T>,
    ) -> io::Result<(server::TlsStream<T>, TunneledClient)> {
        let mut tls = self.transport()?.server_tls().map_err(io::Error::other)?;
        tls.alpn_protocols = vec![PROTOCOL.to_vec()];
        let mut tunnel = start.into_stream(Arc::new(tls)).await?;
        let certificate = tunnel.get_ref().1.peer_certificates().and_then(<[_]>::first);
        if !self.transport()?.is_member(certificate.ok_or(io::ErrorKind::PermissionDenied)?) {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let can_serve = self.service.can_serve() && !*self.service.draining().borrow();
        tunnel.write_u8(can_serve.into()).await?;
        tunnel.flush().await?;
        let client = Ipv6Addr::from_bits(tunnel.read_u128().await?).to_canonical();
        Ok((tunnel, TunneledClient(client)))
    }

    fn transport(&self) -> io::Result<Arc<Transport>> {
        Ok(self.transport.upgrade().ok_or(io::ErrorKind::NotConnected)?)
    }
}

/// Connects to the first address of the peer's client port that accepts.
async fn connect(addresses: Vec<IpAddr>, peer: &PeerEndpoint) -> io::Result<TcpStream> {
    let connecting = async {
        let addresses = addresses.into_iter().map(|address| (address, peer.url.at.port));
        let mut attempts: FuturesUnordered<_> = addresses.map(TcpStream::connect).collect();
        let mut failure = io::Error::from(io::ErrorKind::NotFound);
        while let Some(attempt) = attempts.next().await {
            match attempt {
                Ok(tcp) => return tcp.set_nodelay(true).map(|()| tcp),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    };
    timeout(OPEN_TIMEOUT, connecting).await?
}
