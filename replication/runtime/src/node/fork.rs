//! The node's part in fork detection: random bits for epoch ids, and the record of forked peers.

use election::VoterId;
use replication::{BatchInput, Input};

use super::{Host, Node};

impl<H: Host> Node<H> {
    /// Gives the core fresh random bits for the next epoch id.
    pub(super) fn renew_entropy(&mut self) {
        let bits = self.host.random();
        self.push_input(Input::Entropy(bits));
    }

    /// Whether this peer's history was found to agree on the current link. The core may not have seen the latest
    /// link event yet.
    pub(super) fn trusts(&self, peer: VoterId) -> bool {
        let is_link_event = |input: &BatchInput| {
            let BatchInput::One(Input::Link { peer: node, .. }) = input else { return false };
            *node == peer.node
        };
        self.replica.trusts(peer) && !self.inputs.iter().any(is_link_event)
    }

    /// Whether this peer's store is known to have a forked history.
    pub(super) fn is_forked(&self, peer: VoterId) -> bool {
        self.watermarks.forks().any(|(store, _)| store == peer)
    }

    /// Stores the forks that the core has found, so that the status names them after a restart too, and forgets
    /// those that no longer exist.
    pub(super) fn record_forks(&mut self) {
        if let Some((from, fork)) = self.shared.history.take_fork() {
            self.push_input(Input::ForkedCheckpoint { from, fork });
        }
        for (store, fork) in self.replica.forks() {
            // The peer's reports describe another history, and it must not be asked for repairs.
            self.shared.reports.lost(store.node);
            let is_known = self.is_forked(store);
            if self.watermarks.set_fork(store, Some(fork.differs_at)) && !is_known {
                tracing::error!(
                    peer = %store.node,
                    index = %fork.differs_at,
                    "forked history: the peer has committed other entries than this node; nothing is exchanged with it"
                );
            }
        }
        let forked = self.watermarks.forks().map(|(store, _)| store);
        let resolved: Vec<VoterId> = forked.filter(|store| self.trusts(*store)).collect();
        for store in resolved {
            self.watermarks.set_fork(store, None);
            self.shared.reports.connected(store);
        }
        // A node outside the configuration counts while it is connected: a founder's second cluster knows no others.
        let mut nodes = Vec::from_iter(self.replica.forks().iter().map(|(store, _)| store.node));
        nodes.retain(|node| {
            self.view.config.member(*node).is_some() || self.host.measure_link(*node).is_ok()
        });
        self.host.publish_forks(nodes);
    }
}

/// Logs that entries are dropped. They are usually unacknowledged. After a fork they may have been acknowledged in
/// the last moments before this node stopped, because the commit index reaches the disk a little late.
pub(super) fn log_truncation(op: &wal::Op) {
    if let wal::Op::TruncateAfter(after) = op {
        tracing::info!(after, "dropping log entries that are not part of the leader's history");
    }
}
