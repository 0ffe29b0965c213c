//! The [`Client`] and its transport: endpoints, TLS, retries and failover. Each feature module adds its requests.
//!
//! A [`Client`] is cheap to clone; clones share connections, the token, the clock and the preferred node.

pub(crate) mod call;
pub(crate) mod connect_error;
mod download;
mod endpoint;
pub(crate) mod failures;
mod overdue;
mod request_id;
pub(crate) mod resolver;
pub(crate) mod socket;
mod tls;
mod tracked_body;

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, RandomState},
    path::PathBuf,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use reqwest::Method;
use serde_json::Value;
use uuid::Uuid;

use self::{
    call::{Body, Call, IdempotencyKey, Response},
    endpoint::Endpoints,
    request_id::RequestIds,
    resolver::Resolver,
};
pub use self::{
    connect_error::connect_error_hint,
    download::Download,
    endpoint::{ENDPOINTS_MAX, Endpoint},
};
use crate::ClientError;

const USER_AGENT: &str = concat!("holdfast-client/", env!("CARGO_PKG_VERSION"));
/// The longest time for DNS, TCP and TLS. An attempt ends much earlier if another node responds (`overdue`).
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(8);
/// Minimum and maximum backoff between retry rounds.
const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_millis(250);

/// Read consistency level.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum Consistency {
    /// A read sees every write that was acknowledged before it started.
    #[default]
    Linearizable,
    /// A read sees at least what this session has written or read.
    Session,
    /// A read sees the responding node's local state, which may be out of date.
    Stale,
}

/// Configuration of a [`Client`].
#[derive(Clone, Debug)]
pub struct Options {
    /// The nodes' URLs. Any one node can serve every request.
    pub endpoints: Vec<Endpoint>,
    /// Trusted CA certificates (PEM). Defaults to the system's.
    pub ca: Option<PathBuf>,
    /// An API token, or the bearer token of an earlier login.
    pub token: Option<String>,
    /// Timeout of a request, including retries. For a stream, the longest wait for an acknowledgement.
    pub timeout: Duration,
    /// Read consistency level.
    pub read: Consistency,
}

impl Options {
    /// Returns the defaults for these nodes: no token, a 10 s timeout and linearizable reads.
    #[must_use]
    pub fn new(endpoints: Vec<Endpoint>) -> Self {
        Self {
            endpoints,
            ca: None,
            token: None,
            timeout: Duration::from_secs(10),
            read: Consistency::Linearizable,
        }
    }
}

/// A client of one cluster. Any request can fail with a [`ClientError`]; a method documents only the errors that are
/// particular to it.
#[derive(Clone, Debug)]
pub struct Client {
    pub(crate) inner: Arc<Inner>,
}

#[derive(Debug)]
pub(crate) struct Inner {
    pub(crate) endpoints: Endpoints,
    pub(crate) resolver: Resolver,
    http: Mutex<reqwest::Client>,
    pub(crate) tls: Arc<rustls::ClientConfig>,
    user_agent: String,
    token: Mutex<Option<String>>,
    pub(crate) ids: RequestIds,
    pub(crate) index: AtomicU64,
    pub(crate) timeout: Duration,
    read: Consistency,
    /// Fail as soon as a node reports an outage that lasts until an operator starts another node.
    fail_fast: AtomicBool,
}

impl Inner {
    pub(crate) fn http(&self) -> reqwest::Client {
        self.http.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Makes the next attempt at this endpoint use another address of its name. Returns how many it has.
    pub(crate) fn switch_address(&self, at: usize) -> usize {
        let count = self.resolver.rotate(self.endpoints.get(at).host());
        // The pool would reuse its connection to the old address.
        if count > 1
            && let Ok(http) = http_client(&self.tls, &self.resolver, &self.user_agent)
        {
            *self.http.lock().unwrap_or_else(PoisonError::into_inner) = http;
        }
        count
    }

    fn fails_fast(&self) -> bool {
        self.fail_fast.load(Ordering::Relaxed)
    }
}

fn http_client(
    tls: &rustls::ClientConfig,
    resolver: &Resolver,
    user_agent: &str,
) -> Result<reqwest::Client, ClientError> {
    reqwest::Client::builder()
        .tls_backend_preconfigured(rustls::ClientConfig::clone(tls))
        .connect_timeout(CONNECT_TIMEOUT)
        .redirect(reqwest::redirect::Policy::none())
        .no_proxy()
        .dns_resolver(resolver.clone())
        .tcp_nodelay(true)
        .user_agent(user_agent)
        .build()
        .map_err(|error| ClientError::usage(format!("cannot create the HTTP client: {error}")))
}

impl Client {
    /// Creates a client without connecting.
    ///
    /// # Errors
    /// Fails if there is no endpoint or the CA file is unusable.
    pub fn new(options: Options) -> Result<Self, ClientError> {
        Self::with_user_agent(options, USER_AGENT)
    }

    /// Like [`new`](Self::new), but with the program's own `User-Agent` header.
    ///
    /// # Errors
    /// As [`new`](Self::new), and if `user_agent` is not a valid header value.
    pub fn with_user_agent(options: Options, user_agent: &str) -> Result<Self, ClientError> {
        let endpoints = Endpoints::new(options.endpoints.clone())?;
        let resolver = Resolver::of(&endpoints, BTreeMap::new());
        Self::with_resolver(options, endpoints, resolver, user_agent)
    }

