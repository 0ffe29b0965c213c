//! What a replica tells of itself.

use election::{EntryId, Index, Micros, NodeId, StoreId, Term, VoterId};
use wal::FaultyRange;

use crate::{ClusterConfig, Role};

/// What a replica knows of itself, for pages, health checks and tests.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Status {
    /// This node and its disk.
    pub me: VoterId,
    /// The part it plays.
    pub role: Role,
    /// The newest term it has seen.
    pub term: Term,
    /// The leader that it follows, if any; itself when leading.
    pub leader: Option<NodeId>,
    /// Committed up to here, as far as it knows.
    pub commit: Index,
    /// The last entry of its log.
    pub last: EntryId,
    /// Its log is durable up to here.
    pub durable: Index,
    /// What it holds and cannot read.
    pub faulty: Vec<FaultyRange>,
    /// Lost entries that no voter could give, where every linked voter was asked. For the only voter: that no
    /// other known node could give.
    pub unread: Vec<Unread>,
    /// From here on entries were given up in this run: they may have been lost here, no voter could read them, and
    /// so none of them was ever committed.
    pub given_up: Option<Index>,
    /// The configuration in force.
    pub config: ClusterConfig,
    /// Where that stands in the log; 0 is the genesis.
    pub config_index: Index,
    /// The feature level of the newest committed configuration.
    pub level: u16,
    /// Whether the cluster knows this disk, so that it may vote.
    pub bound: bool,
    /// Whether it may go on alone, with proof that the other one of a fenced pair is off.
    pub may_go_alone: bool,
    /// Whether it is to lead no more before it is started again.
    pub draining: bool,
    /// How long it bears a leader's silence now, rank and jitter aside.
    pub election_timeout: Micros,
    /// The other members; progress and hearing only at the leader.
    pub peers: Vec<PeerStatus>,
}

/// Entries that this node lost, and nobody could give.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Unread {
    /// The first.
    pub first: Index,
    /// The last; none when nobody knows up to where there were any.
    pub last: Option<Index>,
    /// The nodes that were asked and cannot read them.
    pub asked: Vec<NodeId>,
}

/// What a replica knows of another member.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct PeerStatus {
    /// Its number.
    pub node: NodeId,
    /// Whether it votes; if not, it is a learner.
    pub voter: bool,
    /// Its disk, when known.
    pub store: Option<StoreId>,
    /// Whether the link to it is up.
    pub connected: bool,
    /// Durable and matching up to here; only the leader knows.
    pub matched: Option<Index>,
    /// When it last answered (monotonic); only the leader knows.
    pub heard: Option<Micros>,
    /// Since when a learner keeps up (monotonic): after `Timing::promote_after` of it, it becomes a
    /// voter, if one is wanted. Only the leader knows.
    pub keeps_up_since: Option<Micros>,
    /// Whether it may go on alone, with proof that this node is off. Only the leader knows.
    pub may_go_alone: bool,
}
