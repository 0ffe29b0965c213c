//! Three nodes with default settings behind a relay that adds delay, loss and a rate limit.

mod failover;

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use benches::{
    Threshold::{AtLeast, AtMost},
    is_full_run, median, percentile, report_target,
};
use harness::{
    cluster::{Cluster, eventually},
    delivery::{BackgroundSender, SentMessages, check_delivery_guarantees, full_history},
    relay::Conditions,
    uploader::Uploader,
    wan::{Wan, upload},
    workload::{general, set_up_channel},
};
use tokio::time::sleep;

use crate::kit::{build::Build, parts::Parts};

const MB: usize = 1_000_000;
const FAILOVERS: usize = 50;
/// The time that one TCP stream needs for 4 MB at a round-trip time of 100 ms, with its handshake and slow start. The
/// relay cannot reproduce those.
const TCP_UPLOAD_S: f64 = 1.2;
/// Settings that make the nodes purge their logs during a 20 MB upload.
const SMALL_LOG: &str = "[storage]\nsegment_bytes = 1048576\ncheckpoint_bytes = 2097152";

#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    parts: Parts<Part>,
    /// The `node` program that the `upgrade` part starts with. By default it only restarts the nodes
    #[arg(long, value_name = "PATH")]
    upgrade_from: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
enum Part {
    Upload,
    CatchUp,
    Transfer,
    Failover,
    RouteChange,
    Placement,
    CutOff,
    Client,
    Upgrade,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, Args { parts, upgrade_from }: &Args) -> Result<()> {
    if parts.includes(Part::Upload) {
        uploads(build).await;
    }
    if parts.includes(Part::CatchUp) {
        catch_up(build, "catch-up", "").await?;
        catch_up(build, "state transfer", SMALL_LOG).await?;
    }
    if parts.includes(Part::Transfer) {
        transfer(build).await?;
    }
    if parts.includes(Part::Failover) {
        // These clusters are almost idle, so they can run at the same time.
        let compare = |rtt_ms, ratio| {
            Box::pin(failover::compare(build, rtt_ms, ratio, parts.repetitions(FAILOVERS)))
        };
        tokio::try_join!(compare(100, 0.8), compare(250, 1.0))?;
    }
    if parts.includes(Part::RouteChange) {
        route_change(build).await;
    }
    if parts.includes(Part::Placement) {
        placement(build).await;
    }
    if parts.includes(Part::CutOff) {
        cut_off(build).await;
    }
    if parts.includes(Part::Client) {
        slow_client(build).await;
    }
    if parts.includes(Part::Upgrade) {
        upgrade(&Build::at(upgrade_from.as_ref().unwrap_or(&build.node))?, build).await;
    }
    Ok(())
}

/// Uploads through a follower, so that each byte crosses two links in a row.
async fn uploads(build: &Build) {
    let rows = [
        ("100 ms, 1 %", Conditions::new(100, 1), 3 * MB, 2.0),
        ("100 ms", Conditions::new(100, 0), 4 * MB, 2.0),
        ("worst link", Conditions::new(300, 2).limited(5_000_000, 600), 3 * MB, 5.0),
    ];
    for (name, conditions, bytes, p99_s) in rows.into_iter().take(if is_full_run() { 3 } else { 1 })
    {
        let wan = Wan::start(build.programs, 3, conditions).await;
        let follower = wan.wait_until_all_vote().await[1];
        let run = wan.upload_while_chatting(follower, if is_full_run() { bytes } else { 1 }).await;
        let (failures, elections, lost, took_s) =
            (run.failures, run.elections, run.lost_a_voter, run.took.as_secs_f64());
        let faults = failures as f64 + elections as f64 + f64::from(lost);
        let detail =
            format!("{failures} failed requests, {elections} elections, voter removed: {lost}");
        report_target(&format!("{name}: faults"), faults, AtMost(0.0), &detail);
        let sends: Vec<f64> = run.sent.iter().flat_map(SentMessages::latencies_ms).collect();
        let detail = format!("p50 {:.0} ms; {} MB took {took_s:.1} s", median(&sends), bytes / MB);
        report_target(
            &format!("{name}: send p99, s"),
            percentile(&sends, 990) / 1e3,
            AtMost(p99_s),
            &detail,
        );
        if conditions.loss_percent == 0 {
            report_target(&format!("{name}: upload, s"), took_s, AtMost(4.0 * TCP_UPLOAD_S), "");
        }
    }
}

