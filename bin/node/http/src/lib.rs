//! The node's client API: HTTP and JSON under `/v1`, a WebSocket for live events and pipelined sends, and the web
//! client.
//!
//! ```text
//! client -> listener (TLS, connection limits) -> forwarded -> origin -> routes -> api::* -> service
//!                                                                              -> ws -> service
//!                                                                              -> slack -> slack_api -> service
//!                                                                              -> mcp -> mcp_api -> service
//!                                                                              -> web_client, help
//! ```
//!
//! Invariants:
//! - This crate only translates the protocol. `service` makes all permission decisions.
//! - All client input is limited (`limits`), and every failure returns the same error object (`error`).

mod acceptor;
mod access;
mod address_limit;
mod api;
mod auth;
mod compression;
mod cookie;
mod error;
mod forwarded;
mod help;
mod in_flight;
mod json;
pub mod limits;
mod linger;
mod listener;
mod mcp;
mod metrics;
mod node_signature;
mod not_ready;
mod openapi;
mod origin;
pub mod parsers;
mod range;
mod render;
mod request;
#[cfg(test)]
mod schema;
mod slack;
mod timeouts;
mod tls;
mod tunnel;
mod tus;
mod unread_body;
mod web_client;
mod wire;
mod ws;

#[cfg(test)]
mod tests;

use std::{net::SocketAddr, ops::Deref, sync::Arc, time::Duration};

use address_limit::{AddressLimit, AddressPermit};
pub use api::{
    offsite::{OffsiteRecord, OffsiteSetting, SetOffsite},
    password_resets::{NewRescueLink, RescueLink},
};
use axum::{
    Extension, Router,
    body::HttpBody as _,
    extract::{MatchedPath, Request, State},
    http::{HeaderName, HeaderValue, Method, header},
    middleware::{Next, from_fn, from_fn_with_state},
    response::{IntoResponse, Response},
};
use chat::TokenHash;
use engine::{
    config::{ClientUrl, Limits, size},
    joining::signature::RequestKey,
    service::{RequestContext, Service, concurrency::ConcurrencyLimit, shares::InFlight},
};
use error::ApiError;
pub use error::HttpError;
use futures_util::{FutureExt as _, future::BoxFuture};
pub use help::Manual;
use ipnet::IpNet;
pub use listener::Listener;
pub use not_ready::serve as serve_not_ready;
pub use tls::{AcmeCertificates, Identity, Reload, Tls};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, timeout},
};

const INDEX: HeaderName = HeaderName::from_static("holdfast-index");
const AGE_MS: HeaderName = HeaderName::from_static("holdfast-age-ms");
const TIME: HeaderName = HeaderName::from_static("holdfast-time");

/// Configuration of the client API.
#[derive(Clone, Debug)]
pub struct Options {
    /// The address to listen on.
    pub listen: SocketAddr,
    /// TLS, or plain HTTP for loopback and trusted proxies.
    pub tls: Tls,
    /// Reverse proxies that may use plain HTTP, and whose `X-Forwarded-For` header supplies the client's address.
    pub trusted_proxies: Vec<IpNet>,
    /// Host names that clients may use for this node, in addition to those in the cluster's client URLs.
    pub names: Vec<String>,
    /// The team's public URL, whose host name resolves to all nodes.
    pub public: Option<ClientUrl>,
    /// Whether `outbound.allow` lists any host or network.
    pub allows_private_receivers: bool,
    /// The hash of the token that grants access to the metrics.
    pub metrics_token: Option<TokenHash>,
    /// The key with which `node invite` signs its requests.
    pub request_key: Option<RequestKey>,
    /// A loopback address at which the metrics need no token.
    pub metrics_listen: Option<SocketAddr>,
    /// The manual to serve at `/help`.
    pub manual: Option<Manual>,
    /// Resource limits for clients.
    pub limits: Limits,
    /// Deadline for responding to a write, even if only with "outcome unknown".
    pub request_timeout: Duration,
    /// Time allowed at shutdown for in-flight requests to finish.
    pub drain_timeout: Duration,
    /// Client read timeouts.
    pub timeouts: Timeouts,
    /// WebSocket timeouts.
    pub sockets: WebSocketTimeouts,
}

