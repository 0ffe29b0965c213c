//! The fold (the state machine's apply loop): applies committed entries in order, responds to proposers and
//! notifies subscribers.
//!
//! Small batches are applied inline by the task that reports the commit, unless another thread is already applying.
//! Waking a thread would cost more and add latency for a single client. Everything else runs on the fold thread.
//!
//! Invariants:
//! - only the holder of the [`ApplyLock`] writes the state; all others read it under a short read lock;
//! - entries are applied only after they are committed, exactly once and in index order, starting after the initial
//!   checkpoint;
//! - a response or event is sent only after the state reflects it;
//! - a thread that needs both locks takes the state before the progress.

mod body_reader;
pub mod digests;
pub mod event_buffer;
mod fan_out;
mod marker_buffer;
mod panics;
mod subscribers;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard,
    },
    time::{Duration, Instant},
};

use chat::AffectedAccounts;
use election::{EntryId, Index, Term};
use replication::{CheckpointHeader, ENTRY_OVERHEAD_BYTES, ProposeError, STAMP_BYTES, split_stamp};
use tokio::sync::{Notify, oneshot, watch};
use wal::{Entry, EntryKind, Reader};

pub use self::{
    body_reader::BodyError,
    event_buffer::{BufferedEvent, Lagged},
    panics::inject_fault_for_test,
};
pub(crate) use self::{
    body_reader::{BodyReader, BodySelection, bodies_at},
    fan_out::MissedDigests,
    subscribers::Subscriber,
};
use self::{
    digests::{Change, Digests, Topic},
    event_buffer::EventBuffer,
    subscribers::{Audience, Backlog, Subscribers},
};
use crate::{
    clock::Clock,
    history::{History, Start, StateError, level_of},
    metrics::FoldMetrics,
    peers::HASH_SAMPLES_MAX,
};

/// Number of applied entries whose outcome and hash are kept. Outcomes serve proposals whose index is learned late.
/// Hashes serve divergence checks.
const RECENT_OUTCOMES_MAX: usize = 16_384;
/// Maximum bytes read from the log per batch.
const READ_BYTES_MAX: usize = 1 << 20;
/// Largest batch that is applied inline rather than on the fold thread.
const INLINE_ENTRIES_MAX: u64 = 256;
/// Entries applied under one write lock, so that readers never wait long.
const APPLY_ENTRIES_MAX: usize = 256;
/// The most subscribers that one entry wakes at once. More are woken in slices.
pub const WAKEUPS_AT_ONCE_MAX: usize = 512;
/// Minimum weight of an entry toward the next checkpoint. A restart replays everything after the newest checkpoint,
/// and small entries take as long as large ones.
const ENTRY_BYTES_MIN: usize = 256;
/// Divisor for the weight of file chunks. Without it, two large uploads would force a state transfer on any node
/// that was down for ten seconds.
const CHUNK_WEIGHT_DIVISOR: usize = 4;
/// Interval at which the idle thread checks for a stop request.
const STOP_CHECK: Duration = Duration::from_millis(200);

/// Interval at which the thread checks whether a corrupt entry was repaired.
const REPAIR_CHECK: Duration = Duration::from_millis(20);
/// Number of entries between state hash comparisons.
const HASH_SAMPLE_INTERVAL: u64 = 1_024;
/// The response channel of a proposal. Dropping it means that the outcome is unknown.
pub(crate) type Responder = oneshot::Sender<Result<Submitted, SubmitFailure>>;

/// The reason why a proposal has no outcome.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum SubmitFailure {
    /// The command is provably not in the log.
    NotAccepted(ProposeError),
    /// The command may be in the log.
    Unknown,
}

/// The result of applying a proposal.
#[derive(Clone, Debug)]
pub struct Submitted {
    /// The command's log index.
    pub(crate) index: u64,
    /// The state machine's outcome.
    pub outcome: chat::Outcome,
}

/// The shared handle to the fold.
#[derive(Debug)]
pub struct Fold {
    state: RwLock<chat::State>,
    progress: Mutex<Progress>,
    committed: Condvar,
    /// The newest applied index.
    applied: watch::Sender<u64>,
    /// Signals that an event was deferred.
    deferred: Notify,
    /// Signals that subscribers were added to the backlog.
    postponed: Notify,
    clock: Arc<Clock>,
    metrics: FoldMetrics,
}

/// The apply lock: only its holder may apply entries.
pub type ApplyLock = Arc<Mutex<ApplyContext>>;

/// Resources that only the holder of the apply lock uses.
#[derive(Debug)]
pub struct ApplyContext {
    /// Read access to the log.
    pub reader: Reader,
    /// Receives checkpoints.
    pub history: History,
    /// The configurations and the lineage up to the last applied entry.
    pub head: CheckpointHeader,
}

/// Inputs for scheduling the next checkpoint.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct CheckpointUrgency {
    /// The last checkpoint entry that was applied.
    pub(crate) last: u64,
    /// Bytes of the log since that checkpoint; a small entry counts as [`ENTRY_BYTES_MIN`].
    pub(crate) log_bytes: u64,
    /// Deadline for the next checkpoint, in client time, if deleted messages are waiting to be erased.
    pub(crate) due_us: Option<u64>,
}

#[derive(Debug, Default)]
struct Progress {
    commit: u64,
    applied: u64,
    stop: bool,
    /// The newest applied entries; the last of them is `applied`.
    recent: VecDeque<RecentEntry>,
    events: EventBuffer,
    digests: Digests,
    subscribers: Subscribers,
    backlog: Backlog,
    responders: BTreeMap<u64, Responder>,
    /// The running hash of the state at `applied`.
    hash: u64,
    /// The most recent indexes at which nodes compare state, ascending, with their hashes.
    hash_samples: VecDeque<(u64, u64)>,
    urgency: CheckpointUrgency,
}

/// The outcome and hash of a recently applied entry.
#[derive(Clone, Copy, Debug)]
struct RecentEntry {
    /// `None` if the entry is not a command.
    outcome: Option<chat::Outcome>,
    /// The running state hash after the entry.
    hash: u64,
}

/// An applied entry that is not yet published.
struct Applied {
    outcome: Option<chat::Outcome>,
    hash: u64,
    affected: AffectedAccounts,
    event: Option<chat::Event>,
    /// The change that stands in for the event, if coalescing subscribers get it in a digest.
    deferred: Option<(Topic, Change)>,
}

impl Fold {
    /// Creates a fold that resumes from a checkpoint.
    pub fn new(start: &Start, clock: Arc<Clock>, metrics: FoldMetrics) -> Self {
        let state = start.state.clone();
        let index = state.applied();
        let (applied, _) = watch::channel(index);
        clock.on_applied(&state);
        let progress = Progress {
            commit: index,
            applied: index,
            hash: state.hash(),
            events: EventBuffer::after_missing(index),
            digests: Digests::after(&state),
            urgency: CheckpointUrgency {
                last: index,
                log_bytes: 0,
                due_us: state.checkpoint_due_us(),
            },
            ..Progress::default()
        };
        Self {
            state: RwLock::new(state),
            progress: Mutex::new(progress),
            committed: Condvar::new(),
            applied,
            deferred: Notify::new(),
            postponed: Notify::new(),
            clock,
            metrics,
        }
    }

    /// Marks everything up to `index` as committed and readable. Each of `responders` receives its entry's outcome
    /// once that is applied, or is dropped if the outcome is no longer kept.
    ///
    /// # Errors
    /// See [`Fold::run`].
    pub(crate) fn commit(
        &self,
        index: u64,
        responders: impl IntoIterator<Item = (u64, Responder)>,
        apply_lock: &ApplyLock,
    ) -> Result<(), StateError> {
        let mut progress = self.progress();
        for (index, responder) in responders {
            if index > progress.applied {
                progress.responders.insert(index, responder);
            } else if let Some(outcome) = progress.recent(index).and_then(|past| past.outcome) {
                deliver(responder, Ok(Submitted { index, outcome }));
            }
        }
        if index <= progress.commit {
            return Ok(());
        }
        progress.commit = index;
        let is_small = index - progress.applied <= INLINE_ENTRIES_MAX;
        drop(progress);
        if is_small && let Ok(mut source) = apply_lock.try_lock() {
            // The caller is the consensus thread, which must not wait for a reader.
            self.advance(&mut source, || self.state.try_write().ok())?;
        }
        if self.applied() < index {
            self.committed.notify_one();
        }
        Ok(())
    }

