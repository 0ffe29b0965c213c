//! The archiver: writes checkpoints (Raft snapshots), moves live entries from the log to history files, repairs both,
//! and runs a state transfer when the log is too far behind.
//!
//! ```text
//!  applier ──state at a checkpoint entry──►┐
//!  node ──transfer requests, ─────────────►│ archiver ──► archive, then purge the log
//!         peer responses                   │          └─► state transfer, then restart the node
//! ```
//!
//! Its jobs nest: a state transfer may compact, and a compaction may fetch from a peer. They are therefore written as
//! `async` functions, which the compiler turns into a step machine. No runtime is involved: each `await` ends
//! [`Archiver::step`] with a [`Step`] for its caller, which is a thread in production and an event in a simulator.
//!
//! Invariants:
//! - nothing is purged, erased or evicted for a checkpoint that this process has not loaded (`archiver/checkpoint.rs`);
//! - nor for a canonical one that was computed only once, or is disputed (`archiver/confirm.rs`);
//! - no checkpoint is written, and no compaction starts, if the state has lost something when the node started;
//! - the log is purged only up to the older of two checkpoints, and only once its live entries are in the history;
//! - compaction runs at most half of the time;
//! - a compaction that lacks disk space never delays the next checkpoint, which may be the one that frees space.

mod checkpoint;
mod compaction;
mod confirm;
mod context;
mod repair;
mod resync;
mod transfer_client;

use std::{
    fmt,
    pin::Pin,
    rc::Rc,
    sync::Arc,
    task::{self, Poll, Waker},
};

use election::{Micros, NodeId, VoterId};
use replication::{Committed, TransferRequest};
use wal::{CheckpointId, RottenPart, Store};

pub use self::resync::ResyncPeers;
use self::{
    checkpoint::Checkpoints,
    compaction::CompactionPlan,
    confirm::Markers,
    context::{Context, Mailbox},
};
use crate::{
    StateMachine, boot::Shared, datadir::free_space::FreeSpace, error::StateError,
    history::PendingCheckpoint,
};

/// The archiver's access to the network and the file system.
pub trait ArchiverHost {
    fn send(&self, to: VoterId, request: TransferRequest);
    /// The bytes received from this peer on the bulk lane, so that a slow response does not count as a lost one.
    fn bytes_received(&self, peer: NodeId) -> Option<u64>;
    fn free_space(&self) -> Option<FreeSpace>;
}

/// The result of one step, and what its caller must do before the next.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Step {
    /// Nothing: the archiver has done this, and has more to do.
    Worked(Work),
    /// Wait until this time, or until the [`History`](crate::history::History) changes.
    Wait(Micros),
    /// Make the whole log durable, purge it up to this index, and pass the result to [`Archiver::purged`].
    Purge(u64),
    /// Restart the node: a transferred checkpoint is ahead of its log. This is the last step.
    Transferred,
    /// Restart the node: its state is wrong, and a start rebuilds it. This is the last step.
    Rebuild,
    /// The archiver was stopped. This is the last step.
    Stopped,
}

/// A finished piece of work.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Work {
    Checkpoint(CheckpointId),
    /// A checkpoint failed its check, and was deleted.
    CheckFailed,
    /// A checkpoint was computed a second time from the log.
    Replay,
    /// A checkpoint was deleted, because a voter has another.
    Disputed,
    /// A checkpoint or a repair lacked disk space, and will be retried.
    DiskFull,
    /// One step of a compaction.
    Compaction,
    /// The end of a compaction, which could not read this many live entries.
    Compacted {
        lost: u64,
    },
    /// A damaged part was fetched from a peer.
    Repair,
}

/// The step machine.
pub struct Archiver {
    jobs: Pin<Box<dyn Future<Output = Result<Step, StateError>>>>,
    mailbox: Rc<Mailbox>,
}

/// The archiver's next job.
#[derive(Debug)]
enum Job {
    Checkpoint(Arc<dyn PendingCheckpoint>),
    RequestCheckpoint,
    StoreDispute,
    Erase,
    Compact,
    Transfer { from: VoterId, committed: Committed },
    Repair(RottenPart),
}

/// The state between jobs.
struct Worker {
    context: Context,
    store: Store,
    checkpoints: Checkpoints,
    markers: Markers,
    /// The most recent compaction plan.
    plan: Option<CompactionPlan>,
    /// Earliest time at which the next checkpoint is written.
    checkpoint_at: Micros,
    /// Earliest time at which failed repairs are retried.
    repair_at: Micros,
    /// The next repair backoff.
    backoff: Micros,
}

impl Archiver {
    pub fn new<S: StateMachine>(shared: &Shared<S>, host: Box<dyn ArchiverHost>) -> Self {
        let Shared { setup, history, reports, clock, store, check, io, .. } = shared.clone();
        let mut context = Context::new::<S>(&setup, history, reports, clock, host);
        context.check = check;
        let (mailbox, backoff) = (Rc::clone(&context.mailbox), setup.tuning.repair_backoff.0);
        let worker = Worker {
            checkpoints: Checkpoints::new(&context),
            markers: Markers::read(&io, &context.history),
            context,
            store,
            plan: None,
            checkpoint_at: Micros(0),
            repair_at: Micros(0),
            backoff,
        };
        Self { jobs: Box::pin(worker.run()), mailbox }
    }

