//! Marker files written by privileged tests. CI checks for them, so that a skipped test is not mistaken for a pass.

use std::{fs, path::PathBuf};

/// Environment variable with which CI forbids skipping tests.
pub const MUST_RUN: &str = "HOLDFAST_TESTS_MUST_RUN";

/// Whether skipping tests is forbidden.
#[must_use]
pub fn must_run() -> bool {
    std::env::var_os(MUST_RUN).is_some()
}

/// The mark of a test.
#[derive(Debug)]
pub struct Mark {
    path: PathBuf,
}

impl Mark {
    /// In the test's own directory, `CARGO_TARGET_TMPDIR`.
    #[must_use]
    pub fn new(dir: &str, name: &str) -> Self {
        Self { path: PathBuf::from(dir).join(format!("{name}.ran")) }
    }

    /// The test ran to its end.
    ///
    /// # Panics
    /// When the mark cannot be written.
    pub fn leave(&self) {
        fs::write(&self.path, "ran\n").expect("a mark can be written");
    }
}
