//! Applies committed entries to the state machine in order, and responds to their proposers.
//!
//! A small batch is applied by the caller of [`Applier::commit`], unless another thread is already applying. Waking a
//! thread would cost more and add latency for a single client. Everything else is left to [`Applier::step`].
//!
//! Invariants:
//! - only the holder of the apply lock writes the state; all others read it under a short read lock;
//! - entries are applied only after they are committed, exactly once and in index order, starting after the initial
//!   checkpoint;
//! - the observer sees an entry after the state reflects it, and before its index or outcome is published;
//! - a thread that needs both locks takes the state before the progress.

mod entry;
mod observer;
#[cfg(feature = "tokio")]
mod thread;

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    ops::Deref,
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard,
    },
    time::Duration,
};

use election::{EntryId, Index, Term};
use replication::{CheckpointHeader, ProposeError};
use tokio::sync::{oneshot, watch};
use wal::{Entry, EntryKind, Reader};

pub use self::{
    entry::{AppliedEntry, apply_entry},
    observer::{Batch, Observer},
};
use crate::{
    StateMachine, clock::Clock, error::StateError, history::History, peers::HASH_SAMPLES_MAX,
    setup::Tuning, start::Start,
};

/// Number of applied entries whose outcome and hash are kept. Outcomes serve proposals whose index is learned late.
/// Hashes serve divergence checks.
const RECENT_OUTCOMES_MAX: usize = 16_384;
/// Maximum bytes read from the log per batch.
const READ_BYTES_MAX: usize = 1 << 20;
/// Entries applied under one write lock, so that readers never wait long.
const APPLY_ENTRIES_MAX: usize = 256;
/// Number of entries between state hash comparisons.
const HASH_SAMPLE_INTERVAL: u64 = 1_024;

/// The response channel of a proposal. Dropping it means that the outcome is unknown.
pub type Responder<O> = oneshot::Sender<Result<Submitted<O>, ProposeFailure>>;

/// The reason why a proposal has no outcome.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum ProposeFailure {
    /// The command is not in the log and never will be, so it is safe to propose it again.
    #[error("the command was not accepted ({0:?})")]
    NotAccepted(ProposeError),
    /// The command may have been applied, or may still be.
    #[error("the outcome of the command is unknown")]
    Unknown,
}

/// A proposal that is committed, and applied on this node.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Submitted<O> {
    /// The command's log index.
    pub index: u64,
    /// The state machine's outcome.
    pub outcome: O,
}

/// Read access to the state. No entry is applied while a guard exists, so drop it soon.
#[derive(Debug)]
pub struct StateGuard<'a, S>(RwLockReadGuard<'a, Current<S>>);

impl<S> StateGuard<'_, S> {
    /// The index of the last entry that the state includes.
    #[must_use]
    pub fn index(&self) -> u64 {
        self.0.index
    }
}

impl<S> Deref for StateGuard<'_, S> {
    type Target = S;

    fn deref(&self) -> &S {
        &self.0.state
    }
}

#[derive(Debug)]
struct Current<S> {
    index: u64,
    state: S,
}

/// The state machine, and the proposals that wait for it.
pub struct Applier<S: StateMachine> {
    state: RwLock<Current<S>>,
    progress: Mutex<Progress<S::Outcome>>,
    /// The apply lock. It holds the configurations and the lineage up to the last applied entry.
    head: Mutex<CheckpointHeader>,
    /// Signalled when entries are left to [`Applier::step`].
    committed: Condvar,
    applied: watch::Sender<u64>,
    inline_entries_max: u64,
    reader: Reader,
    history: History,
    clock: Arc<Clock>,
    observer: Arc<dyn Observer<S>>,
}

/// Inputs for scheduling the next checkpoint.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct CheckpointUrgency {
    /// The last checkpoint entry that was applied.
    pub(crate) last: u64,
    /// The weight of the entries since that checkpoint.
    pub(crate) log_bytes: u64,
    /// The state machine's deadline for the next checkpoint.
    pub(crate) due_us: Option<u64>,
}

struct Progress<O> {
    commit: u64,
    applied: u64,
    is_stopped: bool,
    /// The outcomes and hashes of the newest applied entries; the last of them is `applied`.
    recent: VecDeque<(Option<O>, u64)>,
    responders: BTreeMap<u64, Responder<O>>,
    /// The hash of the state at `applied`.
    hash: u64,
    /// The most recent indexes at which nodes compare state, ascending, with their hashes.
    hash_samples: VecDeque<(u64, u64)>,
    urgency: CheckpointUrgency,
}

