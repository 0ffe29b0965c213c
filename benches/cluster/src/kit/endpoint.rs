//! TLS connections and WebSockets to the nodes of a test cluster.
//!
//! Sessions are never resumed, so every connection costs the node a full handshake.

use std::{net::SocketAddr, sync::Arc};

use anyhow::{Context as _, Result, ensure};
use futures_util::{SinkExt as _, StreamExt as _};
use harness::cluster::Cluster;
use rustls::{
    ClientConfig, DigitallySignedStruct, SignatureScheme,
    client::{
        Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::ring::cipher_suite::TLS13_AES_128_GCM_SHA256,
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client::TlsStream};
use tokio_tungstenite::{
    WebSocketStream, client_async_with_config,
    tungstenite::{Message, Utf8Bytes, protocol::WebSocketConfig},
};

/// The read buffer of a WebSocket. It is zeroed for every read.
const READ_BUFFER_BYTES: usize = 4 * 1024;

/// An open WebSocket.
pub(crate) type Socket = WebSocketStream<TlsStream<TcpStream>>;

/// The nodes' addresses and the TLS configuration. Nodes are numbered from 0.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    nodes: Vec<SocketAddr>,
    tls: Arc<ClientConfig>,
}

impl Endpoint {
    /// Returns the endpoint of a cluster that serves TLS.
    ///
    /// # Errors
    /// A node's URL has no IP address.
    pub(crate) fn of(cluster: &Cluster) -> Result<Self> {
        let mut provider = tls_common::crypto_provider();
        // Browsers prefer this suite.
        provider.cipher_suites = vec![TLS13_AES_128_GCM_SHA256];
        let verifier = TrustAll(provider.signature_verification_algorithms.supported_schemes());
        let mut tls = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_no_client_auth();
        tls.resumption = Resumption::disabled();
        let address = |id: &u64| cluster.url(*id).trim_start_matches("https://").parse();
        let nodes = cluster.ids().iter().map(address).collect::<Result<_, _>>()?;
        Ok(Self { nodes, tls: Arc::new(tls) })
    }

    /// Returns a node's address. Numbers beyond the last node wrap around.
    #[must_use]
    pub(crate) fn address(&self, node: usize) -> SocketAddr {
        self.nodes[node % self.nodes.len()]
    }

    /// Opens a TLS connection for an ALPN protocol.
    ///
    /// # Errors
    /// The node is down or refuses the connection.
    pub(crate) async fn connect(
        &self,
        node: usize,
        protocol: &str,
    ) -> Result<TlsStream<TcpStream>> {
        let address = self.address(node);
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let connector = TlsConnector::from(Arc::clone(&self.tls));
        let connector = connector.with_alpn(vec![protocol.into()]);
        Ok(Box::pin(connector.connect(address.ip().into(), stream)).await?)
    }

    /// Opens a WebSocket with this query string and first frame. Returns it with its `ready` frame.
    ///
    /// # Errors
    /// The node is down or refuses the socket.
    pub(crate) async fn subscribe(
        &self,
        node: usize,
        query: &str,
        hello: &Value,
    ) -> Result<(Socket, Utf8Bytes)> {
        let stream = self.connect(node, "http/1.1").await?;
        let config = WebSocketConfig::default().read_buffer_size(READ_BUFFER_BYTES);
        let url = format!("wss://{}/v1/events{query}", self.address(node));
        let (mut socket, _) = Box::pin(client_async_with_config(url, stream, Some(config))).await?;
        socket.send(Message::text(hello.to_string())).await?;
        let ready = socket.next().await.context("the node sends a ready frame")??.into_text()?;
        ensure!(ready.starts_with(r#"{"type":"ready""#), "not ready: {ready}");
        Ok((socket, ready))
    }
}

/// Skips the checks of the benchmark's own nodes. They would take a third of the client's time for a handshake from the
/// CPUs that it shares with the nodes.
#[derive(Debug)]
struct TrustAll(Vec<SignatureScheme>);

impl ServerCertVerifier for TrustAll {
    fn verify_server_cert(
        &self,
        _certificate: &CertificateDer<'_>,
        _chain: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.clone()
    }
}

/// Returns the number after the first `prefix` in a frame, without parsing the JSON.
#[must_use]
pub(crate) fn number_in(frame: &str, prefix: &str) -> Option<usize> {
    let (_, rest) = frame.split_once(prefix)?;
    rest.split(|next: char| !next.is_ascii_digit()).next()?.parse().ok()
}
