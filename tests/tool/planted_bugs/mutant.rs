//! The definition of a mutant and of the check that must catch it.

use tests::mutation::Change;

/// The removal of one rule or safeguard.
pub(super) struct Mutant {
    /// The number of the pitfall in `docs/internals/pitfalls.md` that this mutant reintroduces, if any.
    pub(super) trap: Option<u8>,
    pub(super) name: &'static str,
    /// Description of the removed rule.
    pub(super) removed: &'static str,
    pub(super) caught: By,
    /// The crate, the pattern and its replacement: see `Change`.
    pub(super) changes: &'static [(&'static str, &'static str, &'static str)],
}

impl Mutant {
    pub(super) fn changes(&self) -> impl Iterator<Item = Change> {
        let changes = self.changes.iter();
        changes.map(|&(package, old, new)| Change { mutant: self.name, package, old, new })
    }

    /// Returns the pitfall number for the output table, or an empty string.
    pub(super) fn trap(&self) -> String {
        self.trap.map(|trap| trap.to_string()).unwrap_or_default()
    }

    /// Returns the name filter of the crash tests that must catch this mutant, if crash tests check it.
    pub(super) fn crashes(&self) -> Option<&'static str> {
        match self.caught {
            By::Crashes(tests) => Some(tests),
            By::Seeds(_)
            | By::Duties(_)
            | By::Clocks(_)
            | By::Database(_)
            | By::Disputes(_)
            | By::Sharing(_)
            | By::App(_)
            | By::Bursts(_)
            | By::SmallBursts(_)
            | By::Scenario(_)
            | By::Obedient(..)
            | By::Library(_) => None,
        }
    }
}

/// The mutants that `--gate` runs: one of each kind, each caught quickly.
pub(super) const GATE_MUTANTS: [&str; 20] = [
    // Votes, durability, the log, membership and corruption.
    "vote-before-fsync",
    "acknowledge-before-fsync",
    "truncate-always",
    "two-changes-at-once",
    "campaign-with-corrupt-log",
    // Reads, requests, time, feature levels.
    "read-without-round",
    "retry-applied-again",
    "log-time-from-local-clock",
    "level-without-all-members",
    // The chat state machine.
    "guest-returns-as-moderator",
    // The leader's duties.
    "message-expires-early",
    "downtime-is-uptime",
    // The sole voter.
    "paused-counts-as-fenced",
    // Forks.
    "fork-undetected",
    // The step machines around the core.
    "send-before-fsync",
    "no-replay",
    // Storage: checksums, write order, corruption and the archive.
    "crc-seed",
    "directory-fsync",
    "header-crc",
    "archive-order",
];

/// The check that must catch a mutant.
#[derive(Clone, Copy, Debug)]
pub(super) enum By {
    /// At least one of the first N simulator seeds must violate an invariant.
    Seeds(u64),
    /// The same for `cargo sim --duties`.
    Duties(u64),
    /// The same for `cargo sim --clocks`.
    Clocks(u64),
    /// The same for `cargo sim --database`.
    Database(u64),
    /// The same for `cargo sim --disputes`.
    Disputes(u64),
    /// The same for `cargo sim --sharing`.
    Sharing(u64),
    /// The same for `cargo sim --app`.
    App(u64),
    /// At least one of the first N seeds of `cargo fold --bursts` must fail.
    Bursts(u64),
    /// The same for `cargo fold-small --bursts`.
    SmallBursts(u64),
    /// This `replication` test fails. Used for conditions too rare for the seeds to reach.
    Scenario(&'static str),
    /// This test of `ReplicatedLog` fails. Used for its files, which the simulator does not have.
    Library(&'static str),
    /// One of the first rounds of `cargo chaos --obedient` with these nodes and faults must fail.
    Obedient(&'static str, &'static str),
    /// A crash test whose name contains this string fails.
    Crashes(&'static str),
}
