//! Checks the archiver's work in the main scenario: checkpoints, compaction, purging and state transfer.

use election::NodeId;
use replicated_log::{CheckpointFailure, archiver::Work};
use wal::CheckpointId;

use super::{
    event_loop::{Event, World},
    invariants::{Checked, violated},
};

impl World {
    pub(super) fn check_archived(&mut self, id: NodeId, work: Work) -> Checked {
        match work {
            Work::Checkpoint(checkpoint) => self.check_checkpoint(id, checkpoint)?,
            Work::CheckFailed => self.check_failure(id)?,
            Work::Replay => {
                self.trace.count("a chat was replayed");
                self.nodes[&id].memory.forget_load();
            }
            Work::Disputed if self.has_flipped => {
                self.trace.count("a chat's checkpoint was disputed");
            }
            Work::Disputed => return violated(format!("node {id} has a dispute without a flip")),
            Work::DiskFull => self.running(id).lacked_space = true,
            Work::Compaction if self.running(id).runtime.store().archive.has_mixed_files() => {
                self.trace.count("history files of the old layout were being split");
            }
            Work::Compaction => {}
            Work::Compacted { lost: 0 } => self.check_live(id)?,
            Work::Compacted { .. } if self.nodes[&id].may_find_corruption(true) => {}
            Work::Compacted { lost } => {
                return violated(format!("node {id} has lost {lost} live entries"));
            }
            Work::Repair => self.trace.count("a corrupt part of an archive was repaired"),
        }
        Ok(())
    }

    fn check_failure(&mut self, id: NodeId) -> Checked {
        self.trace.count("a checkpoint failed its check");
        match self.running(id).runtime.shared.history.check_report().failure {
            Some(failure) if self.explains(&failure) => Ok(()),
            failure => violated(format!("node {id} cannot load its checkpoint: {failure:?}")),
        }
    }

    /// A check may fail only because of a lack of memory, of crashes during earlier checks, or of a flip.
    fn explains(&self, failure: &CheckpointFailure) -> bool {
        failure.reason.contains("verify_checkpoints")
            || self.has_flipped && failure.reason.starts_with("the state differs from")
    }

    /// No fault but a flip, not even damage to a disk, may make a node take its state for wrong.
    pub(super) fn check_no_mismatch(&mut self, id: NodeId) -> Checked {
        let history = &self.running(id).runtime.shared.history;
        let (failure, warning) =
            (history.check_report().failure, history.comparison_report().warning);
        let failure = failure.filter(|it| !self.explains(it)).map(|it| it.reason);
        match failure.or_else(|| warning.filter(|_| !self.has_flipped)) {
            Some(alarm) => violated(format!("node {id} raises a false alarm: {alarm}")),
            None => Ok(()),
        }
    }

    fn check_checkpoint(&mut self, id: NodeId, checkpoint: CheckpointId) -> Checked {
        self.trace.count("a checkpoint was written");
        self.trace_event("checkpoint", id, checkpoint.index, u64::from(checkpoint.checksum));
        if !self.nodes[&id].memory.take_load() {
            return violated(format!(
                "node {id} installs the checkpoint at {} without loading it",
                checkpoint.index
            ));
        }
        let process = self.running(id);
        let is_retry = std::mem::take(&mut process.lacked_space);
        if process.unwritten.extract_if(.., |index| *index <= checkpoint.index).count() > 1 {
            self.trace.count("a checkpoint was skipped");
        }
        if is_retry {
            self.trace.count("a checkpoint was retried after a full disk");
        }
        // A log that ends before the checkpoint would be discarded at the next start.
        let durable = self.nodes[&id].shadow.durable.last();
        if durable < checkpoint.index {
            return violated(format!(
                "node {id} writes the checkpoint at {}, but its log is durable up to {durable}",
                checkpoint.index
            ));
        }
        if self.installs_flip(id, checkpoint.index)? {
            return Ok(());
        }
        self.checkers.checkpoint(id, checkpoint)
    }

    /// Checks a purge. Two durable checkpoints must cover the purged entries (trap 39).
    pub(super) fn check_purged(&mut self, id: NodeId, first: u64) -> Checked {
        self.trace.count("a log was purged");
        self.trace_event("purged", id, first - 1, 0);
        let committed = self.checkers.marks(first - 1)?;
        self.node_mut(id).shadow.purged(&committed);
        // A log that could not be repaired is purged up to the newest checkpoint.
        let needed = if self.nodes[&id].may_find_corruption(true) { 1 } else { 2 };
        let archive = &self.running(id).runtime.store().archive;
        let (checkpoints, history) = (archive.checkpoints(), archive.upto());
        if history + 1 < first
            || checkpoints.iter().take(needed).any(|checkpoint| checkpoint.index + 1 < first)
        {
            return violated(format!(
                "node {id} has purged too much: its checkpoints are {checkpoints:?}, its history ends at {history}, and \
                 its log begins at {first}"
            ));
        }
        Ok(())
    }

    /// Completes a state transfer. The process soon restarts from the new checkpoint.
    pub(super) fn finish_transfer(&mut self, id: NodeId) -> Checked {
        let Some(process) = &self.nodes[&id].process else {
            self.trace.count("a node without a checkpoint was resynchronized");
            self.node_mut(id).resync = None;
            self.network.node_down(id, &mut self.queue);
            return self.start(id);
        };
        self.trace.count("a checkpoint was fetched from peers");
        for checkpoint in process.runtime.store().archive.checkpoints() {
            self.trace_event("adopted", id, checkpoint.index, u64::from(checkpoint.checksum));
            self.checkers.checkpoint(id, checkpoint)?;
        }
        self.restart_soon(id);
        Ok(())
    }

    pub(super) fn restart_soon(&mut self, id: NodeId) {
        let (incarnation, ends_us) = (self.nodes[&id].incarnation, self.rng.within(100, 100_000));
        self.queue.after(ends_us, Event::ShutdownComplete { node: id, incarnation });
    }
}
