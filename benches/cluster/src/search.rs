//! Search benchmarks on one node, whose log is written directly.

mod channel;
mod team;

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::Result;
use benches::is_full_run;
use harness::cluster::Cluster;

use crate::kit::{
    build::Build,
    large_node::{self, index_dir, settled},
};

/// A leader's checkpoint spacing.
const SPACING_BYTES: u64 = 64 << 20;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The number of messages in one channel, or a file with one message per line [default: a synthetic team]
    #[arg(value_name = "MESSAGES|FILE")]
    workload: Option<String>,
    /// Keep the generated data in this directory for the next run
    #[arg(long, value_name = "DIR")]
    keep: Option<PathBuf>,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    if !is_full_run() {
        return tokio::try_join!(
            Box::pin(team::run(build, None)),
            Box::pin(channel::run(build, args.keep.as_deref(), 2_000))
        )
        .map(drop);
    }
    match args.workload.as_ref().and_then(|workload| workload.parse().ok()) {
        Some(messages) => Box::pin(channel::run(build, args.keep.as_deref(), messages)).await,
        None => Box::pin(team::run(build, args.workload.clone())).await,
    }
}

/// The index with which a node starts.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Index {
    /// No index, and none can be built, because a file has the directory's name.
    Missing,
    /// No index, so the node builds it.
    Rebuild,
}

/// Deletes the index of a stopped node.
fn reset_index(directory: &Path, index: Index) -> Result<()> {
    if directory.is_dir() { fs::remove_dir_all(directory) } else { fs::remove_file(directory) }?;
    if index == Index::Missing {
        fs::write(directory, "")?;
    }
    Ok(())
}

async fn restart(cluster: &mut Cluster, index: Index) -> Result<()> {
    large_node::stop(cluster).await?;
    reset_index(&index_dir(cluster), index)?;
    large_node::start(cluster).await.map(drop)
}
