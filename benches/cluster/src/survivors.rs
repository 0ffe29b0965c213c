//! Successive kill -9 of real processes down to one node, and recovery to full size.
//!
//! - three nodes on one host, as with `node dev`: the leader is killed, and one second later the new leader or the
//!   other node; then both are restarted;
//! - three nodes that cannot see each other's locks, killed ten seconds apart, sparing the designated survivor;
//! - five nodes down to one.
//!
//! Reports the wait times of every node's clients, and the time until all nodes are voters again.

use std::time::{Duration, Instant};

use anyhow::Result;
use benches::{Threshold, millis, percentile, report_line, report_target};
use harness::failover::FailoverTest;
use tokio::time::sleep;

use crate::kit::{build::Build, parts::Parts};

/// Repetitions for each choice of the second node to kill.
const TOGETHER: usize = 25;
const APART: usize = 5;
const FIVE: usize = 20;

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
pub(crate) enum Part {
    Together,
    Apart,
    Five,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Parts<Part>) -> Result<()> {
    report_line(&format!(
        "{:<26} {:>10}      {:<8} {:<7}",
        "milliseconds", "measured", "target", ""
    ));
    let second = Duration::from_secs(1);
    if args.includes(Part::Together) {
        let test = FailoverTest::start_with_lock_fencing(build.programs, 3).await;
        shrink_and_recover(
            test,
            "3 on one machine",
            2 * args.repetitions(TOGETHER),
            second,
            |nth| nth % 2,
        )
        .await;
    }
    if args.includes(Part::Apart) {
        // Always kill the leader, because the follower is the designated survivor.
        let test = FailoverTest::start(build.programs, 3).await;
        shrink_and_recover(test, "3 apart", args.repetitions(APART), 10 * second, |_| 0).await;
    }
    if args.includes(Part::Five) {
        let test = FailoverTest::start_with_lock_fencing(build.programs, 5).await;
        shrink_and_recover(test, "5 on one machine", args.repetitions(FIVE), second, |nth| nth)
            .await;
    }
    Ok(())
}

/// Kills the leader and then all but one of the other nodes, pausing after each, and restarts them all. `next_to_kill`
/// picks the next node, counted from the leader.
async fn shrink_and_recover(
    mut test: FailoverTest,
    name: &str,
    times: usize,
    pause: Duration,
    next_to_kill: impl Fn(usize) -> usize,
) {
    let (mut first, mut later, mut back) = (Vec::new(), Vec::new(), Vec::new());
    for nth in 0..times {
        let mut alive = test.cluster.ids();
        let mut dead = Vec::new();
        while alive.len() > 1 {
            let leader = test.leader().await;
            alive.sort_by_key(|node| (*node != leader, *node));
            let at = if dead.is_empty() { 0 } else { next_to_kill(nth) % alive.len() };
            let killed = alive.remove(at);
            let waits = test.kill(&[killed]).await.into_iter().map(|wait| millis(wait.span));
            let of = if dead.is_empty() { &mut first } else { &mut later };
            of.extend(waits);
            dead.push(killed);
            sleep(pause).await;
        }
        let start = Instant::now();
        test.restart_nodes(&dead).await;
        test.wait_until_all_vote().await;
        back.push(millis(start.elapsed()));
    }
    let worst = |waits: &[f64]| percentile(waits, 1_000);
    let median = |waits: &[f64]| format!("median {:.0}", percentile(waits, 500));
    report_target(
        &format!("{name}, 1st"),
        worst(&first),
        Threshold::AtMost(500.0),
        &median(&first),
    );
    report_target(
        &format!("{name}, later"),
        worst(&later),
        Threshold::AtMost(1_500.0),
        &median(&later),
    );
    report_target(
        &format!("{name}, back"),
        worst(&back),
        Threshold::AtMost(10_000.0),
        &median(&back),
    );
    let messages = test.check().await;
    report_line(&format!("  {times} times; {messages} messages, 0 lost, 0 duplicated"));
}
