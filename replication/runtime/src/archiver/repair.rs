//! Repairs corrupt parts of checkpoints and history files from other nodes.
//!
//! Invariant: live entries are never abandoned. An entry that no node can provide stays marked as corrupt until a node
//! that has it returns or the entry dies. It is requested again with exponential backoff. It delays erasure only
//! in its own file, and only while the disk returns a read error for it.

use std::sync::Arc;

use replication::{ArchiveRepair, TransferResponse};
use wal::{IndexSet, RottenPart};

use super::{Step, Work, Worker};
use crate::error::StateError;

/// Largest corrupt range that is fetched immediately. Larger ranges are fetched when their file is rewritten.
const IMMEDIATE_REPAIR_MAX: u64 = 4096;

impl Worker {
    /// Repairs a part from a connected node, or schedules a retry.
    pub(super) async fn repair(&mut self, part: RottenPart) -> Result<(), StateError> {
        let archive = &self.store.archive;
        let is_resolved = match part {
            RottenPart::Chunk { id, .. } => {
                !archive.checkpoints().contains(&id)
                    || self.fetch(part, &IndexSet::default()).await?
            }
            RottenPart::Entries { first, last } => {
                let known =
                    self.plan.iter().filter(|_| last.saturating_sub(first) <= IMMEDIATE_REPAIR_MAX);
                let live: IndexSet =
                    known.flat_map(|plan| plan.live().range(first, last)).collect();
                // Fetch small ranges immediately, because a client may be waiting for them.
                let is_resolved = live.next(0).is_none() || self.fetch(part, &live).await?;
                if is_resolved {
                    // Compaction rewrites the corrupt file and finds the missing live entries.
                    self.compact_again().await?;
                } else {
                    self.record_lost(&live);
                }
                is_resolved
            }
        };
        if !is_resolved {
            tracing::error!(?part, "no node can repair the corrupt data now; retrying later");
            self.repair_at = self.next_retry_at();
            self.context.history.queue().unrepaired.push_back(part);
        }
        Ok(())
    }

    /// Fetches live entries that compaction could not read. Returns whether any were repaired.
    pub(super) async fn repair_lost(&self, lost: &IndexSet) -> Result<bool, StateError> {
        let mut is_repaired = false;
        for (first, last) in replication::repair_ranges(lost) {
            if self.fetch(RottenPart::Entries { first, last }, lost).await? {
                is_repaired = true;
            } else {
                tracing::error!(first, last, "no node can repair these corrupt entries now");
            }
        }
        Ok(is_repaired)
    }

    /// Adds those of `suspects` that cannot be read to the lost entries, and forgets the repaired and the dead ones.
    pub(super) fn record_lost(&self, suspects: &IndexSet) {
        let (Some(plan), before) = (&self.plan, self.context.history.lost()) else { return };
        let is_lost = |index: &u64| {
            plan.live().contains(*index)
                && self.store.pick(&[*index]).unwrap_or_default().is_empty()
        };
        let known = before.range(0, u64::MAX).filter(|index| !suspects.contains(*index));
        let lost = known.chain(suspects.range(0, u64::MAX)).filter(is_lost).collect();
        self.context.history.queue().lost = Arc::new(lost);
    }

    /// Repairs a checkpoint chunk, or the `lost` entries in a range, from the first connected node that has any of
    /// it. Returns whether one did.
    pub(super) async fn fetch(
        &self,
        part: RottenPart,
        lost: &IndexSet,
    ) -> Result<bool, StateError> {
        for peer in self.context.reports.connected_peers() {
            let mut repair = ArchiveRepair::new(part);
            while let Some(request) = repair.next_request()
                && let Some(mut response) = self.context.request(peer, request).await
            {
                if let TransferResponse::History { entries, .. } = &mut response {
                    entries.retain(|entry| lost.contains(entry.index));
                }
                repair.take(&self.store.archive, response)?;
            }
            if repair.repaired() > 0 {
                self.context.pause(Step::Worked(Work::Repair)).await;
                tracing::info!(?part, %peer, "repaired corrupt data");
                return Ok(true);
            }
        }
        Ok(false)
    }
}
