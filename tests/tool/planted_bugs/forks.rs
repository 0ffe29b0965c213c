//! Mutation tests of fork detection. Each removes one check, and the fork scenario of the simulator must then see a
//! node serve an entry of another history.

use super::mutant::{
    By::{Scenario, Seeds},
    Mutant,
};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "fork-undetected",
        removed: "the comparison of lineages, and the check of local entries in a state transfer",
        caught: Seeds(300),
        changes: &[
            ("replication", "if «span.first > span.last» { return None; }", "true"),
            ("replication", "if «is_proven» {", "is_proven || archived <= own.index"),
        ],
    },
    Mutant {
        trap: None,
        name: "foreign-tail-kept",
        removed: "the truncation of uncommitted entries that have the leader's term and another epoch",
        caught: Seeds(1_000),
        changes: &[(
            "replication",
            "self.truncate_after(now, Index(conflict.0 - 1), effects);",
            "",
        )],
    },
    Mutant {
        trap: None,
        name: "restored-disk-leads",
        removed: "the wait for a majority of the members after a reboot",
        caught: Seeds(300),
        changes: &[(
            "replication",
            "(«awaited.count > 0» && quorum < majority",
            "awaited.count > 99",
        )],
    },
    Mutant {
        trap: None,
        name: "founder-founds-again",
        removed: "the halt of an empty sole founder whose peers have a history",
        caught: Scenario("empty_sole_founder_leads_only_if_no_peer_has_a_history"),
        changes: &[("replication", "if «is_sole_founder && commit > last» {", "false")],
    },
    Mutant {
        trap: None,
        name: "foreign-staging-kept",
        removed: "the discarding of history that was staged from another history",
        caught: Scenario("history_staged_from_another_history_is_discarded"),
        changes: &[("replication", "staging.discard_history()?;", "")],
    },
];
