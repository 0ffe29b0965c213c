//! Retry and failover: sends one request to each endpoint in turn until it gets a response or times out.
//!
//! Invariants:
//! - A write keeps its request id across all attempts.
//! - A node that is down is skipped immediately; one that hangs, after a timeout that grows each round and with the
//!   latency of the network.
//! - 503 means that the attempt had no effect, so the next node is tried. Rounds are separated by jittered backoff.
//! - A node that was still waiting for the commit (504) is asked once more. It had a leader, whereas the next node may
//!   be frozen or cut off. Between regions, a failover often takes longer than the first attempt.
//! - Once an attempt may have taken effect, the outcome is unknown until a response for the same id arrives.

use std::{
    collections::VecDeque,
    error::Error as _,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use reqwest::{Method, StatusCode, header};
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::{
    Client, Consistency, backoff,
    connect_error::{self, ConnectError},
    failures::Failures,
    tracked_body,
};
use crate::{ClientError, FailureBody, Finding};

/// Per-attempt timeout in the first round; doubles each round up to the maximum.
const ATTEMPT_TIMEOUT_MIN: Duration = Duration::from_millis(1_500);
pub(crate) const ATTEMPT_TIMEOUT_MAX: Duration = Duration::from_secs(6);
/// No attempt starts with less time left than this: aborting it midway would turn "nothing was done" into an
/// unknown outcome.
const TIME_LEFT_MIN: Duration = Duration::from_millis(50);
/// Time reserved for the response to reach the client.
const RESPONSE_MARGIN: Duration = Duration::from_millis(300);
/// Maximum response size. Easily fits 200 escaped messages of 16 KiB.
const RESPONSE_BYTES_MAX: usize = 32 << 20;
/// The keys of request bodies whose values a node hashes.
const PASSWORD_KEYS: [&str; 2] = ["password", "new_password"];

/// An API request.
#[derive(Debug)]
pub(crate) struct Call<'a> {
    pub(crate) method: Method,
    pub(crate) path: Vec<&'a str>,
    pub(crate) query: Vec<(&'static str, String)>,
    pub(crate) body: Option<Body>,
    pub(crate) key: IdempotencyKey,
    pub(crate) anonymous: bool,
}

impl Call<'_> {
    /// The time for one attempt, when `left` remains for the whole call. It doubles after a slow commit,
    /// because commits are then slow through every node. More would let two bad nodes use up the timeout of the call.
    fn limits(&self, round: u32, saw_slow_commit: bool, left: Duration) -> AttemptLimits {
        let is_slow = match &self.body {
            // A chunk of a file is sized to take up to half of the longest attempt.
            Some(Body::Bytes { bytes, .. }) => !bytes.is_empty(),
            // Password hashes queue on a busy node, and an abandoned one still runs to its end.
            // A list of addresses takes one commit for each.
            Some(Body::Json(body)) => {
                PASSWORD_KEYS.iter().any(|key| body.get(key).is_some())
                    || matches!(self.path[..], ["admin", _, "email"])
            }
            Some(Body::EncodedJson(_)) => false,
            // The node may wait for a directory that hangs.
            None => self.path == ["admin", "ldap"],
        };
        let total = if is_slow {
            ATTEMPT_TIMEOUT_MAX
        } else {
            attempt_timeout(round.max(saw_slow_commit.into()))
        };
        AttemptLimits { connect: left.min(attempt_timeout(round)), total: left.min(total) }
    }
}

/// The time limits of one attempt on a fast network.
#[derive(Clone, Copy)]
struct AttemptLimits {
    /// The time until the request is sent. It stays short for slow requests, or two dead hosts would use up the
    /// timeout of the call.
    connect: Duration,
    /// The time until the response begins.
    total: Duration,
}

/// A request body.
#[derive(Debug)]
pub(crate) enum Body {
    Json(Value),
    /// JSON that is too large or too frequent to be built as a [`Value`].
    EncodedJson(String),
    Bytes {
        bytes: Vec<u8>,
        headers: Vec<(&'static str, String)>,
    },
}

/// The idempotency key of a request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum IdempotencyKey {
    /// A read, which needs no id.
    Read,
    /// A new id.
    Fresh,
    /// The caller's id.
    Given(Uuid),
}

/// A successful response.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) body: Vec<u8>,
    pub(crate) headers: header::HeaderMap,
    pub(crate) request_id: Option<Uuid>,
    endpoint: String,
}

impl Response {
    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, ClientError> {
        serde_json::from_slice(&self.body).map_err(|error| self.protocol_error(error.to_string()))
    }

