//! Search in one large channel, timed from the start of `chatctl search` to its exit. A query with fewer than 20
//! results therefore includes all its pages.
//!
//! Also measures the costs that `benches/tantivy` measures for tantivy: building the index, and erasing a message.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use benches::{
    Threshold, files_bytes, is_full_run, median, millis, percentile, report_line, report_target,
};
use harness::cluster::{Cluster, PASSWORD};
use holdfast_client::SearchQuery;
use tokio::process::Command;

use super::{Index, SPACING_BYTES, index_dir, reset_index, restart, settled};
use crate::kit::{
    build::Build,
    large_node, synthetic_log,
    zipf_text::{ABSENT_PHRASE_RANKS, ABSENT_RANK, OLDEST_RANK, channel_text, text, word},
};

const CHANNEL: &str = "archive";
/// Interleaved rounds of all queries.
const ROUNDS: usize = 9;
/// The indexer looks for deleted messages after a checkpoint. This deadline causes one at once.
const ERASE_SOON: [&str; 4] = ["admin", "settings", "--erase-within", "5s"];
const RECOUNT_TIMEOUT: Duration = Duration::from_secs(120);
const MIB: f64 = (1 << 20) as f64;

pub(super) async fn run(build: &Build, keep: Option<&Path>, messages: u64) -> Result<()> {
    let name = format!("search-{messages}");
    let mut cluster = large_node::prepared(build.programs, keep, &name, async |cluster| {
        fill(cluster, messages).await
    })
    .await?;
    large_node::start(&mut cluster).await?;
    settled(&cluster).await?;
    let home = tempfile::tempdir()?;
    chatctl(build, &cluster, home.path(), &["login", "owner"]).await?;
    time_queries(build, &cluster, home.path(), messages).await?;
    if is_full_run() {
        erase_one(build, &cluster, home.path(), messages).await?;
    }
    Ok(())
}

/// Fills the channel, and reports the cost of indexing it.
async fn fill(cluster: &mut Cluster, messages: u64) -> Result<()> {
    cluster.owner().await;
    large_node::stop(cluster).await?;
    let mut text_bytes = 0;
    let texts = (0..messages).map(channel_text).inspect(|text| text_bytes += text.len());
    synthetic_log::write_channel(&large_node::data_dir(cluster), SPACING_BYTES, CHANNEL, texts)?;
    report_line(&format!("{messages} messages with {} MiB of text", text_bytes >> 20));
    reset_index(&index_dir(cluster), Index::Missing)?;
    large_node::start_and_compact(cluster).await?;
    // Restart before measuring memory, so that the one-time work of the first start is not counted.
    settled(cluster).await?;
    restart(cluster, Index::Missing).await?;
    let (_, without) = settled(cluster).await?;
    restart(cluster, Index::Rebuild).await?;
    let started = Instant::now();
    let (finished, with) = settled(cluster).await?;
    let (took, cpu) = (finished - started, indexer_cpu_time(cluster)?);
    let bytes = files_bytes(&index_dir(cluster), &[""])? as f64;
    report_line(&format!("built {:.0} MiB in {took:.1?}, with {cpu:.1?} of CPU time", bytes / MIB));
    let (more, share) = ((with - without) / MIB, bytes / text_bytes as f64);
    report_target(
        "memory while it builds, MiB",
        more,
        Threshold::AtMost(50.0),
        "more than without",
    );
    report_target("index, share of the text", share, Threshold::AtMost(0.2), "");
    Ok(())
}

