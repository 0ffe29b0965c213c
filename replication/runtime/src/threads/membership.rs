//! Changes of the cluster, which can be requested through any node and are retried until a deadline.

use std::{sync::Arc, time::Duration};

use election::NodeId;
use replication::{Change, Outcome, ProposeError};
use tokio::{
    sync::{mpsc, mpsc::error::TrySendError, oneshot, watch},
    time::{Instant, timeout_at},
};

use crate::{
    node::Request,
    peers::{CoreStatus, Reports, runtime_level::ADDRESSES_LEVEL},
};

/// Delay before a refused change is retried, unless the status changes first.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// No attempt starts with less time left than this, because its outcome would be unknown.
const CHANGE_TIME_MIN: Duration = Duration::from_millis(100);
/// Interval at which a drain request is repeated until the node confirms it.
const DRAIN_RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The reason why a cluster change failed.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum ChangeError {
    /// Nothing was done.
    #[error("the change was refused ({0:?})")]
    Refused(ProposeError),
    /// The change may or may not be in the log. The cluster status shows which.
    #[error("the outcome is unknown")]
    OutcomeUnknown,
    /// The affected node does not respond. As far as is known, nothing was done.
    #[error("node {0} does not respond")]
    NoAnswer(NodeId),
}

/// The handles of a running node that a change needs.
#[derive(Debug)]
pub struct Membership<'a, O> {
    pub requests: &'a mpsc::Sender<Request<O>>,
    pub status: &'a watch::Receiver<CoreStatus>,
    pub reports: &'a Reports,
}

impl<O> Membership<'_, O> {
    /// Changes the cluster and returns an index at which the change is in effect.
    ///
    /// Transient failures (no leader, another change in progress, a pending leadership transfer) are retried until
    /// `deadline`. So are unknown outcomes, because changes are idempotent.
    ///
    /// # Errors
    /// See [`ChangeError`].
    pub async fn change(&self, change: Change, deadline: Instant) -> Result<u64, ChangeError> {
        if Instant::now() + CHANGE_TIME_MIN >= deadline {
            return Err(ChangeError::Refused(ProposeError::NoLeader));
        }
        let config = Arc::clone(&self.status.borrow().config);
        if change.sets_address() && self.reports.runtime_level(&config) < ADDRESSES_LEVEL {
            return Err(ChangeError::Refused(ProposeError::Unsupported));
        }
        let change = self.pin_replaced_store(change);
        let leader = self.status.borrow().leader;
        let mut may_have_committed = false;
        loop {
            let mut status = self.status.clone();
            status.mark_unchanged();
            let error = match self.change_once(change.clone(), deadline).await {
                Outcome::Committed(index) => return Ok(index.0),
                Outcome::Unknown => {
                    may_have_committed = true;
                    ChangeError::OutcomeUnknown
                }
                Outcome::NotAccepted(reason) => ChangeError::Refused(reason),
            };
            // One borrow only: a second would wait behind the node's next update, which waits for the first.
            let (current_leader, commit) = {
                let status = status.borrow();
                (status.leader, status.commit)
            };
            if may_have_committed
                && change == Change::Transfer(None)
                && current_leader.is_some()
                && current_leader != leader
            {
                return Ok(commit.0);
            }
            let is_late = Instant::now() + RETRY_PAUSE + CHANGE_TIME_MIN >= deadline;
            if is_late || !is_transient(&error) {
                return Err(if may_have_committed { ChangeError::OutcomeUnknown } else { error });
            }
            tokio::select! {
                _ = status.changed() => {}
                () = tokio::time::sleep(RETRY_PAUSE) => {}
            }
        }
    }

    async fn change_once(&self, change: Change, deadline: Instant) -> Outcome {
        let (responder, response) = oneshot::channel();
        match self.requests.try_send(Request::Reconfigure { change, responder }) {
            Ok(()) => {}
            Err(TrySendError::Full(_)) => return Outcome::NotAccepted(ProposeError::Busy),
            Err(TrySendError::Closed(_)) => return Outcome::NotAccepted(ProposeError::NoLeader),
        }
        match timeout_at(deadline, response).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) | Err(_) => Outcome::Unknown,
        }
    }

    /// Fills in the node's current store id if a replacement has none, so that a retry cannot replace a newer
    /// store.
    fn pin_replaced_store(&self, change: Change) -> Change {
        let Change::Replace(node, None) = change else { return change };
        let status = self.status.borrow();
        Change::Replace(node, status.config.member(node).and_then(|member| member.store))
    }

    /// Stops `node` from leading until it restarts, or undoes that.
    ///
    /// # Errors
    /// The node is not a member, or does not respond before `deadline`.
    pub async fn drain(
        &self,
        node: NodeId,
        undo: bool,
        deadline: Instant,
    ) -> Result<(), ChangeError> {
        if self.status.borrow().config.member(node).is_none() {
            return Err(ChangeError::Refused(ProposeError::NotMember));
        }
        while Instant::now() < deadline {
            if self.requests.try_send(Request::Drain { node, undo }).is_err() {
                return Err(ChangeError::Refused(ProposeError::Busy));
            }
            let retry_at = (Instant::now() + DRAIN_RETRY_INTERVAL).min(deadline);
            while Instant::now() < retry_at {
                if self.reports.is_draining(node) == Some(!undo) {
                    return Ok(());
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
        Err(ChangeError::NoAnswer(node))
    }
}

/// Whether the error is transient.
const fn is_transient(error: &ChangeError) -> bool {
    match error {
        ChangeError::OutcomeUnknown => true,
        ChangeError::NoAnswer(_) => false,
        ChangeError::Refused(reason) => match reason {
            ProposeError::NoLeader
            | ProposeError::Busy
            | ProposeError::Draining
            | ProposeError::NoSuccessor
            | ProposeError::ConfigPending
            | ProposeError::NoQuorum => true,
            ProposeError::NoSpace
            | ProposeError::TooLarge
            | ProposeError::AlreadyMember
            | ProposeError::NotMember
            | ProposeError::LastVoter
            | ProposeError::Full
            | ProposeError::WouldSplit
            | ProposeError::Unsupported => false,
        },
    }
}
