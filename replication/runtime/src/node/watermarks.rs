//! Tracks the peers' watermarks and this node's commit index, and persists them periodically.

use election::{Index, NodeId, VoterId};
use replication::{Message, Replica, Watermark, Watermarks};

use crate::clock::Clock;

/// Minimum report intervals between writes. The file's contents can be this stale.
const WRITE_EVERY: u32 = 4;
const CLOCKS_DIFFER_S: u64 = 2;
/// An idle node stores the time at this interval.
const STORE_TIME_EVERY_US: u64 = 600_000_000;

/// The watermarks, and the schedule of their writes.
#[derive(Debug)]
pub(super) struct WatermarkStore {
    watermarks: Watermarks,
    has_changed: bool,
    /// Report intervals since the file was last written.
    intervals_since_write: u32,
    /// The value of `watermarks.last_ran_us` that last caused a write.
    stored_time_us: u64,
}

impl WatermarkStore {
    pub(super) const fn new(mut watermarks: Watermarks) -> Self {
        watermarks.predates_own = false;
        Self { watermarks, has_changed: false, intervals_since_write: 0, stored_time_us: 0 }
    }

    /// Returns the greeting for a peer: the last known watermark of its store. An empty one says that nothing is known.
    pub(super) fn greeting(&self, peer: VoterId) -> Message {
        Message::Watermark(self.watermarks.of(peer).unwrap_or_default())
    }

    pub(super) fn merge(&mut self, from: VoterId, watermark: Watermark) {
        self.has_changed |= self.watermarks.merge(from, watermark);
    }

    /// Records the clock's times. They are stored with the next write.
    pub(super) fn record_times(&mut self, clock: &Clock) {
        clock.save_times(&mut self.watermarks);
        let time_us = self.watermarks.last_ran_us;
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

    /// Records this node's watermark.
    pub(super) fn record_own(&mut self, replica: &Replica, clock_ahead_s: Option<i64>) {
        let (own, checked) = (replica.watermark(), replica.checked_watermark());
        if checked.is_some() && checked != self.watermarks.own {
            // Until the first write, a crash would count as a reboot.
            if self.watermarks.own.is_none() {
                self.intervals_since_write = WRITE_EVERY;
            }
            (self.watermarks.own, self.has_changed) = (checked, true);
        }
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
    }

    /// Passes changed watermarks to `store`. Called once per report interval.
    pub(super) fn store_if_due(&mut self, store: impl FnOnce(&Watermarks) -> bool) {
        self.intervals_since_write += 1;
        // While the disk is busy, the next report tries again.
        if self.has_changed && self.intervals_since_write >= WRITE_EVERY && store(&self.watermarks)
        {
            (self.has_changed, self.intervals_since_write) = (false, 0);
        }
    }

    pub(super) fn into_inner(self) -> Watermarks {
        self.watermarks
    }
}

/// Logs an error if the message shows that its sender's store was rolled back. The sender logs it too, because it is
/// sent only once, on a new link that another may replace.
pub(super) fn log_rollback(sender: NodeId, message: &Message) {
    if let Message::RolledBack { held } = message {
        tracing::error!(
            peer = %sender,
            term = held.term.0,
            index = held.index.0,
            "the disk of node {sender} was restored from an older copy, or a duplicate of it is running: it lacks \
             entries that it had, and cannot vote until the other nodes have repaired it"
        );
    }
}
