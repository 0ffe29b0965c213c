//! Gives nodes a bug in their checkpoint loader, as a faulty release would have.

use std::fs;

use super::Cluster;

/// Selects the bug: `refuse`, `omit`, `invites`, `panic` or `abort`. It affects the states of a team that is named
/// [`FATAL_NAME`](super::FATAL_NAME).
pub const LOAD_FAULT_VAR: &str = "HOLDFAST_TESTS_LOAD_FAULT";
/// The file in the cluster's directory that holds the selection.
const FILE: &str = "load-fault";

impl Cluster {
    /// Selects the bug of the nodes that start from now on. An empty name means none.
    ///
    /// # Panics
    /// When the selection cannot be stored.
    pub fn set_load_fault(&self, name: &str) {
        fs::write(self.dir().join(FILE), name).expect("the cluster's directory is writable");
    }

    pub(super) fn load_fault(&self) -> Option<(&'static str, String)> {
        Some((LOAD_FAULT_VAR, fs::read_to_string(self.dir().join(FILE)).ok()?))
    }
}