impl<S: StateMachine> Applier<S> {
    /// Resumes from a checkpoint.
    pub fn new(
        start: &Start<S>,
        reader: Reader,
        history: History,
        clock: Arc<Clock>,
        observer: Arc<dyn Observer<S>>,
        tuning: &Tuning,
    ) -> Self {
        let (state, index, times) = (start.state.clone(), start.at.index.0, start.state.times());
        clock.on_applied(times.log_time_us);
        let progress = Progress {
            commit: index,
            applied: index,
            is_stopped: false,
            recent: VecDeque::new(),
            responders: BTreeMap::new(),
            hash: state.hash().unwrap_or(0),
            hash_samples: VecDeque::new(),
            urgency: CheckpointUrgency {
                last: index,
                log_bytes: 0,
                due_us: times.checkpoint_due_us,
            },
        };
        Self {
            state: RwLock::new(Current { index, state }),
            progress: Mutex::new(progress),
            head: Mutex::new(start.head.clone()),
            committed: Condvar::new(),
            applied: watch::Sender::new(index),
            inline_entries_max: tuning.inline_entries_max,
            reader,
            history,
            clock,
            observer,
        }
    }

    /// Marks everything up to `index` as committed and readable. Each of `responders` receives its entry's outcome
    /// once that is applied, or is dropped if the outcome is no longer kept or the applier has stopped.
    ///
    /// # Errors
    /// See [`Applier::step`].
    pub fn commit(
        &self,
        index: u64,
        responders: impl IntoIterator<Item = (u64, Responder<S::Outcome>)>,
    ) -> Result<(), StateError> {
        let mut progress = self.progress();
        for (index, responder) in responders {
            if index > progress.applied {
                if !progress.is_stopped {
                    progress.responders.insert(index, responder);
                }
            } else if let Some(outcome) = progress.recent(index).and_then(|past| past.0.clone()) {
                deliver(responder, Ok(Submitted { index, outcome }));
            }
        }
        if index <= progress.commit {
            return Ok(());
        }
        progress.commit = index;
        let is_small = index - progress.applied <= self.inline_entries_max;
        drop(progress);
        if is_small && let Ok(mut head) = self.head.try_lock() {
            // The caller is the consensus thread, which must not wait for a reader.
            self.advance(&mut head, || self.state.try_write().ok())?;
        }
        if self.applied() < index {
            self.committed.notify_one();
        }
        Ok(())
    }

    /// Whether committed entries wait for [`Applier::step`].
    pub fn has_work(&self) -> bool {
        let progress = self.progress();
        progress.commit > progress.applied
    }

    /// Applies the next batch. Returns false if it is unreadable; the node detects and repairs such entries.
    ///
    /// # Errors
    /// The log cannot be read, or contains a command that this version does not support.
    pub fn step(&self) -> Result<bool, StateError> {
        let mut head = self.head.lock().unwrap_or_else(PoisonError::into_inner);
        self.advance(&mut head, || Some(self.state.write().unwrap_or_else(PoisonError::into_inner)))
    }

    /// Ends the apply thread. The proposals that still wait have an unknown outcome.
    pub fn stop(&self) {
        let mut progress = self.progress();
        progress.is_stopped = true;
        progress.responders.clear();
        self.committed.notify_one();
    }

    /// Returns a watch on the applied index.
    pub fn applied_watch(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// The newest applied index.
    pub fn applied(&self) -> u64 {
        self.progress().applied
    }

    /// Returns the applied index and its state hash, without waiting for the state lock.
    pub fn applied_and_hash(&self) -> (u64, u64) {
        let progress = self.progress();
        (progress.applied, progress.hash)
    }

    /// Returns the state hash after entry `index`, or `None` if it is not yet applied or no longer kept.
    pub fn hash_at(&self, index: u64) -> Option<u64> {
        self.progress().recent(index).map(|(_, hash)| *hash)
    }

    /// Returns the most recent comparison indexes, ascending, with their state hashes.
    pub(crate) fn hash_samples(&self) -> Vec<(u64, u64)> {
        self.progress().hash_samples.iter().copied().collect()
    }

    /// Returns the newest comparison index and its hash, or `(0, 0)` if there is none.
    pub(crate) fn newest_hash_sample(&self) -> (u64, u64) {
        self.progress().hash_samples.back().copied().unwrap_or_default()
    }

    pub(crate) fn urgency(&self) -> CheckpointUrgency {
        self.progress().urgency
    }

    /// Locks the state for reading.
    pub fn state(&self) -> StateGuard<'_, S> {
        StateGuard(self.state.read().unwrap_or_else(PoisonError::into_inner))
    }

