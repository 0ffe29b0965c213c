//! In-memory tests with simulated disks, clocks and links: transcripts, one test per trap, exact effect sequences,
//! and random histories.

#![expect(clippy::cast_possible_truncation, reason = "logs of tests are short")]
#![expect(clippy::wildcard_enum_match_arm, reason = "tests look for one effect among many")]

mod cluster;
mod cluster_membership;
mod constants;
mod disk;
mod disk_check;
mod disk_rollback;
mod effects;
mod feature_levels;
mod fencing;
mod forks;
mod forward_batches;
mod fuzz;
mod genesis;
mod harness;
mod leader_transfer;
mod leaderless_recovery;
mod limits;
mod membership;
mod membership_churn;
mod membership_rules;
mod node;
mod placement;
mod purged_log;
mod random_histories;
mod reads;
mod regressions;
mod repair;
mod shrink;
mod slow_disks;
mod sole_voter;
mod state_transfer;
mod timestamp;
mod transcript;
mod traps;
