//! Links with a distance, a rate, a queue and packet loss, as QUIC's reliable streams show them to a node.
//!
//! Nothing is lost or reordered on a stream. A lost packet instead holds up all later messages of its lane until it
//! has been sent again. The control lane overtakes the data that waits in the sender, but not the data in the
//! network's queue.

use std::collections::BTreeMap;

use election::{Micros, NodeId};
use replication::{Lane, LinkSample, RttSamples};

use crate::sim::rng::Rng;

const PACKET_BYTES: u64 = 1_400;
/// The time beyond a round trip that a sender needs to notice a lost packet.
const LOSS_DETECTION_US: u64 = 25_000;
/// The loss on the links of a node with a bad connection.
const HEAVY_LOSS_PER_MILLE: u64 = 300;
/// The longest round trips of the routes to which the links change.
const ROUTE_RTTS_US: [u64; 5] = [1_000, 20_000, 100_000, 250_000, 300_000];
/// A sender with less data than this to send, in time, causes no queue.
const LIGHT_BACKLOG_US: u64 = 5_000;

/// The conditions of one seed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Profile {
    /// The longest round trip.
    rtt_us: u64,
    loss_per_mille: u64,
    /// The rate of each node's uplink, which its links share.
    bytes_per_s: u64,
    queue_us: u64,
}

pub(super) struct Links {
    pub(super) profile: Profile,
    /// A node with a bad connection.
    pub(super) lossy: Option<NodeId>,
    rng: Rng,
    directions: BTreeMap<(NodeId, NodeId), Direction>,
}

#[derive(Default)]
struct Direction {
    rtt_us: u64,
    is_up: bool,
    /// The number of the current connection.
    connection: u64,
    /// The time from which the network's queue has grown, and the time at which the last waiting data leaves.
    busy: (Micros, Micros),
    last_arrival: BTreeMap<Lane, Micros>,
    sample: LinkSample,
    /// The round-trip times of the packets in flight, by the time at which their ACK arrives.
    acks: BTreeMap<Micros, Micros>,

    rtts: RttSamples,
}

impl Direction {
    /// The delay that this link's data causes in the network. Slow start fills the queue as fast as the link drains
    /// it, and the queue holds no more than the data that is waiting.
    fn queue(&self, now: Micros) -> Micros {
        now.since(self.busy.0).min(self.busy.1.since(now))
    }

    fn expect_ack(&mut self, now: Micros, rtt_us: u64) {
        self.acks.insert(now.plus(Micros(rtt_us)), Micros(rtt_us));
    }
}

impl Links {
    pub(super) fn new(nodes: &[NodeId], mut rng: Rng) -> Self {
        let profile = Profile {
            rtt_us: *rng.pick(&[2_000, 20_000, 100_000, 100_000, 250_000, 300_000]),
            loss_per_mille: *rng.pick(&[0, 0, 10, 20]),
            bytes_per_s: *rng.pick(&[625_000, 1_250_000, 12_500_000]),
            queue_us: *rng.pick(&[20_000, 100_000, 600_000]),
        };
        let (nearest_us, mut directions) =
            (profile.rtt_us / rng.pick(&[1, 1, 10]), BTreeMap::new());
        for (at, &one) in nodes.iter().enumerate() {
            for &other in &nodes[..at] {
                let rtt_us = rng.within(nearest_us, profile.rtt_us);
                let sample = LinkSample { rtt: Micros(rtt_us), ..LinkSample::default() };
                for ends in [(one, other), (other, one)] {
                    directions.insert(ends, Direction { rtt_us, sample, ..Direction::default() });
                }
            }
        }
        Self { profile, lossy: None, rng, directions }
    }

    /// Gives all links this round trip, no loss and an ample rate.
    pub(super) fn set_clean(&mut self, rtt_us: u64) {
        self.profile = Profile { rtt_us, loss_per_mille: 0, bytes_per_s: 1 << 30, queue_us: 0 };
        for direction in self.directions.values_mut() {
            direction.rtt_us = rtt_us;
        }
    }

