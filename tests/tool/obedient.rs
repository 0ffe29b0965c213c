//! `cargo chaos --obedient`: rounds of faults, after which an operator does exactly what the product says.

use std::{
    collections::BTreeSet,
    env,
    process::{Command, ExitCode},
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    thread,
};

use tests::{
    chaos,
    obedient::{ACTIONS, Fault, Options, run},
    prerequisites::require,
};

use crate::{flags::between, product::own_programs};

/// The start of a round's last line.
const TAKEN: &str = "actions: ";
/// This many rounds must need every kind of action.
const ROUNDS_FOR_ALL_ACTIONS: u64 = 60;

#[derive(clap::Args, Debug)]
pub(crate) struct OperatorArgs {
    /// Inject one or two faults, and then follow the status, `doctor` and the nodes' errors to the letter. It needs
    /// root, libfaketime, strace, iproute2 and nftables
    #[arg(long)]
    obedient: bool,
    /// Run this many seeds, and print only the transcripts of failures. A round takes a minute
    #[arg(long, value_parser = between::<u64>(1, 10_000), conflicts_with_all = ["minutes", "years"])]
    rounds: Option<u64>,
    /// Rounds at a time
    #[arg(long, value_parser = between::<u64>(1, 64), default_value_t = 3, requires = "rounds")]
    jobs: u64,
    /// These faults instead of random ones, such as Moved,Lost
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["minutes", "years"])]
    faults: Vec<Fault>,
}

pub(crate) fn main(args: OperatorArgs, seed: u64, nodes: Option<u64>) -> ExitCode {
    let OperatorArgs { rounds, jobs, faults, .. } = args;
    if let Some(rounds) = rounds {
        let nodes = nodes.map(|nodes| format!("--nodes={nodes}"));
        let faults = faults.iter().map(|fault| format!("--faults={fault:?}"));
        return run_rounds(seed, rounds, jobs, &Vec::from_iter(nodes.into_iter().chain(faults)));
    }
    let progress = |line: &str| println!("{line}");
    let options = Options { programs: own_programs(), seed, nodes, faults, progress };
    require(chaos::enter());
    crate::end_with_parent();
    println!("seed {}", options.seed);
    let runtime = tokio::runtime::Runtime::new().expect("threads can be started");
    let actions = runtime.block_on(Box::pin(run(options)));
    println!("{TAKEN}{}", Vec::from_iter(actions).join(", "));
    ExitCode::SUCCESS
}

/// Each round is a process, because it needs namespaces of its own.
fn run_rounds(first: u64, rounds: u64, jobs: u64, passed_on: &[String]) -> ExitCode {
    let passed_on = Vec::from_iter(passed_on.iter().map(String::as_str));
    let (next, failures, missing) =
        (AtomicU64::new(0), AtomicU64::new(0), Mutex::new(BTreeSet::from(ACTIONS)));
    let work = || {
        while let Some(round) =
            Some(next.fetch_add(1, Ordering::Relaxed)).filter(|round| *round < rounds)
        {
            let seed = first.wrapping_add(round).to_string();
            let arguments = [&["chaos", "--obedient", "--seed", &seed], &passed_on[..]].concat();
            let mut command = Command::new(env::current_exe().expect("this program has a path"));
            let output = command.args(&arguments).output().expect("a round can be started");
            let [transcript, error] =
                [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
            let taken = transcript.lines().next_back().and_then(|line| line.strip_prefix(TAKEN));
            let Some(taken) = taken.filter(|_| output.status.success()) else {
                failures.fetch_add(1, Ordering::Relaxed);
                println!("{transcript}{error}VIOLATION: cargo {}", arguments.join(" "));
                continue;
            };
            let plan = transcript
                .lines()
                .nth(1)
                .and_then(|line| line.split_once(" s  "))
                .unwrap_or_default()
                .1;
            println!("seed {seed}: {plan}: {taken}");
            missing
                .lock()
                .expect("no thread panics")
                .retain(|action| !taken.split(", ").any(|it| it == *action));
        }
    };
    thread::scope(|scope| (0..jobs).for_each(|_| drop(scope.spawn(work))));
    let (failures, missing) =
        (failures.into_inner(), missing.into_inner().expect("no thread panics"));
    println!("rounds: {rounds}, failed: {failures}, actions that never occurred: {missing:?}");
    let is_ok = failures == 0 && (missing.is_empty() || rounds < ROUNDS_FOR_ALL_ACTIONS);
    if is_ok { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
