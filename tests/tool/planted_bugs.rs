//! `cargo planted-bugs`: mutation tests. Removes one consensus rule or log safeguard at a time, and checks that a
//! simulator seed or a test fails.
//!
//! Invariants:
//! - the working tree is never modified. All selected mutants are compiled into one copy under the target
//!   directory, and a switch enables one at a time;
//! - a pattern that does not match exactly once, a build failure and a timeout are errors, and never count as
//!   caught;
//! - with no mutant enabled, the first seeds and all tests must pass.

mod advice;
mod app;
mod consensus;
mod database;
mod disputes;
mod duties;
mod fold;
mod forks;
mod log;
mod mutant;
mod regressions;
mod run_crash_tests;
mod run_generator;
mod run_rounds;
mod run_scenarios;
mod run_seeds;
mod runtime;
mod sharing;
mod states;
mod survival;
mod wan;

use std::{process::ExitCode, time::Instant};

use tests::mutation::{MutatedFiles, MutatedTree, SWITCH, inject_mutants};

use self::{
    mutant::{By, GATE_MUTANTS, Mutant},
    run_crash_tests::Crashes,
    run_generator::Generator,
    run_rounds::Rounds,
    run_scenarios::Scenarios,
    run_seeds::Simulator,
};

/// Maximum printed length of a violation.
const VIOLATION_CHARS: usize = 100;
const NOT_BUILT: &str = "the tests of a mutant were not built";

/// Run mutation tests: remove one consensus rule or log safeguard at a time, and check that a seed or a test fails
#[derive(clap::Args, Debug)]
#[group(multiple = false)]
pub(crate) struct Args {
    /// Run one mutant of each kind, as .ci/extended does
    #[arg(long)]
    gate: bool,
    /// List the mutants
    #[arg(long)]
    list: bool,
    /// Only check that each mutant matches the source and compiles
    #[arg(long)]
    check: bool,
    /// The mutants to run [default: all]
    #[arg(value_parser = named)]
    names: Vec<&'static str>,
}

/// The result of running one mutant.
enum Verdict {
    /// The violation or test that caught it.
    Caught(String),
    Survived,
    /// It timed out.
    TimedOut,
}

pub(crate) fn main(args: &Args) -> ExitCode {
    if args.check {
        return check();
    } else if args.list {
        for mutant in all() {
            println!("{:>4}  {:<28} {}", mutant.trap(), mutant.name, mutant.removed);
        }
        return ExitCode::SUCCESS;
    }
    let names: &[&str] = if args.gate { &GATE_MUTANTS[..] } else { &args.names };
    let chosen = Vec::from_iter(all().filter(|it| names.is_empty() || names.contains(&it.name)));
    match run(&chosen) {
        Ok(0) => ExitCode::SUCCESS,
        Ok(survivors) => {
            eprintln!("{survivors} of {} mutants survived", chosen.len());
            ExitCode::FAILURE
        }
        Err(problem) => {
            eprintln!("planted-bugs: {problem}");
            ExitCode::from(2)
        }
    }
}

/// Returns the mutants of all lists.
fn all() -> impl Iterator<Item = &'static Mutant> {
    consensus::MUTANTS
        .iter()
        .chain(survival::MUTANTS)
        .chain(forks::MUTANTS)
        .chain(wan::MUTANTS)
        .chain(runtime::MUTANTS)
        .chain(states::MUTANTS)
        .chain(database::MUTANTS)
        .chain(sharing::MUTANTS)
        .chain(app::MUTANTS)
        .chain(disputes::MUTANTS)
        .chain(duties::MUTANTS)
        .chain(regressions::MUTANTS)
        .chain(fold::MUTANTS)
        .chain(log::MUTANTS)
        .chain(advice::MUTANTS)
}

fn named(name: &str) -> Result<&'static str, &'static str> {
    all().map(|mutant| mutant.name).find(|it| *it == name).ok_or("--list shows the mutants")
}

/// Checks that every mutant's pattern matches the source, and that the result compiles.
fn check() -> ExitCode {
    let all: Vec<&Mutant> = all().collect();
    let copy = mutated_sources(&all).and_then(|files| MutatedTree::create("planted-bugs", &files));
    match copy.and_then(|copy| copy.build(&["check", "-p", "simulator"])) {
        Ok(_) => {
            println!("all {} mutants match the source and compile", all.len());
            ExitCode::SUCCESS
        }
        Err(problems) => {
            eprintln!("{problems}");
            ExitCode::FAILURE
        }
    }
}

/// Returns the source files with these mutants injected.
fn mutated_sources(mutants: &[&Mutant]) -> Result<MutatedFiles, String> {
    inject_mutants(mutants.iter().flat_map(|mutant| mutant.changes()))
}