/// Client read timeouts.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// For the TLS handshake.
    pub handshake: Duration,
    /// For a request's headers, measured from when the connection becomes idle.
    pub headers: Duration,
    /// For a request's body.
    pub body: Duration,
    /// For the first frame of a WebSocket.
    pub hello: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self {
            handshake: limits::HANDSHAKE_TIMEOUT,
            headers: limits::HEADER_READ_TIMEOUT,
            body: limits::BODY_READ_TIMEOUT,
            hello: limits::HELLO_TIMEOUT,
        }
    }
}

/// WebSocket timeouts.
#[derive(Clone, Copy, Debug)]
pub struct WebSocketTimeouts {
    /// Deadline for one write. A client that misses it is disconnected as too slow.
    pub write_timeout: Duration,
    /// Interval between pings.
    pub ping_interval: Duration,
    /// A client that sends nothing for this long is disconnected.
    pub idle_timeout: Duration,
}

impl Default for WebSocketTimeouts {
    fn default() -> Self {
        Self {
            write_timeout: limits::FRAME_WRITE_TIMEOUT,
            ping_interval: limits::PING_INTERVAL,
            idle_timeout: limits::IDLE_TIMEOUT,
        }
    }
}

impl Options {
    /// Returns the default options for the given address and TLS mode.
    pub fn new(listen: SocketAddr, tls: Tls) -> Self {
        Self {
            listen,
            tls,
            trusted_proxies: Vec::new(),
            names: Vec::new(),
            public: None,
            allows_private_receivers: true,
            metrics_token: None,
            request_key: None,
            metrics_listen: None,
            manual: None,
            limits: Limits::DEFAULT,
            request_timeout: limits::REQUEST_TIMEOUT,
            drain_timeout: limits::DRAIN_TIMEOUT,
            timeouts: Timeouts::default(),
            sockets: WebSocketTimeouts::default(),
        }
    }
}

/// Binds the address and loads the certificate, so that a port conflict is detected before anything else starts.
///
/// # Errors
/// The address is in use, plain HTTP is configured on a non-loopback address without a trusted proxy, or the
/// certificate is unusable.
pub fn bind(options: &Options) -> Result<Listener, HttpError> {
    Listener::bind(options)
}

impl Listener {
    /// Serves clients until `shutdown` is true and in-flight requests have completed.
    pub fn serve(
        self,
        service: Service,
        shutdown: watch::Receiver<bool>,
    ) -> BoxFuture<'static, Result<(), HttpError>> {
        // Boxed, so that the server is compiled only in this crate.
        serve(self, service, shutdown).boxed()
    }
}

async fn serve(
    listener: Listener,
    service: Service,
    shutdown: watch::Receiver<bool>,
) -> Result<(), HttpError> {
    let drain = listener.options().drain_timeout;
    let (sockets, mut ended) = mpsc::channel(1);
    let tunnels = listener.tunnels(&service);
    let api = Api::new(service, listener.options(), shutdown.clone(), sockets);
    let clients = api.service.metrics().clients.clone();
    let (router, metrics_router) = (router(api.clone()), metrics::open_router(api));
    let result = listener.serve_http(router, metrics_router, clients, tunnels, shutdown).await;
    // The listener does not track WebSockets. Each one holds a sender until it closes.
    if timeout(drain, ended.recv()).await.is_err() {
        tracing::warn!("some WebSockets did not close before the drain timeout");
    }
    result
}

/// A handle to the state that all handlers share. Every middleware clones it several times per request.
#[derive(Clone)]
struct Api(Arc<ApiState>);

struct ApiState {
    service: Service,
    websockets: ConcurrencyLimit,
    /// `limits.connections_per_address` for clients behind a proxy, whose addresses the listener does not see.
    proxied_websockets: AddressLimit,
    trusted_proxies: forwarded::TrustedProxies,
    limits: Limits,
    names: origin::Names,
    metrics_token: Option<TokenHash>,
    request_key: Option<RequestKey>,
    manual: Option<Manual>,
    request_timeout: Duration,
    allows_private_receivers: bool,
    has_tls: bool,
    timeouts: Timeouts,
    sockets: WebSocketTimeouts,
    cluster_status: ws::StatusPublisher,
    proxy: ws::ProxyDetector,
    frame_cache: Arc<ws::FrameCache>,
    shutdown: watch::Receiver<bool>,
    /// Never sent on. Shutdown waits until every handle has been dropped.
    _alive: mpsc::Sender<!>,
}

