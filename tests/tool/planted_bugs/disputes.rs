//! Mutation tests of the second computation of each checkpoint.

use super::{
    mutant::{
        By::{Disputes, Library},
        Mutant,
    },
    runtime::RUNTIME,
};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "majority-not-awaited",
        removed: "installing a checkpoint that a majority has, without a replay",
        caught: Disputes(100),
        changes: &[(RUNTIME, "if «written.file.is_ok() && self.is_confirmed()»", "false")],
    },
    Mutant {
        trap: None,
        name: "minority-confirms",
        removed: "requiring a majority for a confirmation",
        caught: Disputes(100),
        changes: &[(RUNTIME, "HashComparison::Agrees if «is_majority(same)»", "true")],
    },
    Mutant {
        trap: None,
        name: "no-replay",
        removed: "replaying a checkpoint that no majority has",
        caught: Disputes(100),
        changes: &[(
            RUNTIME,
            "if «written.file.as_ref().is_err_and(CheckError::is_of_host)»",
            "true",
        )],
    },
    Mutant {
        trap: None,
        name: "no-rebuild",
        removed: "rebuilding a state that differs from its replay",
        caught: Disputes(100),
        changes: &[(RUNTIME, "needs_rebuild: «is_wrong» && self.may_rebuild()", "false")],
    },
    Mutant {
        trap: None,
        name: "damaged-database-reopened",
        removed: "revoking the database before a rebuild",
        caught: Library("a_damaged_row_is_healed_and_reaches_no_other_node"),
        changes: &[(RUNTIME, "«self.context.history.distrust_database()»?; let rebuilt", "Ok(())")],
    },
    Mutant {
        trap: None,
        name: "replay-confirms-nothing",
        removed: "installing a checkpoint whose replay agrees",
        caught: Disputes(100),
        changes: &[(RUNTIME, "is_disputed: «self.markers.is_disputed()»", "true")],
    },
    Mutant {
        trap: None,
        name: "disputed-checkpoint-installed",
        removed: "installing no checkpoint that a voter disputes",
        caught: Disputes(200),
        changes: &[(RUNTIME, "is_disputed: «self.markers.is_disputed()»", "false")],
    },
    Mutant {
        trap: None,
        name: "dispute-forgotten",
        removed: "continuing a dispute after a restart",
        caught: Library("two_nodes_that_differ_install_nothing_even_after_a_restart_alone"),
        changes: &[(RUNTIME, "if «disputed.length().is_some()» { history", "false")],
    },
    Mutant {
        trap: None,
        name: "sole-voter-ends-dispute",
        removed: "continuing a dispute while the other members are down",
        caught: Library("the_last_voter_does_not_end_its_own_dispute"),
        changes: &[(RUNTIME, "others.filter(|_| «config.voters.len() == 1»)", "false")],
    },
    Mutant {
        trap: None,
        name: "rebuild-loop",
        removed: "the backoff between rebuilds",
        caught: Disputes(200),
        changes: &[(RUNTIME, "let Some(count) = «self.markers.rebuilt.length()»", "None::<u64>")],
    },
    Mutant {
        trap: None,
        name: "outvoted-node-leads",
        removed: "draining an outvoted node",
        caught: Library(
            "an_outvoted_version_keeps_its_log_and_does_not_lead_until_it_is_corrected",
        ),
        changes: &[(RUNTIME, "let yields = «outvoted == Outvoted::Now»", "false")],
    },
    Mutant {
        trap: None,
        name: "outvoted-node-reads",
        removed: "refusing reads on an outvoted node",
        caught: Library(
            "an_outvoted_version_keeps_its_log_and_does_not_lead_until_it_is_corrected",
        ),
        changes: &[(RUNTIME, "if «self.inner.core.borrow().is_outvoted» {", "false")],
    },
    Mutant {
        trap: None,
        name: "outvoted-node-responds",
        removed: "dropping the pending outcomes of an outvoted node",
        caught: Library("an_outcome_that_is_pending_when_its_node_is_outvoted_is_unknown"),
        changes: &[(RUNTIME, "if «self.view.is_outvoted» { applier.drop_proposers", "false")],
    },
    Mutant {
        trap: None,
        name: "only-samples-compared",
        removed: "comparing the hash at the applied index of each report",
        caught: Library("a_node_whose_hash_differs_after_one_command_stops_within_two_seconds"),
        changes: &[(
            RUNTIME,
            "[report.hash_sample, «(report.applied, report.hash)»]",
            "report.hash_sample",
        )],
    },
];