/// Builds the mutants and runs the check of each. Returns the number of mutants that were not caught.
fn run(chosen: &[&Mutant]) -> Result<usize, String> {
    let copy = MutatedTree::create("planted-bugs", &mutated_sources(chosen)?)?;
    let has_rounds = chosen.iter().any(|mutant| matches!(mutant.caught, By::Obedient(..)));
    let rounds = has_rounds.then(|| Rounds::build(&copy)).transpose()?;
    // The optimized build pays off only for many seeds.
    let profile = &["--profile", if chosen.len() <= GATE_MUTANTS.len() { "test" } else { "sim" }];
    let packages = ["build", "-p", "tests", "-p", "crash-recovery", "--no-default-features"];
    let targets = ["--bin", "test_tool", "--test", "crash_recovery"];
    let build = copy.build(&[&packages[..], &targets, profile].concat())?;
    let simulator = Simulator { program: build.program("test_tool")?, scenario: None };
    let crashes = Crashes {
        program: build.program("crash_recovery")?,
        dir: copy.root.join("tests/crash_recovery"),
    };
    let has_scenarios = chosen.iter().any(|mutant| matches!(mutant.caught, By::Scenario(_)));
    let scenarios = has_scenarios.then(|| Scenarios::build(&copy, profile)).transpose()?;
    let has_library = chosen.iter().any(|mutant| matches!(mutant.caught, By::Library(_)));
    let library = has_library.then(|| Scenarios::of_library(&copy)).transpose()?;
    let has_bursts = chosen.iter().any(|mutant| matches!(mutant.caught, By::Bursts(_)));
    let generator = has_bursts.then(|| Generator::build(&copy, profile, "")).transpose()?;
    let has_small = chosen.iter().any(|mutant| matches!(mutant.caught, By::SmallBursts(_)));
    let small = has_small.then(|| Generator::build(&copy, profile, "small-limits")).transpose()?;
    simulator.check()?;
    crashes.check(chosen.iter().filter_map(|mutant| mutant.crashes()))?;
    println!("All checks pass without mutants. To replay a mutant that a seed catches:");
    println!("  {}=MUTANT {} sim --seed N --trace\n", SWITCH, simulator.program.display());
    println!("{:>4}  {:<28} {:<76} {:>4}  caught by", "trap", "mutant", "removed rule", "s");
    let mut survivors = 0;
    for mutant in chosen {
        let start = Instant::now();
        let verdict = match mutant.caught {
            By::Seeds(seeds) => simulator.run_mutant(mutant.name, seeds)?,
            By::Duties(seeds) => simulator.only("--duties").run_mutant(mutant.name, seeds)?,
            By::Clocks(seeds) => simulator.only("--clocks").run_mutant(mutant.name, seeds)?,
            By::Sharing(seeds) => simulator.only("--sharing").run_mutant(mutant.name, seeds)?,
            By::App(seeds) => simulator.only("--app").run_mutant(mutant.name, seeds)?,
            By::Database(seeds) => simulator.only("--database").run_mutant(mutant.name, seeds)?,
            By::Disputes(seeds) => simulator.only("--disputes").run_mutant(mutant.name, seeds)?,
            By::Crashes(tests) => crashes.run(mutant.name, tests),
            By::Bursts(seeds) => generator.as_ref().ok_or(NOT_BUILT)?.run(mutant.name, seeds)?,
            By::SmallBursts(seeds) => small.as_ref().ok_or(NOT_BUILT)?.run(mutant.name, seeds)?,
            By::Scenario(test) => scenarios.as_ref().ok_or(NOT_BUILT)?.run(mutant.name, test)?,
            By::Library(test) => library.as_ref().ok_or(NOT_BUILT)?.run(mutant.name, test)?,
            By::Obedient(nodes, faults) => {
                rounds.as_ref().ok_or(NOT_BUILT)?.run(mutant.name, nodes, faults)?
            }
        };
        survivors += usize::from(!matches!(verdict, Verdict::Caught(_)));
        let by: String = match verdict {
            Verdict::Caught(by) => by.chars().take(VIOLATION_CHARS).collect(),
            Verdict::Survived => "SURVIVED".to_owned(),
            Verdict::TimedOut => "TIMED OUT".to_owned(),
        };
        let (trap, seconds) = (mutant.trap(), start.elapsed().as_secs());
        println!("{trap:>4}  {:<28} {:<76} {seconds:>4}  {by}", mutant.name, mutant.removed);
    }
    Ok(survivors)
}

#[cfg(test)]
mod checks {
    use std::collections::BTreeSet;

    use super::{all, mutant::GATE_MUTANTS, mutated_sources};

    /// Minimum number of the 48 known pitfalls ("traps") that must have a mutant.
    const TRAPS_MIN: usize = 25;

    /// Fails when code that a `--gate` mutant quotes has changed. `cargo planted-bugs --check` covers the other mutants.
    #[test]
    fn every_gate_mutant_matches_the_source() {
        let gate_mutants = Vec::from_iter(all().filter(|it| GATE_MUTANTS.contains(&it.name)));
        assert_eq!(gate_mutants.len(), GATE_MUTANTS.len(), "every `--gate` mutant is defined");
        assert!(!mutated_sources(&gate_mutants).unwrap().is_empty());
    }

    #[test]
    fn mutant_names_are_unique_and_cover_enough_traps() {
        let names: BTreeSet<&str> = all().map(|mutant| mutant.name).collect();
        assert_eq!(names.len(), all().count());
        let traps: BTreeSet<u8> = all().filter_map(|mutant| mutant.trap).collect();
        assert!(traps.iter().all(|trap| (1..=48).contains(trap)));
        assert!(traps.len() >= TRAPS_MIN, "{traps:?}");
    }
}
