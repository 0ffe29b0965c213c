//! The periodic work around a simulated node: measuring free space, scrubbing, and the chat's duties.

use election::NodeId;
use replicated_log::node::Request;
use tokio::sync::oneshot;

use super::{
    event_loop::{Event, World},
    invariants::{Checked, violated},
    liveness::LivenessCheck,
    node::Node,
};

/// Per-mille probability of scrubbing at a tick when no corruption is known.
const SCRUB_PER_MILLE: u64 = 20;
const SCRUB_STEP_BYTES: u64 = 32 << 10;
/// The average time until an operator ends a wait for peers.
const OPERATOR_DELAY_US: u64 = 1_000_000;

impl World {
    /// Schedules a process's first tick.
    pub(super) fn begin_ticks(&mut self, id: NodeId) {
        let incarnation = self.nodes[&id].incarnation;
        let first_us = self.rng.below(self.mix.tick_us);
        self.queue.after(first_us, Event::Tick { node: id, incarnation });
    }

    pub(super) fn tick(&mut self, id: NodeId, incarnation: u64) -> Checked {
        if self.process(id, incarnation).is_none() {
            return Ok(());
        }
        self.queue.after(self.mix.tick_us, Event::Tick { node: id, incarnation });
        self.check_no_mismatch(id)?;
        self.continue_alone(id)?;
        self.scrub(id)?;
        self.report_disk_space(id)?;
        // A short run would otherwise have few checkpoints.
        if self.nodes[&id].leads().is_some()
            && !self.time_checks.awaits_idleness()
            && !self.lets_checkpoint_age()
            && self.rng.below(self.mix.checkpoint_us) < self.mix.tick_us
        {
            self.request(id, Request::Checkpoint)?;
        }
        self.import_tick(id)?;
        self.generated_tick(id)?;
        self.duties_tick(id)
    }

    /// An operator ends the wait of a rebooted node, but only while too few of its peers run. No disk of this scenario is
    /// an older copy.
    fn continue_alone(&mut self, id: NodeId) -> Checked {
        let status = self.running(id).runtime.node.status().clone();
        let Some(awaited) = status.awaited else { return Ok(()) };
        let runs = |peer: &&NodeId| {
            let (node, store) =
                (&self.nodes[*peer], status.config.member(**peer).and_then(|it| it.store));
            node.is_up() && node.identity().map(|it| it.store) == store
        };
        if awaited.nodes.iter().filter(runs).count() >= awaited.count
            || self.rng.below(OPERATOR_DELAY_US) >= self.mix.tick_us
        {
            return Ok(());
        }
        self.trace.count("an operator ended the wait for peers");
        self.request(id, Request::ContinueAlone { responder: oneshot::channel().0 })
    }

    /// Scrubs the next part of the log or the archive.
    fn scrub(&mut self, id: NodeId) -> Checked {
        let Node { damaged_at, disk_fault, .. } = &self.nodes[&id];
        // A failing disk ends the process anyway.
        if disk_fault.is_some() || damaged_at.is_none() && !self.rng.chance(SCRUB_PER_MILLE) {
            return Ok(());
        }
        for found in self.running(id).scrub.step(SCRUB_STEP_BYTES).findings {
            let is_in_log = found.path.to_string_lossy().contains("seg-");
            // A repair does not overwrite the corrupt sector, so the scrub may find damage that loses no entry.
            let is_harmless = is_in_log && found.entries.is_none();
            if !self.nodes[&id].may_find_corruption(is_harmless) {
                return violated(format!("node {id}: the scrub finds {found}"));
            }
            self.trace.count(if is_in_log {
                "the scrub found damage"
            } else {
                "an archive was corrupted"
            });
            self.trace_event("scrub", id, found.offset, 0);
            self.allow_step_down(id);
        }
        Ok(())
    }

    /// Handles corruption found by a read. It is a violation unless corruption was injected.
    pub(super) fn detected_corruption(&mut self, id: NodeId) -> Checked {
        if self.nodes[&id].damaged_at.is_none() {
            return violated(format!("node {id} reads a corrupt entry from a healthy disk"));
        }
        self.trace.count("a running node detected corruption");
        self.allow_step_down(id);
        Ok(())
    }

    /// A leader that finds corruption in its log transfers leadership.
    fn allow_step_down(&mut self, id: NodeId) {
        let is_faulty = !self.running(id).runtime.store().reader.faulty().is_empty();
        if let LivenessCheck::InProgress { leader, may_step_down, .. } = &mut self.liveness {
            *may_step_down |= *leader == id && is_faulty;
        }
    }
}
