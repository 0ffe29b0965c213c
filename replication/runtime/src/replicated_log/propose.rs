//! Proposes commands.

use std::{
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use replication::{ProposeError, STAMP_BYTES};
use tokio::{
    sync::{mpsc::error::TrySendError, oneshot},
    time::{sleep, timeout_at},
};

use super::{RETRY_PAUSE, ReplicatedLog, deadline, has_time_to_retry};
use crate::{Pace, ProposeFailure, StateMachine, Submitted, node::Request};

/// The largest size of a command.
pub const COMMAND_BYTES_MAX: usize = (64 << 10) - STAMP_BYTES;

/// The most commands of one [`ReplicatedLog::propose_all`].
pub const BATCH_COMMANDS_MAX: usize = 1_024;
/// The largest total size of those commands.
pub const BATCH_BYTES_MAX: usize = 1 << 20;
/// A batch in flight takes a slot for each command or each KiB, whichever is more. Further batches wait, so that they
/// alone never make the core refuse commands as busy.
pub(super) const BATCH_SLOTS: usize = 4 * BATCH_COMMANDS_MAX;

type Response<O> = Result<Submitted<O>, ProposeFailure>;

/// The future outcome of a queued command. The command takes its course whether or not this is awaited.
#[derive(Debug)]
pub struct Proposal<O>(oneshot::Receiver<Response<O>>);

impl<O> Future for Proposal<O> {
    type Output = Result<Submitted<O>, ProposeFailure>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0)
            .poll(context)
            .map(|response| response.unwrap_or(Err(ProposeFailure::Unknown)))
    }
}

impl<S: StateMachine> ReplicatedLog<S> {
    /// Commits a command and applies it on this node. Any node accepts commands, and forwards them to the leader.
    ///
    /// # Errors
    /// This is one attempt. After [`ProposeFailure::Unknown`], and if the future is dropped, the command may still take
    /// effect.
    pub async fn propose(
        &self,
        command: Vec<u8>,
        pace: Pace,
    ) -> Result<Submitted<S::Outcome>, ProposeFailure> {
        let (responder, response) = oneshot::channel();
        let sent = self
            .inner
            .requests
            .send(Request::Propose { body: command.into(), responder, pace })
            .await;
        sent.map_err(|_stopped| ProposeFailure::NotAccepted(ProposeError::Stopped))?;
        Proposal(self.unless_stopped(response)).await
    }

    /// Proposes several commands as one request, and returns the result of each. Those that succeed are applied in
    /// this order. The batch is not atomic: any of them may fail, and other commands may come between them.
    /// While batches of 4,096 commands or 4 MiB are in flight, the next one waits.
    ///
    /// # Errors
    /// Nothing was proposed. [`ProposeError::TooLarge`] means that the batch exceeds [`BATCH_COMMANDS_MAX`] or
    /// [`BATCH_BYTES_MAX`], or a command [`COMMAND_BYTES_MAX`]. [`ProposeError::Stopped`] means that the node has
    /// stopped.
    pub async fn propose_all(
        &self,
        commands: Vec<Vec<u8>>,
        pace: Pace,
    ) -> Result<Vec<Result<Submitted<S::Outcome>, ProposeFailure>>, ProposeError> {
        let bytes: usize = commands.iter().map(Vec::len).sum();
        if commands.len() > BATCH_COMMANDS_MAX
            || commands.iter().any(|command| command.len() > COMMAND_BYTES_MAX)
            || bytes > BATCH_BYTES_MAX
        {
            return Err(ProposeError::TooLarge);
        }
        let slots = u32::try_from(commands.len().max(bytes / 1_024)).unwrap_or(u32::MAX);
        let _slots = self.inner.batch_slots.acquire_many(slots).await;
        let with_channel = |command| {
            let (responder, response) = oneshot::channel();
            ((Bytes::from(command), responder), response)
        };
        let (commands, responses): (_, Vec<_>) = commands.into_iter().map(with_channel).unzip();
        let sent = self.inner.requests.send(Request::ProposeAll { commands, pace }).await;
        sent.map_err(|_stopped| ProposeError::Stopped)?;
        let proposals: Vec<_> =
            responses.into_iter().map(|it| Proposal(self.unless_stopped(it))).collect();
        let mut results = Vec::with_capacity(proposals.len());
        // The last response usually comes last, so waiting for it first wakes this task only once.
        for proposal in proposals.into_iter().rev() {
            results.push(proposal.await);
        }
        results.reverse();
        Ok(results)
    }

    /// Like [`propose`](Self::propose), but queues the command before it returns. Commands that are queued one after
    /// the other are applied in that order, if all of them succeed.
    ///
    /// # Errors
    /// [`ProposeError::Busy`] if the queue is full, or [`ProposeError::Stopped`] if the node has stopped.
    pub fn try_propose(
        &self,
        command: impl Into<Bytes>,
        pace: Pace,
    ) -> Result<Proposal<S::Outcome>, ProposeError> {
        self.try_request(|responder| Request::Propose { body: command.into(), responder, pace })
            .map(Proposal)
    }

    /// Like [`propose`](Self::propose), but waits for up to `within` while there is no leader or it is busy. It never
    /// repeats a command that may be in the log.
    ///
    /// # Errors
    /// As `propose`. The outcome is also unknown if the time runs out after the command was accepted.
    pub async fn propose_within(
        &self,
        command: Vec<u8>,
        pace: Pace,
        within: Duration,
    ) -> Result<Submitted<S::Outcome>, ProposeFailure> {
        let (command, deadline) = (Bytes::from(command), deadline(within));
        loop {
            let attempt = async {
                self.try_propose(command.clone(), pace).map_err(ProposeFailure::NotAccepted)?.await
            };
            match timeout_at(deadline, attempt).await.unwrap_or(Err(ProposeFailure::Unknown)) {
                Err(ProposeFailure::NotAccepted(
                    reason @ (ProposeError::NoLeader | ProposeError::Busy | ProposeError::Draining),
                )) => {
                    if self.is_stopped() {
                        return Err(ProposeFailure::NotAccepted(ProposeError::Stopped));
                    } else if !has_time_to_retry(deadline) {
                        return Err(ProposeFailure::NotAccepted(reason));
                    }
                }
                response => return response,
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    pub(super) fn try_request<T>(
        &self,
        request: impl FnOnce(oneshot::Sender<T>) -> Request<S::Outcome>,
    ) -> Result<oneshot::Receiver<T>, ProposeError> {
        let (responder, response) = oneshot::channel();
        self.try_send(request(responder))?;
        Ok(self.unless_stopped(response))
    }

    pub(super) fn try_send(&self, request: Request<S::Outcome>) -> Result<(), ProposeError> {
        self.inner.requests.try_send(request).map_err(|error| match error {
            TrySendError::Full(_) => ProposeError::Busy,
            TrySendError::Closed(_) => ProposeError::Stopped,
        })
    }

    /// A stopping node drops every responder, except that of a request which entered the queue while it closed.
    pub(super) fn unless_stopped<T>(
        &self,
        mut response: oneshot::Receiver<T>,
    ) -> oneshot::Receiver<T> {
        if self.inner.requests.is_closed() {
            response.close();
        }
        response
    }
}
