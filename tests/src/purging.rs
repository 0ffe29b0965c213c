//! Clusters that purge their logs after a few messages.

#![expect(clippy::missing_panics_doc, reason = "a failed step fails the test")]

use std::{fs, path::PathBuf, sync::LazyLock};

use chat::limits::TEXT_BYTES_MAX;
use holdfast_client::{Client, Target};

use crate::{
    cluster::{Cluster, Programs, eventually},
    delivery::full_history,
    workload::outgoing,
};

/// A checkpoint after every few large messages, and small files.
pub const SETTINGS: &str =
    "[storage]\nsegment_bytes = 1048576\ncheckpoint_bytes = 131072\nscrub_bytes_per_s = 8388608";
const LARGE_MESSAGES: usize = 60;
static LARGE_TEXT: LazyLock<String> = LazyLock::new(|| "x".repeat(TEXT_BYTES_MAX / 2));

/// Starts a cluster whose nodes write checkpoints often.
pub async fn start(programs: Programs, count: usize) -> (Cluster, Client) {
    let cluster = Cluster::start_with(programs, count, SETTINGS).await;
    let owner = cluster.owner().await;
    owner.create_channel("general", false, None).await.unwrap();
    owner.create_channel("long", false, None).await.unwrap();
    (cluster, owner)
}

/// The channel for large messages.
pub fn long() -> Target {
    "#long".parse().unwrap()
}

/// A node's data files with this prefix.
pub fn files(cluster: &Cluster, id: u64, prefix: &str) -> Vec<PathBuf> {
    let data = fs::read_dir(cluster.node_dir(id).join("data")).unwrap();
    let paths = data.map(|entry| entry.unwrap().path());
    let is_one = |path: &PathBuf| path.file_name().unwrap().to_str().unwrap().starts_with(prefix);
    paths.filter(is_one).collect()
}

/// Sends until every running node has deleted the segment that has the first of these messages, and all before it.
///
/// No fixed amount is enough: a fast sender overshoots each checkpoint, so the same messages may cause fewer of them.
pub async fn send_until_purged(cluster: &Cluster, owner: &Client, name: &str) {
    owner.send(&outgoing(long(), name)).await.unwrap();
    let running = cluster.ids().into_iter().filter(|id| cluster.is_started(*id));
    let segments: Vec<_> = running.flat_map(|id| files(cluster, id, "seg-")).collect();
    send_large_messages(owner, name).await;
    eventually("the logs are purged", async || {
        owner.send(&outgoing(long(), &*LARGE_TEXT)).await.unwrap();
        !segments.iter().any(|segment| segment.exists())
    })
    .await;
}

/// Sends enough data for a checkpoint or more.
pub async fn send_large_messages(owner: &Client, name: &str) {
    for number in 0..LARGE_MESSAGES {
        let text = format!("{name} {number} {}", *LARGE_TEXT);
        owner.send(&outgoing(long(), text)).await.unwrap();
    }
}

/// Checks that every node returns the same full history.
pub async fn check_same_history(cluster: &Cluster, owner: &Client) {
    cluster.converged(owner).await;
    let all = full_history(owner, &long()).await;
    for id in cluster.ids() {
        let reader = cluster.client_with(&[id], owner.token());
        assert!(full_history(&reader, &long()).await == all, "node {id} has another history");
    }
}
