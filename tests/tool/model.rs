//! `cargo model`: model-checks consensus with all rules, and with each rule dropped in turn.
//!
//! There must be no violation with all rules, and one without any single rule; its shortest trace is printed. The
//! exit code is 1 otherwise, and 2 for invalid arguments.

use std::{process::ExitCode, time::Instant};

use tests::model::{Bounds, ModelSpec, Naive, Report, sole_voter};

const USAGE: &str = "\
Model-check consensus: exhaustively within bounds, and with random walks beyond them.

  cargo model                                run the default searches (takes minutes)
  cargo model --naive                        only drop each rule in turn (takes seconds)
  cargo model --nodes N --terms N ...        search these bounds with all rules
  cargo model --survival --nodes N ...       the same for shrinking to a sole voter and back

  --voters N    initial voters (default: all nodes)
  --entries N   entries per log (default 2)
  --states N    maximum number of states (default 50000000)
  --walks N     take N random steps instead of searching exhaustively

Without --survival:
  --changes N   configuration changes (default 0)
  --faults N    corrupted entries (default 0)
  --armed       include armed pairs, whose survivor may become sole voter
With --survival:
  --at-once     model an election as one step instead of one per vote
  --more        include client entries, non-voting leaders and settings changes

Example: cargo model --nodes 4 --voters 3 --terms 3 --entries 3 --changes 2";

/// The bounds that are searched exhaustively when no argument is given.
const DEFAULT: [Bounds; 8] = [
    Bounds { faults: 1, ..Bounds::of(3, 3, 3) },
    Bounds { changes: 3, armed: true, ..Bounds::of(3, 3, 3) },
    Bounds::of(3, 4, 2),
    Bounds { voters: 3, changes: 1, faults: 1, ..Bounds::of(4, 2, 3) },
    Bounds { voters: 3, changes: 1, ..Bounds::of(4, 3, 2) },
    Bounds { changes: 1, faults: 1, ..Bounds::of(4, 3, 1) },
    Bounds { voters: 4, changes: 1, ..Bounds::of(5, 2, 2) },
    Bounds { faults: 1, ..Bounds::of(5, 2, 2) },
];
const DEFAULT_SURVIVAL: [sole_voter::Bounds; 3] = [
    sole_voter::Bounds { atomic_elections: true, ..sole_voter::Bounds::of(3, 4, 7) },
    sole_voter::Bounds::of(3, 3, 6),
    sole_voter::Bounds {
        atomic_elections: true,
        extra_steps: true,
        ..sole_voter::Bounds::of(3, 3, 5)
    },
];
/// The larger bounds that are sampled by random walks when no argument is given.
const WALKS: [Bounds; 3] = [
    Bounds { changes: 4, faults: 2, armed: true, ..Bounds::of(3, 6, 6) },
    Bounds { voters: 3, changes: 4, faults: 2, ..Bounds::of(4, 6, 6) },
    Bounds { voters: 4, changes: 4, faults: 2, ..Bounds::of(5, 6, 6) },
];
const WALKS_SURVIVAL: [sole_voter::Bounds; 4] = [
    sole_voter::Bounds { atomic_elections: true, ..sole_voter::Bounds::of(5, 12, 12) },
    sole_voter::Bounds { extra_steps: true, ..sole_voter::Bounds::of(5, 12, 12) },
    sole_voter::Bounds { atomic_elections: true, ..sole_voter::Bounds::of(4, 12, 12) },
    sole_voter::Bounds { extra_steps: true, ..sole_voter::Bounds::of(4, 12, 12) },
];
const WALK_STEPS: usize = 10_000_000;
const STATES_MAX: usize = 50_000_000;

enum Work {
    Help,
    Default,
    Naive,
    One { spec: ModelSpec, states: usize, walk: Option<usize> },
}

