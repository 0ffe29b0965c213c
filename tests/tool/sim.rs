//! `cargo sim`: runs simulator seeds and prints a report.
//!
//! The last output line is `seeds: N, virtual seconds: T, faults: F, violations: V`. The exit code is 1 if V is not
//! zero, and 2 for invalid arguments. The output depends only on the seeds, not on the thread count.

use std::process::ExitCode;

use tests::sim::{Batch, Fault, Options, Report, Survival, Totals, shrink};

use crate::flags::{Seed, between, refuse};

/// Run the deterministic simulator: 1 to 5 real nodes on a virtual clock, network and disk
#[derive(clap::Args, Debug)]
#[command(after_help = "Example: cargo sim --seed 1000 --seeds 200")]
pub(crate) struct Args {
    #[command(flatten)]
    seed: Seed,
    /// The number of seeds
    #[arg(long, default_value_t = 1)]
    seeds: u64,
    /// Minimize the failure of this seed
    #[arg(long, value_name = "SEED")]
    shrink: Option<u64>,
    /// Print every event
    #[arg(long)]
    trace: bool,
    /// Override the number of nodes
    #[arg(long, value_parser = between::<u64>(1, 5))]
    nodes: Option<u64>,
    /// Override the number of clients
    #[arg(long, value_parser = between::<u64>(1, 16))]
    clients: Option<u64>,
    /// Override auto-shrinking and its fencing method: never, bare, locks, commands
    #[arg(long, value_name = "HOW", value_parser = survival)]
    survival: Option<Survival>,
    /// Disable these faults; `--without help` lists them
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = fault)]
    without: Vec<Fault>,
    /// Stop injecting faults after this many virtual milliseconds
    #[arg(long)]
    storm_ms: Option<u64>,
    /// Run only the fork scenario: restored disks and false fence results
    #[arg(long)]
    forks: bool,
    /// Run only the scenario of a state on disk, which otherwise one seed in 4 has
    #[arg(long)]
    database: bool,
    /// Run only the scenario of wrong states: flipped bits and faulty builds
    #[arg(long)]
    disputes: bool,
    /// Run only an upgrade to a version whose commands share entries
    #[arg(long)]
    sharing: bool,
    /// Run only the calls of an `App` and its upgrade, which otherwise one seed in 4 has
    #[arg(long)]
    app: bool,
    /// Run only the scenario of the leader's duties, which otherwise one seed in 16 has
    #[arg(long)]
    duties: bool,
    /// Run only the scenario in which every clock is wrong, which otherwise one seed in 4 has
    #[arg(long)]
    clocks: bool,
    /// Run only the scenario of slow links, which checks liveness
    #[arg(long)]
    wan: bool,
    /// The number of threads [default: one per CPU]
    #[arg(long, value_parser = between::<usize>(1, 64))]
    jobs: Option<usize>,
    /// Stop at the first failing seed
    #[arg(long)]
    until_violation: bool,
}

pub(crate) fn main(args: Args) -> ExitCode {
    let options = Options {
        nodes: args.nodes,
        clients: args.clients,
        survival: args.survival,
        without: args.without.into_iter().collect(),
        storm_ms: args.storm_ms,
        only_app: args.app,
        only_duties: args.duties,
        only_clocks: args.clocks,
        only_wan: args.wan,
        only_database: args.database,
        only_sharing: args.sharing,
        only_disputes: args.disputes,
        only_forks: args.forks,
        print_events: args.trace,
    };
    if let Some(seed) = args.shrink {
        return reduce(seed, &options);
    }
    let first = args.seed.or_zero();
    let end =
        first.checked_add(args.seeds).unwrap_or_else(|| refuse("the seeds go beyond 64 bits"));
    let mut batch = Batch::new(first..end, options);
    batch.jobs = if args.trace { 1 } else { args.jobs.unwrap_or(batch.jobs) };
    batch.stops_early = args.until_violation;
    report(&batch.run())
}

fn reduce(seed: u64, options: &Options) -> ExitCode {
    let step = |found: &Report| println!("cargo sim --seed {}{}", found.seed, found.flags);
    match shrink(seed, options, step) {
        Some(found) => {
            println!("{found}");
            ExitCode::FAILURE
        }
        None => {
            println!("seed {seed} passed");
            ExitCode::SUCCESS
        }
    }
}

fn report(totals: &Totals) -> ExitCode {
    for (what, times) in &totals.counters {
        println!("sometimes: {times:>9}  {what}");
    }
    for report in &totals.violations {
        println!("{report}\n");
    }
    println!("operations: {}, trace hash: {:016x}", totals.operations, totals.hash);
    println!(
        "seeds: {}, virtual seconds: {}, faults: {}, violations: {}",
        totals.seeds,
        totals.virtual_us / 1_000_000,
        totals.faults,
        totals.violations.len()
    );
    if totals.violations.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn survival(word: &str) -> Result<Survival, String> {
    let known = || Survival::ALL.map(Survival::name).join(", ");
    Survival::named(word).ok_or_else(|| format!("it is none of {}", known()))
}

fn fault(word: &str) -> Result<Fault, String> {
    let known = || Fault::ALL.map(Fault::name).join(",");
    Fault::named(word).ok_or_else(|| format!("it is none of {}", known()))
}