    pub(crate) fn protocol_error(&self, detail: String) -> ClientError {
        ClientError::Protocol { endpoint: self.endpoint.clone(), detail }
    }
}

/// The reason why a request has no complete response.
struct NoResponse {
    reason: String,
    /// Whether a node may have received the request.
    was_sent: bool,
}

impl From<reqwest::Error> for NoResponse {
    fn from(error: reqwest::Error) -> Self {
        let reason = root_cause(&error);
        // A server that speaks another protocol did not understand the request.
        Self {
            was_sent: !error.is_connect() && ConnectError::from_reason(&reason).is_none(),
            reason,
        }
    }
}

/// The outcome of one attempt.
pub(crate) enum AttemptOutcome {
    Done(Response),
    Final(ClientError),
    /// The request id was rejected because of clock skew. The offset is now known.
    ClockSkew(ClientError),
    TryNext {
        reason: String,
        /// Whether the attempt may still have taken effect.
        maybe_applied: bool,
        /// Whether the node proposed the write, but did not see it committed in time.
        is_slow_commit: bool,
    },
    RateLimited(Duration, ClientError),
}

impl AttemptOutcome {
    pub(crate) const fn try_next(reason: String, maybe_applied: bool) -> Self {
        Self::TryNext { reason, maybe_applied, is_slow_commit: false }
    }
}

impl Client {
    /// Retries until there is a response or the timeout expires.
    pub(crate) async fn call(&self, call: &Call<'_>) -> Result<Response, ClientError> {
        let deadline = Instant::now() + self.inner.timeout;
        let time_left = || deadline.saturating_duration_since(Instant::now());
        let mut key = self.first_id(call.key);
        let mut reasons = Failures::default();
        let mut renewable = call.key == IdempotencyKey::Fresh;
        let (mut addresses, mut saw_slow_commit) = (1, false);
        for round in 0_u32.. {
            let mut wait = backoff(round);
            let mut order: VecDeque<_> = self.inner.endpoints.order().collect();
            while let Some(at) = order.pop_front() {
                let left = time_left();
                if left.is_zero() || (left < TIME_LEFT_MIN && !reasons.is_empty()) {
                    return Err(reasons.give_up(key));
                }
                let limits = call.limits(round, saw_slow_commit, left);
                let endpoint = || self.inner.endpoints.get(at).to_string();
                match self.attempt(at, call, key, limits, deadline).await {
                    AttemptOutcome::Done(response) => {
                        self.inner.endpoints.prefer(at);
                        return Ok(response);
                    }
                    AttemptOutcome::ClockSkew(_) if renewable && !reasons.maybe_applied => {
                        renewable = false;
                        key = Some(self.inner.ids.next());
                        wait = Duration::ZERO;
                        break;
                    }
                    // Authentication fails before the request id is looked up, so a 401 does not reveal the outcome
                    // of an earlier attempt. A second factor is checked after it.
                    AttemptOutcome::Final(ClientError::Refused {
                        status: 401,
                        code,
                        message,
                        ..
                    }) if reasons.maybe_applied && !code.starts_with("second_factor_") => {
                        reasons.add(endpoint(), message, true);
                        return Err(reasons.give_up(key));
                    }
                    AttemptOutcome::Final(error) | AttemptOutcome::ClockSkew(error) => {
                        self.inner.endpoints.prefer(at);
                        return Err(error);
                    }
                    AttemptOutcome::RateLimited(after, error) => {
                        if after >= time_left() {
                            return Err(error);
                        }
                        wait = after;
                        break;
                    }
                    AttemptOutcome::TryNext { reason, maybe_applied, is_slow_commit } => {
                        // The other nodes must still get their turn.
                        let has_time = time_left() >= ATTEMPT_TIMEOUT_MAX;
                        if is_slow_commit && !saw_slow_commit && has_time {
                            order.push_front(at);
                        } else {
                            addresses = addresses.max(self.inner.switch_address(at));
                        }
                        saw_slow_commit |= is_slow_commit;
                        reasons.add(endpoint(), reason, maybe_applied);
                    }
                }
            }
            // Each round tries one address of a name.
            if self.gives_up_early(&reasons) && round as usize + 1 >= addresses {
                break;
            }
            sleep(wait.min(time_left())).await;
        }
        Err(reasons.give_up(key))
    }

    fn gives_up_early(&self, reasons: &Failures) -> bool {
        reasons.are_permanent() || (self.inner.fails_fast() && reasons.outage().is_some())
    }

    fn first_id(&self, key: IdempotencyKey) -> Option<Uuid> {
        match key {
            IdempotencyKey::Read => None,
            IdempotencyKey::Fresh => Some(self.inner.ids.next()),
            IdempotencyKey::Given(id) => Some(id),
        }
    }

