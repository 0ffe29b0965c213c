//! Batches of proposals, which cost a [`Replica`](crate::Replica) and its driver less than single ones.

use bytes::Bytes;
use election::Index;

use crate::{Effect, Input, Outcome, ProposalId};

/// An input of [`Replica::handle_batches`](crate::Replica::handle_batches).
#[derive(Debug)]
#[non_exhaustive]
pub enum BatchInput {
    /// Any single input.
    One(Input),
    /// The equivalent of an [`Input::Propose`] for each body, with consecutive ids.
    Proposals {
        /// The id of the first.
        first: ProposalId,
        /// The commands.
        bodies: Vec<Bytes>,
    },
}

impl From<Input> for BatchInput {
    fn from(input: Input) -> Self {
        Self::One(input)
    }
}

/// Proposals with consecutive ids that are committed at consecutive indexes.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct CommittedBatch {
    /// The id of the first.
    pub first: ProposalId,
    /// The index of the first.
    pub index: Index,
    /// Their number.
    pub count: u64,
}

impl CommittedBatch {
    /// The equivalent replies to single proposals.
    pub fn replies(self) -> impl Iterator<Item = Effect> {
        (0..self.count).map(move |nth| Effect::Reply {
            id: ProposalId(self.first.0 + nth),
            outcome: Outcome::Committed(Index(self.index.0 + nth)),
        })
    }
}
