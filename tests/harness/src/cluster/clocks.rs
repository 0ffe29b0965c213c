//! Fakes the wall clocks of nodes with `libfaketime`.

use std::{fs, path::PathBuf};

use super::Cluster;
use crate::prerequisites::{Missing, require};

/// The file in a node's directory that holds its clock offset.
const FILE: &str = "clock";
/// The file in the cluster's directory that makes the offsets apply to monotonic clocks too.
const MONOTONIC_FILE: &str = "fake-monotonic";
/// The library's paths on Debian.
const LIBRARIES: [&str; 2] = [
    "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1",
    "/usr/lib/aarch64-linux-gnu/faketime/libfaketimeMT.so.1",
];

impl Cluster {
    /// Finds the library that fakes clocks.
    ///
    /// # Errors
    /// When it is not installed.
    pub fn clock_library() -> Result<PathBuf, Missing> {
        let found = LIBRARIES.iter().map(PathBuf::from).find(|path| path.exists());
        found.ok_or_else(|| Missing::program("libfaketime", "libfaketime"))
    }

    /// Offsets the wall clocks of all nodes from the real time, for example by `+2d` or `+0`. This affects a
    /// running node only if an offset was already set when the node started.
    ///
    /// # Panics
    /// When a node's offset file cannot be written.
    pub fn set_clocks(&self, offset: &str) {
        for id in self.ids() {
            self.set_clock(id, offset);
        }
    }

    /// Like `set_clocks`, for one node.
    ///
    /// # Panics
    /// When the node's offset file cannot be written.
    pub fn set_clock(&self, id: u64, offset: &str) {
        // Rename atomically, so that a reader never sees a partial file.
        let (new, file) = (self.node_dir(id).join("clock.new"), self.node_dir(id).join(FILE));
        fs::write(&new, offset).expect("a clock can be set");
        fs::rename(new, file).expect("a clock can be set");
    }

    /// Lets the offsets move the monotonic clocks too, from each node's next start. The offset of a running node must
    /// then never decrease.
    ///
    /// # Panics
    /// When the cluster's directory cannot be written.
    pub fn fake_monotonic_clocks(&self) {
        fs::write(self.dir().join(MONOTONIC_FILE), "").expect("a clock can be set");
    }

    /// Returns the environment that fakes a node's clock, if one was set.
    pub(super) fn clock(&self, id: u64) -> Vec<(&'static str, PathBuf)> {
        let file = self.node_dir(id).join(FILE);
        if !file.exists() {
            return Vec::new();
        }
        let is_monotonic_real = !self.dir().join(MONOTONIC_FILE).exists();
        vec![
            ("LD_PRELOAD", require(Self::clock_library())),
            ("FAKETIME_TIMESTAMP_FILE", file),
            ("FAKETIME_NO_CACHE", "1".into()),
            ("FAKETIME_DONT_FAKE_MONOTONIC", if is_monotonic_real { "1" } else { "0" }.into()),
        ]
    }
}
