//! Errors of the client API. `HttpError` stops the gateway. `ApiError` is the response to one failed request: a
//! status, a stable code, a message and a hint, in the same format on every route and WebSocket.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
    net::SocketAddr,
    path::PathBuf,
    sync::LazyLock,
    time::Duration,
};

use axum::{
    Json,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use chat::Rejection;
use engine::{service, service::Kind};
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

use super::tus;

/// An error that prevents serving the client API.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The address cannot be bound.
    #[error("cannot listen for clients on {address}: is another program or node using that port?")]
    Listen {
        /// The configured address.
        address: SocketAddr,
        /// The underlying error.
        source: io::Error,
    },
    /// Plain HTTP is configured on a non-loopback address, without a trusted proxy.
    #[error(
        "tls.client = \"off\" is only allowed on a loopback address or with listen.trusted_proxies, but \
         listen.client is {address}"
    )]
    PlainOutsideLoopback {
        /// The configured address.
        address: SocketAddr,
    },
    /// A certificate or key file is unreadable or lacks the expected PEM item.
    #[error("cannot read {what} from {path}")]
    Pem {
        /// The expected item.
        what: &'static str,
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: rustls_pki_types::pem::Error,
    },
    /// The certificate and key do not form a usable TLS identity.
    #[error("the certificate {path} cannot be used to serve clients")]
    Certificate {
        /// The certificate file.
        path: PathBuf,
        /// The underlying error.
        source: rustls::Error,
    },
    /// The listener failed after it had been bound.
    #[error("stopped serving clients on {address}")]
    Serve {
        /// The listening address.
        address: SocketAddr,
        /// The underlying error.
        source: io::Error,
    },
}

/// The meaning of each error status.
#[cfg(test)]
pub(crate) const STATUSES: &[(u16, &str)] = &[
    (400, "The request is malformed"),
    (401, "The token is missing or invalid"),
    (403, "Permission denied"),
    (404, "The resource does not exist or is not visible to you"),
    (405, "The path does not support this method"),
    (408, "The request body did not arrive in time"),
    (409, "The request conflicts with the current state"),
    (412, "Unsupported tus version"),
    (413, "The request is too large"),
    (415, "The body is compressed or has the wrong content type"),
    (416, "The range is outside the file"),
    (422, "A value is invalid or exceeds a limit"),
    (429, "Rate limit exceeded"),
    (431, "Too many headers"),
    (502, "A server outside the cluster failed"),
    (503, "The request had no effect; retry on this node or another"),
    (504, "The outcome is unknown; retry with the same idempotency key"),
];

/// The error codes that the node itself produces, with their statuses. All other codes come from [`Rejection`].
/// Released codes never change.
pub(crate) const NODE_CODES: &[(&str, u16)] = &[
    ("malformed", 400),
    ("not_a_websocket", 400),
    ("search_malformed", 400),
    ("upgrade_dropped", 400),
    ("upload_unsupported", 400),
    ("zone_unknown", 400),
    ("unauthenticated", 401),
    ("foreign_origin", 403),
    ("host_only", 403),
    ("sso_failed", 403),
    ("unknown_host", 403),
    ("untrusted_proxy", 403),
    ("not_found", 404),
    ("hash_gone", 404),
    ("index_gone", 404),
    ("not_member", 404),
    ("delay_too_short", 422),
    ("url_not_allowed", 422),
    ("push_invalid", 422),
    ("push_failed", 502),
    ("email_invalid", 422),
    ("email_failed", 502),
    ("email_not_configured", 409),
    ("no_seal_key", 409),
    ("sso_not_configured", 409),
    ("command_failed", 409),
    ("bot_silent", 409),
    ("no_such_button", 404),
    ("fence_self", 409),
    ("fence_not_configured", 409),
    ("fence_running", 409),
    ("method_not_allowed", 405),
    ("body_late", 408),
    ("cursor_ahead", 409),
    ("already_member", 409),
    ("node_changed", 409),
    ("last_voter", 409),
    ("cluster_full", 409),
    ("would_split", 409),
    ("not_understood", 409),
    ("disk_quota", 409),
    ("disk_not_full", 409),
    ("tus_version", 412),
    ("too_large", 413),
    ("encoding_unknown", 415),
    ("content_type_unsupported", 415),
    ("range_invalid", 416),
    ("too_fast", 429),
    ("share_exceeded", 429),
    ("too_many_headers", 431),
    ("sso_unavailable", 502),
    ("behind", 503),
    ("busy", 503),
    ("draining", 503),
    ("clock_behind", 409),
    ("time_differs", 409),
    ("channel_differs", 409),
    ("seal_key_differs", 409),
    ("offsite_changed", 409),
    ("disk_full", 503),
    ("not_ready", 503),
    ("config_pending", 503),
    ("no_quorum", 503),
    ("no_successor", 503),
    ("no_answer", 503),
    ("too_few_copies", 503),
    ("too_slow", 503),
    ("upgrade_under_way", 503),
    ("unavailable", 503),
    ("outcome_unknown", 504),
];

