//! The work queue of the [`Archiver`](crate::archiver::Archiver), through which the other parts of a node reach it.
//!
//! Invariant: nothing that uses this handle waits for the archiver.

use std::{
    collections::VecDeque,
    fmt,
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
};

use election::{EntryId, Index, Micros, NodeId, Term, VoterId};
use replication::{Committed, Fork, TransferRequest, TransferResponse};
use wal::{CheckpointId, CheckpointWriter, Entry, IndexSet, RottenPart, Store};

use crate::{
    CheckpointFailure, Sink, StateMachine, Times,
    applier::CheckpointUrgency,
    check::{
        CheckError, Encoding, Findings, Outvoted, ReadCheckpoint, Replay, Replayed, difference,
    },
    database::{Databases, Origin, Scratch},
    peers::{
        checksums::Tally,
        storage::{CheckReport, ComparisonReport, HistoryActivity},
    },
    start::Start,
};

/// Maximum states queued for checkpointing. Erasing a dead entry needs two of them, however long the disk stays full.
const STATES_MAX: usize = 4;
/// The same for a state on disk, where each snapshot keeps old pages alive.
const SNAPSHOTS_MAX: usize = 2;
/// Maximum corrupt parts queued for repair.
const CORRUPT_PARTS_MAX: usize = 64;

/// A handle to the queue.
#[derive(Clone, Debug, Default)]
pub struct History(Arc<(Mutex<JobQueue>, Condvar)>);

/// The archiver's pending jobs.
#[derive(Debug, Default)]
pub(crate) struct JobQueue {
    /// Somebody else has changed the queue since the archiver last waited.
    has_changed: bool,
    pub(crate) is_stopping: bool,
    /// States to checkpoint, oldest first. Each stays queued until it is written.
    pub(crate) states: VecDeque<Arc<dyn PendingCheckpoint>>,
    /// The size of the newest checkpoint.
    pub(crate) checkpoint_bytes: u64,
    /// The free space that the first of `states` still needs, if that is known: its size while it does not fit, and 0
    /// while it is being written.
    pub(crate) awaited_bytes: Option<u64>,
    pub(crate) check: CheckReport,
    /// The state that the node has started from and its checkpoint, until the two have been compared.
    unchecked_start: Option<(Arc<dyn PendingCheckpoint>, CheckpointId)>,
    pub(crate) findings: Findings,
    /// `None` for a state in memory.
    pub(crate) databases: Option<Arc<Databases>>,
    /// The last checkpoint entry that the state had passed when the node started.
    pub(crate) passed_checkpoint: u64,
    /// The time at which to compact again without a new checkpoint.
    pub(crate) compact_at: Option<Micros>,
    pub(crate) is_compacting: bool,
    /// The bytes that the pending state transfer has received.
    pub(crate) copied_bytes: u64,
    /// A pending state transfer: the preferred peer, and the committed position that the checkpoint must be newer
    /// than. Stays set until the transfer ends.
    pub(crate) transfer: Option<(VoterId, Committed)>,
    /// A peer whose checkpoint belongs to a forked history, until the node collects it.
    pub(crate) fork: Option<(VoterId, Fork)>,
    pub(crate) corrupt: VecDeque<RottenPart>,
    /// Corrupt parts that no node could repair at the last attempt.
    pub(crate) unrepaired: VecDeque<RottenPart>,
    /// The live entries that neither this node nor a peer could read at the last attempt.
    pub(crate) lost: Arc<IndexSet>,
    /// The requests in flight, in the order in which they are needed, each with its response once that has arrived.
    pub(crate) window: VecDeque<(TransferRequest, Option<TransferResponse>)>,
    /// The peer to which they were sent.
    pub(crate) source: Option<NodeId>,
}

