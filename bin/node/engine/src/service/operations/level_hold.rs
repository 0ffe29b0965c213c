//! Holds and releases the feature level.

use std::sync::Arc;

use chat::Role;
use replicated_log::datadir::level_hold::Hold;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

use crate::{
    feature_level,
    file_error::chain,
    service::{Caller, Kind, RETRY_PAUSE, RequestContext, ServiceError},
};

impl RequestContext {
    /// Holds or releases the feature level, and waits until the reachable nodes have stored that.
    ///
    /// # Errors
    /// The caller is not an owner or admin, there is no quorum, or a node cannot store it.
    pub async fn hold_level(&self, caller: Caller, is_held: bool) -> Result<(), ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let reports = &self.service.inner.reports;
        let generation = reports.newest_hold().generation.saturating_add(1);
        let released_to = if is_held { 0 } else { feature_level::supported() };
        let (hold, own) = (Hold { generation, is_held, released_to }, Arc::clone(reports));
        tracing::info!(
            account = caller.account.0,
            held = is_held,
            "a change of the level's hold was requested"
        );
        if let Ok(Err(error)) = spawn_blocking(move || own.hold.store(hold)).await {
            return Err(ServiceError::unavailable("unavailable", chain(&error)));
        }
        while let Some(node) = reports.lacks_hold(hold) {
            if Instant::now() >= self.deadline {
                let message = format!("node {node} has not stored the change yet");
                let hint = "check that node's disk, and run the command again";
                return Err(ServiceError::new(
                    Kind::OutcomeUnknown,
                    "outcome_unknown",
                    message,
                    hint,
                ));
            }
            sleep(RETRY_PAUSE).await;
        }
        Ok(())
    }
}
