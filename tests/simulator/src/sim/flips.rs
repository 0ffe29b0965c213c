//! Flipped bits in the state of a running node, among all other faults of the main scenario.
//!
//! The chat gets a field that only its checkpoints show, so every check of outcomes still applies to a flipped node.
//! `forks/disputes.rs` has flips that change outcomes, and builds that differ.

use std::{io::Read as _, ops::Deref};

use election::NodeId;
use machine::Chat;
use replicated_log::{
    Applied, CheckpointError, Chunks, IndexSet, Marker, Sink, StateMachine, Times, Unsupported,
    node::Request,
};

use super::{
    event_loop::World,
    invariants::{Checked, violated},
    node::Node,
};

/// The state machine of the main scenario.
#[derive(Clone, Debug)]
pub(crate) struct Machine {
    chat: Chat,
    /// Zero, unless it is damaged.
    damage: u64,
}

impl From<Chat> for Machine {
    fn from(chat: Chat) -> Self {
        Self { chat, damage: 0 }
    }
}

impl Deref for Machine {
    type Target = chat::State;

    fn deref(&self) -> &chat::State {
        &self.chat
    }
}

impl StateMachine for Machine {
    type Outcome = chat::Outcome;
    type Event = ();

    fn apply(
        &mut self,
        index: u64,
        time_us: u64,
        command: &[u8],
    ) -> Result<Applied<Self>, Unsupported> {
        let Applied { outcome, weight, .. } = self.chat.apply(index, time_us, command)?;
        let mut applied = Applied::new(outcome);
        applied.weight = weight;
        Ok(applied)
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), wal::Error> {
        out.write(&self.damage.to_le_bytes())?;
        self.chat.write_checkpoint(out)
    }

    fn read_checkpoint(mut chunks: Chunks<'_>, level: u16) -> Result<Self, CheckpointError> {
        let mut damage = [0; 8];
        chunks.read_exact(&mut damage).map_err(CheckpointError::malformed)?;
        Ok(Self { chat: Chat::read_checkpoint(chunks, level)?, damage: u64::from_le_bytes(damage) })
    }

    fn difference(&self, loaded: &Self) -> Option<String> {
        self.chat.difference(&loaded.chat)
    }

    fn is_canonical(&self, level: u16) -> bool {
        self.chat.is_canonical(level)
    }

    fn pass(&mut self, index: u64, marker: Marker) {
        self.chat.pass(index, marker);
    }

    fn hash(&self) -> Option<u64> {
        self.chat.hash()
    }

    fn live(&self) -> IndexSet {
        self.chat.live()
    }

    fn times(&self) -> Times {
        self.chat.times()
    }

    fn describe(command: &[u8]) -> String {
        Chat::describe(command)
    }

    fn may_use_reserve(command: &[u8]) -> bool {
        Chat::may_use_reserve(command)
    }
}

impl Node {
    /// The index after which the running state is damaged, if it is.
    fn flipped_after(&self) -> Option<u64> {
        self.process.as_ref()?.flipped_after
    }

    /// Whether the node has yet to heal, or waits for a peer that has.
    pub(super) fn has_flip_or_dispute(&self) -> bool {
        self.flipped_after().is_some()
            || self.process.as_ref().is_some_and(|it| it.runtime.shared.history.is_disputed())
    }
}

impl World {
    pub(super) fn flip_state(&mut self) -> bool {
        let (id, damage) = (self.draw_node(), self.rng.next_u64() | 1);
        let Some(process) = &mut self.node_mut(id).process else { return false };
        let applier = &process.runtime.shared.applier;
        process.flipped_after.get_or_insert_with(|| applier.applied());
        applier.damage_for_test(|state| state.damage = damage);
        self.has_flipped = true;
        true
    }

    /// Stands in for the daily checkpoint, at which a flip is found. A node outside the cluster gets no checkpoint, so
    /// requests for its sake would never end.
    pub(super) fn request_checkpoint_after_flip(&mut self) -> Checked {
        let is_unnoticed = |node: &Node| {
            node.flipped_after().is_some() && node.is_idle() && self.must_converge(node)
        };
        match self.leader().filter(|_| self.nodes.values().any(is_unnoticed)) {
            Some(leader) => self.request(leader, Request::Checkpoint),
            None => Ok(()),
        }
    }

    /// Checks that a new checkpoint has no flip. Only a node whose disk is damaged too may have no other copy of its
    /// state, and the run then ends.
    pub(super) fn installs_flip(
        &mut self,
        id: NodeId,
        index: u64,
    ) -> Result<bool, super::Violation> {
        let node = &self.nodes[&id];
        if node.flipped_after().is_none_or(|after| index <= after) {
            return Ok(false);
        } else if !node.may_find_corruption(true) || node.can_replay(index) {
            return violated(format!("node {id} installs its flipped state at {index}"));
        }
        self.trace.count("a flipped state was the only readable copy");
        self.end_early();
        Ok(true)
    }

    pub(super) fn rebuild(&mut self, id: NodeId) -> Checked {
        self.trace.count("a flipped chat was rebuilt");
        // A flipped sole voter outvotes its learners, which may lack the memory to know better.
        let is_outvoted = self.has_flipped && self.running(id).runtime.node.status().is_outvoted;
        if self.nodes[&id].flipped_after().is_none() && !is_outvoted {
            return violated(format!("node {id} rebuilds a state that has no fault"));
        }
        self.restart_soon(id);
        Ok(())
    }
}
