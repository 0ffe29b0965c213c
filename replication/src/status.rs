//! Status snapshots of a replica.

use election::{EntryId, Index, Micros, NodeId, StoreId, Term, VoterId};
use wal::FaultyRange;

use crate::{ClusterConfig, Role};

/// A snapshot of a replica's state, for status pages, health checks and tests.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Status {
    /// This node's id and store id.
    pub me: VoterId,
    /// The current role.
    pub role: Role,
    /// The current term.
    pub term: Term,
    /// The leader, if known. It may be this node.
    pub leader: Option<NodeId>,
    /// The commit index.
    pub commit: Index,
    /// The last entry of the log.
    pub last: EntryId,
    /// The last durable index.
    pub durable: Index,
    /// The unreadable ranges of the log.
    pub faulty: Vec<FaultyRange>,
    /// Lost entries that no connected voter could supply. A sole voter queries all other known nodes instead.
    pub unrecoverable: Vec<LostRange>,
    /// The index from which this process discarded entries. No voter could read them, so they were never committed.
    pub discarded_from: Option<Index>,
    /// The active configuration.
    pub config: ClusterConfig,
    /// The index of that configuration; 0 is the genesis.
    pub config_index: Index,
    /// The feature level of the newest committed configuration.
    pub level: u16,
    /// Whether the cluster knows this store, so that it may vote.
    pub bound: bool,
    /// Whether this node may become sole voter once the other voter of its fenced pair is proved down.
    pub has_solo_right: bool,
    /// Whether this node is drained or shutting down, and so must not lead.
    pub draining: bool,
    /// The current election timeout, excluding rank and jitter.
    pub election_timeout: Micros,
    /// Whether the disk has completed no write for too long.
    pub stalled: bool,
    /// The reason why this node, as leader, last removed a voter.
    pub removal: Option<RemovalReason>,
    /// The other members. Only the leader knows their progress.
    pub peers: Vec<PeerStatus>,
}

/// The peers that must confirm a node's disk after a reboot, before it takes part in an election.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Awaited {
    /// The members that have not done so, ascending.
    pub nodes: Vec<NodeId>,
    /// The number of them that it needs.
    pub count: usize,
}

/// The reason why a leader removed a voter by itself.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum RemovalReason {
    /// It is shutting down, or has done so.
    Shutdown,
    /// It does not respond.
    Silent,
    /// Its disk completes no write.
    DiskStalled,
    /// Its disk is full.
    DiskFull,
    /// It responds, but acknowledges no new entry.
    NoProgress,
}

/// A range of lost entries that no other node could supply.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct LostRange {
    /// The first lost index.
    pub first: Index,
    /// The last lost index; `None` if the end is unknown.
    pub last: Option<Index>,
    /// The nodes that were queried and cannot read the entries.
    pub queried: Vec<NodeId>,
}

/// A replica's view of another member.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct PeerStatus {
    /// The node id.
    pub node: NodeId,
    /// Whether it votes; if not, it is a learner.
    pub voter: bool,
    /// The store id, if known.
    pub store: Option<StoreId>,
    /// Whether the link to it is up.
    pub connected: bool,
    /// The match index. Only the leader knows it.
    pub matched: Option<Index>,
    /// The monotonic time of its last response. Only the leader knows it.
    pub last_response: Option<Micros>,
    /// The monotonic time since which a learner has kept up. It is promoted after `Timing::promote_after` if the
    /// cluster is below its target size. Only the leader knows it.
    pub caught_up_since: Option<Micros>,
    /// Whether it may become sole voter once this node is proved down. Only the leader knows it.
    pub has_solo_right: bool,
}
