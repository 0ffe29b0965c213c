//! API requests over the WebSocket. A browser's HTTP connection closes when it is idle, so an occasional request costs
//! the node a TLS handshake and the memory of a second connection. With thousands of browsers, that is most of its load.
//!
//! Invariants:
//! - A request runs the handler, authentication and admission control of its HTTP route. The socket's session grants
//!   it nothing.
//! - Only the routes with the flag `socket`, and the listed headers, are served. None of them streams or needs a cookie.
//! - A request runs to its end even if the socket closes, so that a page's last read marker is stored.

use std::{collections::BTreeMap, net::IpAddr};

use axum::{
    Router,
    body::{Body, to_bytes},
    extract::Request,
    http::StatusCode,
    middleware::{Next, from_fn},
    response::{IntoResponse as _, Response},
};
use futures_util::{FutureExt as _, StreamExt as _, stream::FuturesUnordered};
use serde::{Deserialize, Serialize};
use serde_json::{Value, value::RawValue};
use tokio::task::JoinHandle;
use tower_service::Service as _;
#[cfg(test)]
use utoipa::ToSchema;

use super::{
    frame::json,
    socket::{CloseReason, Socket},
};
use crate::{access::Access, limits, request::Remote};

const REQUEST_HEADERS: &[&str] = &[
    "authorization",
    "content-type",
    "holdfast-at-index",
    "holdfast-min-index",
    "holdfast-timeout-ms",
    "idempotency-key",
];
const RESPONSE_HEADERS: &[&str] =
    &["holdfast-age-ms", "holdfast-index", "holdfast-time", "idempotency-key", "retry-after"];
/// The router's status for a route that is not listed. No handler returns it.
const UNLISTED: StatusCode = StatusCode::MISDIRECTED_REQUEST;

/// An HTTP request of the API. The node responds with a `ResponseFrame`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct RequestFrame {
    /// Any number. The response repeats it.
    id: u32,
    method: String,
    /// The path and the query string.
    path: String,
    /// The headers, including `Authorization`.
    headers: BTreeMap<String, String>,
    #[cfg_attr(test, schema(value_type = Option<Object>))]
    body: Option<Value>,
}

/// The result of a `request` frame. Results arrive in any order.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum ResponseFrame<'a> {
    /// The HTTP response.
    Response {
        id: u32,
        status: u16,
        #[cfg_attr(test, schema(value_type = BTreeMap<String, String>))]
        headers: BTreeMap<&'static str, &'a str>,
        /// The JSON body, or null if the response has none.
        #[cfg_attr(test, schema(value_type = Option<Object>))]
        body: Option<&'a RawValue>,
    },
    /// The route or a header is not supported here, or the response is too large. Repeat the request over HTTP.
    UseHttp { id: u32 },
}

/// The API's routes, limited to those with the flag `socket`.
#[derive(Clone)]
pub(crate) struct SocketRoutes(Router);

/// One socket's requests in flight.
pub(super) struct Requests {
    routes: SocketRoutes,
    client: IpAddr,
    in_flight: FuturesUnordered<JoinHandle<Result<String, CloseReason>>>,
}

impl SocketRoutes {
    pub(crate) fn new(all: Router) -> Self {
        Self(all.layer(from_fn(only_listed)))
    }
}

async fn only_listed(request: Request, next: Next) -> Response {
    if Access::Socket.admits(request.method(), &request) {
        next.run(request).await
    } else {
        UNLISTED.into_response()
    }
}

impl Requests {
    pub(super) fn new(routes: SocketRoutes, client: IpAddr) -> Self {
        Self { routes, client, in_flight: FuturesUnordered::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.in_flight.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.in_flight.len() >= limits::SOCKET_REQUESTS_MAX
    }

    pub(super) fn start(&self, frame: RequestFrame) {
        let (id, routes) = (frame.id, self.routes.clone());
        let request = frame.into_request(self.client);
        self.in_flight.push(tokio::spawn(async move {
            let response = serve(routes, id, request).await;
            response.unwrap_or_else(|| json(&ResponseFrame::UseHttp { id }))
        }));
    }

    /// Adds the results that are ready to the current write.
    pub(super) async fn write_ready(&mut self, socket: &mut Socket) -> Result<(), CloseReason> {
        while let Some(Some(response)) = self.next().now_or_never() {
            Box::pin(socket.feed_large(response?)).await?;
        }
        Ok(())
    }

    /// Returns the frame for the next request that finishes, or `None` if there are no requests. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<Result<String, CloseReason>> {
        let finished = self.in_flight.next().await?;
        Some(finished.unwrap_or(Err(CloseReason::Disconnected)))
    }
}

impl RequestFrame {
    /// Returns `None` if the request is not valid HTTP or has a header that is not listed.
    fn into_request(self, client: IpAddr) -> Option<Request> {
        let mut request = Request::builder().method(self.method.as_str()).uri(self.path);
        for (name, value) in self.headers {
            let name = REQUEST_HEADERS.iter().find(|it| it.eq_ignore_ascii_case(&name))?;
            request = request.header(*name, value);
        }
        let body = self.body.map_or_else(Body::empty, |body| body.to_string().into());
        request.extension(Remote(client)).body(body).ok()
    }
}

/// Returns the `response` frame, or `None` if the client must use HTTP.
async fn serve(
    mut routes: SocketRoutes,
    id: u32,
    request: Option<Request>,
) -> Option<Result<String, CloseReason>> {
    let Ok(response) = routes.0.call(request?).await;
    let (head, body) = response.into_parts();
    if head.status == UNLISTED {
        return None;
    }
    let body = to_bytes(body, limits::SOCKET_RESPONSE_BYTES_MAX).await.ok()?;
    let header = |name: &&'static str| Some((*name, head.headers.get(*name)?.to_str().ok()?));
    Some(json(&ResponseFrame::Response {
        id,
        status: head.status.as_u16(),
        headers: RESPONSE_HEADERS.iter().filter_map(header).collect(),
        body: serde_json::from_slice(&body).ok(),
    }))
}
