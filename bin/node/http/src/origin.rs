//! `Host` validation and cross-origin (CORS) policy.
//!
//! Invariants:
//! - A request for a host name that is not the cluster's is rejected, which prevents DNS rebinding.
//! - Another origin can read responses only if it is a node of this cluster. It must send a bearer token,
//!   unless it is on the same host ([`SameHostPage`]).
//! - A browser's writes and subscriptions are accepted only from this cluster's origins.

use std::net::IpAddr;

use axum::{
    extract::{Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header, uri::Authority},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use engine::config::ClientUrl;

use super::{Api, Options, Tls, error::ApiError};

/// The header in which a browser reports whether a request is same-origin.
const SEC_FETCH_SITE: &str = "sec-fetch-site";
/// The WebSocket path. It needs an origin check because browsers let any site open a WebSocket.
const EVENTS_PATH: &str = "/v1/events";
/// The routes that set or read the session cookie for a [`SameHostPage`].
const COOKIE_PATHS: [&str; 6] =
    ["/v1/ldap/login", "/v1/login", "/v1/register", "/v1/reset", "/v1/sso/verify", "/v1/token"];
/// Time for which a browser may cache a preflight response.
const PREFLIGHT_MAX_AGE_S: u32 = 600;

const ALLOWED_METHODS: HeaderValue = HeaderValue::from_static("GET, POST, PUT, PATCH, DELETE");
const ALLOWED_HEADERS: HeaderValue = HeaderValue::from_static(
    "authorization, content-type, idempotency-key, holdfast-at-index, holdfast-min-index, holdfast-timeout-ms, \
     range, tus-resumable, upload-length, upload-metadata, upload-offset",
);
const EXPOSED_HEADERS: HeaderValue = HeaderValue::from_static(
    "holdfast-index, holdfast-time, holdfast-age-ms, idempotency-key, retry-after, \
     content-range, etag, location, tus-resumable, tus-version, upload-length, upload-offset",
);

/// Marks a request from the web client of another node under the same host name, which may use the session cookie.
/// Cookies ignore ports, so that node receives the same cookie anyway.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SameHostPage;

/// This node's host names, in addition to those in the cluster configuration.
#[derive(Clone, Debug)]
pub(crate) struct Names {
    names: Vec<String>,
    public: Option<ClientUrl>,
    port: u16,
    https: bool,
}

impl Names {
    pub(crate) fn new(options: &Options) -> Self {
        // With an HTTPS public URL and no TLS here, a reverse proxy terminates TLS.
        let https = !matches!(options.tls, Tls::Off)
            || options.public.as_ref().is_some_and(|public| public.https);
        Self {
            names: options.names.clone(),
            public: options.public.clone(),
            port: options.listen.port(),
            https,
        }
    }

    /// Whether this origin may read responses. `clients` are the cluster's client URLs.
    fn allows_origin(&self, origin: &ClientUrl, clients: &[String]) -> bool {
        let port_default = if origin.https { 443 } else { 80 };
        let is_named = (origin.https || !self.https)
            && (origin.at.port == self.port || origin.at.port == port_default)
            && self.names.contains(&origin.at.host);
        is_named
            || self.public.as_ref() == Some(origin)
            || urls(clients).any(|url| is_same_node(&url, origin))
    }

    /// Whether this is the host of the team's public URL, and that URL uses HTTPS.
    pub(crate) fn is_public_https(&self, authority: &str) -> bool {
        self.public
            .as_ref()
            .is_some_and(|it| it.https && host(authority).as_ref() == Some(&it.at.host))
    }

    /// Whether the node may be reached under this host name.
    fn allows_host(&self, host: &str, clients: &[String]) -> bool {
        is_ip(host)
            || host == "localhost"
            || self.names.iter().any(|name| name == host)
            || self.public.as_ref().is_some_and(|public| public.at.host == host)
            || urls(clients).any(|url| url.at.host == host)
    }
}

/// Middleware that validates a request's host and origin, and adds CORS headers for the cluster's own origins.
pub(crate) async fn guard(State(api): State<Api>, mut request: Request, next: Next) -> Response {
    let clients = api.service.clients();
    if let Err(api_error) = check_host(&api.names, &request, &clients) {
        return api_error.into_response();
    }
    let Some(origin) = request.headers().get(header::ORIGIN).cloned() else {
        return next.run(request).await;
    };
    let is_own = is_own_origin(&request);
    let is_allowed =
        parse(&origin).is_some_and(|origin| api.names.allows_origin(&origin, &clients));
    let shares_cookie = !is_own
        && COOKIE_PATHS.contains(&request.uri().path())
        && parse(&origin).is_some_and(|origin| is_same_host_page(&request, &origin, &clients));
    if shares_cookie {
        request.extensions_mut().insert(SameHostPage);
    }
    // Browsers let any site send a simple POST, although it cannot read the response.
    let is_write = !matches!(*request.method(), Method::GET | Method::HEAD | Method::OPTIONS);
    let is_guarded = is_write || request.uri().path() == EVENTS_PATH;
    let mut response = if is_guarded && !is_own && !is_allowed {
        proxy_host_error(&request).unwrap_or_else(foreign_origin_error).into_response()
    } else if is_preflight(&request) {
        if is_allowed { preflight() } else { foreign_origin_error().into_response() }
    } else {
        next.run(request).await
    };
    let headers = response.headers_mut();
    headers.append(header::VARY, HeaderValue::from_static("origin"));
    if is_allowed {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, EXPOSED_HEADERS);
    }
    if shares_cookie {
        headers.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    }
    response
}

