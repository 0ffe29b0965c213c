//! The fold: applies committed entries in order, answers those who wait, and tells the subscribers.
//!
//! The entries of a usual turn are applied by the very task that says that they are committed, as long as nobody
//! else applies: it would cost more to wake another thread, and a lone client would wait for that. Everything else
//! is left to the fold's own thread.
//!
//! What always holds:
//! - the state is written by whoever has the [`Turn`], one at a time; everybody else reads it under a
//!   short read lock;
//! - nothing is applied before it is committed, and everything in index order, once, from the entry
//!   after the checkpoint with which the fold began;
//! - an answer or an event leaves only after the state shows it.

mod ears;
pub(crate) mod kept;
mod texts;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard},
    time::{Duration, Instant},
};

use chat::{AccountId, Concern};
use election::{EntryId, Index, Term};
use replication::{CheckpointHead, ENTRY_OVERHEAD_BYTES, Refusal, STAMP_BYTES, split_stamp};
use tokio::sync::{oneshot, watch};
use wal::{Entry, EntryKind, Reader};

pub use self::kept::{Live, Missed};
pub(crate) use self::{
    ears::Ear,
    texts::{Texts, TextsError, Wanted, texts_at},
};
use self::{ears::Ears, kept::Kept};
use crate::{
    clock::Clock,
    history::{History, Start, StateError, level_of},
    metrics::Folding,
    peers::MARKS_MAX,
};

/// Applied entries that are remembered: their outcomes for proposals whose index becomes known only later, and
/// their hashes for the comparison of nodes.
const RECENT_OUTCOMES_MAX: usize = 16_384;
/// Bytes of entries read from the log for one turn of the fold.
const READ_BYTES_MAX: usize = 1 << 20;
/// Up to this many entries are applied at once: waking another thread would cost more.
const AT_ONCE_ENTRIES_MAX: u64 = 256;
/// Entries applied under one write lock, so that readers never wait long.
const APPLY_ENTRIES_MAX: usize = 256;
/// An entry counts at least this many bytes toward the next checkpoint: a restart folds everything after the
/// newest one, and a small entry takes as long as a large one.
const ENTRY_BYTES_MIN: usize = 256;
/// A piece of a file counts for one part of so many: else two large files would send every node that was away for ten
/// seconds into taking a checkpoint from the others.
const PIECE_SHARE: usize = 4;
/// How often the sleeping thread looks whether it should stop.
const STOP_CHECK: Duration = Duration::from_millis(200);

/// How often the thread looks whether a damaged entry was repaired.
const REPAIR_CHECK: Duration = Duration::from_millis(20);
/// Hashes are compared at every so many entries.
const MARK_EVERY: u64 = 1_024;
/// The way to a proposer; dropped, it says "unknown".
pub(crate) type Answer = oneshot::Sender<Result<Submitted, Refused>>;

/// Why a proposal has no outcome.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Refused {
    /// The command is provably not in the log.
    NotAccepted(Refusal),
    /// The command may be in the log.
    Unknown,
}

/// The fold's decision about one entry.
#[derive(Clone, Debug)]
pub(crate) struct Submitted {
    /// Where the command stands in the log.
    pub(crate) index: u64,
    /// What the fold decided.
    pub(crate) outcome: chat::Outcome,
}

/// The shared face of the fold.
#[derive(Debug)]
pub(crate) struct Fold {
    state: RwLock<chat::State>,
    progress: Mutex<Progress>,
    committed: Condvar,
    /// The newest applied index.
    applied: watch::Sender<u64>,
    clock: Arc<Clock>,
    metrics: Folding,
}

/// The right to apply entries: only the task or thread that has locked it applies.
pub(crate) type Turn = Arc<Mutex<Source>>;

/// What applying needs beside the fold's shared face.
#[derive(Debug)]
pub(crate) struct Source {
    pub(crate) reader: Reader,
    /// Where checkpoints go.
    pub(crate) history: History,
    /// The configurations and the lineage up to the last applied entry.
    pub(crate) head: CheckpointHead,
}

/// How urgent the next checkpoint is.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct Urgency {
    /// The last checkpoint entry that was applied.
    pub(crate) last: u64,
    /// Bytes of the log since that checkpoint; a small entry counts as [`ENTRY_BYTES_MIN`].
    pub(crate) log_bytes: u64,
    /// When the next checkpoint is due by the clients' clock, because texts wait to be erased.
    pub(crate) due_us: Option<u64>,
}

