//! What a [`Replica`](crate) wants done, in order.

use bytes::Bytes;
use election::{EntryId, Index, NodeId, Term, Ticket, VoterId};

use crate::{ClusterConfig, FetchId, Fork, Message, ProposalId, ReadId};

/// The effects of one or more inputs, in the order in which they were decided.
pub type Effects = Vec<Effect>;

/// Streams to a peer. Lanes share no order with each other.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Lane {
    /// Heartbeats, votes, reads: small, and never behind bulk data or an fsync.
    Control,
    /// Appends and forwarded proposals.
    Log,
    /// State transfer and repair: low priority.
    Bulk,
}

/// The part a node plays.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Role {
    /// Follows a leader, or waits for one.
    Follower,
    /// Asks whether an election could be won.
    PreCandidate,
    /// Asks for votes.
    Candidate,
    /// Leads its term.
    Leader,
    /// Receives the log without a vote.
    Learner,
}

/// What became of a proposal.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// Committed at this index; the fold there decides what it does.
    Committed(Index),
    /// Provably not in the log, nor ever will be: there is no leader, or it refused. Try again
    /// when there is one.
    NotAccepted(Refusal),
    /// The command may be in the log, or come into it: leadership changed or the link broke. The same request id
    /// asked again finds out.
    Unknown,
}

/// Why a proposal was refused before it got an index.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Refusal {
    /// No leader is known, or it has not heard the clocks of a majority yet.
    NoLeader,
    /// Too many bytes wait for commit.
    Busy,
    /// The leader's disk is full.
    NoSpace,
    /// The node is stopping or handing leadership over.
    Draining,
    /// Larger than an entry may be.
    TooLarge,
    /// Nobody may lead in this leader's place now: the node asked for, or every other voter, is out
    /// of reach, stalled, draining, or has no room.
    NoSuccessor,
    /// A change of the configuration waits for the one before it, or for the leader to be sure of the
    /// one in force. Try again.
    ConfigPending,
    /// A node with this number is in the configuration already.
    AlreadyMember,
    /// No node with this number is in the configuration.
    NotMember,
    /// The only voter can be neither removed nor replaced.
    LastVoter,
    /// As many voters or members as there may be are in the configuration.
    Full,
    /// Quorums before and after the change would not all meet.
    WouldSplit,
    /// Too few of the voters that remain have answered lately: nothing would be committed any more.
    NoQuorum,
    /// A node of an older build would not understand it, or it is out of bounds.
    NotUnderstood,
}

/// Why a node must stop for good.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Halt {
    /// A peer knows this node number with another disk: this disk was started elsewhere before, or was wiped. The
    /// remedy is `chatctl cluster replace N`.
    BoundElsewhere {
        /// The node that knows the number with another disk.
        by: NodeId,
        /// The disk that holds the identity.
        bound: election::StoreId,
    },
    /// The cluster removed this identity.
    Removed,
    /// The cluster went on to a feature level that this build does not understand. Nothing of it was
    /// taken: a newer build goes on from here.
    TooOld {
        /// The level of the cluster.
        level: u16,
    },
    /// A leader's log contradicts an entry that is committed here: two histories, which must never
    /// be. Nothing more may be written; keep the data directory for inspection.
    Diverged {
        /// The leader, which lacks that entry.
        by: NodeId,
        /// The committed index in question.
        at: Index,
    },
    /// A peer serves another history, and this node has no working leader of its own.
    Forked {
        /// The serving peer.
        by: NodeId,
        /// Where the histories differ.
        fork: Fork,
    },
    /// Another process runs with a copy of this node's data directory, or this one has the copy.
    Twin {
        /// The peer that refused this process.
        by: NodeId,
    },
    /// The only voter would lead on an older copy of its disk. Nothing was changed.
    Older {
        /// The node that saw more on this disk.
        by: NodeId,
        /// A committed entry that the disk held then.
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
            | Self::Twin { .. }
            | Self::Older { .. } => None,
        }
    }
}

/// One effect.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Put `op` into the log, in ticket order.
    Persist {
        /// Its place in the order; dense, from the boot ticket + 1.
        ticket: Ticket,
        /// What to write.
        op: wal::Op,
    },
    /// Send `message` once everything up to `after` is durable.
    Send {
        /// To whom. The transport drops it when the connected peer has another identity.
        to: VoterId,
        /// On which stream.
        lane: Lane,
        /// What.
        message: Message,
        /// Not before this ticket is durable.
        after: Ticket,
    },
    /// Role, term or known leader changed.
    Role {
        /// The part played now.
        role: Role,
        /// In this term.
        term: Term,
        /// Under this leader, if one is known (itself, when leading).
        leader: Option<NodeId>,
    },
    /// Everything up to here is committed and present in the local log, though the last of it may
    /// not be durable here yet: a quorum elsewhere holds it. Never goes back.
    Commit(Index),
    /// The read may be answered once the fold has applied `index`.
    ReadReady {
        /// Which read.
        id: ReadId,
        /// Apply at least this far first.
        index: Index,
    },
    /// The read cannot be answered now: no leader confirmed itself. Nothing was done.
    ReadFailed {
        /// Which read.
        id: ReadId,
    },
    /// The one answer to a proposal.
    Reply {
        /// Which proposal.
        id: ProposalId,
        /// What became of it.
        outcome: Outcome,
    },
    /// Read entries `[first, last]` of the local log, at most `bytes_max` payload bytes (at least
    /// one entry), and feed them back as `Fetched`.
    Fetch {
        /// The name to answer under.
        fetch: FetchId,
        /// The first entry.
        first: Index,
        /// The last entry.
        last: Index,
        /// Stop after about so many bytes.
        bytes_max: u32,
    },
    /// The leader's log begins behind the end of this one, or another log begins behind what this one cannot read.
    /// If a checkpoint here is behind that, purge the log up to it; else take one from a peer, and start again
    /// from there. Said again and again until that is done.
    Transfer {
        /// The leader.
        from: VoterId,
    },
    /// The configuration in force changed: connect to these.
    Config(ClusterConfig),
    /// Find out whether this node is off, as soon as possible and until told otherwise, and tell by
    /// [`Input::Off`](crate::Input::Off); keep it off where that can be done. None: stop asking, and let go of
    /// what was held.
    Prove(Option<NodeId>),
    /// This process is to stop, and the others go on without it.
    Spared,
    /// Stop the process; nothing more may be sent or written.
    Halt(Halt),
}

/// The leader's time stamp in front of a command's body: log entry payload = stamp, then body.
pub const STAMP_BYTES: usize = 8;

/// Take a command entry's payload apart: the leader's stamp in microseconds since 1970, and the body.
#[must_use]
pub fn split_stamp(payload: &Bytes) -> Option<(u64, Bytes)> {
    let stamp = payload.first_chunk::<STAMP_BYTES>()?;
    Some((u64::from_le_bytes(*stamp), payload.slice(STAMP_BYTES..)))
}
