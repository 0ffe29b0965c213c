//! Successive kill -9 of real processes down to one node, and recovery to full size.
//!
//! - three nodes on one host, as with `node dev`: the leader is killed, and one second later the new leader or the
//!   other node; then both are restarted;
//! - three nodes that cannot see each other's locks, killed ten seconds apart, sparing the designated survivor;
//! - five nodes down to one.
//!
//! Reports the wait times of every node's clients, and the time until all nodes are voters again.
//! `cargo bench -p benches --bench survivors` runs all three. `-- together`, `-- apart` or `-- five` selects one,
//! optionally followed by the number of repetitions.

use std::time::{Duration, Instant};

use anyhow::Result;
use benches::{
    Threshold, handled_list_request, is_full_run, millis, percentile, report_line, report_target,
};
use tests::{cluster::Programs, failover::FailoverTest};
use tokio::time::sleep;

const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_bench_node") };
/// Repetitions for each choice of the second victim.
const TOGETHER: usize = 25;
const APART: usize = 5;
const FIVE: usize = 20;
const PARTS: [&str; 3] = ["together", "apart", "five"];

#[tokio::main]
async fn main() -> Result<()> {
    if handled_list_request() {
        return Ok(());
    }
    report_line(&format!("{:<26} {:>10}      {:<8} {:<7}", "milliseconds", "measured", "mark", ""));
    let second = Duration::from_secs(1);
    if is_asked("together") {
        let talk = FailoverTest::start_together(PROGRAMS, 3).await;
        walk(talk, "3 on one machine", (2 * repetitions(TOGETHER), second), |nth| nth % 2).await;
    }
    if is_asked("apart") {
        // Always kill the leader, because the follower is the designated survivor.
        let talk = FailoverTest::start(PROGRAMS, 3).await;
        walk(talk, "3 apart", (repetitions(APART), 10 * second), |_| 0).await;
    }
    if is_asked("five") {
        let talk = FailoverTest::start_together(PROGRAMS, 5).await;
        walk(talk, "5 on one machine", (repetitions(FIVE), second), |nth| nth).await;
    }
    Ok(())
}

fn is_asked(part: &str) -> bool {
    let asked: Vec<String> =
        std::env::args().filter(|argument| PARTS.contains(&argument.as_str())).collect();
    if is_full_run() {
        asked.is_empty() || asked.iter().any(|one| one == part)
    } else {
        part == "together"
    }
}

fn repetitions(full: usize) -> usize {
    let asked = std::env::args().skip(1).find_map(|argument| argument.parse().ok());
    if is_full_run() { asked.unwrap_or(full) } else { 1 }
}

/// Kills the leader and then all but one of the other nodes, pausing after each, and restarts them all. `victim`
/// picks the next node, counted from the leader.
async fn walk(
    mut talk: FailoverTest,
    name: &str,
    (times, pause): (usize, Duration),
    victim: impl Fn(usize) -> usize,
) {
    let (mut first, mut later, mut back) = (Vec::new(), Vec::new(), Vec::new());
    for nth in 0..times {
        let mut alive = talk.cluster.ids();
        let mut dead = Vec::new();
        while alive.len() > 1 {
            let leader = talk.leader().await;
            alive.sort_by_key(|node| (*node != leader, *node));
            let at = if dead.is_empty() { 0 } else { victim(nth) % alive.len() };
            let killed = alive.remove(at);
            let waits = talk.kill(&[killed]).await.into_iter().map(|wait| millis(wait.span));
            let of = if dead.is_empty() { &mut first } else { &mut later };
            of.extend(waits);
            dead.push(killed);
            sleep(pause).await;
        }
        let start = Instant::now();
        talk.restart_nodes(&dead).await;
        talk.votes_again().await;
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
    let messages = talk.check().await;
    report_line(&format!("  {times} times; {messages} messages, 0 lost, 0 doubled"));
}
