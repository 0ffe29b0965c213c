//! Group commit.
//!
//! ```text
//! append, submit -> queue -> [ whole queue -> one pwrite -> one fdatasync ] -> notify
//!                    ^ fills while the previous round syncs
//! ```
//!
//! Invariants:
//! - one thread at a time has the *turn*, and only it accesses the log;
//! - an appender that finds the log idle takes the turn itself; operations queued meanwhile go to the writer
//!   thread;
//! - no wakeup is lost: an operation belongs to the next round to start, whose end wakes all its waiters, and a
//!   failure wakes all waiters;
//! - a push starts no round, so that one sync covers all that a caller pushes before it waits. The writer thread
//!   writes what is still queued after a whole [`PUSH_DELAY`].

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering},
        mpsc::SyncSender,
    },
    task::{Poll, Waker},
    thread,
    time::Duration,
};

use crate::{
    Error, Log, OnDurable,
    disk::platform,
    log::maintenance::{Done, Job},
    shared_view::{Shared, View},
};

/// The interval at which the writer thread looks for pushed entries that nobody waits for.
const PUSH_DELAY: Duration = Duration::from_millis(2);

/// A queued operation that can be waited for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pushed {
    pub(crate) ticket: u64,
    /// The round that makes it durable.
    pub(crate) round: u32,
}

/// Control state for the writer thread, including whether the turn is taken.
#[derive(Debug, Default)]
pub(crate) struct Signals {
    pub(crate) end: Option<End>,
    pub(crate) tasks: Tasks,
    pub(crate) is_turn_taken: bool,
    /// Number of waiters for even and for odd rounds.
    pub(crate) waiting: [u32; 2],
    /// The tasks that wait, by ticket.
    wakers: BTreeMap<u64, Waker>,
    /// Everything in the queue was pushed, and nobody waits for it yet.
    pub(crate) is_deferred: bool,
    /// The writer thread looks at the queue every [`PUSH_DELAY`], so a push need not wake it.
    pub(crate) is_watching: bool,
}

/// Work to do after the next round.
#[derive(Debug, Default)]
pub(crate) struct Tasks {
    pub(crate) done: Option<Done>,
    pub(crate) purges: Vec<Purge>,
}

/// A purge request, with a channel for the first retained index.
#[derive(Debug)]
pub(crate) struct Purge {
    pub(crate) upto: u64,
    pub(crate) kept: SyncSender<u64>,
}

