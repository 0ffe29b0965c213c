//! `cargo test-long`: the searches that take minutes of CPU time.

#[path = "../scenarios/determinism.rs"]
mod determinism;
mod fold;
mod model;
mod seeds;

const REPEATED_SEEDS: std::ops::Range<u64> = 900_000..900_010;
