//! Memory and restart time of a node with years of threads, mentions and reactions.

use std::{fs, path::PathBuf};

use anyhow::Result;
use benches::{Threshold::AtMost, is_full_run, report_target};
use harness::{cluster::Cluster, workload::set_up_channel};

use crate::kit::{
    build::Build,
    large_node::{self, checkpoints, memory, replace_checkpoints},
    synthetic_log,
};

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