impl Tasks {
    pub(crate) const fn is_empty(&self) -> bool {
        self.done.is_none() && self.purges.is_empty()
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum End {
    /// Flush the queue and close the log.
    Stop,
    /// Exit without flushing the queue.
    Abandon,
}

/// The state shared by all threads that write to or wait for the log.
#[derive(Debug)]
pub(crate) struct Commit {
    pub(crate) shared: Arc<Shared>,
    /// The engine, until the writer thread ends.
    engine: Mutex<Option<Engine>>,
    waiters: Waiters,
}

/// State accessed only by the thread that has the turn.
struct Engine {
    /// The log, until it is closed.
    log: Option<Log>,
    on_durable: OnDurable,
    notified: u64,
    jobs: SyncSender<Job>,
}

impl Commit {
    pub(crate) fn new(log: Log, on_durable: OnDurable, jobs: SyncSender<Job>) -> Self {
        let shared = Arc::clone(log.shared());
        let waiters = Waiters { durable_index: log.written_index().into(), ..Waiters::default() };
        let mut engine = Engine { log: Some(log), on_durable, notified: 0, jobs };
        engine.schedule_maintenance();
        Self { shared, engine: Mutex::new(Some(engine)), waiters }
    }

    /// The index of the last durable entry.
    pub(crate) fn durable_index(&self) -> u64 {
        self.waiters.durable_index.load(Ordering::Acquire)
    }

    /// Waits until the operation is durable. Runs its round if the log is idle.
    pub(crate) fn wait(&self, pushed: Pushed) -> Result<(), Error> {
        if self.waiters.is_durable(pushed.ticket) {
            return Ok(());
        }
        let view = self.shared.lock();
        self.outcome(&view, pushed).unwrap_or_else(|| self.complete(view, pushed))
    }

    /// Like [`wait`](Self::wait), but leaves the round to the writer thread, and wakes the task at its end.
    pub(crate) fn poll(&self, pushed: Pushed, waker: &Waker) -> Poll<Result<(), Error>> {
        if self.waiters.is_durable(pushed.ticket) {
            return Poll::Ready(Ok(()));
        }
        let mut view = self.shared.lock();
        if let Some(outcome) = self.outcome(&view, pushed) {
            return Poll::Ready(outcome);
        }
        let replaced = view.signals.wakers.insert(pushed.ticket, waker.clone());
        let is_awake = view.signals.is_turn_taken || view.has_work();
        view.signals.is_deferred &= pushed.round != view.next_round();
        // Dropping a waker may drop its task, which may use the log.
        drop((view, replaced));
        if !is_awake {
            self.shared.changed.notify_one();
        }
        Poll::Pending
    }

    /// The result of an operation whose round has ended. Without one, the round ends after this lock is released.
    fn outcome(&self, view: &View, pushed: Pushed) -> Option<Result<(), Error>> {
        if self.waiters.is_durable(pushed.ticket) {
            return Some(Ok(()));
        }
        view.poisoned.then(|| Err(view.failure()))
    }

    /// Waits for an operation whose round has not ended. Runs the round itself if the log is idle.
    pub(crate) fn complete(
        &self,
        mut view: MutexGuard<'_, View>,
        Pushed { ticket, round }: Pushed,
    ) -> Result<(), Error> {
        view.signals.is_deferred &= round != view.next_round();
        let done = if view.signals.is_turn_taken {
            *view.signals.waiting_for(round) += 1;
            drop(view);
            self.waiters.wait(round, ticket)
        } else {
            view.signals.is_turn_taken = true;
            drop(view);
            let done = self.turn(|engine| self.round(engine, Tasks::default()));
            if self.finish(false) {
                self.shared.changed.notify_one();
            }
            done
        };
        if done { Ok(()) } else { Err(self.shared.lock().failure()) }
    }

    /// The writer thread's loop.
    pub(crate) fn run(&self) -> Result<(), Error> {
        let mut has_turn = false;
        loop {
            let (end, tasks) = self.wait_for_work(has_turn)?;
            let done = match end {
                Some(End::Abandon) => return Ok(()),
                Some(End::Stop) => return self.close(),
                None => self.turn(|engine| self.round(engine, tasks)),
            };
            has_turn = self.finish(done);
        }
    }

    /// Releases the log after the writer thread has ended.
    pub(crate) fn end(&self) {
        drop(self.engine().take());
        // Dropping the senders wakes the callers that wait for a purge.
        self.shared.lock().signals.tasks.purges.clear();
    }

    /// Waits for work and takes the turn.
    fn wait_for_work(&self, mut has_turn: bool) -> Result<(Option<End>, Tasks), Error> {
        let mut view = self.shared.lock();
        while !view.poisoned && !(view.has_work() && (has_turn || !view.signals.is_turn_taken)) {
            view.signals.is_turn_taken &= !has_turn;
            has_turn = false;
            view = self.sleep(view);
        }
        if view.poisoned {
            return Err(Error::Poisoned);
        }
        view.signals.is_turn_taken = true;
        Ok((view.signals.end, std::mem::take(&mut view.signals.tasks)))
    }

    /// Sleeps until there may be work. The timer runs only while entries are being pushed.
    fn sleep<'a>(&self, view: MutexGuard<'a, View>) -> MutexGuard<'a, View> {
        if !view.signals.is_watching {
            return self.shared.wait(view);
        }
        let (round, was_queued) = (view.round(), view.pending_count() > 0);
        let waited = self.shared.changed.wait_timeout(view, PUSH_DELAY);
        let (mut view, _) = waited.unwrap_or_else(PoisonError::into_inner);
        if view.round() == round {
            view.signals.is_deferred &= !was_queued;
            view.signals.is_watching = view.pending_count() > 0;
        }
        view
    }

    fn close(&self) -> Result<(), Error> {
        let closed = self.turn(|engine| engine.log.take().map_or(Ok(()), Log::close));
        if closed { Ok(()) } else { Err(Error::Poisoned) }
    }

    /// Makes the queue durable, then runs `tasks`.
    fn round(&self, engine: &mut Engine, tasks: Tasks) -> Result<(), Error> {
        let log = engine.log.as_mut().expect("the log is open until shutdown");
        let durable = log.commit()?;
        if durable > engine.notified {
            engine.notified = durable;
            self.waiters.durable_index.store(log.written_index(), Ordering::Release);
            self.waiters.durable.store(durable, Ordering::Release);
            (engine.on_durable)(Ok(durable));
        }
        if let Some(done) = tasks.done {
            log.adopt(done)?;
        }
        for Purge { upto, kept } in tasks.purges {
            let first = log.purge(upto)?;
            // The caller may have stopped waiting.
            kept.send(first).unwrap_or_default();
        }
        engine.schedule_maintenance();
        Ok(())
    }