/// Returns every rejection, in declaration (and encoding) order.
pub(crate) fn rejections() -> impl Iterator<Item = Rejection> {
    (0_u32..).map_while(|variant| {
        postcard::from_bytes(postcard::to_slice(&variant, &mut [0; 5]).ok()?).ok()
    })
}

/// Every error code.
pub(crate) static CODES: LazyLock<BTreeSet<&str>> = LazyLock::new(|| {
    let own = NODE_CODES.iter().map(|(code, _)| *code);
    own.chain(rejections().map(Rejection::code)).collect()
});

/// Returns every error code with its HTTP status.
#[cfg(test)]
pub(crate) fn statuses() -> impl Iterator<Item = (&'static str, u16)> {
    let chat_codes = rejections().map(|it| (it.code(), ApiError::from(it).status.as_u16()));
    NODE_CODES.iter().copied().chain(chat_codes)
}

/// An error response.
#[derive(Clone)]
pub(crate) struct ApiError {
    pub(crate) status: StatusCode,
    pub(crate) code: &'static str,
    pub(crate) message: String,
    pub(crate) hint: String,
    pub(crate) details: BTreeMap<&'static str, String>,
    pub(crate) retry_after: Option<Duration>,
    /// Whether a retry with the same idempotency key may succeed, as decided by the service.
    pub(crate) may_retry: bool,
}

/// The `error` object of every failure: a stable code, a message that describes the problem, and a hint on how to
/// fix it.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct ErrorObject {
    code: &'static str,
    message: String,
    hint: String,
    /// The values in the message, for a client that words the error itself. `cause` names a variant of the code.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(test, schema(value_type = Option<BTreeMap<String, String>>))]
    details: BTreeMap<&'static str, String>,
}

/// The body of every error response.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(crate) struct ErrorBody {
    error: ErrorObject,
}

/// Omits the message, because this output is logged and the message may quote client input.
impl fmt::Debug for ApiError {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{} {}", self.status.as_u16(), self.code)
    }
}

impl ApiError {
    pub(crate) fn new(
        status: StatusCode,
        code: &'static str,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) -> Self {
        debug_assert!(CODES.contains(code), "{code} is not a documented error code");
        let (message, hint) = (message.into(), hint.into());
        Self {
            status,
            code,
            message,
            hint,
            details: BTreeMap::new(),
            retry_after: None,
            may_retry: false,
        }
    }

    pub(crate) fn malformed(message: impl Into<String>) -> Self {
        service::ServiceError::malformed(message).into()
    }