/// A state at a checkpoint entry. The trait keeps the archiver independent of the state's type.
pub(crate) trait PendingCheckpoint: Send + Sync {
    fn at(&self) -> EntryId;
    fn write(&self, writer: &mut CheckpointWriter) -> Result<(), wal::Error>;
    /// The length and the checksum of the bytes that `write` would write.
    fn digest(&self) -> Result<(u64, u32), wal::Error>;
    /// Computes this state again from the log, and compares the two.
    fn replay(&self, replay: &Replay<'_>) -> Result<Replayed, wal::Error>;
    /// Loads a checkpoint as a restart would, and compares it with this state.
    fn compare(
        &self,
        id: CheckpointId,
        scratch: &Scratch,
        read: ReadCheckpoint<'_>,
    ) -> Result<Encoding, CheckError>;
    /// Compares this state with the checkpoint that it was loaded from.
    fn compare_encoding(&self, stored: CheckpointId) -> Result<Encoding, CheckError>;
    fn is_canonical(&self) -> bool;
    fn live(&self) -> IndexSet;
    fn times(&self) -> Times;
}

impl<S: StateMachine> PendingCheckpoint for Start<S> {
    fn at(&self) -> EntryId {
        self.at
    }

    fn write(&self, writer: &mut CheckpointWriter) -> Result<(), wal::Error> {
        writer.write(&self.head.encode())?;
        Sink::fill(&self.state, &mut |bytes| writer.write(bytes))
    }

    fn digest(&self) -> Result<(u64, u32), wal::Error> {
        Self::digest(self)
    }

    fn replay(&self, replay: &Replay<'_>) -> Result<Replayed, wal::Error> {
        replay.run(self)
    }

    fn compare(
        &self,
        id: CheckpointId,
        scratch: &Scratch,
        read: ReadCheckpoint<'_>,
    ) -> Result<Encoding, CheckError> {
        let loaded = self.load_copy(id, scratch, read).map_err(CheckError::of_load)?;
        let difference = (loaded.head != self.head)
            .then(|| "its header".to_owned())
            .or_else(|| difference(&self.state, &loaded.state));
        difference.map_or_else(|| loaded.compare_with(id), |part| Err(CheckError::Differs(part)))
    }

    fn compare_encoding(&self, stored: CheckpointId) -> Result<Encoding, CheckError> {
        self.compare_with(stored)
    }

    fn is_canonical(&self) -> bool {
        self.state.is_canonical(self.level())
    }

    fn live(&self) -> IndexSet {
        self.state.live()
    }

    fn times(&self) -> Times {
        self.state.times()
    }
}

impl fmt::Debug for dyn PendingCheckpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.at().fmt(f)
    }
}

/// The result of [`History::read_live`].
#[derive(Debug)]
pub struct LiveEntries {
    pub entries: Vec<Entry>,
    /// The indexes of the entries that are damaged, and the first error.
    pub damaged: Option<(Vec<u64>, wal::Error)>,
}

impl History {
    /// Queues the state that the node starts from, and returns its distance from the last checkpoint entry. Startup does
    /// not wait for the comparison of a state in memory with its checkpoint.
    pub(crate) fn queue_start<S: StateMachine>(
        &self,
        mut start: Start<S>,
        origin: Origin,
        archive: &wal::Archive,
    ) -> CheckpointUrgency {
        let mut passed =
            CheckpointUrgency { last: start.at.index.0, ..CheckpointUrgency::default() };
        let compared = match origin {
            Origin::Loaded => None,
            Origin::Rebuilt(compared) => Some(compared),
            // The archiver never writes its first state, but only completes the compaction for that checkpoint. With no
            // live entries, a newer state does as well.
            Origin::Reopened { checkpoint, head, urgency } => {
                let at =
                    checkpoint.map(|id| EntryId { term: Term(id.term), index: Index(id.index) });
                (start.at, start.head, passed) = (at.unwrap_or_default(), head, urgency);
                Some(Ok(Encoding::Same))
            }
        };
        let (source, is_canonical) = (start.source(archive), start.is_canonical());
        self.queue_checkpoint(start);
        let mut queue = self.queue();
        (queue.passed_checkpoint, queue.findings.is_canonical) = (passed.last, is_canonical);
        match source.zip(compared) {
            Some((id, compared)) => queue.findings.on_start(id, is_canonical, &compared),
            None => queue.unchecked_start = queue.states.front().cloned().zip(source),
        }
        passed
    }

