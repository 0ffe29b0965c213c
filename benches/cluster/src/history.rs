//! The cost of a long history, with real processes, default settings and 256-byte messages.
//!
//! - a disk is lost while 50 clients send 1,000 messages/s: the time until the node has recovered, and the
//!   throughput meanwhile;
//! - a node restarts 200,000 messages behind;
//! - one node serves pages of 50 messages from anywhere in the channel.

use std::time::{Duration, Instant};

use anyhow::Result;
use benches::{Threshold, is_full_run, millis, percentile, report_line, report_target};
use harness::{
    cluster::Cluster,
    delivery::{BackgroundSender, Pace},
    workload::general,
};
use holdfast_client::{Client, HistoryQuery, Load};
use tokio::sync::watch;

use crate::kit::build::Build;

const TEXT_BYTES: usize = 256;
/// The send rate of each client.
const SENDS_PER_S: u32 = 20;
const BEHIND: u64 = 200_000;
const PAGES: u64 = 2_000;
/// The throughput sampling window.
const WINDOW: Duration = Duration::from_millis(500);

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The length of the history
    #[arg(default_value_t = BEHIND)]
    messages: u64,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    let messages = if is_full_run() { args.messages } else { 200 };
    let mut cluster = Cluster::start(build.programs, 3).await;
    let owner = cluster.owner().await;
    owner.create_channel("general", false, None).await?;
    let took = fill(&owner, messages).await?;
    report_line(&format!("{messages} messages in {:.0} s", took.as_secs_f64()));
    report_line(&format!("{:<26} {:>10}      {:<8} {:<7}", "", "measured", "target", ""));
    pages(&cluster, &owner, messages).await?;
    lose_a_disk(&mut cluster, &owner, messages).await?;
    restart_lagging_node(&mut cluster, &owner, BEHIND.min(messages)).await
}

/// Test builds use few clients, because their TLS setup is slow.
fn client_count() -> u32 {
    if is_full_run() { 50 } else { 4 }
}

/// Sends `messages` messages as fast as possible.
async fn fill(owner: &Client, messages: u64) -> Result<Duration> {
    let started = Instant::now();
    let (enough, stop) = watch::channel(false);
    let load = Load {
        to: general(),
        clients: client_count(),
        in_flight: 32,
        size_bytes: TEXT_BYTES,
        duration: Duration::from_secs(3_600),
    };
    let mut sent = 0;
    let count = |event: &holdfast_client::LoadEvent| {
        sent += u64::from(event.ended.is_some());
        if sent >= messages {
            enough.send_replace(true);
        }
    };
    owner.load(&load, stop, count).await?;
    Ok(started.elapsed())
}

async fn pages(cluster: &Cluster, owner: &Client, messages: u64) -> Result<()> {
    let reader = cluster.client_with(&[2], owner.token());
    let mut waits = Vec::new();
    for number in 0..PAGES.min(messages) {
        let before = Some(1 + number * 7_919 % messages);
        let query = HistoryQuery { before, limit: Some(50), ..HistoryQuery::default() };
        let started = Instant::now();
        reader.history(&general(), query).await?;
        waits.push(millis(started.elapsed()));
    }
    let more = format!("ms; p50 {:.2}, with the client's part", percentile(&waits, 500));
    report_target("page of 50, p99", percentile(&waits, 990), Threshold::AtMost(5.0), &more);
    Ok(())
}

/// Starts clients that send at a fixed rate through the unaffected nodes.
fn start_senders(cluster: &Cluster, owner: &Client) -> Vec<BackgroundSender> {
    let pace = Pace { every: Some(Duration::from_secs(1) / SENDS_PER_S), bytes: TEXT_BYTES };
    let client = |number| cluster.client_with(&[u64::from(number % 2) + 1], owner.token());
    (0..client_count())
        .map(|number| BackgroundSender::paced(client(number), general(), "load", pace))
        .collect()
}

/// Stops the senders. Returns the end and the number of acknowledgements of each whole window since `start`.
async fn count_windows(senders: Vec<BackgroundSender>, start: Instant) -> Vec<(Instant, usize)> {
    let (stopped, mut times) = (Instant::now(), Vec::new());
    for sender in senders {
        times.extend(sender.finish().await.times);
    }
    let count =
        |end| times.iter().filter(|it| (end - WINDOW..end).contains(&it.acknowledged)).count();
    let ends = (1..).map(|nth| start + WINDOW * nth).take_while(|end| *end <= stopped);
    ends.map(|end| (end, count(end))).collect()
}

async fn lose_a_disk(cluster: &mut Cluster, owner: &Client, messages: u64) -> Result<()> {
    if cluster.leader(owner).await == 3 {
        owner.transfer(Some(1)).await?;
    }
    cluster.kill(3);
    cluster.wipe(3);
    owner.replace_node(3, None).await?;
    let (senders, load_start) = (start_senders(cluster, owner), Instant::now());
    // Measure the baseline rate before the node returns.
    tokio::time::sleep(4 * WINDOW).await;
    let started = Instant::now();
    cluster.spawn(3);
    cluster.ready(3).await;
    let took = started.elapsed().as_secs_f64();
    let target = if messages > BEHIND { 8.0 } else { 2.0 };
    report_target("lost disk, s", took, Threshold::AtMost(target), "until the node is ready again");
    tokio::time::sleep(2 * WINDOW).await;
    let windows = count_windows(senders, load_start).await;
    let rate = |count: usize| count as f64 / WINDOW.as_secs_f64();
    let (after, before): (Vec<_>, Vec<_>) = windows.into_iter().partition(|(at, _)| *at > started);
    let before = before.iter().map(|(_, count)| rate(*count)).fold(0.0, f64::max);
    let least = after.iter().map(|(_, count)| rate(*count)).fold(f64::INFINITY, f64::min);
    let more = format!("of {before:.0} sends/s before");
    report_target("least rate meanwhile", least / before, Threshold::AtLeast(0.5), &more);
    Ok(())
}

async fn restart_lagging_node(cluster: &mut Cluster, owner: &Client, behind: u64) -> Result<()> {
    cluster.kill(3);
    let others = cluster.client_with(&[1, 2], owner.token());
    fill(&others, behind).await?;
    let started = Instant::now();
    cluster.spawn(3);
    cluster.ready(3).await;
    let took = started.elapsed().as_secs_f64();
    let more = format!("{behind} messages behind");
    report_target("restart, s", took, Threshold::AtMost(1.0), &more);
    Ok(())
}
