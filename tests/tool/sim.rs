//! `cargo sim`: runs simulator seeds and prints a report.
//!
//! The last output line is `seeds: N, virtual seconds: T, faults: F, violations: V`. The exit code is 1 if V is not
//! zero, and 2 for invalid arguments. The output depends only on the seeds, not on the thread count.

use std::{collections::BTreeSet, process::ExitCode};

use tests::sim::{Batch, Fault, Options, Report, Survival, Totals, shrink};

const USAGE: &str = "\
Run the deterministic simulator: 1 to 5 real nodes on a virtual clock, network and disk.

  cargo sim --seed N [--trace]         run one seed; --trace prints every event
  cargo sim --seeds N [--from S]       run N seeds, starting at S (default 0)
  cargo sim --shrink N                 minimize the failure of seed N

  --nodes N          override the number of nodes (1 to 5)
  --clients N        override the number of clients (1 to 16)
  --survival HOW     override auto-shrinking and its fencing method: never, bare, locks, commands
  --without A,B      disable these faults; --without help lists them
  --storm-ms N       stop injecting faults after N virtual milliseconds
  --forks            run only the fork scenario: restored disks and false fence results
  --database         run only the scenario of a state on disk, which otherwise one seed in 4 has
  --disputes         run only the scenario of wrong states: flipped bits and faulty builds
  --sharing          run only an upgrade to a version whose commands share entries
  --duties           run only the scenario of the leader's duties, which otherwise one seed in 16 has
  --clocks           run only the scenario in which every clock is wrong, which otherwise one seed in 4 has
  --wan              run only the scenario of slow links, which checks liveness
  --jobs N           number of threads (default: one per CPU)
  --until-violation  stop at the first failing seed

Example: cargo sim --seeds 200 --from 1000";

pub(crate) fn main() -> ExitCode {
    match parse(std::env::args().skip(2)) {
        Ok(Some(Task::Run(batch))) => report(&batch.run()),
        Ok(Some(Task::Shrink(seed, options))) => reduce(seed, &options),
        Ok(None) => {
            println!("{USAGE}");
            ExitCode::SUCCESS
        }
        Err(problem) => {
            eprintln!("sim: {problem}\n\n{USAGE}");
            ExitCode::from(2)
        }
    }
}

enum Task {
    Run(Batch),
    Shrink(u64, Options),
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

fn parse(mut arguments: impl Iterator<Item = String>) -> Result<Option<Task>, String> {
    let (mut first, mut count) = (0, 1);
    let mut shrinks = false;
    let mut batch = Batch::new([], Options::default());
    while let Some(word) = arguments.next() {
        match word.as_str() {
            "--help" | "-h" => return Ok(None),
            "--seed" => (first, count) = (number(&word, arguments.next())?, 1),
            "--seeds" => count = number(&word, arguments.next())?,
            "--from" => first = number(&word, arguments.next())?,
            "--jobs" => {
                let jobs = number_up_to(&word, arguments.next(), 64)?;
                batch.jobs = usize::try_from(jobs).expect("at most 64");
            }
            "--shrink" => (first, shrinks) = (number(&word, arguments.next())?, true),
            "--nodes" => batch.options.nodes = Some(number_up_to(&word, arguments.next(), 5)?),
            "--clients" => batch.options.clients = Some(number_up_to(&word, arguments.next(), 16)?),
            "--survival" => batch.options.survival = Some(survival(arguments.next())?),
            "--without" => batch.options.without = faults(arguments.next())?,
            "--storm-ms" => batch.options.storm_ms = Some(number(&word, arguments.next())?),
            "--duties" => batch.options.only_duties = true,
            "--clocks" => batch.options.only_clocks = true,
            "--wan" => batch.options.only_wan = true,
            "--database" => batch.options.only_database = true,
            "--sharing" => batch.options.only_sharing = true,
            "--disputes" => batch.options.only_disputes = true,
            "--forks" => batch.options.only_forks = true,
            "--until-violation" => batch.stops_early = true,
            "--trace" => batch.options.print_events = true,
            _ => return Err(format!("unknown argument {word:?}")),
        }
    }
    if shrinks {
        return Ok(Some(Task::Shrink(first, batch.options)));
    }
    let end = first.checked_add(count).ok_or("--from and --seeds go beyond 64 bits")?;
    batch.seeds = (first..end).collect();
    if batch.options.print_events {
        batch.jobs = 1;
    }
    Ok(Some(Task::Run(batch)))
}

fn number(flag: &str, word: Option<String>) -> Result<u64, String> {
    let word = word.ok_or_else(|| format!("{flag} needs a number"))?;
    word.parse().map_err(|error| format!("{flag} {word:?}: {error}"))
}

fn number_up_to(flag: &str, word: Option<String>, max: u64) -> Result<u64, String> {
    match number(flag, word)? {
        value if (1..=max).contains(&value) => Ok(value),
        other => Err(format!("{flag} {other}: 1 to {max}")),
    }
}

fn survival(word: Option<String>) -> Result<Survival, String> {
    let word = word.ok_or("--survival needs a word")?;
    let known = || Survival::ALL.map(Survival::name).join(", ");
    Survival::named(&word).ok_or_else(|| format!("--survival {word:?} is none of {}", known()))
}

fn faults(word: Option<String>) -> Result<BTreeSet<Fault>, String> {
    let word = word.ok_or("--without needs faults")?;
    let known = || Fault::ALL.map(Fault::name).join(",");
    let named = |name| Fault::named(name).ok_or_else(|| format!("{name:?} is none of {}", known()));
    word.split(',').map(named).collect()
}
