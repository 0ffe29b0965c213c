//! The virtual network: connections, independent lanes, and their faults.
//!
//! Each connection between two nodes has an epoch, which is higher than that of all their earlier connections. The
//! two nodes learn of a new or lost connection at different times. A message is delivered only on the connection on
//! which it was sent.

use std::collections::BTreeMap;

use bytes::Bytes;
use election::{Micros, NodeId, VoterId};
use replication::Lane;

use super::{clock::Queue, fault_mix::NetworkConditions, rng::Rng};

/// Maximum number of messages that a blocked direction buffers until the partition heals. Further messages are
/// lost.
const HELD_MESSAGES_MAX: usize = 256;

/// An internal network event.
#[derive(Clone, Debug)]
pub(crate) enum NetEvent {
    /// An attempt to connect two nodes.
    Dial(Pair),
    /// A node learns that it is connected to a peer.
    Up { at: NodeId, peer: NodeId, epoch: u64 },
    /// A node learns that a connection was lost, or was closed by a peer that is shutting down.
    Lost { at: NodeId, peer: NodeId, epoch: u64, stepped_down: bool },
    /// A partitioned connection times out.
    Idle { pair: Pair, epoch: u64 },
    /// A message arrives.
    Arrive(Packet),
}

/// The sender, receiver and lane of a message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Route {
    pub(crate) from: VoterId,
    pub(crate) to: VoterId,
    pub(crate) lane: Lane,
}

/// A message in flight.
#[derive(Clone, Debug)]
pub(crate) struct Packet {
    pub(crate) from: VoterId,
    pub(crate) to: VoterId,
    pub(crate) lane: Lane,
    pub(crate) bytes: Bytes,
    epoch: u64,
    /// The lane's reset count when the message was sent. The message is dropped if the lane has been reset since.
    resets: u64,
}

/// An unordered pair of nodes.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct Pair {
    low: NodeId,
    high: NodeId,
}

/// The decision about an arriving packet.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Admission {
    /// The receiver already knows the packet's connection.
    Deliver,
    /// The receiver must first be notified of the connection with this epoch.
    UpFirst(u64),
    /// The packet's connection was lost, or its lane was reset.
    Drop,
}

#[derive(Debug, Default)]
struct Connection {
    /// The newest epoch, whether or not it is still up.
    epoch: u64,
    up: bool,
    /// Whether a connection attempt is scheduled.
    dialing: bool,
}

#[derive(Debug, Default)]
struct Direction {
    /// Number of partitions that block this direction.
    blocked: u32,
    held: Vec<Packet>,
    /// The epoch of the connection that the sender believes to be up.
    view: Option<u64>,
    /// For each lane, the arrival time of its latest message and its reset count.
    lanes: BTreeMap<Lane, (Micros, u64)>,
}

/// All connections of the cluster.
#[derive(Debug)]
pub(crate) struct Network {
    rng: Rng,
    pub(crate) conditions: NetworkConditions,
    nodes: Vec<NodeId>,
    connections: BTreeMap<Pair, Connection>,
    directions: BTreeMap<(NodeId, NodeId), Direction>,
    /// Number of messages lost, duplicated or reordered so far.
    pub(crate) message_faults: u64,
    /// The messages that were dropped although their link stayed up, which QUIC never does.
    pub(crate) silent_drops: u64,
}

impl Pair {
    pub(crate) fn new(one: NodeId, other: NodeId) -> Self {
        assert_ne!(one, other, "a node needs no connection to itself");
        Self { low: one.min(other), high: one.max(other) }
    }

    pub(crate) const fn nodes(self) -> [NodeId; 2] {
        [self.low, self.high]
    }
}

impl Network {
    pub(crate) fn new(nodes: &[NodeId], conditions: NetworkConditions, rng: Rng) -> Self {
        let (connections, directions) = (BTreeMap::new(), BTreeMap::new());
        let mut network = Self {
            rng,
            conditions,
            connections,
            directions,
            nodes: vec![],
            message_faults: 0,
            silent_drops: 0,
        };
        for &node in nodes {
            network.insert(node);
        }
        network
    }