    /// Runs `work` on the log and returns whether it succeeded. An error or panic is reported to all waiters.
    fn turn(&self, work: impl FnOnce(&mut Engine) -> Result<(), Error>) -> bool {
        let mut engine = self.engine();
        let engine = engine.as_mut().expect("no work runs after shutdown");
        let mut turn = Turn { commit: self, engine };
        let result = work(turn.engine);
        let done = result.is_ok();
        if let Err(error) = result {
            turn.fail(error);
        }
        done
    }

    fn engine(&self) -> MutexGuard<'_, Option<Engine>> {
        // After a panic the log is poisoned, and can only be dropped.
        self.engine.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Ends a round: wakes its waiters and releases the turn, unless `keep` is set and work remains. Returns
    /// whether work remains.
    fn finish(&self, keep: bool) -> bool {
        let mut view = self.shared.lock();
        let round = view.round();
        let waiting = std::mem::take(view.signals.waiting_for(round));
        let is_more = view.has_work();
        view.signals.is_turn_taken = is_more && keep;
        let later =
            view.signals.wakers.split_off(&(self.waiters.durable.load(Ordering::Acquire) + 1));
        let wakers = std::mem::replace(&mut view.signals.wakers, later);
        drop(view);
        if waiting > 0 {
            self.waiters.open(round);
        }
        wakers.into_values().for_each(Waker::wake);
        is_more
    }
}

impl Engine {
    fn schedule_maintenance(&mut self) {
        if let Some(job) = self.log.as_mut().and_then(Log::next_job) {
            // Only one job runs at a time, so the channel has capacity. If the thread has ended, the job is not
            // needed.
            drop(self.jobs.send(job));
        }
    }
}

impl fmt::Debug for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Engine").field("notified", &self.notified).finish_non_exhaustive()
    }
}

impl Signals {
    fn waiting_for(&mut self, round: u32) -> &mut u32 {
        let [even, odd] = &mut self.waiting;
        if round.is_multiple_of(2) { even } else { odd }
    }
}

/// Guard for the turn. On a panic it reports failure to all waiters, which would otherwise hang.
struct Turn<'a> {
    commit: &'a Commit,
    engine: &'a mut Engine,
}

impl Turn<'_> {
    fn fail(&mut self, error: Error) {
        let mut view = self.commit.shared.lock();
        view.fail(&error);
        let wakers = std::mem::take(&mut view.signals.wakers);
        drop(view);
        self.commit.waiters.fail();
        wakers.into_values().for_each(Waker::wake);
        self.commit.shared.changed.notify_one();
        (self.engine.on_durable)(Err(error));
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            self.fail(Error::Poisoned);
        }
    }
}

/// The futexes that appenders wait on. The running round and the next one use separate futexes, so the end of one
/// does not wake the other's waiters.
#[derive(Debug, Default)]
struct Waiters {
    /// The newest durable ticket.
    durable: AtomicU64,
    durable_index: AtomicU64,
    failed: AtomicBool,
    /// Two counters, for even and for odd rounds: each changes when such a round ends.
    ends: [AtomicU32; 2],
}

impl Waiters {
    fn is_durable(&self, ticket: u64) -> bool {
        self.durable.load(Ordering::Acquire) >= ticket
    }

    const fn end_of(&self, round: u32) -> &AtomicU32 {
        let [even, odd] = &self.ends;
        if round.is_multiple_of(2) { even } else { odd }
    }

    /// Waits until `ticket`, which belongs to this round, is durable. Returns false if the round failed.
    fn wait(&self, round: u32, ticket: u64) -> bool {
        let end = self.end_of(round);
        loop {
            // Read the counter before the ticket: a round that ends later changes the counter, so the wait returns
            // at once.
            let seen = end.load(Ordering::Acquire);
            if self.is_durable(ticket) {
                return true;
            }
            if self.failed.load(Ordering::Acquire) {
                return false;
            }
            platform::wait(end, seen);
        }
    }

    fn open(&self, round: u32) {
        let end = self.end_of(round);
        end.fetch_add(1, Ordering::Release);
        platform::wake_all(end);
    }

    fn fail(&self) {
        self.failed.store(true, Ordering::Release);
        self.open(0);
        self.open(1);
    }
}