    /// Returns a watch on the applied index.
    pub(crate) fn applied_watch(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// The newest applied index.
    pub(crate) fn applied(&self) -> u64 {
        self.progress().applied
    }

    /// Returns the applied index and its state hash, without waiting for the state lock.
    pub(crate) fn applied_and_hash(&self) -> (u64, u64) {
        let progress = self.progress();
        (progress.applied, progress.hash)
    }

    /// Returns the state hash after entry `index`, or `None` if it is not yet applied or no longer kept.
    pub(crate) fn hash_at(&self, index: u64) -> Option<u64> {
        self.progress().recent(index).map(|past| past.hash)
    }

    /// Returns the most recent comparison indexes, ascending, with their state hashes.
    pub(crate) fn hash_samples(&self) -> Vec<(u64, u64)> {
        self.progress().hash_samples.iter().copied().collect()
    }

    /// Returns the newest comparison index and its hash, or `(0, 0)` if there is none.
    pub(crate) fn newest_hash_sample(&self) -> (u64, u64) {
        self.progress().hash_samples.back().copied().unwrap_or_default()
    }

    /// Returns the inputs for scheduling the next checkpoint.
    pub(crate) fn urgency(&self) -> CheckpointUrgency {
        self.progress().urgency
    }

    /// Locks the state for reading.
    pub(crate) fn state(&self) -> RwLockReadGuard<'_, chat::State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stops [`Fold::run`].
    pub fn stop(&self) {
        self.progress().stop = true;
        self.committed.notify_one();
    }

    /// Runs the fold thread until it is stopped.
    ///
    /// # Errors
    /// The log cannot be read, or contains a command that this version does not support.
    pub fn run(&self, apply_lock: &ApplyLock) -> Result<(), StateError> {
        while self.wait_for_work() {
            let lock_state = || Some(self.state.write().unwrap_or_else(PoisonError::into_inner));
            let is_readable = self.advance(
                &mut apply_lock.lock().unwrap_or_else(PoisonError::into_inner),
                lock_state,
            )?;
            if !is_readable {
                self.wait_for_repair();
            }
        }
        Ok(())
    }

    /// Applies the next batch. Returns false if it is unreadable; the driver detects and repairs such entries.
    fn advance<'a>(
        &'a self,
        source: &mut ApplyContext,
        lock_state: impl Fn() -> Option<RwLockWriteGuard<'a, chat::State>>,
    ) -> Result<bool, StateError> {
        let (applied, commit) = {
            let progress = self.progress();
            (progress.applied, progress.commit)
        };
        if applied == commit {
            return Ok(true);
        }
        let entries = match source.reader.read(applied + 1, commit, READ_BYTES_MAX) {
            Err(wal::Error::Faulty { .. }) => return Ok(false),
            read => read?,
        };
        assert!(!entries.is_empty(), "a committed entry is in the log");
        for chunk in entries.chunks(APPLY_ENTRIES_MAX) {
            let Some(state) = lock_state() else { break };
            self.apply(state, chunk, source)?;
        }
        Ok(true)
    }

