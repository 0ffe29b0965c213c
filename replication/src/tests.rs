//! In-memory tests with simulated disks, clocks and links: transcripts, one test per trap, exact effect sequences,
//! and random histories.

#![expect(clippy::cast_possible_truncation, reason = "logs of tests are short")]
#![expect(clippy::wildcard_enum_match_arm, reason = "tests look for one effect among many")]

mod bounds;
mod churn;
mod cluster;
mod disk;
mod effects;
mod fencing;
mod forks;
mod genesis;
mod handover;
mod joining;
mod kit;
mod levels;
mod lone;
mod members;
mod older;
mod one;
mod purged;
mod random;
mod reads;
mod recall;
mod repair;
mod survival;
mod total;
mod transcript;
mod transfer;
mod traps;
