//! Changes of the cluster, which can be requested through any node and are retried until a deadline.

use std::{sync::Arc, time::Duration};

use election::NodeId;
use replication::{Change, Outcome, ProposeError};
use tokio::{
    task::spawn_blocking,
    time::{Instant, timeout_at},
};

use super::{
    Error, ErrorKind, RETRY_PAUSE, ReplicatedLog, Stopped, deadline, has_time_to_retry, identity,
};
use crate::{StateMachine, datadir::level_hold::Hold, error::CoreError, node::Request};

/// Interval at which a drain request is repeated until the node confirms it.
const DRAIN_RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The reason why a cluster change failed.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum ChangeError {
    /// Nothing was done.
    #[error("the change was refused: {0}")]
    Refused(ProposeError),
    /// The change may or may not be in the log. The cluster status shows which.
    #[error("the outcome is unknown")]
    OutcomeUnknown,
    /// The affected node does not respond. As far as is known, nothing was done.
    #[error("node {0} does not respond")]
    NoAnswer(NodeId),
}

impl<S: StateMachine> ReplicatedLog<S> {
    /// Changes the members, the leader or a setting, and returns an index at which the change is in effect. It retries for
    /// up to `within`, and always makes one attempt. A new member votes only later, when it has caught up.
    ///
    /// A call can be repeated, except that `Change::Replace(node, None)` replaces whichever disk the node has at the
    /// time. To repeat that safely, pass the lost disk's [`MemberStatus::store`](crate::MemberStatus::store).
    ///
    /// A node that removes itself stops with [`ErrorKind::NotMember`].
    ///
    /// # Errors
    /// The change is not allowed, or was not confirmed in time. The reason is [`ProposeError::Unsupported`] for a new
    /// member with id 0 or an invalid address, and [`ProposeError::Stopped`] if this node has stopped.
    pub async fn change(&self, change: Change, within: Duration) -> Result<u64, ChangeError> {
        self.check_change(&change).map_err(ChangeError::Refused)?;
        let deadline = deadline(within);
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
            let is_stopped = self.is_stopped();
            if is_stopped
                && change == Change::Remove(self.inner.me)
                && matches!(self.ending().await, Stopped::Failed(error) if error.is_removal())
            {
                return Ok(commit.0);
            }
            if is_stopped || !has_time_to_retry(deadline) || !is_transient(&error) {
                let error =
                    if is_stopped { ChangeError::Refused(ProposeError::Stopped) } else { error };
                return Err(if may_have_committed { ChangeError::OutcomeUnknown } else { error });
            }
            tokio::select! {
                _ = status.changed() => {}
                () = tokio::time::sleep(RETRY_PAUSE) => {}
            }
        }
    }

    /// Stores the new `HOST:PORT` of a member that has moved, and returns an index at which that is in effect.
    ///
    /// # Errors
    /// As [`change`](Self::change). The reason is [`ProposeError::Unsupported`] if the address is invalid. It is
    /// [`ProposeError::AlreadyMember`] if another member has the address, so two nodes swap theirs by way of a third.
    pub async fn set_address(
        &self,
        node: NodeId,
        address: &str,
        within: Duration,
    ) -> Result<u64, ChangeError> {
        identity::port(address).ok_or(ChangeError::Refused(ProposeError::Unsupported))?;
        self.change(Change::set_address(node, address, ""), within).await
    }

    fn check_change(&self, change: &Change) -> Result<(), ProposeError> {
        let Change::Add(new) = change else { return Ok(()) };
        let config = Arc::clone(&self.inner.core.borrow().config);
        // The server has its own rules for addresses.
        if self.directory.is_none() {
            return Ok(());
        }
        if !change.sets_address() && identity::check_node(new.node.0, &new.peer).is_err() {
            return Err(ProposeError::Unsupported);
        }
        let mut members = config.voters.iter().chain(&config.learners).chain(&config.known);
        let is_taken = members.any(|member| member.node != new.node && member.peer == new.peer);
        if is_taken { Err(ProposeError::AlreadyMember) } else { Ok(()) }
    }

    async fn change_once(&self, change: Change, deadline: Instant) -> Outcome {
        let response =
            match self.try_request(|responder| Request::Reconfigure { change, responder }) {
                Ok(response) => response,
                Err(reason) => return Outcome::NotAccepted(reason),
            };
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
    /// The node is not a member or has not confirmed it in time, or this node is busy or has stopped.
    pub async fn drain(
        &self,
        node: NodeId,
        undo: bool,
        within: Duration,
    ) -> Result<(), ChangeError> {
        let deadline = deadline(within);
        if self.inner.core.borrow().config.member(node).is_none() {
            return Err(ChangeError::Refused(ProposeError::NotMember));
        }
        while Instant::now() < deadline {
            self.try_send(Request::Drain { node, undo }).map_err(ChangeError::Refused)?;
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

    /// Lets this node lead without hearing from the others. Returns false if it was not waiting for them.
    ///
    /// When failures have left so few voters that they are no majority of the members, a restored disk could overrule
    /// the intact ones. After a reboot, such a voter therefore waits until a majority has confirmed that its directory
    /// is no older copy, and [`Status::outage`](crate::Status::outage) says so. Call this only if an operator knows that
    /// the others are lost, or that the directory was not restored. An older copy would fork the history.
    ///
    /// # Errors
    /// The node is busy or has stopped.
    pub async fn continue_alone(&self) -> Result<bool, ChangeError> {
        let response = self.try_request(|responder| Request::ContinueAlone { responder });
        let response = response.map_err(ChangeError::Refused)?;
        response.await.map_err(|_stopped| ChangeError::Refused(ProposeError::Stopped))
    }

    /// Keeps the feature level from rising, so that an upgrade can still be rolled back after the last node, or with
    /// `false` releases it. The hold survives restarts. This waits until the reachable members have stored it.
    ///
    /// # Errors
    /// This node cannot store it, or [`ErrorKind::Timeout`]. Call it again.
    pub async fn hold_level(&self, is_held: bool, within: Duration) -> Result<(), Error> {
        if self.is_stopped() {
            return Err(Error::stopped("open it again"));
        }
        let (reports, deadline) = (&self.inner.reports, deadline(within));
        let generation = reports.newest_hold().generation.saturating_add(1);
        let released_to = if is_held { 0 } else { reports.level };
        let (hold, own) = (Hold { generation, is_held, released_to }, Arc::clone(reports));
        let stored = spawn_blocking(move || own.hold.store(hold)).await;
        stored.map_err(|_cancelled| Error::of(CoreError::Ended("node")))?.map_err(Error::of)?;
        while let Some(node) = reports.lacks_hold(hold) {
            if Instant::now() >= deadline {
                return Err(Error::new(
                    ErrorKind::Timeout,
                    format!("node {node} has not stored the change yet"),
                ));
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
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
            | ProposeError::Unsupported
            | ProposeError::Stopped
            | ProposeError::Outvoted => false,
        },
    }
}
