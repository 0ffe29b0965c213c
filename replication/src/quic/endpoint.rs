//! The QUIC endpoint: socket, limits and accept loop.
//!
//! quinn's default limits are generous, so every relevant one is set here. [`HALF_OPEN_MAX`] limits the resources
//! of unauthenticated clients, and the flow control windows limit those of peers.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use quinn::{
    AckFrequencyConfig, AsyncUdpSocket, ConnectionId, ConnectionIdGenerator, Endpoint,
    EndpointConfig, IdleTimeout, Incoming, MtuDiscoveryConfig, Runtime, ServerConfig, TokioRuntime,
    TransportConfig, VarInt,
    crypto::rustls::{QuicClientConfig, QuicServerConfig},
};
use ring::rand::{SecureRandom, SystemRandom};
use socket2::{Domain, SockRef, Socket, Type};
use tracing::{debug, warn};

use super::{
    congestion::Factory,
    error::{LinkError, StartError, TlsError},
    identity::Credentials,
    link,
    peer::Node,
};

/// The shortest idle timeout. QUIC extends it to three probe timeouts, so it follows the round-trip time.
const IDLE_TIMEOUT_MS: u32 = 1_500;
/// An idle connection is probed this often; several probes fit into the idle timeout.
pub(super) const KEEP_ALIVE_INTERVAL_MS: u64 = 400;
/// The round-trip time assumed before one is measured: that of a LAN, so that a lost first packet costs little.
const INITIAL_RTT_MS: u64 = 20;
/// The flow control window of one lane.
const LANE_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
/// The largest UDP payload over IPv4; IPv6 allows 20 bytes more. The limit applies to a whole batch of datagrams (UDP
/// GSO). The kernel refuses a larger batch, and quinn ignores that error, so all its packets are lost.
pub(super) const BATCH_BYTES_MAX: usize = 65_507;
/// The number of datagrams that quinn sends in one batch. It is not configurable, so a test checks it.
pub(super) const BATCH_DATAGRAMS_MAX: usize = 10;
/// The largest batch that Linux passes to a device in one piece: the default `gso_max_size` of 64 KiB, less room for
/// all headers, including those of a tunnel. It splits a larger batch in software, which also prevents GRO on loopback.
const OFFLOADED_BYTES_MAX: usize = 64 * 1024 - 256;
/// The upper limit for MTU discovery. Fewer datagrams are cheaper, so it uses as much of a jumbo frame as an offloaded
/// batch allows. Peers learn it in the handshake, so it also limits those of earlier releases.
pub(super) const DATAGRAM_BYTES_MAX: u16 = 6_500;
/// The initial congestion window: a few of the largest datagrams. A close is also subject to it, and is lost if the
/// window is full.
pub(super) const FIRST_WINDOW_BYTES: u64 = 4 * DATAGRAM_BYTES_MAX as u64;
/// The flow control window of a connection. It covers all lanes at once, so that none starves another.
const CONNECTION_WINDOW_BYTES: u32 = 5 * LANE_WINDOW_BYTES;
/// The number of packets for which a peer may delay its ACK, and for how long. Its response usually carries the
/// ACK. Higher values would stall a sender with a small window.
const UNACKNOWLEDGED_MAX: u32 = 2;
pub(super) const UNACKNOWLEDGED_MAX_MS: u64 = 5;
/// One for each lane, including the presence lane.
const STREAMS_MAX: u32 = 4;
/// The maximum number of unauthenticated connections. Further ones are refused.
const HALF_OPEN_MAX: usize = 64;
/// Above this many unauthenticated connections, new ones must validate their address (Retry).
const HALF_OPEN_RETRY: usize = 16;
/// The socket's receive buffer. The usual default of 208 KiB is smaller than one append, so bursts would lose
/// datagrams. Linux silently caps it at `net.core.rmem_max`.
const RECEIVE_BUFFER_BYTES: usize = 4 * 1024 * 1024;
/// The total buffer for the first packets of incoming connections.
const INCOMING_BYTES_MAX: u64 = 1024 * 1024;