    /// Blocks until there are committed entries to apply. Returns false when stopped.
    fn wait_for_work(&self) -> bool {
        let mut progress = self.progress();
        loop {
            if progress.stop {
                return false;
            }
            if progress.commit > progress.applied {
                return true;
            }
            (progress, _) = self
                .committed
                .wait_timeout(progress, STOP_CHECK)
                .unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Waits briefly for a corrupt entry to be repaired.
    fn wait_for_repair(&self) {
        let progress = self.progress();
        if !progress.stop {
            drop(self.committed.wait_timeout(progress, REPAIR_CHECK));
        }
    }

    fn apply(
        &self,
        mut state: RwLockWriteGuard<'_, chat::State>,
        entries: &[Entry],
        source: &mut ApplyContext,
    ) -> Result<(), StateError> {
        let mut done = Vec::with_capacity(entries.len());
        let mut urgency = self.urgency();

        let started = Instant::now();
        for entry in entries {
            let command = decode(entry)?;
            urgency.log_bytes += weight(entry, command.as_ref()) as u64;
            let applied = try_apply(&mut state, entry, command.as_ref());
            done.push(applied.unwrap_or_else(|error| panics::exit(&error)));
            match entry.kind {
                EntryKind::Command => {}
                EntryKind::NoOp | EntryKind::Config => source.head.record(entry),
                EntryKind::Checkpoint => {
                    urgency =
                        CheckpointUrgency { last: entry.index, ..CheckpointUrgency::default() };
                    // The clone is cheap: it shares all unchanged data with the live state.
                    let (state, head) = (state.clone(), source.head.clone());
                    let at = EntryId { index: Index(entry.index), term: Term(entry.term) };
                    source.history.queue_checkpoint(Start { at, state, head });
                }
            }
        }
        urgency.due_us = state.checkpoint_due_us();
        self.clock.on_applied(&state);
        self.metrics.record_batch(entries.len(), started.elapsed());
        drop(state);
        self.publish(entries, done, urgency);
        Ok(())
    }

    fn publish(&self, entries: &[Entry], done: Vec<Applied>, urgency: CheckpointUrgency) {
        let mut responders = Vec::with_capacity(done.len());
        let mut wakeups = Vec::new();
        let state = self.state();
        let mut progress = self.progress();
        progress.urgency = urgency;
        for (entry, Applied { outcome, hash, affected, event, deferred }) in
            entries.iter().zip(done)
        {
            let index = progress.applied + 1;
            progress.applied = index;
            if let Some(responder) = progress.responders.remove(&index)
                && let Some(outcome) = outcome
            {
                responders.push((responder, Submitted { index, outcome }));
            }
            if progress.recent.len() == RECENT_OUTCOMES_MAX {
                progress.recent.pop_front();
            }
            progress.recent.push_back(RecentEntry { outcome, hash });
            progress.hash = hash;
            if index.is_multiple_of(HASH_SAMPLE_INTERVAL) {
                progress.hash_samples.push_back((index, hash));
                if progress.hash_samples.len() > HASH_SAMPLES_MAX {
                    progress.hash_samples.pop_front();
                }
            }
            let only_for = match affected {
                AffectedAccounts::Nobody => continue,
                AffectedAccounts::Only(two) => Some(two),
                AffectedAccounts::Everyone => None,
            };
            let deferred_except = deferred.as_ref().map(|(_, change)| change.account);
            let audience = Audience { only_for, deferred_except };
            let others = wakeups.len();
            progress.subscribers.notify(&state, index, event.as_ref(), audience, &mut wakeups);
            if wakeups.len() - others > WAKEUPS_AT_ONCE_MAX {
                progress.backlog.extend(wakeups.drain(others..));
                self.postponed.notify_one();
            }
            if let Some(event) = event {
                progress.events.push(event, audience, &entry.payload[STAMP_BYTES..]);
            }
            if let Some((topic, change)) = deferred {
                progress.digests.push(index, topic, change);
                self.deferred.notify_one();
            }
        }
        let applied = progress.applied;
        // Release the locks first, because the subscribers woken below take them.
        drop((progress, state));
        for (responder, submitted) in responders {
            deliver(responder, Ok(submitted));
        }
        for wakeup in wakeups {
            wakeup.wake();
        }
        self.applied.send_replace(applied);
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Progress {
    fn recent(&self, index: u64) -> Option<RecentEntry> {
        let back = usize::try_from(self.applied.checked_sub(index)?).ok()?;
        let position = self.recent.len().checked_sub(back + 1)?;
        self.recent.get(position).copied()
    }
}

/// Sends a value, ignoring a receiver that was dropped.
pub(crate) fn deliver<T>(sender: oneshot::Sender<T>, value: T) {
    drop(sender.send(value));
}

/// Applies entries to a standalone state, without responses or events.
pub fn fold_into(state: &mut chat::State, entries: &[Entry]) -> Result<(), StateError> {
    entries.iter().try_for_each(|entry| fold_one(state, entry).map(drop))
}

/// Applies one entry to a standalone state, and returns its outcome if it is a command.
pub fn fold_one(
    state: &mut chat::State,
    entry: &Entry,
) -> Result<Option<chat::Outcome>, StateError> {
    Ok(try_apply(state, entry, decode(entry)?.as_ref())?.outcome)
}

/// Decodes an entry's timestamp and command. Returns `None` for other kinds of entry.
fn decode(entry: &Entry) -> Result<Option<(u64, chat::Command)>, StateError> {
    match entry.kind {
        EntryKind::NoOp | EntryKind::Config | EntryKind::Checkpoint => Ok(None),
        EntryKind::Command => command_of(entry).map(Some),
    }
}

/// Decodes the timestamp and command of a command entry.
///
/// # Errors
/// The payload is not a command that this version supports.
pub fn command_of(entry: &Entry) -> Result<(u64, chat::Command), StateError> {
    let unreadable = |reason: String| StateError::UnreadableCommand { index: entry.index, reason };
    let (stamp_us, body) =
        split_stamp(&entry.payload).ok_or_else(|| unreadable("no timestamp".to_owned()))?;
    let command = chat::Command::decode(&body).map_err(|error| unreadable(error.to_string()))?;
    Ok((stamp_us, command))
}

/// Returns an entry's weight toward the next checkpoint.
fn weight(entry: &Entry, command: Option<&(u64, chat::Command)>) -> usize {
    let bytes = entry.payload.len() + ENTRY_OVERHEAD_BYTES;
    let is_chunk = command.is_some_and(|(_, it)| matches!(it.body(), chat::Body::FileChunk(_)));
    (if is_chunk { bytes / CHUNK_WEIGHT_DIVISOR } else { bytes }).max(ENTRY_BYTES_MIN)
}

fn try_apply(
    state: &mut chat::State,
    entry: &Entry,
    command: Option<&(u64, chat::Command)>,
) -> Result<Applied, StateError> {
    panics::catch(entry, command.map(|(_, it)| it), || apply_one(state, entry, command))
}

fn apply_one(
    state: &mut chat::State,
    entry: &Entry,
    command: Option<&(u64, chat::Command)>,
) -> Applied {
    let index = entry.index;
    let Some((stamp_us, command)) = command else {
        if entry.kind == EntryKind::Checkpoint {
            state.pass_checkpoint(index);
        } else if entry.kind == EntryKind::Config {
            state.pass_level(index, level_of(entry));
        } else {
            state.skip(index);
        }
        let hash = state.hash();
        return Applied {
            outcome: None,
            hash,
            affected: AffectedAccounts::Nobody,
            event: None,
            deferred: None,
        };
    };
    let chat::Applied { outcome, event } = state.apply(index, *stamp_us, command);
    let affected = state.affected_by(command, event.as_ref());
    let deferred = event.and_then(|event| digests::deferred(state, command, &event));
    Applied { outcome: Some(outcome), hash: state.hash(), affected, event, deferred }
}

#[cfg(test)]
mod tests {
    use chat::{
        AccountId, Body, Bytes, ChunkPosition, Command, FileChunk, FileId, RequestId, SessionId,
    };

    use super::*;

    #[test]
    fn file_chunk_counts_a_quarter_toward_the_next_checkpoint() {
        let (account, session, file) = (AccountId(1), SessionId(1), FileId(1));
        let bytes = Bytes(vec![7; chat::limits::CHUNK_BYTES_MAX]);
        let chunk = FileChunk { account, session, file, position: ChunkPosition::At(0), bytes };
        let command = Command::new(RequestId::new(1, 1), Body::FileChunk(chunk));
        let entry = Entry::new(1, 1, EntryKind::Command, command.encode().into());
        let whole = weight(&entry, None);
        assert!(whole > chat::limits::CHUNK_BYTES_MAX);
        assert_eq!(weight(&entry, Some(&(0, command))), whole / 4);
        let small = Entry::new(1, 1, EntryKind::NoOp, bytes::Bytes::new());
        assert_eq!(weight(&small, None), ENTRY_BYTES_MIN);
    }
}
