//! Thread-safe front end of the log, with asynchronous submits and blocking appends.
//!
//! Invariants:
//! - no timer delays a write that somebody waits for;
//! - the queue is limited in bytes, and callers never block on it;
//! - spares and footers are made on a separate thread, and only the thread that currently writes the log installs
//!   them.
//!
//! See [`crate::writer::group_commit`] for group commit.

pub(crate) mod group_commit;
pub(crate) mod pace;

use std::{
    sync::{
        Arc, MutexGuard,
        mpsc::{Receiver, sync_channel},
    },
    thread::{self, JoinHandle},
};

use bytes::Bytes;

use crate::{
    Entry, EntryKind, Error, Log, Op, Reader,
    format::batch::{FRAME_HEADER_BYTES, frame_bytes},
    log::maintenance::Job,
    shared_view::{Entries, Shared, View},
    writer::{
        group_commit::{Commit, End, Purge, Pushed},
        pace::Pace,
    },
};

/// Called with the newest durable ticket after each sync, and once with the error that stops the log. It runs on
/// the thread that did the write: the writer thread, or a caller of [`Writer::append`]. It must not wait for the
/// writer.
pub type OnDurable = Box<dyn FnMut(Result<u64, Error>) + Send>;

/// The queue is full, or the log has stopped after an error that was passed to `on_durable`. Holds the rejected
/// operation. A full queue has space again after the next `on_durable` call.
#[derive(Debug, Eq, PartialEq)]
pub struct Busy(pub Op);

/// The reason why an append failed or has an unknown outcome.
#[derive(Debug, thiserror::Error)]
pub enum NotAppended {
    /// The queue is full; nothing was accepted.
    #[error("the log's write queue is full")]
    Busy,
    /// The log has stopped. Operations accepted earlier may or may not be recovered.
    #[error(transparent)]
    Failed(#[from] Error),
}

/// A log and its writer thread. Dropping it without [`Writer::stop`] discards queued operations.
#[derive(Debug)]
pub struct Writer {
    commit: Arc<Commit>,
    queue_bytes_max: usize,
    pace: Arc<Pace>,
    thread: Option<JoinHandle<Result<(), Error>>>,
}

impl Writer {
    /// Starts the thread.
    ///
    /// # Errors
    /// If no thread can be started.
    pub fn spawn(log: Log, on_durable: OnDurable) -> Result<Self, Error> {
        let pace = Arc::clone(log.pace());
        let queue_bytes_max = log.options().queue_bytes_max;
        let path = log.path();
        let failed = Error::io("start a thread for", &path);
        // Only one job runs at a time, so sending never blocks.
        let (jobs, queue) = sync_channel(1);
        let commit = Arc::new(Commit::new(log, on_durable, jobs));
        let preparer = {
            let shared = Arc::clone(&commit.shared);
            let prepare = move || prepare(&queue, &shared);
            thread::Builder::new().name("wal-prepare".to_owned()).spawn(prepare).map_err(&failed)?
        };
        let thread = {
            let commit = Arc::clone(&commit);
            let run = move || {
                let result = commit.run();
                commit.end();
                // The thread ends because its channel is closed; an unfinished spare has been cancelled.
                drop(preparer.join());
                result
            };
            thread::Builder::new().name("wal-write".to_owned()).spawn(run).map_err(&failed)?
        };
        Ok(Self { commit, queue_bytes_max, pace, thread: Some(thread) })
    }

    /// Queues `op` without blocking. Readers see its entries immediately. Tickets are consecutive; one rejected
    /// with [`Busy`] must be reused.
    ///
    /// # Errors
    /// [`Busy`], which holds the operation.
    ///
    /// # Panics
    /// As [`Log::stage`].
    pub fn submit(&self, ticket: u64, op: Op) -> Result<(), Busy> {
        let mut view = self.commit.shared.lock();
        if view.poisoned || !self.has_space(&view, op_bytes(&op)) {
            return Err(Busy(op));
        }
        let is_awake = view.signals.is_turn_taken || view.has_work();
        view.stage(ticket, op);
        view.signals.is_deferred = false;
        drop(view);
        if !is_awake {
            self.commit.shared.changed.notify_one();
        }
        Ok(())
    }

    /// Appends an entry per payload, waits until all are durable and returns the last index. The log assigns the
    /// indexes and tickets, so concurrent submitters must look up the next ones. If the log is idle, this thread
    /// writes and syncs without waking another.
    ///
    /// # Errors
    /// [`NotAppended::Busy`] if the queue is full, or the error that stopped the log.
    ///
    /// # Panics
    /// If `term` decreases or a payload is too large.
    pub fn append(
        &self,
        term: u64,
        kind: EntryKind,
        payloads: &[Bytes],
    ) -> Result<u64, NotAppended> {
        let size = payloads.iter().map(|payload| frame_bytes(payload.len())).sum();
        let mut view = self.lock_with_space(size)?;
        let ticket = view.last_ticket() + 1;
        let mut last = view.terms.last.0;
        let mut next = |payload: &Bytes| {
            last += 1;
            Entry::new(last, term, kind, payload.clone())
        };
        let entries = match payloads {
            [payload] => Entries::One(next(payload)),
            _ => payloads.iter().map(next).collect::<Vec<_>>().into(),
        };
        view.stage_entries(ticket, entries);
        let round = view.next_round();
        self.commit.complete(view, Pushed { ticket, round })?;
        Ok(last)
    }