const _: () = assert!(DATAGRAM_BYTES_MAX as usize * BATCH_DATAGRAMS_MAX <= OFFLOADED_BYTES_MAX);
const _: () = assert!(OFFLOADED_BYTES_MAX <= BATCH_BYTES_MAX);
const _: () = assert!(KEEP_ALIVE_INTERVAL_MS * 3 < IDLE_TIMEOUT_MS as u64);
const _: () = assert!(LANE_WINDOW_BYTES * STREAMS_MAX < CONNECTION_WINDOW_BYTES);

/// Binds the UDP socket for peers. A wildcard address covers both address families if the host has them, because the
/// same socket dials the peers.
///
/// # Errors
/// The address is in use or not local.
pub fn bind_udp(listen: SocketAddr) -> io::Result<UdpSocket> {
    let dual_stack = || -> io::Result<UdpSocket> {
        let socket = Socket::new(Domain::IPV6, Type::DGRAM, None)?;
        socket.set_only_v6(false)?;
        socket.bind(&SocketAddr::from((Ipv6Addr::UNSPECIFIED, listen.port())).into())?;
        Ok(socket.into())
    };
    if listen.ip().is_unspecified() {
        dual_stack().or_else(|_| UdpSocket::bind((Ipv4Addr::UNSPECIFIED, listen.port())))
    } else {
        UdpSocket::bind(listen)
    }
}

/// Binds the transport's socket.
pub(super) fn bind(listen: SocketAddr) -> io::Result<Arc<dyn AsyncUdpSocket>> {
    let socket = bind_udp(listen)?;
    if let Err(error) = SockRef::from(&socket).set_recv_buffer_size(RECEIVE_BUFFER_BYTES) {
        debug!(%error, "the socket keeps its default receive buffer");
    }
    TokioRuntime.wrap_udp_socket(socket)
}

/// Listens on the socket that `bind` returns.
pub(super) fn listen(
    listen: SocketAddr,
    bind: impl FnOnce(SocketAddr) -> io::Result<Arc<dyn AsyncUdpSocket>>,
    credentials: &Credentials,
    idle_ms: u32,
) -> Result<(Endpoint, SocketAddr), StartError> {
    let failed = |source| StartError::Bind { listen, source };
    let mut config = EndpointConfig::new(Arc::new(credentials.reset_key()));
    config.cid_generator(|| Box::new(RandomIds(SystemRandom::new())));
    config.max_udp_payload_size(DATAGRAM_BYTES_MAX).expect("above QUIC's minimum of 1,200 bytes");
    let server = Some(server_config(credentials, idle_ms)?);
    let socket = bind(listen).map_err(failed)?;
    let runtime = Arc::new(TokioRuntime);
    let endpoint = Endpoint::new_with_abstract_socket(config, server, socket, runtime);
    let endpoint = endpoint.map_err(failed)?;
    let local = endpoint.local_addr().map_err(failed)?;
    Ok((endpoint, local))
}

/// The configuration for accepting peers.
pub(super) fn server_config(
    credentials: &Credentials,
    idle_ms: u32,
) -> Result<ServerConfig, StartError> {
    let tls_error =
        |error| StartError::Tls { what: "node certificate", source: TlsError::Rustls(error) };
    let tls = credentials.server().map_err(tls_error)?;
    let tls =
        QuicServerConfig::try_from(tls).expect("the ring provider has QUIC's initial cipher suite");
    let mut config = ServerConfig::with_crypto(Arc::new(tls));
    config
        .transport_config(Arc::new(transport_config(idle_ms)))
        .migration(false)
        .max_incoming(HALF_OPEN_MAX)
        .incoming_buffer_size(INCOMING_BYTES_MAX / HALF_OPEN_MAX as u64)
        .incoming_buffer_size_total(INCOMING_BYTES_MAX);
    Ok(config)
}

/// The configuration for dialling one peer.
pub(super) fn client_config(tls: rustls::ClientConfig, idle_ms: u32) -> quinn::ClientConfig {
    let tls =
        QuicClientConfig::try_from(tls).expect("the ring provider has QUIC's initial cipher suite");
    let mut config = quinn::ClientConfig::new(Arc::new(tls));
    config.transport_config(Arc::new(transport_config(idle_ms)));
    config
}

