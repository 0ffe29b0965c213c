//! `cargo crash-states`: cuts the power at every I/O call of many histories, and checks the log's recovery from
//! every possible disk state.
//!
//! The last output line is `states: N, histories: H, repeated: R, violations: V`. The exit code is 1 if V is not
//! zero, and 2 for invalid arguments.

use std::{num::NonZero, process::ExitCode, sync::Mutex, time::Instant};

use tests::crash::{Batch, History, Path, Totals, replay};

const USAGE: &str = "\
Cut the power at every I/O call of many histories, and check recovery from every possible disk state.

  cargo crash-states --states N [--from SEED]   check at least N distinct states, starting at SEED (default 0)
  cargo crash-states --seed N [--state STATE]   check one history, or replay one of its states in detail

  --jobs N     number of threads (default: one per CPU)

Example: cargo crash-states --states 10000000";

enum Work {
    Help,
    Batch(Batch),
    Replay(u64, Path),
}

pub(crate) fn main() -> ExitCode {
    match parse(std::env::args().skip(2)) {
        Ok(Work::Help) => {
            println!("{USAGE}");
            ExitCode::SUCCESS
        }
        Ok(Work::Batch(batch)) => run(&batch),
        Ok(Work::Replay(seed, path)) => match replay(&History::new(seed), &path) {
            Ok(explanation) => {
                println!("{explanation}");
                ExitCode::SUCCESS
            }
            Err(violation) => {
                println!("{violation}");
                ExitCode::FAILURE
            }
        },
        Err(problem) => {
            eprintln!("crash-states: {problem}\n\n{USAGE}");
            ExitCode::from(2)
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

fn parse(mut arguments: impl Iterator<Item = String>) -> Result<Work, String> {
    let jobs = std::thread::available_parallelism().map_or(1, NonZero::get);
    let mut batch = Batch { first_seed: 0, states: 100_000, jobs };
    let mut state = None;
    while let Some(word) = arguments.next() {
        match word.as_str() {
            "--help" | "-h" => return Ok(Work::Help),
            "--states" => batch.states = number(&word, arguments.next())?,
            "--from" => batch.first_seed = number(&word, arguments.next())?,
            "--seed" => {
                batch.first_seed = number(&word, arguments.next())?;
                (batch.states, batch.jobs) = (1, 1);
            }
            "--jobs" => {
                let jobs = number(&word, arguments.next())?;
                batch.jobs = usize::try_from(jobs.clamp(1, 64)).expect("at most 64");
            }
            "--state" => {
                let path = arguments.next().ok_or("--state needs a state")?;
                state = Some(path.parse().map_err(|error| format!("--state {path:?}: {error}"))?);
            }
            _ => return Err(format!("unknown argument {word:?}")),
        }
    }
    Ok(match state {
        Some(path) => Work::Replay(batch.first_seed, path),
        None => Work::Batch(batch),
    })
}

fn number(flag: &str, word: Option<String>) -> Result<u64, String> {
    let word = word.ok_or_else(|| format!("{flag} needs a number"))?;
    word.parse().map_err(|error| format!("{flag} {word:?}: {error}"))
}
