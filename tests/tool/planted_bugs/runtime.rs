//! Mutation tests of the step machines around the consensus core, which the simulator runs as they ship.

use super::mutant::{
    By::{Duties, Library, Seeds},
    Mutant,
};

pub(super) const RUNTIME: &str = "replication/runtime";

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
        name: "join-ignores-guests",
        removed: "an empty node's request to be admitted by a leader that it does not know",
        caught: Seeds(200),
        changes: &[(
            "replication",
            "voters.chain(linked).chain(self.guests()).collect()",
            "voters.chain(linked).chain(self.guests().filter(|_| self.log.config_index() > Index(0))).collect()",
        )],
    },
    Mutant {
        trap: None,
        name: "checkpoint-ignores-guests",
        removed: "that request after a start from a checkpoint that names no current member",
        caught: Seeds(1_000),
        changes: &[(
            "replication",
            "if «id.node != self.me.node && !self.binding.confirmed.contains(&id.node)» {",
            "id.node != self.me.node && !self.binding.confirmed.contains(&id.node) \
             && (self.log.config_index() == Index(0) || self.guests().all(|guest| guest != id))",
        )],
    },
    Mutant {
        trap: None,
        name: "transfer-ignores-guests",
        removed: "the state transfer from a leader that the node does not know",
        caught: Seeds(200),
        changes: &[(RUNTIME, "self.add_guest_source(from);", "")],
    },
    Mutant {
        trap: None,
        name: "used-directory-founds-again",
        removed: "joining instead of founding, when a founder has lost its log",
        caught: Library("founders_that_have_lost_their_logs_never_found_again"),
        changes: &[(RUNTIME, "|| «!self.marks_unused»", "true")],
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
        name: "checkpoint-unchecked",
        removed: "installing a checkpoint only if it has passed its check",
        caught: Seeds(20),
        changes: &[(RUNTIME, "digest, file: «checked?.map(|()| file)»", "Ok(file)")],
    },
    Mutant {
        trap: None,
        name: "stored-offset-trusted",
        removed: "doubting the clock offset of an earlier run",
        caught: Seeds(1_000),
        changes: &[(
            RUNTIME,
            "used: Running::at(source, «floor_us»),",
            "host_us.saturating_add_signed(offset_us).max(floor_us)",
        )],
    },
    Mutant {
        trap: None,
        name: "due-by-own-clock",
        removed: "waiting with timed work until it is due by the leader's timestamps",
        caught: Duties(1_000),
        changes: &[(RUNTIME, "|time| «cluster_us.min(time.us(&*self.source))»", "cluster_us")],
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
