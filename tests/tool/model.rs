//! `cargo model`: model-checks consensus with all rules, and with each rule dropped in turn.
//!
//! There must be no violation with all rules, and one without any single rule; its shortest trace is printed. The
//! exit code is 1 otherwise, and 2 for invalid arguments.

use std::{process::ExitCode, time::Instant};

use tests::model::{Bounds, ModelSpec, Naive, Report, sole_voter};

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

/// Model-check consensus: exhaustively within bounds, and with random walks beyond them
#[derive(clap::Args, Debug)]
#[command(after_help = "Without arguments, it runs the default searches, which take minutes.\n\n\
                        Example: cargo model --nodes 4 --voters 3 --terms 3 --entries 3 --changes 2")]
pub(crate) struct Args {
    /// Only drop each rule in turn, which takes seconds
    #[arg(long, exclusive = true)]
    naive: bool,
    #[command(flatten)]
    search: Option<Search>,
}

#[derive(clap::Args, Debug)]
struct Search {
    /// Search the model of shrinking to a sole voter and back
    #[arg(long)]
    survival: bool,
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// Initial voters [default: all nodes]
    #[arg(long)]
    voters: Option<usize>,
    #[arg(long, default_value_t = 3)]
    terms: u8,
    /// Entries per log
    #[arg(long, default_value_t = 2)]
    entries: u8,
    /// The maximum number of states
    #[arg(long, default_value_t = STATES_MAX)]
    states: usize,
    /// Take this many random steps instead of searching exhaustively
    #[arg(long)]
    walks: Option<usize>,
    /// Configuration changes
    #[arg(long, default_value_t = 0, conflicts_with = "survival")]
    changes: usize,
    /// Corrupted entries
    #[arg(long, default_value_t = 0, conflicts_with = "survival")]
    faults: u8,
    /// Include armed pairs, whose survivor may become sole voter
    #[arg(long, conflicts_with = "survival")]
    armed: bool,
    /// Model an election as one step instead of one per vote
    #[arg(long, requires = "survival")]
    at_once: bool,
    /// Include client entries, non-voting leaders and settings changes
    #[arg(long, requires = "survival")]
    more: bool,
}

impl Search {
    fn spec(&self) -> Result<ModelSpec, String> {
        let Self { nodes, terms, entries, changes, faults, armed, .. } = *self;
        let voters = self.voters.unwrap_or(nodes);
        if self.survival {
            let (atomic_elections, extra_steps) = (self.at_once, self.more);
            let usual = sole_voter::Bounds::of(nodes, terms, entries);
            let bounds = sole_voter::Bounds { voters, atomic_elections, extra_steps, ..usual };
            bounds.check().map(|()| ModelSpec::SoleVoter(bounds, None))
        } else {
            let bounds =
                Bounds { voters, changes, faults, armed, ..Bounds::of(nodes, terms, entries) };
            bounds.check().map(|()| ModelSpec::Members(bounds, None))
        }
    }
}

pub(crate) fn main(args: &Args) -> ExitCode {
    let passed = if args.naive {
        check_without_each_rule()
    } else if let Some(search) = &args.search {
        let spec = search.spec().unwrap_or_else(|problem| crate::flags::refuse(problem));
        check_all_rules(spec, search.states, search.walks)
    } else {
        let members = |bounds: &Bounds| ModelSpec::Members(*bounds, None);
        let survival = |bounds: &sole_voter::Bounds| ModelSpec::SoleVoter(*bounds, None);
        let all = DEFAULT.iter().map(members).chain(DEFAULT_SURVIVAL.iter().map(survival));
        let searched: Vec<bool> = all.map(|spec| check_all_rules(spec, STATES_MAX, None)).collect();
        let all = WALKS.iter().map(members).chain(WALKS_SURVIVAL.iter().map(survival));
        let walked: Vec<bool> =
            all.map(|spec| check_all_rules(spec, 0, Some(WALK_STEPS))).collect();
        [searched.contains(&false), walked.contains(&false), !check_without_each_rule()]
            == [false; 3]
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
