//! Tracks the commit rate.
//!
//! A driver iteration costs about the same for one input or many. Under high load the driver gathers proposals
//! and yields to other tasks. With a single client that would only add latency.

use election::Index;

/// Commits per 50 ms sample above which the load is high. 64 clients cause several times as many, one client half
/// as many.
const HIGH_ENTRIES: u64 = 200;
/// Commits per sample above which writes are back to back, which takes a bot rather than people typing.
const STEADY_ENTRIES: u64 = 25;

/// The load at the last sample.
#[derive(Debug)]
pub(super) struct Load {
    commit: Index,
    /// Entries committed since the previous sample.
    entries: u64,
}

impl Load {
    pub(super) const fn new(commit: Index) -> Self {
        Self { commit, entries: 0 }
    }

    /// Samples the commit index.
    pub(super) fn sample(&mut self, commit: Index) {
        self.entries = commit.0 - self.commit.0;
        self.commit = commit;
    }

    pub(super) const fn is_high(&self) -> bool {
        self.entries > HIGH_ENTRIES
    }

    pub(super) const fn is_steady(&self) -> bool {
        self.entries > STEADY_ENTRIES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_is_high_only_while_above_the_threshold() {
        let mut load = Load::new(Index(7));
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
