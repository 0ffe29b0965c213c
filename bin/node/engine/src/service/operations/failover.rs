//! Operator actions around failover: reading the cluster settings, fence drills, and continuing alone.

use std::sync::Arc;

use chat::{RequestId, Role};
use election::{Micros, NodeId};
use replicated_log::threads::fence_command::DrillRunning;
use replication::{Setting, Settings, Timing};

use crate::{
    program_name::PROGRAM,
    service::{Caller, ChangeError, Kind, Operator, RequestContext, Service, ServiceError},
};

impl Service {
    /// The shortest `dead_after` or `solo_after` that the nodes' heartbeats support.
    pub(super) fn min_delay(&self) -> Micros {
        let reported_ms = self.inner.reports.slowest_heartbeat_ms();
        let heartbeat = reported_ms.map(|ms| Micros(ms.saturating_mul(1_000)));
        Settings::min_delay(heartbeat.unwrap_or_else(|| Timing::default().heartbeat))
    }

    /// Refuses a new delay that healthy nodes would exceed between two heartbeats.
    pub(crate) fn check_against_heartbeat(&self, setting: Setting) -> Result<(), ServiceError> {
        let (name, delay) = match setting {
            Setting::DeadAfter(delay) => ("dead_after", delay),
            Setting::SoloAfter(delay) => ("solo_after", delay),
            Setting::AutoShrink(_) | Setting::MinCopies(_) => return Ok(()),
        };
        let (current, minimum) = (self.inner.core.borrow().config.settings, self.min_delay());
        if delay >= minimum || current.with(setting) == current {
            return Ok(());
        }
        Err(ServiceError::new(
            Kind::OutOfBounds,
            "delay_too_short",
            format!(
                "{name} must be at least {} ms, or healthy nodes would count as failed",
                minimum.0 / 1_000
            ),
            "choose a longer time, or lower timing.heartbeat_ms on every node",
        ))
    }
}

impl RequestContext {
    /// Ends this node's wait for its peers after a reboot. Returns whether it was waiting.
    ///
    /// # Errors
    /// The request is not from this host. An older copy of the disk would still accept revoked sessions.
    pub async fn continue_alone(&self, operator: Operator) -> Result<bool, ServiceError> {
        if let Operator::Account(_) = operator {
            let hint = format!("run `{PROGRAM} continue-alone` on the node's host");
            let message = "no account can end a node's wait for its peers";
            return Err(ServiceError::new(Kind::Forbidden, "host_only", message, hint));
        }
        Ok(self.service.inner.log.continue_alone().await?)
    }

    /// Returns the cluster settings and the smallest allowed delay in milliseconds. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission, or there is no quorum.
    pub async fn cluster_settings(&self, caller: Caller) -> Result<(Settings, u64), ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let settings = self.service.inner.core.borrow().config.settings;
        Ok((settings, self.service.min_delay().0 / 1_000))
    }

    /// Starts this node's fence command against `node`. Returns this node's id and the drill's number. Owners and
    /// admins only.
    ///
    /// # Errors
    /// The caller lacks the permission, `node` is not another member, this node has no fence command, or another
    /// drill is running.
    pub async fn start_fence_drill(
        &self,
        caller: Caller,
        node: NodeId,
        request: RequestId,
    ) -> Result<(NodeId, u64), ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let parts = &self.service.inner;
        let me = parts.me;
        if parts.core.borrow().config.member(node).is_none() {
            return Err(ChangeError::Refused(replication::ProposeError::NotMember).into());
        }
        if node == me {
            let message = format!("node {me} cannot fence itself");
            return Err(ServiceError::new(
                Kind::Conflict,
                "fence_self",
                message,
                "send the request to another node",
            ));
        }
        let fencer = parts.fencer.as_ref().ok_or_else(|| {
            let message = format!("node {me} has no fence command");
            let hint = "set `fence` under [cluster] in its node.toml, and restart it";
            ServiceError::new(Kind::Conflict, "fence_not_configured", message, hint)
        })?;
        let drill = fencer.start_drill(
            node,
            u128::from_be_bytes(request.bytes()),
            Arc::clone(&parts.reports),
        );
        let drill = drill.map_err(|DrillRunning| {
            let message = format!("node {me} is already running a fence drill");
            ServiceError::new(Kind::Conflict, "fence_running", message, "wait until it has ended")
        })?;
        tracing::info!(
            account = caller.account.0,
            node = node.0,
            drill,
            "a fence drill was requested"
        );
        Ok((me, drill))
    }
}
