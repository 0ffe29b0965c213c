//! `cargo chaos`: injects every kind of fault into a cluster of real processes while clients write and read.
//!
//! The last output line is a JSON object with the verdict. The exit code is 0 if it is `ok`, 1 otherwise, and 2 for
//! invalid arguments. `chaos fence DIR N` is the fence command.

use std::{path::PathBuf, process::ExitCode, time::Duration};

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

use crate::{
    flags::{Seed, between},
    lifetime, obedient,
    product::{other_programs, own_programs},
};

const VERDICTS: &str = "\
With --minutes, the last line is a JSON object with one of these verdicts:
  ok           No guarantee was violated, every kind of fault was injected, and a sole voter served.
               After each failure that the status reported as tolerated, clients were served within
               1.5 s (4.5 s with a fence command) and 20 round trips, not counting stalls of this machine.
  incomplete   No guarantee was violated, but some fault was never injected.
  violation    A guarantee was violated. All data and logs are kept, and their directory is printed.

A seed repeats the plan of an earlier run, but the timing varies.

Example: cargo chaos --minutes 30 --nodes 5";

/// Inject faults into a cluster of real processes, and check the guarantees to its clients
#[derive(clap::Args, Debug)]
#[command(after_help = VERDICTS, arg_required_else_help = true, subcommand_negates_reqs = true)]
#[command(group = clap::ArgGroup::new("mode").args(["minutes", "years", "obedient"]).required(true))]
pub(crate) struct Args {
    /// Inject every kind of fault, at least once, for this long
    #[arg(long, value_parser = between::<u64>(1, 1_440), requires = "nodes")]
    minutes: Option<u64>,
    /// 3 to 7 nodes, each in its own network namespace if permitted. With --obedient, 1 to 5
    #[arg(long, value_parser = between::<u64>(1, 7), conflicts_with = "years")]
    nodes: Option<u64>,
    /// Put a relay with this round-trip time between the nodes
    #[arg(long, value_parser = between::<u64>(0, 300), default_value_t = 0, conflicts_with_all = ["years", "obedient"])]
    rtt_ms: u64,
    /// Let the relay lose this percentage of packets
    #[arg(long, value_parser = between::<u64>(0, 2), default_value_t = 0, conflicts_with_all = ["years", "obedient"])]
    loss: u64,
    /// Test this `node` program, such as target/release/node, instead of the test build
    #[arg(long, value_name = "PATH", value_parser = other_programs, conflicts_with = "obedient")]
    node: Option<Programs>,
    #[command(flatten)]
    seed: Seed,
    #[command(flatten, next_help_heading = "A cluster's lifetime")]
    lifetime: lifetime::LifetimeArgs,
    #[command(flatten, next_help_heading = "An obedient operator")]
    operator: obedient::OperatorArgs,
    #[command(subcommand)]
    fence: Option<Fence>,
}

#[derive(clap::Subcommand, Debug)]
enum Fence {
    #[command(hide = true)]
    Fence { dir: PathBuf, node: u64 },
}

#[derive(Clone, Copy, Debug)]
struct Plan {
    minutes: u64,
    nodes: u64,
    seed: u64,
    rtt_ms: u64,
    loss: u64,
    node: Option<&'static str>,
}

pub(crate) fn main(args: Args) -> ExitCode {
    let Args { minutes, nodes, rtt_ms, loss, node, seed, lifetime, operator, fence } = args;
    let seed = seed.or_fresh();
    if let Some(Fence::Fence { dir, node }) = fence {
        let runtime = tokio::runtime::Runtime::new().expect("threads can be started");
        let is_down = runtime.block_on(chaos::fence_node(&dir, node));
        return if is_down { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    match (minutes, lifetime.years, nodes) {
        (Some(minutes), _, Some(nodes @ 3..)) => {
            run(Plan { minutes, nodes, seed, rtt_ms, loss, node: node.map(|it| it.node) })
        }
        (Some(_), ..) => crate::flags::refuse("--minutes needs 3 to 7 nodes"),
        (None, Some(years), _) => lifetime::main(&lifetime, years, seed, node),
        (None, None, Some(6..)) => crate::flags::refuse("--obedient takes 1 to 5 nodes"),
        (None, None, nodes) => obedient::main(operator, seed, nodes),
    }
}

fn run(args: Plan) -> ExitCode {
    let network = if args.rtt_ms + args.loss > 0 { Ok(()) } else { chaos::enter() };
    let prerequisites = [network, Cluster::clock_library().map(drop), strace::prerequisites()];
    for missing in prerequisites.into_iter().filter_map(Result::err) {
        eprintln!("chaos: some faults cannot be injected, because {missing}");
    }
    let Plan { minutes, nodes, seed, rtt_ms, loss, node } = args;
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

fn report(args: Plan, outcome: &Outcome, replay_command: &str) -> ExitCode {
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
