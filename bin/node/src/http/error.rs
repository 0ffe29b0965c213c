//! What goes wrong in the client API. `HttpError` ends the gateway; `Refusal` is the answer to one
//! request: a status, a stable code, a sentence and a hint, the same object on every route and
//! every socket.

use std::{collections::BTreeSet, fmt, io, net::SocketAddr, path::PathBuf, time::Duration};

use axum::{
    Json,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use chat::Rejection;
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

use super::tus;
use crate::service::{self, Kind};

/// Why the client API cannot be served.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The address cannot be listened on.
    #[error("cannot listen for clients on {address}: does another program or node use that port?")]
    Listen {
        /// The address asked for.
        address: SocketAddr,
        /// What the system says.
        source: io::Error,
    },
    /// Plain HTTP would be heard by others.
    #[error(
        "tls.client = \"off\" is allowed on a loopback address only, and listen.client is {address}"
    )]
    PlainOutsideLoopback {
        /// The address asked for.
        address: SocketAddr,
    },
    /// A certificate or key file cannot be read or holds no such thing.
    #[error("cannot read {what} from {path}")]
    Pem {
        /// What was looked for.
        what: &'static str,
        /// The file.
        path: PathBuf,
        /// What the reader says.
        source: rustls_pki_types::pem::Error,
    },
    /// The certificate and the key do not make a TLS identity.
    #[error("the certificate {path} cannot be used to serve clients")]
    Certificate {
        /// The certificate's file.
        path: PathBuf,
        /// What TLS says.
        source: rustls::Error,
    },
    /// The listener failed after it had been bound.
    #[error("serving clients on {address} ended")]
    Serve {
        /// The address served.
        address: SocketAddr,
        /// What the system says.
        source: io::Error,
    },
}

/// What each status of an error means.
#[cfg(test)]
pub(super) const STATUSES: &[(u16, &str)] = &[
    (400, "malformed"),
    (401, "no token, or one that opens nothing"),
    (403, "not allowed"),
    (404, "not there, or not to be seen"),
    (405, "not a method of this path"),
    (408, "the body did not come in time"),
    (409, "in conflict with what is there"),
    (412, "a version of the protocol for uploads that this node does not speak"),
    (413, "too large"),
    (415, "a body that is compressed, or has the wrong content type"),
    (416, "the file has no such bytes"),
    (422, "out of bounds"),
    (429, "too fast"),
    (431, "more headers than this node takes"),
    (503, "nothing was done: ask another node, or ask again"),
    (504, "the outcome is unknown: ask again under the same key"),
];

/// The codes that the node itself gives, with their statuses; all others are those of
/// [`Rejection`]. Codes are final once released.
pub(super) const OWN_CODES: &[(&str, u16)] = &[
    ("malformed", 400),
    ("not_a_websocket", 400),
    ("search_malformed", 400),
    ("upgrade_dropped", 400),
    ("upload_unsupported", 400),
    ("unauthenticated", 401),
    ("foreign_origin", 403),
    ("unknown_host", 403),
    ("not_found", 404),
    ("hash_gone", 404),
    ("index_gone", 404),
    ("not_member", 404),
    ("delay_too_short", 422),
    ("fence_self", 409),
    ("fence_not_configured", 409),
    ("fence_running", 409),
    ("method_not_allowed", 405),
    ("body_late", 408),
    ("cursor_ahead", 409),
    ("already_member", 409),
    ("last_voter", 409),
    ("cluster_full", 409),
    ("would_split", 409),
    ("not_understood", 409),
    ("tus_version", 412),
    ("too_large", 413),
    ("encoding_unknown", 415),
    ("content_type_unsupported", 415),
    ("range_invalid", 416),
    ("too_fast", 429),
    ("share_exceeded", 429),
    ("too_many_headers", 431),
    ("behind", 503),
    ("busy", 503),
    ("draining", 503),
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

/// Every rejection, in the order in which they are declared and encoded.
pub(super) fn rejections() -> impl Iterator<Item = Rejection> {
    (0..=i8::MAX).map_while(|variant| postcard::from_bytes(&variant.to_le_bytes()).ok())
}

/// Every code, once.
pub(super) fn codes() -> impl Iterator<Item = &'static str> {
    let own = OWN_CODES.iter().map(|(code, _)| *code);
    let of_the_chat = rejections().map(Rejection::code);
    own.chain(of_the_chat).collect::<BTreeSet<_>>().into_iter()
}

/// Every code with the status of the answers that have it.
#[cfg(test)]
pub(super) fn statuses() -> impl Iterator<Item = (&'static str, u16)> {
    let of_the_chat = rejections().map(|it| (it.code(), Refusal::from(it).status.as_u16()));
    OWN_CODES.iter().copied().chain(of_the_chat)
}