    fn advance<'a>(
        &'a self,
        head: &mut CheckpointHeader,
        lock_state: impl Fn() -> Option<RwLockWriteGuard<'a, Current<S>>>,
    ) -> Result<bool, StateError> {
        let (applied, commit) = {
            let progress = self.progress();
            (progress.applied, progress.commit)
        };
        if applied == commit {
            return Ok(true);
        }
        let entries = match self.reader.read(applied + 1, commit, READ_BYTES_MAX) {
            Err(wal::Error::Faulty { .. }) => return Ok(false),
            read => read?,
        };
        assert!(!entries.is_empty(), "a committed entry is in the log");
        for chunk in entries.chunks(APPLY_ENTRIES_MAX) {
            let Some(current) = lock_state() else { break };
            self.apply(current, chunk, head)?;
        }
        Ok(true)
    }

    fn apply(
        &self,
        mut current: RwLockWriteGuard<'_, Current<S>>,
        entries: &[Entry],
        head: &mut CheckpointHeader,
    ) -> Result<(), StateError> {
        let mut results = Vec::with_capacity(entries.len());
        let mut urgency = self.urgency();
        let started = self.clock.monotonic();
        for entry in entries {
            let result = match apply_entry(&mut current.state, entry) {
                // The write lock is still held, so no reader sees the half-changed state.
                Err(error @ StateError::Panicked { .. }) => self.observer.panicked(&error),
                result => result?,
            };
            current.index = entry.index;
            urgency.log_bytes += result.weight as u64;
            results.push(result);
            match entry.kind {
                EntryKind::Command => {}
                EntryKind::NoOp | EntryKind::Config => head.record(entry),
                EntryKind::Checkpoint => {
                    urgency =
                        CheckpointUrgency { last: entry.index, ..CheckpointUrgency::default() };
                    let at = EntryId { index: Index(entry.index), term: Term(entry.term) };
                    self.history.queue_checkpoint(Start {
                        at,
                        state: current.state.clone(),
                        head: head.clone(),
                    });
                }
            }
        }
        let times = current.state.times();
        urgency.due_us = times.checkpoint_due_us;
        self.clock.on_applied(times.log_time_us);
        let took = Duration::from_micros(self.clock.monotonic().since(started).0);
        drop(current);
        self.observer.applied(Batch { state: &self.state(), entries, results: &mut results, took });
        self.publish(results, urgency);
        Ok(())
    }

    fn publish(&self, results: Vec<AppliedEntry<S>>, urgency: CheckpointUrgency) {
        let mut responses = Vec::with_capacity(results.len());
        let mut progress = self.progress();
        progress.urgency = urgency;
        for AppliedEntry { outcome, hash, .. } in results {
            let index = progress.applied + 1;
            (progress.applied, progress.hash) = (index, hash.unwrap_or(0));
            if let Some(responder) = progress.responders.remove(&index)
                && let Some(outcome) = outcome.clone()
            {
                responses.push((responder, Submitted { index, outcome }));
            }
            if progress.recent.len() == RECENT_OUTCOMES_MAX {
                progress.recent.pop_front();
            }
            progress.recent.push_back((outcome, hash.unwrap_or(0)));
            if let Some(hash) = hash.filter(|_| index.is_multiple_of(HASH_SAMPLE_INTERVAL)) {
                progress.hash_samples.push_back((index, hash));
                if progress.hash_samples.len() > HASH_SAMPLES_MAX {
                    progress.hash_samples.pop_front();
                }
            }
        }
        let applied = progress.applied;
        drop(progress);
        for (responder, submitted) in responses {
            deliver(responder, Ok(submitted));
        }
        self.observer.responded();
        self.applied.send_replace(applied);
    }

    fn progress(&self) -> MutexGuard<'_, Progress<S::Outcome>> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<S: StateMachine> fmt::Debug for Applier<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Applier").field("applied", &*self.applied.borrow()).finish_non_exhaustive()
    }
}

impl<O> Progress<O> {
    fn recent(&self, index: u64) -> Option<&(Option<O>, u64)> {
        let back = usize::try_from(self.applied.checked_sub(index)?).ok()?;
        self.recent.get(self.recent.len().checked_sub(back + 1)?)
    }
}

/// Sends a value, ignoring a receiver that was dropped.
pub(crate) fn deliver<T>(sender: oneshot::Sender<T>, value: T) {
    drop(sender.send(value));
}