    /// Moves all links to routes that are much longer or much shorter. Returns whether they are longer.
    pub(super) fn change_routes(&mut self) -> bool {
        let before_us = self.profile.rtt_us;
        let differs = |rtt_us: &u64| *rtt_us > 4 * before_us || before_us > 4 * *rtt_us;
        let routes: Vec<u64> = ROUTE_RTTS_US.into_iter().filter(differs).collect();
        self.profile.rtt_us = *self.rng.pick(&routes);
        for direction in self.directions.values_mut() {
            direction.rtt_us = direction.rtt_us * self.profile.rtt_us / before_us;
        }
        self.profile.rtt_us > before_us
    }

    /// The longest round trip of a node's links, without queueing.
    pub(super) fn longest_rtt(&self, node: NodeId) -> Micros {
        let links = self.directions.iter().filter(|((from, _), _)| *from == node);
        Micros(links.map(|(_, direction)| direction.rtt_us).max().unwrap_or(0))
    }

    /// Whether a node's round trip to a majority is much shorter than another's, without queueing.
    pub(super) fn is_better_placed(&self, node: NodeId, than: NodeId) -> bool {
        let quorum_rtt_us = |node: NodeId| {
            let links = self.directions.iter().filter(|((from, _), _)| *from == node);
            let mut rtts: Vec<u64> = links.map(|(_, direction)| direction.rtt_us).collect();
            rtts.sort_unstable();
            rtts[rtts.len() / 2 - 1]
        };
        3 * quorum_rtt_us(node) < 2 * quorum_rtt_us(than)
    }

    /// Opens a node's connections that are down, and returns both directions of each.
    pub(super) fn connect(&mut self, node: NodeId) -> Vec<(NodeId, NodeId)> {
        let down = self.of(node).filter(|(_, direction)| !direction.is_up);
        down.map(|(ends, direction)| {
            (direction.is_up, direction.connection) = (true, direction.connection + 1);
            direction.acks.clear();
            *ends
        })
        .collect()
    }

    /// Ends a node's connections without notifying anybody. Their unsent data is dropped, so it no longer fills an
    /// uplink. Returns the longest time that it would still have taken.
    pub(super) fn cut_off(&mut self, now: Micros, node: NodeId) -> Micros {
        let backlogs = self.of(node).map(|(_, direction)| {
            direction.is_up = false;
            direction.last_arrival.clear();
            std::mem::take(&mut direction.busy).1.since(now)
        });
        backlogs.max().unwrap_or_default()
    }

    /// The number of the current connection, if there is one.
    pub(super) fn connection(&self, ends: (NodeId, NodeId)) -> Option<u64> {
        self.directions.get(&ends).filter(|it| it.is_up).map(|it| it.connection)
    }

