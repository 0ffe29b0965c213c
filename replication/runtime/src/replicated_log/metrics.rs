//! The counters of a node.

use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use replication::{Lane, Outcome};

use super::ReplicatedLog;
use crate::{
    StateMachine,
    threads::{Leadership, Monitor, timed_io::FileKind},
};

/// One node's totals since it was opened.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub struct Metrics {
    /// The commands that were proposed on this node and committed.
    pub proposals_committed: u64,
    /// The attempts that were queued here and then not accepted.
    pub proposals_refused: u64,
    /// The attempts whose outcome the node could not learn.
    pub proposals_unknown: u64,
    /// The terms in which this node has known a leader.
    pub leader_changes: u64,
    /// The consensus messages that it has sent.
    pub messages_sent: u64,
    /// The fsyncs of its log, checkpoints and history files.
    pub syncs: u64,
    /// The time that they took.
    pub sync_time: Duration,
    /// The bytes that they made durable.
    pub synced_bytes: u64,
    /// The times that a [`Replicated`](crate::Replicated) has opened this node again, with a copied or rebuilt state.
    pub reopenings: u64,
}

#[derive(Debug, Default)]
pub(super) struct Counters {
    committed: AtomicU64,
    refused: AtomicU64,
    unknown: AtomicU64,
    leaders: AtomicU64,
    /// The newest term that `leaders` has counted.
    led_term: AtomicU64,
    sent: AtomicU64,
    syncs: AtomicU64,
    sync_us: AtomicU64,
    synced_bytes: AtomicU64,
    pub(super) free_bytes: AtomicU64,
}

impl<S: StateMachine> ReplicatedLog<S> {
    /// Returns this node's counters. [`status`](Self::status) has the gauges.
    #[must_use]
    pub fn metrics(&self) -> Metrics {
        let Some(counters) = self.directory.as_ref().map(|it| &it.counters) else {
            return Metrics::default();
        };
        Metrics {
            proposals_committed: counters.committed.load(Relaxed),
            proposals_refused: counters.refused.load(Relaxed),
            proposals_unknown: counters.unknown.load(Relaxed),
            leader_changes: counters.leaders.load(Relaxed),
            messages_sent: counters.sent.load(Relaxed),
            syncs: counters.syncs.load(Relaxed),
            sync_time: Duration::from_micros(counters.sync_us.load(Relaxed)),
            synced_bytes: counters.synced_bytes.load(Relaxed),
            reopenings: 0,
        }
    }
}

impl Monitor for Counters {
    fn role_changed(&self, _: Leadership, after: Leadership) {
        if after.leader.is_some() && self.led_term.swap(after.term.0, Relaxed) != after.term.0 {
            self.leaders.fetch_add(1, Relaxed);
        }
    }

    fn sent(&self, _: Lane) {
        self.sent.fetch_add(1, Relaxed);
    }

    fn proposals_ended(&self, outcome: Outcome, count: u64) {
        let counter = match outcome {
            Outcome::Committed(_) => &self.committed,
            Outcome::NotAccepted(_) => &self.refused,
            Outcome::Unknown => &self.unknown,
        };
        counter.fetch_add(count, Relaxed);
    }

    fn synced(&self, _: FileKind, took: Duration, written: u64) {
        self.syncs.fetch_add(1, Relaxed);
        self.sync_us.fetch_add(u64::try_from(took.as_micros()).unwrap_or(0), Relaxed);
        self.synced_bytes.fetch_add(written, Relaxed);
    }

    fn free_space(&self, bytes: u64) {
        self.free_bytes.store(bytes, Relaxed);
    }
}
