//! Gives nodes a bug in their checkpoint loader or their fold, as a faulty release or faulty memory would.

use std::fs;

use super::Cluster;

/// Selects the bug: `refuse`, `omit`, `invites`, `panic` or `abort`. It affects the states of a team that is named
/// [`FATAL_NAME`](super::FATAL_NAME). The faults `flip`, `flip-outcomes` and `diverge` instead damage the state when a
/// channel gets the [`DAMAGING_TOPIC`], the first two only once.
pub const LOAD_FAULT_VAR: &str = "HOLDFAST_TESTS_LOAD_FAULT";
/// See [`LOAD_FAULT_VAR`].
pub const DAMAGING_TOPIC: &str = "cosmic rays";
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
