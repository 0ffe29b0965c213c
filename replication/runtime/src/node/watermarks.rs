//! Tracks the peers' watermarks and this node's commit index, and persists them periodically.

use std::{
    io,
    sync::mpsc::{SyncSender, sync_channel},
    thread,
    time::Duration,
};

use election::{Index, NodeId, VoterId};
use replication::{Message, Watermark, Watermarks};
use tokio::{task::spawn_blocking, time::sleep};

use super::CoreError;
use crate::datadir::peer_watermarks::WatermarkFile;

/// Minimum report intervals between writes. The file's contents can be this stale.
const WRITE_EVERY: u32 = 4;
const CLOCKS_DIFFER_S: u64 = 2;
/// An idle node stores the time at this interval.
const STORE_TIME_EVERY_US: u64 = 600_000_000;
/// Time allowed for sent messages to leave the process.
const HALT_FLUSH_DELAY: Duration = Duration::from_millis(50);

/// The watermarks and the thread that persists them.
#[derive(Debug)]
pub struct WatermarkStore {
    watermarks: Watermarks,
    /// `None` if there is no file or a write failed. Writing is not retried until the next start.
    writer: Option<Writer>,
    has_changed: bool,
    /// Report intervals since the file was last written.
    intervals_since_write: u32,
    /// The value of `watermarks.last_ran_us` that last caused a write.
    stored_time_us: u64,
}

/// The thread that writes the file, one state at a time.
#[derive(Debug)]
struct Writer {
    states: SyncSender<Watermarks>,
    thread: thread::JoinHandle<()>,
}

impl WatermarkStore {
    /// Starts from the opened file and the watermarks that it held.
    pub fn new(file: Option<WatermarkFile>, watermarks: Watermarks) -> Self {
        let writer = file.and_then(|file| Writer::start(file).map_err(log_write_failure).ok());
        Self { watermarks, writer, has_changed: false, intervals_since_write: 0, stored_time_us: 0 }
    }

    /// Returns the greeting for a peer: the last known watermark of its store.
    pub(super) fn greeting(&self, peer: VoterId) -> Option<Message> {
        self.watermarks.of(peer).map(Message::Watermark)
    }

    pub(super) fn merge(&mut self, from: VoterId, watermark: Watermark) {
        self.has_changed |= self.watermarks.merge(from, watermark);
    }

    /// Records that the node runs at this time. It is stored with the next write.
    pub(super) fn record_time(&mut self, time_us: u64) {
        self.watermarks.last_ran_us = time_us;
        if time_us.abs_diff(self.stored_time_us) >= STORE_TIME_EVERY_US {
            (self.stored_time_us, self.has_changed) = (time_us, true);
        }
    }

    /// Sets or clears the fork record of a store. Returns whether it changed.
    pub(super) fn set_fork(&mut self, store: VoterId, differs_at: Option<Index>) -> bool {
        let is_new = self.watermarks.set_fork(store, differs_at);
        self.has_changed |= is_new;
        is_new
    }

    pub(super) fn forks(&self) -> impl Iterator<Item = (VoterId, Index)> {
        self.watermarks.forks()
    }

    /// Records this node's watermark. Called once per report interval.
    pub(super) fn record_own(&mut self, own: Watermark, clock_ahead_s: Option<i64>) {
        let clock_ahead_s = clock_ahead_s.unwrap_or(self.watermarks.clock_ahead_s);
        // Correct clocks differ by less than this, so smaller changes are ignored.
        if clock_ahead_s.abs_diff(self.watermarks.clock_ahead_s) > CLOCKS_DIFFER_S {
            self.watermarks.clock_ahead_s = clock_ahead_s;
            self.has_changed = true;
        }
        if own.held > self.watermarks.committed {
            self.watermarks.committed = own.held;
            self.has_changed = true;
        }
        self.intervals_since_write += 1;
        if self.has_changed && self.intervals_since_write >= WRITE_EVERY {
            let writer = self.writer.as_ref();
            // While the disk is busy, the next report tries again.
            if writer.is_none_or(|writer| writer.states.try_send(self.watermarks.clone()).is_ok()) {
                (self.has_changed, self.intervals_since_write) = (false, 0);
            }
        }
    }

    /// Writes the file a final time before the process exits.
    pub(super) async fn close(mut self, own: Watermark) {
        self.record_own(own, None);
        let Some(Writer { states, thread }) = self.writer else { return };
        let last = move || {
            // A failed writer has already logged its error.
            drop(states.send(self.watermarks));
            drop(states);
            drop(thread.join());
        };
        drop(spawn_blocking(last).await);
    }
}

impl Writer {
    fn start(mut file: WatermarkFile) -> io::Result<Self> {
        let (states, updates) = sync_channel::<Watermarks>(1);
        let write = move || {
            if let Some(error) = updates.iter().find_map(|watermarks| file.write(&watermarks).err())
            {
                log_write_failure(error);
            }
        };
        let thread = thread::Builder::new().name("seen".to_owned()).spawn(write)?;
        Ok(Self { states, thread })
    }
}

/// Logs a write failure. The WAL is on the same disk, and its error explains the fix.
#[expect(clippy::needless_pass_by_value, reason = "the error is consumed here")]
fn log_write_failure(error: io::Error) {
    tracing::warn!(%error, "cannot save the peers' watermarks; not retrying until the next start");
}

/// After a consensus halt, waits for the messages that explain it to reach the peers.
pub(super) async fn on_fatal(error: CoreError) -> CoreError {
    if matches!(error, CoreError::Halted { .. }) {
        sleep(HALT_FLUSH_DELAY).await;
    }
    error
}

/// Logs an error if the message shows that this node's store was rolled back.
pub(super) fn log_rollback(peer: NodeId, message: &Message) {
    if let Message::RolledBack { held } = message {
        tracing::error!(
            %peer,
            term = held.term.0,
            index = held.index.0,
            "this node's disk was restored from an older copy, or a duplicate of it is running: it lacks \
             entries that it had, and cannot vote until the other nodes have repaired it"
        );
    }
}