    /// Adds a node and schedules its connections to all others.
    pub(crate) fn add<E: From<NetEvent>>(&mut self, node: NodeId, queue: &mut Queue<E>) {
        self.insert(node);
        self.dial_all(queue);
    }

    fn insert(&mut self, node: NodeId) {
        for &other in &self.nodes {
            self.connections.insert(Pair::new(node, other), Connection::default());
            self.directions.insert((node, other), Direction::default());
            self.directions.insert((other, node), Direction::default());
        }
        self.nodes.push(node);
    }

    pub(crate) fn pairs(&self) -> Vec<Pair> {
        self.connections.keys().copied().collect()
    }

    /// Schedules a connection attempt for every disconnected pair.
    pub(crate) fn dial_all<E: From<NetEvent>>(&mut self, queue: &mut Queue<E>) {
        for pair in self.pairs() {
            self.dial_later(pair, queue);
        }
    }

    /// Attempts to connect a pair. It succeeds if `reachable` is true and no partition separates them, and is
    /// retried otherwise.
    pub(crate) fn dial<E: From<NetEvent>>(
        &mut self,
        pair: Pair,
        reachable: bool,
        queue: &mut Queue<E>,
    ) {
        let [low, high] = pair.nodes();
        let open = reachable && !self.is_blocked(low, high) && !self.is_blocked(high, low);
        let connection = self.connection(pair);
        connection.dialing = false;
        if connection.up {
            return;
        }
        if !open {
            self.dial_later(pair, queue);
            return;
        }
        connection.epoch += 1;
        connection.up = true;
        let epoch = connection.epoch;
        for (at, peer) in [(low, high), (high, low)] {
            let delay = self.delay_us(Lane::Control);
            queue.after(delay, NetEvent::Up { at, peer, epoch }.into());
        }
    }

    /// Whether the connection with this epoch still exists.
    pub(crate) fn is_up(&self, pair: Pair, epoch: u64) -> bool {
        let current = &self.connections[&pair];
        current.up && current.epoch == epoch
    }

    /// The epoch of the connection that node `at` believes to be up.
    pub(crate) fn known_epoch(&self, at: NodeId, peer: NodeId) -> Option<u64> {
        self.directions[&(at, peer)].view
    }

    /// Records that node `at` learns of a connection. Returns false if it already knew, or if the connection no
    /// longer exists.
    pub(crate) fn learn_up(&mut self, at: NodeId, peer: NodeId, epoch: u64) -> bool {
        if !self.is_up(Pair::new(at, peer), epoch) {
            return false;
        }
        let direction = self.direction(at, peer);
        let is_new = direction.view != Some(epoch);
        direction.view = Some(epoch);
        is_new
    }

    /// Records that node `at` learns of a lost connection. Returns false if it was not using that connection.
    pub(crate) fn learn_lost(&mut self, at: NodeId, peer: NodeId, epoch: u64) -> bool {
        let direction = self.direction(at, peer);
        if direction.view != Some(epoch) {
            return false;
        }
        direction.view = None;
        true
    }

    /// Sends a message, or drops it if the sender has no connection.
    pub(crate) fn send<E: From<NetEvent>>(
        &mut self,
        Route { from, to, lane }: Route,
        bytes: Bytes,
        queue: &mut Queue<E>,
    ) {
        let direction = self.direction(from.node, to.node);
        let Some(epoch) = direction.view else {
            return;
        };
        let resets = direction.lanes.entry(lane).or_default().1;
        let packet = Packet { from, to, lane, bytes, epoch, resets };
        if direction.blocked > 0 {
            if direction.held.len() < HELD_MESSAGES_MAX {
                direction.held.push(packet);
            } else {
                self.message_faults += 1;
            }
            return;
        }
        let log_drop = if lane == Lane::Log { self.conditions.log_drop_per_mille } else { 0 };
        if self.rng.chance(self.conditions.drop_per_mille.max(log_drop)) {
            self.message_faults += 1;
            self.silent_drops += 1;
            return;
        }
        if self.rng.chance(self.conditions.duplicate_per_mille) {
            self.message_faults += 1;
            self.schedule_arrival(packet.clone(), queue);
        }
        self.schedule_arrival(packet, queue);
    }

