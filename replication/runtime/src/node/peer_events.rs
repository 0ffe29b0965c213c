//! Packets and link changes from the peers.
//!
//! The application's broadcasts pass through the node because it knows which peers share its history. In a forked one,
//! the same id may mean something else.

use bytes::Bytes;
use election::{Micros, NodeId, VoterId};
use replication::{Halt, Input, Lane, LinkEvent, Message, codec::Packet};

use super::{Broadcast, Host, Node, PeerEvent, watermarks::log_rollback};

impl<H: Host> Node<H> {
    pub fn on_peer(&mut self, event: PeerEvent) {
        match event {
            PeerEvent::Packet(from, packet) => self.on_packet(from, packet),
            PeerEvent::Link(peer, event) => self.on_link(peer, event),
            PeerEvent::DuplicateProcess(by) => self.halted = Some(Halt::DuplicateProcess { by }),
        }
    }

    /// Sends the application's packet to the connected peers that share this node's history.
    pub fn broadcast(&mut self, packet: &Bytes) {
        for peer in &self.broadcast_peers {
            if self.trusts(*peer) {
                self.host.send(*peer, Lane::Bulk, Packet::Presence(packet.clone()));
            }
        }
    }

    /// Updates the recipients of broadcasts, and notifies the application of new ones.
    pub(super) fn update_broadcast_peers(&mut self) {
        let mut peers = self.shared.reports.connected_peers();
        peers.retain(|peer| self.trusts(*peer));
        if peers.iter().any(|peer| !self.broadcast_peers.contains(peer)) {
            self.host.deliver(Broadcast::Connected);
        }
        self.broadcast_peers = peers;
    }

    /// Passes the longer of a pair's fence timeouts to the core, if it has changed.
    pub(super) fn update_fence_timeout(&mut self, peer: NodeId) {
        let Some(own_ms) = self.shared.setup.fence_timeout_ms else { return };
        let timeout_ms = own_ms.max(self.shared.reports.fence_timeout_ms(peer).unwrap_or(0));
        if self.fence_timeouts_ms.insert(peer, timeout_ms) != Some(timeout_ms) {
            self.push_input(Input::FenceTimeout {
                peer,
                timeout: Micros(timeout_ms.saturating_mul(1_000)),
            });
        }
    }

    /// Tells a peer how much its disk has held.
    pub(super) fn greet(&mut self, peer: VoterId) {
        self.host.send(peer, Lane::Control, Packet::Core(self.watermarks.greeting(peer)));
    }

    /// Tells all peers if this node has halted on an older copy of its disk, so that they stop waiting for it. The first
    /// report follows a new link, and is lost if a simultaneous dial replaces that.
    pub fn repeat_rollback(&mut self, halt: &Halt) {
        let Halt::RolledBack { held, .. } = *halt else { return };
        for peer in self.shared.reports.connected_peers() {
            self.host.send(peer, Lane::Control, Packet::Core(Message::RolledBack { held }));
        }
    }

    fn on_packet(&mut self, from: VoterId, packet: Packet) {
        match packet {
            Packet::Core(message) => self.on_message(from, message),
            Packet::Report(_) | Packet::Presence(_) | Packet::TransferResponse(_)
                if !self.trusts(from) => {}
            Packet::Report(bytes) => self.on_report(from, &bytes),
            Packet::Presence(bytes) => self.host.deliver(Broadcast::Packet(bytes)),
            Packet::TransferResponse(response) => {
                self.shared.history.on_response(from.node, response);
            }
            // A node that has lost its checkpoints skips the history comparison and verifies what it receives.
            Packet::TransferRequest(_) if self.is_forked(from) => {}
            Packet::TransferRequest(request) => self.host.serve_transfer(from, request),
            Packet::GenesisRequest => {
                self.host.send(
                    from,
                    Lane::Bulk,
                    Packet::Genesis(self.shared.setup.genesis_bytes.clone()),
                );
            }
            // This node already has a genesis, and the transport handles the greeting.
            Packet::Genesis(_) | Packet::Hello(_) => {}
        }
    }

    fn on_message(&mut self, from: VoterId, message: Message) {
        if matches!(message, Message::Bind { .. }) {
            self.shared.reports.join_requested(from);
        }
        // A peer asks at the start of every link, also of a guest's, which causes no event here. It asks again while it
        // awaits the greeting.
        if matches!(message, Message::Lineage(report) if report.needs_reply) {
            self.remove_guest_source(from.node);
            self.greet(from);
        }
        self.has_leader_contact |= self.view.leader == Some(from.node);
        log_rollback(from.node, &message);
        if let Message::RolledBack { held } = message {
            self.shared.reports.rolled_back(from.node, held.index);
        }
        self.commit_notifier.on_message(from, &message);
        if message.is_forward() {
            self.gather.push(Input::Message { from, message }, &mut self.inputs);
        } else {
            self.push_input(Input::Message { from, message });
        }
    }

    fn on_link(&mut self, peer: NodeId, event: LinkEvent) {
        self.guest_sources.remove(&peer);
        match event {
            LinkEvent::Up(voter) => {
                // The greeting must precede any vote request to this peer.
                self.greet(voter);
                // The core would otherwise send entries from its cache that were purged a moment ago.
                self.report_purge();
                self.shared.reports.connected(voter);
                self.seen_peers.insert(peer);
                self.host.find_lock(voter);
                let method = |node: &NodeId| Some((*node, self.host.fence_method(*node)?));
                self.push_input(Input::FenceMethods(
                    self.seen_peers.iter().filter_map(method).collect(),
                ));
            }
            LinkEvent::Lost | LinkEvent::SteppedDown => self.shared.reports.lost(peer),
        }
        tracing::debug!(%peer, ?event, "link");
        self.shared.history.on_link_change(peer);
        // The core relies on no message outliving its link.
        self.gather.release(&mut self.inputs);
        self.push_input(Input::Link { peer, event });
    }
}
