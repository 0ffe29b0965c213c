//! How many entries are committed just now.
//!
//! The driver's turn costs much the same for one input and for many. Under high load it lets other tasks go first,
//! and then finds more inputs at once; with a lone client that wait would gain nothing.

use election::Index;

/// Entries committed from one look to the next, 50 ms later, above which the load is high: 64 clients cause
/// several times as many, one client half as many.
const HIGH_ENTRIES: u64 = 200;
/// Entries in that time above which they follow each other closely: no people type so fast, a program does.
const STEADY_ENTRIES: u64 = 25;

/// The load at the last look.
#[derive(Debug)]
pub(super) struct Load {
    commit: Index,
    /// Entries committed since the look before.
    entries: u64,
}

impl Load {
    pub(super) const fn new(commit: Index) -> Self {
        Self { commit, entries: 0 }
    }

    /// Look at how far the commit index has come.
    pub(super) fn look(&mut self, commit: Index) {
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
    fn it_is_high_above_the_bound_and_only_as_long() {
        let mut load = Load::new(Index(7));
        for (commit, is_high) in [(207, false), (408, true), (608, false), (608, false)] {
            load.look(Index(commit));
            assert_eq!(load.is_high(), is_high, "at {commit}");
        }
        for (commit, is_steady) in [(633, false), (659, true)] {
            load.look(Index(commit));
            assert_eq!(load.is_steady(), is_steady, "at {commit}");
        }
    }
}
