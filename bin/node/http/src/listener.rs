//! The listening sockets, and the HTTP server on them.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener},
    sync::{Arc, Weak},
    task::{Context, Poll},
};

use axum::Router;
use axum_server::Handle;
use engine::{
    config::{Limits, size},
    metrics::Clients,
};
use futures_util::{FutureExt as _, future::BoxFuture};
use replication::quic::Transport;
use socket2::{Domain, Socket, Type};
use tokio::{
    sync::watch,
    task::{JoinSet, yield_now},
};
use tower_service::Service;

use super::{
    Options, Timeouts,
    acceptor::{Acceptor, ConnectionLimits},
    error::HttpError,
    forwarded::TrustedProxies,
    limits,
    timeouts::TimeoutAcceptor,
    tls::{Reload, Tls},
    tunnel::Tunnels,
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
    transport: Option<Weak<Transport>>,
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
        let socket = listen_on(address).map_err(listen(address))?;
        let address = socket.local_addr().map_err(listen(address))?;
        let metrics = options
            .metrics_listen
            .map(|address| TcpListener::bind(address).map_err(listen(address)))
            .transpose()?;
        Ok(Self { socket, address, metrics, options: options.clone(), reload, transport: None })
    }

    /// Enables tunnels to and from the other nodes, with the certificates of this transport.
    #[must_use]
    pub fn with_peers(self, transport: &Arc<Transport>) -> Self {
        Self { transport: Some(Arc::downgrade(transport)), ..self }
    }

    pub(crate) fn tunnels(&self, service: &engine::service::Service) -> Option<Arc<Tunnels>> {
        Some(Arc::new(Tunnels::new(service.clone(), self.transport.clone()?, &self.options)))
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
        tunnels: Option<Arc<Tunnels>>,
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
        let _monitor: JoinSet<()> = tunnels.iter().cloned().map(Tunnels::monitor).collect();
        let acceptor = Acceptor {
            limits: connection_limits,
            tls: self.reload.config(),
            handshake_timeout: timeouts.handshake,
            tunnels,
        };
        let served = serve(self.socket, acceptor, handle, router, timeouts.headers, client_limits);
        let result = served.await.map_err(|source| HttpError::Serve { address, source });
        shutdown_task.abort();
        if let Some(metrics) = metrics {
            metrics.abort();
        }
        result
    }
}

/// Binds the client port. The IPv6 wildcard also covers IPv4, and only that on a host without IPv6.
fn listen_on(address: SocketAddr) -> io::Result<TcpListener> {
    let is_dual_stack = address.ip() == Ipv6Addr::UNSPECIFIED;
    let socket = match Socket::new(Domain::for_address(address), Type::STREAM, None) {
        Err(_) if is_dual_stack => {
            return listen_on((Ipv4Addr::UNSPECIFIED, address.port()).into());
        }
        socket => socket?,
    };
    if is_dual_stack {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(limits::LISTEN_BACKLOG)?;
    Ok(socket.into())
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
    let router = router.layer(axum::middleware::from_fn(crate::unread_body::middleware));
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
    let acceptor = Acceptor {
        limits: connection_limits,
        tls: None,
        handshake_timeout: timeouts.handshake,
        tunnels: None,
    };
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
