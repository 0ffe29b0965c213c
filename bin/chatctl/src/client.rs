//! The client: typed requests on top of one retrying call, streams and subscriptions.
//!
//! A [`Client`] is cheap to clone; clones share connections, the token, the clock and the preferred node.

mod account;
mod admin;
mod avatar_emoji;
mod backup;
mod call;
mod cluster;
pub(crate) mod connect_error;
mod download;
mod endpoint;
mod file;
mod follow;
mod line_ids;
mod load;
mod message;
mod message_actions;
mod probe;
mod request_id;
mod resolver;
mod search;
mod socket;
mod stream;
mod team;
mod tls;
mod window;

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
use serde_json::{Value, json};
use uuid::Uuid;

pub(crate) use self::{
    admin::given,
    cluster::BodyDigest,
    endpoint::ENDPOINTS_MAX,
    stream::{Line, StreamEnd, StreamStart},
};
pub use self::{
    backup::{BackupSummary, BackupVerifier},
    download::Download,
    endpoint::Endpoint,
    file::FileBytes,
    follow::Follow,
    load::{Ended, Load, LoadEvent},
    probe::{Probe, ProbeAnswer},
    stream::{Stop, StreamSummary},
};
use self::{
    call::{Body, Call, IdempotencyKey, Response},
    endpoint::Endpoints,
    request_id::RequestIds,
    resolver::Resolver,
};
use crate::{
    ClientError,
    types::{Channel, Conversation, LoginResponse, Page, Target, User},
};

/// Maximum page size of the API.
pub(crate) const PAGE_ITEMS_MAX: u64 = chat::limits::PAGE_MAX as u64;
/// TCP connect timeout.
const CONNECT_LIMIT: Duration = Duration::from_secs(1);
/// Minimum and maximum backoff between retry rounds.
const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_millis(250);

/// Read consistency level.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq, clap::ValueEnum)]
pub enum Consistency {
    /// Everything that was acknowledged to anyone before the read.
    #[default]
    Linearizable,
    /// At least what this session wrote or saw.
    Session,
    /// The local state of the responding node.
    Stale,
}

/// Configuration of a [`Client`].
#[derive(Clone, Debug)]
pub struct Options {
    /// The nodes' URLs. Any one node can serve every request.
    pub endpoints: Vec<Endpoint>,
    /// Trusted CA certificates (PEM). Defaults to the system's.
    pub ca: Option<PathBuf>,
    /// The bearer token of an earlier login.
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

/// A message to send.
#[derive(Clone, Debug)]
pub struct Outgoing {
    /// The recipient.
    pub to: Target,
    /// The message body.
    pub text: String,
    /// The id of the message that it replies to.
    pub reply_to: Option<u64>,
    /// A request that must be accepted or rejected before this one.
    pub after_request: Option<Uuid>,
    /// The request id. Generated if `None`.
    pub request_id: Option<Uuid>,
}

/// A range of messages in a conversation.
#[derive(Clone, Copy, Debug, Default)]
pub struct HistoryQuery {
    /// Older than this `seq`.
    pub before: Option<u64>,
    /// Newer than this `seq`.
    pub after: Option<u64>,
    /// Maximum number of messages.
    pub limit: Option<u64>,
}

/// A client of one cluster.
#[derive(Clone, Debug)]
pub struct Client {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    endpoints: Endpoints,
    resolver: Resolver,
    http: reqwest::Client,
    tls: Arc<rustls::ClientConfig>,
    token: Mutex<Option<String>>,
    ids: RequestIds,
    index: AtomicU64,
    timeout: Duration,
    read: Consistency,
    /// Fail as soon as a node reports an outage that lasts until an operator starts another node.
    fail_fast: AtomicBool,
}

impl Inner {
    fn fails_fast(&self) -> bool {
        self.fail_fast.load(Ordering::Relaxed)
    }
}

impl Client {
    /// Creates a client without connecting.
    ///
    /// # Errors
    /// Fails if there is no endpoint or the CA file is unusable.
    pub fn new(options: Options) -> Result<Self, ClientError> {
        let endpoints = Endpoints::new(options.endpoints.clone())?;
        let resolver = Resolver::of(&endpoints, BTreeMap::new());
        Self::with_resolver(options, endpoints, resolver)
    }

    fn with_resolver(
        options: Options,
        endpoints: Endpoints,
        resolver: Resolver,
    ) -> Result<Self, ClientError> {
        let tls = tls::config(options.ca.as_deref(), endpoints.any_tls())?;
        let http = reqwest::Client::builder()
            .tls_backend_preconfigured(rustls::ClientConfig::clone(&tls))
            .connect_timeout(CONNECT_LIMIT)
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy()
            .dns_resolver(resolver.clone())
            .tcp_nodelay(true)
            .user_agent(concat!("chatctl/", env!("CARGO_PKG_VERSION")))
            .build()
            .map_err(|error| {
                ClientError::usage(format!("cannot create the HTTP client: {error}"))
            })?;
        let inner = Inner {
            endpoints,
            resolver,
            http,
            tls,
            token: Mutex::new(options.token),
            ids: RequestIds::new(),
            index: AtomicU64::new(0),
            timeout: options.timeout,
            read: options.read,
            fail_fast: AtomicBool::new(false),
        };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// Makes later requests fail fast during an outage that needs an operator.
    pub(crate) fn enable_fail_fast(&self) {
        self.inner.fail_fast.store(true, Ordering::Relaxed);
    }

    /// Creates an account and logs in. `invite` is an invite token or the owner's token.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn register(
        &self,
        name: &str,
        password: &str,
        invite: Option<&str>,
    ) -> Result<LoginResponse, ClientError> {
        let mut body = json!({"name": name, "password": password});
        if let Some(invite) = invite {
            body["invite"] = invite.into();
        }
        self.sign_in("register", body).await
    }

