//! Membership and other cluster changes, which an operator can request through any node.

use chat::{Body, Command, Role, State, SystemAction, limits::LEVEL_19};
use election::{NodeId, StoreId};
use replicated_log::ChangeError;
use replication::{Change, Member, ProposeError, Setting, Settings};
use tokio::time::Instant;

use crate::{
    feature_level::floor,
    service::{
        Caller, ClusterView, RequestContext, Service, ServiceError, SubmitError, error::Kind,
        submit::ATTEMPT_MIN,
    },
};

/// The sender of a request about the cluster.
#[derive(Clone, Copy, Debug)]
pub enum Operator {
    /// An account, whose role decides.
    Account(Caller),
    /// Somebody who can read this node's key, and could therefore act as the node.
    Host,
}

impl Service {
    /// Adds the members' peer addresses to a status.
    #[must_use]
    pub fn with_peer_addresses(&self, mut status: ClusterView) -> ClusterView {
        let core = self.inner.core.borrow();
        for node in &mut status.nodes {
            node.peer = core.config.member(NodeId(node.id)).map(|member| member.peer.clone());
        }
        status
    }
}

impl RequestContext {
    /// Returns the id of the operator's account, if there is one, for the log.
    pub(super) async fn require_admin_or_host(
        &self,
        operator: Operator,
    ) -> Result<Option<u64>, ServiceError> {
        let Operator::Account(caller) = operator else { return Ok(None) };
        self.require_role(caller, Role::Admin).await?;
        Ok(Some(caller.account.0))
    }

    /// Changes the cluster and returns an index at which the change is in effect. Owners and admins only. Changes
    /// are idempotent, so retry after an unknown outcome.
    ///
    /// # Errors
    /// The caller lacks the permission, or the cluster rejects the change.
    pub async fn change_cluster(
        &self,
        operator: Operator,
        change: Change,
    ) -> Result<u64, ServiceError> {
        let account = self.require_admin_or_host(operator).await?;
        // A member that does not know one of these changes would take it for another.
        let names_store = matches!(&change, Change::Add(member) if member.store.is_some());
        if change.sets_address() || change.settings_after(Settings::default()).is_some() {
            self.service.await_level(floor(), self.deadline).await?;
        } else if names_store && self.service.level() < LEVEL_19 {
            let mut error = ServiceError::from(ChangeError::Refused(ProposeError::Unsupported));
            if let Some(note) = self.service.level_hold_note() {
                let held = ServiceError::from(SubmitError::LevelHeld(note.into()));
                (error.message, error.hint) = (held.message, held.hint);
            }
            return Err(error);
        }
        let settings = change.settings_after(self.service.inner.core.borrow().config.settings);
        let what = match (settings, &change) {
            (Some(settings), _) => format!("Set({settings:?})"),
            (None, Change::Add(it)) if change.sets_address() => {
                format!("SetAddress({}, {:?}, {:?})", it.node, it.peer, it.client)
            }
            (None, Change::Add(it)) if change.replaced_stores().is_some() => {
                format!("ReplaceWith({}, {:?})", it.node, it.store)
            }
            (None, _) => format!("{change:?}"),
        };
        let within = self.deadline - Instant::now();
        if within <= ATTEMPT_MIN {
            return Err(ChangeError::Refused(ProposeError::NoLeader).into());
        }
        let index = self.service.inner.log.change(change, within).await?;
        tracing::info!(account, index, what, "the cluster was changed");
        Ok(index)
    }

    /// Adds a learner, as [`change_cluster`](Self::change_cluster) does.
    ///
    /// # Errors
    /// See there.
    pub async fn add_node(&self, operator: Operator, member: Member) -> Result<u64, ServiceError> {
        let node = member.node;
        let index = self.change_cluster(operator, Change::Add(member)).await?;
        // This comes second, so that a refused node's id stays unused. If it fails, the removal records the id.
        drop(self.record_node_id(node).await);
        Ok(index)
    }

    /// Gives up a member's disk, as [`change_cluster`](Self::change_cluster) does. `lost` is the disk id that the caller
    /// expects it to have, or 0 for none. With `new`, only that disk can take its place.
    ///
    /// # Errors
    /// See there.
    pub async fn replace_disk(
        &self,
        operator: Operator,
        node: NodeId,
        lost: Option<StoreId>,
        new: Option<StoreId>,
    ) -> Result<u64, ServiceError> {
        let current = || self.service.inner.core.borrow().config.member(node)?.store;
        let change = match new {
            Some(new) => Change::replace_with(node, lost.or_else(current), new),
            None => Change::Replace(node, lost),
        };
        self.change_cluster(operator, change).await
    }

    /// Removes a member, as [`change_cluster`](Self::change_cluster) does. `disk` is the disk id that the caller
    /// expects it to have, or 0 for none.
    ///
    /// # Errors
    /// See there, or the member has another disk.
    pub async fn remove_node(
        &self,
        caller: Caller,
        node: NodeId,
        disk: Option<StoreId>,
    ) -> Result<u64, ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let member = self.service.inner.core.borrow().config.member(node).cloned();
        if let Some(member) = member {
            if disk.is_some_and(|disk| disk != member.store.unwrap_or(StoreId(0))) {
                return Err(ServiceError::new(
                    Kind::Conflict,
                    "node_changed",
                    format!("node {node} has another disk than expected, so it was not removed"),
                    "it has joined or was replaced meanwhile: check `chatctl cluster status`",
                ));
            }
            match self.record_node_id(node).await {
                // A sole voter with `min_copies` 2 commits no commands, but must still change its members.
                Err(error) if error.code == "too_few_copies" => {}
                result => result?,
            }
        }
        self.change_cluster(Operator::Account(caller), Change::Remove(node)).await
    }

    /// Keeps `invite` from giving this id to another host.
    async fn record_node_id(&self, NodeId(id): NodeId) -> Result<(), ServiceError> {
        if self.service.has_floor() && self.read_untracked(State::highest_node_id) < id {
            let body = Body::System(SystemAction::NodeId(id));
            self.submit(&Command::new(self.service.request_id()?, body)).await?;
        }
        Ok(())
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
        let ranges =
            "dead_after_ms and solo_after_ms must be 1 to 3600000, and min_copies must be 1 or 2";
        let all = Change::set_all(settings).ok_or_else(|| ServiceError::malformed(ranges))?;
        self.require_role(caller, Role::Admin).await?;
        settings.iter().try_for_each(|setting| self.service.check_against_heartbeat(*setting))?;
        if settings.is_empty() {
            return Err(ServiceError::malformed("specify at least one setting"));
        }
        self.change_cluster(Operator::Account(caller), all).await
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
        self.service.inner.log.drain(node, undo, self.deadline - Instant::now()).await?;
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
