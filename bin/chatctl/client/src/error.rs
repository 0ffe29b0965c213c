//! Client errors and their exit codes.
//!
//! Three outcomes are always kept distinct for scripts: rejected (a node decided), unavailable (nothing was done)
//! and unknown (it may have been done). A check that ran and found a problem is a [`Finding`].

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::client::connect_error;

/// The error type of all client operations.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// A node rejected the request.
    #[error("{message}")]
    Refused {
        /// The HTTP status; 0 for a rejection in a WebSocket frame.
        status: u16,
        /// The stable code.
        code: String,
        /// The error message.
        message: String,
        /// The suggested fix.
        hint: Option<String>,
    },
    /// No node was reached, or none had a quorum: nothing was done.
    #[error("nothing was done: {detail}")]
    Unavailable {
        /// Each node's response or failure.
        detail: String,
    },
    /// The request was sent but got no response, so it may have taken effect.
    #[error("the outcome is unknown: {detail}")]
    Unknown {
        /// The id to retry with; for a stream, the stream id.
        request_id: Uuid,
        /// Each node's response or failure.
        detail: String,
    },
    /// Invalid usage or configuration, detected before anything was sent.
    #[error("{message}")]
    Usage {
        /// The error message.
        message: String,
        /// The suggested fix.
        hint: Option<String>,
    },
    /// A node sent a response that this version cannot parse.
    #[error("invalid response from {endpoint}: {detail}")]
    Protocol {
        /// The node's endpoint.
        endpoint: String,
        /// The parse error.
        detail: String,
    },
    /// The command ran and found a problem.
    #[error("{message}")]
    Found {
        /// The kind of problem.
        finding: Finding,
        /// The error message.
        message: String,
        /// The suggested fix.
        hint: Option<String>,
    },
    /// A message stream was interrupted and can be resumed.
    #[error("{message}")]
    Interrupted {
        /// The error message, with the line number.
        message: String,
        /// Instructions for resuming.
        hint: String,
        /// The stream id to resume with.
        request_id: Uuid,
        /// The underlying error.
        cause: Box<Self>,
    },
    /// Reading input or writing output failed on this machine.
    #[error("{action}: {source}")]
    Io {
        /// The operation and its target.
        action: String,
        /// The underlying I/O error.
        source: std::io::Error,
    },
}

/// The kind of problem that a command found.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Finding {
    /// The cluster or the connection to it is unhealthy.
    Unhealthy,
    /// Some of the requests were rejected.
    PartlyRefused,
    /// Some of the requests have an unknown outcome.
    Undecided,
    /// Not everything could be compared.
    Incomplete,
    /// Nodes that must hold the same data do not.
    Damaged,
    /// There is no leader, so chat is down.
    NoQuorum,
}

impl ClientError {
    /// Creates a [usage error](Self::Usage) without a hint.
    pub fn usage(message: impl Into<String>) -> Self {
        Self::Usage { message: message.into(), hint: None }
    }

    /// Creates a [usage error](Self::Usage) with a hint.
    pub fn usage_hint(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::Usage { message: message.into(), hint: Some(hint.into()) }
    }

    /// The stable code, as in `{"error":{"code"}}`.
    #[must_use]
    pub fn code(&self) -> &str {
        match self {
            Self::Refused { code, .. } => code,
            Self::Interrupted { cause, .. } => cause.code(),
            Self::Unavailable { .. } => "unavailable",
            Self::Unknown { .. } => "outcome_unknown",
            Self::Usage { .. } => "usage",
            Self::Protocol { .. } => "bad_answer",
            Self::Found { finding, .. } => match finding {
                Finding::Unhealthy => "unhealthy",
                Finding::PartlyRefused => "partly_refused",
                Finding::Undecided => "outcome_unknown",
                Finding::Incomplete => "incomplete",
                Finding::Damaged => "damaged",
                Finding::NoQuorum => "no_quorum",
            },
            Self::Io { .. } => "io",
        }
    }

    /// The suggested fix, if there is one.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Refused { hint, .. } | Self::Usage { hint, .. } | Self::Found { hint, .. } => {
                hint.clone()
            }
            Self::Interrupted { hint, .. } => Some(hint.clone()),
            Self::Unavailable { detail } => Some(connect_error::hint(detail).to_owned()),
            Self::Unknown { request_id, .. } => Some(format!(
                "check whether it took effect; `send` can be retried safely with --request-id {request_id}"
            )),
            Self::Protocol { .. } => {
                Some("compare `chatctl --version` with the version of the nodes".to_owned())
            }
            Self::Io { .. } => None,
        }
    }

    /// The process exit code for this error.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Interrupted { cause, .. } => cause.exit_code(),
            Self::Refused { .. } | Self::Protocol { .. } | Self::Io { .. } => 1,
            Self::Found { finding: Finding::Unhealthy | Finding::PartlyRefused, .. } => 1,
            Self::Usage { .. } => 2,
            Self::Unavailable { .. }
            | Self::Found { finding: Finding::Incomplete | Finding::NoQuorum, .. } => 3,
            Self::Found { finding: Finding::Damaged, .. } => 4,
            Self::Unknown { .. } | Self::Found { finding: Finding::Undecided, .. } => 5,
        }
    }
}

/// The `error` object of an error response.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct FailureBody {
    /// The stable code.
    pub code: String,
    /// The error message.
    #[serde(default)]
    pub message: String,
    /// The suggested fix.
    #[serde(default)]
    pub hint: Option<String>,
}

impl FailureBody {
    /// Converts to a [`ClientError`]; the status is 0 for a WebSocket frame.
    pub(crate) fn into_error(self, status: u16) -> ClientError {
        let message = if self.message.is_empty() { self.code.clone() } else { self.message };
        ClientError::Refused { status, code: self.code, message, hint: self.hint }
    }
}