    /// The place for a checked copy of a state on disk.
    pub(crate) fn scratch(&self) -> Scratch {
        self.queue().databases.as_ref().map(|it| it.scratch.clone()).unwrap_or_default()
    }

    /// Makes the next start rebuild the database, if there is one.
    pub(crate) fn distrust_database(&self) -> Result<(), wal::Error> {
        let databases = self.queue().databases.clone();
        databases.map_or(Ok(()), |databases| databases.revoke())
    }

    /// Fails if this node's state is known to be wrong. Until the state that it has started from is compared with its
    /// checkpoint, each caller does that itself, and blocks.
    pub(crate) fn check_own_state(&self) -> Result<(), CheckError> {
        let unchecked = self.queue().unchecked_start.clone();
        if let Some((start, id)) = unchecked {
            let (compared, is_canonical) = (start.compare_encoding(id), start.is_canonical());
            let mut queue = self.queue();
            if queue.unchecked_start.take().is_some() {
                queue.findings.on_start(id, is_canonical, &compared);
            }
        }
        self.queue().findings.fault().map_or(Ok(()), |(_, error)| Err(error))
    }

    /// Forgets the last failed check, because a later one has passed. Returns whether there was one.
    pub(crate) fn clear_failure(&self) -> bool {
        let mut queue = self.queue();
        queue.findings.unreproduced = None;
        queue.check.failure.take().is_some()
    }

    /// Compares the checkpoints with the voters'. `last` is the last checkpoint entry, once the node has caught up.
    pub(crate) fn compare_checkpoints(
        &self,
        last: Option<u64>,
        tally: impl Fn(u64, u32) -> Tally,
    ) -> Outvoted {
        let mut queue = self.queue();
        last.into_iter().for_each(|last| queue.findings.on_caught_up(last));
        let (has_news, outvoted) = (queue.findings.compare(tally), queue.findings.outvoted());
        drop(queue);
        if has_news {
            self.change(|_| {});
        }
        outvoted
    }

    /// Requests a checkpoint after this one if it would be canonical, so that each node replays its log.
    pub(crate) fn request_comparison(&self, last: u64) {
        let mut queue = self.queue();
        if queue.findings.is_canonical {
            queue.check.wants_checkpoint_after = Some(last);
        }
    }

    /// Queues a state for checkpointing. It must be newer than all earlier ones.
    pub(crate) fn queue_checkpoint<S: StateMachine>(&self, state: Start<S>) {
        self.queue_state(Arc::new(state), if S::IS_ON_DISK { SNAPSHOTS_MAX } else { STATES_MAX });
    }

    fn queue_state(&self, state: Arc<dyn PendingCheckpoint>, states_max: usize) {
        // Freeing a large state is slow, so it happens outside the lock, which the consensus thread takes too.
        let mut skipped = None;
        self.change(|queue| {
            if queue.states.len() == states_max
                // The first state may be in progress. Of the rest, keep the newest, which drive erasure.
                && let Some(older) = queue.states.remove(1)
            {
                let index = older.at().index;
                tracing::warn!(%index, "skipping a checkpoint because the disk is too slow");
                skipped = Some(older);
            }
            queue.states.push_back(state);
        });
    }

    /// Compacts again, because disk space has become short.
    pub(crate) fn compact_soon(&self) {
        self.change(|queue| queue.compact_at = Some(Micros(0)));
    }

    /// The archiver's current work, for this node's report.
    #[must_use]
    pub fn activity(&self) -> HistoryActivity {
        let queue = self.queue();
        HistoryActivity {
            is_busy: queue.is_compacting || !queue.states.is_empty(),
            copied_bytes: queue.transfer.as_ref().map(|_| queue.copied_bytes),
        }
    }

