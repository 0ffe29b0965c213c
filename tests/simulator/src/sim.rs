//! Deterministic simulation: the real replicated log, `wal` and `chat` on a virtual clock, network and disk.
//!
//! Only threads, transport, clock and disk are simulated. A seed fully determines a run: there are no threads,
//! real clocks or hash-order dependencies, and all randomness comes from one generator.
//! `cargo sim --seed N --trace` prints every event.

pub mod disk;

mod app;
mod archive_checks;
mod clock;
mod corruption;
mod coverage;
mod disk_space;
mod duties;
mod effects;
mod erasure;
mod event_loop;
mod fault_mix;
mod faults;
mod feature_levels;
mod fencing;
mod flips;
mod forks;
mod founders;
mod generated;
mod import;
mod invariants;
mod lifecycle;
pub mod linearizability;
mod liveness;
mod membership;
mod memory;
mod mesh;
mod message_check;
mod minimize;
mod network;
mod node;
pub(crate) mod panics;
mod parallel_run;
mod peer_table;
mod periodic_work;
mod request_ledger;
mod requests;
pub mod rng;
mod runtime;
mod shadow_log;
mod time_checks;
mod tolerance;
mod trace;
mod wan;
mod workload;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use duties::wrong_clocks;
pub use fault_mix::Fault;
pub use fencing::Survival;
pub use import::run_import_without_pins;
pub use invariants::Violation;
pub use minimize::shrink;
pub use parallel_run::{Batch, Totals};
pub use wan::commit_wait::longest_commit_wait;

/// Options for running seeds.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Overrides the number of nodes.
    pub nodes: Option<u64>,
    /// Overrides the number of clients.
    pub clients: Option<u64>,
    /// Overrides whether the cluster shrinks, and with which fencing method.
    pub survival: Option<Survival>,
    /// Faults to disable.
    pub without: BTreeSet<Fault>,
    /// Stops injecting faults after this many virtual milliseconds, and skips the minimum-activity check.
    pub storm_ms: Option<u64>,
    /// Run only the fork scenario.
    pub only_forks: bool,
    /// Run only the scenario of a state on disk, for every seed.
    pub only_database: bool,
    /// Run only the scenario of wrong states.
    pub only_disputes: bool,
    /// Run only the upgrade to shared entries, for every seed.
    pub only_sharing: bool,
    /// Run only the scenario of slow links.
    pub only_wan: bool,
    /// Run only the scenario of duties, for every seed.
    pub only_duties: bool,
    /// Run only the scenario of wrong clocks, for every seed.
    pub only_clocks: bool,
    /// Run only the scenario of an `App`, for every seed.
    pub only_app: bool,
    /// Print every event.
    pub print_events: bool,
}

/// The result of one seed.
#[derive(Clone, Debug)]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// Number of nodes.
    pub nodes: u64,
    /// Simulated duration in microseconds.
    pub virtual_us: u64,
    /// Number of injected faults, excluding lost, duplicated and reordered messages.
    pub faults: u64,
    /// Client operations acknowledged.
    pub operations: u64,
    /// A hash over every event.
    pub hash: u64,
    /// Coverage counters.
    pub counters: BTreeMap<&'static str, u64>,
    /// The invariant violation, if any.
    pub violation: Option<String>,
    /// The last events before the violation.
    pub tail: Vec<String>,
    /// The command-line flags that reproduce this run.
    pub flags: String,
}

/// Runs one seed: first the main scenario, then those of forks, wrong states and slow links, and for some seeds those of duties,
/// wrong clocks, a database, shared entries and an `App`. All but the first are skipped if an option overrides any of the seed's parameters.
#[must_use]
pub fn run_seed(seed: u64, options: &Options) -> Report {
    if options.only_forks {
        return forks::run::<false>(seed, options);
    }
    if options.only_database {
        return forks::run::<true>(seed, options);
    }
    if options.only_disputes {
        return forks::run_disputes(seed, options);
    }
    if options.only_sharing {
        return forks::run_sharing(seed, options);
    }
    if options.only_wan {
        return wan::run(seed, options);
    }
    if options.only_duties {
        return duties::run(seed, options);
    }
    if options.only_clocks {
        return wrong_clocks::run(seed, options);
    }
    if options.only_app {
        return app::run(seed, options);
    }
    let mut report = event_loop::run(seed, options);
    if report.violation.is_some() || !report.flags.is_empty() {
        return report;
    }
    for scenario in [forks::run::<false>, forks::run_disputes, wan::run] {
        let other = scenario(seed, options);
        if other.violation.is_some() {
            return other;
        }
        report.hash = report.hash.rotate_left(1) ^ other.hash;
        report.counters.extend(other.counters);
    }
    let rarer = [duties::run, wrong_clocks::run, forks::run::<true>, forks::run_sharing, app::run]
        .into_iter()
        .zip([
            duties::EVERY,
            wrong_clocks::EVERY,
            forks::DATABASE_EVERY,
            forks::SHARING_EVERY,
            app::EVERY,
        ]);
    for (scenario, _) in rarer.filter(|(_, every)| seed.is_multiple_of(*every)) {
        let mut other = scenario(seed, options);
        if other.violation.is_some() {
            return other;
        }
        report.hash ^= other.hash.rotate_left(2);
        // Where both have a counter, the main scenario's value stays.
        other.counters.append(&mut report.counters);
        report.counters = other.counters;
    }
    report
}

impl Report {
    /// The report of a scenario that `flag` selects, without its counts of nodes and faults.
    fn of_scenario(
        seed: u64,
        flag: &str,
        trace: &trace::Trace,
        now: election::Micros,
        violation: Option<String>,
    ) -> Self {
        Self {
            seed,
            nodes: 0,
            virtual_us: now.0,
            faults: 0,
            operations: 0,
            hash: trace.hash(),
            counters: trace.counters().clone(),
            tail: if violation.is_some() { trace.tail() } else { Vec::new() },
            violation,
            flags: flag.to_owned(),
        }
    }
}

impl fmt::Display for Report {
    /// Formats the violation, the preceding events and the replay command.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(violation) = &self.violation else {
            return write!(f, "seed {} passed", self.seed);
        };
        writeln!(f, "seed {} violated an invariant: {violation}", self.seed)?;
        for line in &self.tail {
            writeln!(f, "  {line}")?;
        }
        write!(f, "  replay: cargo sim --seed {}{} --trace", self.seed, self.flags)
    }
}

impl Options {
    /// Returns the command-line flags that correspond to these options.
    pub(crate) fn as_flags(&self) -> String {
        let mut flags = String::new();
        let numbers =
            [("nodes", self.nodes), ("clients", self.clients), ("storm-ms", self.storm_ms)];
        for (name, number) in numbers {
            flags += &number.map(|number| format!(" --{name} {number}")).unwrap_or_default();
        }
        if let Some(survival) = self.survival {
            flags += &format!(" --survival {}", survival.name());
        }
        let without: Vec<&str> = self.without.iter().map(|fault| fault.name()).collect();
        if !without.is_empty() {
            flags += &format!(" --without {}", without.join(","));
        }
        flags
    }
}
