//! Connects processes through the virtual network, for the scenarios in which every node dials every other.

use election::{NodeId, VoterId};
use replicated_log::node::PeerEvent;
use replication::{LinkEvent, codec};

use super::{
    clock::Queue,
    invariants::{Checked, violated},
    network::{Admission, NetEvent, Network, Packet},
};

/// A scenario without a [peer table](super::peer_table).
pub(super) trait Mesh {
    type Event: From<NetEvent>;

    fn network(&mut self) -> (&mut Network, &mut Queue<Self::Event>);

    fn ids(&self) -> Vec<NodeId>;

    /// Returns the identity of the node's process, if it has one.
    fn identity(&self, node: NodeId) -> Option<VoterId>;

    fn on_peer(&mut self, node: NodeId, event: PeerEvent) -> Checked;

    /// Begins or ends a partition between this node and all others.
    fn isolate(&mut self, node: NodeId, blocks: bool) {
        let peers = self.ids().into_iter().filter(|peer| *peer != node);
        let (network, queue) = self.network();
        for (from, to) in peers.flat_map(|peer| [(node, peer), (peer, node)]) {
            if blocks {
                network.block(from, to, queue);
            } else {
                network.unblock(from, to, queue);
            }
        }
    }

    fn network_event(&mut self, event: NetEvent) -> Checked {
        match event {
            NetEvent::Dial(pair) => {
                let is_up = pair.nodes().iter().all(|node| self.identity(*node).is_some());
                let (network, queue) = self.network();
                network.dial(pair, is_up, queue);
                Ok(())
            }
            NetEvent::Up { at, peer, epoch } => self.link_up(at, peer, epoch),
            NetEvent::Lost { at, peer, epoch, stepped_down } => {
                if !self.network().0.learn_lost(at, peer, epoch) {
                    return Ok(());
                }
                let event = if stepped_down { LinkEvent::SteppedDown } else { LinkEvent::Lost };
                self.on_peer(at, PeerEvent::Link(peer, event))
            }
            NetEvent::Idle { pair, epoch } => {
                let (network, queue) = self.network();
                network.idle(pair, epoch, queue);
                Ok(())
            }
            NetEvent::Arrive(packet) => self.arrive(packet),
        }
    }

    fn link_up(&mut self, node: NodeId, peer: NodeId, epoch: u64) -> Checked {
        match [node, peer].map(|end| self.identity(end)) {
            [Some(_), Some(voter)] if self.network().0.learn_up(node, peer, epoch) => {
                self.on_peer(node, PeerEvent::Link(peer, LinkEvent::Up(voter)))
            }
            _ => Ok(()),
        }
    }

    fn arrive(&mut self, packet: Packet) -> Checked {
        let (from, to) = (packet.from, packet.to);
        match self.network().0.admit(&packet) {
            Admission::Drop => return Ok(()),
            Admission::UpFirst(epoch) => self.link_up(to.node, from.node, epoch)?,
            Admission::Deliver => {}
        }
        let Ok(packet) = codec::decode(packet.bytes) else {
            return violated(format!("{from} sent an unreadable message"));
        };
        // The real transport drops every packet for another store.
        if self.identity(to.node) != Some(to) {
            return Ok(());
        }
        self.on_peer(to.node, PeerEvent::Packet(from, packet))
    }
}
