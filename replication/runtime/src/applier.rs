//! Applies committed entries to the state machine in order, and responds to their proposers.
//!
//! A small batch is applied by the caller of [`Applier::commit`], unless another thread is already applying. Waking a
//! thread would cost more and add latency for a single client. Everything else is left to [`Applier::step`]. That caller
//! also sends the heartbeats, so it applies only single commands that the state machine calls quick, and stops after one
//! that was slow anyway.
//!
//! Invariants:
//! - only the holder of the apply lock writes the state; all others read it under a short read lock;
//! - entries are applied only after they are committed, exactly once and in index order, starting after the initial
//!   checkpoint;
//! - the observer sees an entry after the state reflects it, and before its index or outcome is published;
//! - a state on disk is flushed before it is cloned or unlocked, and is closed if a batch fails;
//! - nothing is applied after a failure, and a state that has panicked is dropped before it is unlocked;
//! - a thread that needs both locks takes the state before the progress.

mod database;
mod entry;
mod observer;
mod outcomes;
#[cfg(feature = "tokio")]
mod readers;
#[cfg(feature = "tokio")]
mod thread;

use std::{
    collections::VecDeque,
    fmt,
    ops::Deref,
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard,
    },
    time::Duration,
};

use election::{EntryId, Index, Micros, Term};
use replication::{CheckpointHeader, ProposeError};
use tokio::sync::{oneshot, watch};
use wal::{Entry, EntryKind, Reader};

use self::outcomes::Outcomes;
pub(crate) use self::{database::DATABASE_BATCH_ENTRIES, entry::default_weight};
pub use self::{
    entry::{AppliedEntry, apply_commands, apply_entry},
    observer::{Batch, Observer},
    outcomes::{Proposers, Responder, Responders},
};
use crate::{
    StateMachine,
    clock::Clock,
    database::Directory,
    error::StateError,
    history::History,
    setup::Tuning,
    shared_entry::Sharing,
    start::{Start, level_of},
};

/// Number of applied entries whose hash is kept, for divergence checks.
const RECENT_HASHES_MAX: usize = 16_384;
/// Number of hash samples that are kept. They cover a million entries, which is seconds of the heaviest load.
const HASH_SAMPLES_MAX: usize = 1_024;
/// The time after which applying releases the write lock, and responds to the proposers so far.
const APPLY_TIME_MAX: Micros = Micros::from_millis(2);
/// The apply thread reads the clock once for this many commands.
const COMMANDS_PER_TIME_CHECK: usize = 16;
/// After a slow batch, nothing is applied inline for this multiple of its duration.
const INLINE_PAUSE_FACTOR: u64 = 20;
/// The longest time for which the apply thread waits for asynchronous readers to take their turn.
const READERS_TURN_MAX: Duration = Duration::from_millis(5);
/// Maximum bytes read from the log per batch.
const READ_BYTES_MAX: usize = 1 << 20;
/// Commands applied under one write lock, so that readers never wait long.
const APPLY_COMMANDS_MAX: usize = 256;

/// The reason why a proposal has no outcome.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum ProposeFailure {
    /// The command is not in the log and never will be, so it is safe to propose it again.
    #[error("the command was not accepted: {0}")]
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
        self.0.state.as_ref().expect("no guard is given out for a dropped state")
    }
}

#[derive(Debug)]
struct Current<S> {
    index: u64,
    level: u16,
    sharing: Sharing,
    /// `None` after a panic, and once the database of a state on disk is closed.
    state: Option<S>,
}

/// The state machine, and the proposals that wait for it.
pub struct Applier<S: StateMachine> {
    state: RwLock<Current<S>>,
    progress: Mutex<Progress<S::Outcome>>,
    /// The apply lock. It holds the configurations and the lineage up to the last applied entry.
    head: Mutex<CheckpointHeader>,
    /// Signalled when entries are left to [`Applier::step`].
    committed: Condvar,
    /// Signalled when no asynchronous reader waits any more.
    readers_served: Condvar,
    applied: watch::Sender<u64>,
    restored_level: u16,
    initial: Option<Arc<S>>,
    directory: Directory,
    inline_entries_max: u64,
    hash_sample_interval: u64,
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
    /// The number by which their commands exceed them.
    pub(crate) further_commands: u64,
    /// The state machine's deadline for the next checkpoint.
    pub(crate) due_us: Option<u64>,
}