fn is_same_host_page(request: &Request, origin: &ClientUrl, clients: &[String]) -> bool {
    let requested_host = authority(request.headers(), request.uri()).and_then(host);
    // Anybody on the network can forge a page that is served without TLS.
    (origin.https || is_loopback(&origin.at.host))
        && requested_host.as_ref() == Some(&origin.at.host)
        && urls(clients).any(|url| is_same_node(&url, origin))
}

/// Whether a browser reports that this node's own web client sent the request. Other clients send no such headers.
pub(crate) fn is_own_web_client(headers: &HeaderMap, authority: Option<&str>) -> bool {
    match headers.get(SEC_FETCH_SITE) {
        Some(site) => site == "same-origin",
        // Browsers that predate this header send `Origin` with every POST.
        None => is_own(headers, authority),
    }
}

/// Whether the request's origin is loopback without TLS.
pub(crate) fn is_plain_loopback(headers: &HeaderMap) -> bool {
    let origin = headers.get(header::ORIGIN).and_then(parse);
    origin.is_some_and(|origin| !origin.https && is_loopback(&origin.at.host))
}

/// Returns the host and port that a request was sent to.
pub(crate) fn authority<'a>(headers: &'a HeaderMap, uri: &'a axum::http::Uri) -> Option<&'a str> {
    // HTTP/2 has the authority in the URI, HTTP/1.1 in a header.
    uri.authority().map(Authority::as_str).or_else(|| headers.get(header::HOST)?.to_str().ok())
}

fn is_own_origin(request: &Request) -> bool {
    is_own(request.headers(), authority(request.headers(), request.uri()))
}

/// Whether `Origin` matches the request's authority. The scheme is ignored, because a TLS proxy may be in front of
/// a node that serves plaintext.
fn is_own(headers: &HeaderMap, authority: Option<&str>) -> bool {
    let origin = headers.get(header::ORIGIN).and_then(|origin| origin.to_str().ok());
    let origin = origin.and_then(|origin| origin.split_once("://"));
    origin.zip(authority).is_some_and(|((_, origin), own)| origin.eq_ignore_ascii_case(own))
}

