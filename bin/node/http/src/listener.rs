//! The listening socket and connection limits. Each connection, including a WebSocket, holds a permit for its whole
//! lifetime. If no permit is available, the connection is closed without being read.

use std::{
    io,
    net::{SocketAddr, TcpListener},
    ops::{Deref, DerefMut},
    pin::Pin,
    task::{Context, Poll},
};

use axum::Router;
use axum_server::{
    Handle,
    accept::Accept,
    tls_rustls::{RustlsAcceptor, RustlsConfig},
};
use engine::{
    config::{Limits, size},
    metrics::{Clients, Open},
    service::concurrency::ConcurrencyLimit,
};
use futures_util::{FutureExt as _, future::BoxFuture};
use socket2::SockRef;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::{OwnedSemaphorePermit, watch},
    task::yield_now,
};
use tower_service::Service;

use super::{
    Options, Timeouts,
    address_limit::{AddressLimit, AddressPermit, WithPermit},
    error::HttpError,
    forwarded::TrustedProxies,
    limits,
    timeouts::TimeoutAcceptor,
    tls::{Reload, Tls},
};

/// A listener whose port is already bound.
#[derive(Debug)]
pub struct Listener {
    socket: TcpListener,
    address: SocketAddr,
    /// The dedicated metrics listener.
    metrics: Option<TcpListener>,
    options: Options,
    reload: Reload,
}

impl Listener {
    pub(crate) fn bind(options: &Options) -> Result<Self, HttpError> {
        let address = options.listen;
        let is_exposed = matches!(options.tls, Tls::Off) && !address.ip().is_loopback();
        if is_exposed && options.trusted_proxies.is_empty() {
            return Err(HttpError::PlainOutsideLoopback { address });
        }
        let public_name = options.public.as_ref().map(|public| public.at.host.as_str());
        let reload = Reload::new(&options.tls, public_name)?;
        let listen = |address| move |source| HttpError::Listen { address, source };
        let socket = TcpListener::bind(address).map_err(listen(address))?;
        SockRef::from(&socket).listen(limits::LISTEN_BACKLOG).map_err(listen(address))?;
        let address = socket.local_addr().map_err(listen(address))?;
        let metrics = options
            .metrics_listen
            .map(|address| TcpListener::bind(address).map_err(listen(address)))
            .transpose()?;
        Ok(Self { socket, address, metrics, options: options.clone(), reload })
    }

    /// Returns the bound address, with the port that the OS chose if port 0 was configured.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn options(&self) -> &Options {
        &self.options
    }

    /// Returns a handle for reloading the certificate while serving.
    pub fn certificate(&self) -> Reload {
        self.reload.clone()
    }

    /// Serves clients and the dedicated metrics listener, if any, until `shutdown` is true. Then drains in-flight
    /// requests.
    pub(crate) async fn serve_http(
        self,
        router: Router,
        metrics_router: Router,
        clients: Clients,
        mut shutdown: watch::Receiver<bool>,
    ) -> Result<(), HttpError> {
        let address = self.address;
        let drain = self.options.drain_timeout;
        let timeouts = self.options.timeouts;
        let handle = Handle::new();
        let stop = handle.clone();
        let metrics = self.metrics.map(|socket| {
            tokio::spawn(serve_metrics(socket, metrics_router, clients.clone()).boxed())
        });
        let shutdown_task = tokio::spawn(
            async move {
                // A dropped sender also means shutdown.
                if shutdown.wait_for(|stop| *stop).await.is_err() {
                    tracing::debug!("the node stopped without signalling shutdown");
                }
                stop.graceful_shutdown(Some(drain));
            }
            .boxed(),
        );
        let client_limits = self.options.limits;
        let proxies = TrustedProxies::new(&self.options);
        let connection_limits = ConnectionLimits::new(&client_limits, proxies, clients);
        let acceptor = Acceptor::new(connection_limits, self.reload.config(), timeouts);
        let served = serve(self.socket, acceptor, handle, router, timeouts.headers, client_limits);
        let result = served.await.map_err(|source| HttpError::Serve { address, source });
        shutdown_task.abort();
        if let Some(metrics) = metrics {
            metrics.abort();
        }
        result
    }
}

async fn serve(
    socket: TcpListener,
    acceptor: Acceptor,
    handle: Handle<SocketAddr>,
    router: Router,
    header_timeout: std::time::Duration,
    client_limits: Limits,
) -> io::Result<()> {
    let mut server = axum_server::from_tcp(socket)?.handle(handle);
    let builder = server.http_builder();
    builder
        .http1()
        .header_read_timeout(header_timeout)
        .max_headers(size(client_limits.headers))
        .max_buf_size(size(client_limits.head_bytes));
    builder
        .http2()
        .max_concurrent_streams(limits::HTTP2_STREAMS_MAX)
        .max_header_list_size(u32::try_from(client_limits.head_bytes).unwrap_or(u32::MAX))
        .keep_alive_interval(header_timeout)
        .keep_alive_timeout(header_timeout);
    let inner = router.into_make_service_with_connect_info::<SocketAddr>();
    let service = Paced { inner, accepted: 0 };
    server.acceptor(TimeoutAcceptor::new(acceptor, header_timeout)).serve(service).await
}

