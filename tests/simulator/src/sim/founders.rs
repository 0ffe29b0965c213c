//! An operator who replaces every founder, so that the genesis and old checkpoints name no current member.

use election::{Micros, NodeId};
use replicated_log::node::Request;
use replication::Change;

use super::{
    event_loop::{Event, STORM_US_MIN, World},
    fault_mix::Fault,
    invariants::Checked,
    membership::NODES_MAX,
    node::member,
};

/// Per-mille probability that a seed has this operator, if there are enough node ids.
const SEEDS_PER_MILLE: u64 = 300;
const STEP_US: u64 = 300_000;
/// The time for which the operator continues after the storm, in which few changes succeed.
const AFTER_STORM: Micros = Micros::from_millis(6_000);

impl World {
    pub(super) fn plan_founder_replacement(&mut self) {
        let is_possible =
            self.nodes.len() as u64 * 2 < NODES_MAX && !self.without.contains(&Fault::Members);
        if self.rng.chance(SEEDS_PER_MILLE) && is_possible {
            self.retiring = self.nodes.keys().copied().collect();
            let start_us = *self.rng.pick(&[STEP_US, self.storm_us.unwrap_or(STORM_US_MIN)]);
            self.queue.after(start_us, Event::ReplaceFounders);
        }
    }

    /// Adds a node or removes a founder. Once no founder is left, it sometimes replaces a disk.
    pub(super) fn replace_founders(&mut self) -> Checked {
        self.calm_since = self.queue.now();
        if self.is_healed && self.queue.now() > self.healed_at.plus(AFTER_STORM) {
            self.retiring.clear();
            return Ok(());
        }
        self.queue.after(STEP_US, Event::ReplaceFounders);
        if let Some(leader) = self.leader().filter(|_| self.successors() == 1) {
            self.request(leader, Request::Checkpoint)?;
        }
        let config = self.checkers.newest_config().clone();
        if !config.learners.is_empty() || !config.known.is_empty() {
            return Ok(());
        }
        let founder = self.retiring.iter().copied().find(|node| config.member(*node).is_some());
        let change = if let Some(lost) = self.lost_voters(&config).first() {
            Change::Replace(*lost, None)
        } else if config.voters.len() <= self.retiring.len()
            && let Some(node) = self.draw_unused_id(&config)
        {
            self.create_node(node);
            Change::Add(member(node))
        } else if let Some(founder) = founder {
            Change::Remove(founder)
        } else if self.is_healed || self.rng.chance(100) {
            Change::Replace(self.rng.pick(&config.voters).node, None)
        } else {
            return Ok(());
        };
        self.request_if_tolerated(&config, change).map(drop)
    }

    /// Whether the simulator requests no extra checkpoints, so that the newest one names former members.
    pub(super) fn lets_checkpoint_age(&self) -> bool {
        self.is_healed && !self.retiring.is_empty() && self.successors() > 1
    }

    /// The number of members that are no founders.
    fn successors(&self) -> usize {
        let config = self.checkers.newest_config();
        let is_successor =
            |node: &&NodeId| config.member(**node).is_some() && !self.retiring.contains(node);
        self.nodes.keys().filter(is_successor).count()
    }
}
