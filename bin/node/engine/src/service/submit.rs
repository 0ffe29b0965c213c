//! Proposes commands in order, and retries across leader changes until their outcome is known.

use std::{future::Future, sync::Arc, time::Duration};

use bytes::Bytes;
use chat::Command;
use replicated_log::{
    Pace, Proposal, ProposeFailure,
    peers::{CoreStatus, storage::ClusterStorage},
};
use replication::ProposeError;
use tokio::{
    sync::watch,
    time::{Instant, timeout, timeout_at},
};

use super::{RETRY_PAUSE, Service};
use crate::{
    feature_level::{FLOOR_LEVEL, floor},
    fold::Submitted,
    peers::findings::{NodeFinding, cluster::below_floor},
    units::format_size,
};

/// No attempt starts with less time left than this, because its outcome would be unknown.
pub(super) const ATTEMPT_MIN: Duration = Duration::from_millis(100);
/// Maximum wait for a new, restored or upgraded cluster to reach the floor.
const FIRST_LEVEL_WAIT: Duration = Duration::from_secs(2);

/// The reason why a command has no outcome.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum SubmitError {
    /// Nothing was done: no leader accepted the command before the deadline.
    #[error("no leader accepted the command in time")]
    Unavailable,
    /// Nothing was done: no leader can be elected, or this node cannot follow the log. The message has the reason.
    #[error("{0}")]
    Down(Arc<str>),
    /// Nothing was done: too many commands are uncommitted.
    #[error("too many commands are waiting to be committed")]
    Busy,
    /// Nothing was done: the leader's disk has no room for writes.
    #[error("the leader's disk has no room for writes")]
    NoSpace,
    /// Nothing was done: the disks are full, and checkpoints fail their check.
    #[error(
        "the leader's disk has no room for writes, and deleting frees none while checkpoints fail their check: add \
         disk space, or upgrade to a version that fixes the failure"
    )]
    CannotCompact,
    /// Nothing was done: the disks are full, and one has too little space left to process a deletion.
    #[error(
        "the leader's disk has no room for writes, and node {node} is too full for deleting to help: free {} on its \
         host",
        format_size(*.bytes)
    )]
    HostFull {
        /// The node that lacks the most space.
        node: u64,
        /// The space that it lacks.
        bytes: u64,
    },
    /// Nothing was done: disk space is short, and the account has used its daily share of this many bytes.
    #[error("the servers are low on disk space, so each account can add only {} a day", format_size(*.share))]
    DiskShareUsed {
        /// The share.
        share: u64,
    },
    /// Nothing was done: the disks are full, and the allowance for commands in the reserve is used up.
    #[error("the disks are full, and this hour's allowance for signing in and deleting is used up")]
    ReserveUsed,
    /// Nothing was done: a sole voter cannot satisfy `min_copies`.
    #[error(
        "one node is left, and an acknowledged message must be on two disks: start another node"
    )]
    TooFewCopies,
    /// Nothing was done: the command is larger than a log entry may be.
    #[error("the command is too large")]
    TooLarge,
    /// Nothing was done: some node does not support the command yet.
    #[error("not every node runs a version that supports this yet")]
    UpgradeUnderWay,
    /// Nothing was done: the command needs a higher feature level than the one that is held.
    #[error("this is not available yet: {0}")]
    LevelHeld(Arc<str>),
    /// Nothing was done: the members that the finding names keep the feature level below the floor.
    #[error("{}", .0.detail)]
    BelowFloor(Arc<NodeFinding>),
    /// The command may or may not take effect. A retry with the same request id finds out.
    #[error("the outcome is unknown")]
    OutcomeUnknown,
}

impl SubmitError {
    /// The refusal for a full disk, whose fix depends on whether deleting frees space.
    pub(super) const fn no_space(storage: ClusterStorage) -> Self {
        match storage.bytes_to_free {
            _ if storage.cannot_compact => Self::CannotCompact,
            Some((bytes, node)) => Self::HostFull { node: node.0, bytes },
            None => Self::NoSpace,
        }
    }
}