async fn catch_up(build: &Build, name: &str, settings: &str) -> Result<()> {
    let cluster = Cluster::init(build.programs, 3);
    cluster.configure(settings);
    let conditions = Conditions::new(20, 0);
    let mut wan = Wan::of(cluster, conditions).await;
    let run = wan.catch_up(20 * MB, conditions.limited(10_000_000, 600)).await;
    let was_transfer = wan.cluster.log(run.node).contains("state transfer complete");
    ensure!(was_transfer != settings.is_empty(), "the {name} did not take place");
    let detail = format!("20 MB at 10 Mbit/s behind a queue of 600 ms, in {:.1?}", run.took);
    report_target(&format!("{name}: traffic"), run.traffic, AtMost(1.2), &detail);
    report_target(&format!("{name}: elections"), run.elections as f64, AtMost(0.0), "");
    Ok(())
}

/// Refills a wiped node at a round-trip time of 100 ms, while a client sends messages. No TCP stream is faster than the
/// link, so half of its rate is at least half of a stream's.
async fn transfer(build: &Build) -> Result<()> {
    const BITS_PER_S: u64 = 200_000_000;
    const FILE_BYTES: usize = 25 * MB;
    let (files, cluster) = (if is_full_run() { 20 } else { 1 }, Cluster::init(build.programs, 3));
    // Frequent checkpoints leave little in the log, so nearly all bytes are part of the transfer.
    cluster.configure("[storage]\ncheckpoint_bytes = 2097152");
    let mut wan = Wan::of(cluster, Conditions::new(0, 0)).await;
    for _ in 0..files {
        upload(&wan.owner, "backlog", FILE_BYTES).await?;
    }
    wan.relay.set_all(Conditions::new(100, 0).limited(BITS_PER_S, 100));
    sleep(Duration::from_secs(if is_full_run() { 15 } else { 0 })).await;
    let (ids, term) = (wan.wait_until_all_vote().await, wan.term().await);
    wan.cluster.kill(ids[1]);
    wan.cluster.wipe(ids[1]);
    let sender = BackgroundSender::start(wan.client(ids[0]), general(), "transfer");
    wan.cluster.spawn(ids[1]);
    let relayed = wan.relay.bytes_to(ids[1]);
    eventually("the node is admitted", async || wan.owner.replace_node(ids[1], None).await.is_ok())
        .await;
    let seen_at = async |text| {
        let started = Instant::now();
        while !wan.cluster.log(ids[1]).contains(text) {
            ensure!(started.elapsed() < Duration::from_mins(3), "no line with {text:?}");
            sleep(Duration::from_millis(50)).await;
        }
        Ok(Instant::now())
    };
    let started = seen_at("starting a state transfer").await?;
    let took = seen_at("state transfer complete").await? - started;
    let relayed = wan.relay.bytes_to(ids[1]) - relayed;
    ensure!(relayed > (files * FILE_BYTES / 2) as u64, "the transfer has bypassed the relay");
    let rate = (files * FILE_BYTES) as f64 / took.as_secs_f64();
    let detail = format!("{:.1} MB/s of a link with 200 Mbit/s", rate / MB as f64);
    report_target(
        "transfer: share of the link",
        rate * 8.0 / BITS_PER_S as f64,
        AtLeast(0.5),
        &detail,
    );
    let sends = sender.stop().await.latencies_ms();
    let detail = format!("p50 {:.0} ms", median(&sends));
    report_target("transfer: send p99, s", percentile(&sends, 990) / 1e3, AtMost(2.0), &detail);
    report_target("transfer: elections", (wan.term().await - term) as f64, AtMost(0.0), "");
    Ok(())
}

/// Lengthens all routes just before an upload, and just before a failover.
async fn route_change(build: &Build) {
    const SHORT: Conditions = Conditions::new(1, 0);
    let wan = Wan::start(build.programs, 3, SHORT).await;
    let follower = wan.wait_until_all_vote().await[1];
    wan.relay.set_all(Conditions::new(100, 0));
    let run = wan.upload_while_chatting(follower, if is_full_run() { 4 * MB } else { 1 }).await;
    let detail = format!("4 MB; {} failed requests, {} elections", run.failures, run.elections);
    // The target of a steady route applies, and half as much again for measuring the new one.
    let target = AtMost(6.0 * TCP_UPLOAD_S);
    report_target("1 to 100 ms: upload, s", run.took.as_secs_f64(), target, &detail);
    drop(wan);

    let mut wan = Wan::start(build.programs, 3, SHORT).await;
    let (leader, term) = (wan.wait_until_all_vote().await[0], wan.term().await);
    wan.relay.set_all(Conditions::new(250, 0));
    sleep(Duration::from_secs(1)).await;
    let (took, terms) = wan.fail_over(leader, term).await;
    let detail = format!("{took:.1?}, one second after the change");
    report_target("1 to 250 ms: failover, terms", terms as f64, AtMost(2.0), &detail);
}

