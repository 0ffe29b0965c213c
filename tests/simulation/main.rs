//! Runs the simulator as a test: regression seeds, fresh seeds, and a determinism check.
//!
//! `cargo sim --seeds N` runs more seeds. `cargo planted-bugs` proves that the simulator detects bugs.

#![expect(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod determinism;
mod seeds;
