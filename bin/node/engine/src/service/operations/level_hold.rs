//! Holds and releases the feature level.

use replicated_log::ErrorKind;
use tokio::time::Instant;

use crate::service::{Kind, Operator, RequestContext, Service, ServiceError};

impl Service {
    /// Describes the hold and its release, if the level is held. Clients recognize the first words, and stop retrying.
    #[must_use]
    pub fn level_hold_note(&self) -> Option<String> {
        self.inner.reports.newest_hold().is_held.then(|| {
            format!(
                "the feature level is held at {} until an admin runs `chatctl cluster release-level`",
                self.level()
            )
        })
    }
}

impl RequestContext {
    /// Holds or releases the feature level, and waits until the reachable nodes have stored that.
    ///
    /// # Errors
    /// The caller is an account other than an owner or admin, there is no quorum, or a node cannot store it.
    pub async fn hold_level(&self, operator: Operator, is_held: bool) -> Result<(), ServiceError> {
        let account = self.require_admin_or_host(operator).await?;
        tracing::info!(account, held = is_held, "a change of the level's hold was requested");
        self.service.inner.log.hold_level(is_held, self.deadline - Instant::now()).await.map_err(
            |error| {
                if error.kind() != ErrorKind::Timeout {
                    return ServiceError::unavailable("unavailable", error.to_string());
                }
                let hint = "check that node's disk, and run the command again";
                ServiceError::new(Kind::OutcomeUnknown, "outcome_unknown", error.to_string(), hint)
            },
        )
    }
}
