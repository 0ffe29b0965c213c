//! The leader's failure detector.
//!
//! Removing a voter costs a copy, so a slow one stays. A voter counts as failed if it is silent, if its disk is
//! stalled or full, or if it acknowledges nothing for [`NO_PROGRESS_MAX`].

use election::{Micros, NodeId};

use super::Core;
use crate::{Now, RemovalReason};

/// A node counts as responsive if it responded within this many heartbeats.
const RESPONSIVE_HEARTBEATS: u64 = 3;

/// The time for which a voter that reports no fault may lack entries without acknowledging any. The largest append
/// takes a quarter of this on the worst supported link.
pub(crate) const NO_PROGRESS_MAX: Micros = Micros::from_millis(30_000);

impl Core {
    /// The time for which the node has counted as failed.
    pub(crate) fn unresponsive_for(&self, now: Now, node: NodeId) -> Micros {
        let progress = self.lead.as_ref().and_then(|lead| lead.peers.get(&node));
        let stuck_since = progress.and_then(|progress| {
            let is_healthy = progress.fitness.is_some_and(|fit| fit.has_space && !fit.stalled);
            Some(progress.stuck_since?.plus(if is_healthy { NO_PROGRESS_MAX } else { Micros(0) }))
        });
        let since = stuck_since.into_iter().fold(self.last_contact(node), Micros::min);
        // Time during which this node was paused does not count against the peer.
        let since = since.max(self.recently_resumed(now, node).unwrap_or_default());
        now.monotonic.since(since.plus(self.slack))
    }

    /// Restarts the wait for an acknowledgement when a former leader responds to a proposal that this node forwarded as
    /// a follower. The appends are queued after those proposals, which can take minutes on a slow link.
    pub(crate) fn on_backlog_delivered(&mut self, node: NodeId) {
        if let Some(progress) = self.lead.as_mut().and_then(|lead| lead.peers.get_mut(&node)) {
            progress.stuck_since = None;
        }
    }

    /// Whether the node has responded to this leader recently.
    pub(super) fn is_responsive(&self, now: Now, node: NodeId) -> bool {
        let window = self.timing.heartbeat.times(RESPONSIVE_HEARTBEATS).plus(self.slack);
        let peer = self.lead.as_ref().and_then(|lead| lead.peers.get(&node));
        let last_response = peer.and_then(|peer| peer.last_response);
        node == self.me.node
            || last_response
                .is_some_and(|last_response| now.monotonic.since(last_response) < window)
    }

    /// The reason to log for the automatic removal of this voter.
    pub(super) fn removal_reason(&self, now: Now, node: NodeId) -> RemovalReason {
        if self.is_shutting_down(node) || self.announced_shutdown(node) {
            return RemovalReason::Shutdown;
        }
        let has_consented = self.solo.request.is_some_and(|request| request.by.is_none());
        let fitness = self.lead.as_ref().and_then(|lead| lead.peers.get(&node)?.fitness);
        match fitness.filter(|_| self.is_responsive(now, node)) {
            Some(fitness) if fitness.stalled => RemovalReason::DiskStalled,
            Some(fitness) if !fitness.has_space => RemovalReason::DiskFull,
            None if !has_consented => RemovalReason::Silent,
            Some(_) | None => RemovalReason::NoProgress,
        }
    }
}
