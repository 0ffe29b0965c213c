//! The disk space and the history work in a node's report, and what the other nodes derive from them.
//!
//! The report's types are sent between nodes as postcard, which is positional. Do not add, reorder or skip fields.

use election::NodeId;
use replication::{ClusterConfig, Member};
use serde::{Deserialize, Serialize};

use super::{CoreStatus, Report, ReportedDiskSpace, Reports};
use crate::{CheckpointFailure, datadir::free_space::FreeSpace};

/// Granularity of reported free space, so that it rarely triggers a report.
pub(super) const SPARE_BYTES: u64 = 16 << 20;
/// Peak disk usage of a file while it moves from the log to the history, as a multiple of its size.
const COPIES_OF_FILE: u64 = 3;

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct StorageReport {
    is_under_pressure: bool,
    pub activity: HistoryActivity,
}

/// The current work of a node's archiver.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct HistoryActivity {
    /// A checkpoint has yet to be written, or a compaction is running.
    pub is_busy: bool,
    /// The progress of a state transfer.
    pub copied_bytes: Option<u64>,
}

/// The outcome of a node's checkpoint check.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct CheckReport {
    /// The last failure, until a checkpoint passes.
    pub failure: Option<CheckpointFailure>,
    /// The node has left out checkpoints, and requests one after this index.
    pub wants_checkpoint_after: Option<u64>,
}

/// The checkpoints that a node offers for comparison.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct ComparisonReport {
    /// The index and the checksum of each, newest first.
    pub checksums: Vec<(u64, u32)>,
    /// A mismatch that does not fail the check, in English.
    pub warning: Option<String>,
}

/// The disk space of the voters that have reported recently.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct ClusterStorage {
    /// The leader or most voters are below their reserve, so new content is refused.
    pub is_full: bool,
    /// The least room above the reserve among the voters that are under pressure. A voter that is already below its
    /// reserve does not count, because the others can continue without it.
    pub room_under_pressure: Option<u64>,
    /// A voter is below its reserve, and all are ready for a checkpoint. Each checkpoint starts a segment, so one that
    /// a node cannot process yet would only take more of its space.
    pub wants_checkpoint: bool,
    /// The checkpoints of a voter fail their check or are disputed, so deleting frees no space there.
    pub cannot_compact: bool,
    /// The most space that must be freed on a voter's host because deleting cannot free any, and that voter.
    pub bytes_to_free: Option<(u64, NodeId)>,
}

impl Report {
    pub fn with_storage(mut self, space: FreeSpace, activity: HistoryActivity) -> Self {
        self.extension.spare = Some(space.spare_bytes() / SPARE_BYTES);
        self.extension.storage =
            StorageReport { is_under_pressure: space.is_under_pressure(), activity };
        self
    }

    pub const fn with_bytes_to_free(mut self, bytes: Option<u64>) -> Self {
        self.extension.bytes_to_free = bytes;
        self
    }

    pub fn with_check(mut self, check: CheckReport, comparison: ComparisonReport) -> Self {
        (self.extension.check, self.extension.comparison) = (check, comparison);
        self
    }

    pub const fn with_dispute(mut self, is_disputed: bool) -> Self {
        self.extension.is_disputed = is_disputed;
        self
    }

    const fn can_compact(&self) -> bool {
        self.extension.check.failure.is_none() && !self.extension.is_disputed
    }

    fn spares_less_than(&self, bytes: u64) -> bool {
        self.extension.spare.is_some_and(|spare| spare.saturating_mul(SPARE_BYTES) < bytes)
    }

    const fn is_below_reserve(&self) -> bool {
        matches!(self.extension.disk_space, Some(ReportedDiskSpace::Low | ReportedDiskSpace::None))
    }
}

impl Reports {
    pub fn storage(&self, view: &CoreStatus) -> ClusterStorage {
        let nodes = self.nodes();
        let (mut storage, mut short, mut is_busy) = (ClusterStorage::default(), 0, false);
        for voter in &view.config.voters {
            let report = nodes.get(&voter.node).and_then(|record| record.report.as_ref());
            let Some((report, _)) = report.filter(|(_, when)| self.is_recent(*when)) else {
                continue;
            };
            is_busy |= report.extension.storage.activity.is_busy;
            let can_compact = report.can_compact();
            storage.cannot_compact |= !can_compact;
            if report.is_below_reserve() {
                short += 1;
                let to_free = report.extension.bytes_to_free.map(|bytes| (bytes, voter.node));
                storage.bytes_to_free = storage.bytes_to_free.max(to_free);
                storage.wants_checkpoint |= can_compact;
                storage.is_full |= view.leader == Some(voter.node);
            } else if report.extension.storage.is_under_pressure {
                let room = report.extension.spare.map(|spare| spare.saturating_mul(SPARE_BYTES));
                storage.room_under_pressure =
                    storage.room_under_pressure.into_iter().chain(room).min();
            }
        }
        storage.is_full |= short > view.config.voters.len() / 2;
        storage.wants_checkpoint &= !is_busy;
        storage
    }

    /// Whether a node requests a checkpoint after the one at `index`. A retry waits while that node's disk is full,
    /// because each checkpoint entry takes some of the reserve.
    pub(crate) fn wants_checkpoint_after(&self, index: u64) -> bool {
        self.nodes().values().filter_map(|record| record.report.as_ref()).any(|(report, _)| {
            report.extension.check.wants_checkpoint_after == Some(index)
                && (report.can_compact() || !report.is_below_reserve())
        })
    }

    /// Whether this node's last checkpoint has failed its check, or is disputed.
    pub fn has_checkpoint_failure(&self) -> bool {
        super::reported(&self.nodes(), |report| !report.can_compact()).contains(&self.me.0)
    }

    /// The highest commit index that a node has reported.
    pub fn highest_commit(&self) -> u64 {
        self.nodes()
            .values()
            .filter_map(|record| Some(record.report.as_ref()?.0.commit))
            .max()
            .unwrap_or(0)
    }

    /// Returns a reachable voter that lacks the disk space for a file of this size, if any. One that is already below
    /// its reserve does not count, because the others can continue without it.
    pub fn lacks_space_for(&self, bytes: u64, config: &ClusterConfig) -> Option<NodeId> {
        let bytes = bytes.saturating_mul(COPIES_OF_FILE);
        self.find_recent(config.voters.iter(), |it| {
            !it.is_below_reserve() && it.spares_less_than(bytes)
        })
    }

    /// Returns a member that recently reported less space than this above its reserve.
    pub fn has_less_space_than(&self, bytes: u64, config: &ClusterConfig) -> Option<NodeId> {
        self.find_recent(config.voters.iter().chain(&config.learners), |it| {
            it.spares_less_than(bytes)
        })
    }

    fn find_recent<'a>(
        &self,
        members: impl Iterator<Item = &'a Member>,
        is_match: impl Fn(&Report) -> bool,
    ) -> Option<NodeId> {
        let nodes = self.nodes();
        members.map(|member| member.node).find(|node| {
            let report = nodes.get(node).and_then(|record| record.report.as_ref());
            report.is_some_and(|(report, when)| self.is_recent(*when) && is_match(report))
        })
    }
}
