//! The client API of a node: HTTP and JSON under `/v1`, live events and pipelined sends on a
//! WebSocket, and the web page that uses them.
//!
//! ```text
//! client -> listener (TLS, places) -> origin -> routes -> api::* -> Call
//!                                                      -> events -> Call::follow, send
//!                                                      -> page
//! ```
//!
//! What always holds:
//! - This room only translates: what may be done, and by whom, is for `service` to say.
//! - Whatever comes from outside is bounded (`limits`) and answered with the one error object
//!   (`error`).

mod api;
mod auth;
mod cookie;
mod error;
mod events;
mod json;
pub mod limits;
mod listener;
mod openapi;
mod opening;
mod origin;
mod page;
pub mod parsers;
mod range;
mod request;
#[cfg(test)]
mod schema;
mod scrape;
mod tls;
mod tus;
mod underway;
mod waiting;
mod wire;

#[cfg(test)]
mod tests;

use std::{convert::Infallible, net::SocketAddr, sync::Arc, time::Duration};

use axum::{
    Router,
    body::HttpBody as _,
    extract::{ConnectInfo, MatchedPath, Request, State},
    http::{HeaderName, HeaderValue, Method, header},
    middleware::{Next, from_fn, from_fn_with_state},
    response::{IntoResponse, Response},
};
use chat::TokenHash;
pub use error::HttpError;
use error::Refusal;
use futures_util::{FutureExt as _, TryFutureExt as _, future::BoxFuture};
pub use listener::Listener;
pub use tls::{Identity, Reload, Tls};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, timeout},
};
pub(crate) use waiting::serve as serve_waiting;

use crate::{
    config::{ClientUrl, Limits, size},
    service::{Call, Gateway, GatewayError, Service, budget::Places, shares::InFlight},
};

const INDEX: HeaderName = HeaderName::from_static("holdfast-index");
const AGE_MS: HeaderName = HeaderName::from_static("holdfast-age-ms");
const TIME: HeaderName = HeaderName::from_static("holdfast-time");

/// How the client API is served.
#[derive(Clone, Debug)]
pub struct Options {
    /// The address to listen on.
    pub listen: SocketAddr,
    /// TLS, or plain HTTP on loopback.
    pub tls: Tls,
    /// Host names under which clients reach this node, besides those of the cluster's client URLs.
    pub names: Vec<String>,
    /// The one address of the team, whose name leads to all nodes.
    pub public: Option<ClientUrl>,
    /// The hash of the token that opens the metrics.
    pub metrics_token: Option<TokenHash>,
    /// A loopback address at which the metrics need no token.
    pub metrics_listen: Option<SocketAddr>,
    /// What clients may take.
    pub limits: Limits,
    /// A write is answered within this time, if only with "outcome unknown".
    pub request_timeout: Duration,
    /// At shutdown, requests already begun have this long to end.
    pub drain_timeout: Duration,
    /// How long clients are waited for.
    pub patience: Patience,
    /// The bounds of a WebSocket.
    pub sockets: Sockets,
}

/// How long a client is waited for that owes the node its next words.
#[derive(Clone, Copy, Debug)]
pub struct Patience {
    /// A TLS handshake.
    pub handshake: Duration,
    /// The head of a request, from the moment the connection is free for it.
    pub head: Duration,
    /// The body of a request.
    pub body: Duration,
    /// The first frame of a WebSocket.
    pub hello: Duration,
}

impl Default for Patience {
    fn default() -> Self {
        Self {
            handshake: limits::HANDSHAKE_TIMEOUT,
            head: limits::HEAD_READ_TIMEOUT,
            body: limits::BODY_READ_TIMEOUT,
            hello: limits::HELLO_TIMEOUT,
        }
    }
}

/// The bounds of a WebSocket.
#[derive(Clone, Copy, Debug)]
pub struct Sockets {
    /// One write may take this long: then the client counts as too slow.
    pub write_timeout: Duration,
    /// A ping goes to the client this often.
    pub ping_interval: Duration,
    /// A client from which nothing came for this long is gone.
    pub silence_max: Duration,
}

