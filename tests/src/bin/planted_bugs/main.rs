//! `cargo planted-bugs`: take the rules of consensus and the safeguards of the log away, one at a time,
//! and see that a seed of the simulator breaks a law, or that a test fails.
//!
//! What always holds: the working tree is only read. The chosen mutants are in one copy of it below the
//! target directory, each behind a switch, and one is on at a time. A text that is not found exactly
//! once, a copy that does not build, and what never ends are errors and never count as caught. With no
//! mutant on, the first seeds must keep every law, and each test must pass.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a program's output")]

mod consensus;
mod crashes;
mod forks;
mod log;
mod mutant;
mod scenarios;
mod seeds;
mod survival;

use std::{process::ExitCode, time::Instant};

use tests::mutation::{Changed, Copy, SWITCH, plant};

use self::{
    crashes::Crashes,
    mutant::{By, GATE, Mutant},
    scenarios::Scenarios,
    seeds::Simulator,
};

/// As much of what a mutant breaks is printed.
const LAW_CHARS: usize = 100;

const USAGE: &str = "\
Take the rules of consensus and the safeguards of the log away, one at a time: for each a seed of the
simulator must break a law, or a test fail.

  cargo planted-bugs            all of them
  cargo planted-bugs --gate     one of each kind, as .ci/run does
  cargo planted-bugs NAME...    these
  cargo planted-bugs --list     what there is
  cargo planted-bugs --check    only whether the text that each one changes is still found: takes seconds,
                                for whoever changes the cores or the log";

/// How it went.
enum Verdict {
    /// By what: a law, or a test.
    Caught(String),
    Survived,
    /// It was ended.
    Endless,
}

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let chosen: Vec<&Mutant> = match words[..] {
        [] => all().collect(),
        ["--gate"] => gate(),
        ["--list"] => {
            for mutant in all() {
                println!("{:>4}  {:<28} {}", mutant.trap(), mutant.name, mutant.removed);
            }
            return ExitCode::SUCCESS;
        }
        ["--check"] => return check(),
        _ => all().filter(|mutant| words.contains(&mutant.name)).collect(),
    };
    let is_named = words.first().is_some_and(|word| !word.starts_with('-'));
    if chosen.is_empty() || (is_named && chosen.len() != words.len()) {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    }
    match run(&chosen) {
        Ok(0) => ExitCode::SUCCESS,
        Ok(survivors) => {
            eprintln!("{survivors} of {} survived: nothing sees them", chosen.len());
            ExitCode::FAILURE
        }
        Err(problem) => {
            eprintln!("planted-bugs: {problem}");
            ExitCode::from(2)
        }
    }
}

/// All lists.
fn all() -> impl Iterator<Item = &'static Mutant> {
    consensus::MUTANTS.iter().chain(survival::MUTANTS).chain(forks::MUTANTS).chain(log::MUTANTS)
}

/// Those that stand for all others.
fn gate() -> Vec<&'static Mutant> {
    all().filter(|mutant| GATE.contains(&mutant.name)).collect()
}

/// Does every one find its place?
fn check() -> ExitCode {
    let all: Vec<&Mutant> = all().collect();
    match planted(&all) {
        Ok(_) => {
            println!("{} planted bugs find their place", all.len());
            ExitCode::SUCCESS
        }
        Err(problems) => {
            eprintln!("{problems}");
            ExitCode::FAILURE
        }
    }
}

/// The files that they change.
fn planted(mutants: &[&Mutant]) -> Result<Changed, String> {
    plant(mutants.iter().flat_map(|mutant| mutant.changes()))
}

/// Returns how many survived.
fn run(chosen: &[&Mutant]) -> Result<usize, String> {
    let copy = Copy::of_the_tree("planted-bugs", &planted(chosen)?)?;
    // Few seeds do not earn back that the simulator is built to be fast. Linked as a whole it would be a
    // tenth faster, which no list earns back.
    let fast = ["--profile", "sim", "--config", "profile.sim.lto=false"];
    let fast = [&fast[..], &["--config", "profile.sim.codegen-units=16"]].concat();
    let profile = if chosen.len() <= GATE.len() { &[] } else { &fast[..] };
    // One build makes the simulator as well: with a package's tests cargo builds its programs.
    let words = ["test", "--no-run", "-p", "tests", "--no-default-features", "--test"];
    let made = copy.build(&[&words, &["crash_recovery"][..], profile].concat())?;
    let simulator = Simulator { program: made.program("sim")? };
    let crashes =
        Crashes { program: made.program("crash_recovery")?, folder: copy.root.join("tests") };
    let has_scenarios = chosen.iter().any(|mutant| matches!(mutant.caught, By::Scenario(_)));
    let scenarios = has_scenarios.then(|| Scenarios::build(&copy, profile)).transpose()?;
    simulator.check()?;
    crashes.check(chosen.iter().filter_map(|mutant| mutant.crashes()))?;
    println!("Without a mutant all is well; to see one that a seed catches:");
    println!("  {}=MUTANT {} --seed N --trace\n", SWITCH, simulator.program.display());
    println!("{:>4}  {:<28} {:<76} {:>4}  caught by", "trap", "mutant", "what was taken away", "s");
    let mut survivors = 0;
    for mutant in chosen {
        let start = Instant::now();
        let verdict = match (mutant.caught, &scenarios) {
            (By::Seeds(seeds), _) => simulator.judge(mutant.name, seeds)?,
            (By::Crashes(tests), _) => crashes.run(mutant.name, tests),
            (By::Scenario(test), Some(scenarios)) => scenarios.run(mutant.name, test)?,
            (By::Scenario(_), None) => return Err("the scenarios were not built".to_owned()),
        };
        survivors += usize::from(!matches!(verdict, Verdict::Caught(_)));
        let by: String = match verdict {
            Verdict::Caught(by) => by.chars().take(LAW_CHARS).collect(),
            Verdict::Survived => "SURVIVED".to_owned(),
            Verdict::Endless => "NEVER ENDS".to_owned(),
        };
        let (trap, seconds) = (mutant.trap(), start.elapsed().as_secs());
        println!("{trap:>4}  {:<28} {:<76} {seconds:>4}  {by}", mutant.name, mutant.removed);
    }
    Ok(survivors)
}

#[cfg(test)]
mod checks {
    use std::collections::BTreeSet;

    use super::{all, gate, mutant::GATE, planted};

    /// Of the 48 traps, so many are put back.
    const TRAPS_MIN: usize = 25;

    /// A change of the code that a bug of the gate quotes fails here; of the others `cargo planted-bugs --check`
    /// tells.
    #[test]
    fn every_bug_of_the_gate_finds_its_place() {
        let gate = gate();
        assert_eq!(gate.len(), GATE.len(), "each is in a list");
        assert!(!planted(&gate).unwrap().is_empty());
    }

    #[test]
    fn the_names_differ_and_the_traps_are_many() {
        let names: BTreeSet<&str> = all().map(|mutant| mutant.name).collect();
        assert_eq!(names.len(), all().count());
        let traps: BTreeSet<u8> = all().filter_map(|mutant| mutant.trap).collect();
        assert!(traps.iter().all(|trap| (1..=48).contains(trap)));
        assert!(traps.len() >= TRAPS_MIN, "{traps:?}");
    }
}
