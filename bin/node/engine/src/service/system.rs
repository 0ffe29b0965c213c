//! Commands that a node proposes on its own behalf.

use chat::{Body, Command, Rejection, SystemAction};
use machine::duty::{PROPOSAL_TIMEOUT, RECORD_PAUSE, retries_record};
use tokio::time::{Instant, sleep};

use super::{Service, SubmitError};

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
        self.submit_own(Body::System(action)).await
    }

    pub(super) async fn submit_own(&self, body: Body) -> Result<u64, SystemError> {
        let request = self.request_id().or(Err(SubmitError::Unavailable))?;
        let command = Command::new(request, body);
        let submitted = self.submit(&command, Instant::now() + PROPOSAL_TIMEOUT).await?;
        submitted.outcome.map(|_| submitted.index).map_err(SystemError::Rejected)
    }

    /// Commits an action that records something which has happened outside, and must not be lost. It tries through an
    /// election, and beyond that for as long as this node leads.
    pub(super) async fn record(&self, action: SystemAction) -> Result<u64, SystemError> {
        let began = Instant::now();
        loop {
            match self.submit_system(action.clone()).await {
                Err(SystemError::Submit(_))
                    if retries_record(began.elapsed(), self.is_leader()) =>
                {
                    sleep(RECORD_PAUSE).await;
                }
                result => return result,
            }
        }
    }
}
