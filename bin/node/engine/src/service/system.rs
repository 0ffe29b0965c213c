//! Commands that a node proposes on its own behalf.

use std::time::Duration;

use chat::{Body, Command, Rejection, SystemAction, limits::COMMAND_BYTES_MAX};
use tokio::time::{Instant, sleep};

use super::{Service, SubmitError};

/// Timeout for committing one command.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The time for which any node tries to commit a record, and the pause between its attempts.
const RECORD_TIME_MIN: Duration = Duration::from_mins(1);
const RECORD_PAUSE: Duration = Duration::from_millis(200);

/// The reason why a node's own command may not have taken effect.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum SystemError {
    /// It was not committed, or its outcome is unknown.
    #[error(transparent)]
    Submit(#[from] SubmitError),
    /// The fold rejected it.
    #[error("{0}")]
    Rejected(Rejection),
}

impl Service {
    /// Whether this node is the leader and has caught up. A leader that loses its quorum steps down.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        let core = self.inner.core.borrow().clone();
        core.leads(self.inner.me, self.applied_index())
    }

    /// Commits an action of this node and applies it here. Returns its log index.
    pub(super) async fn submit_system(&self, action: SystemAction) -> Result<u64, SystemError> {
        let request = self.request_id().or(Err(SubmitError::Unavailable))?;
        let command = Command::new(request, Body::System(action));
        // No node could decode a larger command.
        if command.encode().len() > COMMAND_BYTES_MAX {
            return Err(SubmitError::TooLarge.into());
        }
        let submitted = self.submit(&command, Instant::now() + TIMEOUT).await?;
        submitted.outcome.map(|_| submitted.index).map_err(SystemError::Rejected)
    }

    /// Commits an action that records something which has happened outside, and must not be lost. It tries through an
    /// election, and beyond that for as long as this node leads.
    pub(super) async fn record(&self, action: SystemAction) -> Result<u64, SystemError> {
        let deadline = Instant::now() + RECORD_TIME_MIN;
        loop {
            match self.submit_system(action.clone()).await {
                Err(SystemError::Submit(_)) if Instant::now() < deadline || self.is_leader() => {
                    sleep(RECORD_PAUSE).await;
                }
                result => return result,
            }
        }
    }
}
