//! Protocol-independent request errors: a stable code, a message and a hint.

use std::{collections::BTreeMap, fmt, time::Duration};

use chat::Rejection;
use replication::ProposeError;

use super::{ChangeError, ReadError, SubmitError};

/// The minimum retry delay given to clients when the node cannot serve.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The error category, which each protocol maps to its own status.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Kind {
    /// The request is unparsable or meaningless.
    Malformed,
    /// There is no session, or it has ended.
    Unauthenticated,
    /// The account may not do this.
    Forbidden,
    /// The resource does not exist or is not visible to the caller.
    NotFound,
    /// The request conflicts with the current state.
    Conflict,
    /// The request exceeds the size limit.
    TooLarge,
    /// A value is out of range.
    OutOfBounds,
    /// The client is rate limited.
    TooFast,
    /// Nothing was done. A retry, later or on another node, may succeed.
    Unavailable,
    /// The request may have taken effect. A retry with the same idempotency key finds out.
    OutcomeUnknown,
    /// A server outside the cluster failed. Another node would not do better.
    Upstream,
}

/// The error of a failed request.
#[derive(Clone, Eq, PartialEq)]
pub struct ServiceError {
    /// The category.
    pub kind: Kind,
    /// The machine-readable code. Codes never change once released.
    pub code: &'static str,
    /// A description of the problem.
    pub message: String,
    /// Advice on fixing it.
    pub hint: String,
    /// The minimum time to wait before retrying.
    pub retry_after: Option<Duration>,
    /// The values in the message, for a client that words the error itself. `cause` names a variant of the code.
    pub details: BTreeMap<&'static str, String>,
}

/// Omits the message, which may quote client input, so that it is never logged.
impl fmt::Debug for ServiceError {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{:?} {}", self.kind, self.code)
    }
}

impl ServiceError {
    pub(crate) fn new(
        kind: Kind,
        code: &'static str,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) -> Self {
        let retry_after = match kind {
            Kind::TooFast | Kind::Unavailable => Some(RETRY_AFTER),
            Kind::Malformed
            | Kind::Unauthenticated
            | Kind::Forbidden
            | Kind::NotFound
            | Kind::Conflict
            | Kind::TooLarge
            | Kind::OutOfBounds
            | Kind::OutcomeUnknown
            | Kind::Upstream => None,
        };
        Self {
            kind,
            code,
            message: message.into(),
            hint: hint.into(),
            retry_after,
            details: BTreeMap::new(),
        }
    }

    /// An error for a request that cannot be understood.
    pub fn malformed(message: impl Into<String>) -> Self {
        let hint = "check the request against the API reference";
        Self::new(Kind::Malformed, "malformed", message, hint)
    }

    /// An error for something that does not exist or is not visible to the caller.
    pub fn not_found(message: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::new(Kind::NotFound, "not_found", message, hint)
    }

    /// A temporary error: nothing was done, and the client may retry.
    pub fn unavailable(code: &'static str, message: impl Into<String>) -> Self {
        let hint = "nothing was done: try another node, or retry with the same key";
        Self::new(Kind::Unavailable, code, message, hint)
    }

    pub(crate) fn too_fast(message: impl Into<String>) -> Self {
        Self::new(Kind::TooFast, "too_fast", message, "wait, then retry with the same key")
    }

    pub(super) fn session_ended() -> Self {
        Rejection::SessionEnded.into()
    }

    /// Whether a retry with the same idempotency key may succeed.
    #[must_use]
    pub fn may_retry(&self) -> bool {
        matches!(self.kind, Kind::Unavailable | Kind::OutcomeUnknown | Kind::TooFast)
            || [Rejection::OutOfOrder.code(), Rejection::RoleChanged.code()].contains(&self.code)
    }

    /// Whether the client caused the error.
    pub(super) const fn is_client_error(&self) -> bool {
        !matches!(self.kind, Kind::Unavailable | Kind::OutcomeUnknown | Kind::Upstream)
    }

    /// Adds a field to the details.
    pub(super) fn with_field(mut self, name: &'static str, value: impl fmt::Display) -> Self {
        self.details.insert(name, value.to_string());
        self
    }

    /// Names the input that the error is about, in its message and in its details.
    pub(super) fn with_term(self, term: &str) -> Self {
        self.with_detail(Some(format!("`{term}`"))).with_field("term", term)
    }

    /// Appends a detail, such as the position of the problem, to the message.
    pub(super) fn with_detail(self, detail: Option<String>) -> Self {
        match detail {
            Some(detail) => Self { message: format!("{}: {detail}", self.message), ..self },
            None => self,
        }
    }
}

impl From<Rejection> for ServiceError {
    fn from(rejection: Rejection) -> Self {
        let kind = match rejection.kind() {
            chat::Kind::Malformed => Kind::Malformed,
            chat::Kind::Unauthenticated => Kind::Unauthenticated,
            chat::Kind::Forbidden => Kind::Forbidden,
            chat::Kind::NotFound => Kind::NotFound,
            chat::Kind::Conflict => Kind::Conflict,
            chat::Kind::OutOfBounds => Kind::OutOfBounds,
        };
        Self::new(kind, rejection.code(), rejection.message(), rejection.hint())
    }
}

