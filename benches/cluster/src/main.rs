//! `cargo bench-cluster NAME`: the benchmarks that need nodes. `docs/benchmarks.md` has their results.

mod browser;
mod chat_fold;
mod company;
mod end_to_end;
mod erasure;
mod failover;
mod fan_out;
mod files;
mod history;
mod hooks;
mod import;
mod kit;
mod large_team;
mod offsite;
mod resource_budget;
mod restart;
mod search;
mod storage;
mod survivors;
mod wan;
mod wide;

use std::{collections::BTreeMap, num::NonZero, path::PathBuf};

use anyhow::{Result, bail};
use benches::{median, report_line, set_full_run, take_figures};
use clap::{Parser, Subcommand};

use self::kit::{build::Build, parts::Parts, wide_team::TeamArgs};

/// The node's allocator. `chat_fold` depends on it, and it leaves the nodes more of the shared CPUs.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Measure real Holdfast nodes on this machine
#[derive(Parser)]
#[command(
    bin_name = "cargo bench-cluster",
    disable_help_subcommand = true,
    after_help = "Example:\n  cargo bench-cluster end_to_end --node old/node --node target/release/node --repeat 5"
)]
struct Cli {
    /// Run this program instead of the checkout's release build. Give it several times to compare builds
    #[arg(long, global = true, value_name = "PATH")]
    node: Vec<PathBuf>,
    /// Run this many rounds, each with every build, and report the medians
    #[arg(long, global = true, value_name = "N", default_value = "1")]
    repeat: NonZero<usize>,
    /// Run a tiny version, which only shows that the benchmark works
    #[arg(long, global = true)]
    smoke: bool,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
#[command(rename_all = "snake_case")]
enum Command {
    /// The fold's throughput and memory, without nodes
    ChatFold,
    /// The state of a company of 10,000 after whole working days, without nodes
    CompanyDays(company::days::Args),
    #[command(flatten)]
    OfNodes(Benchmark),
}

#[derive(Subcommand)]
#[command(rename_all = "snake_case")]
enum Benchmark {
    /// Delivery from browser to browser, and response times of the web client
    Browser(TeamArgs),
    /// A company of 10,000 browsers
    Company(company::Args),
    /// Throughput and latency of sends
    EndToEnd(end_to_end::Args),
    /// Disk usage of history files
    Erasure,
    /// Downtime when the leader or two nodes fail
    Failover(Parts<failover::Part>),
    /// Delivery to many subscribers of one channel
    FanOut(fan_out::Args),
    /// Uploads and scheduled backups
    Files(files::Args),
    /// Paging and catching up in a long history
    History(history::Args),
    /// An alert storm through incoming webhooks
    Hooks(hooks::Args),
    /// An import from Slack
    Import(import::Args),
    /// Memory and restart time of a node with years of threads, mentions and reactions
    LargeTeam(large_team::Args),
    /// Off-site backups: sends over a shared uplink, memory, and the size of a later round
    Offsite(offsite::Args),
    /// Context switches, syscalls and allocations per message
    ResourceBudget,
    /// Restart time of a node with a large log
    Restart(restart::Args),
    /// The delay of scheduled messages that are due together
    Scheduled(company::scheduled::Args),
    /// Search latency and the cost of the index
    Search(search::Args),
    /// The costs of a large store of files: erasure, memory and restarts
    Storage(storage::Args),
    /// Successive failures down to one node
    Survivors(Parts<survivors::Part>),
    /// Uploads, catching up and failover over slow links
    Wan(wan::Args),
    /// Every route, method, tool and main command, in a usual and a tenfold team
    Wide(wide::Args),
}

impl Benchmark {
    fn run(&self, build: &Build) -> Result<()> {
        match self {
            Self::Browser(args) => browser::run(build, args),
            Self::Company(args) => company::run(build, args),
            Self::EndToEnd(args) => end_to_end::run(build, args),
            Self::Erasure => erasure::run(build),
            Self::Failover(args) => failover::run(build, args),
            Self::FanOut(args) => fan_out::run(build, args),
            Self::Files(args) => files::run(build, args),
            Self::History(args) => history::run(build, args),
            Self::Hooks(args) => hooks::run(build, args),
            Self::Import(args) => import::run(build, args),
            Self::LargeTeam(args) => large_team::run(build, args),
            Self::Offsite(args) => offsite::run(build, args),
            Self::ResourceBudget => resource_budget::run(build),
            Self::Restart(args) => restart::run(build, args),
            Self::Scheduled(args) => company::scheduled::run(build, args),
            Self::Search(args) => search::run(build, args),
            Self::Storage(args) => storage::run(build, args),
            Self::Survivors(args) => survivors::run(build, args),
            Self::Wan(args) => wan::run(build, args),
            Self::Wide(args) => wide::run(build, args),
        }
    }
}

fn main() -> Result<()> {
    let Cli { node, repeat, smoke, command } = Cli::parse();
    set_full_run(!smoke);
    let is_single_run = node.len() <= 1 && repeat.get() == 1;
    let benchmark = match command {
        Command::OfNodes(benchmark) => benchmark,
        Command::ChatFold | Command::CompanyDays(_) if !node.is_empty() || !is_single_run => {
            bail!("this benchmark runs no nodes, so it takes neither --node nor --repeat")
        }
        Command::ChatFold => return chat_fold::run(),
        Command::CompanyDays(args) => return company::days::run(&args),
    };
    let mut builds = node.iter().map(|path| Build::at(path)).collect::<Result<Vec<_>>>()?;
    if builds.is_empty() {
        builds.push(Build::of_checkout()?);
    }
    if is_single_run {
        benchmark.run(&builds[0])
    } else {
        compare(&benchmark, &builds, repeat.get())
    }
}

/// Runs interleaved rounds, because a machine's speed drifts by more than most changes gain.
fn compare(benchmark: &Benchmark, builds: &[Build], rounds: usize) -> Result<()> {
    // The samples of each figure, by build.
    let mut figures = BTreeMap::<String, BTreeMap<usize, Vec<f64>>>::new();
    for round in 0..rounds {
        for at in (0..builds.len()).map(|turn| (round + turn) % builds.len()) {
            report_line(&format!("\nround {}: {}", round + 1, builds[at].node.display()));
            benchmark.run(&builds[at])?;
            for (name, value) in take_figures() {
                figures.entry(name).or_default().entry(at).or_default().push(value);
            }
        }
    }
    report_line("\nmedians in the order of --node, and their ratios to the first");
    for (name, by_build) in figures {
        let medians: Vec<f64> = by_build.values().map(|samples| median(samples)).collect();
        let cells: Vec<String> =
            medians.iter().map(|it| format!("{it:>10.2} ({:.3})", it / medians[0])).collect();
        report_line(&format!("{name:<36} {}", cells.join(" ")));
    }
    Ok(())
}
