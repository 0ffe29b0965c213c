//! Relays presence packets between the service layer and the peers. They pass through the driver because it knows
//! which peers share this node's history: in a forked one, the same account id may be another person.
//!
//! The driver never decodes a packet and never waits for the presence task.

use bytes::Bytes;
use election::VoterId;
use tokio::sync::mpsc;

use super::Driver;
use crate::presence::{PeerChannels, PeerEvent};

/// Capacity of the queue in each direction. Further packets are dropped.
const QUEUED_PACKETS_MAX: usize = 64;

/// The driver's end of the queues to the presence task.
#[derive(Debug)]
pub struct PresenceRelay {
    incoming: mpsc::Sender<PeerEvent>,
    outgoing: mpsc::Receiver<Bytes>,
    /// The connected peers that shared this node's history at the last check.
    peers: Vec<VoterId>,
}

impl PresenceRelay {
    /// Creates the driver's end and the presence task's end.
    #[must_use]
    pub fn new() -> (Self, PeerChannels) {
        let (incoming, incoming_receiver) = mpsc::channel(QUEUED_PACKETS_MAX);
        let (outgoing_sender, outgoing) = mpsc::channel(QUEUED_PACKETS_MAX);
        let channels = PeerChannels { incoming: incoming_receiver, outgoing: outgoing_sender };
        (Self { incoming, outgoing, peers: Vec::new() }, channels)
    }

    /// Waits for a packet to broadcast. Cancel safe.
    pub(super) async fn next_outgoing(&mut self) -> Option<Bytes> {
        self.outgoing.recv().await
    }

    /// Passes on a peer's packet, or drops it if the queue is full.
    pub(super) fn on_packet(&self, packet: Bytes) {
        drop(self.incoming.try_send(PeerEvent::Packet(packet)));
    }
}

impl Driver {
    pub(super) fn broadcast_presence(&self, packet: &Bytes) {
        for peer in self.parts.presence.peers.iter().filter(|peer| self.trusts(**peer)) {
            self.parts.transport.send_presence(*peer, packet.clone());
        }
    }

    /// Updates the recipients of broadcasts, and notifies the presence task of new ones.
    pub(super) fn update_presence_peers(&mut self) {
        let mut peers = self.parts.reports.connected_peers();
        peers.retain(|peer| self.trusts(*peer));
        let relay = &mut self.parts.presence;
        if peers.iter().any(|peer| !relay.peers.contains(peer)) {
            drop(relay.incoming.try_send(PeerEvent::Connected));
        }
        relay.peers = peers;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_beyond_the_queue_limit_are_dropped() {
        let (relay, channels) = PresenceRelay::new();
        for _ in 0..=QUEUED_PACKETS_MAX {
            relay.on_packet(Bytes::new());
        }
        assert_eq!(channels.incoming.len(), QUEUED_PACKETS_MAX);
    }
}