pub(crate) fn main() -> ExitCode {
    let passed = match parse(std::env::args().skip(2)) {
        Ok(Work::Help) => {
            println!("{USAGE}");
            true
        }
        Ok(Work::Default) => {
            let members = |bounds: &Bounds| ModelSpec::Members(*bounds, None);
            let survival = |bounds: &sole_voter::Bounds| ModelSpec::SoleVoter(*bounds, None);
            let all = DEFAULT.iter().map(members).chain(DEFAULT_SURVIVAL.iter().map(survival));
            let searched: Vec<bool> =
                all.map(|spec| check_all_rules(spec, STATES_MAX, None)).collect();
            let all = WALKS.iter().map(members).chain(WALKS_SURVIVAL.iter().map(survival));
            let walked: Vec<bool> =
                all.map(|spec| check_all_rules(spec, 0, Some(WALK_STEPS))).collect();
            [searched.contains(&false), walked.contains(&false), !check_without_each_rule()]
                == [false; 3]
        }
        Ok(Work::Naive) => check_without_each_rule(),
        Ok(Work::One { spec, states, walk }) => check_all_rules(spec, states, walk),
        Err(problem) => {
            eprintln!("model: {problem}\n\n{USAGE}");
            return ExitCode::from(2);
        }
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Searches with all rules. Returns whether no violation was found.
fn check_all_rules(spec: ModelSpec, states_max: usize, steps: Option<usize>) -> bool {
    let start = Instant::now();
    let (report, what) = match steps {
        Some(steps) => (spec.walk(steps), "steps"),
        None => (spec.explore(states_max), "states"),
    };
    let Report { states, depth, histories, configs, unfinished, violation } = report;
    let seconds = start.elapsed().as_secs();
    let end = if unfinished { ", NOT ALL" } else { "" };
    println!(
        "{spec}: {states} {what}{end}, depth {depth}, {histories} histories of up to {configs} \
         configurations, {seconds} s"
    );
    if let Some(trace) = &violation {
        println!("{trace}");
    }
    violation.is_none()
}

/// Searches without each rule in turn. Returns whether every search found a violation.
fn check_without_each_rule() -> bool {
    let members = Naive::ALL.map(|naive| ModelSpec::Members(naive.bounds(), Some(naive)));
    let survival = sole_voter::Naive::ALL;
    let survival = survival.map(|naive| ModelSpec::SoleVoter(naive.bounds(), Some(naive)));
    let mut all = true;
    for spec in members.into_iter().chain(survival) {
        let start = Instant::now();
        let report = spec.explore(STATES_MAX);
        let (states, millis) = (report.states, start.elapsed().as_millis());
        println!("\n{spec}: {states} states, {millis} ms");
        match report.violation {
            Some(trace) => println!("{trace}"),
            None => {
                println!("      NO VIOLATION");
                all = false;
            }
        }
    }
    all
}

fn parse(mut arguments: impl Iterator<Item = String>) -> Result<Work, String> {
    let Some(first) = arguments.next() else { return Ok(Work::Default) };
    let (mut members, mut survival) = (Bounds::of(3, 3, 2), sole_voter::Bounds::of(3, 3, 2));
    let (mut is_survival, mut voters) = (false, None);
    // The flags that apply to only one of the two models, each with `true` if it belongs to the survival model.
    let mut model_flags = Vec::new();
    let (mut states, mut walk) = (STATES_MAX, None);
    let mut word = Some(first);
    while let Some(flag) = word {
        match flag.as_str() {
            "--help" | "-h" => return Ok(Work::Help),
            "--naive" => return Ok(Work::Naive),
            "--survival" => is_survival = true,
            "--armed" => members.armed = true,
            "--at-once" => survival.atomic_elections = true,
            "--more" => survival.extra_steps = true,
            "--nodes" => members.nodes = number(&flag, arguments.next())?,
            "--voters" => voters = Some(number(&flag, arguments.next())?),
            "--terms" => members.terms = number(&flag, arguments.next())?,
            "--entries" => members.entries = number(&flag, arguments.next())?,
            "--changes" => members.changes = number(&flag, arguments.next())?,
            "--faults" => members.faults = number(&flag, arguments.next())?,
            "--states" => states = number(&flag, arguments.next())?,
            "--walks" => walk = Some(number(&flag, arguments.next())?),
            _ => return Err(format!("unknown argument {flag:?}")),
        }
        match flag.as_str() {
            "--armed" | "--changes" | "--faults" => model_flags.push((flag, false)),
            "--at-once" | "--more" => model_flags.push((flag, true)),
            _ => {}
        }
        word = arguments.next();
    }
    if let Some((flag, for_survival)) =
        model_flags.iter().find(|(_, for_survival)| *for_survival != is_survival)
    {
        return Err(format!(
            "{flag} is {} for --survival",
            if *for_survival { "only" } else { "not" }
        ));
    }
    members.voters = voters.unwrap_or(members.nodes);
    if !is_survival {
        members.check()?;
        return Ok(Work::One { spec: ModelSpec::Members(members, None), states, walk });
    }
    let Bounds { nodes, voters, terms, entries, .. } = members;
    survival = sole_voter::Bounds { nodes, voters, terms, entries, ..survival };
    survival.check()?;
    Ok(Work::One { spec: ModelSpec::SoleVoter(survival, None), states, walk })
}

fn number<N>(flag: &str, word: Option<String>) -> Result<N, String>
where
    N: std::str::FromStr<Err = std::num::ParseIntError>,
{
    let word = word.ok_or_else(|| format!("{flag} needs a number"))?;
    word.parse().map_err(|error| format!("{flag} {word:?}: {error}"))
}