#[derive(Debug, Default)]
struct Progress {
    commit: u64,
    applied: u64,
    stop: bool,
    /// The newest applied entries; the last of them is `applied`.
    recent: VecDeque<Past>,
    events: Kept,
    ears: Ears,
    answers: BTreeMap<u64, Answer>,
    /// The running hash of the state at `applied`.
    hash: u64,
    /// The newest indexes at which nodes compare their hashes, ascending, and the hashes.
    marks: VecDeque<(u64, u64)>,
    urgency: Urgency,
}

/// What is remembered of an applied entry.
#[derive(Clone, Copy, Debug)]
struct Past {
    /// The fold's decision; none when the entry is no command.
    outcome: Option<chat::Outcome>,
    /// The running hash of the state behind the entry.
    hash: u64,
}

/// One applied entry, on its way to those who wait for it.
struct Applied {
    outcome: Option<chat::Outcome>,
    hash: u64,
    concern: Concern,
    event: Option<chat::Event>,
}

impl Fold {
    /// A fold that goes on from a checkpoint.
    pub(crate) fn new(start: &Start, clock: Arc<Clock>, metrics: Folding) -> Self {
        let state = start.state.clone();
        let index = state.applied();
        let (applied, _) = watch::channel(index);
        clock.folded(&state);
        let progress = Progress {
            commit: index,
            applied: index,
            hash: state.hash(),
            events: Kept::after_missing(index),
            urgency: Urgency { last: index, log_bytes: 0, due_us: state.checkpoint_due_us() },
            ..Progress::default()
        };
        Self {
            state: RwLock::new(state),
            progress: Mutex::new(progress),
            committed: Condvar::new(),
            applied,
            clock,
            metrics,
        }
    }

    /// Everything up to `index` is committed and can be read from the log. Each of `answers` gets the fold's
    /// decision about its entry, now or when the fold gets there; an answer is dropped when its decision is no
    /// longer remembered.
    ///
    /// # Errors
    /// Those of [`Fold::run`].
    pub(crate) fn commit(
        &self,
        index: u64,
        answers: impl IntoIterator<Item = (u64, Answer)>,
        turn: &Turn,
    ) -> Result<(), StateError> {
        let mut progress = self.progress();
        for (index, answer) in answers {
            if index > progress.applied {
                progress.answers.insert(index, answer);
            } else if let Some(outcome) = progress.recent(index).and_then(|past| past.outcome) {
                deliver(answer, Ok(Submitted { index, outcome }));
            }
        }
        if index <= progress.commit {
            return Ok(());
        }
        progress.commit = index;
        let is_little = index - progress.applied <= AT_ONCE_ENTRIES_MAX;
        drop(progress);
        if is_little && let Ok(mut source) = turn.try_lock() {
            self.advance(&mut source)?;
        }
        if self.applied() < index {
            self.committed.notify_one();
        }
        Ok(())
    }