    /// The outcome of the checkpoint check, for this node's report.
    #[must_use]
    pub fn check_report(&self) -> CheckReport {
        let queue = self.queue();
        let Some((index, error)) = queue.findings.fault() else { return queue.check.clone() };
        // After a lossy start, no further checkpoint could pass, so none is requested.
        let wants = queue.check.wants_checkpoint_after.filter(|_| !queue.findings.is_lossy());
        CheckReport {
            failure: Some(CheckpointFailure::new(index, &error)),
            wants_checkpoint_after: wants,
        }
    }

    /// Whether a voter's checkpoint differs from this node's, which no majority has confirmed since.
    #[must_use]
    pub fn is_disputed(&self) -> bool {
        self.queue().findings.is_disputed()
    }

    /// The checksums of the newest checkpoints and any warning about them, for this node's report.
    #[must_use]
    pub fn comparison_report(&self) -> ComparisonReport {
        self.queue().findings.report()
    }

    /// Starts a state transfer, preferably from `from`, unless one is in progress.
    pub(crate) fn transfer(&self, from: VoterId, committed: impl FnOnce() -> Committed) {
        self.change(|queue| {
            queue.transfer.get_or_insert_with(|| (from, committed()));
        });
    }

    /// Takes the record of a peer whose checkpoint belongs to a forked history.
    pub(crate) fn take_fork(&self) -> Option<(VoterId, Fork)> {
        self.queue().fork.take()
    }

    /// Delivers a peer's response. Stale responses are dropped.
    pub(crate) fn on_response(&self, from: NodeId, response: TransferResponse) {
        self.change(|queue| {
            // A late response of another peer could belong to another history.
            if queue.source != Some(from) {
                return;
            }
            let mut waiting = queue.window.iter_mut().filter(|(_, response)| response.is_none());
            if let Some((_, slot)) = waiting.find(|(it, _)| it.accepts_response(&response)) {
                *slot = Some(response);
            }
        });
    }

    /// Gives up the requests that were in flight to a peer whose connection is lost or replaced. Their responses cannot
    /// arrive any more, so the archiver need not wait for its timeout.
    pub(crate) fn on_link_change(&self, peer: NodeId) {
        if self.queue().source == Some(peer) {
            self.change(|queue| queue.window.clear());
        }
    }

    /// Queues a corrupt part for repair. If the queue is full the part is dropped, and the scrub finds it again.
    pub fn repair(&self, part: RottenPart) {
        self.change(|queue| {
            let has_capacity = queue.corrupt.len() + queue.unrepaired.len() < CORRUPT_PARTS_MAX;
            if has_capacity && !queue.corrupt.contains(&part) && !queue.unrepaired.contains(&part) {
                queue.corrupt.push_back(part);
            }
        });
    }

    /// Reads live entries from the log and the history files, in ascending order. Starts the repair of those that are
    /// damaged or missing.
    ///
    /// # Errors
    /// The disk has failed.
    pub fn read_live(
        &self,
        store: &Store,
        mut indexes: Vec<u64>,
    ) -> Result<LiveEntries, wal::Error> {
        indexes.sort_unstable();
        let repair = |index: u64| self.repair(RottenPart::Entries { first: index, last: index });
        let (entries, damaged) = match store.pick(&indexes) {
            Err(error @ (wal::Error::Rotten { .. } | wal::Error::Faulty { .. })) => {
                let mut readable = Vec::new();
                let is_damaged = |index: &mut u64| {
                    store.pick(&[*index]).map(|entry| readable.extend(entry)).is_err()
                };
                let damaged = Vec::from_iter(indexes.extract_if(.., is_damaged));
                // The node repairs the log's own entries.
                if matches!(error, wal::Error::Rotten { .. }) {
                    damaged.iter().copied().for_each(repair);
                }
                (readable, Some((damaged, error)))
            }
            entries => (entries?, None),
        };
        // These entries were live, so they are lost unless they have just died.
        indexes.retain(|index| entries.binary_search_by_key(index, |entry| entry.index).is_err());
        indexes.into_iter().for_each(repair);
        Ok(LiveEntries { entries, damaged })
    }

