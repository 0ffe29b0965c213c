//! Crash-state exploration of the WAL: every disk state that a power failure can leave.
//!
//! A seed generates a history of operations. Power is cut at each of its I/O calls, and every resulting disk state
//! is opened and compared with the model. `cargo crash-states` checks millions of states.

mod allocations;
mod batch;
mod contents;
mod damaged_log;
mod explore;
mod faults;
mod history;
mod model;
mod path;
mod repair;

pub use allocations::Allocations;
pub use batch::{Batch, Totals};
pub use contents::Contents;
pub use explore::{Explorer, Violation, choices, replay};
pub use history::{History, Kind};
pub use model::{IDENTITY, Model, Random, open, small};
pub use path::{Path, Step};
