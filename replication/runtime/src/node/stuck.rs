//! Detects that this node's disk keeps it from following the log. Such a node is not ready, and passes its clients on.
//!
//! A full disk alone is not enough. If all disks are full, every node still has all committed entries, and an owner
//! needs one of them to delete content.

use election::Micros;
use replication::DiskSpace;

use super::{Host, Node};

/// The time without progress after which a node counts as stuck. Committed entries normally arrive much sooner.
const STUCK_AFTER: Micros = Micros::from_millis(500);

#[derive(Debug, Default)]
pub(super) struct StuckDetector {
    /// The applied index at which the node lacks committed entries, and since when.
    behind: Option<(u64, Micros)>,
}

impl StuckDetector {
    /// Returns whether the node has been behind at the same index for [`STUCK_AFTER`].
    fn sample(&mut self, now: Micros, behind_at: Option<u64>) -> bool {
        let unchanged = self.behind.filter(|(applied, _)| Some(*applied) == behind_at);
        self.behind = unchanged.or_else(|| Some((behind_at?, now)));
        self.behind.is_some_and(|(_, since)| now.since(since) >= STUCK_AFTER)
    }
}

impl<H: Host> Node<H> {
    pub(super) fn detect_stuck(&mut self, is_disk_stalled: bool) {
        let is_full = self.view.disk_space == DiskSpace::None;
        let applied = self.shared.applier.applied();
        let is_behind =
            (is_full || is_disk_stalled) && applied < self.shared.reports.highest_commit();
        let is_stuck =
            self.stuck.sample(self.shared.clock.monotonic(), is_behind.then_some(applied));
        self.view.stuck = is_stuck.then_some(if is_full {
            "this node cannot follow the log, because its disk is full"
        } else {
            "this node cannot follow the log, because its disk completes no write"
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_stuck_only_while_it_is_behind_without_progress() {
        let mut detector = StuckDetector::default();
        for (now_ms, behind_at, is_stuck) in [
            (0, Some(1), false),
            (499, Some(1), false),
            (500, Some(1), true),
            (600, Some(2), false),
            (1_100, Some(2), true),
            (1_200, None, false),
            (9_000, Some(2), false),
        ] {
            assert_eq!(
                detector.sample(Micros::from_millis(now_ms), behind_at),
                is_stuck,
                "{now_ms}"
            );
        }
    }
}