/// The answer to a request that is not done.
#[derive(Clone)]
pub(super) struct Refusal {
    pub(super) status: StatusCode,
    pub(super) code: &'static str,
    pub(super) message: String,
    pub(super) hint: String,
    pub(super) retry_after: Option<Duration>,
    /// Whether the same request under the same key may yet succeed: for the service to say.
    pub(super) may_retry: bool,
}

/// The object under `"error"`, everywhere the same: a stable code, what happened, and what to do.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct ErrorObject {
    code: &'static str,
    message: String,
    hint: String,
}

/// The answer to whatever is not done.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct ErrorBody {
    error: ErrorObject,
}

/// The form for the log leaves the message out: it may quote what the client sent.
impl fmt::Debug for Refusal {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{} {}", self.status.as_u16(), self.code)
    }
}

impl Refusal {
    pub(super) fn new(
        status: StatusCode,
        code: &'static str,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) -> Self {
        debug_assert!(
            codes().any(|known| known == code),
            "{code} is no code that clients are told of"
        );
        let (message, hint) = (message.into(), hint.into());
        Self { status, code, message, hint, retry_after: None, may_retry: false }
    }

    pub(super) fn malformed(message: impl Into<String>) -> Self {
        service::Refusal::malformed(message).into()
    }

    pub(super) fn too_large(bytes_max: u64) -> Self {
        Self::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            "too_large",
            format!("a request's body is {bytes_max} bytes at most"),
            "send less at a time",
        )
    }

    pub(super) fn encoded() -> Self {
        Self::new(
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            "encoding_unknown",
            "the body is compressed, and only JSON as it is is taken",
            "send it as text in UTF-8, without `Content-Encoding`",
        )
    }

    pub(super) fn too_many_headers(count_max: usize) -> Self {
        Self::new(
            StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            "too_many_headers",
            format!("a request has {count_max} headers at most"),
            "send fewer, or have the operator raise `limits.headers`",
        )
    }

    pub(super) fn body_late() -> Self {
        Self::new(
            StatusCode::REQUEST_TIMEOUT,
            "body_late",
            "the body did not come in time",
            "send it at once, or over a faster network; ask again under the same key",
        )
    }

    pub(super) fn unauthenticated(message: impl Into<String>) -> Self {
        Self::new(
            StatusCode::UNAUTHORIZED,
            "unauthenticated",
            message,
            "log in and send the token as `Authorization: Bearer TOKEN`",
        )
    }

    pub(super) fn method_not_allowed() -> Self {
        Self::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "method_not_allowed",
            "this path does not take that method",
            "see the `Allow` header of this answer",
        )
    }

    pub(super) fn not_found(message: impl Into<String>, hint: impl Into<String>) -> Self {
        service::Refusal::not_found(message, hint).into()
    }

    pub(super) fn unavailable(code: &'static str, message: impl Into<String>) -> Self {
        service::Refusal::unavailable(code, message).into()
    }

    pub(super) fn object(&self) -> ErrorObject {
        ErrorObject { code: self.code, message: self.message.clone(), hint: self.hint.clone() }
    }
}

impl From<service::Refusal> for Refusal {
    fn from(refusal: service::Refusal) -> Self {
        let may_retry = refusal.may_retry();
        let service::Refusal { kind, code, message, hint, retry_after } = refusal;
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
        };
        Self { retry_after, may_retry, ..Self::new(status, code, message, hint) }
    }
}

impl From<Rejection> for Refusal {
    fn from(rejection: Rejection) -> Self {
        service::Refusal::from(rejection).into()
    }
}

/// The wait in whole seconds, rounded up, and at least one.
fn whole_seconds(wait: Duration) -> u64 {
    (wait.as_secs() + u64::from(wait.subsec_nanos() > 0)).max(1)
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let mut response = (self.status, Json(ErrorBody { error: self.object() })).into_response();
        if let Some(wait) = self.retry_after {
            response
                .headers_mut()
                .insert(header::RETRY_AFTER, HeaderValue::from(whole_seconds(wait)));
        }
        let more = match self.status {
            StatusCode::UNAUTHORIZED => Some((header::WWW_AUTHENTICATE, "Bearer")),
            StatusCode::PRECONDITION_FAILED => Some((tus::VERSION_HEADER, "1.0.0")),
            StatusCode::UNSUPPORTED_MEDIA_TYPE => Some((header::ACCEPT_ENCODING, "identity")),
            _ => None,
        };
        if let Some((name, value)) = more {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        response
    }
}