    fn with_resolver(
        options: Options,
        endpoints: Endpoints,
        resolver: Resolver,
        user_agent: &str,
    ) -> Result<Self, ClientError> {
        let tls = tls::config(options.ca.as_deref(), endpoints.any_tls())?;
        let http = http_client(&tls, &resolver, user_agent)?;
        let inner = Inner {
            endpoints,
            resolver,
            http: Mutex::new(http),
            tls,
            user_agent: user_agent.to_owned(),
            token: Mutex::new(options.token),
            ids: RequestIds::new(),
            index: AtomicU64::new(0),
            timeout: options.timeout,
            read: options.read,
            fail_fast: AtomicBool::new(false),
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// Makes later requests fail immediately, instead of retrying until the timeout, if the nodes report an outage
    /// that only an operator can end.
    pub fn enable_fail_fast(&self) {
        self.inner.fail_fast.store(true, Ordering::Relaxed);
    }

    /// Generates a request id, using the cluster's clock if its offset is known.
    #[must_use]
    pub fn request_id(&self) -> Uuid {
        self.inner.ids.next()
    }

    /// Like [`request_id`](Self::request_id), but first reads the cluster's clock if its offset is not known yet.
    /// Use this for an id that you pass to a request yourself, because the client never replaces such an id.
    pub async fn synced_request_id(&self) -> Uuid {
        self.sync_clock().await;
        self.request_id()
    }

    /// Returns the cluster's current time in RFC 3339, or `None` before the first response.
    #[must_use]
    pub fn cluster_time(&self) -> Option<String> {
        self.inner.ids.node_time().map(|time| time.to_string())
    }

    /// Learns the offset of the cluster's clock, if it is not known yet.
    pub(crate) async fn sync_clock(&self) {
        if !self.inner.ids.has_clock_offset() {
            // Only the response headers matter: they carry the cluster's clock, even without a quorum. A failure is
            // left for the next request to report.
            drop(self.cluster().await);
        }
    }

    /// The bearer token, once logged in.
    #[must_use]
    pub fn token(&self) -> Option<String> {
        self.inner.token.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The highest log index in any response so far.
    #[must_use]
    pub fn index(&self) -> u64 {
        self.inner.index.load(Ordering::Relaxed)
    }

    /// Makes session reads reflect at least this log index.
    pub fn saw(&self, index: u64) {
        self.inner.index.fetch_max(index, Ordering::Relaxed);
    }

    /// The node that responded last.
    #[must_use]
    pub fn preferred(&self) -> &Endpoint {
        self.inner.endpoints.preferred()
    }

    /// Returns a client with the same session that uses only this node.
    #[must_use]
    pub fn only(&self, endpoint: &Endpoint) -> Self {
        self.only_through(endpoint, self.inner.http())
    }

    /// Like [`only`](Self::only), but shares no connection with this client. A TCP load balancer may therefore choose
    /// another node.
    ///
    /// # Errors
    /// Fails if the HTTP client cannot be created.
    pub fn reconnect(&self, endpoint: &Endpoint) -> Result<Self, ClientError> {
        let Inner { tls, resolver, user_agent, .. } = &*self.inner;
        Ok(self.only_through(endpoint, http_client(tls, resolver, user_agent)?))
    }

    fn only_through(&self, endpoint: &Endpoint, http: reqwest::Client) -> Self {
        let inner = Inner {
            endpoints: Endpoints::one(endpoint.clone()),
            resolver: self.inner.resolver.clone(),
            http: Mutex::new(http),
            user_agent: self.inner.user_agent.clone(),
            tls: Arc::clone(&self.inner.tls),
            token: Mutex::new(self.token()),
            ids: RequestIds::new(),
            index: AtomicU64::new(self.inner.index.load(Ordering::Relaxed)),
            timeout: self.inner.timeout,
            read: self.inner.read,
            fail_fast: AtomicBool::new(self.inner.fails_fast()),
        };
        Self { inner: Arc::new(inner) }
    }

    /// The endpoints, in the order in which they are tried.
    #[must_use]
    pub fn endpoints(&self) -> Vec<Endpoint> {
        let endpoints = &self.inner.endpoints;
        endpoints.order().map(|at| endpoints.get(at).clone()).collect()
    }

    /// Makes the next request start with another node.
    pub fn pass_over_preferred(&self) {
        let endpoints = &self.inner.endpoints;
        if let Some(at) = endpoints.order().next() {
            endpoints.skip(at);
        }
    }

    pub(crate) fn set_token(&self, token: Option<String>) {
        *self.inner.token.lock().unwrap_or_else(PoisonError::into_inner) = token;
    }

    /// Sends a `GET` request to this path under `/v1`, and parses the JSON response.
    pub(crate) async fn get<T: serde::de::DeserializeOwned>(
        &self,
        path: Vec<&str>,
        query: Vec<(&'static str, String)>,
    ) -> Result<T, ClientError> {
        let method = Method::GET;
        let call =
            Call { method, path, query, body: None, key: IdempotencyKey::Read, anonymous: false };
        self.call(&call).await?.json()
    }

    /// Sends a write to this path under `/v1`. It is retried with the same request id, so it takes effect once.
    pub(crate) async fn write(
        &self,
        method: Method,
        path: Vec<&str>,
        body: Option<Value>,
        key: IdempotencyKey,
    ) -> Result<Response, ClientError> {
        let body = body.map(Body::Json);
        let call = Call { method, path, query: Vec::new(), body, key, anonymous: false };
        self.call(&call).await
    }
}

/// Exponential backoff with jitter, so that clients do not retry in lockstep.
pub(crate) fn backoff(round: u32) -> Duration {
    let longest = BACKOFF_MAX.min(BACKOFF_MIN * 2_u32.pow(round.min(8)));
    let half_ms = u64::try_from(longest.as_millis() / 2).unwrap_or_default();
    let random = RandomState::new().hash_one(round);
    Duration::from_millis(half_ms + random % (half_ms + 1))
}

#[cfg(test)]
mod tests;