    /// Sends a message, and returns when it arrives.
    pub(super) fn send(
        &mut self,
        now: Micros,
        ends: (NodeId, NodeId),
        lane: Lane,
        bytes: u64,
    ) -> Micros {
        let Profile { loss_per_mille, bytes_per_s, .. } = self.profile;
        let loss_per_mille =
            if self.is_lossy(ends) { HEAVY_LOSS_PER_MILLE } else { loss_per_mille };
        let (queue_us, rtt_us) = (self.queue_us(now, ends.0), self.loaded_rtt_us(now, ends));
        let peers = self.directions.keys().filter(|(from, _)| *from == ends.0).count() as u64;
        let direction = self.directions.get_mut(&ends).expect("both are nodes");
        if lane != Lane::Control {
            // Under loss, a plain Cubic sender reaches about this window (Mathis et al., 1997).
            let window =
                PACKET_BYTES * (1_500_000_000 / (loss_per_mille * 1_000_000).max(1)).isqrt();
            let rate = (bytes_per_s / peers).min(window * 1_000_000 / direction.rtt_us);
            // A queue that has almost drained grows again from its current length, and does not jump.
            let (since, until) = (now.since(direction.queue(now)), direction.busy.1.max(now));
            direction.busy = (since, until.plus(Micros(bytes * 1_000_000 / rate)));
        }
        let (packets, mut retransmissions) = (bytes.div_ceil(PACKET_BYTES), 0);
        for _ in 0..packets {
            let losses = (0..).take_while(|_| self.rng.chance(loss_per_mille)).count() as u64;
            direction.sample.lost += losses;
            retransmissions = losses.max(retransmissions);
        }
        direction.sample.sent += packets;
        direction.sample.bytes += bytes;
        direction.expect_ack(now, rtt_us);
        let flight_us = direction.rtt_us * self.rng.within(45, 55) / 100;
        let departure = if lane == Lane::Control {
            self.control_departure(now, ends, retransmissions)
        } else {
            let first = now.plus(Micros(queue_us)).max(direction.busy.1);
            first.plus(Micros(retransmissions * (rtt_us + LOSS_DETECTION_US)))
        };
        let arrival = departure.plus(Micros(flight_us));
        let direction = self.directions.get_mut(&ends).expect("both are nodes");
        let last = direction.last_arrival.entry(lane).or_default();
        *last = arrival.max(*last);
        *last
    }

    /// The time at which a control message leaves the network's queue. Each retransmission meets the queue of its own
    /// time, which may have grown or drained.
    fn control_departure(
        &self,
        now: Micros,
        ends: (NodeId, NodeId),
        retransmissions: u64,
    ) -> Micros {
        let sent = (0..retransmissions).fold(now, |sent, _| {
            sent.plus(Micros(self.loaded_rtt_us(sent, ends) + LOSS_DETECTION_US))
        });
        sent.plus(Micros(self.queue_us(sent, ends.0)))
    }

    /// Returns the transport's measurements. Like QUIC's, the smoothed round-trip time follows a change only gradually.
    pub(super) fn sample(
        &mut self,
        now: Micros,
        ends: (NodeId, NodeId),
    ) -> Option<(LinkSample, RttSamples)> {
        self.connection(ends)?;
        // A lost acknowledgement looks like a longer round trip.
        let factor = if self.is_lossy(ends) { self.rng.within(1, 3) } else { 1 };
        let rtt_us = self.loaded_rtt_us(now, ends);
        let direction = self.directions.get_mut(&ends)?;
        direction.sample.rtt = Micros((7 * direction.sample.rtt.0 + rtt_us * factor) / 8);
        for (at, rtt) in direction.acks.extract_if(..=now, |_, _| true) {
            direction.rtts.add(rtt.times(factor), direction.busy.1.since(at).0 > LIGHT_BACKLOG_US);
        }
        Some((direction.sample, direction.rtts.take()))
    }

    fn is_lossy(&self, ends: (NodeId, NodeId)) -> bool {
        self.lossy.is_some_and(|node| node == ends.0 || node == ends.1)
    }

    fn loaded_rtt_us(&self, now: Micros, ends: (NodeId, NodeId)) -> u64 {
        self.directions[&ends].rtt_us + self.queue_us(now, ends.0) + self.queue_us(now, ends.1)
    }

    /// The delay in front of a node's uplink.
    fn queue_us(&self, now: Micros, node: NodeId) -> u64 {
        let links = self.directions.range((node, NodeId(0))..=(node, NodeId(u64::MAX)));
        let delays = links.map(|(_, link)| link.queue(now).0);
        delays.max().unwrap_or(0).min(self.profile.queue_us)
    }

    fn of(&mut self, node: NodeId) -> impl Iterator<Item = (&(NodeId, NodeId), &mut Direction)> {
        self.directions.iter_mut().filter(move |((from, to), _)| *from == node || *to == node)
    }
}