    /// Logs in. Later requests carry the session token.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn login(&self, name: &str, password: &str) -> Result<LoginResponse, ClientError> {
        self.sign_in("login", json!({"name": name, "password": password})).await
    }

    pub(crate) async fn sign_in(
        &self,
        what: &str,
        body: Value,
    ) -> Result<LoginResponse, ClientError> {
        // The index seen so far may belong to another cluster.
        self.inner.index.store(0, Ordering::Relaxed);
        let call = Call {
            method: Method::POST,
            path: vec![what],
            query: Vec::new(),
            body: Some(Body::Json(body)),
            key: IdempotencyKey::Fresh,
            anonymous: true,
        };
        let response: LoginResponse = self.call(&call).await?.json()?;
        self.set_token(Some(response.token.clone()));
        Ok(response)
    }

    /// Ends the session.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn logout(&self) -> Result<(), ClientError> {
        self.write(Method::POST, vec!["logout"], None, IdempotencyKey::Fresh).await?;
        self.set_token(None);
        Ok(())
    }

    /// Lists users that match a glob, sorted by name; `after` is exclusive.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn users(
        &self,
        glob: Option<&str>,
        after: Option<&str>,
        limit: Option<u64>,
    ) -> Result<Page<User>, ClientError> {
        self.get(vec!["users"], page_query(glob, after, limit)).await
    }

    /// Lists channels that match a glob, sorted by name; `after` is exclusive.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn channels(
        &self,
        glob: Option<&str>,
        after: Option<&str>,
        limit: Option<u64>,
    ) -> Result<Page<Channel>, ClientError> {
        self.get(vec!["channels"], page_query(glob, after, limit)).await
    }

    /// Creates a channel and joins it.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn create_channel(
        &self,
        name: &str,
        private: bool,
        topic: Option<&str>,
    ) -> Result<Channel, ClientError> {
        let mut body = json!({"name": name, "private": private});
        if let Some(topic) = topic {
            body["topic"] = topic.into();
        }
        self.write(Method::POST, vec!["channels"], Some(body), IdempotencyKey::Fresh).await?.json()
    }

    /// Joins a channel. Idempotent.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn join(&self, channel: &str) -> Result<(), ClientError> {
        self.write(Method::POST, vec!["channels", channel, "join"], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }

    /// Leaves a channel.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn leave(&self, channel: &str) -> Result<(), ClientError> {
        self.write(Method::POST, vec!["channels", channel, "leave"], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }

    /// Lets a user join a private channel.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn invite(&self, channel: &str, user: &str) -> Result<(), ClientError> {
        let (path, body) = (vec!["channels", channel, "invites"], json!({"user": user}));
        self.write(Method::POST, path, Some(body), IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// The members of a channel; `after` is exclusive.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn members(
        &self,
        channel: &str,
        after: Option<&str>,
    ) -> Result<Page<User>, ClientError> {
        self.get(vec!["channels", channel, "members"], page_query(None, after, None)).await
    }

    /// Lists conversations with unread counts, latest first; `after` is the previous page's `next`.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn conversations(
        &self,
        after: Option<&str>,
    ) -> Result<Page<Conversation>, ClientError> {
        self.get(vec!["conversations"], page_query(None, after, None)).await
    }

    /// Generates a request id, using the cluster's clock if its offset is known.
    #[must_use]
    pub fn request_id(&self) -> Uuid {
        self.inner.ids.next()
    }

    /// The bearer token, once signed in.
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

    fn set_token(&self, token: Option<String>) {
        *self.inner.token.lock().unwrap_or_else(PoisonError::into_inner) = token;
    }

    async fn get<T: serde::de::DeserializeOwned>(
        &self,
        path: Vec<&str>,
        query: Vec<(&'static str, String)>,
    ) -> Result<T, ClientError> {
        let method = Method::GET;
        let call =
            Call { method, path, query, body: None, key: IdempotencyKey::Read, anonymous: false };
        self.call(&call).await?.json()
    }

    async fn write(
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

fn page_query(
    glob: Option<&str>,
    after: Option<&str>,
    limit: Option<u64>,
) -> Vec<(&'static str, String)> {
    let parts =
        [("match", glob.map(str::to_owned)), ("after", after.map(str::to_owned))].into_iter();
    parts
        .chain([("limit", limit.map(|limit| limit.to_string()))])
        .filter_map(|(name, value)| Some((name, value?)))
        .collect()
}

/// Exponential backoff with jitter, so that clients do not retry in lockstep.
fn backoff(round: u32) -> Duration {
    let longest = BACKOFF_MAX.min(BACKOFF_MIN * 2_u32.pow(round.min(8)));
    let half_ms = u64::try_from(longest.as_millis() / 2).unwrap_or_default();
    let random = RandomState::new().hash_one(round);
    Duration::from_millis(half_ms + random % (half_ms + 1))
}

#[cfg(test)]
mod tests;
