//! What a planted bug is, and what has to see it.

use tests::mutation::Change;

/// One rule or safeguard, taken away.
pub(super) struct Mutant {
    /// Which of the 48 traps of consensus, for one of them.
    pub(super) trap: Option<u8>,
    pub(super) name: &'static str,
    /// In words.
    pub(super) removed: &'static str,
    pub(super) caught: By,
    /// In which crate, what is replaced, and by what: see `Change`.
    pub(super) changes: &'static [(&'static str, &'static str, &'static str)],
}

impl Mutant {
    pub(super) fn changes(&self) -> impl Iterator<Item = Change> {
        let changes = self.changes.iter();
        changes.map(|&(package, old, new)| Change { mutant: self.name, package, old, new })
    }

    /// The number of its trap, for a table.
    pub(super) fn trap(&self) -> String {
        self.trap.map(|trap| trap.to_string()).unwrap_or_default()
    }

    /// The crash tests that have to catch it.
    pub(super) fn crashes(&self) -> Option<&'static str> {
        match self.caught {
            By::Crashes(tests) => Some(tests),
            By::Seeds(_) | By::Scenario(_) => None,
        }
    }
}

/// One of each kind, for the gate: their texts alone have to be found there, and each is caught soon.
pub(super) const GATE: [&str; 15] = [
    // Votes, what is durable, the log, members, damage.
    "vote-before-fsync",
    "acknowledge-before-fsync",
    "truncate-always",
    "two-changes-at-once",
    "stand-with-a-damaged-log",
    // Reads, requests, time, feature levels.
    "read-without-round",
    "retry-applied-again",
    "time-of-the-node",
    "level-for-itself",
    // The last survivor.
    "paused-is-off",
    // Forks.
    "fork-undetected",
    // On the disk: checksums, order, damage, what lies behind the log.
    "crc-seed",
    "directory-fsync",
    "header-crc",
    "archive-order",
];

/// What has to catch it.
#[derive(Clone, Copy, Debug)]
pub(super) enum By {
    /// One of the first so many seeds breaks a law.
    Seeds(u64),
    /// This test of `replication` fails: what takes more to come together than so many seeds bring.
    Scenario(&'static str),
    /// One of the crash tests fails whose names have this in them.
    Crashes(&'static str),
}
