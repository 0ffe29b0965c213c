//! `cargo chaos`: injects every kind of fault into a cluster of real processes while clients write and read.
//!
//! The last output line is a JSON object with the verdict. The exit code is 0 if it is `ok`, 1 otherwise, and 2 for
//! invalid arguments. `chaos fence DIR N` is the fence command.

use std::{env, process::ExitCode, time::Duration};

use serde_json::json;
use tests::{
    chaos,
    chaos::{Options, Outcome},
    cluster::{Cluster, Programs},
    relay::Conditions,
    strace,
};
use tokio::{
    signal::unix::{SignalKind, signal},
    task::{LocalSet, spawn_local},
};

use crate::flags::{Flags, own_programs};

const USAGE: &str = "\
Inject every kind of fault into a cluster of real processes, and check the guarantees to its clients.

  cargo chaos --minutes M --nodes N [--seed S] [--rtt-ms T] [--loss P] [--node PATH]
  cargo chaos --years N ...   a cluster's lifetime; `--years` alone lists its options
  cargo chaos --obedient ...  an operator who follows all advice; `--obedient --help` lists its options

  --minutes M   duration of fault injection, 1 to 1440; each kind is injected at least once
  --nodes N     3 to 7 nodes, each in its own network namespace if permitted
  --seed S      repeat the plan of an earlier run; the timing varies slightly
  --rtt-ms T    put a relay with this round-trip time between the nodes, 0 to 300
  --loss P      let the relay lose this percentage of packets, 0 to 2
  --node PATH   test this `node` program, such as target/release/node, instead of the test build

The last line is a JSON object with one of these verdicts:
  ok           No guarantee was violated, every kind of fault was injected, and a sole voter served.
               After each failure that the status reported as tolerated, clients were served within
               1.5 s (4.5 s with a fence command) and 20 round trips, not counting stalls of this machine.
  incomplete   No guarantee was violated, but some fault was never injected.
  violation    A guarantee was violated. All data and logs are kept, and their directory is printed.

Example: cargo chaos --minutes 30 --nodes 5";

#[derive(Clone, Copy, Debug)]
struct Args {
    minutes: u64,
    nodes: u64,
    seed: u64,
    rtt_ms: u64,
    loss: u64,
    node: Option<&'static str>,
}

pub(crate) fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(2).collect();
    match arguments.first().map(String::as_str) {
        None | Some("--help" | "-h") => {
            println!("{USAGE}");
            return ExitCode::SUCCESS;
        }
        Some("fence") => return fence(&arguments),
        Some(_) => {}
    }
    match parse() {
        Ok(args) => run(args),
        Err(problem) => {
            eprintln!("chaos: {problem}\n\n{USAGE}");
            ExitCode::from(2)
        }
    }
}

fn fence(arguments: &[String]) -> ExitCode {
    let [_, dir, node] = arguments else { return ExitCode::from(2) };
    let Ok(node) = node.parse() else { return ExitCode::from(2) };
    let runtime = tokio::runtime::Runtime::new().expect("threads can be started");
    let is_down = runtime.block_on(chaos::fence_node(dir.as_ref(), node));
    if is_down { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn run(args: Args) -> ExitCode {
    let network = if args.rtt_ms + args.loss > 0 { Ok(()) } else { chaos::enter() };
    let prerequisites = [network, Cluster::clock_library().map(drop), strace::prerequisites()];
    for missing in prerequisites.into_iter().filter_map(Result::err) {
        eprintln!("chaos: some faults cannot be injected, because {missing}");
    }
    let Args { minutes, nodes, seed, rtt_ms, loss, node } = args;
    let node_flag = node.map(|path| format!(" --node {path}")).unwrap_or_default();
    let replay_command = format!(
        "cargo chaos --minutes {minutes} --nodes {nodes} --seed {seed} --rtt-ms {rtt_ms} --loss {loss}{node_flag}"
    );
    println!("{replay_command}");
    let tool = own_programs();
    let programs = node.map_or(tool, |node| Programs { node });
    let time = Duration::from_secs(minutes * 60);
    let links = (rtt_ms + loss > 0).then_some(Conditions::new(rtt_ms, loss));
    let options =
        Options { programs, tool, links, time, nodes, seed, progress: |line| println!("{line}") };
    let runtime = tokio::runtime::Runtime::new().expect("threads can be started");
    let local = LocalSet::new();
    let outcome = local.block_on(&runtime, async {
        let mut task = spawn_local(chaos::run(options));
        let mut terminated =
            signal(SignalKind::terminate()).expect("a signal handler can be installed");
        let stopped = tokio::select! {
            ended = &mut task => return Some(ended),
            _ = tokio::signal::ctrl_c() => "Ctrl-C",
            _ = terminated.recv() => "SIGTERM",
        };
        eprintln!("chaos: stopped by {stopped}; all nodes and files are removed");
        // The task owns the cluster, so dropping the task kills the nodes and removes their files.
        task.abort();
        drop(task.await);
        None
    });
    match outcome {
        Some(Ok(outcome)) => report(args, &outcome, &replay_command),
        Some(Err(error)) => {
            let violations = vec![format!("the run aborted: {error}")];
            report(args, &Outcome { violations, ..Outcome::default() }, &replay_command)
        }
        None => ExitCode::FAILURE,
    }
}

fn report(args: Args, outcome: &Outcome, replay_command: &str) -> ExitCode {
    for violation in &outcome.violations {
        println!("VIOLATION: {violation}");
    }
    for missing in &outcome.missing {
        println!("never injected: {missing}");
    }
    let verdict = match (outcome.violations.is_empty(), outcome.missing.is_empty()) {
        (true, true) => "ok",
        (true, false) => "incomplete",
        (false, _) => "violation",
    };
    if !outcome.violations.is_empty() {
        println!("replay: {replay_command}");
    }
    println!(
        "{}",
        json!({
            "verdict": verdict,
            "acked": outcome.acknowledged,
            "lost": outcome.anomalies.lost,
            "duplicated": outcome.anomalies.duplicated,
            "reordered": outcome.anomalies.reordered,
            "max_unavailable_ms": u64::try_from(outcome.longest_wait.as_millis()).unwrap_or(u64::MAX),
            "seed": args.seed,
        })
    );
    if verdict == "ok" { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn parse() -> Result<Args, String> {
    let flags = Flags::parse(&["--minutes", "--nodes", "--rtt-ms", "--loss", "--seed", "--node"])?;
    Ok(Args {
        minutes: flags.number("--minutes", 1..=1_440)?.ok_or("--minutes is missing")?,
        nodes: flags.number("--nodes", 3..=7)?.ok_or("--nodes is missing")?,
        seed: flags.seed()?,
        rtt_ms: flags.number("--rtt-ms", 0..=300)?.unwrap_or(0),
        loss: flags.number("--loss", 0..=2)?.unwrap_or(0),
        node: flags.program("--node")?.map(|programs| programs.node),
    })
}
