//! The history worker: writes checkpoints (Raft snapshots), moves live entries from the log to history files, and
//! runs a state transfer when the log is too far behind.
//!
//! ```text
//!  fold ──state at a checkpoint entry──►┐
//!  driver ──transfer requests, ────────►│ this thread ──► archive, then purge the log
//!           peer responses              │             └─► state transfer, then restart the node
//! ```
//!
//! Invariants:
//! - the log is purged only up to the older of two checkpoints, and only once its live entries are in the history;
//! - nothing blocks on this thread;
//! - compaction runs at most half of the time;
//! - a compaction that lacks disk space never delays the next checkpoint, which may be the one that frees space.

#[path = "archiver/compaction.rs"]
mod compaction;
#[path = "error/state.rs"]
mod error;
#[path = "start.rs"]
mod load_checkpoint;
#[path = "archiver/repair.rs"]
mod repair;
#[path = "archiver/transfer_client.rs"]
mod transfer_client;
#[path = "threads/transfer_server.rs"]
pub mod transfer_server;
#[path = "../../../bin/node/engine/src/history/unreadable.rs"]
mod unreadable;

use std::{
    collections::VecDeque,
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use election::VoterId;
use replication::{
    ClusterConfig, Committed, Fork, TransferRequest, TransferResponse, quic::Transport,
};
use tokio::sync::Notify;
pub use wal::Store;
use wal::{Entry, Purger, RottenPart};

use self::compaction::CompactionPlan;
pub use self::{
    error::StateError,
    load_checkpoint::Start,
    transfer_client::{ResponseDeadline, scan_live_entries},
};
use crate::{
    datadir::free_space::DataDisk,
    peers::{Reports, storage::HistoryActivity},
};

/// Maximum states queued for checkpointing. Erasing a deleted message needs two of them, however long the disk
/// stays full.
const STATES_MAX: usize = 4;
/// Maximum corrupt parts queued for repair.
const CORRUPT_PARTS_MAX: usize = 64;
/// Pause after a disk-full error.
const DISK_FULL_PAUSE: Duration = Duration::from_secs(1);
/// Delay before a checkpoint or a compaction that lacked disk space is retried.
const DISK_FULL_RETRY: Duration = Duration::from_secs(5);
/// Initial backoff after no connected node could repair a part.
const REPAIR_BACKOFF_MIN: Duration = Duration::from_secs(10);
/// Maximum repair backoff.
const REPAIR_BACKOFF_MAX: Duration = Duration::from_secs(5 * 60);

/// Handle to the history worker.
#[derive(Clone, Debug)]
pub struct History {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    queue: Mutex<JobQueue>,
    /// Signalled when the job queue changes.
    changed: Condvar,
    transfer_installed: Notify,
    checkpoint_bytes: AtomicU64,
    unreadable: Mutex<unreadable::Unreadable>,
}

/// Pending jobs of the worker.
#[derive(Debug, Default)]
struct JobQueue {
    is_stopping: bool,
    /// States to checkpoint, oldest first. Each stays queued until it is written.
    states: VecDeque<Arc<Start>>,
    /// The time at which to compact again without a new checkpoint.
    compact_at: Option<Instant>,
    is_compacting: bool,
    /// The bytes that the pending state transfer has received.
    copied_bytes: u64,
    /// A pending state transfer: the preferred peer, and the committed position that the checkpoint must be newer
    /// than. Stays set until the transfer ends.
    transfer: Option<(VoterId, Committed)>,
    /// A peer whose checkpoint belongs to a forked history, until the driver collects it.
    fork: Option<(VoterId, Fork)>,
    corrupt: VecDeque<RottenPart>,
    /// Corrupt parts that no node could repair at the last attempt.
    unrepaired: VecDeque<RottenPart>,
    /// The request in flight. `response` receives its response.
    in_flight: Option<TransferRequest>,
    response: Option<TransferResponse>,
}

/// The worker's next job.
#[derive(Debug)]
enum Job {
    Checkpoint(Arc<Start>),
    Erase,
    Compact,
    Transfer { from: VoterId, committed: Committed },
    Repair(RottenPart),
}

/// The worker's dependencies.
#[derive(Debug)]
pub struct Parts {
    /// Read access to the log and the history files.
    pub store: Store,
    /// Removes old segments from the log.
    pub purger: Purger,
    /// The QUIC connections to peers.
    pub transport: Arc<Transport>,
    /// The status reports of this node and its peers.
    pub reports: Arc<Reports>,
    /// The disk that holds the store.
    pub disk: DataDisk,
}

/// The thread that writes checkpoints, compacts and repairs.
#[derive(Debug)]
pub struct CheckpointWorker {
    parts: Parts,
    shared: Arc<Shared>,
    /// The most recent compaction plan.
    plan: Option<CompactionPlan>,
    /// Earliest time at which the next checkpoint is written.
    checkpoint_at: Instant,
    /// Earliest time at which failed repairs are retried.
    repair_at: Instant,
    /// The next repair backoff.
    backoff: Duration,
}

impl History {
    /// Creates the handle and a worker that has yet to [run](CheckpointWorker::run). The fold begins at `start`. Unfinished
    /// work for that checkpoint is completed first.
    pub fn new(parts: Parts, start: Start) -> (Self, CheckpointWorker) {
        let bytes =
            parts.store.archive.checkpoints().first().map_or(0, |checkpoint| checkpoint.bytes);
        let history = Self::with([Arc::new(start)].into(), bytes);
        let shared = Arc::clone(&history.shared);
        let (checkpoint_at, repair_at) = (Instant::now(), Instant::now());
        (
            history,
            CheckpointWorker {
                parts,
                shared,
                plan: None,
                checkpoint_at,
                repair_at,
                backoff: REPAIR_BACKOFF_MIN,
            },
        )
    }

    fn with(states: VecDeque<Arc<Start>>, checkpoint_bytes: u64) -> Self {
        let queue = Mutex::new(JobQueue { states, ..JobQueue::default() });
        let checkpoint_bytes = AtomicU64::new(checkpoint_bytes);
        let (changed, transfer_installed) = (Condvar::new(), Notify::new());
        let unreadable = Mutex::default();
        Self {
            shared: Arc::new(Shared {
                queue,
                changed,
                transfer_installed,
                checkpoint_bytes,
                unreadable,
            }),
        }
    }

    /// A history without a thread, for tests.
    #[cfg(any(test, feature = "testkit"))]
    pub(crate) fn without_worker() -> Self {
        Self::with(VecDeque::new(), 0)
    }

    /// Queues a state for checkpointing. It must be newer than all earlier ones.
    pub(crate) fn queue_checkpoint(&self, state: Start) {
        let mut queue = self.shared.queue();
        if queue.states.len() == STATES_MAX
            // The first state may be in progress. Of the rest, keep the newest, which drive erasure.
            && let Some(older) = queue.states.remove(1)
        {
            let index = older.at.index;
            tracing::warn!(%index, "skipping a checkpoint because the disk is too slow");
        }
        queue.states.push_back(Arc::new(state));
        self.shared.changed.notify_all();
    }

    /// Compacts again, because disk space has become short.
    pub(crate) fn compact_soon(&self) {
        self.shared.queue().compact_at = Some(Instant::now());
        self.shared.changed.notify_all();
    }

    /// The worker's current work, for this node's report.
    pub(crate) fn activity(&self) -> HistoryActivity {
        let queue = self.shared.queue();
        HistoryActivity {
            is_busy: queue.is_compacting || !queue.states.is_empty(),
            copied_bytes: queue.transfer.as_ref().map(|_| queue.copied_bytes),
        }
    }

    /// Starts a state transfer, preferably from `from`, unless one is in progress.
    pub(crate) fn transfer(&self, from: VoterId, committed: impl FnOnce() -> Committed) {
        self.shared.queue().transfer.get_or_insert_with(|| (from, committed()));
        self.shared.changed.notify_all();
    }

    /// Takes the record of a peer whose checkpoint belongs to a forked history.
    pub(crate) fn take_fork(&self) -> Option<(VoterId, Fork)> {
        self.shared.queue().fork.take()
    }

    /// Delivers a peer's response. Stale responses are dropped.
    pub(crate) fn on_response(&self, response: TransferResponse) {
        let mut queue = self.shared.queue();
        if queue.in_flight.take_if(|request| request.accepts_response(&response)).is_some() {
            queue.response = Some(response);
            self.shared.changed.notify_all();
        }
    }

    /// Queues a corrupt part for repair. If the queue is full the part is dropped, and the scrub finds it again.
    pub fn repair(&self, part: RottenPart) {
        let mut queue = self.shared.queue();
        let has_capacity = queue.corrupt.len() + queue.unrepaired.len() < CORRUPT_PARTS_MAX;
        if has_capacity && !queue.corrupt.contains(&part) && !queue.unrepaired.contains(&part) {
            queue.corrupt.push_back(part);
            self.shared.changed.notify_all();
        }
    }

    /// Whether a state transfer is in progress.
    pub(crate) fn is_transferring(&self) -> bool {
        self.shared.queue().transfer.is_some()
    }

    /// Waits until a transferred checkpoint is ahead of the log. The node must then restart.
    pub async fn transfer_installed(&self) {
        self.shared.transfer_installed.notified().await;
    }

    /// Returns the size of the newest checkpoint.
    pub(crate) fn checkpoint_bytes(&self) -> u64 {
        self.shared.checkpoint_bytes.load(Ordering::Relaxed)
    }

    /// Stops the worker after its current step.
    pub fn stop(&self) {
        self.shared.queue().is_stopping = true;
        self.shared.changed.notify_all();
    }
}

impl CheckpointWorker {
    /// Runs until stopped, or until a state transfer completes.
    ///
    /// # Errors
    /// The disk cannot be read or written.
    pub fn run(mut self) -> Result<(), StateError> {
        while let Some(job) = self.next_job() {
            let done = match job {
                Job::Checkpoint(state) => self.checkpoint_and_compact(&state),
                Job::Erase => self.erase(),
                Job::Compact => self.compact_again(),
                Job::Repair(part) => self.repair(part),
                Job::Transfer { from, committed } => match self.run_transfer(from, committed) {
                    Ok(true) => return Ok(()),
                    result => {
                        let mut queue = self.shared.queue();
                        (queue.transfer, queue.copied_bytes) = (None, 0);
                        result.map(drop)
                    }
                },
            };
            match done {
                // The log was closed, so the thread ends too.
                Err(StateError::Log(wal::Error::Poisoned)) if self.is_stopping() => {}
                Err(StateError::Log(error)) if error.is_full() => {
                    // Nothing is lost: the log keeps every entry that was not moved to the history.
                    warn_of_full_disk(&error);
                    self.checkpoint_at = Instant::now() + DISK_FULL_RETRY;
                    self.sleep(DISK_FULL_PAUSE);
                }
                done => done?,
            }
        }
        Ok(())
    }

    /// Blocks until a job is due. Returns `None` when stopped.
    fn next_job(&self) -> Option<Job> {
        let mut queue = self.shared.queue();
        while !queue.is_stopping {
            let erase_at = self.plan.as_ref().and_then(|plan| plan.erase_at);
            let (now, checkpoint_at) =
                (Instant::now(), queue.states.front().map(|_| self.checkpoint_at));
            if checkpoint_at.is_some_and(|due| due <= now) {
                return queue.states.front().cloned().map(Job::Checkpoint);
            } else if erase_at.is_some_and(|due| due <= now) {
                return Some(Job::Erase);
            } else if queue.compact_at.take_if(|due| *due <= now).is_some() {
                return Some(Job::Compact);
            } else if let Some((from, committed)) = queue.transfer.clone() {
                return Some(Job::Transfer { from, committed });
            } else if let Some(part) = queue.corrupt.pop_front() {
                return Some(Job::Repair(part));
            } else if self.repair_at <= now
                && let Some(part) = queue.unrepaired.pop_front()
            {
                return Some(Job::Repair(part));
            }
            let repair_at = queue.unrepaired.front().map(|_| self.repair_at);
            let due = checkpoint_at
                .into_iter()
                .chain(erase_at)
                .chain(queue.compact_at)
                .chain(repair_at)
                .min();
            let span = due.map_or(Duration::MAX, |due| due.saturating_duration_since(now));
            queue = self.shared.wait(queue, span);
        }
        None
    }

    /// Runs a state transfer. Returns whether the node must restart.
    fn run_transfer(&mut self, from: VoterId, committed: Committed) -> Result<bool, StateError> {
        let is_installed = !self.purge_corrupt()? && self.download_checkpoint(from, committed)?;
        if is_installed {
            self.shared.transfer_installed.notify_one();
        }
        Ok(is_installed)
    }

    /// Writes a checkpoint unless it already exists, then compacts the log and history.
    fn checkpoint_and_compact(&mut self, start: &Start) -> Result<(), StateError> {
        let newest =
            self.parts.store.archive.checkpoints().first().map_or(0, |checkpoint| checkpoint.index);
        if start.at.index.0 > newest {
            self.write_checkpoint(start)?;
        }
        if start.at.index.0 >= newest {
            self.plan_compaction(&start.state)?;
        }
        self.shared.queue().states.pop_front();
        Ok(())
    }

    fn write_checkpoint(&self, Start { at, state, head }: &Start) -> Result<(), StateError> {
        // Sync the log first. After a crash, a log that ends before the checkpoint is discarded, including entries
        // that are not yet in the history.
        self.parts.purger.settle()?;
        let started = Instant::now();
        let index = at.index.0;
        let mut writer = self.parts.store.archive.begin_checkpoint(index, at.term.0)?;
        writer.write(&head.encode())?;
        state.write_checkpoint(&mut |chunk: &[u8]| writer.write(chunk))?;
        let checkpoint = writer.finish()?;
        self.shared.checkpoint_bytes.store(checkpoint.bytes, Ordering::Relaxed);
        let took = started.elapsed();
        tracing::info!(
            index,
            bytes = checkpoint.bytes,
            checksum = checkpoint.checksum,
            ?took,
            "checkpoint"
        );
        Ok(())
    }

    fn is_stopping(&self) -> bool {
        self.shared.queue().is_stopping
    }

    /// Returns the next retry time and doubles the backoff.
    fn next_retry_at(&mut self) -> Instant {
        let backoff = self.backoff;
        self.backoff = REPAIR_BACKOFF_MAX.min(backoff * 2);
        Instant::now() + backoff
    }

    /// Sleeps for `span` or until stopped.
    fn sleep(&self, span: Duration) {
        let until = Instant::now() + span;
        let mut queue = self.shared.queue();
        while !queue.is_stopping && Instant::now() < until {
            queue = self.shared.wait(queue, until.saturating_duration_since(Instant::now()));
        }
    }
}

fn warn_of_full_disk(error: &(dyn std::error::Error + 'static)) {
    tracing::warn!(error, "no disk space for checkpoints and history; retrying later");
}

/// Returns the feature level of a configuration entry. A version that cannot decode it has already halted.
pub(crate) fn level_of(entry: &Entry) -> u16 {
    ClusterConfig::decode(&entry.payload).map_or(0, |config| config.level)
}

impl Shared {
    fn queue(&self) -> MutexGuard<'_, JobQueue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits up to `span` for the queue to change.
    fn wait<'a>(
        &self,
        queue: MutexGuard<'a, JobQueue>,
        span: Duration,
    ) -> MutexGuard<'a, JobQueue> {
        self.changed.wait_timeout(queue, span).unwrap_or_else(PoisonError::into_inner).0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first state may be in progress, and erasure needs the newest two.
    #[test]
    fn full_queue_keeps_the_first_and_the_newest_states() {
        let history = History::without_worker();
        for index in 1..=9 {
            let mut state = Start::from_genesis(chat::Genesis::default());
            state.at.index = election::Index(index);
            history.queue_checkpoint(state);
        }
        let queue = history.shared.queue();
        let waiting: Vec<u64> = queue.states.iter().map(|state| state.at.index.0).collect();
        assert_eq!(waiting, [1, 7, 8, 9]);
    }
}