async fn time_queries(build: &Build, cluster: &Cluster, home: &Path, messages: u64) -> Result<()> {
    // Each query with its number of results and its target in milliseconds.
    let queries = [
        ("word of the oldest message", word(OLDEST_RANK), 1, 50.0),
        ("word of no message", word(ABSENT_RANK), 0, 50.0),
        ("phrase of no message", format!("\"{}\"", text(ABSENT_PHRASE_RANKS)), 0, 2_000.0),
        ("most common word", word(1), 20, 50.0),
    ];
    let mut waits = vec![Vec::new(); queries.len()];
    for _ in 0..if is_full_run() { ROUNDS } else { 1 } {
        for ((name, query, expected, _), waits) in queries.iter().zip(&mut waits) {
            let started = Instant::now();
            let output = chatctl(build, cluster, home, &["search", query, "--output=json"]).await?;
            waits.push(millis(started.elapsed()));
            let results = output.lines().filter(|line| line.contains("\"excerpt\"")).count();
            ensure!(results == *expected, "{name}: {results} results instead of {expected}");
        }
    }
    for ((name, query, _, target), waits) in queries.iter().zip(&waits) {
        let (worst, rounds) = (percentile(waits, 1_000), waits.len());
        let more = format!("ms, the slowest of {rounds}; p50 {:.1}; {query}", median(waits));
        report_target(name, worst, Threshold::AtMost(*target), &more);
    }
    report_line(&format!("in {messages} messages"));
    Ok(())
}

/// Runs `chatctl` with its files in `home`, and returns its output.
async fn chatctl(
    build: &Build,
    cluster: &Cluster,
    home: &Path,
    arguments: &[&str],
) -> Result<String> {
    let mut command = Command::new(build.chatctl()?);
    command.env_clear().env("HOME", home).env("HOLDFAST_PASSWORD", PASSWORD).stdin(Stdio::null());
    command.args(arguments).args(["--endpoint", cluster.url(1), "--ca"]).arg(cluster.ca());
    let output = command.output().await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Deletes a message in the middle of the channel, and reports the cost of removing it from the index.
async fn erase_one(build: &Build, cluster: &Cluster, home: &Path, messages: u64) -> Result<()> {
    let owner = cluster.client(&[1]);
    owner.login("owner", PASSWORD).await?;
    owner.join(CHANNEL).await?;
    let next = Some((messages / 2).to_string());
    let query = SearchQuery { text: word(1), limit: Some(1), next, ..SearchQuery::default() };
    let found = owner.search(&query).await?.items.pop().context("a message to delete")?;
    let (before, cpu_before) = (index_files(cluster)?, indexer_cpu_time(cluster)?);
    owner.delete_for_everyone(found.message.id).await?;
    chatctl(build, cluster, home, &ERASE_SOON).await?;
    let started = Instant::now();
    while index_files(cluster)? == before && started.elapsed() < RECOUNT_TIMEOUT {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    settled(cluster).await?;
    let (after, cpu) = (index_files(cluster)?, indexer_cpu_time(cluster)? - cpu_before);
    ensure!(before.difference(&after).count() == 1, "one segment is deleted");
    let written = after.difference(&before).map(|path| Ok(fs::metadata(path)?.len()));
    let written = written.sum::<Result<u64>>()? as f64 / MIB;
    report_line(&format!("erased one message: {cpu:.2?} of CPU time, {written:.1} MiB written"));
    Ok(())
}

fn index_files(cluster: &Cluster) -> Result<BTreeSet<PathBuf>> {
    fs::read_dir(index_dir(cluster))?.map(|file| Ok(file?.path())).collect()
}

/// Returns the CPU time that the node's thread `search` has used.
fn indexer_cpu_time(cluster: &Cluster) -> Result<Duration> {
    let threads = fs::read_dir(format!("/proc/{}/task", cluster.pid(1)))?;
    let mut threads = threads.flatten().map(|thread| thread.path());
    let is_indexer =
        |path: &PathBuf| fs::read(path.join("comm")).is_ok_and(|name| name == b"search\n");
    let thread = threads.find(is_indexer).context("the indexer runs")?;
    let statistics = fs::read_to_string(thread.join("schedstat"))?;
    Ok(Duration::from_nanos(statistics.split(' ').next().unwrap_or_default().parse()?))
}