impl Deref for Api {
    type Target = ApiState;

    fn deref(&self) -> &ApiState {
        &self.0
    }
}

impl Api {
    fn new(
        service: Service,
        options: &Options,
        shutdown: watch::Receiver<bool>,
        alive: mpsc::Sender<!>,
    ) -> Self {
        let trusted_proxies = forwarded::TrustedProxies::new(options);
        let heartbeat_interval = options.sockets.ping_interval;
        let cluster_status =
            ws::StatusPublisher::open(service.clone(), heartbeat_interval, shutdown.clone());
        Self(Arc::new(ApiState {
            service,
            websockets: ConcurrencyLimit::new(size(options.limits.websockets)),
            proxied_websockets: AddressLimit::new(&options.limits, trusted_proxies.clone()),
            trusted_proxies,
            limits: options.limits,
            names: origin::Names::new(options),
            metrics_token: options.metrics_token,
            request_key: options.request_key.clone(),
            manual: options.manual,
            request_timeout: options.request_timeout,
            allows_private_receivers: options.allows_private_receivers,
            has_tls: !matches!(options.tls, Tls::Off),
            timeouts: options.timeouts,
            sockets: options.sockets,
            cluster_status,
            proxy: ws::ProxyDetector::default(),
            frame_cache: Arc::default(),
            shutdown,
            _alive: alive,
        }))
    }

    /// Returns a request context with the default deadline.
    fn call(&self) -> RequestContext {
        self.service.request_context(Instant::now() + self.request_timeout)
    }
}

fn router(api: Api) -> Router {
    let admitted = api::routes()
        .merge(help::routes(api.manual))
        .fallback(async || {
            ApiError::not_found(
                "no such path",
                "see /v1/openapi.json for the paths of this version",
            )
        })
        .method_not_allowed_fallback(async || ApiError::method_not_allowed())
        .layer(from_fn_with_state(api.clone(), admit));
    // The origin and address of a WebSocket's requests were checked when it opened.
    let socket_routes = admitted
        .clone()
        .layer(from_fn_with_state(api.clone(), record_metrics))
        .with_state(api.clone());
    let routes = admitted
        .layer(Extension(ws::SocketRoutes::new(socket_routes)))
        .layer(from_fn(compression::middleware))
        .layer(from_fn_with_state(api.clone(), origin::guard))
        .layer(from_fn_with_state(api.clone(), forwarded::guard))
        .layer(from_fn_with_state(api.clone(), record_metrics))
        .with_state(api);
    // The layers of a router run after routing, which is too late to override the method.
    Router::new().fallback_service(routes).layer(from_fn(tus::middleware))
}

/// Outermost middleware: records metrics for each response, labelled by route pattern and never by path.
async fn record_metrics(State(api): State<Api>, request: Request, next: Next) -> Response {
    let started = Instant::now();
    let method = request.method().clone();
    let route = request.extensions().get::<MatchedPath>().cloned();
    let response = next.run(request).await;
    let route = route.as_ref().map_or("none", MatchedPath::as_str);
    let (code, latency) = (response.status().as_u16(), started.elapsed());
    api.service.metrics().clients.record_request(method.as_str(), route, code, latency);
    response
}

