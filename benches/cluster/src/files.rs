//! Uploads on three nodes: their duration, their effect on message latency, and the nodes' memory use. Then the
//! effect of scheduled backups of those files on message latency.
//!
//! All nodes share one disk, which needs twice the size of the uploads free per node, and twice more for the backups.

use std::{
    fs,
    pin::pin,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use benches::{Threshold, is_full_run, memory_bytes, percentile, report_line, report_target};
use harness::{
    cluster::{Cluster, eventually},
    delivery::{BackgroundSender, Pace},
    uploader::{Uploader, random_bytes},
    workload::general,
};
use holdfast_client::Client;
use reqwest::{Method, StatusCode};
use serde_json::json;
use tokio::{
    sync::mpsc,
    time::{sleep, timeout},
};

use crate::kit::build::Build;

const ROUNDS: usize = 5;
/// The interval between messages.
const SEND_EVERY: Duration = Duration::from_millis(10);
/// The interval between memory samples.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);
const LONG_TEXT_BYTES: usize = 4_000;
const SETTLE: Duration = Duration::from_secs(3);
/// The minimum duration of one measurement with or without backups.
const BACKUP_ROUND: Duration = Duration::from_secs(15);
/// The time allowed for one backup.
const BACKUP_TIMEOUT: Duration = Duration::from_mins(5);
const MIB: usize = 1 << 20;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The total size of the final uploads
    #[arg(default_value_t = 1_024)]
    mib: usize,
    /// The number of nodes
    #[arg(default_value_t = 3)]
    nodes: usize,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    let (bytes, step, all) =
        if is_full_run() { (25 * MIB, 100 * MIB, args.mib * MIB) } else { (MIB, MIB, 2 * MIB) };
    let mut cluster = Cluster::start(build.programs, args.nodes).await;
    let owner = cluster.owner().await;
    owner.create_channel("general", false, None).await?;
    let uploader = Uploader::new(&cluster, &cluster.ids(), &owner.token().context("a token")?);
    let limits = json!({"file_bytes": 100 * MIB, "all_bytes": 50_u64 << 30});
    uploader
        .request_with_retry(Method::PATCH, "/v1/admin/files", StatusCode::OK, |request| {
            request.json(&limits)
        })
        .await;

    fill_caches(&owner).await?;
    let before = peak_memory(&cluster)?;
    let messaging = send_messages(&owner);
    let mut spans = Vec::new();
    for round in 0..if is_full_run() { ROUNDS } else { 1 } {
        let file = random_bytes(&format!("round {round}"), bytes);
        let started = Instant::now();
        uploader.send(&file).await;
        spans.push(started.elapsed().as_secs_f64());
    }
    let waits = messaging.finish().await.latencies_ms();
    let mib = bytes / MIB;
    report_target(
        &format!("{mib} MiB up, s"),
        percentile(&spans, 1_000),
        Threshold::AtMost(3.0),
        "the slowest",
    );
    let more = format!("of {} sends meanwhile; p50 {:.1}", waits.len(), percentile(&waits, 500));
    report_target("send p99, ms", percentile(&waits, 990), Threshold::AtMost(30.0), &more);

    if cluster.ids().len() > 1 {
        through_a_failover(&mut cluster, &owner, &uploader, bytes).await?;
    }

    let mut most = before;
    for at in (0..all).step_by(step) {
        let file = random_bytes(&format!("at {at}"), step.min(all - at));
        let mut sending = pin!(uploader.send(&file));
        let id = loop {
            most = most.max(peak_memory(&cluster)?);
            if let Ok(id) = timeout(SAMPLE_INTERVAL, &mut sending).await {
                break id;
            }
        };
        // Attach the file to a message, because an account may have only a limited number of unattached files.
        uploader.post("#general", "", &[&id]).await;
    }
    let more = format!("after {} MiB of files; {before:.0} with texts alone", all / MIB);
    report_target("memory above, MiB", most - before, Threshold::AtMost(64.0), &more);
    cluster.kill_all(&cluster.ids());
    let started = Instant::now();
    cluster.spawn_all().await;
    report_target(
        "serving after kill -9, s",
        started.elapsed().as_secs_f64(),
        Threshold::AtMost(2.0),
        "all nodes",
    );
    during_backups(&mut cluster, &owner).await
}

