//! `cargo fold`: runs many seeds, and prints those that fail.

use std::{
    panic::{self, AssertUnwindSafe},
    process::ExitCode,
};

use clap::Parser;
use fold_generator::{Coverage, run, run_bursts};

/// Apply random commands to the chat state machine, and check it
#[derive(Debug, Parser)]
#[command(bin_name = "cargo fold", arg_required_else_help = true)]
#[command(
    after_help = "`cargo fold-small` shrinks the large limits, so that short runs reach them. Each uses one CPU; start \
                        several with different seeds.\n\nExample: cargo fold --seed 1 --seeds 100 --commands 20000"
)]
struct Args {
    /// The seed, or the first of several
    #[arg(long, value_name = "S", default_value_t = 0)]
    seed: u64,
    /// The number of seeds
    #[arg(long, default_value_t = 1)]
    seeds: u64,
    /// The number of commands per seed
    #[arg(long, default_value_t = 2_000)]
    commands: u64,
    /// The short form of those three
    #[arg(num_args = 3, value_names = ["SEED", "SEEDS", "COMMANDS"], conflicts_with_all = ["seed", "seeds", "commands"])]
    numbers: Vec<u64>,
    /// Repeat a few kinds of commands in a tiny team, mostly changes of permissions
    #[arg(long)]
    bursts: bool,
    /// Stop at the first failing seed
    #[arg(long)]
    until_failure: bool,
}

fn main() -> ExitCode {
    let Args { seed, seeds, commands, numbers, bursts, until_failure } = Args::parse();
    let [first, seeds, commands] = numbers.try_into().unwrap_or([seed, seeds, commands]);
    let (run, mode): (fn(u64, u64, &mut Coverage), _) =
        if bursts { (run_bursts, " --bursts") } else { (run, "") };
    let (mut coverage, mut code) = (Coverage::default(), ExitCode::SUCCESS);
    for seed in first..first.saturating_add(seeds) {
        if panic::catch_unwind(AssertUnwindSafe(|| run(seed, commands, &mut coverage))).is_err() {
            let alias = if chat::limits::ARE_SHRUNK { "fold-small" } else { "fold" };
            println!("failed: cargo {alias} {seed} 1 {commands}{mode}");
            code = ExitCode::FAILURE;
            if until_failure {
                break;
            }
        }
    }
    println!("{coverage}");
    code
}
