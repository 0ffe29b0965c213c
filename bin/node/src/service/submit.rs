//! Commands on their way into the log: offered in order, through changes of leadership, until their outcome is
//! known.

use std::{future::Future, sync::Arc, time::Duration};

use bytes::Bytes;
use chat::Command;
use replication::Refusal;
use tokio::{
    sync::{mpsc::error::TrySendError, oneshot, watch},
    time::{Instant, timeout, timeout_at},
};

use super::{RETRY_PAUSE, Service};
use crate::{
    driver::Request,
    fold::{Refused, Submitted},
    peers::CoreStatus,
};

/// With less time left than this no further attempt is made: its outcome would not be known.
const ATTEMPT_MIN: Duration = Duration::from_millis(100);

/// Why a command has no outcome.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub(crate) enum SubmitError {
    /// Nothing was done: no leader took it before the deadline.
    #[error("no leader took the command in time")]
    Unavailable,
    /// Nothing was done: nobody will lead before more nodes run, as this says.
    #[error("{0}")]
    Down(Arc<str>),
    /// Nothing was done: too much waits for commit.
    #[error("too many commands wait for commit")]
    Busy,
    /// Nothing was done: the leader's disk is full.
    #[error("the leader's disk has no room for more")]
    NoSpace,
    /// Nothing was done: one node is left, and the operator wants more copies.
    #[error(
        "one node is left, and an acknowledged message must be on two disks: start another node"
    )]
    TooFewCopies,
    /// Nothing was done: the command is larger than a log entry may be.
    #[error("the command is too large")]
    TooLarge,
    /// Nothing was done: some node does not understand the command yet.
    #[error("not every node runs a version that understands this yet")]
    UpgradeUnderWay,
    /// The command may or may not take effect: the same request id asked again finds out.
    #[error("the outcome is unknown")]
    OutcomeUnknown,
}

/// What one attempt to submit came to.
enum Attempt {
    Done(Submitted),
    Retry { unknown: bool, error: SubmitError },
    Final(SubmitError),
}

/// A command that stands in line for the core.
struct Offered {
    /// Tells of changes since the command was offered.
    core: watch::Receiver<CoreStatus>,
    line: Result<oneshot::Receiver<Result<Submitted, Refused>>, Attempt>,
}

impl Service {
    /// Commit `command` and fold it here. The command is in line when this returns: later ones stand behind it in
    /// the log, if both are taken at the first attempt.
    ///
    /// The command is offered again, under the same request id, through changes of leadership until `deadline`;
    /// the fold executes it at most once. Of the errors all but `OutcomeUnknown` mean that nothing was done.
    pub(crate) fn submit(
        &self,
        command: &Command,
        deadline: Instant,
    ) -> impl Future<Output = Result<Submitted, SubmitError>> + Send + use<> {
        let body = Bytes::from(command.encode());
        let first = if Instant::now() >= deadline {
            // The deadline has passed before anything was offered, perhaps while a password was hashed.
            Err(SubmitError::Unavailable)
        } else if command.level() > self.inner.core.borrow().level {
            Err(SubmitError::UpgradeUnderWay)
        } else {
            self.offer(&body).map_err(SubmitError::Down)
        };
        let service = self.clone();
        async move { service.follow_up(first?, &body, deadline).await }
    }

    async fn follow_up(
        &self,
        mut offered: Offered,
        body: &Bytes,
        deadline: Instant,
    ) -> Result<Submitted, SubmitError> {
        let mut maybe_done = false;
        loop {
            let error = match timeout_at(deadline, outcome(offered.line)).await {
                Ok(Attempt::Done(submitted)) => return Ok(submitted),
                Ok(Attempt::Final(error)) if !maybe_done => return Err(error),
                // An earlier attempt may yet take effect, whatever became of this one.
                Ok(Attempt::Final(_)) => return Err(SubmitError::OutcomeUnknown),
                Ok(Attempt::Retry { unknown, error }) => {
                    maybe_done |= unknown;
                    error
                }
                Err(_elapsed) => return Err(SubmitError::OutcomeUnknown),
            };
            let or_unknown = |error| if maybe_done { SubmitError::OutcomeUnknown } else { error };
            if Instant::now() + RETRY_PAUSE + ATTEMPT_MIN >= deadline {
                return Err(or_unknown(error));
            }
            // Leadership may change before the pause ends. The box keeps the usual future small.
            drop(Box::pin(timeout(RETRY_PAUSE, offered.core.changed())).await);
            offered = self.offer(body).map_err(|down| or_unknown(SubmitError::Down(down)))?;
        }
    }

    /// Offer the command to the core. While chat is down the error says so at once: waiting would be of no use,
    /// and another node may know better.
    fn offer(&self, body: &Bytes) -> Result<Offered, Arc<str>> {
        let mut core = self.inner.core.clone();
        if let Some(down) = core.borrow_and_update().down.clone() {
            return Err(down);
        }
        let (answer, answered) = oneshot::channel();
        let request = Request::Propose { body: body.clone(), answer };
        let line = match self.inner.requests.try_send(request) {
            Ok(()) => Ok(answered),
            Err(TrySendError::Full(_)) => {
                Err(Attempt::Retry { unknown: false, error: SubmitError::Busy })
            }
            Err(TrySendError::Closed(_)) => Err(Attempt::Final(SubmitError::Unavailable)),
        };
        Ok(Offered { core, line })
    }
}

async fn outcome(line: Result<oneshot::Receiver<Result<Submitted, Refused>>, Attempt>) -> Attempt {
    let answered = match line {
        Ok(answered) => answered,
        Err(attempt) => return attempt,
    };
    match answered.await {
        Ok(Ok(submitted)) => Attempt::Done(submitted),
        Ok(Err(Refused::NotAccepted(refusal))) => on_refusal(refusal),
        // The core ended without an answer, perhaps because the node is going down.
        Ok(Err(Refused::Unknown)) | Err(_) => {
            Attempt::Retry { unknown: true, error: SubmitError::OutcomeUnknown }
        }
    }
}

fn on_refusal(refusal: Refusal) -> Attempt {
    let error = match refusal {
        Refusal::TooLarge => return Attempt::Final(SubmitError::TooLarge),
        // Space will not be freed while a client waits.
        Refusal::NoSpace => return Attempt::Final(SubmitError::NoSpace),
        Refusal::NoQuorum => return Attempt::Final(SubmitError::TooFewCopies),
        Refusal::NoLeader | Refusal::Draining | Refusal::NoSuccessor => SubmitError::Unavailable,
        Refusal::Busy => SubmitError::Busy,
        // Only a change of the configuration is refused like this, and none is submitted here.
        Refusal::ConfigPending
        | Refusal::AlreadyMember
        | Refusal::NotMember
        | Refusal::LastVoter
        | Refusal::Full
        | Refusal::WouldSplit
        | Refusal::NotUnderstood => SubmitError::Unavailable,
    };
    Attempt::Retry { unknown: false, error }
}
