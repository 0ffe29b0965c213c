//! Everything that a [`Node`](super::Node) needs from outside: queues, the log's writer, the network and fencing.

use std::time::Duration;

use bytes::Bytes;
use election::{Index, NodeId, Ticket, VoterId};
use replication::{
    CommittedBatch, Effect, FenceMethod, FetchId, Lane, LinkEvent, LinkSample, Outcome, RttSamples,
    Status, TransferRequest, Watermarks, codec::Packet,
};
use wal::{Busy, Entry, Op, Reader};

use super::{OutcomeOf, Request};
use crate::{
    StateMachine,
    error::CoreError,
    notice::Notice,
    peers::{
        CoreStatus, Reports,
        failover::FailoverReport,
        health::{ClusterHealth, VoterView},
        links::Cause,
    },
};

/// The threads and sockets around a node, or a simulator's model of them. No method blocks.
pub trait Host: Sized {
    type Machine: StateMachine;

    /// The newest durable ticket, if it has changed.
    ///
    /// # Errors
    /// The log has failed.
    fn poll_durable(&mut self) -> Result<Option<Ticket>, CoreError>;
    fn poll_peer_event(&mut self) -> Option<PeerEvent>;
    fn poll_requests(&mut self, count_max: usize) -> Vec<Request<OutcomeOf<Self>>>;
    fn random(&mut self) -> u128;
    /// Whether the node's thread has waited for a CPU longer than it has run since the last call.
    fn is_short_of_cpu(&mut self) -> bool;

    /// Passes an operation to the log's writer. Readers see it at once.
    ///
    /// # Errors
    /// The writer's queue is full until the next fsync.
    fn submit(&mut self, ticket: Ticket, op: Op) -> Result<(), Busy>;
    /// Starts a read for [`Node::on_fetched`](super::Node::on_fetched). Returns false if too many are queued.
    fn fetch(&mut self, fetch: Fetch) -> bool;
    /// The 99th percentile and the median of the recent fsync times.
    fn fsync_times(&mut self) -> (Duration, Option<Duration>);
    /// Starts to store the watermarks. Returns false while the last write is in progress.
    fn store_watermarks(&mut self, watermarks: &Watermarks) -> bool;
    /// Starts to store the newest hold of the feature level, unless that is in progress.
    fn store_hold(&mut self) {}

    fn send(&mut self, to: VoterId, lane: Lane, packet: Packet);
    /// Sets the peers to dial, with their addresses.
    fn set_peers(&mut self, peers: Vec<(NodeId, String)>);
    /// Samples a link.
    ///
    /// # Errors
    /// The link is down, for this reason if one is known.
    fn measure_link(&mut self, peer: NodeId) -> Result<(LinkSample, RttSamples), Option<Cause>>;
    /// Responds to a peer with [`replication::serve_transfer`]. The request may be dropped.
    fn serve_transfer(&mut self, from: VoterId, request: TransferRequest);
    /// Passes an event of the broadcast channel to the application. It may be dropped.
    fn deliver(&mut self, _broadcast: Broadcast) {}

    /// Looks for the liveness lock of a newly connected peer.
    fn find_lock(&mut self, _peer: VoterId) {}
    /// The way in which this node can prove that a peer is down, if it has one.
    fn fence_method(&self, peer: NodeId) -> Option<FenceMethod>;
    /// Starts fencing a node and keeps it fenced, or cancels that. The result is an input for the node.
    fn fence(&mut self, node: Option<NodeId>);
    /// This node's locks and the state of its fence command.
    fn failover(&self) -> FailoverReport {
        FailoverReport::default()
    }

    /// Receives the status after every batch of inputs, whether or not it has changed.
    fn publish(&mut self, _status: &CoreStatus) {}
    /// Receives the nodes that have another history, about twenty times a second.
    fn publish_forks(&mut self, _nodes: Vec<NodeId>) {}
    /// Receives every effect before it is executed.
    fn observe(&mut self, _effect: &Effect) {}
    /// Receives the committed proposals, which have no effect of their own.
    fn observe_committed(&mut self, _batch: CommittedBatch) {}
    /// Receives the core's response to this many commands.
    fn proposals_ended(&mut self, _outcome: Outcome, _count: u64) {}
    /// Receives a sample for metrics, about twenty times a second.
    fn sample(&mut self, _sample: Sample<'_>) {}
    fn notice(&mut self, notice: Notice<'_>) {
        notice.log();
    }
    /// Says why the cluster is down, and how to restore it.
    fn describe_outage(&self, health: &ClusterHealth, _voters: &VoterView) -> String {
        health.describe_outage()
    }
}

/// An event from the network.
#[derive(Debug)]
pub enum PeerEvent {
    Packet(VoterId, Packet),
    Link(NodeId, LinkEvent),
    /// This peer is connected to another process with this node's identity.
    DuplicateProcess(NodeId),
}

/// An event of the broadcast channel, which carries the application's own packets and may lose any of them.
#[derive(Debug)]
pub enum Broadcast {
    /// A peer's packet.
    Packet(Bytes),
    /// A peer has connected.
    Connected,
}

/// A read of the entries `[first, last]` for a lagging peer, limited to `bytes_max`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Fetch {
    pub id: FetchId,
    pub first: Index,
    pub last: Index,
    pub bytes_max: u32,
}

impl Fetch {
    /// Reads the entries, which may block.
    ///
    /// # Errors
    /// They are purged or damaged, or the disk has failed.
    pub fn read(self, reader: &Reader) -> Result<Vec<Entry>, wal::Error> {
        reader.read(
            self.first.0,
            self.last.0,
            usize::try_from(self.bytes_max).unwrap_or(usize::MAX),
        )
    }
}

/// The state of a node, for metrics.
#[derive(Clone, Copy, Debug)]
pub struct Sample<'a> {
    pub status: &'a Status,
    pub view: &'a CoreStatus,
    pub reports: &'a Reports,
    /// Whether the leader has sent a message since the previous sample.
    pub has_leader_contact: bool,
    /// The operations in the overflow queue.
    pub overflow: usize,
    /// The proposals without an outcome.
    pub proposals: usize,
}
