//! The outputs of a [`Replica`](crate): ordered effects for the driver to execute.

use bytes::Bytes;
use election::{EntryId, Index, NodeId, Term, Ticket, VoterId};

use crate::{ClusterConfig, FetchId, Fork, Message, ProposalId, ReadId};

/// The effects of one or more inputs, in the order in which they were decided.
pub type Effects = Vec<Effect>;

/// Streams to a peer. Lanes share no order with each other.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Lane {
    /// Heartbeats, votes, reads and the responses to appends. Small, and never queued after bulk data or an fsync.
    Control,
    /// Appends and forwarded proposals.
    Log,
    /// State transfer and repair: low priority.
    Bulk,
}

/// A node's Raft role.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Role {
    /// Follows a leader, or waits for one.
    Follower,
    /// Runs a pre-vote.
    PreCandidate,
    /// Requests votes.
    Candidate,
    /// Leads its term.
    Leader,
    /// Receives the log without a vote.
    Learner,
}

/// The outcome of a proposal.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// Committed at this index. The fold determines its result.
    Committed(Index),
    /// Not in the log, and never will be: there is no leader, or it rejected the proposal. Safe to retry.
    NotAccepted(ProposeError),
    /// The command may or may not commit, because the leader changed or the link broke. Retry with the same request
    /// id to find out.
    Unknown,
}

/// The reason why a proposal was rejected before it was appended.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum ProposeError {
    /// No leader is known, or it does not know the clocks of a majority yet.
    #[error("there is no leader")]
    NoLeader,
    /// Too much data is waiting to be committed.
    #[error("too many requests are waiting")]
    Busy,
    /// The leader's disk is full.
    #[error("the leader's disk is full")]
    NoSpace,
    /// The node is shutting down or transferring leadership.
    #[error("the node is stopping, or transferring its leadership")]
    Draining,
    /// The entry exceeds the size limit.
    #[error("the command is too large")]
    TooLarge,
    /// There is no eligible successor: the requested node, or every other voter, is unreachable, stalled, draining
    /// or out of disk space.
    #[error("no eligible node can take over the leadership")]
    NoSuccessor,
    /// The previous configuration change, or the leader's first entry, is not committed yet. Try again.
    #[error("the previous change is not committed yet")]
    ConfigPending,
    /// The node id is already in the configuration.
    #[error("a member already has this id or address")]
    AlreadyMember,
    /// The node id is not in the configuration.
    #[error("the node is not a member")]
    NotMember,
    /// The only voter can be neither removed nor replaced.
    #[error("the only voter can be neither removed nor replaced")]
    LastVoter,
    /// The configuration has the maximum number of voters or members.
    #[error("the cluster has the maximum number of members")]
    Full,
    /// The quorums before and after the change would not all intersect.
    #[error("the quorums before and after the change would not intersect")]
    WouldSplit,
    /// Too few of the remaining voters have responded recently to commit anything.
    #[error("too few voters respond")]
    NoQuorum,
    /// An older build would not support the change, a value is out of range, or a command begins like a shared entry.
    #[error("a value is invalid, or a member's version does not support the change")]
    Unsupported,
    /// The node has stopped, so a retry on the same handle cannot succeed. The core never returns this.
    #[error("the node has stopped")]
    Stopped,
    /// A majority of the voters has another state than this node, whose outcomes may be wrong. The core never returns
    /// this.
    #[error("this node's state differs from that of most voters, so use another node")]
    Outvoted,
}

/// The reason why a node must stop permanently.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Halt {
    /// A peer has bound this node id to another store: the node was started elsewhere before, or its disk was
    /// wiped. The fix is `chatctl cluster replace N`.
    BoundElsewhere {
        /// The node that reported the conflict.
        by: NodeId,
        /// The store that owns the node id.
        bound: election::StoreId,
    },
    /// The cluster removed this identity.
    Removed,
    /// The cluster uses a feature level that this build does not support. Nothing of that level was written, so a
    /// newer build can continue from here.
    TooOld {
        /// The level of the cluster.
        level: u16,
    },
    /// A leader's log conflicts with a locally committed entry, so there are two histories. Nothing more may be
    /// written. Keep the data directory for inspection.
    Diverged {
        /// The leader, which lacks that entry.
        by: NodeId,
        /// The index of the conflict.
        at: Index,
    },
    /// A peer serves another history, and this node has no working leader of its own.
    Forked {
        /// The serving peer.
        by: NodeId,
        /// The position of the fork.
        fork: Fork,
    },
    /// Another process runs with a copy of this node's data directory, or this one has the copy.
    DuplicateProcess {
        /// The peer that refused this process.
        by: NodeId,
    },
    /// The sole voter's data directory was restored from an older copy. Nothing was changed.
    RolledBack {
        /// The node that reported the rollback.
        by: NodeId,
        /// A committed entry that the store used to hold.
        held: EntryId,
    },
}

