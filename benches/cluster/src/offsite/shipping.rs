//! Log shipping: the age of the off-site copy, its traffic and requests, its effect on sends, and the time of a replay.

use std::{
    fs,
    process::Stdio,
    sync::{Arc, Mutex, PoisonError},
    thread,
    time::{Duration, Instant},
};

use ::offsite::{RecoveryKey, Tail, TailName};
use anyhow::{Context as _, Result, ensure};
use benches::{Threshold::AtMost, is_full_run, percentile, report_target};
use harness::{
    cluster::{Cluster, eventually},
    delivery::{BackgroundSender, Pace},
    s3::{CREDENTIALS, Request, S3},
    workload::{cluster_with_channel, general, to_general},
};
use holdfast_client::Client;
use replicated_log::backup::PieceBuilder;
use tokio::{process::Command, time::sleep};

use super::offsite;
use crate::kit::build::Build;

/// A team of 1,000 people after a year: its state, and its messages per month. Each message comes with other entries,
/// such as read markers, which count as a second one.
const STATE_BYTES: f64 = 230e6;
const MESSAGES_PER_MONTH: f64 = 1.1e6;
/// A listing of the tails of three days, once an hour.
const LISTING_BYTES_PER_MONTH: f64 = 4_320.0 * 350.0 * 720.0;
const PACE: Pace = Pace { every: Some(Duration::from_millis(100)), bytes: 100 };
const LATENCY: Duration = Duration::from_millis(50);

