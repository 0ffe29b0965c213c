//! Tracks the commit rate.
//!
//! A node's step costs about the same for one input or many. Under high load the node yields to other tasks,
//! and may gather proposals. With a single client that would only add latency.

use election::Index;

use crate::setup::Tuning;

/// The load at the last sample.
#[derive(Debug)]
pub(super) struct Load {
    commit: Index,
    /// Entries committed since the previous sample.
    entries: u64,
    high_entries: u64,
    steady_entries: u64,
}

impl Load {
    pub(super) const fn new(commit: Index, tuning: &Tuning) -> Self {
        Self {
            commit,
            entries: 0,
            high_entries: tuning.high_load_entries,
            steady_entries: tuning.steady_load_entries,
        }
    }

    /// Samples the commit index.
    pub(super) fn sample(&mut self, commit: Index) {
        self.entries = commit.0 - self.commit.0;
        self.commit = commit;
    }

    pub(super) const fn is_high(&self) -> bool {
        self.entries > self.high_entries
    }

    pub(super) const fn is_steady(&self) -> bool {
        self.entries > self.steady_entries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_is_high_only_while_above_the_threshold() {
        let mut load = Load::new(Index(7), &Tuning::default());
        for (commit, is_high) in [(207, false), (408, true), (608, false), (608, false)] {
            load.sample(Index(commit));
            assert_eq!(load.is_high(), is_high, "at {commit}");
        }
        for (commit, is_steady) in [(633, false), (659, true)] {
            load.sample(Index(commit));
            assert_eq!(load.is_steady(), is_steady, "at {commit}");
        }
    }
}
