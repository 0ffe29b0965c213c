//! The product's promises on real processes. `tests/cluster` has the features and the rarer failures.

mod backup;
mod crashes;
#[cfg(target_os = "linux")] // It needs loopback addresses beyond 127.0.0.1.
mod released;
mod sole_voter;
mod state_transfer;
mod wal_kill9;

use tests::cluster::Programs;

/// The binaries built with these tests.
const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };
