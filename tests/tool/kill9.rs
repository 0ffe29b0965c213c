//! `cargo kill9`: sends `kill -9` to processes that append to a log, and checks the log afterwards.
//!
//! The last output line is `rounds: N, acknowledged: A, violations: V`. The exit code is 1 if V is not zero, and 2
//! for invalid arguments. `kill9 append` is the process that is killed.

use std::{env, fs, path::PathBuf, process::ExitCode};

use tests::kill9::{Appender, Campaign, Totals, format_error_chain};

use crate::flags::{Seed, between, cpus, refuse};

/// Number of kills per directory. It is limited because the log grows, and every recovery reads the whole log.
const ROUNDS_EACH: u64 = 25;

/// Kill processes that append to a log at random moments, and check the log afterwards
#[derive(clap::Args, Debug)]
#[command(
    after_help = "A directory with a violation is kept, and its path is printed.\n\nExample: cargo kill9 --rounds 10000"
)]
#[command(arg_required_else_help = true, args_conflicts_with_subcommands = true)]
pub(crate) struct Args {
    /// The number of kills, 25 per seed and directory. The timing of a seed varies slightly
    #[arg(long, default_value_t = ROUNDS_EACH)]
    rounds: u64,
    #[command(flatten)]
    seed: Seed,
    /// The number of directories that are tested in parallel [default: two per CPU]
    #[arg(long, value_parser = between::<usize>(1, 64))]
    jobs: Option<usize>,
    /// The parent of the test directories [default: the system's temporary directory]
    #[arg(long)]
    dir: Option<PathBuf>,
    #[command(subcommand)]
    victim: Option<Victim>,
}

#[derive(clap::Subcommand, Debug)]
enum Victim {
    /// The process that is killed
    Append {
        dir: PathBuf,
        #[arg(long, default_value_t = 0)]
        seed: u64,
        #[arg(long, default_value_t = 0)]
        round: u64,
        #[arg(long)]
        sessions: Option<u64>,
    },
}

pub(crate) fn main(args: Args) -> ExitCode {
    let Some(Victim::Append { dir, seed, round, sessions }) = args.victim else {
        return campaign(args).unwrap_or_else(|problem| refuse(problem));
    };
    crate::end_with_parent();
    let Err(error) = (Appender { dir, seed, round, sessions }).run() else {
        return ExitCode::SUCCESS;
    };
    eprintln!("kill9: {}", format_error_chain(&error));
    ExitCode::FAILURE
}

fn campaign(args: Args) -> Result<ExitCode, String> {
    let (first, count) = (args.seed.or_zero(), args.rounds.div_ceil(ROUNDS_EACH));
    let campaign = Campaign {
        program: env::current_exe().map_err(|error| format!("this program: {error}"))?,
        dir: args.dir.unwrap_or_else(env::temp_dir).join(format!("kill9-{}", std::process::id())),
        seeds: first..first.checked_add(count).ok_or("the seeds go beyond 64 bits")?,
        rounds: ROUNDS_EACH,
        may_be_full: false,
        jobs: args.jobs.unwrap_or_else(|| 2 * cpus()),
    };
    let made = fs::create_dir(&campaign.dir);
    made.map_err(|error| format!("--dir: cannot make {}: {error}", campaign.dir.display()))?;
    let all = count * ROUNDS_EACH;
    let totals = campaign.run(|totals| eprint!("\r{} of {all} rounds ", totals.rounds));
    eprintln!();
    report(&totals);
    if totals.violations.is_empty() {
        // The directory is empty by now, because each passing history removes its own subdirectory.
        drop(fs::remove_dir(&campaign.dir));
        return Ok(ExitCode::SUCCESS);
    }
    Ok(ExitCode::FAILURE)
}

fn report(totals: &Totals) {
    for (what, times) in &totals.counters {
        println!("sometimes: {times:>9}  {what}");
    }
    for violation in &totals.violations {
        println!("VIOLATION: {violation}");
    }
    println!(
        "rounds: {}, acknowledged: {}, violations: {}",
        totals.rounds,
        totals.acknowledged,
        totals.violations.len()
    );
}