    /// Sends a request that is not idempotent to the preferred node, once.
    pub(crate) async fn call_once(&self, call: &Call<'_>) -> Result<Response, ClientError> {
        let at = self.inner.endpoints.order().next().unwrap_or_default();
        let (endpoint, limit) = (self.inner.endpoints.get(at).to_string(), self.inner.timeout);
        let request_id = Some(self.inner.ids.next());
        let request = self.request(at, call, request_id);
        let limits = AttemptLimits { connect: limit, total: limit };
        let reason = match self.exchange(request, limits, Instant::now() + limit).await {
            Ok((status, headers, Some(body))) => {
                self.read_headers(&headers);
                if status.is_success() {
                    return Ok(Response { body, headers, request_id, endpoint });
                }
                let failure = failure(status, &body);
                // Even a 503 may come after the effect, from a proxy or from the write that follows it.
                if !status.is_server_error() || failure.code == "email_failed" {
                    return Err(failure.into_error(status.as_u16()));
                }
                failure.message
            }
            Ok((_, _, None)) => format!("more than {RESPONSE_BYTES_MAX} bytes"),
            Err(NoResponse { reason, was_sent: false }) => {
                return Err(ClientError::Unavailable { detail: format!("{endpoint}: {reason}") });
            }
            Err(NoResponse { reason, was_sent: true }) => reason,
        };
        // `ClientError::Unknown` would promise that a retry is safe.
        Err(ClientError::Found {
            finding: Finding::Undecided,
            message: format!("the outcome is unknown: {endpoint}: {reason}"),
            hint: Some("check whether it took effect before you run it again".to_owned()),
        })
    }

    async fn attempt(
        &self,
        at: usize,
        call: &Call<'_>,
        key: Option<Uuid>,
        limits: AttemptLimits,
        deadline: Instant,
    ) -> AttemptOutcome {
        let endpoint = self.inner.endpoints.get(at);
        let request = self.request(at, call, key);
        // A write without a valid response may have taken effect.
        let write = key.is_some();
        let (status, headers, body) = match self.exchange(request, limits, deadline).await {
            Ok(parts) => parts,
            Err(NoResponse { reason, was_sent }) => {
                return AttemptOutcome::try_next(reason, write && was_sent);
            }
        };
        self.read_headers(&headers);
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
        let Some(body) = body else {
            return AttemptOutcome::Final(ClientError::Protocol {
                endpoint: endpoint.to_string(),
                detail: format!("more than {RESPONSE_BYTES_MAX} bytes"),
            });
        };
        if status.is_success() {
            let request_id = text("idempotency-key").and_then(|id| id.parse().ok()).or(key);
            let endpoint = endpoint.to_string();
            return AttemptOutcome::Done(Response { body, headers, request_id, endpoint });
        }
        let retry_after = text("retry-after").and_then(|seconds| seconds.parse().ok());
        classify(status, &body, retry_after.map(Duration::from_secs), write)
    }

