//! Compaction after a checkpoint: moves live entries to history files, purges the log, and erases dead entries by
//! their deadline.

use election::Micros;
use wal::{IndexSet, RetainFilter, Store};

use super::{Step, Work, Worker, warn_of_full_disk};
use crate::{datadir::free_space::FreeSpace, error::StateError, history::PendingCheckpoint};

/// The time between the purges of two nodes. Discarding a segment's blocks takes up to about this long.
const PURGE_TURN: Micros = Micros::from_millis(100);

/// The entries that are live as of the newest checkpoint, and the erasure deadline.
#[derive(Debug)]
pub(super) struct CompactionPlan {
    filter: RetainFilter,
    /// Deadline for erasing all dead entries, or `None` if none remain.
    pub(super) erase_at: Option<Micros>,
}

/// The extent to which a compaction has done its work.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Compacted {
    All,
    /// Live entries are unreadable, or the worker is stopping.
    Partly,
    OutOfSpace,
}

impl CompactionPlan {
    pub(super) fn live(&self) -> &IndexSet {
        &self.filter.live
    }
}

impl Worker {
    /// Compacts according to `state`, which is that of the newest readable checkpoint.
    pub(super) async fn plan_compaction(
        &mut self,
        state: &dyn PendingCheckpoint,
    ) -> Result<(), StateError> {
        let Store { archive, reader } = &self.store;
        let Some(filter) = archive.sieve(reader, state.at().index.0, || state.live()) else {
            return Ok(());
        };
        self.backoff = self.context.tuning.repair_backoff.0;
        // Erasure needs two checkpoints, each of which may already have taken a quarter of the erasure period.
        let within =
            Micros(state.times().erase_within_us / 4).min(self.context.tuning.erase_delay_max);
        let before = self.plan.as_ref().and_then(|plan| plan.erase_at);
        let erase_at = earliest(before, self.context.now().plus(within));
        if filter.upto >= reader.bounds().0 {
            self.wait_for_turn_to_purge(erase_at).await;
        }
        self.plan = Some(CompactionPlan { filter, erase_at: Some(erase_at) });
        self.compact_again().await
    }

    /// Purges corrupt entries before the newest checkpoint, fetching the live ones from other nodes. Returns false
    /// if that failed and a newer checkpoint, with fewer live entries, is needed.
    pub(super) async fn purge_corrupt(&mut self) -> Result<bool, StateError> {
        let Some(CompactionPlan { filter, .. }) = &self.plan else { return Ok(false) };
        let live_at = filter.live_at;
        let lost = self.store.reader.faulty();
        if lost.first().is_none_or(|range| range.last > live_at) {
            return Ok(false);
        }
        self.compact(live_at, false).await?;
        Ok(self.store.reader.bounds().0 > live_at)
    }

    /// Erases all dead entries from the disk.
    pub(super) async fn erase(&mut self) -> Result<(), StateError> {
        let Some(CompactionPlan { filter, .. }) = &self.plan else { return Ok(()) };
        let retry_at = match self.compact(filter.upto, true).await? {
            Compacted::All => None,
            Compacted::Partly => Some(self.next_retry_at()),
            Compacted::OutOfSpace => {
                Some(self.context.now().plus(self.context.tuning.disk_full_retry))
            }
        };
        if let Some(CompactionPlan { erase_at, .. }) = &mut self.plan {
            *erase_at = retry_at;
        }
        Ok(())
    }

    /// Compacts again according to the newest checkpoint, and schedules a retry if that is incomplete.
    pub(super) async fn compact_again(&mut self) -> Result<(), StateError> {
        let Some(CompactionPlan { filter, .. }) = &self.plan else { return Ok(()) };
        match self.compact(filter.upto, false).await? {
            Compacted::All if self.store.archive.has_mixed_files() => {
                let next_at = self.context.now().plus(self.context.tuning.split_interval);
                self.context.history.queue().compact_at.get_or_insert(next_at);
            }
            Compacted::All => {}
            Compacted::Partly => {
                let retry_at = self.next_retry_at();
                if let Some(CompactionPlan { erase_at, .. }) = &mut self.plan {
                    *erase_at = Some(earliest(*erase_at, retry_at));
                }
            }
            Compacted::OutOfSpace => {
                self.context.history.queue().compact_at =
                    Some(self.context.now().plus(self.context.tuning.disk_full_retry));
            }
        }
        Ok(())
    }

