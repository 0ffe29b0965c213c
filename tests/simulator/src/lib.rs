//! Deterministic test environments: a cluster simulator with network, disks and clocks, a crash-state explorer, and
//! a model checker.
//!
//! They are CPU-bound, so tests build this crate optimized, unlike the rest of the test harness.

pub mod crash;
pub mod model;
pub mod sim;