/// Alternates between messages alone and messages while node 1 writes and verifies backups without a pause. The
/// backups share the disk of all logs, which is the worst case.
async fn during_backups(cluster: &mut Cluster, owner: &Client) -> Result<()> {
    let (rounds, span) = if is_full_run() { (3, BACKUP_ROUND) } else { (1, Duration::ZERO) };
    let (file, dir) = (cluster.node_dir(1).join("node.toml"), cluster.dir().join("backups"));
    let plain = fs::read_to_string(&file)?;
    let scheduled = format!("{plain}\n[backup]\ndir = '../backups'\nevery = '1s'\nkeep = 1\n");
    let mut waits = [Vec::new(), Vec::new()];
    let backups = |cluster: &Cluster| cluster.log(1).matches("scheduled backup completed").count();
    for _ in 0..rounds {
        for (config, waits) in [&plain, &scheduled].into_iter().zip(&mut waits) {
            cluster.terminate(1).await;
            fs::create_dir_all(&dir)?;
            fs::write(&file, config)?;
            let completed = backups(cluster);
            cluster.spawn(1);
            cluster.ready(1).await;
            // The leader's log is on the path of every message.
            eventually("node 1 leads", async || {
                cluster.leader(owner).await == 1 || owner.transfer(Some(1)).await.is_ok()
            })
            .await;
            let (messaging, started) = (send_messages(owner), Instant::now());
            sleep(span).await;
            // Verification comes last, and must be measured too.
            while config == &scheduled && is_full_run() && backups(cluster) == completed {
                ensure!(
                    started.elapsed() < BACKUP_TIMEOUT,
                    "no backup was completed: {}",
                    cluster.log(1)
                );
                sleep(Duration::from_secs(1)).await;
            }
            waits.extend(messaging.finish().await.latencies_ms());
        }
    }
    let [without, with] = waits.map(|waits| percentile(&waits, 990));
    let more = format!("{without:.1} without a backup");
    report_target("send p99 in a backup, ms", with, Threshold::AtMost(30.0), &more);
    Ok(())
}

/// Fills the log's cache with messages first, so that its memory is not attributed to files.
async fn fill_caches(sender: &Client) -> Result<()> {
    let cache_bytes = if is_full_run() { wal::Options::default().tail_cache_bytes } else { 0 };
    let count = 1 + cache_bytes / LONG_TEXT_BYTES;
    let (lines, rest) = mpsc::channel(count);
    (0..count).try_for_each(|_| lines.try_send("x ".repeat(LONG_TEXT_BYTES / 2)))?;
    drop(lines);
    let sent = sender.stream_send(&"#general".parse()?, rest, |_| {}).await;
    ensure!(sent.acknowledged == count as u64, "{sent:?}");
    // Let the allocator release temporary memory.
    sleep(if is_full_run() { SETTLE } else { Duration::ZERO }).await;
    Ok(())
}

/// Uploads one file while the leader is killed, and another while it is down.
async fn through_a_failover(
    cluster: &mut Cluster,
    owner: &Client,
    uploader: &Uploader,
    bytes: usize,
) -> Result<()> {
    let leader = cluster.leader(owner).await;
    let file = random_bytes("failover", bytes);
    let started = Instant::now();
    let sending = tokio::spawn({
        let (uploader, file) = (uploader.clone(), file.clone());
        async move { uploader.send(&file).await }
    });
    sleep(Duration::from_millis(200)).await;
    cluster.kill(leader);
    let id = sending.await?;
    let took = started.elapsed().as_secs_f64();
    ensure!(uploader.get(&id).await == file, "the file is intact");
    report_line(&format!("{} MiB up while the leader is killed: {took:.1} s, whole", bytes / MIB));
    let (started, file) = (Instant::now(), random_bytes("one dead", bytes));
    let id = uploader.send(&file).await;
    let took = started.elapsed().as_secs_f64();
    ensure!(uploader.get(&id).await == file, "the file is intact");
    report_line(&format!("{} MiB up while it stays dead: {took:.1} s, whole", bytes / MIB));
    cluster.spawn(leader);
    cluster.ready(leader).await;
    Ok(())
}

fn send_messages(client: &Client) -> BackgroundSender {
    BackgroundSender::paced(client.clone(), general(), "hello", Pace::every(SEND_EVERY))
}

/// Returns the highest memory use of any node, in MiB.
fn peak_memory(cluster: &Cluster) -> Result<f64> {
    let memory =
        cluster.ids().into_iter().map(|id| memory_bytes(&cluster.pid(id).to_string(), "RssAnon"));
    let memory = memory.collect::<Result<Vec<_>>>()?;
    Ok(memory.into_iter().fold(0.0, f64::max) / f64::from(1 << 20))
}