/// Serves the metrics on loopback, including during shutdown. Scrapers need only a few connections.
async fn serve_metrics(socket: TcpListener, router: Router, clients: Clients) {
    let connections_max = limits::METRICS_CONNECTIONS_MAX;
    let client_limits = Limits {
        connections: connections_max,
        connections_per_address: connections_max,
        ..Limits::DEFAULT
    };
    let timeouts = Timeouts::default();
    let connection_limits =
        ConnectionLimits::new(&client_limits, TrustedProxies::default(), clients);
    let acceptor = Acceptor::new(connection_limits, None, timeouts);
    if let Err(error) =
        serve(socket, acceptor, Handle::new(), router, timeouts.headers, client_limits).await
    {
        tracing::error!(%error, "the metrics listener failed");
    }
}

/// Makes the accept loop yield after every few connections. A burst of them then waits in the kernel's backlog, where
/// it neither delays the consensus driver and the open sockets with its handshakes, nor counts against its address.
struct Paced<M> {
    inner: M,
    accepted: usize,
}

impl<M: Service<SocketAddr, Future: Send + 'static>> Service<SocketAddr> for Paced<M> {
    type Response = M::Response;
    type Error = M::Error;
    type Future = BoxFuture<'static, Result<M::Response, M::Error>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), M::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, from: SocketAddr) -> Self::Future {
        self.accepted = (self.accepted + 1) % limits::ACCEPTS_PER_TURN;
        let service = self.inner.call(from);
        if self.accepted == 0 { yield_now().then(|()| service).boxed() } else { service.boxed() }
    }
}

/// Applies the connection limits, and performs the TLS handshake if there is a certificate.
#[derive(Clone)]
struct Acceptor {
    limits: ConnectionLimits,
    tls: Option<RustlsAcceptor>,
}

/// A plain or TLS connection as one type, so that the HTTP stack is compiled only once.
trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

impl Acceptor {
    fn new(limits: ConnectionLimits, tls: Option<RustlsConfig>, timeouts: Timeouts) -> Self {
        let tls = tls.map(|tls| RustlsAcceptor::new(tls).handshake_timeout(timeouts.handshake));
        Self { limits, tls }
    }
}

impl<S: Send + 'static> Accept<TcpStream, S> for Acceptor {
    type Stream = Box<dyn Connection>;
    type Service = WithPermit<S>;
    type Future = BoxFuture<'static, io::Result<(Self::Stream, Self::Service)>>;

    fn accept(&self, stream: TcpStream, inner: S) -> Self::Future {
        let (stream, tls) = (self.limits.admit(stream), self.tls.clone());
        async move {
            let stream = stream?;
            let service = WithPermit { inner, permit: stream.address_permit.clone() };
            let stream: Self::Stream = match tls {
                Some(tls) => Box::new(tls.accept(Pin::new(stream), ()).await?.0),
                None => Box::new(Pin::new(stream)),
            };
            Ok((stream, service))
        }
        .boxed()
    }
}

/// The total and per-address connection limits.
#[derive(Clone, Debug)]
struct ConnectionLimits {
    all: ConcurrencyLimit,
    addresses: AddressLimit,
    metrics: Clients,
}

impl ConnectionLimits {
    fn new(client_limits: &Limits, proxies: TrustedProxies, metrics: Clients) -> Self {
        Self {
            all: ConcurrencyLimit::new(size(client_limits.connections)),
            addresses: AddressLimit::new(client_limits, proxies),
            metrics,
        }
    }

    /// Acquires the permits for a new connection.
    fn admit(&self, stream: TcpStream) -> io::Result<PermittedStream> {
        let refuse = |limit: &str| {
            self.metrics.connections_refused.inc();
            tracing::warn!(limit, "too many client connections; closing a new one");
            io::Error::from(io::ErrorKind::QuotaExceeded)
        };
        let address_permit = self.addresses.take(stream.peer_addr()?.ip());
        stream.set_nodelay(true)?;
        Ok(PermittedStream {
            address_permit: address_permit
                .ok_or_else(|| refuse("limits.connections_per_address"))?,
            _permit: self.all.take().ok_or_else(|| refuse("limits.connections"))?,
            _open: self.metrics.connected(),
            stream,
        })
    }
}

/// A TCP stream with the permits that it holds until it closes.
#[derive(Debug)]
struct PermittedStream {
    stream: TcpStream,
    address_permit: AddressPermit,
    _permit: OwnedSemaphorePermit,
    _open: Open,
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