/// The result of one attempt.
enum Attempt {
    Done(Submitted),
    Retry { unknown: bool, error: SubmitError },
    Final(SubmitError),
}

/// A command that was queued for the driver.
struct QueuedProposal {
    /// Signals status changes since the command was queued.
    core: watch::Receiver<CoreStatus>,
    queued: Result<Proposal<chat::Outcome>, ProposeError>,
}

impl Service {
    /// The cluster's feature level.
    pub(super) fn level(&self) -> u16 {
        self.inner.core.borrow().level
    }

    /// Whether the cluster has reached the floor. Requests need not ask, because [`submit`](Self::submit) does.
    #[must_use]
    pub fn has_floor(&self) -> bool {
        self.level() >= FLOOR_LEVEL
    }

    /// Commits `command` and applies it on this node. It is queued before this returns, so later commands follow it
    /// in the log if both succeed at the first attempt.
    ///
    /// The command is retried with the same request id across leader changes until `deadline`. The fold executes it
    /// at most once. Every error except `OutcomeUnknown` means that nothing was done.
    pub fn submit(
        &self,
        command: &Command,
        deadline: Instant,
    ) -> impl Future<Output = Result<Submitted, SubmitError>> + Send + use<> {
        self.paced_submit(command, deadline, Pace::Now)
    }

    pub(super) fn paced_submit(
        &self,
        command: &Command,
        deadline: Instant,
        pace: Pace,
    ) -> impl Future<Output = Result<Submitted, SubmitError>> + Send + use<> {
        let body = Bytes::from(command.encode());
        // An owner must be able to sign in and remove the member that keeps the level down.
        let level =
            if command.is_sign_in() { command.level() } else { command.level().max(floor()) };
        let first = if body.len() > command.bytes_max() {
            // The log would commit it, and every node would then stop at that entry.
            Err(SubmitError::TooLarge)
        } else if Instant::now() >= deadline {
            // The deadline passed before the first attempt, perhaps during password hashing.
            Err(SubmitError::Unavailable)
        } else if level > self.level() {
            Err(SubmitError::UpgradeUnderWay)
        } else {
            self.admit_to_disk(command, body.len())
                .and_then(|()| self.enqueue(&body, pace).map_err(SubmitError::Down))
        };
        let service = self.clone();
        async move {
            let first = match first {
                // The box keeps the usual future small.
                Err(SubmitError::UpgradeUnderWay) => {
                    Box::pin(service.await_level(level, deadline)).await?;
                    service.enqueue(&body, Pace::Now).map_err(SubmitError::Down)
                }
                first => first,
            };
            service.await_outcome(first?, &body, deadline).await
        }
    }

    /// Checks that the cluster supports `level`. A cluster is ready a moment before its leader has raised the level to
    /// the floor, so this waits for that. Any other upgrade waits for an operator.
    pub(super) async fn await_level(
        &self,
        level: u16,
        deadline: Instant,
    ) -> Result<(), SubmitError> {
        let mut core = self.inner.core.clone();
        let time_left = deadline.saturating_duration_since(Instant::now() + ATTEMPT_MIN);
        drop(
            timeout(time_left.min(FIRST_LEVEL_WAIT), core.wait_for(|core| core.level >= floor()))
                .await,
        );
        if self.level() >= level {
            return Ok(());
        }
        Err(self.level_refusal())
    }

    /// The reason why the feature level does not rise.
    #[must_use]
    pub fn level_refusal(&self) -> SubmitError {
        let reason = if self.has_floor() {
            self.level_hold_note().map(|note| SubmitError::LevelHeld(note.into()))
        } else {
            below_floor(&self.cluster_without_findings())
                .map(|it| SubmitError::BelowFloor(it.into()))
        };
        reason.unwrap_or(SubmitError::UpgradeUnderWay)
    }