impl Default for Sockets {
    fn default() -> Self {
        Self {
            write_timeout: limits::FRAME_WRITE_TIMEOUT,
            ping_interval: limits::PING_INTERVAL,
            silence_max: limits::SILENCE_MAX,
        }
    }
}

impl Options {
    /// The defaults, on an address of one's own.
    pub fn new(listen: SocketAddr, tls: Tls) -> Self {
        Self {
            listen,
            tls,
            names: Vec::new(),
            public: None,
            metrics_token: None,
            metrics_listen: None,
            limits: Limits::DEFAULT,
            request_timeout: limits::REQUEST_TIMEOUT,
            drain_timeout: limits::DRAIN_TIMEOUT,
            patience: Patience::default(),
            sockets: Sockets::default(),
        }
    }
}

/// Takes the address and reads the certificate, so that a port in use is known before anything is
/// started.
///
/// # Errors
/// The address is taken, plain HTTP was asked for outside loopback, or the certificate cannot be
/// used.
pub fn bind(options: &Options) -> Result<Listener, HttpError> {
    Listener::bind(options)
}

impl Gateway for Listener {
    fn serve(
        self: Box<Self>,
        service: Service,
        shutdown: watch::Receiver<bool>,
    ) -> BoxFuture<'static, Result<(), GatewayError>> {
        serve(*self, service, shutdown).map_err(Into::into).boxed()
    }
}

async fn serve(
    listener: Listener,
    service: Service,
    shutdown: watch::Receiver<bool>,
) -> Result<(), HttpError> {
    let drain = listener.options().drain_timeout;
    let (sockets, mut ended) = mpsc::channel(1);
    let api = Api::new(service, listener.options(), shutdown.clone(), sockets);
    let clients = api.service.metrics().clients.clone();
    let routers = (router(api.clone()), scrape::open(api));
    let result = listener.serve_http(routers, clients, shutdown).await;
    // The listener does not know of WebSockets: each holds a sender until it has ended.
    if timeout(drain, ended.recv()).await.is_err() {
        tracing::warn!("some WebSockets did not end in time");
    }
    result
}

/// What every handler works with.
#[derive(Clone)]
struct Api {
    service: Service,
    websockets: Places,
    limits: Limits,
    names: Arc<origin::Names>,
    metrics_token: Option<TokenHash>,
    request_timeout: Duration,
    patience: Patience,
    sockets: Sockets,
    pictures: events::Gallery,
    proxy: events::Proxy,
    rendered: Arc<events::Rendered>,
    shutdown: watch::Receiver<bool>,
    /// Nothing is ever sent here: the node ends only when every holder has dropped its sender.
    _alive: mpsc::Sender<Infallible>,
}

impl Api {
    fn new(
        service: Service,
        options: &Options,
        shutdown: watch::Receiver<bool>,
        alive: mpsc::Sender<Infallible>,
    ) -> Self {
        let every = options.sockets.ping_interval;
        let pictures = events::Gallery::open(service.clone(), every, shutdown.clone());
        Self {
            service,
            websockets: Places::new(size(options.limits.websockets)),
            limits: options.limits,
            names: Arc::new(origin::Names::new(options)),
            metrics_token: options.metrics_token,
            request_timeout: options.request_timeout,
            patience: options.patience,
            sockets: options.sockets,
            pictures,
            proxy: events::Proxy::default(),
            rendered: Arc::default(),
            shutdown,
            _alive: alive,
        }
    }

    /// A call that is given up when the node's patience ends.
    fn call(&self) -> Call {
        self.service.call(Instant::now() + self.request_timeout)
    }
}

fn router(api: Api) -> Router {
    let routes = api::routes()
        .fallback(async || {
            Refusal::not_found("there is no such path", "compare it with the API of this version")
        })
        .method_not_allowed_fallback(async || Refusal::method_not_allowed())
        .layer(from_fn_with_state(api.clone(), frame))
        .layer(from_fn_with_state(api.clone(), origin::guard))
        .layer(from_fn_with_state(api.clone(), measure))
        .with_state(api);
    // The layers of a router run after routing, which is too late to override the method.
    Router::new().fallback_service(routes).layer(from_fn(tus::middleware))
}

