//! Mutation tests of the chat state machine: faults that every node would share.

use super::mutant::{By::Bursts, Mutant};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "guest-returns-as-moderator",
        removed: "the check of a moderator's role when a deleted channel returns",
        caught: Bursts(2_000),
        changes: &[("chat", "if is_moderator && «may_moderate» &&", "true")],
    },
    Mutant {
        trap: None,
        name: "checkpoint-item-limit",
        removed: "loading a checkpoint item of any size",
        caught: Bursts(2_000),
        changes: &[(
            "chat",
            "let bytes = «rest.get(..count)»",
            "rest.get(..count).filter(|_| count <= PART_BYTES_MAX)",
        )],
    },
    Mutant {
        trap: None,
        name: "batch-applied-in-part",
        removed: "restoring the state when a later part of a batch is rejected",
        caught: Bursts(2_000),
        changes: &[("chat", "before.filter(|_| «result.is_err()»)", "false")],
    },
];
