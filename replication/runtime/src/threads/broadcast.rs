//! The queues of the broadcast channel, between the node and the application. Neither waits for the other.

use bytes::Bytes;
use tokio::sync::mpsc;

use crate::node::Broadcast;

/// Capacity of the queue in each direction. Further packets are dropped.
const QUEUED_PACKETS_MAX: usize = 64;

/// The application's end.
#[derive(Debug)]
pub struct BroadcastChannels {
    pub incoming: mpsc::Receiver<Broadcast>,
    /// Packets for all peers.
    pub outgoing: mpsc::Sender<Bytes>,
}

/// The node's end.
#[derive(Debug)]
pub struct BroadcastRelay {
    incoming: mpsc::Sender<Broadcast>,
    outgoing: mpsc::Receiver<Bytes>,
}

impl BroadcastRelay {
    /// Creates both ends.
    #[must_use]
    pub fn new() -> (Self, BroadcastChannels) {
        let (incoming, incoming_receiver) = mpsc::channel(QUEUED_PACKETS_MAX);
        let (outgoing_sender, outgoing) = mpsc::channel(QUEUED_PACKETS_MAX);
        (
            Self { incoming, outgoing },
            BroadcastChannels { incoming: incoming_receiver, outgoing: outgoing_sender },
        )
    }

    /// Waits for a packet to broadcast. Cancel safe.
    pub(super) async fn next_outgoing(&mut self) -> Option<Bytes> {
        self.outgoing.recv().await
    }

    /// Passes on an event, or drops it if the queue is full.
    pub(super) fn deliver(&self, broadcast: Broadcast) {
        drop(self.incoming.try_send(broadcast));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_beyond_the_queue_limit_are_dropped() {
        let (relay, channels) = BroadcastRelay::new();
        for _ in 0..=QUEUED_PACKETS_MAX {
            relay.deliver(Broadcast::Packet(Bytes::new()));
        }
        assert_eq!(channels.incoming.len(), QUEUED_PACKETS_MAX);
    }
}
