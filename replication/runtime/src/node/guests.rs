//! State transfer from a leader that is a guest, because it joined after this node's newest configuration.
//!
//! The archiver uses only peers that are recorded as connected. A guest's link causes no events, so the node derives
//! them here.

use election::{NodeId, VoterId};

use super::{Host, Node};

impl<H: Host> Node<H> {
    /// Records the leader as connected, unless a link event has done so.
    pub(super) fn add_guest_source(&mut self, leader: VoterId) {
        if self.shared.reports.connected_peers().iter().all(|peer| peer.node != leader.node) {
            self.guest_sources.insert(leader.node);
            self.shared.reports.connected(leader);
        }
    }

    /// Ends the wait for a guest whose link was lost or replaced. The leader repeats its offer of a checkpoint.
    pub(super) fn remove_guest_source(&mut self, node: NodeId) {
        if self.guest_sources.remove(&node) {
            self.shared.reports.lost(node);
            self.shared.history.on_link_change(node);
        }
    }

    pub(super) fn check_guest_links(&mut self) {
        for node in self.guest_sources.clone() {
            if self.host.measure_link(node).is_err() {
                self.remove_guest_source(node);
            }
        }
    }
}
