//! Compaction after a checkpoint: moves live entries to history files, purges the log, and erases dead entries by
//! their deadline.

use std::time::{Duration, Instant};

use wal::{IndexSet, Sieve};

use super::{
    CheckpointWorker, DISK_FULL_RETRY, REPAIR_BACKOFF_MIN, StateError, Store, warn_of_full_disk,
};
use crate::datadir::free_space::FreeSpace;

/// Bytes that are read and written in one step.
const STEP_BYTES: usize = 1 << 20;

/// The entries that are live as of the newest checkpoint, and the erasure deadline.
#[derive(Debug)]
pub(super) struct CompactionPlan {
    sieve: Sieve,
    /// Deadline for erasing all dead entries, or `None` if none remain.
    pub(super) erase_at: Option<Instant>,
}

/// The extent to which a compaction has done its work.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Compacted {
    All,
    /// A file with unreadable live entries is unchanged, or the worker is stopping.
    Partly,
    OutOfSpace,
}

impl CompactionPlan {
    pub(super) fn live(&self) -> &IndexSet {
        &self.sieve.live
    }
}

impl CheckpointWorker {
    /// Compacts according to `state`, which is that of the newest readable checkpoint.
    pub(super) fn plan_compaction(&mut self, state: &chat::State) -> Result<(), StateError> {
        let live = || state.live().collect();
        let Store { archive, reader } = &self.parts.store;
        let Some(sieve) = archive.sieve(reader, state.applied(), live) else { return Ok(()) };
        self.backoff = REPAIR_BACKOFF_MIN;
        // Erasure needs two checkpoints, each of which may already have taken a quarter of the erasure period.
        let within = Duration::from_micros(state.erase_within_us() / 4);
        let before = self.plan.as_ref().and_then(|plan| plan.erase_at);
        let erase_at = Some(earliest(before, Instant::now() + within));
        self.plan = Some(CompactionPlan { sieve, erase_at });
        self.compact_again()
    }

    /// Purges corrupt entries before the newest checkpoint, fetching the live ones from other nodes. Returns false
    /// if that failed and a newer checkpoint, with fewer live entries, is needed.
    pub(super) fn purge_corrupt(&mut self) -> Result<bool, StateError> {
        let Some(CompactionPlan { sieve, .. }) = &self.plan else { return Ok(false) };
        let live_at = sieve.live_at;
        let lost = self.parts.store.reader.faulty();
        if lost.first().is_none_or(|range| range.last > live_at) {
            return Ok(false);
        }
        self.compact(live_at, false)?;
        Ok(self.parts.store.reader.bounds().0 > live_at)
    }

    /// Erases all dead entries from the disk.
    pub(super) fn erase(&mut self) -> Result<(), StateError> {
        let Some(CompactionPlan { sieve, .. }) = &self.plan else { return Ok(()) };
        let retry_at = match self.compact(sieve.upto, true)? {
            Compacted::All => None,
            Compacted::Partly => Some(self.next_retry_at()),
            Compacted::OutOfSpace => Some(Instant::now() + DISK_FULL_RETRY),
        };
        if let Some(CompactionPlan { erase_at, .. }) = &mut self.plan {
            *erase_at = retry_at;
        }
        Ok(())
    }

    /// Compacts again according to the newest checkpoint, and schedules a retry if that is incomplete.
    pub(super) fn compact_again(&mut self) -> Result<(), StateError> {
        let Some(CompactionPlan { sieve, .. }) = &self.plan else { return Ok(()) };
        match self.compact(sieve.upto, false)? {
            Compacted::All => {}
            Compacted::Partly => {
                let retry_at = self.next_retry_at();
                if let Some(CompactionPlan { erase_at, .. }) = &mut self.plan {
                    *erase_at = Some(earliest(*erase_at, retry_at));
                }
            }
            Compacted::OutOfSpace => {
                self.shared.queue().compact_at = Some(Instant::now() + DISK_FULL_RETRY);
            }
        }
        Ok(())
    }

    /// Moves entries up to `upto` into the history and purges them from the log.
    fn compact(&mut self, upto: u64, erases: bool) -> Result<Compacted, StateError> {
        self.shared.queue().is_compacting = true;
        let compacted = self.rewrite_history(upto, erases);
        self.shared.queue().is_compacting = false;
        let compacted = match compacted {
            // Nothing is lost: the log keeps every entry that was not moved to the history.
            Err(StateError::Log(error)) if error.is_full() => {
                warn_of_full_disk(&error);
                Compacted::OutOfSpace
            }
            compacted => compacted?,
        };
        let history = self.parts.store.archive.upto();
        // Purging the part that was moved makes room for the rest.
        if history >= upto || compacted == Compacted::OutOfSpace {
            let first = self.parts.purger.purge(history)?;
            tracing::debug!(upto, first, "the log is purged");
        }
        Ok(compacted)
    }

    fn rewrite_history(&mut self, upto: u64, erases: bool) -> Result<Compacted, StateError> {
        let Store { archive, reader } = self.parts.store.clone();
        loop {
            let Some(CompactionPlan { sieve, .. }) = &self.plan else { return Ok(Compacted::All) };
            let mut compaction = archive.compact(&reader, Sieve { upto, erases, ..sieve.clone() });
            if let Some(room) = self.parts.disk.measure().ok().and_then(FreeSpace::compaction_room)
            {
                compaction = compaction.within(room);
            }
            let mut started = Instant::now();
            while compaction.step(STEP_BYTES)? {
                // Sleep as long as the step took, to leave disk time for other work.
                self.sleep(started.elapsed());
                if self.is_stopping() {
                    return Ok(Compacted::Partly);
                }
                started = Instant::now();
            }
            let lost = compaction.lost();
            if compaction.is_out_of_room() {
                return Ok(Compacted::OutOfSpace);
            } else if lost.next(0).is_none() {
                return Ok(Compacted::All);
            } else if !self.repair_lost(lost)? {
                return Ok(Compacted::Partly);
            }
        }
    }
}

/// A new checkpoint can bring the erasure deadline forward, but never postpones it.
fn earliest(before: Option<Instant>, now: Instant) -> Instant {
    before.map_or(now, |before| before.min(now))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn erasure_deadline_only_moves_earlier() {
        let hour = Duration::from_secs(3_600);
        let soon = Instant::now() + hour;
        let late = soon + hour;
        assert_eq!(earliest(None, late), late);
        assert_eq!(earliest(Some(late), soon), soon);
        assert_eq!(earliest(Some(soon), late), soon);
    }
}
