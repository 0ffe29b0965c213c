//! Memory and restart time of a node with years of threads, mentions and reactions.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use benches::{Threshold::AtMost, is_full_run, memory_bytes, report_target};
use harness::{
    cluster::{Cluster, PASSWORD},
    operator_cli::send,
    workload::set_up_channel,
};

use crate::kit::{build::Build, large_node, synthetic_log};

const BYTES_PER_MESSAGE: f64 = 35.0;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The number of messages
    #[arg(default_value_t = 10_000_000)]
    messages: u64,
    /// Keep the generated data in this directory for the next run
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    let messages = if is_full_run() { args.messages } else { 2_000 };
    let prepare = async |cluster: &mut Cluster| {
        large_node::stop(cluster).await?;
        synthetic_log::write_years(&large_node::data_dir(cluster), messages)?;
        large_node::start(cluster).await?;
        set_up_channel(cluster)
            .await
            .change_team_settings(serde_json::json!({"erase_within": 5}))
            .await?;
        replace_checkpoints(cluster).await.map(drop)
    };
    let name = format!("large-team-{messages}");
    let mut cluster =
        large_node::prepared(build.programs, args.keep.as_deref(), &name, prepare).await?;
    let seconds = large_node::start(&mut cluster).await?.as_secs_f64();
    let data = large_node::data_dir(&cluster);
    let size = fs::metadata(data.join(checkpoints(&data)?.pop_first().unwrap_or_default()))?.len();
    let more = format!("{messages} messages, in a checkpoint of {} MB", size / 1_000_000);
    report_target("serving after kill -9, s", seconds, AtMost(90.0), &more);
    let (loaded, peak) = (memory(&cluster)?, replace_checkpoints(&cluster).await?);
    for (when, bytes, copies) in [
        ("after the restart", loaded, 1.0),
        ("during a checkpoint", peak, 2.0),
        ("after the checkpoint", memory(&cluster)?, 1.0),
    ] {
        let (name, more) = (format!("bytes per message {when}"), format!("{:.0} MB", bytes / 1e6));
        report_target(&name, bytes / messages as f64, AtMost(copies * BYTES_PER_MESSAGE), &more);
    }
    Ok(())
}

/// Deletes a message, whose erasure needs new checkpoints. Returns the peak of the node's memory until they are checked.
async fn replace_checkpoints(cluster: &Cluster) -> Result<f64> {
    let (owner, data) = (cluster.client(&[1]), large_node::data_dir(cluster));
    owner.login("owner", PASSWORD).await?;
    let (started, mut peak, mut old) = (Instant::now(), 0.0, BTreeSet::new());
    while old.is_empty() || !checkpoints(&data)?.is_disjoint(&old) {
        if old.is_empty() && !checkpoints(&data)?.is_empty() {
            old = checkpoints(&data)?;
            owner.delete(send(&owner, "erased").await.id).await?;
        }
        ensure!(started.elapsed() < large_node::TIMEOUT, "the checkpoints stay");
        peak = memory(cluster)?.max(peak);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(peak)
}

fn memory(cluster: &Cluster) -> Result<f64> {
    memory_bytes(&cluster.pid(1).to_string(), "RssAnon")
}

fn checkpoints(dir: &Path) -> Result<BTreeSet<OsString>> {
    let names = fs::read_dir(dir)?.flatten().map(|entry| entry.file_name());
    Ok(names.filter(|name| name.to_string_lossy().starts_with("checkpoint-")).collect())
}