fn check_host(names: &Names, request: &Request, clients: &[String]) -> Result<(), ApiError> {
    let mut hosts = request.headers().get_all(header::HOST).iter();
    let (_, is_single) = (hosts.next(), hosts.next().is_none());
    let authority = authority(request.headers(), request.uri()).filter(|_| is_single);
    let host = authority.and_then(host).ok_or_else(|| {
        ApiError::malformed("the request must have exactly one valid `Host` header")
    })?;
    if names.allows_host(&host, clients) {
        return Ok(());
    }
    Err(ApiError::new(
        StatusCode::FORBIDDEN,
        "unknown_host",
        "this node does not serve that host name",
        "use one of the cluster's client URLs, or add the name to `listen.names` in node.toml",
    ))
}

/// Returns the host of an authority, without its port.
pub(crate) fn host(authority: &str) -> Option<String> {
    let authority: Authority = authority.parse().ok().filter(is_host_and_port)?;
    let host = authority.host().to_ascii_lowercase();
    let inside = host.strip_circumfix('[', ']');
    Some(inside.unwrap_or(&host).to_owned())
}

/// Whether the authority consists only of a host and an optional port.
fn is_host_and_port(authority: &Authority) -> bool {
    let port = authority.as_str().strip_prefix(authority.host());
    port.is_some_and(|port| {
        port.is_empty() || authority.port().is_some_and(|found| port == format!(":{found}"))
    })
}

fn is_preflight(request: &Request) -> bool {
    request.method() == Method::OPTIONS
        && request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
}

fn preflight() -> Response {
    let headers: [(HeaderName, HeaderValue); 3] = [
        (header::ACCESS_CONTROL_ALLOW_METHODS, ALLOWED_METHODS),
        (header::ACCESS_CONTROL_ALLOW_HEADERS, ALLOWED_HEADERS),
        (header::ACCESS_CONTROL_MAX_AGE, HeaderValue::from(PREFLIGHT_MAX_AGE_S)),
    ];
    (StatusCode::NO_CONTENT, headers).into_response()
}

/// Returns a specific error if the origin has this host but another port. The browser considers the request
/// same-origin, so a proxy must have changed or dropped the port.
fn proxy_host_error(request: &Request) -> Option<ApiError> {
    let headers = request.headers();
    let origin = parse(headers.get(header::ORIGIN)?)?;
    let host_header = authority(headers, request.uri())?;
    let is_same = headers.get(SEC_FETCH_SITE).is_some_and(|site| site == "same-origin");
    // Not every browser sends `Sec-Fetch-Site` for a WebSocket; a missing port also reveals the problem.
    let is_portless = !host_header.rsplit(']').next()?.contains(':');
    if host(host_header)? != origin.at.host || !(is_same || is_portless) {
        return None;
    }
    Some(ApiError::new(
        StatusCode::FORBIDDEN,
        "foreign_origin",
        format!(
            "the reverse proxy in front of this node sends `Host: {host_header}` for a web client at {}: configure \
             it to pass `Host` unchanged, including the port",
            origin.at
        ),
        "for nginx, use `proxy_set_header Host $http_host`",
    ))
}

fn foreign_origin_error() -> ApiError {
    ApiError::new(
        StatusCode::FORBIDDEN,
        "foreign_origin",
        "requests from this origin are not allowed",
        "open the web client at one of the cluster's client URLs",
    )
}

pub(crate) fn parse(origin: &HeaderValue) -> Option<ClientUrl> {
    origin.to_str().ok()?.parse().ok()
}

fn urls(clients: &[String]) -> impl Iterator<Item = ClientUrl> {
    clients.iter().filter_map(|url| url.parse().ok())
}

/// Whether both URLs refer to the same node, treating all loopback names as equal.
fn is_same_node(url: &ClientUrl, origin: &ClientUrl) -> bool {
    url.https == origin.https
        && url.at.port == origin.at.port
        && (url.at.host == origin.at.host
            || (is_loopback(&url.at.host) && is_loopback(&origin.at.host)))
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

fn is_ip(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok()
}