struct Progress<O> {
    commit: u64,
    applied: u64,
    is_stopped: bool,
    /// The hashes after the newest applied entries; the last of them is `applied`.
    recent_hashes: VecDeque<Option<u64>>,
    outcomes: Outcomes<O>,
    /// That of the state at `applied`.
    sharing: Sharing,
    /// The number by which the commands that this process has applied exceed their entries.
    further_commands: u64,
    /// The end of the pause in inline applying.
    inline_from: Micros,
    waiting_readers: usize,
    /// The most recent indexes that all nodes sample, ascending, with their hashes.
    hash_samples: VecDeque<(u64, u64)>,
    urgency: CheckpointUrgency,
}

impl<S: StateMachine> Applier<S> {
    /// Resumes from a checkpoint.
    pub fn new(
        start: Start<S>,
        reader: Reader,
        history: History,
        clock: Arc<Clock>,
        observer: Arc<dyn Observer<S>>,
        tuning: &Tuning,
    ) -> Self {
        let (sharing, index, times) = (start.sharing(), start.at.index.0, start.state.times());
        let progress = Progress {
            commit: index,
            applied: index,
            is_stopped: false,
            recent_hashes: VecDeque::from([start.state.hash().filter(|_| index > 0)]),
            outcomes: Outcomes::new(),
            sharing,
            further_commands: 0,
            inline_from: Micros(0),
            waiting_readers: 0,
            hash_samples: VecDeque::new(),
            urgency: CheckpointUrgency {
                last: index,
                log_bytes: 0,
                further_commands: 0,
                due_us: times.checkpoint_due_us,
            },
        };
        Self {
            state: RwLock::new(Current {
                index,
                level: start.level(),
                sharing,
                state: Some(start.state),
            }),
            progress: Mutex::new(progress),
            head: Mutex::new(start.head),
            committed: Condvar::new(),
            readers_served: Condvar::new(),
            restored_level: start.restored_level,
            initial: start.initial,
            directory: start.directory,
            applied: watch::Sender::new(index),
            inline_entries_max: if S::IS_ON_DISK { 0 } else { tuning.inline_entries_max },
            hash_sample_interval: tuning.hash_sample_interval,
            reader,
            history,
            clock,
            observer,
        }
    }

    /// Continues the schedule of checkpoints, for a state that is not at one.
    pub(crate) fn resume_schedule(&self, passed: CheckpointUrgency) {
        let urgency = &mut self.progress().urgency;
        (urgency.last, urgency.log_bytes) = (passed.last, passed.log_bytes);
    }

    /// Marks everything up to `index` as committed and readable. Each of `responders` receives its entry's outcome
    /// once that is applied, or is dropped if the outcome is no longer kept or the applier has stopped.
    /// Later calls may still bring responders for the entries after `claimable_after`.
    ///
    /// # Errors
    /// See [`Applier::step`].
    pub fn commit(
        &self,
        index: u64,
        responders: impl IntoIterator<Item = Responders<S::Outcome>>,
        claimable_after: Option<u64>,
    ) -> Result<(), StateError> {
        let mut progress = self.progress();
        let applied = progress.applied;
        responders.into_iter().for_each(|batch| progress.outcomes.add(batch, applied));
        progress.outcomes.set_claimable_after(claimable_after.unwrap_or(u64::MAX));
        if progress.is_stopped {
            progress.outcomes.drop_proposers();
        }
        if index <= progress.commit {
            return Ok(());
        }
        progress.commit = index;
        let is_quick = index - progress.applied <= self.inline_entries_max
            && self.clock.monotonic() >= progress.inline_from;
        drop(progress);
        if is_quick && let Ok(mut head) = self.head.try_lock() {
            self.apply_inline(&mut head)?;
        }
        if self.applied() < index {
            self.committed.notify_one();
        }
        Ok(())
    }

    /// The epoch that covers an applied entry, unless it is too old. This waits for the batch that is being applied.
    pub fn epoch_at(&self, index: u64) -> Option<replication::EpochId> {
        let head = self.head.lock().unwrap_or_else(PoisonError::into_inner);
        head.lineage.span(Index(index)).map(|span| span.id)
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
        let Some(entries) = self.read_committed()? else { return Ok(false) };
        let mut rest = &entries[..];
        while !rest.is_empty() {
            let turn =
                self.readers_served.wait_timeout_while(self.progress(), READERS_TURN_MAX, |it| {
                    it.waiting_readers > 0
                });
            if turn.unwrap_or_else(PoisonError::into_inner).0.is_stopped {
                break;
            }
            let current = self.state.write().unwrap_or_else(PoisonError::into_inner);
            rest = &rest[self.apply(current, rest, &mut head, COMMANDS_PER_TIME_CHECK)?..];
        }
        Ok(true)
    }