    /// The live entries that neither this node nor a peer could read at the last attempt.
    #[must_use]
    pub fn lost(&self) -> Arc<IndexSet> {
        Arc::clone(&self.queue().lost)
    }

    /// Whether a state transfer is in progress.
    #[must_use]
    pub fn is_transferring(&self) -> bool {
        self.queue().transfer.is_some()
    }

    /// Returns the size of the newest checkpoint.
    #[must_use]
    pub fn checkpoint_bytes(&self) -> u64 {
        self.queue().checkpoint_bytes
    }

    /// The size of a checkpoint for the disk reserve. A database counts twice, for the copy that its check builds. While
    /// that runs, the space is being used as intended, so commands must not be refused for it.
    #[must_use]
    pub fn reserved_checkpoint_bytes(&self) -> u64 {
        let queue = self.queue();
        match (&queue.databases, queue.awaited_bytes) {
            (None, _) => queue.checkpoint_bytes,
            (Some(_), Some(0)) => 0,
            (Some(_), _) => queue.checkpoint_bytes.saturating_mul(2),
        }
    }

    /// Estimates the free space that the next checkpoint needs.
    pub(crate) fn next_checkpoint_bytes(&self) -> u64 {
        let queue = self.queue();
        queue.awaited_bytes.unwrap_or(queue.checkpoint_bytes)
    }

    /// Stops the archiver after its current step.
    pub fn stop(&self) {
        self.change(|queue| queue.is_stopping = true);
    }

    /// Returns whether the queue has changed since the last call, so that a waiting archiver must take a step.
    #[must_use]
    pub fn take_change(&self) -> bool {
        std::mem::take(&mut self.queue().has_changed)
    }

    /// Blocks until the queue has changed, for at most `span`.
    #[cfg(feature = "tokio")]
    pub(crate) fn wait_for_change(&self, span: std::time::Duration) {
        let waited = self.0.1.wait_timeout_while(self.queue(), span, |queue| !queue.has_changed);
        waited.unwrap_or_else(PoisonError::into_inner).0.has_changed = false;
    }

    pub(crate) fn queue(&self) -> MutexGuard<'_, JobQueue> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change(&self, change: impl FnOnce(&mut JobQueue)) {
        let mut queue = self.queue();
        change(&mut queue);
        queue.has_changed = true;
        self.0.1.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testkit::Weights;

    #[test]
    fn requests_end_with_the_connection_to_their_peer() {
        let history = History::default();
        history.queue().source = Some(NodeId(2));
        history.queue().window.push_back((TransferRequest::Checkpoint, None));
        for (peer, waiting) in [(3, 1), (2, 0)] {
            history.on_link_change(NodeId(peer));
            assert_eq!(history.queue().window.len(), waiting);
        }
    }

    #[test]
    fn the_reserve_has_room_for_the_check_of_a_database_until_that_begins() {
        let (history, dir) = (History::default(), tempfile::tempdir().unwrap());
        let io = Arc::new(wal::RealIo::new(dir.path()).unwrap());
        history.queue().checkpoint_bytes = 10;
        assert_eq!(history.reserved_checkpoint_bytes(), 10);
        history.queue().databases =
            Some(Databases::new(io, Arc::new(dir.path().to_owned()), 1, 1).unwrap().into());
        assert_eq!(history.reserved_checkpoint_bytes(), 20);
        history.queue().awaited_bytes = Some(0);
        assert_eq!(history.reserved_checkpoint_bytes(), 0);
    }

    /// The first state may be in progress, and erasure needs the newest two.
    #[test]
    fn full_queue_keeps_the_first_and_the_newest_states() {
        for (states_max, expected) in [(STATES_MAX, &[1, 7, 8, 9][..]), (SNAPSHOTS_MAX, &[1, 9])] {
            let history = History::default();
            for index in 1..=9 {
                let mut state = Start::new(Weights);
                state.at.index = Index(index);
                history.queue_state(Arc::new(state), states_max);
            }
            let waiting: Vec<u64> =
                history.queue().states.iter().map(|state| state.at().index.0).collect();
            assert_eq!(waiting, expected);
        }
    }
}