    /// Sends a request, and returns the status, the headers, and the body unless it exceeds the size limit. Each part
    /// of the response that arrives restarts the time limit.
    async fn exchange(
        &self,
        request: reqwest::RequestBuilder,
        limits: AttemptLimits,
        deadline: Instant,
    ) -> Result<(StatusCode, header::HeaderMap, Option<Vec<u8>>), NoResponse> {
        let is_sent = Arc::new(AtomicBool::new(false));
        let overdue = |reason| NoResponse { reason, was_sent: is_sent.load(Ordering::SeqCst) };
        let request = request.header("holdfast-timeout-ms", server_timeout_ms(limits.total));
        let (http, request) = request.build_split();
        let mut request = request?;
        tracked_body::track(&mut request, &is_sent);
        let late = async {
            sleep(limits.connect).await;
            if is_sent.load(Ordering::SeqCst) {
                sleep(limits.total - limits.connect).await;
            }
        };
        let mut response =
            self.unless_overdue(late, deadline, http.execute(request)).await.map_err(overdue)??;
        let (status, headers, mut body) =
            (response.status(), response.headers().clone(), Vec::new());
        while let Some(chunk) = self
            .unless_overdue(sleep(limits.total), deadline, response.chunk())
            .await
            .map_err(overdue)??
        {
            if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
                return Ok((status, headers, None));
            }
            body.extend_from_slice(&chunk);
        }
        Ok((status, headers, Some(body)))
    }

    pub(crate) fn request(
        &self,
        at: usize,
        call: &Call<'_>,
        key: Option<Uuid>,
    ) -> reqwest::RequestBuilder {
        let mut query = call.query.clone();
        // Settings, backups, imports and cluster status always come from the responding node.
        let allows_stale = !matches!(call.path.first(), Some(&("admin" | "cluster" | "import")));
        if call.method.is_safe() && allows_stale && self.inner.read == Consistency::Stale {
            query.push(("consistency", "stale".to_owned()));
        }
        let url = self.inner.endpoints.get(at).api(&call.path, &query);
        let mut request = self.inner.http().request(call.method.clone(), url);
        if let (IdempotencyKey::Read, Consistency::Session) = (call.key, self.inner.read) {
            request = request.header("holdfast-min-index", self.index());
        }
        if let (false, Some(token)) = (call.anonymous, self.token()) {
            request = request.bearer_auth(token);
        }
        if let Some(key) = key {
            request = request.header("idempotency-key", key.to_string());
        }
        match &call.body {
            Some(Body::Json(body)) => request.json(body),
            Some(Body::EncodedJson(body)) => {
                request.header(header::CONTENT_TYPE, "application/json").body(body.clone())
            }
            Some(Body::Bytes { bytes, headers }) => {
                let with = |request: reqwest::RequestBuilder, (name, value): &(&str, String)| {
                    request.header(*name, value)
                };
                headers.iter().fold(request, with).body(bytes.clone())
            }
            None => request,
        }
    }

    /// Updates the clock offset and log index from response headers.
    pub(crate) fn read_headers(&self, headers: &header::HeaderMap) {
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
        if let Some(time) = text("holdfast-time") {
            self.inner.ids.update_clock(time);
        }
        if let Some(index) = text("holdfast-index").and_then(|index| index.parse().ok()) {
            self.saw(index);
        }
    }
}

/// The per-attempt timeout in this round.
pub(crate) fn attempt_timeout(round: u32) -> Duration {
    ATTEMPT_TIMEOUT_MAX.min(ATTEMPT_TIMEOUT_MIN * 2_u32.pow(round.min(2)))
}

/// The server-side timeout: slightly shorter than the client's, so that the node can still report the outcome.
pub(crate) fn server_timeout_ms(limit: Duration) -> u64 {
    let margin = (limit / 4).min(RESPONSE_MARGIN);
    u64::try_from((limit - margin).as_millis()).unwrap_or(u64::MAX)
}

/// Classifies an error response as final or retryable.
pub(crate) fn classify(
    status: StatusCode,
    body: &[u8],
    retry_after: Option<Duration>,
    write: bool,
) -> AttemptOutcome {
    let failure = failure(status, body);
    match status {
        StatusCode::REQUEST_TIMEOUT | StatusCode::SERVICE_UNAVAILABLE => {
            AttemptOutcome::try_next(failure.message, false)
        }
        // The node works, but an outside service failed. Another node would get the same response.
        StatusCode::BAD_GATEWAY
            if matches!(failure.code.as_str(), "push_failed" | "sso_unavailable") =>
        {
            AttemptOutcome::Final(failure.into_error(502))
        }
        StatusCode::GATEWAY_TIMEOUT | StatusCode::BAD_GATEWAY => AttemptOutcome::TryNext {
            reason: failure.message,
            maybe_applied: write,
            is_slow_commit: failure.code == "outcome_unknown",
        },
        StatusCode::TOO_MANY_REQUESTS => AttemptOutcome::RateLimited(
            retry_after.unwrap_or(Duration::from_secs(1)),
            failure.into_error(429),
        ),
        StatusCode::CONFLICT
            if matches!(failure.code.as_str(), "request_id_ahead" | "request_id_expired") =>
        {
            AttemptOutcome::ClockSkew(failure.into_error(409))
        }
        _ => AttemptOutcome::Final(failure.into_error(status.as_u16())),
    }
}

/// Parses an error body, falling back to the HTTP status.
pub(crate) fn failure(status: StatusCode, body: &[u8]) -> FailureBody {
    #[derive(serde::Deserialize)]
    struct Wrapped {
        error: FailureBody,
    }
    match serde_json::from_slice::<Wrapped>(body) {
        Ok(wrapped) => wrapped.error,
        Err(_not_an_api_error) => FailureBody {
            code: format!("http_{}", status.as_u16()),
            message: format!("HTTP status {status}"),
            hint: None,
        },
    }
}

/// The innermost cause: "connection refused" is more useful than "error sending request".
pub(crate) fn root_cause(error: &reqwest::Error) -> String {
    if error.source().is_none() && error.is_timeout() {
        return "no response".to_owned();
    }
    connect_error::describe(error)
}