/// Middleware for every request: applies admission control, resolves the idempotency key of a write, and adds the
/// log index and time headers to the response.
async fn admit(State(api): State<Api>, mut request: Request, next: Next) -> Response {
    let is_stale = request::is_stale_read(request.uri().query());
    let age = is_stale.then(|| (Instant::now(), api.service.age_ms()));
    // The index to report if the handler reads no state.
    let mut index = api.service.applied_index();
    let mut response = match try_admit(&api, &mut request) {
        Err(api_error) => api_error.into_response(),
        Ok(Admitted { permits, key, timeout }) => {
            // Time out before the client does, so that it learns whether the request took effect.
            let timeout = timeout.map_or(api.request_timeout, |client_timeout| {
                client_timeout.min(api.request_timeout)
            });
            let call = api.service.request_context(Instant::now() + timeout);
            let call =
                if access::is_open_to_guests(&request) { call.open_to_guests() } else { call };
            request.extensions_mut().insert(call.clone());
            let mut response = if node_signature::is_signed(&request) {
                Box::pin(node_signature::run(&api, request, next)).await.into_response()
            } else {
                next.run(request).await
            };
            index = call.index().unwrap_or(index);
            drop(permits);
            if let Some(value) = key {
                response.headers_mut().insert(request::IDEMPOTENCY_KEY, value);
            }
            response
        }
    };
    let headers = response.headers_mut();
    if let Some((started, age_ms)) = age {
        headers.insert(AGE_MS, HeaderValue::from(age_since(started, age_ms)));
        api.service.refresh(api.request_timeout);
    }
    headers.insert(INDEX, HeaderValue::from(index));
    if let Ok(time) = HeaderValue::from_str(&engine::clock::utc::rfc3339(api.service.clock_us())) {
        headers.insert(TIME, time);
    }
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

/// Returns the age of the state that a stale read saw: its age when the read began, plus the time since. The state
/// may have been confirmed current after the read, so its present age would be too low.
fn age_since(started: Instant, age_ms: u64) -> u64 {
    age_ms.saturating_add(u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX))
}

/// An admitted request: the permits it holds while in flight, and its parsed headers.
struct Admitted {
    permits: Option<(tokio::sync::OwnedSemaphorePermit, Option<InFlight>)>,
    key: Option<HeaderValue>,
    timeout: Option<Duration>,
}

fn try_admit(api: &Api, request: &mut Request) -> Result<Admitted, ApiError> {
    request::check_header_count(request.headers(), size(api.limits.headers))?;
    if api::hooks::is_post(request) || slack::is_route(request) {
        return Ok(Admitted { permits: None, key: None, timeout: None });
    }
    let bytes = request_cost(request, size(api.limits.body_bytes));
    let permits = Some((api.service.reserve(bytes)?, charge(api, request, bytes)?));
    let timeout = request::client_timeout(request.headers())?;
    if matches!(*request.method(), Method::GET | Method::HEAD | Method::OPTIONS) {
        return Ok(Admitted { permits, key: None, timeout });
    }
    let key = request::Key::of(request.headers(), &api.service)?;
    request.extensions_mut().insert(key);
    Ok(Admitted { permits, key: HeaderValue::from_str(&key.id.to_string()).ok(), timeout })
}

/// Charges a request to the in-flight quota of its account or address. Health checks and metrics are exempt.
fn charge(api: &Api, request: &Request, bytes: usize) -> Result<Option<InFlight>, ApiError> {
    let from = request.extensions().get::<request::Remote>();
    let Some(request::Remote(from)) = from.filter(|_| bytes > 0) else { return Ok(None) };
    // The route reports a malformed header.
    let token = auth::bearer(api, request.headers()).ok().flatten();
    let in_flight = api.service.charge_request(token, *from, bytes)?;
    if let InFlight::Account { account, .. } = in_flight
        && let Some(permit) = request.extensions().get::<AddressPermit>()
    {
        permit.transfer_to(account);
    }
    Ok(Some(in_flight))
}

/// Returns a request's cost against the in-flight byte limit. Health checks, metrics and the manual cost nothing, so
/// that they work on an overloaded node.
fn request_cost(request: &Request, body_bytes_max: usize) -> usize {
    let path = request.uri().path();
    if matches!(path, "/healthz" | "/readyz" | metrics::PATH) || path.starts_with("/help") {
        return 0;
    }
    let size = usize::try_from(request.body().size_hint().upper().unwrap_or(u64::MAX));
    size.unwrap_or(usize::MAX).clamp(limits::REQUEST_BYTES_MIN, body_bytes_max)
}
