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
    obedient::{ACTIONS, Options, run},
    prerequisites::require,
};

use crate::flags::{Flags, own_programs};

/// The start of a round's last line.
const TAKEN: &str = "actions: ";
/// This many rounds must need every kind of action.
const ROUNDS_FOR_ALL_ACTIONS: u64 = 60;
const USAGE: &str = "\
Inject one or two faults into a cluster of real processes, and then follow the status, `doctor` and the nodes' errors
to the letter. It needs root, libfaketime, strace, iproute2 and nftables.

  cargo chaos --obedient [--rounds N [--jobs J]] [--seed S] [--nodes N] [--faults F,...]

  --rounds N      run the seeds from S on, and print only the transcripts of failures; a round takes a minute
  --jobs J        rounds at a time (default 3)
  --seed S        repeat the faults and choices of an earlier round; the timing varies
  --nodes N       1 to 5, instead of a number that follows from the seed
  --faults F,...  these faults instead of random ones, such as Moved,Lost";

pub(crate) fn main() -> ExitCode {
    let known = ["--obedient", "--rounds", "--jobs", "--seed", "--nodes", "--faults"];
    let result =
        Flags::parse(&known).and_then(|flags| match flags.number("--rounds", 1..=10_000)? {
            Some(rounds) => run_rounds(&flags, rounds),
            None => run_round(&flags),
        });
    result.unwrap_or_else(|problem| {
        eprintln!("chaos: {problem}\n\n{USAGE}");
        ExitCode::from(2)
    })
}

fn run_round(flags: &Flags) -> Result<ExitCode, String> {
    let faults = flags.text("--faults").into_iter().flat_map(|list| list.split(','));
    let options = Options {
        programs: own_programs(),
        seed: flags.seed()?,
        nodes: flags.number("--nodes", 1..=5)?,
        faults: faults.map(str::parse).collect::<Result<_, _>>()?,
        progress: |line| println!("{line}"),
    };
    require(chaos::enter());
    crate::end_with_parent();
    println!("seed {}", options.seed);
    let runtime = tokio::runtime::Runtime::new().expect("threads can be started");
    let actions = runtime.block_on(Box::pin(run(options)));
    println!("{TAKEN}{}", Vec::from_iter(actions).join(", "));
    Ok(ExitCode::SUCCESS)
}

/// Each round is a process, because it needs namespaces of its own.
fn run_rounds(flags: &Flags, rounds: u64) -> Result<ExitCode, String> {
    let (first, jobs) = (flags.seed()?, flags.number("--jobs", 1..=64)?.unwrap_or(3));
    let passed_on =
        ["--nodes", "--faults"].into_iter().filter_map(|flag| Some([flag, flags.text(flag)?]));
    let passed_on = Vec::from_iter(passed_on.flatten());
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
    Ok(if is_ok { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
