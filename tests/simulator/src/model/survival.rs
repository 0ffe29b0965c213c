//! Model of shrinking to a sole voter and growing back: every quorum mode and every transition.
//!
//! It covers the rules of `replication` for sole voters, shrinking and learners, and uses the production quorums
//! and transitions of `election`:
//! - a leader that has committed its configuration and an entry of its term may append any configuration that the
//!   quorums allow and that includes itself. A fenced pair shrinks to one voter only with proof;
//! - the survivor of an armed pair may become sole voter whenever it leads, regardless of what is committed;
//! - either node of a fenced pair may become sole voter if it has the solo right and proof, even just after
//!   electing itself. The leader gains the right on commit, the follower when the leader grants it, and a crash
//!   ends it;
//! - from the fence request until the change is durable, the two exchange no messages. A message from the peer
//!   cancels the request before the change, and is ignored after it.
//!
//! Proof is modeled as a fence command: the peer was down after the request and may restart at once. A lock proves
//! the same and keeps the peer down longer, so it is covered too. Alternatively the peer consents: it promises to
//! make nothing durable, keeps running, and waives its right under this configuration until it restarts. It may do
//! so at any time, whether or not its disk works.
//!
//! Nodes crash, restart with their durable state, and pause (take no steps). A leader's disk lags what it has sent,
//! and appends arrive in parts. Commits are known at once, and a leader's messages arrive only while it leads; the
//! other model covers late messages.

mod rules;
mod state;
mod step;

pub use rules::{Bounds, Naive};
use step::Model;

use super::explore::TransitionSystem;

/// The model within these bounds, without this rule.
pub(super) fn model(bounds: Bounds, naive: Option<Naive>) -> impl TransitionSystem {
    Model::new(bounds, naive)
}