/// The outermost layer counts each answer under the pattern of its route, never under its path.
async fn measure(State(api): State<Api>, request: Request, next: Next) -> Response {
    let begun = Instant::now();
    let method = request.method().clone();
    let route = request.extensions().get::<MatchedPath>().cloned();
    let response = next.run(request).await;
    let route = route.as_ref().map_or("none", MatchedPath::as_str);
    let (code, span) = (response.status().as_u16(), begun.elapsed());
    api.service.metrics().clients.answered(method.as_str(), route, code, span);
    response
}

/// Around every request: a place among those in flight, the key of a write, and the marks of log
/// and clock on the answer, whatever it is.
async fn frame(State(api): State<Api>, mut request: Request, next: Next) -> Response {
    let is_stale = request::asks_stale(request.uri().query());
    let age = is_stale.then(|| (Instant::now(), api.service.age_ms()));
    // The index told by an answer that shows nothing of the state.
    let mut index = api.service.applied_now();
    let mut response = match begin(&api, &mut request) {
        Err(refusal) => refusal.into_response(),
        Ok(Begun { place, key, patience }) => {
            // The node gives up before the client does, so that the client learns whether anything was done.
            let patience = patience.map_or(api.request_timeout, |own| own.min(api.request_timeout));
            let call = api.service.call(Instant::now() + patience);
            request.extensions_mut().insert(call.clone());
            let mut response = next.run(request).await;
            index = call.index().unwrap_or(index);
            drop(place);
            if let Some(value) = key {
                response.headers_mut().insert(request::IDEMPOTENCY_KEY, value);
            }
            response
        }
    };
    let headers = response.headers_mut();
    if let Some(age) = age {
        headers.insert(AGE_MS, HeaderValue::from(age_since(age)));
        api.service.refresh(api.request_timeout);
    }
    headers.insert(INDEX, HeaderValue::from(index));
    if let Ok(time) = HeaderValue::from_str(&wire::rfc3339(api.service.clock_us())) {
        headers.insert(TIME, time);
    }
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

/// The age of the state that a stale read looked at: the age at the read's beginning, and the time since. The
/// state may have been proved current after the look, so its present age would be too low.
fn age_since((begun, age_ms): (Instant, u64)) -> u64 {
    age_ms.saturating_add(u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX))
}

/// What a request holds while it is answered, and what its head said.
struct Begun {
    place: (tokio::sync::OwnedSemaphorePermit, Option<InFlight>),
    key: Option<HeaderValue>,
    patience: Option<Duration>,
}

fn begin(api: &Api, request: &mut Request) -> Result<Begun, Refusal> {
    request::check_count(request.headers(), size(api.limits.headers))?;
    let bytes = weight(request, size(api.limits.body_bytes));
    let place = (api.service.room(bytes)?, charge(api, request, bytes)?);
    let patience = request::patience(request.headers())?;
    if matches!(*request.method(), Method::GET | Method::HEAD | Method::OPTIONS) {
        return Ok(Begun { place, key: None, patience });
    }
    let key = request::Key::of(request.headers(), &api.service)?;
    request.extensions_mut().insert(key);
    Ok(Begun { place, key: HeaderValue::from_str(&key.id.to_string()).ok(), patience })
}

/// Charges a request to the share of its account or address. Health checks and metrics are free.
fn charge(api: &Api, request: &Request, bytes: usize) -> Result<Option<InFlight>, Refusal> {
    let from = request.extensions().get::<ConnectInfo<SocketAddr>>();
    let Some(ConnectInfo(from)) = from.filter(|_| bytes > 0) else { return Ok(None) };
    // The route reports a malformed header.
    let token = auth::bearer(request.headers()).ok().flatten();
    Ok(Some(api.service.charge_request(token, from.ip(), bytes)?))
}

/// What a request counts for among the bytes in flight. Health checks and metrics count nothing, so that they are
/// answered however busy the node is.
fn weight(request: &Request, body_bytes_max: usize) -> usize {
    if matches!(request.uri().path(), "/healthz" | "/readyz" | scrape::PATH) {
        return 0;
    }
    let size = usize::try_from(request.body().size_hint().upper().unwrap_or(u64::MAX));
    size.unwrap_or(usize::MAX).clamp(limits::REQUEST_BYTES_MIN, body_bytes_max)
}