    /// Moves entries up to `upto` into the history and purges them from the log.
    async fn compact(&mut self, upto: u64, erases: bool) -> Result<Compacted, StateError> {
        self.context.history.queue().is_compacting = true;
        let compacted = self.rewrite_history(upto, erases).await;
        self.context.history.queue().is_compacting = false;
        let compacted = match compacted {
            // Nothing is lost: the log keeps every entry that was not moved to the history.
            Err(StateError::Log(error)) if error.is_full() => {
                warn_of_full_disk(&error);
                Compacted::OutOfSpace
            }
            compacted => compacted?,
        };
        let history = self.store.archive.upto();
        // Purging the part that was moved makes room for the rest.
        if history >= upto || compacted == Compacted::OutOfSpace {
            let first = self.context.purge(history).await?;
            tracing::debug!(upto, first, "the log is purged");
        }
        Ok(compacted)
    }

    /// Deleting a segment can stall a disk, which a quorum hides only if the nodes take turns. Erasure, a full
    /// disk and the next checkpoint do not wait.
    async fn wait_for_turn_to_purge(&self, erase_at: Micros) {
        let context = &self.context;
        if context.host.free_space().is_some_and(FreeSpace::is_under_pressure) {
            return;
        }
        let before = context
            .reports
            .connected_peers()
            .iter()
            .filter(|peer| peer.node < context.node)
            .count();
        let until = context.now().plus(PURGE_TURN.times(before as u64)).min(erase_at);
        let may_wait = || {
            let queue = context.history.queue();
            !queue.is_stopping && queue.states.len() <= 1 && queue.compact_at.is_none()
        };
        while context.now() < until && may_wait() {
            context.pause(Step::Wait(until)).await;
        }
    }

    async fn rewrite_history(&mut self, upto: u64, erases: bool) -> Result<Compacted, StateError> {
        let Store { archive, reader } = self.store.clone();
        let mut has_failed_repair = false;
        loop {
            let Some(CompactionPlan { filter, .. }) = &self.plan else { return Ok(Compacted::All) };
            let mut compaction =
                archive.compact(&reader, RetainFilter { upto, erases, ..filter.clone() });
            if let Some(room) = self.context.host.free_space().and_then(FreeSpace::compaction_room)
            {
                compaction = compaction.within(room);
            }
            if has_failed_repair {
                compaction = compaction.despite_damage();
            }
            let mut started = self.context.now();
            while compaction.step(self.context.tuning.compaction_step_bytes)? {
                // Sleep as long as the step took, to leave disk time for other work.
                let took = self.context.now().since(started);
                self.context.pause(Step::Worked(Work::Compaction)).await;
                self.context.sleep(took).await;
                if self.context.is_stopping() {
                    return Ok(Compacted::Partly);
                }
                started = self.context.now();
            }
            let lost = compaction.lost();
            self.context
                .pause(Step::Worked(Work::Compacted { lost: lost.count(0, u64::MAX) }))
                .await;
            if compaction.is_out_of_room() {
                return Ok(Compacted::OutOfSpace);
            } else if has_failed_repair {
                return Ok(Compacted::Partly);
            } else if lost.next(0).is_none() {
                self.record_lost(lost);
                return Ok(Compacted::All);
            } else if !self.repair_lost(lost).await? {
                self.record_lost(lost);
                if !erases {
                    return Ok(Compacted::Partly);
                }
                has_failed_repair = true;
            }
        }
    }
}

/// A new checkpoint can bring the erasure deadline forward, but never postpones it.
fn earliest(before: Option<Micros>, now: Micros) -> Micros {
    before.map_or(now, |before| before.min(now))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn erasure_deadline_only_moves_earlier() {
        let (soon, late) = (Micros(1), Micros(2));
        assert_eq!(earliest(None, late), late);
        assert_eq!(earliest(Some(late), soon), soon);
        assert_eq!(earliest(Some(soon), late), soon);
    }
}
