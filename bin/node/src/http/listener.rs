//! The listening socket and connection limits. Each connection, including a WebSocket, holds a permit for its whole
//! lifetime. If no permit is available, the connection is closed without being read.

use std::{
    future::{Ready, ready},
    io,
    net::{IpAddr, SocketAddr, TcpListener},
    ops::{Deref, DerefMut},
    pin::Pin,
};

use axum::Router;
use axum_server::{
    Handle,
    accept::Accept,
    tls_rustls::{RustlsAcceptor, RustlsConfig},
};
use futures_util::{FutureExt as _, TryFutureExt as _, future::BoxFuture};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::{OwnedSemaphorePermit, watch},
};

use super::{
    Options, Patience,
    error::HttpError,
    limits,
    opening::Prompt,
    tls::{Reload, Tls},
};
use crate::{
    config::{Limits, size},
    metrics::{Clients, Open},
    service::{
        budget::{self, Share, Shares},
        throttle::neighbourhood,
    },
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
    pub(super) fn bind(options: &Options) -> Result<Self, HttpError> {
        let address = options.listen;
        if matches!(options.tls, Tls::Off) && !address.ip().is_loopback() {
            return Err(HttpError::PlainOutsideLoopback { address });
        }
        let public_name = options.public.as_ref().map(|public| public.at.host.as_str());
        let reload = Reload::new(&options.tls, public_name)?;
        let listen = |address| move |source| HttpError::Listen { address, source };
        let socket = TcpListener::bind(address).map_err(listen(address))?;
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

    pub(super) fn options(&self) -> &Options {
        &self.options
    }

    /// Returns a handle for reloading the certificate while serving.
    pub fn certificate(&self) -> Reload {
        self.reload.clone()
    }

    /// Serves clients and the dedicated metrics listener, if any, until `shutdown` is true. Then drains in-flight
    /// requests.
    pub(super) async fn serve_http(
        self,
        (router, metrics_router): (Router, Router),
        clients: Clients,
        mut shutdown: watch::Receiver<bool>,
    ) -> Result<(), HttpError> {
        let address = self.address;
        let drain = self.options.drain_timeout;
        let patience = self.options.patience;
        let handle = Handle::new();
        let stop = handle.clone();
        let metrics = self
            .metrics
            .map(|socket| tokio::spawn(scraped(socket, metrics_router, clients.clone()).boxed()));
        let stopper = tokio::spawn(
            async move {
                // A dropped sender also means shutdown.
                if shutdown.wait_for(|stop| *stop).await.is_err() {
                    tracing::debug!("the node stopped without signalling shutdown");
                }
                stop.graceful_shutdown(Some(drain));
            }
            .boxed(),
        );
        let bounds = self.options.limits;
        let door = Door::new(&bounds, clients, self.reload.config(), patience);
        let served = serve(self.socket, door, handle, router, (patience, &bounds));
        let result = served.await.map_err(|source| HttpError::Serve { address, source });
        stopper.abort();
        if let Some(metrics) = metrics {
            metrics.abort();
        }
        result
    }
}

async fn serve(
    socket: TcpListener,
    door: Door,
    handle: Handle<SocketAddr>,
    router: Router,
    (patience, bounds): (Patience, &Limits),
) -> io::Result<()> {
    let mut server = axum_server::from_tcp(socket)?.handle(handle);
    let builder = server.http_builder();
    builder
        .http1()
        .header_read_timeout(patience.head)
        .max_headers(size(bounds.headers))
        .max_buf_size(size(bounds.head_bytes));
    builder
        .http2()
        .max_concurrent_streams(limits::HTTP2_STREAMS_MAX)
        .max_header_list_size(u32::try_from(bounds.head_bytes).unwrap_or(u32::MAX))
        .keep_alive_interval(patience.head)
        .keep_alive_timeout(patience.head);
    let service = router.into_make_service_with_connect_info::<SocketAddr>();
    server.acceptor(Prompt::new(door, patience.head)).serve(service).await
}

/// Serves the metrics on loopback, including during shutdown. Scrapers need only a few connections.
async fn scraped(socket: TcpListener, router: Router, clients: Clients) {
    let few = limits::METRICS_CONNECTIONS_MAX;
    let bounds = Limits { connections: few, connections_per_address: few, ..Limits::DEFAULT };
    let patience = Patience::default();
    let door = Door::new(&bounds, clients, None, patience);
    if let Err(error) = serve(socket, door, Handle::new(), router, (patience, &bounds)).await {
        tracing::error!(%error, "the metrics listener failed");
    }
}

/// Applies the connection limits, and performs the TLS handshake if there is a certificate.
#[derive(Clone)]
enum Door {
    Plain(Places),
    Tls(RustlsAcceptor<Places>),
}

/// A plain or TLS connection as one type, so that the HTTP stack is compiled only once.
trait Connection: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Connection for T {}

impl Door {
    fn new(
        bounds: &Limits,
        clients: Clients,
        tls: Option<RustlsConfig>,
        patience: Patience,
    ) -> Self {
        let places = Places::new(bounds, clients);
        let Some(config) = tls else { return Self::Plain(places) };
        Self::Tls(
            RustlsAcceptor::new(config).handshake_timeout(patience.handshake).acceptor(places),
        )
    }
}

impl<S: Send + 'static> Accept<TcpStream, S> for Door {
    type Stream = Box<dyn Connection>;
    type Service = S;
    type Future = BoxFuture<'static, io::Result<(Self::Stream, S)>>;

    fn accept(&self, stream: TcpStream, service: S) -> Self::Future {
        fn boxed<T>((stream, _): (impl Connection + 'static, T)) -> Box<dyn Connection> {
            Box::new(stream)
        }
        let stream = match self {
            Self::Plain(places) => places.accept(stream, ()).map_ok(boxed).boxed(),
            Self::Tls(tls) => tls.accept(stream, ()).map_ok(boxed).boxed(),
        };
        stream.map_ok(|stream| (stream, service)).boxed()
    }
}

/// The total and per-address connection limits.
#[derive(Clone, Debug)]
struct Places {
    all: budget::Places,
    addresses: Shares<IpAddr>,
    metrics: Clients,
}

impl Places {
    fn new(bounds: &Limits, metrics: Clients) -> Self {
        Self {
            all: budget::Places::new(size(bounds.connections)),
            addresses: Shares::new(size(bounds.connections_per_address)),
            metrics,
        }
    }

    /// Acquires a permit for a connection from this address. The error is the config key of the exceeded limit.
    fn take(&self, from: IpAddr) -> Result<Place, &'static str> {
        let share = self.addresses.take(neighbourhood(from));
        Ok(Place {
            _share: share.ok_or("limits.connections_per_address")?,
            _place: self.all.take().ok_or("limits.connections")?,
            _open: self.metrics.connected(),
        })
    }
}

