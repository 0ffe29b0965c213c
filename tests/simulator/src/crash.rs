//! Crash-state exploration of the WAL: every disk state that a power failure can leave.
//!
//! A seed generates a sequence of log operations, called a history. The explorer cuts the power at each I/O call of
//! the history, reopens the log on every disk state that can result, and compares it with a reference model. `cargo
//! crash-states` checks millions of states.

mod allocations;
pub mod checksums;
mod contents;
mod corruption;
mod damaged_log;
mod explore;
mod history;
mod model;
mod parallel_run;
mod repair;
mod replay_path;

pub use allocations::Allocations;
pub use contents::Contents;
pub use explore::{Explorer, SampleLimits, Violation, choices, replay};
pub use history::{History, Kind};
pub use model::{IDENTITY, Model, Random, open, small};
pub use parallel_run::{Batch, Totals};
pub use replay_path::{Path, Step};
