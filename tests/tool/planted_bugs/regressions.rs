//! Mutants that bring back bugs which the simulator once found. A scripted test must catch each.

use super::mutant::{
    By::{Crashes, Scenario},
    Mutant,
};

pub(super) const MUTANTS: &[Mutant] = &[
    Mutant {
        trap: None,
        name: "solo-without-store-ids",
        removed: "recording a new pair's stores before its leader continues alone",
        caught: Scenario("a_new_pair_records_its_stores_before_the_leader_continues_alone"),
        changes: &[(
            "replication",
            "config.settings.auto_shrink && is_gone && «is_ready»",
            "self.may_append_config()",
        )],
    },
    Mutant {
        trap: None,
        name: "uncommitted-history",
        removed: "serving as history only what a checkpoint covers",
        caught: Scenario("entries_after_the_checkpoint_are_not_served_as_history"),
        changes: &[("replication", ".min(reader.bounds().1).min(«checkpointed»)", "u64::MAX")],
    },
    Mutant {
        trap: None,
        name: "sync-before-purge",
        removed: "the sync of the log before a purge copies the vote",
        caught: Crashes("a_purge_syncs_the_vote"),
        changes: &[("wal", "«self.sync_active()?;» let PurgePoint", "")],
    },
];