    /// Decides whether an arriving packet is delivered.
    pub(crate) fn admit(&mut self, packet: &Packet) -> Admission {
        if !self.is_up(Pair::new(packet.from.node, packet.to.node), packet.epoch) {
            return Admission::Drop;
        }
        let sent = self.direction(packet.from.node, packet.to.node);
        if sent.lanes.get(&packet.lane).is_some_and(|&(_, resets)| resets != packet.resets) {
            return Admission::Drop;
        }
        match self.direction(packet.to.node, packet.from.node).view {
            Some(epoch) if epoch == packet.epoch => Admission::Deliver,
            Some(_) | None => Admission::UpFirst(packet.epoch),
        }
    }

    /// Adds a one-way partition.
    pub(crate) fn block<E: From<NetEvent>>(
        &mut self,
        from: NodeId,
        to: NodeId,
        queue: &mut Queue<E>,
    ) {
        self.direction(from, to).blocked += 1;
        let pair = Pair::new(from, to);
        let epoch = self.connection(pair).epoch;
        queue.after(self.conditions.idle_us, NetEvent::Idle { pair, epoch }.into());
    }

    /// Removes a one-way partition. If it was the last one, the buffered messages are delivered, unless the
    /// connection has broken.
    pub(crate) fn unblock<E: From<NetEvent>>(
        &mut self,
        from: NodeId,
        to: NodeId,
        queue: &mut Queue<E>,
    ) {
        let direction = self.direction(from, to);
        direction.blocked = direction.blocked.checked_sub(1).expect("the direction is blocked");
        if direction.blocked > 0 {
            return;
        }
        for packet in std::mem::take(&mut direction.held) {
            self.schedule_arrival(packet, queue);
        }
    }

    /// Handles the idle timeout, which breaks the connection if it is still partitioned.
    pub(crate) fn idle<E: From<NetEvent>>(&mut self, pair: Pair, epoch: u64, queue: &mut Queue<E>) {
        let [low, high] = pair.nodes();
        let is_partitioned = self.is_blocked(low, high) || self.is_blocked(high, low);
        if is_partitioned && self.connection(pair).epoch == epoch {
            self.break_connection(pair, queue);
        }
    }

    /// Breaks a connection and drops its in-flight messages. Each side notices after a random delay, or when the
    /// next connection is established.
    pub(crate) fn break_connection<E: From<NetEvent>>(&mut self, pair: Pair, queue: &mut Queue<E>) {
        let connection = self.connection(pair);
        if !connection.up {
            return;
        }
        connection.up = false;
        let epoch = connection.epoch;
        let [low, high] = pair.nodes();
        for (at, peer) in [(low, high), (high, low)] {
            self.direction(at, peer).held.clear();
            let notice = self.rng.below(self.conditions.idle_us);
            let lost = NetEvent::Lost { at, peer, epoch, stepped_down: false };
            queue.after(notice, lost.into());
        }
        self.dial_later(pair, queue);
    }

    /// Whether all messages delayed by earlier network faults have arrived.
    pub(crate) fn is_calm(&self, now: Micros) -> bool {
        let soon =
            now.plus(Micros(self.conditions.latency_us.iter().max().copied().unwrap_or(0) * 2));
        let mut lanes = self.directions.values().flat_map(|direction| direction.lanes.values());
        lanes.all(|(newest, _)| *newest <= soon)
    }