/// Records the requests that a bucket gets from now on.
fn record(s3: &S3) -> impl Fn() -> Vec<(Instant, Request)> + use<> {
    let requests = Arc::new(Mutex::new(Vec::new()));
    let shared = Arc::clone(&requests);
    s3.set_fault(move |it| {
        shared.lock().unwrap_or_else(PoisonError::into_inner).push((Instant::now(), it.clone()));
        None
    });
    move || requests.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

fn tail_name(key: &str) -> Option<TailName> {
    key.rsplit_once("/tail/")?.1.strip_suffix(".tail")?.parse().ok()
}

async fn turn_on(build: &Build, cluster: &Cluster, arguments: &str) -> Result<()> {
    let arguments =
        Vec::from_iter(["on", "--rate", "1Gbit"].into_iter().chain(arguments.split_whitespace()));
    ensure!(
        offsite(build, cluster, &arguments)?.wait().await?.success(),
        "`offsite on` has failed"
    );
    Ok(())
}

/// Waits until a tail below this prefix has the entry.
async fn shipped(s3: &S3, prefix: &str, entry: u64) -> Result<()> {
    let deadline = Instant::now() + Duration::from_mins(3);
    let has_entry =
        |key: &String| key.starts_with(prefix) && tail_name(key).is_some_and(|it| it.last >= entry);
    while !s3.keys().iter().any(has_entry) {
        ensure!(Instant::now() < deadline, "entry {entry} is not shipped");
        sleep(LATENCY).await;
    }
    Ok(())
}

/// Three nodes with the default lag. The leader is killed just before its second tail is due, which is the worst time.
pub(super) async fn through_a_failover(build: &Build) -> Result<()> {
    let ((mut cluster, owner), s3) =
        (cluster_with_channel(build.programs, 3).await, S3::start(1_000));
    fs::write(cluster.dir().join("credentials"), CREDENTIALS)?;
    let lag = Duration::from_secs(if is_full_run() { 60 } else { 1 });
    let flags = format!("{} --key-file key --lag {}s", s3.url("chat"), lag.as_secs());
    turn_on(build, &cluster, &flags).await?;
    let (requests, bytes) = (record(&s3), s3.received_bytes());
    let writer = BackgroundSender::paced(owner.clone(), general(), "hello", PACE);
    sleep(lag.mul_f64(1.98)).await;
    let leader = cluster.leader(&owner).await;
    cluster.kill(leader);
    sleep(lag).await;
    let sent = writer.finish().await;
    shipped(&s3, "chat", sent.acknowledged.last().context("a message")?.id).await?;

    let stored = requests().into_iter().filter(|it| it.1.verb == "PUT");
    let stored = Vec::from_iter(stored.filter_map(|(at, it)| Some((at, tail_name(&it.key)?.last))));
    let arrival = |id: u64| stored.iter().find(|it| it.1 >= id).map(|it| it.0);
    let messages = sent.acknowledged.iter().zip(&sent.times);
    let messages = Vec::from_iter(
        messages.filter_map(|(it, times)| Some((times.acknowledged, arrival(it.id)?))),
    );
    let age_at = |now: Instant| {
        let oldest = messages.iter().find(|(_, arrived)| *arrived > now);
        oldest.map_or(0.0, |it| now.saturating_duration_since(it.0).as_secs_f64())
    };
    let ages = Vec::from_iter(messages.iter().map(|it| age_at(it.0)));
    let more = format!("through a failover; at most {:.1}", percentile(&ages, 1_000));
    report_target("age of the copy p99, s", percentile(&ages, 990), AtMost(90.0), &more);

    // Up and down in a tail, with the other entries. Then the same in a piece, and a year's pieces are read twice.
    let message_bytes = (s3.received_bytes() - bytes) as f64 / messages.len() as f64;
    let log = MESSAGES_PER_MONTH * message_bytes * (4.0 + 2.0 + 2.0 * 12.0);
    let month = 2.0 * 30.0 * STATE_BYTES + log + LISTING_BYTES_PER_MONTH;
    let more = format!("extrapolated from {message_bytes:.0} bytes per message");
    report_target("traffic per month, GB", month / 1e9, AtMost(30.0), &more);

    cluster.spawn(leader);
    cluster.ready(leader).await;
    requests_while_idle(build, &cluster, &s3).await?;
    sends(build, &cluster, &s3, &owner).await
}

/// An idle day has one scheduled backup, so this counts all requests between the indexes of two.
async fn requests_while_idle(build: &Build, cluster: &Cluster, s3: &S3) -> Result<()> {
    let every = if is_full_run() { "10s" } else { "1s" };
    turn_on(build, cluster, &format!("--every {every} --lag 1s")).await?;
    let requests = record(s3);
    let indexes = || {
        let is_index = |it: &Request| it.verb == "PUT" && it.key.contains("/index/");
        Vec::from_iter((0_u32..).zip(requests()).filter(|it| is_index(&it.1.1)).map(|it| it.0))
    };
    for count in 1..=5 {
        eventually("a backup is taken", async || indexes().len() >= count).await;
    }
    let count = indexes()[4] - indexes()[3];
    report_target("requests per idle day", count.into(), AtMost(200.0), "of a small store");
    Ok(())
}

/// Alternates between no shipping, and a tail every second.
async fn sends(build: &Build, cluster: &Cluster, s3: &S3, owner: &Client) -> Result<()> {
    let (rounds, span) =
        if is_full_run() { (6, Duration::from_secs(10)) } else { (1, Duration::ZERO) };
    let mut waits = [Vec::new(), Vec::new()];
    for round in 0..rounds {
        for (is_on, waits) in [false, true].into_iter().zip(&mut waits) {
            if is_on {
                let url = s3.url(&format!("sends{round}"));
                turn_on(build, cluster, &format!("{url} --key-file {round}.key --lag 1s")).await?;
            } else {
                ensure!(
                    offsite(build, cluster, &["off"])?.wait().await?.success(),
                    "`offsite off` has failed"
                );
            }
            let pace = Pace::every(Duration::from_millis(5));
            let sends = BackgroundSender::paced(owner.clone(), general(), "hello", pace);
            sends.wait_for_acks(1).await;
            sleep(span).await;
            waits.extend(sends.finish().await.latencies_ms());
        }
    }
    let [without, with] = waits.map(|waits| percentile(&waits, 990));
    let more = format!("{with:.2} ms with a tail every second, and {without:.2} ms without");
    report_target("send p99 while shipping", with / without, AtMost(1.1), &more);
    Ok(())
}

/// Fetches the newest backup in the prefix `fast`, with and without a day of tails.
pub(super) async fn replay(
    build: &Build,
    cluster: &Cluster,
    s3: &S3,
    owner: &Client,
) -> Result<()> {
    turn_on(build, cluster, "--lag 1s").await?;
    let (count, mut last) = (if is_full_run() { 1_440 } else { 3 }, 0);
    for number in 0..count {
        last = owner.send(&to_general(&format!("message {number}"))).await?.id;
    }
    shipped(s3, "fast", last).await?;
    ensure!(offsite(build, cluster, &["off"])?.wait().await?.success(), "`offsite off` has failed");
    split_tails(s3, &fs::read(cluster.dir().join("fast.key"))?)?;

    #[expect(clippy::disallowed_methods, reason = "the server runs a fault on a blocking thread")]
    s3.set_fault(|_| {
        thread::sleep(if is_full_run() { LATENCY } else { Duration::ZERO });
        None
    });
    let mut seconds = Vec::new();
    for flags in [&["--point", "3"][..], &[]] {
        let mut fetch = Command::new(build.programs.node);
        fetch
            .args(["offsite", "fetch", &s3.url("fast"), "drill", "--key-file", "fast.key"])
            .args(flags);
        fetch.args(["--credentials-file", "credentials"]).current_dir(cluster.dir());
        let began = Instant::now();
        let output = fetch.stdin(Stdio::null()).output().await?;
        seconds.push(began.elapsed().as_secs_f64());
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        fs::remove_dir_all(cluster.dir().join("drill"))?;
    }
    let more = format!("{:.1} s with {count} tails, and {:.1} s without", seconds[1], seconds[0]);
    report_target("restore, relative", seconds[1] / seconds[0], AtMost(2.0), &more);
    Ok(())
}

/// Gives each entry a tail of its own, as if it had been written in a minute of its own.
fn split_tails(s3: &S3, key_file: &[u8]) -> Result<()> {
    let key = RecoveryKey::parse(key_file).map_err(anyhow::Error::msg)?;
    for object in s3.keys().iter().filter(|it| it.starts_with("fast/")) {
        let (Some(name), path) = (tail_name(object), s3.dir().join(object)) else { continue };
        let tail = Tail::decode(&fs::read(&path)?.into(), name, &key.series_key())?;
        let tail = tail.context("an authentic tail")?;
        fs::remove_file(&path)?;
        let mut before = tail.header.before;
        for entry in tail.entries(&key).context("entries")? {
            let (after, mut piece) = (before.next(&entry), PieceBuilder::default());
            piece.add(&entry);
            let (hash, piece) =
                (tail.header.hash.filter(|_| entry.index == name.last), piece.finish());
            let piece = piece.context("a piece")?.1;
            let (new, file) =
                Tail::encode([before, after], hash, name.time_s, &piece, &key.series_key());
            fs::write(path.with_file_name(format!("{new}.tail")), file)?;
            before = after;
        }
    }
    Ok(())
}
