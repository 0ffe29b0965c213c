//! The QUIC connection between `invite` and `join`.
//!
//! Each side derives the same self-signed certificate from the token, presents it, and trusts nothing else. It is valid
//! at every date, so that a wrong clock is reported as such.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr, UdpSocket},
    sync::Arc,
    time::Duration,
};

use engine::{
    config::HostPort,
    file_error::chain,
    joining::{
        message::{self, Failure, Request, Response},
        token::Token,
    },
};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use quinn::{
    ClientConfig, Connection, ConnectionError, Endpoint, EndpointConfig, ServerConfig,
    TokioRuntime, TransportConfig, VarInt,
    crypto::rustls::{QuicClientConfig, QuicServerConfig},
};
use rcgen::{CertificateParams, KeyPair};
use replication::quic::bind_udp;
use rustls::{RootCertStore, client::Resumption, server::WebPkiClientVerifier, version::TLS13};
use rustls_pki_types::PrivateKeyDer;
use tokio::{net::lookup_host, runtime::Builder, time::timeout};

use crate::NodeError;

const ALPN: &[u8] = b"holdfast-join/1";
const SERVER_NAME: &str = "join.holdfast";
/// The bytes of a PKCS #8 document before an Ed25519 key (RFC 8410, section 7).
const PKCS8_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(6);
const IDLE_TIMEOUT_MS: u32 = 10_000;
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(1);
/// It sets the first retransmissions, and so how soon a `join` that has just started is called.
const INITIAL_RTT: Duration = Duration::from_millis(100);
/// The time for a last message to arrive before the socket is closed.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);

/// The reason why an address was not connected.
#[derive(Debug, thiserror::Error)]
pub(super) enum DialError {
    #[error("its name cannot be resolved ({0})")]
    Name(io::Error),
    #[error("its UDP port does not respond")]
    Silent,
    #[error("a `join` with another token, or a node, is running there")]
    Refused,
}

/// Runs a future on this thread, which may block. Another one keeps the connections alive. All sockets are closed when
/// this returns.
pub(crate) fn block_on<T>(
    work: impl Future<Output = Result<T, NodeError>>,
) -> Result<T, NodeError> {
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    runtime.map_err(|source| NodeError::System { action: "start a thread", source })?.block_on(work)
}

/// Binds a UDP port as a node does.
pub(super) fn bind(address: SocketAddr) -> Result<UdpSocket, NodeError> {
    bind_udp(address).map_err(|source| NodeError::Listen { what: "peers", address, source })
}

/// Opens an endpoint that dials with this token. With `listen`, it also accepts connections there.
pub(super) fn open(token: &Token, listen: Option<SocketAddr>) -> Result<Endpoint, NodeError> {
    let (client, server) = configs(token)
        .map_err(|error| NodeError::Failed(format!("cannot use the token's key: {error}")))?;
    let socket = bind(listen.unwrap_or_else(|| (Ipv4Addr::UNSPECIFIED, 0).into()))?;
    let endpoint = Endpoint::new(
        EndpointConfig::default(),
        listen.map(|_| server),
        socket,
        Arc::new(TokioRuntime),
    );
    let mut endpoint =
        endpoint.map_err(|source| NodeError::System { action: "open a UDP socket", source })?;
    endpoint.set_default_client_config(client);
    Ok(endpoint)
}

fn configs(token: &Token) -> Result<(ClientConfig, ServerConfig), Box<dyn std::error::Error>> {
    let key = PrivateKeyDer::Pkcs8([PKCS8_PREFIX, &token.key].concat().into());
    let mut params = CertificateParams::new([SERVER_NAME.to_owned()])?;
    params.not_before = rcgen::date_time_ymd(1970, 1, 1);
    let certificate = params.self_signed(&KeyPair::try_from(&key)?)?.der().clone();
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone())?;
    let (roots, provider) = (Arc::new(roots), Arc::new(tls_common::server_provider()));

    let mut client = rustls::ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&[&TLS13])?
        .with_root_certificates(Arc::clone(&roots))
        .with_client_auth_cert(vec![certificate.clone()], key.clone_key())?;
    client.alpn_protocols = vec![ALPN.to_vec()];
    client.resumption = Resumption::disabled();
    let mut server = rustls::ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&[&TLS13])?
        .with_client_cert_verifier(
            WebPkiClientVerifier::builder_with_provider(roots, provider).build()?,
        )
        .with_single_cert(vec![certificate], key)?;
    server.alpn_protocols = vec![ALPN.to_vec()];

    let mut transport = TransportConfig::default();
    transport
        .max_idle_timeout(Some(VarInt::from_u32(IDLE_TIMEOUT_MS).into()))
        .keep_alive_interval(Some(KEEP_ALIVE_INTERVAL))
        .initial_rtt(INITIAL_RTT);
    let transport = Arc::new(transport);
    let mut client = ClientConfig::new(Arc::new(QuicClientConfig::try_from(client)?));
    client.transport_config(Arc::clone(&transport));
    let mut server = ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(server)?));
    server.transport_config(transport);
    Ok((client, server))
}

/// Dials all IP addresses of a host at once.
pub(super) async fn dial(endpoint: &Endpoint, address: &HostPort) -> Result<Connection, DialError> {
    let remotes = lookup_host(address.to_string()).await.map_err(DialError::Name)?;
    let attempts = remotes.filter_map(|remote| endpoint.connect(remote, SERVER_NAME).ok());
    let mut attempts: FuturesUnordered<_> =
        attempts.map(|attempt| timeout(HANDSHAKE_TIMEOUT, attempt)).collect();
    let mut error = DialError::Silent;
    while let Some(attempt) = attempts.next().await {
        match attempt {
            Ok(Ok(connection)) => return Ok(connection),
            Err(_) | Ok(Err(ConnectionError::TimedOut)) => {}
            Ok(Err(_)) => error = DialError::Refused,
        }
    }
    Err(error)
}

/// Checks that a running node is reachable. It refuses this handshake, which shows that packets pass in both directions.
pub(super) async fn probe(endpoint: &Endpoint, address: &HostPort) -> Result<(), DialError> {
    match dial(endpoint, address).await {
        Ok(_) | Err(DialError::Refused) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Sends a request. Returns `None` if the connection breaks before its response.
pub(super) async fn call(connection: &Connection, request: &Request) -> Option<Response> {
    let (mut send, mut receive) = connection.open_bi().await.ok()?;
    send.write_all(&message::encode(request)).await.ok()?;
    send.finish().ok()?;
    let bytes = receive.read_to_end(message::BYTES_MAX).await.ok()?;
    Some(message::decode(&bytes).unwrap_or_else(|| Err(failure(&not_understood()))))
}

pub(super) fn not_understood() -> NodeError {
    NodeError::Usage(
        "`invite` and `join` do not understand each other: install the same version on both hosts"
            .to_owned(),
    )
}

pub(super) fn failure(error: &NodeError) -> Failure {
    Failure { message: chain(error), code: error.exit_code() }
}

/// The other side's error, with the same exit code.
pub(super) fn remote_error(context: &str, failure: &Failure) -> NodeError {
    let text = format!("{context}: {}", failure.message.replace(char::is_control, " "));
    match failure.code {
        2 => NodeError::Usage(text),
        3 => NodeError::NotReady(text),
        _ => NodeError::Failed(text),
    }
}
