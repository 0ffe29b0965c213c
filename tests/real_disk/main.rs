//! Tests of the log with real disks and processes.
//!
//! - `faults`: a failed write or sync ends the process, and a restart loses nothing acknowledged
//! - `full`: a full disk is reported in time, and the log recovers
//! - `killed`: `kill -9` at any moment loses nothing acknowledged
//! - `corruption`: corruption hidden by the page cache is found

#![expect(clippy::unwrap_used, reason = "a test fails loudly")]

mod corruption;
mod faults;
mod full;
mod killed;

use std::path::Path;

/// The program that appends.
fn program() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_kill9"))
}
