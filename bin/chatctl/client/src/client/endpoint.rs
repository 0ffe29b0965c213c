//! Node endpoints, and the order in which they are tried.
//!
//! Plain HTTP is accepted only for loopback, because requests carry passwords and tokens. The node that responded
//! last is tried first.

use std::{
    fmt,
    net::IpAddr,
    str::FromStr,
    sync::atomic::{AtomicUsize, Ordering},
};

use reqwest::Url;

use crate::ClientError;

/// Maximum number of endpoints of a client.
pub const ENDPOINTS_MAX: usize = 64;

/// The address of one node's API.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Endpoint {
    url: Url,
}

impl Endpoint {
    /// Whether the endpoint uses TLS.
    pub(crate) fn is_tls(&self) -> bool {
        self.url.scheme() == "https"
    }

    /// The host, without brackets.
    #[must_use]
    pub fn host(&self) -> &str {
        self.url.host_str().unwrap_or_default().trim_matches(['[', ']'])
    }

    /// The port, given or implied by the scheme.
    pub(crate) fn port(&self) -> u16 {
        self.url.port_or_known_default().unwrap_or(443)
    }

    /// A URL of the API: `/v1/` and the segments, each escaped.
    pub(crate) fn api(&self, segments: &[&str], query: &[(&str, String)]) -> Url {
        let mut url = self.url.clone();
        if let Ok(mut path) = url.path_segments_mut() {
            path.clear().push("v1").extend(segments);
        }
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        url
    }

    /// The URL of the readiness probe.
    pub(crate) fn readiness(&self) -> Url {
        self.at_path("/readyz")
    }

    /// A URL outside `/v1`.
    pub(crate) fn at_path(&self, path: &str) -> Url {
        let mut url = self.url.clone();
        url.set_path(path);
        url
    }

    /// The URL of the WebSocket.
    pub(crate) fn events(&self) -> String {
        let scheme = if self.is_tls() { "wss" } else { "ws" };
        let url = self.api(&["events"], &[]);
        format!("{scheme}{}", url.as_str().trim_start_matches(self.url.scheme()))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.url.as_str().trim_end_matches('/'))
    }
}

impl FromStr for Endpoint {
    type Err = ClientError;

    fn from_str(text: &str) -> Result<Self, ClientError> {
        let invalid = |what: &str| {
            ClientError::usage_hint(
                format!("endpoint {text:?}: {what}"),
                "write https://HOST:PORT, or http://127.0.0.1:PORT for a node on this machine",
            )
        };
        let text = chat::normalize::word(text);
        if !text.contains("://") {
            return Err(without_scheme(text));
        }
        let url = Url::parse(text).map_err(|error| invalid(&error.to_string()))?;
        if url.path() != "/" || url.query().is_some() || url.fragment().is_some() {
            return Err(invalid("must not contain a path"));
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err(invalid("must not contain a username or password"));
        }
        match url.scheme() {
            "https" => Ok(Self { url }),
            "http" if is_loopback(&url) => Ok(Self { url }),
            "http" => Err(invalid(
                "http would send passwords in plaintext, so it is only allowed for loopback addresses",
            )),
            _ => Err(invalid("the scheme must be https or http")),
        }
    }
}

fn without_scheme(text: &str) -> ClientError {
    let is_here = Url::parse(&format!("http://{text}")).is_ok_and(|url| is_loopback(&url));
    let scheme = if is_here { "http" } else { "https" };
    ClientError::usage_hint(
        format!("endpoint {text:?}: http:// or https:// is missing"),
        format!("write {scheme}://{text}"),
    )
}

fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// A client's endpoints, and the one that responded last.
#[derive(Debug)]
pub(crate) struct Endpoints {
    all: Vec<Endpoint>,
    preferred: AtomicUsize,
}

impl Endpoints {
    pub(crate) fn new(all: Vec<Endpoint>) -> Result<Self, ClientError> {
        if all.is_empty() || all.len() > ENDPOINTS_MAX {
            return Err(ClientError::usage(format!(
                "{} endpoints are configured, but there must be 1 to {ENDPOINTS_MAX}",
                all.len()
            )));
        }
        Ok(Self { all, preferred: AtomicUsize::new(0) })
    }

    /// Creates a list with a single endpoint.
    pub(crate) fn one(endpoint: Endpoint) -> Self {
        Self { all: vec![endpoint], preferred: AtomicUsize::new(0) }
    }

    pub(crate) fn get(&self, at: usize) -> &Endpoint {
        &self.all[at % self.all.len()]
    }

    /// Every endpoint once, the preferred one first.
    pub(crate) fn order(&self) -> impl Iterator<Item = usize> + use<> {
        let count = self.all.len();
        let first = self.preferred.load(Ordering::Relaxed);
        (0..count).map(move |step| (first + step) % count)
    }

    pub(crate) fn prefer(&self, at: usize) {
        self.preferred.store(at, Ordering::Relaxed);
    }

    /// Prefers the next endpoint, if `at` is still the preferred one.
    pub(crate) fn skip(&self, at: usize) {
        // Concurrent calls may skip a node, which is harmless.
        if self.preferred.load(Ordering::Relaxed) == at {
            self.prefer((at + 1) % self.all.len());
        }
    }

    pub(crate) fn preferred(&self) -> &Endpoint {
        self.get(self.preferred.load(Ordering::Relaxed))
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    pub(crate) fn any_tls(&self) -> bool {
        self.all.iter().any(Endpoint::is_tls)
    }
}