    /// Does a limited amount of work. Only the writing, loading and replay of a checkpoint are not divided.
    ///
    /// # Errors
    /// The disk cannot be read or written. This is the last step.
    ///
    /// # Panics
    /// If it is called after the last step.
    pub fn step(&mut self) -> Result<Step, StateError> {
        match self.jobs.as_mut().poll(&mut task::Context::from_waker(Waker::noop())) {
            Poll::Ready(last) => last,
            Poll::Pending => Ok(self.mailbox.step.take().expect("every pause has a step")),
        }
    }

    /// Receives the result of [`Step::Purge`]: the log's first index.
    pub fn purged(&mut self, first: Result<u64, wal::Error>) {
        self.mailbox.purged.set(Some(first));
    }
}

impl fmt::Debug for Archiver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Archiver").finish_non_exhaustive()
    }
}

impl Worker {
    async fn run(mut self) -> Result<Step, StateError> {
        while !self.context.is_stopping() {
            let done = match self.next_job() {
                Err(until) => {
                    self.context.pause(Step::Wait(until)).await;
                    continue;
                }
                Ok(Job::Checkpoint(state)) => match self.checkpoint_and_compact(&*state).await {
                    Ok(true) => return Ok(Step::Rebuild),
                    result => result.map(drop),
                },
                Ok(Job::StoreDispute) => self.store_dispute().map_err(Into::into),
                Ok(Job::RequestCheckpoint) => {
                    self.request_checkpoint();
                    Ok(())
                }
                Ok(Job::Erase) => self.erase().await,
                Ok(Job::Compact) => self.compact_again().await,
                Ok(Job::Repair(part)) => self.repair(part).await,
                Ok(Job::Transfer { from, committed }) => {
                    match self.run_transfer(from, committed).await {
                        Ok(true) => return Ok(Step::Transferred),
                        result => {
                            let mut queue = self.context.history.queue();
                            (queue.transfer, queue.copied_bytes) = (None, 0);
                            result.map(drop)
                        }
                    }
                }
            };
            match done {
                // The log was closed, so the archiver ends too.
                Err(StateError::Log(wal::Error::Poisoned)) if self.context.is_stopping() => {}
                Err(StateError::Log(error)) if error.is_full() => {
                    // Nothing is lost: the log keeps every entry that was not moved to the history.
                    warn_of_full_disk(&error);
                    let retry = self.context.tuning.disk_full_retry;
                    self.checkpoint_at = self.context.now().plus(retry);
                    self.context.pause(Step::Worked(Work::DiskFull)).await;
                    self.context.sleep(Micros(retry.0 / 5)).await;
                }
                done => done?,
            }
        }
        self.context.check.iter().for_each(|check| check.on_graceful_stop());
        Ok(Step::Stopped)
    }

    /// Returns the most urgent job that is due, or else the time at which the next one is.
    fn next_job(&self) -> Result<Job, Micros> {
        let (now, mut queue) = (self.context.now(), self.context.history.queue());
        let erase_at = self.plan.as_ref().and_then(|plan| plan.erase_at);
        if queue.findings.is_disputed() != self.markers.is_disputed() {
            Ok(Job::StoreDispute)
        } else if let Some(state) = queue.states.front().filter(|_| self.checkpoint_at <= now) {
            Ok(Job::Checkpoint(Arc::clone(state)))
        } else if self.checkpoints.request_at.is_some_and(|due| due <= now) {
            Ok(Job::RequestCheckpoint)
        } else if erase_at.is_some_and(|due| due <= now) {
            Ok(Job::Erase)
        } else if queue.compact_at.take_if(|due| *due <= now).is_some() {
            Ok(Job::Compact)
        } else if let Some((from, committed)) = queue.transfer.clone() {
            Ok(Job::Transfer { from, committed })
        } else if let Some(part) = queue.corrupt.pop_front() {
            Ok(Job::Repair(part))
        } else if let Some(part) = queue.unrepaired.pop_front_if(|_| self.repair_at <= now) {
            Ok(Job::Repair(part))
        } else {
            let checkpoint_at = queue.states.front().map(|_| self.checkpoint_at);
            let repair_at = queue.unrepaired.front().map(|_| self.repair_at);
            let due =
                [checkpoint_at, self.checkpoints.request_at, erase_at, queue.compact_at, repair_at];
            Err(due.into_iter().flatten().min().unwrap_or(Micros(u64::MAX)))
        }
    }

    /// Runs a state transfer. Returns whether the node must restart.
    async fn run_transfer(
        &mut self,
        from: VoterId,
        committed: Committed,
    ) -> Result<bool, StateError> {
        Ok(!self.purge_corrupt().await?
            && self.context.download_checkpoint(&self.store, from, committed).await?)
    }

    /// Returns the next retry time and doubles the backoff.
    fn next_retry_at(&mut self) -> Micros {
        let backoff = self.backoff;
        self.backoff = self.context.tuning.repair_backoff.1.min(backoff.times(2));
        self.context.now().plus(backoff)
    }
}

fn warn_of_full_disk(error: &(dyn std::error::Error + 'static)) {
    tracing::warn!(error, "no disk space for checkpoints and history; retrying later");
}

#[cfg(test)]
mod tests;