fn transport_config(idle_ms: u32) -> TransportConfig {
    let idle = IdleTimeout::from(VarInt::from_u32(idle_ms.max(IDLE_TIMEOUT_MS)));
    let mut acks = AckFrequencyConfig::default();
    acks.ack_eliciting_threshold(VarInt::from_u32(UNACKNOWLEDGED_MAX))
        .max_ack_delay(Some(Duration::from_millis(UNACKNOWLEDGED_MAX_MS)));
    let mut datagrams = MtuDiscoveryConfig::default();
    datagrams.upper_bound(DATAGRAM_BYTES_MAX);
    let mut config = TransportConfig::default();
    config
        .congestion_controller_factory(Arc::new(Factory))
        .mtu_discovery_config(Some(datagrams))
        .max_idle_timeout(Some(idle))
        .keep_alive_interval(Some(Duration::from_millis(KEEP_ALIVE_INTERVAL_MS)))
        .initial_rtt(Duration::from_millis(INITIAL_RTT_MS))
        .max_concurrent_uni_streams(VarInt::from_u32(STREAMS_MAX))
        .max_concurrent_bidi_streams(VarInt::from_u32(0))
        .stream_receive_window(VarInt::from_u32(LANE_WINDOW_BYTES))
        .receive_window(VarInt::from_u32(CONNECTION_WINDOW_BYTES))
        .send_window(u64::from(CONNECTION_WINDOW_BYTES))
        .ack_frequency_config(Some(acks))
        .datagram_receive_buffer_size(None);
    config
}

/// Generates unkeyed connection ids, so that a restarted process responds to its predecessor's ids with a stateless
/// reset that the peer recognises.
struct RandomIds(SystemRandom);

impl ConnectionIdGenerator for RandomIds {
    fn generate_cid(&mut self) -> ConnectionId {
        let mut id = [0; 8];
        self.0.fill(&mut id).expect("the OS provides random bytes");
        ConnectionId::new(&id)
    }

    fn cid_len(&self) -> usize {
        8
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        None
    }
}

/// A guard that counts one unauthenticated connection.
#[derive(Debug)]
pub(super) struct HalfOpen(Arc<AtomicUsize>);

impl HalfOpen {
    /// Increments the count. Returns the guard and the previous count.
    fn enter(count: &Arc<AtomicUsize>) -> (Self, usize) {
        let before = count.fetch_add(1, Ordering::Relaxed);
        (Self(Arc::clone(count)), before)
    }
}

impl Drop for HalfOpen {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Accepts connections until the endpoint is closed.
pub(super) async fn accept(node: Arc<Node>) {
    let half_open = Arc::default();
    let endpoint = node.endpoint.clone();
    while let Some(incoming) = endpoint.accept().await {
        let (guard, before) = HalfOpen::enter(&half_open);
        if before >= HALF_OPEN_RETRY && incoming.may_retry() {
            // Retry fails only for a validated address, which `may_retry` excludes.
            if incoming.retry().is_err() {
                debug!("cannot send a Retry packet to validate the address");
            }
            continue;
        }
        if before >= HALF_OPEN_MAX {
            incoming.refuse();
            continue;
        }
        tokio::spawn(admit(Arc::clone(&node), incoming, guard));
    }
}

/// The TLS alert for a peer that offers none of this node's protocols.
const NO_APPLICATION_PROTOCOL: u8 = 120;

async fn admit(node: Arc<Node>, incoming: Incoming, half_open: HalfOpen) {
    let remote = incoming.remote_address();
    match link::accept(&node, incoming, half_open).await {
        // The dialling side knows the cause better, and logs it.
        Ok(())
        | Err(LinkError::Duplicate | LinkError::Connection(quinn::ConnectionError::TimedOut)) => {}
        // A joining host checks the route with another protocol.
        Err(LinkError::Connection(quinn::ConnectionError::TransportError(error)))
            if error.code == quinn::TransportErrorCode::crypto(NO_APPLICATION_PROTOCOL) =>
        {
            debug!(%remote, %error, "refused a connection");
        }
        Err(error) if node.may_warn() => {
            warn!(%remote, error = &error as &dyn std::error::Error, "refused a connection");
        }
        Err(error) => debug!(%remote, %error, "refused a connection"),
    }
}
