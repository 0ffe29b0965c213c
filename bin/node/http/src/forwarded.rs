//! The client's IP address, which a trusted reverse proxy reports in `X-Forwarded-For`.
//!
//! Invariants:
//! - The header is read from the right, and only as far as trusted proxies wrote it. A client controls the rest.
//! - A listener that serves plain HTTP to the network accepts only health checks from untrusted addresses.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use axum::{
    extract::{ConnectInfo, Request, State},
    http::{HeaderMap, HeaderName, StatusCode},
    middleware::Next,
    response::{IntoResponse as _, Response},
};
use ipnet::IpNet;

use super::{
    Api, Options, Tls, error::ApiError, limits::FORWARDED_HOPS_MAX, request::Remote,
    tunnel::TunneledClient,
};

pub(crate) const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

/// The reverse proxies in `listen.trusted_proxies`.
#[derive(Clone, Debug, Default)]
pub(crate) struct TrustedProxies {
    networks: Arc<[IpNet]>,
    /// Whether clients must use a proxy, because the listener has no TLS and is reachable from the network.
    is_required: bool,
}

impl TrustedProxies {
    pub(crate) fn new(options: &Options) -> Self {
        Self {
            networks: options.trusted_proxies.as_slice().into(),
            is_required: matches!(options.tls, Tls::Off) && !options.listen.ip().is_loopback(),
        }
    }

    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        // A dual-stack listener reports IPv4 peers as IPv4-mapped addresses.
        self.networks.iter().any(|network| network.contains(&address.to_canonical()))
    }

    /// Returns the rightmost address that is not a trusted proxy. If the header ends or is malformed before that,
    /// returns the last proxy, whose limits then apply.
    pub(crate) fn client_address(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        let mut hops = hops(headers);
        let mut client = peer.to_canonical();
        while self.contains(client)
            && let Some(previous) = hops.next()
        {
            client = previous;
        }
        client
    }

    /// Rejects a plain HTTP request that bypasses the proxies. Load balancers may probe from any address.
    pub(crate) fn check_peer(&self, peer: IpAddr, path: &str) -> Result<(), ApiError> {
        let peer = peer.to_canonical();
        let is_probe = matches!(path, "/healthz" | "/readyz");
        if !self.is_required || is_probe || peer.is_loopback() || self.contains(peer) {
            return Ok(());
        }
        Err(ApiError::new(
            StatusCode::FORBIDDEN,
            "untrusted_proxy",
            format!("this node accepts plain HTTP only from its reverse proxies, not from {peer}"),
            "use the cluster's https:// URL, or add the proxy's address to `listen.trusted_proxies` in node.toml",
        ))
    }
}

/// Middleware that determines the [`Remote`] address of a request.
pub(crate) async fn guard(
    State(api): State<Api>,
    ConnectInfo(peer): ConnectInfo<SocketAddr>,
    mut request: Request,
    next: Next,
) -> Response {
    let peer =
        request.extensions().get().map_or_else(|| peer.ip(), |TunneledClient(client)| *client);
    if let Err(api_error) = api.trusted_proxies.check_peer(peer, request.uri().path()) {
        return api_error.into_response();
    }
    let client = api.trusted_proxies.client_address(peer, request.headers());
    request.extensions_mut().insert(Remote(client));
    next.run(request).await
}

/// Returns the addresses in `X-Forwarded-For` from right to left, up to the first malformed one.
pub(crate) fn hops(headers: &HeaderMap) -> impl Iterator<Item = IpAddr> {
    let lines = headers.get_all(X_FORWARDED_FOR).iter().rev();
    // Splitting bytes, not text, keeps a client's invalid UTF-8 from hiding the address that the proxy appended.
    let entries = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
    entries.take(FORWARDED_HOPS_MAX).map_while(parse_hop)
}

/// Parses an address. Some load balancers add a port, or brackets around IPv6.
fn parse_hop(entry: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(entry.trim_ascii()).ok()?;
    let bare = text.strip_circumfix('[', ']').unwrap_or(text);
    let with_port = || text.parse::<SocketAddr>().ok().map(|address| address.ip());
    bare.parse().ok().or_else(with_port).map(|address| address.to_canonical())
}
