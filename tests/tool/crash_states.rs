//! `cargo crash-states`: cuts the power at every I/O call of many histories, and checks the log's recovery from
//! every possible disk state.
//!
//! The last output line is `states: N, histories: H, repeated: R, violations: V`. The exit code is 1 if V is not
//! zero, and 2 for invalid arguments.

use std::{process::ExitCode, sync::Mutex, time::Instant};

use tests::crash::{Batch, History, Path, Totals, replay};

use crate::flags::{Seed, between, cpus};

/// Cut the power at every I/O call of many histories, and check recovery from every possible disk state
#[derive(clap::Args, Debug)]
#[command(after_help = "Example: cargo crash-states --states 10000000")]
pub(crate) struct Args {
    /// Check at least this many distinct states [default: 100000, or with --seed those of its history]
    #[arg(long)]
    states: Option<u64>,
    #[command(flatten)]
    seed: Seed,
    /// Replay this state of the seed's history in detail
    #[arg(long)]
    state: Option<Path>,
    /// The number of threads [default: one per CPU]
    #[arg(long, value_parser = between::<usize>(1, 64))]
    jobs: Option<usize>,
}

pub(crate) fn main(Args { states, seed, state, jobs }: Args) -> ExitCode {
    let first_seed = seed.or_zero();
    let Some(path) = state else {
        let states = states.unwrap_or_else(|| if seed.seed.is_some() { 1 } else { 100_000 });
        let jobs = if states == 1 { 1 } else { jobs.unwrap_or_else(cpus) };
        return run(&Batch { first_seed, states, jobs });
    };
    match replay(&History::new(first_seed), &path) {
        Ok(explanation) => {
            println!("{explanation}");
            ExitCode::SUCCESS
        }
        Err(violation) => {
            println!("{violation}");
            ExitCode::FAILURE
        }
    }
}

fn run(batch: &Batch) -> ExitCode {
    let start = Instant::now();
    let reported = Mutex::new(0);
    let totals = batch.run(&|totals: &Totals| {
        let twentieths = totals.states.saturating_mul(20) / batch.states.max(1);
        let mut reported = reported.lock().expect("nothing panics here");
        if twentieths > *reported {
            *reported = twentieths;
            let seconds = start.elapsed().as_secs();
            let (states, violations) = (totals.states, totals.violations.len());
            println!("{states:>12} states after {seconds} s, {violations} violations");
        }
    });
    for (verdict, count) in &totals.verdicts {
        println!("{count:>12}  {verdict}");
    }
    for violation in &totals.violations {
        println!("{violation}\n");
    }
    let Totals { histories, states, repeated, violations, .. } = totals;
    let violations = violations.len();
    println!(
        "states: {states}, histories: {histories}, repeated: {repeated}, violations: {violations}"
    );
    if violations == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
