//! History: a thread that keeps checkpoints, moves what is live from the log behind them, and takes
//! a checkpoint from other nodes when the log no longer brings this one on.
//!
//! ```text
//!  fold ──state at a checkpoint entry──►┐
//!  driver ──the leader's log begins ───►│ this thread ──► archive, then the log is purged
//!           later, answers of peers     │             └─► asks peers; at the end the node starts anew
//!                                       └
//! ```
//!
//! What always holds: the log is purged only up to the older of two checkpoints, and only when what is live
//! of it is in the history; nobody waits for this thread; compaction uses at most half of the time.

pub(crate) mod answers;
mod compaction;
mod error;
mod mend;
mod pull;
mod start;

use std::{
    collections::VecDeque,
    sync::{
        Arc, Condvar, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use election::VoterId;
use replication::{ClusterConfig, Committed, Fork, Given, Want, quic::Transport};
use tokio::sync::Notify;
pub(crate) use wal::Store;
use wal::{Entry, Purger, RottenPart};

use self::compaction::Sifting;
pub use self::error::StateError;
pub(crate) use self::{
    pull::{ANSWER_MAX, sift},
    start::Start,
};
use crate::peers::Reports;

/// States that wait to be kept, at most. After a deletion two of them matter, however long there is no room for
/// them.
const STATES_MAX: usize = 4;
/// Damaged parts that wait to be put back.
const ROTTEN_MAX: usize = 64;
/// The pause after the disk had no room.
const ROOM_PAUSE: Duration = Duration::from_secs(1);
/// The pause before a large checkpoint is tried again after the disk had no room.
const CHECKPOINT_PAUSE: Duration = Duration::from_secs(5);
/// The pause after something damaged could not be had from any connected node: longer each time,
const LOST_PAUSE_MIN: Duration = Duration::from_secs(10);
/// up to this.
const LOST_PAUSE_MAX: Duration = Duration::from_secs(5 * 60);

/// The history, as other parts of the node see it.
#[derive(Clone, Debug)]
pub(crate) struct History {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    desk: Mutex<Desk>,
    /// Something new lies on the desk.
    changed: Condvar,
    renewed: Notify,
    checkpoint_bytes: AtomicU64,
}

/// The tasks that wait for the thread.
#[derive(Debug, Default)]
struct Desk {
    stops: bool,
    /// States that are to be kept as checkpoints, oldest first. Each stays here until it is kept.
    states: VecDeque<Arc<Start>>,
    /// Take a checkpoint from this node or another one that is newer than what is committed. The task stays here
    /// until it is done.
    transfer: Option<(VoterId, Committed)>,
    /// A peer whose checkpoint belongs to another history, until the driver takes note.
    fork: Option<(VoterId, Fork)>,
    rotten: VecDeque<RottenPart>,
    /// Damaged parts that no node could put back when it was asked.
    lacking: VecDeque<RottenPart>,
    /// The question that is under way, and its answer.
    asked: Option<Want>,
    given: Option<Given>,
}

/// What the thread does next.
#[derive(Debug)]
enum Job {
    Keep(Arc<Start>),
    Erase,
    Transfer { from: VoterId, committed: Committed },
    Mend(RottenPart),
}

/// What the thread works with.
#[derive(Debug)]
pub(crate) struct Parts {
    pub(crate) store: Store,
    pub(crate) purger: Purger,
    pub(crate) transport: Arc<Transport>,
    pub(crate) reports: Arc<Reports>,
}

/// The thread.
#[derive(Debug)]
pub(crate) struct Keeper {
    parts: Parts,
    shared: Arc<Shared>,
    /// How the history was sifted last.
    sifting: Option<Sifting>,
    /// Before this time no checkpoint is written.
    keep_at: Instant,
    /// Before this time, parts that no node could put back are not asked for again.
    mend_at: Instant,
    /// How long the next pause will be when no node can help.
    pause: Duration,
}

impl History {
    /// The way to a thread that is yet to [run](Keeper::run). `start` is where the fold begins: if an earlier run
    /// did not finish the work for that checkpoint, it is done first.
    pub(crate) fn new(parts: Parts, start: Start) -> (Self, Keeper) {
        let bytes = parts.store.archive.checkpoints().first().map_or(0, |kept| kept.bytes);
        let history = Self::with([Arc::new(start)].into(), bytes);
        let shared = Arc::clone(&history.shared);
        let (keep_at, mend_at) = (Instant::now(), Instant::now());
        (history, Keeper { parts, shared, sifting: None, keep_at, mend_at, pause: LOST_PAUSE_MIN })
    }

    fn with(states: VecDeque<Arc<Start>>, checkpoint_bytes: u64) -> Self {
        let desk = Mutex::new(Desk { states, ..Desk::default() });
        let checkpoint_bytes = AtomicU64::new(checkpoint_bytes);
        let (changed, renewed) = (Condvar::new(), Notify::new());
        Self { shared: Arc::new(Shared { desk, changed, renewed, checkpoint_bytes }) }
    }

    /// A history without a thread, for tests.
    #[cfg(test)]
    pub(crate) fn ended() -> Self {
        Self::with(VecDeque::new(), 0)
    }

    /// Keep this state, which is newer than those before.
    pub(crate) fn keep(&self, state: Start) {
        let mut desk = self.shared.desk();
        if desk.states.len() == STATES_MAX
            // The first state may be in work. Of the others the newest matter: by them texts are erased.
            && let Some(older) = desk.states.remove(1)
        {
            let index = older.at.index;
            tracing::warn!(%index, "the disk is too slow for a checkpoint here: left out");
        }
        desk.states.push_back(Arc::new(state));
        self.shared.changed.notify_all();
    }

    /// Take a checkpoint from `from` or another node, unless that is under way.
    pub(crate) fn transfer(&self, from: VoterId, committed: impl FnOnce() -> Committed) {
        self.shared.desk().transfer.get_or_insert_with(|| (from, committed()));
        self.shared.changed.notify_all();
    }

    /// Returns the peer whose checkpoint turned out to belong to another history, once.
    pub(crate) fn take_fork(&self) -> Option<(VoterId, Fork)> {
        self.shared.desk().fork.take()
    }

    /// Take a peer's answer. One to a question that is no longer open is dropped.
    pub(crate) fn given(&self, given: Given) {
        let mut desk = self.shared.desk();
        if desk.asked.take_if(|want| want.is_answered_by(&given)).is_some() {
            desk.given = Some(given);
            self.shared.changed.notify_all();
        }
    }

    /// Have a damaged part put back. When too many wait, the part is left out, and the scrub finds it again.
    pub(crate) fn mend(&self, part: RottenPart) {
        let mut desk = self.shared.desk();
        let has_room = desk.rotten.len() + desk.lacking.len() < ROTTEN_MAX;
        if has_room && !desk.rotten.contains(&part) && !desk.lacking.contains(&part) {
            desk.rotten.push_back(part);
            self.shared.changed.notify_all();
        }
    }

    /// Is this node taking a checkpoint from others?
    pub(crate) fn is_transferring(&self) -> bool {
        self.shared.desk().transfer.is_some()
    }

    /// Wait until the node has a newer checkpoint than its log: then it must start anew.
    pub(crate) async fn renewed(&self) {
        self.shared.renewed.notified().await;
    }

    /// How many bytes the newest checkpoint has.
    pub(crate) fn checkpoint_bytes(&self) -> u64 {
        self.shared.checkpoint_bytes.load(Ordering::Relaxed)
    }

    /// End the thread after its present step.
    pub(crate) fn stop(&self) {
        self.shared.desk().stops = true;
        self.shared.changed.notify_all();
    }
}

impl Keeper {
    /// Work until stopped, or until there is a newer checkpoint than the log.
    ///
    /// # Errors
    /// The disk cannot be read or written.
    pub(crate) fn run(mut self) -> Result<(), StateError> {
        while let Some(job) = self.next_job() {
            let done = match job {
                Job::Keep(state) => self.keep(&state),
                Job::Erase => self.erase(),
                Job::Mend(part) => self.mend(part),
                Job::Transfer { from, committed } => match self.renew(from, committed) {
                    Ok(true) => return Ok(()),
                    renewed => {
                        self.shared.desk().transfer = None;
                        renewed.map(drop)
                    }
                },
            };
            match done {
                // The log was closed, so the thread ends too.
                Err(StateError::Log(wal::Error::Poisoned)) if self.stops() => {}
                Err(StateError::Log(error)) if error.is_full() => {
                    // The failure loses nothing: the log keeps everything that was not moved out of it.
                    let error = &error as &dyn std::error::Error;
                    tracing::warn!(
                        error,
                        "no room for checkpoints and history: trying again later"
                    );
                    self.keep_at = Instant::now() + CHECKPOINT_PAUSE;
                    self.rest(ROOM_PAUSE);
                }
                done => done?,
            }
        }
        Ok(())
    }

    /// Wait for something to do; none when stopped.
    fn next_job(&self) -> Option<Job> {
        let mut desk = self.shared.desk();
        while !desk.stops {
            let erase_at = self.sifting.as_ref().and_then(|sifting| sifting.erase_at);
            let (now, keep_at) = (Instant::now(), desk.states.front().map(|_| self.keep_at));
            if keep_at.is_some_and(|due| due <= now) {
                return desk.states.front().cloned().map(Job::Keep);
            } else if erase_at.is_some_and(|due| due <= now) {
                return Some(Job::Erase);
            } else if let Some((from, committed)) = desk.transfer.clone() {
                return Some(Job::Transfer { from, committed });
            } else if let Some(part) = desk.rotten.pop_front() {
                return Some(Job::Mend(part));
            } else if self.mend_at <= now
                && let Some(part) = desk.lacking.pop_front()
            {
                return Some(Job::Mend(part));
            }
            let mend_at = desk.lacking.front().map(|_| self.mend_at);
            let due = keep_at.into_iter().chain(erase_at).chain(mend_at).min();
            let span = due.map_or(Duration::MAX, |due| due.saturating_duration_since(now));
            desk = self.shared.wait(desk, span);
        }
        None
    }

    /// Take a newer checkpoint from other nodes. Says whether the node is to start anew.
    fn renew(&mut self, from: VoterId, committed: Committed) -> Result<bool, StateError> {
        let is_renewed = !self.do_without_lost()? && self.pull(from, committed)?;
        if is_renewed {
            self.shared.renewed.notify_one();
        }
        Ok(is_renewed)
    }

    /// Write a checkpoint, unless there is one by now, then let the log and the history follow.
    fn keep(&mut self, start: &Start) -> Result<(), StateError> {
        let newest = self.parts.store.archive.checkpoints().first().map_or(0, |kept| kept.index);
        if start.at.index.0 > newest {
            self.write_checkpoint(start)?;
        }
        if start.at.index.0 >= newest {
            self.follow(&start.state)?;
        }
        self.shared.desk().states.pop_front();
        Ok(())
    }

    fn write_checkpoint(&self, Start { at, state, head }: &Start) -> Result<(), StateError> {
        // The log is made durable first: one that ended before the checkpoint would be given up for it, with
        // entries that are in no history yet.
        self.parts.purger.settle()?;
        let begun = Instant::now();
        let index = at.index.0;
        let mut writer = self.parts.store.archive.begin_checkpoint(index, at.term.0)?;
        writer.write(&head.encode())?;
        state.write_checkpoint(&mut |piece: &[u8]| writer.write(piece))?;
        let kept = writer.finish()?;
        self.shared.checkpoint_bytes.store(kept.bytes, Ordering::Relaxed);
        let took = begun.elapsed();
        tracing::info!(index, bytes = kept.bytes, checksum = kept.checksum, ?took, "checkpoint");
        Ok(())
    }

    fn stops(&self) -> bool {
        self.shared.desk().stops
    }

    /// When to try again what no node could help with.
    fn later(&mut self) -> Instant {
        let pause = self.pause;
        self.pause = LOST_PAUSE_MAX.min(pause * 2);
        Instant::now() + pause
    }

    /// Do nothing for so long, or until stopped.
    fn rest(&self, span: Duration) {
        let until = Instant::now() + span;
        let mut desk = self.shared.desk();
        while !desk.stops && Instant::now() < until {
            desk = self.shared.wait(desk, until.saturating_duration_since(Instant::now()));
        }
    }
}

/// The feature level of a configuration entry: a build that cannot read it has stopped before.
pub(crate) fn level_of(entry: &Entry) -> u16 {
    ClusterConfig::decode(&entry.payload).map_or(0, |config| config.level)
}

impl Shared {
    fn desk(&self) -> MutexGuard<'_, Desk> {
        self.desk.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Wait for something new, for so long.
    fn wait<'a>(&self, desk: MutexGuard<'a, Desk>, span: Duration) -> MutexGuard<'a, Desk> {
        self.changed.wait_timeout(desk, span).unwrap_or_else(PoisonError::into_inner).0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first state may be in work, and by the newest two a text is erased.
    #[test]
    fn when_states_have_to_wait_the_first_and_the_newest_do() {
        let history = History::ended();
        for index in 1..=9 {
            let mut state = Start::before_all(chat::Genesis::default());
            state.at.index = election::Index(index);
            history.keep(state);
        }
        let desk = history.shared.desk();
        let waiting: Vec<u64> = desk.states.iter().map(|state| state.at.index.0).collect();
        assert_eq!(waiting, [1, 7, 8, 9]);
    }
}