    /// Ends the apply thread. The proposals that still wait have an unknown outcome.
    pub fn stop(&self) {
        let mut progress = self.progress();
        progress.is_stopped = true;
        progress.outcomes.drop_proposers();
        self.committed.notify_one();
    }

    /// Gives the proposals that wait an unknown outcome.
    pub(crate) fn drop_proposers(&self) {
        self.progress().outcomes.drop_proposers();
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
        (progress.applied, progress.recent_hashes.back().copied().flatten().unwrap_or(0))
    }

    /// Returns the state hash after entry `index`, or `None` if it is not yet applied, no longer kept, or there is none.
    pub fn hash_at(&self, index: u64) -> Option<u64> {
        let Progress { applied, recent_hashes, hash_samples, .. } = &*self.progress();
        let back = usize::try_from(applied.checked_sub(index)?).ok()?;
        let sample =
            || Some(hash_samples[hash_samples.binary_search_by_key(&index, |it| it.0).ok()?].1);
        recent_hashes.iter().nth_back(back).copied().unwrap_or_else(sample)
    }

    /// Returns the newest sampled index and its hash, or `(0, 0)` if there is none.
    pub(crate) fn newest_hash_sample(&self) -> (u64, u64) {
        self.progress().hash_samples.back().copied().unwrap_or_default()
    }

    /// The part of the log whose entries may be shared, as far as it is applied.
    pub(crate) fn sharing(&self) -> Sharing {
        self.progress().sharing
    }

    /// The number by which the commands that this process has applied exceed their entries.
    pub(crate) fn further_commands(&self) -> u64 {
        self.progress().further_commands
    }

    pub(crate) fn urgency(&self) -> CheckpointUrgency {
        self.progress().urgency
    }