    async fn await_outcome(
        &self,
        mut proposal: QueuedProposal,
        body: &Bytes,
        deadline: Instant,
    ) -> Result<Submitted, SubmitError> {
        let mut may_have_committed = false;
        loop {
            let error = match timeout_at(deadline, outcome(proposal.queued)).await {
                Ok(Attempt::Done(submitted)) => return Ok(submitted),
                Ok(Attempt::Final(SubmitError::NoSpace)) if !may_have_committed => {
                    return Err(SubmitError::no_space(self.inner.core.borrow().storage));
                }
                Ok(Attempt::Final(error)) if !may_have_committed => return Err(error),
                // An earlier attempt may still take effect, even though this one failed.
                Ok(Attempt::Final(_)) => return Err(SubmitError::OutcomeUnknown),
                Ok(Attempt::Retry { unknown, error }) => {
                    may_have_committed |= unknown;
                    error
                }
                Err(_elapsed) => return Err(SubmitError::OutcomeUnknown),
            };
            let or_unknown =
                |error| if may_have_committed { SubmitError::OutcomeUnknown } else { error };
            if Instant::now() + RETRY_PAUSE + ATTEMPT_MIN >= deadline {
                return Err(or_unknown(error));
            }
            // Leadership may change before the pause ends. The box keeps the usual future small.
            drop(Box::pin(timeout(RETRY_PAUSE, proposal.core.changed())).await);
            // On a busy host, the pause can last much longer.
            if Instant::now() + ATTEMPT_MIN >= deadline {
                return Err(or_unknown(error));
            }
            proposal = self
                .enqueue(body, Pace::Now)
                .map_err(|down| or_unknown(SubmitError::Down(down)))?;
        }
    }

    /// Queues the command for the driver. Fails immediately while the cluster is down or this node is stuck: waiting would not help, and another
    /// node may have newer information.
    fn enqueue(&self, body: &Bytes, pace: Pace) -> Result<QueuedProposal, Arc<str>> {
        let mut core = self.inner.core.clone();
        if let Some(down) = core.borrow_and_update().blockage() {
            return Err(down);
        }
        Ok(QueuedProposal { core, queued: self.inner.log.try_propose(body.clone(), pace) })
    }
}

async fn outcome(queued: Result<Proposal<chat::Outcome>, ProposeError>) -> Attempt {
    let response = match queued {
        Ok(proposal) => proposal.await,
        Err(reason) => return classify_error(reason),
    };
    match response {
        Ok(submitted) => Attempt::Done(submitted),
        Err(ProposeFailure::NotAccepted(reason)) => classify_error(reason),
        Err(ProposeFailure::Unknown) => {
            Attempt::Retry { unknown: true, error: SubmitError::OutcomeUnknown }
        }
    }
}

fn classify_error(reason: ProposeError) -> Attempt {
    let error = match reason {
        ProposeError::TooLarge => return Attempt::Final(SubmitError::TooLarge),
        // Space will not be freed while a client waits.
        ProposeError::NoSpace => return Attempt::Final(SubmitError::NoSpace),
        ProposeError::Stopped => return Attempt::Final(SubmitError::Unavailable),
        ProposeError::Outvoted => {
            return Attempt::Final(SubmitError::Down(reason.to_string().into()));
        }
        ProposeError::NoQuorum => return Attempt::Final(SubmitError::TooFewCopies),
        ProposeError::NoLeader | ProposeError::Draining | ProposeError::NoSuccessor => {
            SubmitError::Unavailable
        }
        ProposeError::Busy => SubmitError::Busy,
        // These apply only to configuration changes, which are not submitted here.
        ProposeError::ConfigPending
        | ProposeError::AlreadyMember
        | ProposeError::NotMember
        | ProposeError::LastVoter
        | ProposeError::Full
        | ProposeError::WouldSplit
        | ProposeError::Unsupported => SubmitError::Unavailable,
    };
    Attempt::Retry { unknown: false, error }
}