/// Moves the two followers next to each other, 250 ms from the leader.
async fn placement(build: &Build) {
    const WATCH_TIME: Duration = Duration::from_secs(150);
    let wan = Wan::start(build.programs, 3, Conditions::new(250, 0)).await;
    let (ids, term) = (wan.wait_until_all_vote().await, wan.term().await);
    wan.relay.set_between(ids[1], &ids[2..], Conditions::new(4, 0));
    let (started, mut unmoved_for) = (Instant::now(), Duration::ZERO);
    while started.elapsed() < WATCH_TIME {
        sleep(Duration::from_secs(1)).await;
        if wan.cluster.leader(&wan.owner).await == ids[0] {
            unmoved_for = started.elapsed();
        }
    }
    report_target("far leader moves after, s", unmoved_for.as_secs_f64(), AtMost(120.0), "");
    report_target("far leader: elections", (wan.term().await - term) as f64, AtMost(1.0), "");
}

/// Cuts a follower off while a client uses its address of the public name.
async fn cut_off(build: &Build) {
    for (name, links) in [("link to the leader cut", 1), ("UDP blocked", 2)] {
        let cluster = Cluster::with_shared_host_name(build.programs);
        let wan = Wan::of(cluster, Conditions::new(100, 0)).await;
        let ids = wan.wait_until_all_vote().await;
        let (http, started) = (wan.pinned_client(ids[2], 1), Instant::now());
        wan.relay.set_between(ids[2], &ids[..links], Conditions::CUT);
        wan.wait_until_served_by(&http, &ids[..2]).await;
        let took_s = started.elapsed().as_secs_f64();
        report_target(&format!("{name}: served after, s"), took_s, AtMost(10.0), "");
    }
}

async fn slow_client(build: &Build) {
    const BYTES: usize = 512_000;
    let mut cluster = Cluster::init(build.programs, 3);
    let _relay = cluster.relay_clients(Conditions::new(50, 0).limited(500_000, 0));
    cluster.spawn_all().await;
    let (owner, started) = (set_up_channel(&cluster).await, Instant::now());
    let plain = Uploader::new(&cluster, &[1], &owner.token().unwrap_or_default());
    plain.send(&vec![0; BYTES]).await;
    let (one_request, started) = (started.elapsed(), Instant::now());
    let uploaded = upload(&owner, "photo", BYTES).await;
    let ratio = uploaded.map_or(f64::INFINITY, |_| started.elapsed().div_duration_f64(one_request));
    let detail = format!("512 kB at 0.5 Mbit/s, which take {one_request:.1?} in one request");
    report_target("slow client: upload time", ratio, AtMost(1.5), &detail);
}

/// Restarts one node after the other at a round-trip time of 100 ms, while a client sends messages.
async fn upgrade(old: &Build, new: &Build) {
    let mut wan = Wan::start(old.programs, 3, Conditions::new(100, 0)).await;
    let sender = BackgroundSender::start(wan.owner.clone(), general(), "upgrade");
    wan.cluster.set_programs(new.programs);
    for node in wan.wait_until_all_vote().await {
        wan.cluster.terminate(node).await;
        wan.cluster.spawn(node);
        wan.cluster.ready(node).await;
        wan.wait_until_all_vote().await;
        sender.wait_for_acks(20).await;
    }
    let sent = sender.stop().await;
    let detail = format!("the slowest took {:.0} ms", percentile(&sent.latencies_ms(), 1_000));
    report_target(
        "upgrade: failed sends",
        (sent.unknown.len() + sent.unavailable) as f64,
        AtMost(0.0),
        &detail,
    );
    wan.cluster.converged(&wan.owner).await;
    check_delivery_guarantees(&full_history(&wan.owner, &general()).await, &[sent]);
}