    /// The newest applied index, for those who wait for one to come.
    pub(crate) fn applied_watch(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// The newest applied index.
    pub(crate) fn applied(&self) -> u64 {
        self.progress().applied
    }

    /// The newest applied index, and the running hash of the state there. This waits for no reader of the state.
    pub(crate) fn applied_and_hash(&self) -> (u64, u64) {
        let progress = self.progress();
        (progress.applied, progress.hash)
    }

    /// The running hash of the state behind the entry at `index`: none when it is not applied yet,
    /// or no longer remembered.
    pub(crate) fn hash_at(&self, index: u64) -> Option<u64> {
        self.progress().recent(index).map(|past| past.hash)
    }

    /// The newest indexes at which nodes compare their states, ascending, and the running hashes there.
    pub(crate) fn marks(&self) -> Vec<(u64, u64)> {
        self.progress().marks.iter().copied().collect()
    }

    /// The newest index at which nodes compare their states, and its hash; (0, 0) when there is none.
    pub(crate) fn newest_mark(&self) -> (u64, u64) {
        self.progress().marks.back().copied().unwrap_or_default()
    }

    /// How urgent the next checkpoint is.
    pub(crate) fn urgency(&self) -> Urgency {
        self.progress().urgency
    }

    /// Look at the state.
    pub(crate) fn state(&self) -> RwLockReadGuard<'_, chat::State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// From now on `account` listens to events above `cursor`.
    pub(crate) fn listen(&self, account: AccountId, cursor: u64) -> Ear {
        self.progress().ears.open(account, cursor)
    }

    /// This listener listens no more.
    pub(crate) fn hush(&self, ear: &Ear) {
        self.progress().ears.close(ear);
    }

    /// The first events above `cursor` that the listener's account may hear of, at most `count_max`; `cursor`
    /// moves behind them. None when nothing concerned the account since the last call.
    ///
    /// # Errors
    /// They are no longer all kept.
    pub(crate) fn hear(
        &self,
        ear: &Ear,
        cursor: &mut u64,
        count_max: usize,
    ) -> Result<Option<Vec<Live>>, Missed> {
        let Some(first) = ear.first() else { return Ok(None) };
        let progress = self.progress();
        let after = first.saturating_sub(1).max(*cursor);
        let (events, upto) =
            progress.events.among(after + 1..=ear.last(), ear.account(), count_max)?;
        let upto = upto.unwrap_or_else(|| progress.applied.max(after));
        *cursor = upto;
        let is_more = upto < progress.applied;
        ear.heard(is_more.then_some(upto + 1));
        Ok(Some(events))
    }

    /// The index up to which the listener has been given everything; none when events wait for it.
    pub(crate) fn quiet_upto(&self, ear: &Ear) -> Option<u64> {
        let progress = self.progress();
        ear.first().is_none().then_some(progress.applied)
    }

    /// End [`Fold::run`].
    pub(crate) fn stop(&self) {
        self.progress().stop = true;
        self.committed.notify_one();
    }

    /// The fold's thread: applies until stopped.
    ///
    /// # Errors
    /// The log could not be read, or holds a command that this version does not understand.
    pub(crate) fn run(&self, turn: &Turn) -> Result<(), StateError> {
        while self.has_work() {
            let is_readable =
                self.advance(&mut turn.lock().unwrap_or_else(PoisonError::into_inner))?;
            if !is_readable {
                self.rest();
            }
        }
        Ok(())
    }

    /// Applies the next entries, as many as are read at once. Says whether they could be read: lost entries are
    /// repaired by the driver, which watches the log.
    fn advance(&self, source: &mut Source) -> Result<bool, StateError> {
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
            self.apply(chunk, source)?;
        }
        Ok(true)
    }