/// The permits that a connection holds until it closes.
#[derive(Debug)]
struct Place {
    _share: Share<IpAddr>,
    _place: OwnedSemaphorePermit,
    _open: Open,
}

impl<S> Accept<TcpStream, S> for Places {
    type Stream = Pin<Placed>;
    type Service = S;
    type Future = Ready<io::Result<(Pin<Placed>, S)>>;

    fn accept(&self, stream: TcpStream, service: S) -> Self::Future {
        let placed = stream.peer_addr().and_then(|from| {
            stream.set_nodelay(true)?;
            self.take(from.ip()).map_err(|limit| {
                self.metrics.connections_refused.inc();
                tracing::warn!(limit, "too many client connections; closing a new one");
                io::Error::from(io::ErrorKind::QuotaExceeded)
            })
        });
        ready(placed.map(|place| (Pin::new(Placed { stream, _place: place }), service)))
    }
}

/// A TCP stream together with its permit.
#[derive(Debug)]
struct Placed {
    stream: TcpStream,
    _place: Place,
}

impl Deref for Placed {
    type Target = TcpStream;

    fn deref(&self) -> &TcpStream {
        &self.stream
    }
}

impl DerefMut for Placed {
    fn deref_mut(&mut self) -> &mut TcpStream {
        &mut self.stream
    }
}
