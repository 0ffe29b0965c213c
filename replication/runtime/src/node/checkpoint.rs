//! Schedules checkpoints and tracks the start of the log.

use election::{EntryId, Index, Micros, Term};
use replication::{Input, Role};
use wal::Reader;

use super::{Host, Node};
use crate::applier::CheckpointUrgency;

/// Time after which an unfulfilled checkpoint request is repeated.
const RETRY_AFTER: Micros = Micros::from_millis(1_000);
/// A restart replays this many commands within the second for which a sole voter waits anyway.
const REPLAYED_ENTRIES_MAX: u64 = 100_000;
/// The shortest interval between checkpoints that only the number of entries causes.
const ENTRIES_INTERVAL_MIN: Micros = Micros::from_millis(60_000);
/// The shortest interval between checkpoints that free disk space. It is longer than the delay of the nodes' reports.
const RECLAIM_INTERVAL_MIN: Micros = Micros::from_millis(3_000);
/// The rate at which such checkpoints may write, so that steady deletions do not keep the disks busy.
const RECLAIM_BYTES_PER_S: u64 = 16 << 20;

/// The last checkpoint request and log start that were passed to the core.
#[derive(Debug)]
pub(super) struct CheckpointSchedule {
    /// The first entry that the log can hold.
    first: u64,
    /// The newest checkpoint at the time of the last request, and that time.
    requested: Option<(u64, Micros)>,
    /// The last log index at that time, or before this node became leader. The applier may still reach a checkpoint
    /// entry up to here.
    upto: u64,
    started: Micros,
}

impl CheckpointSchedule {
    pub(super) fn new(reader: &Reader, now: Micros) -> Self {
        let (first, upto) = reader.bounds();
        Self { first, requested: None, upto, started: now }
    }
}

impl<H: Host> Node<H> {
    /// Requests a checkpoint if one is due.
    pub(super) fn schedule_checkpoint(&mut self) {
        let (now, last) = (self.shared.clock.monotonic(), self.shared.store.reader.bounds().1);
        let urgency = self.shared.applier.urgency();
        let requested = self.checkpoints.requested.filter(|(before, _)| *before == urgency.last);
        let is_pending = requested.is_some_and(|(_, when)| now.since(when) < RETRY_AFTER);
        if self.view.role != Role::Leader {
            self.checkpoints.upto = last;
        } else if !is_pending
            && self.shared.applier.applied() >= self.checkpoints.upto
            && self.is_due(now, urgency)
        {
            (self.checkpoints.requested, self.checkpoints.upto) = (Some((urgency.last, now)), last);
            self.push_input(Input::Checkpoint);
        }
    }

    /// Reports a new start of the log to the core.
    pub(super) fn report_purge(&mut self) {
        let first = self.shared.store.reader.bounds().0;
        if first > self.checkpoints.first
            && let Some(term) = self.shared.store.reader.term_of(first - 1)
        {
            self.checkpoints.first = first;
            let base = EntryId { term: Term(term), index: Index(first - 1) };
            self.push_input(Input::Purged { base });
        }
    }

    /// Large checkpoints are taken less often, so that in a burst they cause no more writes than the log does.
    fn is_due(
        &self,
        now: Micros,
        CheckpointUrgency { last, log_bytes, further_commands, due_us }: CheckpointUrgency,
    ) -> bool {
        let enough = self.shared.setup.checkpoint_bytes.max(self.shared.history.checkpoint_bytes());
        let since = self.checkpoints.requested.map_or(self.checkpoints.started, |(_, when)| when);
        let entries = self.shared.applier.applied() - last + further_commands;
        let reclaim_interval = Micros::from_millis(
            self.shared.history.checkpoint_bytes() / RECLAIM_BYTES_PER_S * 1_000,
        );
        // Deleted content leaves the disks only after checkpoints, so a full disk does not wait for their deadline.
        let frees_space = due_us.is_some()
            && self.view.storage.wants_checkpoint
            && now.since(since) >= reclaim_interval.max(RECLAIM_INTERVAL_MIN);
        log_bytes >= enough
            || frees_space
            || self.shared.reports.wants_checkpoint_after(last)
            || is_replay_long(entries, now.since(since), enough)
            || due_us.is_some_and(|due| due <= self.shared.clock.cluster_time_us())
    }
}

/// The limit grows with the bytes between checkpoints, which the operator or a large checkpoint has raised.
fn is_replay_long(entries: u64, elapsed: Micros, checkpoint_bytes: u64) -> bool {
    entries >= REPLAYED_ENTRIES_MAX.max(checkpoint_bytes / 512) && elapsed >= ENTRIES_INTERVAL_MIN
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_entries_cause_a_checkpoint_at_most_once_a_minute() {
        let is_due = |entries, seconds: u64, mib: u64| {
            is_replay_long(entries, Micros::from_millis(seconds * 1_000), mib << 20)
        };
        assert!(is_due(100_000, 60, 48) && is_due(1_000_000, 60, 480));
        assert!(!is_due(99_999, 60, 48) && !is_due(1_000_000, 59, 48) && !is_due(100_000, 60, 480));
    }
}