    /// Queues a command like [`append`](Self::append), but leaves the write to the first thread or task that waits
    /// for it. Returns the entry's index as well.
    pub(crate) fn push(&self, term: u64, payload: &[u8]) -> Result<(u64, Pushed), NotAppended> {
        let mut view = self.lock_with_space(frame_bytes(payload.len()))?;
        let payload = view.copy_payload(payload);
        let (index, ticket) = (view.terms.last.0 + 1, view.last_ticket() + 1);
        let pushed = Pushed { ticket, round: view.next_round() };
        view.signals.is_deferred |= view.pending_count() == 0;
        view.stage_entries(
            ticket,
            Entries::One(Entry::new(index, term, EntryKind::Command, payload)),
        );
        if !std::mem::replace(&mut view.signals.is_watching, true) {
            drop(view);
            self.commit.shared.changed.notify_one();
        }
        Ok((index, pushed))
    }

    pub(crate) fn commit(&self) -> &Commit {
        &self.commit
    }

    fn lock_with_space(&self, size: usize) -> Result<MutexGuard<'_, View>, NotAppended> {
        let view = self.commit.shared.lock();
        if view.poisoned {
            return Err(view.failure().into());
        }
        if self.has_space(&view, size) { Ok(view) } else { Err(NotAppended::Busy) }
    }

    /// Returns a handle for purging the log from another thread.
    #[must_use]
    pub fn purger(&self) -> Purger {
        Purger { shared: Arc::clone(&self.commit.shared) }
    }

    fn has_space(&self, view: &View, size: usize) -> bool {
        let queued = view.pending_bytes();
        queued == 0 || queued.saturating_add(size) <= self.queue_bytes_max
    }

    /// Queued bytes.
    #[must_use]
    pub fn queued_bytes(&self) -> usize {
        self.queued().0
    }

    /// Queued bytes and records.
    #[must_use]
    pub fn queued(&self) -> (usize, usize) {
        let view = self.commit.shared.lock();
        (view.pending_bytes(), view.pending_count())
    }

    /// Returns a reader for this log.
    #[must_use]
    pub fn reader(&self) -> Reader {
        Reader::new(Arc::clone(&self.commit.shared))
    }

    /// Flushes the queue, closes the log and joins the thread.
    ///
    /// # Errors
    /// Any write or sync error, including an earlier one.
    pub fn stop(mut self) -> Result<(), Error> {
        self.end(End::Stop)
    }

    pub(crate) fn end(&mut self, end: End) -> Result<(), Error> {
        let Some(thread) = self.thread.take() else { return Ok(()) };
        self.commit.shared.lock().signals.end = Some(end);
        self.pace.cancel();
        self.commit.shared.changed.notify_one();
        // A panic of the thread was reported as an error already.
        let ended = thread.join().unwrap_or(Err(Error::Poisoned));
        ended.map_err(|_poisoned| self.commit.shared.lock().failure())
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        // There is no caller left to report the error to.
        drop(self.end(End::Abandon));
    }
}

/// A handle for purging a [`Writer`]'s log. Cheap to clone and usable from any thread.
#[derive(Clone, Debug)]
pub struct Purger {
    shared: Arc<Shared>,
}

impl Purger {
    /// Runs [`Log::purge`] on the writer thread and returns the first retained index. Blocks for the current write
    /// and four syncs of small files, which also delay newly queued operations. The files are then removed in the
    /// background.
    ///
    /// # Errors
    /// The error that stopped the log, or [`Error::Poisoned`] if it was closed.
    pub fn purge(&self, upto: u64) -> Result<u64, Error> {
        let (kept, first) = sync_channel(1);
        let mut view = self.shared.lock();
        if view.poisoned || view.signals.end.is_some() {
            drop(kept);
        } else {
            view.signals.tasks.purges.push(Purge { upto, kept });
        }
        drop(view);
        self.shared.changed.notify_one();
        first.recv().map_err(|_ended| self.shared.lock().failure())
    }

    /// Waits until every entry that readers can see now is durable.
    ///
    /// # Errors
    /// As [`Purger::purge`].
    pub fn settle(&self) -> Result<(), Error> {
        // A purge waits until the queue is durable; this one drops nothing.
        self.purge(0).map(drop)
    }
}

/// The queue bytes that an operation occupies.
fn op_bytes(op: &Op) -> usize {
    match op {
        Op::Append(entries) => entries.iter().map(|entry| frame_bytes(entry.payload.len())).sum(),
        Op::Repair(entry) => frame_bytes(entry.payload.len()),
        Op::TruncateAfter(_) | Op::HardState(_) | Op::Bind { .. } | Op::Doubt | Op::Settle => {
            2 * FRAME_HEADER_BYTES
        }
    }
}

/// The maintenance thread's loop.
fn prepare(queue: &Receiver<Job>, shared: &Shared) {
    for job in queue {
        let done = job.run();
        shared.lock().signals.tasks.done = Some(done);
        shared.changed.notify_one();
    }
}
