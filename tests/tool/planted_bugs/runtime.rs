//! Mutation tests of the step machines around the consensus core, which the simulator runs as they ship.

use super::mutant::{By::Seeds, Mutant};

const RUNTIME: &str = "replication/runtime";

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "send-before-fsync",
        removed: "holding back a message until the operations before it are durable",
        caught: Seeds(20),
        changes: &[(RUNTIME, "if «after > self.durable» {", "false")],
    },
    Mutant {
        trap: None,
        name: "apply-during-overflow",
        removed: "waiting with committed entries until the log has accepted all operations",
        caught: Seeds(100),
        changes: &[(RUNTIME, "if «self.wal_queue.is_drained()» { self.view.commit }", "true")],
    },
    Mutant {
        trap: None,
        name: "checkpoint-before-log-sync",
        removed: "syncing the log before a checkpoint is written",
        caught: Seeds(100),
        changes: &[(RUNTIME, "self.context.purge(0).await?;", "")],
    },
    Mutant {
        trap: None,
        name: "purge-too-early",
        removed: "keeping the log back to the older checkpoint, until its live entries are in the history",
        caught: Seeds(20),
        changes: &[(
            RUNTIME,
            "self.context.purge(«history»)",
            "self.store.archive.checkpoints().first().map_or(0, |newest| newest.index)",
        )],
    },
];
