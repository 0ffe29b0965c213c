//! Membership and other cluster changes, which an operator can request through any node.

use std::time::Duration;

use chat::Role;
use election::NodeId;
use replication::{Change, Outcome, ProposeError, Setting, Settings};
use tokio::{
    sync::{mpsc::error::TrySendError, oneshot},
    time::{Instant, timeout_at},
};

use crate::{
    driver::Request,
    service::{Caller, RETRY_PAUSE, RequestContext, Service, ServiceError},
};

/// No attempt starts with less time left than this, because its outcome would be unknown.
const CHANGE_TIME_MIN: Duration = Duration::from_millis(100);
/// Interval at which a drain request is repeated until the node confirms it.
const DRAIN_RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The reason why a cluster change failed.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub(crate) enum ChangeError {
    /// Nothing was done.
    #[error("the change was refused")]
    Refused(ProposeError),
    /// The change may or may not be in the log. The cluster status shows which.
    #[error("the outcome is unknown")]
    OutcomeUnknown,
    /// The affected node does not respond. As far as is known, nothing was done.
    #[error("node {0} does not respond")]
    NoAnswer(NodeId),
}

impl Service {
    /// Changes the cluster and returns an index at which the change is in effect.
    ///
    /// Transient failures (no leader, another change in progress, a pending leadership transfer) are retried until
    /// `deadline`. So are unknown outcomes, because changes are idempotent.
    ///
    /// # Errors
    /// See [`ChangeError`].
    pub(crate) async fn change(
        &self,
        change: Change,
        deadline: Instant,
    ) -> Result<u64, ChangeError> {
        if Instant::now() + CHANGE_TIME_MIN >= deadline {
            return Err(ChangeError::Refused(ProposeError::NoLeader));
        }
        let change = self.pin_replaced_store(change);
        let leader = self.inner.core.borrow().leader;
        let mut may_have_committed = false;
        loop {
            let mut status = self.inner.core.clone();
            status.mark_unchanged();
            let error = match self.change_once(change.clone(), deadline).await {
                Outcome::Committed(index) => return Ok(index.0),
                Outcome::Unknown => {
                    may_have_committed = true;
                    ChangeError::OutcomeUnknown
                }
                Outcome::NotAccepted(reason) => ChangeError::Refused(reason),
            };
            let (current_leader, commit) = (status.borrow().leader, status.borrow().commit);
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
        match self.inner.requests.try_send(Request::Reconfigure { change, responder }) {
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
        let status = self.inner.core.borrow();
        Change::Replace(node, status.config.member(node).and_then(|member| member.store))
    }

    /// Stops `node` from leading until it restarts, or undoes that.
    ///
    /// # Errors
    /// The node is not a member, or does not respond before `deadline`.
    pub(crate) async fn drain(
        &self,
        node: NodeId,
        undo: bool,
        deadline: Instant,
    ) -> Result<(), ChangeError> {
        if self.inner.core.borrow().config.member(node).is_none() {
            return Err(ChangeError::Refused(ProposeError::NotMember));
        }
        while Instant::now() < deadline {
            if self.inner.requests.try_send(Request::Drain { node, undo }).is_err() {
                return Err(ChangeError::Refused(ProposeError::Busy));
            }
            let retry_at = (Instant::now() + DRAIN_RETRY_INTERVAL).min(deadline);
            while Instant::now() < retry_at {
                if self.inner.reports.is_draining(node) == Some(!undo) {
                    return Ok(());
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
        Err(ChangeError::NoAnswer(node))
    }
}

impl RequestContext {
    /// Changes the cluster and returns an index at which the change is in effect. Owners and admins only. Changes
    /// are idempotent, so retry after an unknown outcome.
    ///
    /// # Errors
    /// The caller lacks the permission, or the cluster rejects the change.
    pub async fn change_cluster(
        &self,
        caller: Caller,
        change: Change,
    ) -> Result<u64, ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let what = format!("{change:?}");
        let index = self.service.change(change, self.deadline).await?;
        tracing::info!(account = caller.account.0, index, what, "the cluster was changed");
        Ok(index)
    }

    /// Changes the failover settings and returns an index at which all of them are in effect.
    ///
    /// # Errors
    /// See [`change_cluster`](Self::change_cluster). If a value is out of range, nothing is changed.
    pub async fn set_cluster(
        &self,
        caller: Caller,
        settings: &[Setting],
    ) -> Result<u64, ServiceError> {
        for setting in settings {
            if Settings::default().with(*setting).check().is_err() {
                return Err(ServiceError::malformed(
                    "dead_after_ms and solo_after_ms must be 1 to 3600000, and min_copies must be 1 or 2",
                ));
            }
        }
        self.require_role(caller, Role::Admin).await?;
        settings.iter().try_for_each(|setting| self.service.check_against_heartbeat(*setting))?;
        let mut index = None;
        for setting in settings {
            index = Some(self.change_cluster(caller, Change::Set(*setting)).await?);
        }
        index.ok_or_else(|| ServiceError::malformed("specify at least one setting"))
    }

    /// Stops a node from leading until it restarts, or undoes that. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission, or the node does not exist or does not respond.
    pub async fn drain(
        &self,
        caller: Caller,
        node: NodeId,
        undo: bool,
    ) -> Result<(), ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        self.service.drain(node, undo, self.deadline).await?;
        let what = if undo { "undrain" } else { "drain" };
        tracing::info!(
            account = caller.account.0,
            node = node.0,
            what,
            "a node's drain state was changed"
        );
        Ok(())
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