    /// Waits until something is committed that is not applied. Says whether to go on.
    fn has_work(&self) -> bool {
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

    fn rest(&self) {
        let progress = self.progress();
        if !progress.stop {
            drop(self.committed.wait_timeout(progress, REPAIR_CHECK));
        }
    }

    fn apply(&self, entries: &[Entry], source: &mut Source) -> Result<(), StateError> {
        let mut done = Vec::with_capacity(entries.len());
        let mut urgency = self.urgency();
        {
            let mut state = self.state.write().unwrap_or_else(PoisonError::into_inner);
            let begun = Instant::now();
            for entry in entries {
                let command = decode(entry)?;
                urgency.log_bytes += weight(entry, command.as_ref()) as u64;
                done.push(apply_one(&mut state, entry, command));
                match entry.kind {
                    EntryKind::Command => {}
                    EntryKind::NoOp | EntryKind::Config => source.head.record(entry),
                    EntryKind::Checkpoint => {
                        urgency = Urgency { last: entry.index, ..Urgency::default() };
                        // The checkpoint's copy of the state shares its memory with the state, but for what
                        // changes from now on.
                        let (state, head) = (state.clone(), source.head.clone());
                        let at = EntryId { index: Index(entry.index), term: Term(entry.term) };
                        source.history.keep(Start { at, state, head });
                    }
                }
            }
            urgency.due_us = state.checkpoint_due_us();
            self.clock.folded(&state);
            self.metrics.folded(entries.len(), begun.elapsed());
        }
        self.publish(entries, done, urgency);
        Ok(())
    }

    fn publish(&self, entries: &[Entry], done: Vec<Applied>, urgency: Urgency) {
        let mut answers = Vec::with_capacity(done.len());
        let mut calls = Vec::new();
        let mut progress = self.progress();
        progress.urgency = urgency;
        for (entry, Applied { outcome, hash, concern, event }) in entries.iter().zip(done) {
            let index = progress.applied + 1;
            progress.applied = index;
            if let Some(answer) = progress.answers.remove(&index)
                && let Some(outcome) = outcome
            {
                answers.push((answer, Submitted { index, outcome }));
            }
            if progress.recent.len() == RECENT_OUTCOMES_MAX {
                progress.recent.pop_front();
            }
            progress.recent.push_back(Past { outcome, hash });
            progress.hash = hash;
            if index.is_multiple_of(MARK_EVERY) {
                progress.marks.push_back((index, hash));
                if progress.marks.len() > MARKS_MAX {
                    progress.marks.pop_front();
                }
            }
            let only_for = match concern {
                Concern::Nobody => continue,
                Concern::Only(two) => Some(two),
                Concern::Everyone => None,
            };
            progress.ears.call(index, only_for, &mut calls);
            if let Some(event) = event {
                progress.events.keep(event, only_for, &entry.payload[STAMP_BYTES..]);
            }
        }
        let applied = progress.applied;
        // The listeners woken below take this lock, so it is let go first.
        drop(progress);
        for (answer, submitted) in answers {
            deliver(answer, Ok(submitted));
        }
        for call in calls {
            call.wake();
        }
        self.applied.send_replace(applied);
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Progress {
    fn recent(&self, index: u64) -> Option<Past> {
        let back = usize::try_from(self.applied.checked_sub(index)?).ok()?;
        let place = self.recent.len().checked_sub(back + 1)?;
        self.recent.get(place).copied()
    }
}

/// The receiver may have given up waiting: then there is nobody to tell.
pub(crate) fn deliver<T>(sender: oneshot::Sender<T>, value: T) {
    drop(sender.send(value));
}

/// Apply further entries to a state that nobody waits for.
pub(crate) fn fold_into(state: &mut chat::State, entries: &[Entry]) -> Result<(), StateError> {
    entries.iter().try_for_each(|entry| {
        apply_one(state, entry, decode(entry)?);
        Ok(())
    })
}

/// The command in an entry, with the leader's stamp; none when the entry is no command.
fn decode(entry: &Entry) -> Result<Option<(u64, chat::Command)>, StateError> {
    match entry.kind {
        EntryKind::NoOp | EntryKind::Config | EntryKind::Checkpoint => Ok(None),
        EntryKind::Command => command_of(entry).map(Some),
    }
}

/// The stamp and the command of a command entry.
///
/// # Errors
/// The payload is not a command that this version understands.
pub(crate) fn command_of(entry: &Entry) -> Result<(u64, chat::Command), StateError> {
    let unreadable = |reason: String| StateError::UnreadableCommand { index: entry.index, reason };
    let (stamp_us, body) =
        split_stamp(&entry.payload).ok_or_else(|| unreadable("no time stamp".to_owned()))?;
    let command = chat::Command::decode(&body).map_err(|error| unreadable(error.to_string()))?;
    Ok((stamp_us, command))
}

/// What an entry counts toward the next checkpoint.
fn weight(entry: &Entry, command: Option<&(u64, chat::Command)>) -> usize {
    let bytes = entry.payload.len() + ENTRY_OVERHEAD_BYTES;
    let is_piece = command.is_some_and(|(_, it)| matches!(it.body(), chat::Body::Piece(_)));
    (if is_piece { bytes / PIECE_SHARE } else { bytes }).max(ENTRY_BYTES_MIN)
}

fn apply_one(
    state: &mut chat::State,
    entry: &Entry,
    command: Option<(u64, chat::Command)>,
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
        return Applied { outcome: None, hash, concern: Concern::Nobody, event: None };
    };
    let chat::Applied { outcome, event } = state.apply(index, stamp_us, &command);
    let concern = state.concern(&command, event.as_ref());
    Applied { outcome: Some(outcome), hash: state.hash(), concern, event }
}

#[cfg(test)]
mod tests {
    use chat::{AccountId, Body, Bytes, Command, FileId, Piece, Place, RequestId, SessionId};

    use super::*;

    #[test]
    fn a_piece_of_a_file_counts_a_quarter_toward_the_next_checkpoint() {
        let (account, session, file) = (AccountId(1), SessionId(1), FileId(1));
        let bytes = Bytes(vec![7; chat::limits::PIECE_BYTES_MAX]);
        let piece = Piece { account, session, file, place: Place::At(0), bytes };
        let command = Command::new(RequestId::new(1, 1), Body::Piece(piece));
        let entry = Entry::new(1, 1, EntryKind::Command, command.encode().into());
        let whole = weight(&entry, None);
        assert!(whole > chat::limits::PIECE_BYTES_MAX);
        assert_eq!(weight(&entry, Some(&(0, command))), whole / 4);
        let small = Entry::new(1, 1, EntryKind::NoOp, bytes::Bytes::new());
        assert_eq!(weight(&small, None), ENTRY_BYTES_MIN);
    }
}