impl Halt {
    /// The peer with another history and the place of the fork, if a fork is the reason.
    #[must_use]
    pub const fn fork(&self) -> Option<(NodeId, Fork)> {
        match *self {
            Self::Forked { by, fork } => Some((by, fork)),
            Self::Diverged { by, at } => Some((by, Fork { differs_at: at, common: Index(0) })),
            Self::BoundElsewhere { .. }
            | Self::Removed
            | Self::TooOld { .. }
            | Self::DuplicateProcess { .. }
            | Self::RolledBack { .. } => None,
        }
    }
}

/// An action for the driver to execute.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Put `op` into the log, in ticket order.
    Persist {
        /// The sequence number, contiguous from the boot ticket + 1.
        ticket: Ticket,
        /// The operation to write.
        op: wal::Op,
    },
    /// Send `message` once everything up to `after` is durable.
    Send {
        /// The receiver. The transport drops the message if the connected peer has another identity.
        to: VoterId,
        /// The stream to use.
        lane: Lane,
        /// The message.
        message: Message,
        /// The ticket that must be durable first.
        after: Ticket,
    },
    /// Role, term or known leader changed.
    Role {
        /// The new role.
        role: Role,
        /// The current term.
        term: Term,
        /// The leader, if known. It may be this node.
        leader: Option<NodeId>,
    },
    /// The commit index, which never decreases. The entries are in the local log, but the last ones may so far be
    /// durable only on a quorum of other nodes.
    Commit(Index),
    /// The read may be served once the fold has applied `index`.
    ReadReady {
        /// The read's id.
        id: ReadId,
        /// Apply at least this far first.
        index: Index,
    },
    /// The read failed because no leader could confirm its leadership. It had no effect.
    ReadFailed {
        /// The read's id.
        id: ReadId,
    },
    /// The outcome of a proposal, reported exactly once.
    Reply {
        /// The proposal's id.
        id: ProposalId,
        /// The outcome.
        outcome: Outcome,
    },
    /// Read entries `[first, last]` of the local log, at most `bytes_max` payload bytes (at least
    /// one entry), and feed them back as `Fetched`.
    Fetch {
        /// The id to use in the response.
        fetch: FetchId,
        /// The first entry.
        first: Index,
        /// The last entry.
        last: Index,
        /// The approximate size limit.
        bytes_max: u32,
    },
    /// This node needs entries that a peer has purged. If a local checkpoint covers them, purge the log up to it.
    /// Otherwise fetch a checkpoint from a peer and restart from it. Repeated until that is done.
    Transfer {
        /// The leader.
        from: VoterId,
    },
    /// The active configuration changed: connect to its members.
    Config(ClusterConfig),
    /// Fence this node: keep trying to prove that it is down, report success with
    /// [`Input::Fenced`](crate::Input::Fenced), and keep it down if possible. `None` cancels the request and
    /// releases any lock.
    Fence(Option<NodeId>),
    /// The cluster can continue without this node, so its shutdown may proceed.
    ShutdownAllowed,
    /// Stop the process; nothing more may be sent or written.
    Halt(Halt),
}

/// The size of the leader's timestamp, which precedes the body in a command's payload.
pub const STAMP_BYTES: usize = 8;

/// Splits a command's payload into the leader's timestamp (microseconds since 1970) and the body.
#[must_use]
pub fn split_stamp(payload: &Bytes) -> Option<(u64, Bytes)> {
    let stamp = payload.first_chunk::<STAMP_BYTES>()?;
    Some((u64::from_le_bytes(*stamp), payload.slice(STAMP_BYTES..)))
}