    /// Locks the state for reading.
    pub fn state(&self) -> StateGuard<'_, S> {
        StateGuard(self.state.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Changes the state as faulty memory would.
    pub fn damage_for_test(&self, damage: impl FnOnce(&mut S)) {
        self.state.write().unwrap_or_else(PoisonError::into_inner).state.as_mut().map(damage);
    }

    /// Returns the next committed entries, or `None` if they are unreadable.
    fn read_committed(&self) -> Result<Option<Vec<Entry>>, StateError> {
        let (applied, commit) = {
            let progress = self.progress();
            (progress.applied, if progress.is_stopped { progress.applied } else { progress.commit })
        };
        if applied == commit {
            return Ok(Some(Vec::new()));
        }
        let entries = match self.reader.read(applied + 1, commit, READ_BYTES_MAX) {
            Err(wal::Error::Faulty { .. }) => return Ok(None),
            read => read?,
        };
        assert!(!entries.is_empty(), "a committed entry is in the log");
        Ok(Some(entries))
    }

    fn apply_inline(&self, head: &mut CheckpointHeader) -> Result<(), StateError> {
        let entries = self.read_committed()?.unwrap_or_default();
        // A shared entry cannot stop after a slow command. Sharing may begin within these entries.
        let is_quick = |entry: &&Entry| match entry.kind {
            EntryKind::NoOp => true,
            // A rise of the feature level can migrate the whole state.
            EntryKind::Checkpoint | EntryKind::Config => false,
            EntryKind::Command => {
                Sharing::ALL.unpack(entry).is_none() && entry::is_quick::<S>(entry)
            }
        };
        let count = entries.iter().take_while(is_quick).count();
        // The caller is the consensus thread, which must not wait for a reader.
        if count > 0
            && let Ok(current) = self.state.try_write()
        {
            self.apply(current, &entries[..count], head, 1)?;
        }
        Ok(())
    }

    /// Applies as many of the entries as fit under one write lock, and returns their number.
    fn apply(
        &self,
        mut current: RwLockWriteGuard<'_, Current<S>>,
        entries: &[Entry],
        head: &mut CheckpointHeader,
        commands_per_time_check: usize,
    ) -> Result<usize, StateError> {
        let (started, mut urgency) = (self.clock.monotonic(), self.urgency());
        let (commands_max, time_max) =
            if S::IS_ON_DISK { database::BATCH_MAX } else { (APPLY_COMMANDS_MAX, APPLY_TIME_MAX) };
        let mut checked = 0;
        let is_over = |done: usize, next: usize| {
            done + next > commands_max
                || done >= checked + commands_per_time_check && {
                    checked = done;
                    self.clock.monotonic().since(started) > time_max
                }
        };
        let (count, mut results) = self
            .apply_until(&mut current, entries, head, &mut urgency, is_over)
            .inspect_err(|error| self.on_failure(&mut current, error))?;
        let (took, sharing) = (self.clock.monotonic().since(started), current.sharing);
        drop(current);
        if took > APPLY_TIME_MAX {
            self.progress().inline_from = started.plus(took.times(INLINE_PAUSE_FACTOR));
        }
        let (entries, took) = (&entries[..count], Duration::from_micros(took.0));
        if self.observer.reads_batches() {
            let single = (results.len() > count).then(|| sharing.split(entries));
            let entries = single.as_deref().unwrap_or(entries);
            self.observer.applied(Batch {
                state: &self.state(),
                entries,
                results: &mut results,
                took,
            });
        }
        self.publish(entries, results, sharing, urgency);
        Ok(count)
    }

    /// Returns the number of entries, and the result of each command. `is_over` receives the number of commands so far,
    /// and that of the next entry.
    fn apply_until(
        &self,
        Current { index, level, sharing, state }: &mut Current<S>,
        entries: &[Entry],
        head: &mut CheckpointHeader,
        urgency: &mut CheckpointUrgency,
        mut is_over: impl FnMut(usize, usize) -> bool,
    ) -> Result<(usize, Vec<AppliedEntry<S>>), StateError> {
        let state = state.as_mut().expect("nothing is applied after a failure");
        let (mut count, mut results) =
            (0, Vec::with_capacity(entries.len().min(APPLY_COMMANDS_MAX)));
        for entry in entries {
            let commands = sharing.count(entry);
            if count > 0 && is_over(results.len(), commands) {
                break;
            }
            results.reserve(commands);
            apply_commands(state, entry, self.restored_level, *sharing, &[], |result| {
                urgency.log_bytes += result.weight as u64;
                results.push(result);
            })?;
            (*index, count) = (entry.index, count + 1);
            urgency.further_commands += commands as u64 - 1;
            match entry.kind {
                EntryKind::Command => {}
                EntryKind::NoOp => head.record(entry),
                EntryKind::Config => {
                    head.record(entry);
                    *level = level_of(entry).max(*level);
                    sharing.record::<S>(entry);
                }
                EntryKind::Checkpoint => {
                    *urgency =
                        CheckpointUrgency { last: entry.index, ..CheckpointUrgency::default() };
                    self.flush(state, entry.index)?;
                    self.history.queue_checkpoint(Start {
                        at: EntryId { index: Index(entry.index), term: Term(entry.term) },
                        head: head.clone(),
                        restored_level: self.restored_level,
                        initial: self.initial.clone(),
                        ..Start::new(state.clone())
                    });
                }
            }
        }
        self.flush(state, *index)?;
        urgency.due_us = state.times().checkpoint_due_us;
        Ok((count, results))
    }

    /// The write lock is still held, so no reader sees the half-changed state.
    fn on_failure(&self, current: &mut Current<S>, error: &StateError) {
        self.rebuild_after(error);
        let has_panicked = matches!(error, StateError::Panicked { .. });
        if has_panicked {
            self.observer.panicked(error);
        }
        current.state.take_if(|_| has_panicked || S::IS_ON_DISK);
        // The apply lock is held too, so the other thread finds the applier stopped before it reads any entry.
        self.stop();
    }

    fn publish(
        &self,
        entries: &[Entry],
        results: Vec<AppliedEntry<S>>,
        sharing: Sharing,
        urgency: CheckpointUrgency,
    ) {
        let mut responses = Vec::with_capacity(results.len());
        let mut progress = self.progress();
        (progress.urgency, progress.sharing) = (urgency, sharing);
        progress.further_commands += (results.len() - entries.len()) as u64;
        let mut results = results.into_iter();
        for entry in entries {
            let (index, commands) = (entry.index, sharing.count(entry));
            let hash = results.as_slice()[commands - 1].hash;
            progress.applied = index;
            let outcomes = results.by_ref().take(commands).filter_map(|it| it.outcome);
            progress.outcomes.pair(index, outcomes, &mut responses);
            if progress.recent_hashes.len() == RECENT_HASHES_MAX {
                progress.recent_hashes.pop_front();
            }
            progress.recent_hashes.push_back(hash);
            // The first sample finds a node that has started from another initial state.
            if let Some(hash) =
                hash.filter(|_| index == 1 || index.is_multiple_of(self.hash_sample_interval))
            {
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

/// Sends a value, ignoring a receiver that was dropped.
pub(crate) fn deliver<T>(sender: oneshot::Sender<T>, value: T) {
    drop(sender.send(value));
}
