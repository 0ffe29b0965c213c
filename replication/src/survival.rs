//! Messages about shrinking the cluster and continuing as sole voter.

use election::{Index, NodeId, Term};
use serde::{Deserialize, Serialize};

use crate::MEMBERS_MAX;

/// A method of proving that another node is down.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Proof {
    /// Locking the other node's data directory on the same host. This can be tried at any time, and the other node
    /// cannot start while the lock is held.
    Lock,
    /// Running a fence command that powers the other node off.
    Command,
}

/// A message about shrinking the cluster or continuing as sole voter.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Survival {
    /// From the leader: this fenced configuration is active and committed.
    Fenced {
        /// The leader's term.
        term: Term,
        /// The index of the configuration.
        at: Index,
    },
    /// A follower's fencing and shutdown state, sent with its heartbeat responses.
    Part {
        /// The nodes that the follower can fence.
        proves: Vec<NodeId>,
        /// The index of the fenced configuration under which the follower may become sole voter; 0 if none.
        solo: Index,
        /// Whether the follower is waiting to shut down.
        leaving: bool,
    },
    /// From the leader: the cluster can continue without the receiver.
    Spared {
        /// The leader's term.
        term: Term,
    },
    /// Asks the other voter of a fenced pair to give up its sole-voter right if its disk is stalled or full.
    GiveUp {
        /// The index of the configuration.
        at: Index,
    },
    /// Consent to [`Survival::GiveUp`]: the sender has no sole-voter right under this configuration until it
    /// restarts.
    GaveUp {
        /// The index of the configuration.
        at: Index,
    },
}

impl Survival {
    /// Whether the message is within its size limits.
    pub(crate) fn is_plausible(&self) -> bool {
        match self {
            Self::Part { proves, .. } => proves.len() <= MEMBERS_MAX,
            Self::Fenced { .. }
            | Self::Spared { .. }
            | Self::GiveUp { .. }
            | Self::GaveUp { .. } => true,
        }
    }
}

/// The wire format. Frozen.
#[derive(Deserialize, Serialize)]
pub(crate) enum SurvivalV1 {
    Fenced { term: u64, at: u64 },
    Part { proves: Vec<u64>, solo: u64, leaving: bool },
    Spared { term: u64 },
    GiveUp { at: u64 },
    GaveUp { at: u64 },
}

impl From<&Survival> for SurvivalV1 {
    fn from(inner: &Survival) -> Self {
        match inner {
            Survival::Fenced { term, at } => Self::Fenced { term: term.0, at: at.0 },
            Survival::Part { proves, solo, leaving } => {
                let proves = proves.iter().map(|node| node.0).collect();
                Self::Part { proves, solo: solo.0, leaving: *leaving }
            }
            Survival::Spared { term } => Self::Spared { term: term.0 },
            Survival::GiveUp { at } => Self::GiveUp { at: at.0 },
            Survival::GaveUp { at } => Self::GaveUp { at: at.0 },
        }
    }
}

impl From<SurvivalV1> for Survival {
    fn from(inner: SurvivalV1) -> Self {
        match inner {
            SurvivalV1::Fenced { term, at } => Self::Fenced { term: Term(term), at: Index(at) },
            SurvivalV1::Part { proves, solo, leaving } => {
                let proves = proves.into_iter().map(NodeId).collect();
                Self::Part { proves, solo: Index(solo), leaving }
            }
            SurvivalV1::Spared { term } => Self::Spared { term: Term(term) },
            SurvivalV1::GiveUp { at } => Self::GiveUp { at: Index(at) },
            SurvivalV1::GaveUp { at } => Self::GaveUp { at: Index(at) },
        }
    }
}