    pub(crate) fn too_large(bytes_max: u64) -> Self {
        Self::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            "too_large",
            format!(
                "the request body is too large; the limit is {}",
                engine::units::format_size(bytes_max)
            ),
            "send a smaller request",
        )
    }

    pub(crate) fn unsupported_encoding() -> Self {
        Self::new(
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            "encoding_unknown",
            "compressed request bodies are not supported",
            "send uncompressed UTF-8 JSON, without `Content-Encoding`",
        )
    }

    pub(crate) fn too_many_headers(count_max: usize) -> Self {
        Self::new(
            StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            "too_many_headers",
            format!("the request has too many headers; the limit is {count_max}"),
            "send fewer headers, or ask the operator to raise `limits.headers`",
        )
    }

    pub(crate) fn body_timeout() -> Self {
        Self::new(
            StatusCode::REQUEST_TIMEOUT,
            "body_late",
            "the request body did not arrive in time",
            "retry with the same idempotency key; send the body without pauses, or use a faster network",
        )
    }

    pub(crate) fn unauthenticated(message: impl Into<String>) -> Self {
        Self::new(
            StatusCode::UNAUTHORIZED,
            "unauthenticated",
            message,
            "log in and send the token as `Authorization: Bearer TOKEN`",
        )
    }

    pub(crate) fn method_not_allowed() -> Self {
        Self::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "method_not_allowed",
            "this path does not support that method",
            "see the `Allow` header of this response",
        )
    }

    pub(crate) fn not_found(message: impl Into<String>, hint: impl Into<String>) -> Self {
        service::ServiceError::not_found(message, hint).into()
    }

    pub(crate) fn unavailable(code: &'static str, message: impl Into<String>) -> Self {
        service::ServiceError::unavailable(code, message).into()
    }

    pub(crate) fn object(&self) -> ErrorObject {
        ErrorObject {
            code: self.code,
            message: self.message.clone(),
            hint: self.hint.clone(),
            details: self.details.clone(),
        }
    }
}

impl From<service::ServiceError> for ApiError {
    fn from(error: service::ServiceError) -> Self {
        let may_retry = error.may_retry();
        let service::ServiceError { kind, code, message, hint, retry_after, details } = error;
        let status = match kind {
            Kind::Malformed => StatusCode::BAD_REQUEST,
            Kind::Unauthenticated => StatusCode::UNAUTHORIZED,
            Kind::Forbidden => StatusCode::FORBIDDEN,
            Kind::NotFound => StatusCode::NOT_FOUND,
            Kind::Conflict => StatusCode::CONFLICT,
            Kind::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            Kind::OutOfBounds => StatusCode::UNPROCESSABLE_ENTITY,
            Kind::TooFast => StatusCode::TOO_MANY_REQUESTS,
            Kind::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
            Kind::OutcomeUnknown => StatusCode::GATEWAY_TIMEOUT,
            Kind::Upstream => StatusCode::BAD_GATEWAY,
        };
        Self { details, retry_after, may_retry, ..Self::new(status, code, message, hint) }
    }
}

impl From<Rejection> for ApiError {
    fn from(rejection: Rejection) -> Self {
        service::ServiceError::from(rejection).into()
    }
}

/// Rounds up to whole seconds, with a minimum of one.
fn retry_after_seconds(wait: Duration) -> u64 {
    (wait.as_secs() + u64::from(wait.subsec_nanos() > 0)).max(1)
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let mut response = (self.status, Json(ErrorBody { error: self.object() })).into_response();
        if let Some(wait) = self.retry_after {
            response
                .headers_mut()
                .insert(header::RETRY_AFTER, HeaderValue::from(retry_after_seconds(wait)));
        }
        let extra_header = match self.status {
            StatusCode::UNAUTHORIZED => Some((header::WWW_AUTHENTICATE, "Bearer")),
            StatusCode::PRECONDITION_FAILED => Some((tus::VERSION_HEADER, "1.0.0")),
            StatusCode::UNSUPPORTED_MEDIA_TYPE => Some((header::ACCEPT_ENCODING, "identity")),
            _ => None,
        };
        if let Some((name, value)) = extra_header {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        response
    }
}