    /// Whether these nodes are fully connected.
    pub(crate) fn are_connected(&self, nodes: &[NodeId]) -> bool {
        let among = |pair: &Pair| pair.nodes().iter().all(|node| nodes.contains(node));
        self.connections.iter().filter(|(pair, _)| among(pair)).all(|(_, connection)| connection.up)
    }

    /// Breaks all connections of a process that has died.
    pub(crate) fn node_down<E: From<NetEvent>>(&mut self, node: NodeId, queue: &mut Queue<E>) {
        let pairs: Vec<Pair> =
            self.connections.keys().copied().filter(|pair| pair.nodes().contains(&node)).collect();
        for pair in pairs {
            self.break_connection(pair, queue);
            for peer in pair.nodes().into_iter().filter(|&peer| peer != node) {
                self.direction(node, peer).view = None;
            }
        }
    }

    /// Closes a process's connections gracefully, notifying the peers that it can reach.
    pub(crate) fn node_closes<E: From<NetEvent>>(&mut self, node: NodeId, queue: &mut Queue<E>) {
        let peers: Vec<NodeId> =
            self.directions.keys().filter(|&&(from, _)| from == node).map(|&(_, to)| to).collect();
        for at in peers {
            let direction = self.direction(node, at);
            let Some(epoch) = direction.view.filter(|_| direction.blocked == 0) else {
                continue;
            };
            let delay_us = self.delay_us(Lane::Control);
            let closed = NetEvent::Lost { at, peer: node, epoch, stepped_down: true };
            queue.after(delay_us, closed.into());
        }
        self.node_down(node, queue);
    }

    /// Resets a lane, silently dropping its in-flight messages.
    pub(crate) fn reset_lane(&mut self, from: NodeId, to: NodeId, lane: Lane) {
        let (arrival, resets) = self.direction(from, to).lanes.entry(lane).or_default();
        *arrival = Micros(0);
        *resets += 1;
    }

    fn schedule_arrival<E: From<NetEvent>>(&mut self, packet: Packet, queue: &mut Queue<E>) {
        let arrival = queue.now().plus(Micros(self.delay_us(packet.lane)));
        let reorder = self.rng.chance(self.conditions.reorder_per_mille);
        let (newest, _) =
            self.direction(packet.from.node, packet.to.node).lanes.entry(packet.lane).or_default();
        let overtakes = arrival < *newest;
        let arrival = if reorder { arrival } else { arrival.max(*newest) };
        *newest = arrival.max(*newest);
        if reorder && overtakes {
            self.message_faults += 1;
        }
        queue.at(arrival, NetEvent::Arrive(packet).into());
    }

    fn dial_later<E: From<NetEvent>>(&mut self, pair: Pair, queue: &mut Queue<E>) {
        let connection = self.connection(pair);
        if connection.up || connection.dialing {
            return;
        }
        connection.dialing = true;
        let back_off_us = self.rng.within(1_000, self.conditions.redial_us);
        queue.after(back_off_us, NetEvent::Dial(pair).into());
    }

    fn delay_us(&mut self, lane: Lane) -> u64 {
        let [control, log, bulk] = self.conditions.latency_us;
        let latency_us = match lane {
            Lane::Control => control,
            Lane::Log => log,
            Lane::Bulk => bulk,
        };
        let base = self.rng.within(latency_us / 2, latency_us);
        if self.rng.chance(self.conditions.spike_per_mille) { base * 10 } else { base }
    }

    fn is_blocked(&self, from: NodeId, to: NodeId) -> bool {
        self.directions[&(from, to)].blocked > 0
    }

    fn connection(&mut self, pair: Pair) -> &mut Connection {
        self.connections.get_mut(&pair).expect("every pair of nodes has a connection")
    }

    fn direction(&mut self, from: NodeId, to: NodeId) -> &mut Direction {
        self.directions.get_mut(&(from, to)).expect("every pair of nodes has both directions")
    }
}

#[cfg(test)]
mod tests;
