//! The inputs of the election state machine.

use crate::{Electorate, EntryId, Latency, Message, NodeId, Term, VoterId};

/// An input. Every input is valid in every state.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Input {
    /// The deadline may have passed.
    Wake,
    /// A message arrived from a voter.
    Message {
        /// The sender.
        from: VoterId,
        /// The message.
        message: Message,
    },
    /// A heartbeat or append arrived from the leader of `term`.
    LeaderContact {
        /// The leader.
        leader: VoterId,
        /// The leader's term.
        term: Term,
    },
    /// A voter responded to this node as leader of the current term.
    Responded {
        /// The voter.
        from: NodeId,
    },
    /// A response carried this term.
    TermSeen(Term),
    /// The last [`HardState`](crate::HardState) passed to the caller is durable.
    HardStateDurable,
    /// The link to a peer broke. This suggests but does not prove that it is down.
    LinkLost(NodeId),
    /// The authenticated peer announced that it is no longer the leader.
    SteppedDown(NodeId),
    /// The leader transfers leadership to this node.
    TimeoutNow,
    /// Gives up leadership.
    StepDown,
    /// The last entry of the log.
    Last(EntryId),
    /// The last entry that the log may have held, including unreadable entries that may be committed. A candidate
    /// whose log ends before it gets no vote (trap 13).
    PossibleLast(EntryId),
    /// The voters from now on.
    Electorate(Electorate),
    /// Measured latencies, to which the timeouts adapt.
    Latency(Latency),
    /// Whether check-quorum is off, so that this node stays leader without a quorum. It is off in a pair whose
    /// other voter cannot be elected alone, so that the leader can become sole voter.
    SkipCheckQuorum(bool),
    /// Whether this node may campaign at all.
    Electable(bool),
}
