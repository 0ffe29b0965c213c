//! The outputs of the election state machine.

use alloc::vec::Vec;

use crate::{HardState, Message, NodeId, Term};

/// Effects in the order in which they were decided.
pub type Effects = Vec<Effect>;

/// A node's Raft role.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Role {
    /// Follows a leader, or waits for one.
    Follower,
    /// Runs a pre-vote to check whether it could win an election.
    PreCandidate,
    /// Requests votes.
    Candidate,
    /// Leads its term.
    Leader,
}

/// An action for the caller to perform.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Effect {
    /// Persists the term and vote. Later effects wait until they are durable.
    Persist(HardState),
    /// Sends `message` once all earlier writes are durable. A [`Message::Vote`] may be sent while the candidate's
    /// own vote is still being written.
    Send {
        /// The recipient.
        to: NodeId,
        /// The message.
        message: Message,
    },
    /// Role, term or known leader changed.
    Role {
        /// The new role.
        role: Role,
        /// The current term.
        term: Term,
        /// The leader, if known. A leader reports itself.
        leader: Option<NodeId>,
    },
}
