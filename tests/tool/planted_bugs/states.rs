//! Mutation tests of the comparisons between states, and of the fault tolerance that the status reports.

use super::{
    mutant::{
        By::{Library, Seeds},
        Mutant,
    },
    runtime::RUNTIME,
};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "start-uncompared",
        removed: "comparing the state that a node starts from with its checkpoint",
        caught: Library("an_upgrade_to_a_lossy_loader_keeps_the_checkpoint_and_passes_no_backup"),
        changes: &[(RUNTIME, "start.compare_encoding(id)", "Ok(Encoding::Same)")],
    },
    Mutant {
        trap: None,
        name: "checkpoint-after-lossy-start",
        removed: "writing no checkpoint after a mismatch at startup",
        caught: Library("an_upgrade_to_a_lossy_loader_keeps_the_checkpoint_and_passes_no_backup"),
        changes: &[(
            RUNTIME,
            "self.context.history.check_own_state() != Err(CheckError::Lossy)",
            "true",
        )],
    },
    Mutant {
        trap: None,
        name: "backup-after-lossy-start",
        removed: "passing no backup after a mismatch at startup",
        caught: Library("an_upgrade_to_a_lossy_loader_keeps_the_checkpoint_and_passes_no_backup"),
        changes: &[(RUNTIME, "if let Err(error) = «history.check_own_state()»", "Ok(())")],
    },
    Mutant {
        trap: None,
        name: "read-back-not-encoded",
        removed: "encoding a checkpoint again after it is read back",
        caught: Library("the_read_back_finds_a_lossy_loader_without_difference"),
        changes: &[(RUNTIME, "loaded.compare_with(id)", "Ok(Encoding::Same)")],
    },
    Mutant {
        trap: None,
        name: "backup-not-encoded",
        removed: "encoding a backup's state again after it is loaded",
        caught: Library("the_read_back_finds_a_lossy_loader_without_difference"),
        changes: &[(
            RUNTIME,
            "Digest::default().compare(&loaded, level, written.finish())",
            "Ok(crate::check::Encoding::Same)",
        )],
    },
    Mutant {
        trap: None,
        name: "transfer-uncompared",
        removed: "comparing a received state with its checkpoint",
        caught: Library("a_lossy_loader_adopts_no_transferred_checkpoint"),
        changes: &[(RUNTIME, "received.compare_with(id)", "Ok(crate::check::Encoding::Same)")],
    },
    Mutant {
        trap: None,
        name: "lossy-restore",
        removed: "refusing to restore after a lossy load",
        caught: Library("restore_and_recovery_go_on_after_a_lossy_load_only_on_request"),
        changes: &[(RUNTIME, "source.is_lossy && !accepts_loss", "false")],
    },
    Mutant {
        trap: None,
        name: "lossy-recovery",
        removed: "refusing to recover after a lossy load",
        caught: Library("restore_and_recovery_go_on_after_a_lossy_load_only_on_request"),
        changes: &[(RUNTIME, "end.check_load(&log.store.archive)", "Ok(Encoding::Same)")],
    },
    Mutant {
        trap: None,
        name: "checkpoints-uncompared",
        removed: "comparing checkpoints with the voters'",
        caught: Library(
            "an_outvoted_version_keeps_its_log_and_does_not_lead_until_it_is_corrected",
        ),
        changes: &[(
            RUNTIME,
            "let voters = Vec::from_iter(«voters».map(|member| member.node))",
            "{ let mut none = voters; none.by_ref().for_each(drop); none }",
        )],
    },
    Mutant {
        trap: None,
        name: "voter-before-commit",
        removed: "listing a voter only once its promotion is committed",
        caught: Seeds(200),
        changes: &[(RUNTIME, "|node| «!previous.contains(node)»", "false")],
    },
    Mutant {
        trap: None,
        name: "tolerance-before-commit",
        removed: "counting a voter for fault tolerance only once its promotion is committed",
        caught: Seeds(200),
        changes: &[(RUNTIME, "«!self.is_being_promoted(*node)»", "true")],
    },
    Mutant {
        trap: None,
        name: "tolerance-by-old-report",
        removed: "promising nothing by a report that a new configuration has overtaken",
        caught: Seeds(1_000),
        changes: &[(
            RUNTIME,
            "has_unknown_change = «view.config.predecessor.0 >= self.voting.at.1»",
            "false",
        )],
    },
];
