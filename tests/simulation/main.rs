//! Runs the simulator as a test: regression seeds and a determinism check.
//!
//! `cargo test-long` runs a thousand fresh seeds, and `cargo sim --seeds N` any number. `cargo planted-bugs` proves
//! that the simulator detects bugs.

#![expect(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod determinism;
mod regressions;
