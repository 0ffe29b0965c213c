//! Mutation tests of the rules for shared entries.

use super::{
    mutant::{By::Sharing, Mutant},
    runtime::RUNTIME,
};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "unpacked-before-level",
        removed: "unpacking only the entries after the level that shares",
        caught: Sharing(200),
        changes: &[(RUNTIME, "(«entry.index > self.after» &&", "true")],
    },
    Mutant {
        trap: None,
        name: "packed-before-level",
        removed: "packing only once the cluster has reached that level",
        caught: Sharing(200),
        changes: &[(RUNTIME, "!«self.shared.applier.sharing().has_begun()»", "true")],
    },
    Mutant {
        trap: None,
        name: "limit-counts-entries",
        removed: "counting commands toward the limit of pending proposals",
        caught: Sharing(200),
        changes: &[(
            RUNTIME,
            "«pending_proposals_max.saturating_sub(self.pending_commands)»",
            "usize::MAX",
        )],
    },
];