impl From<SubmitError> for ServiceError {
    fn from(error: SubmitError) -> Self {
        let message = error.to_string();
        match error {
            SubmitError::Unavailable | SubmitError::Down(_) => {
                Self::unavailable("unavailable", message)
            }
            SubmitError::Busy => Self::unavailable("busy", message),
            SubmitError::NoSpace | SubmitError::ReserveUsed => {
                let hint = "nothing was done: an operator can free disk space, or an owner can delete content and \
                            then run `chatctl admin undo ID --discard`, which frees nothing during a legal hold";
                Self::new(Kind::Unavailable, "disk_full", message, hint)
            }
            SubmitError::CannotCompact | SubmitError::HostFull { .. } => {
                let hint = "nothing was done: an operator can see the cause with `chatctl doctor`";
                let full = Self::new(Kind::Unavailable, "disk_full", message, hint);
                let SubmitError::HostFull { node, bytes } = error else { return full };
                full.with_field("cause", "host")
                    .with_field("node", node)
                    .with_field("size", crate::units::format_size(bytes))
            }
            SubmitError::DiskShareUsed { .. } => {
                let hint = "try again tomorrow, or ask an owner to free disk space";
                Self::new(Kind::Conflict, "disk_quota", message, hint)
            }
            SubmitError::TooFewCopies => Self::unavailable("too_few_copies", message),
            SubmitError::UpgradeUnderWay => Self::unavailable("upgrade_under_way", message),
            SubmitError::LevelHeld(_) => Self::new(
                Kind::Unavailable,
                "upgrade_under_way",
                message,
                "finish the upgrade first",
            )
            .with_field("cause", "level_held"),
            SubmitError::BelowFloor(finding) => {
                Self::new(Kind::Unavailable, "upgrade_under_way", message, &*finding.fix)
            }
            SubmitError::TooLarge => {
                Self::new(Kind::TooLarge, "too_large", message, "send less at a time")
            }
            SubmitError::OutcomeUnknown => Self::new(
                Kind::OutcomeUnknown,
                "outcome_unknown",
                message,
                "retry with the same key: it takes effect at most once",
            ),
        }
    }
}

impl From<ReadError> for ServiceError {
    fn from(error: ReadError) -> Self {
        let message = error.to_string();
        match error {
            ReadError::Unavailable | ReadError::Down(_) => {
                Self::unavailable("unavailable", message)
            }
            ReadError::Behind { .. } => Self::unavailable("behind", message),
            ReadError::Busy => Self::unavailable("busy", message),
            ReadError::Gone { .. } => {
                Self::new(Kind::NotFound, "index_gone", message, "use a newer index")
            }
            ReadError::Log(reason) => {
                // Details of log corruption are for the operator, not the client.
                tracing::error!(%reason, "a message could not be read from the log");
                Self::unavailable("unavailable", "this node cannot read its log now")
            }
        }
    }
}

impl From<ChangeError> for ServiceError {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Refused(reason) => rejected_change(reason),
            ChangeError::OutcomeUnknown => Self::new(
                Kind::OutcomeUnknown,
                "outcome_unknown",
                "it is not known whether the cluster was changed",
                "check `chatctl cluster status`, and retry if the change is missing",
            ),
            ChangeError::NoAnswer(_) => Self::unavailable("no_answer", error.to_string()),
        }
    }
}

/// Converts a rejected cluster change to an error.
fn rejected_change(reason: ProposeError) -> ServiceError {
    let conflict =
        |code, message: &str, hint: &str| ServiceError::new(Kind::Conflict, code, message, hint);
    match reason {
        ProposeError::NoLeader
        | ProposeError::Draining
        | ProposeError::Stopped
        | ProposeError::Outvoted => {
            ServiceError::unavailable("unavailable", "no leader accepted the change in time")
        }
        ProposeError::Busy | ProposeError::TooLarge => {
            ServiceError::unavailable("busy", "too many commands are waiting to be committed")
        }
        ProposeError::NoSpace => {
            // chatctl chooses its hint by the words "the leader's disk".
            ServiceError::unavailable("disk_full", "the leader's disk has no room for writes")
        }
        ProposeError::NoSuccessor => ServiceError::unavailable(
            "no_successor",
            "no node can take over as leader: the requested node, or every other voter, is unreachable, \
             lagging, draining or low on disk space",
        ),
        ProposeError::ConfigPending => {
            ServiceError::unavailable("config_pending", "the previous change is still in progress")
        }
        ProposeError::Unsupported => conflict(
            "not_understood",
            "a node runs an older version that does not support this, or the value is out of range",
            "upgrade every node first",
        ),
        ProposeError::NoQuorum => ServiceError::unavailable(
            "no_quorum",
            "too few of the remaining voters have responded recently",
        ),
        ProposeError::NotMember => ServiceError::new(
            Kind::NotFound,
            "not_member",
            "no such node is in the cluster, or this operation does not apply to it",
            "check `chatctl cluster status`",
        ),
        ProposeError::AlreadyMember => conflict(
            "already_member",
            "a node with this id is already in the cluster, with other addresses",
            "node ids are never reused: use the next free one",
        ),
        ProposeError::LastVoter => conflict(
            "last_voter",
            "the only voter can be neither removed nor replaced",
            "admit another node first",
        ),
        ProposeError::Full => conflict(
            "cluster_full",
            "the cluster has the maximum number of nodes",
            "remove a node first",
        ),
        ProposeError::WouldSplit => conflict(
            "would_split",
            "the quorums before and after this change would not all overlap",
            "change one node at a time, and wait until each change is done",
        ),
    }
}
