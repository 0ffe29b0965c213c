//! The errors of calls and reads.

use std::fmt;

use super::{VALUE_BYTES_MAX, sessions::Refusal};

/// The reason why a call has no reply, or a read no result. The handle has already retried.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum CallError {
    /// This call has had no effect, and will have none.
    #[error("not applied: {0}")]
    NotApplied(Cause),
    /// The command may have taken effect once, or may still do so. To find out, repeat a `call_once` with its key.
    #[error("the outcome is unknown: {0}")]
    Unknown(Cause),
    /// This call has had no effect, because the node has stopped for this reason. Use another node.
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

/// The cause of a [`CallError`]. Its `Debug` form is its text, so that `unwrap` prints it readably.
#[derive(Clone, Eq, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum Cause {
    /// The time is over. The text says what the cluster lacks.
    #[error("timed out: {0}")]
    Timeout(String),
    /// The time is over, and these nodes still run a version before the one that the command needs.
    #[error(
        "the command needs version {since}, but nodes {nodes:?} run an older one or do not respond. Upgrade or remove \
         them. If they understand this command, return their version from `App::since`"
    )]
    OldNodes {
        /// The version from [`App::since`](super::App::since).
        since: u16,
        /// The ids of those nodes.
        nodes: Vec<u64>,
    },
    /// The command is larger than [`VALUE_BYTES_MAX`].
    #[error("the command is larger than {VALUE_BYTES_MAX} bytes: split it")]
    CommandTooLarge,
    /// The reply was larger than [`VALUE_BYTES_MAX`], so the command was taken back.
    #[error(
        "the reply is larger than {VALUE_BYTES_MAX} bytes: return less, and fetch the data with `read`"
    )]
    ReplyTooLarge,
    /// The command, its reply, its key or a change of the cluster is refused, for this reason.
    #[error("{0}")]
    Invalid(String),
    /// The key of a `call_once` is remembered with another command.
    #[error("this key was used with another command")]
    KeyReused,
    /// The remembered keys have reached [`App::KEY_BYTES_MAX`](super::App::KEY_BYTES_MAX).
    #[error(
        "no new key fits until older ones expire: raise `App::KEY_BYTES_MAX`, or lower `App::KEY_LIFETIME`"
    )]
    KeysFull,
    /// The leader's disk is full.
    #[error("the leader's disk is full")]
    NoSpace,
    /// The cluster has forgotten this node's calls, because it did not hear of them for an hour.
    #[error("this node's session has expired")]
    SessionExpired,
    /// The node has stopped during the call, for this reason.
    #[error("the node has stopped: {0}")]
    Stopped(String),
}

impl fmt::Debug for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl From<Refusal> for Cause {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::ReplyTooLarge => Self::ReplyTooLarge,
            Refusal::ReplyNotEncodable => Self::Invalid(
                "the reply cannot be stored: look for `Some(None)`, or a `Serialize` that fails"
                    .to_owned(),
            ),
            Refusal::KeyReused => Self::KeyReused,
            Refusal::KeysFull => Self::KeysFull,
        }
    }
}
