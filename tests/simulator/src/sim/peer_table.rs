//! A model of the transport's peer table (`replication/src/quic/peer.rs`).
//!
//! A process dials only the nodes that it lists. Any other node that connects is a guest: its link causes no events,
//! and its service requests are dropped. The scenarios of forks and slow links need no table, because their members
//! never change, and that of an `App` does without one.

use std::collections::BTreeSet;

use election::NodeId;
use replicated_log::node::PeerEvent;
use replication::{LinkEvent, codec::Packet};

use super::{
    event_loop::World,
    invariants::Checked,
    network::{NetEvent, Pair},
};

/// The peers of one process.
#[derive(Debug, Default)]
pub(super) struct PeerTable {
    listed: BTreeSet<NodeId>,
    guests: BTreeSet<NodeId>,
}

impl PeerTable {
    pub(super) fn is_guest(&self, peer: NodeId) -> bool {
        self.guests.contains(&peer)
    }

    pub(super) fn drops(&self, from: NodeId, packet: &Packet) -> bool {
        self.is_guest(from)
            && match packet {
                Packet::Core(message) => message.is_service_request(),
                Packet::Report(_) | Packet::Presence(_) | Packet::TransferRequest(_) => true,
                Packet::Hello(_)
                | Packet::GenesisRequest
                | Packet::Genesis(_)
                | Packet::TransferResponse(_) => false,
            }
    }
}

impl World {
    /// Admits the guests that are now listed, and closes the links to the nodes that no longer are.
    pub(super) fn set_peers(&mut self, at: NodeId, listed: BTreeSet<NodeId>) {
        let before = std::mem::replace(&mut self.node_mut(at).peers.listed, listed);
        for &peer in before.symmetric_difference(&self.nodes[&at].peers.listed) {
            let Some(epoch) = self.network.known_epoch(at, peer) else { continue };
            if before.contains(&peer) {
                self.network.break_connection(Pair::new(at, peer), &mut self.queue);
                self.queue.after(0, NetEvent::Lost { at, peer, epoch, stepped_down: false }.into());
            } else {
                self.queue.after(0, NetEvent::Up { at, peer, epoch }.into());
            }
        }
    }

    pub(super) fn dial(&mut self, pair: Pair) {
        let now = self.queue.now();
        let [one, other] = pair.nodes().map(|id| &self.nodes[&id]);
        let is_dialled =
            one.peers.listed.contains(&other.id) || other.peers.listed.contains(&one.id);
        let both_run =
            [one, other].iter().all(|node| node.has_process() && node.paused_until <= now);
        self.network.dial(pair, is_dialled && both_run, &mut self.queue);
    }

    /// Handles a new connection, or the admission of a guest.
    pub(super) fn link_up(&mut self, at: NodeId, peer: NodeId, epoch: u64) -> Checked {
        let node = &self.nodes[&at];
        if !node.has_process() || !self.network.is_up(Pair::new(at, peer), epoch) {
            return Ok(());
        }
        // A process that only fetches its data gets the link events of guests too.
        let is_reported = node.peers.listed.contains(&peer) || node.resync.is_some();
        let is_admitted = is_reported && node.peers.is_guest(peer);
        if !self.network.learn_up(at, peer, epoch) && !is_admitted {
            return Ok(());
        }
        let identity = self.nodes[&peer].link_identity().expect("a connected peer has started");
        self.trace_event("link up", at, peer.0, u64::from(!is_reported));
        if is_reported {
            self.node_mut(at).peers.guests.remove(&peer);
            self.record_peer(at, identity);
            return self.on_peer(at, PeerEvent::Link(peer, LinkEvent::Up(identity)));
        }
        self.node_mut(at).peers.guests.insert(peer);
        self.running(at).runtime.node.host.links.insert(peer);
        Ok(())
    }

    pub(super) fn link_lost(&mut self, at: NodeId, peer: NodeId, stepped_down: bool) -> Checked {
        self.trace_event("link lost", at, peer.0, u64::from(stepped_down));
        if self.node_mut(at).peers.guests.remove(&peer) {
            self.running(at).runtime.node.host.links.remove(&peer);
            return Ok(());
        }
        let event = if stepped_down { LinkEvent::SteppedDown } else { LinkEvent::Lost };
        self.on_peer(at, PeerEvent::Link(peer, event))
    }
}
