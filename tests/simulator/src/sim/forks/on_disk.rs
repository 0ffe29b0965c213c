//! The faults and checks that the scenario adds for a state on disk.

use election::NodeId;
use replicated_log::database::Directories as _;

use super::{
    ForkWorld,
    database::{Database, Files},
};
use crate::sim::invariants::{Checked, Violation, violated};

impl<const IS_ON_DISK: bool> ForkWorld<IS_ON_DISK> {
    pub(super) fn inject_database_fault(&mut self, node: NodeId) -> Checked {
        let kind = self.rng.below(8);
        self.trace_event("database fault", node, kind, 0);
        if kind < 3 {
            // The power fails in the middle of a batch, a check or a rebuild.
            if kind == 0 {
                self.stop(node, 1_000);
            }
            let (calls, machine) = (self.rng.below(200), self.machine(node));
            machine.data.disk.cut_power_after(calls);
            machine.is_power_failing = true;
            return Ok(());
        } else if kind < 5 {
            return self.restart_without_loss(node);
        }
        self.stop(node, 1_000);
        let files = Files(self.machine(node).data.disk.io());
        let damage = |name: String| {
            let database = Database::open(&files.path(&name))?;
            match kind {
                5 => files.remove(&name),
                6 => database.0.write_at(b"garbage", 0),
                // This stands for a log that has lost its end.
                _ => database.commit([100_000, 0, 0]),
            }
        };
        let damaged = files.list().and_then(|names| names.into_iter().try_for_each(damage));
        damaged.map_err(|error| Violation(format!("a healthy disk failed: {error}")))
    }

    /// Kills a process whose writes all survive. It must continue where it was.
    fn restart_without_loss(&mut self, node: NodeId) -> Checked {
        let machine = self.machine(node);
        let Some(process) = machine.process.as_ref().filter(|_| !machine.is_power_failing) else {
            return Ok(());
        };
        let may_rebuild = process.has_begun_transfer || process.has_doubted_log;
        let before = process.applied.index;
        self.end_process(node);
        self.machine(node).data.disk.kill();
        self.start(node)?;
        let after = self.machine(node).process.as_ref().map_or(before, |it| it.applied.index);
        // A check that has found a fault revokes the database.
        if after != before && !may_rebuild && self.disputes.is_none() {
            return violated(format!(
                "node {node} was at {before}, and has rebuilt its database at {after}"
            ));
        }
        Ok(())
    }

    /// Checks a node that has just started.
    pub(super) fn check_no_copy_is_left(&mut self, node: NodeId) -> Checked {
        match Files(self.machine(node).data.disk.io()).list() {
            Ok(names) if names.len() > 1 => {
                violated(format!("node {node} keeps the databases {names:?}"))
            }
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Checks an entry that was just applied.
    pub(super) fn check_applied_to_database(&mut self, node: NodeId, index: u64) -> Checked {
        let process = self.running(node);
        if !process.is_on_apply_thread {
            return violated(format!("node {node} writes its database on the consensus thread"));
        } else if index > process.runtime.replica().watermark().held.index.0 {
            return violated(format!("the database of node {node} is ahead of its log at {index}"));
        }
        Ok(())
    }
}
