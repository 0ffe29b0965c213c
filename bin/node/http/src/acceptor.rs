//! Admits a new connection: limits, TLS and tunnels. Each connection, including a WebSocket, holds a permit for its
//! whole lifetime. If no permit is available, the connection is closed without being read.

use std::{
    io,
    net::IpAddr,
    ops::{Deref, DerefMut},
    pin::Pin,
    sync::Arc,
    time::Duration,
};

use axum_server::{accept::Accept, tls_rustls::RustlsConfig};
use engine::{
    config::{Limits, size},
    metrics::{Clients, Open},
    service::concurrency::ConcurrencyLimit,
};
use futures_util::{FutureExt as _, future::BoxFuture};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::OwnedSemaphorePermit,
    time::timeout,
};
use tokio_rustls::{LazyConfigAcceptor, server::TlsStream};

use super::{
    address_limit::{AddressLimit, AddressPermit, WithPermit},
    forwarded::TrustedProxies,
    linger::Linger,
    tunnel::{self, TunneledClient, Tunnels},
};

/// Applies the connection limits, and performs the TLS handshake if there is a certificate.
#[derive(Clone)]
pub(crate) struct Acceptor {
    pub(crate) limits: ConnectionLimits,
    pub(crate) tls: Option<RustlsConfig>,
    pub(crate) handshake_timeout: Duration,
    pub(crate) tunnels: Option<Arc<Tunnels>>,
}

/// A plain or TLS connection as one type, so that the HTTP stack is compiled only once.
pub(crate) trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

impl<S: Send + 'static> Accept<TcpStream, S> for Acceptor {
    type Stream = Box<dyn Connection>;
    type Service = WithPermit<S>;
    type Future = BoxFuture<'static, io::Result<(Self::Stream, Self::Service)>>;

    fn accept(&self, stream: TcpStream, inner: S) -> Self::Future {
        let (stream, acceptor) = (self.limits.admit(stream), self.clone());
        async move {
            let stream = stream?;
            let (from, permit) = (stream.peer_addr()?.ip(), stream.address_permit.clone());
            let mut service =
                WithPermit { inner, permit, linger: stream.linger.clone(), client: None };
            let Some(tls) = &acceptor.tls else {
                return Ok((Box::new(Pin::new(stream)) as Self::Stream, service));
            };
            let (stream, client) =
                timeout(acceptor.handshake_timeout, acceptor.handshake(stream, tls)).await??;
            service.client = client;
            match acceptor.tunnels.filter(|tunnels| tunnels.applies_to(stream.get_ref().1)) {
                Some(tunnels) => Ok((tunnels.route(Box::new(stream), from).await?, service)),
                None => Ok((Box::new(stream) as Self::Stream, service)),
            }
        }
        .boxed()
    }
}

impl Acceptor {
    /// Performs the handshake with a client, or with a node that passes on a client's connection.
    async fn handshake(
        &self,
        stream: PermittedStream,
        tls: &RustlsConfig,
    ) -> io::Result<(TlsStream<Pin<PermittedStream>>, Option<TunneledClient>)> {
        let permit = stream.address_permit.clone();
        let start =
            LazyConfigAcceptor::new(rustls::server::Acceptor::default(), Pin::new(stream)).await?;
        let is_tunnel =
            start.client_hello().alpn().is_some_and(|offered| offered.eq([tunnel::PROTOCOL]));
        let Some(tunnels) = self.tunnels.as_ref().filter(|_| is_tunnel) else {
            return Ok((start.into_stream(tls.get_inner()).await?, None));
        };
        let (stream, client) = tunnels.accept(start).await?;
        permit.replace(self.limits.admit_address(client.0)?);
        Ok((stream, Some(client)))
    }
}

/// The total and per-address connection limits.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionLimits {
    all: ConcurrencyLimit,
    addresses: AddressLimit,
    metrics: Clients,
}

impl ConnectionLimits {
    pub(crate) fn new(client_limits: &Limits, proxies: TrustedProxies, metrics: Clients) -> Self {
        Self {
            all: ConcurrencyLimit::new(size(client_limits.connections)),
            addresses: AddressLimit::new(client_limits, proxies),
            metrics,
        }
    }

    /// Acquires the permits for a new connection.
    fn admit(&self, stream: TcpStream) -> io::Result<PermittedStream> {
        stream.set_nodelay(true)?;
        Ok(PermittedStream {
            address_permit: self.admit_address(stream.peer_addr()?.ip())?,
            permit: Some(self.all.take().ok_or_else(|| self.refuse("limits.connections"))?),
            linger: Linger::default(),
            _open: self.metrics.connected(),
            stream,
        })
    }

    fn admit_address(&self, from: IpAddr) -> io::Result<AddressPermit> {
        self.addresses.take(from).ok_or_else(|| self.refuse("limits.connections_per_address"))
    }

    fn refuse(&self, limit: &str) -> io::Error {
        self.metrics.connections_refused.inc();
        tracing::warn!(limit, "too many client connections; closing a new one");
        io::ErrorKind::QuotaExceeded.into()
    }
}

/// A TCP stream with the permits that it holds until it closes.
#[derive(Debug)]
struct PermittedStream {
    stream: TcpStream,
    address_permit: AddressPermit,
    permit: Option<OwnedSemaphorePermit>,
    linger: Linger,
    _open: Open,
}

impl Drop for PermittedStream {
    fn drop(&mut self) {
        self.linger.on_close(&self.stream, (self.permit.take(), self.address_permit.clone()));
    }
}

impl Deref for PermittedStream {
    type Target = TcpStream;

    fn deref(&self) -> &TcpStream {
        &self.stream
    }
}

impl DerefMut for PermittedStream {
    fn deref_mut(&mut self) -> &mut TcpStream {
        &mut self.stream
    }
}
