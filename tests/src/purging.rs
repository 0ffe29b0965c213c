//! Clusters that purge their logs after a few messages.

#![expect(clippy::unwrap_used, clippy::missing_panics_doc, reason = "a failed step fails the test")]

use chat::limits::TEXT_BYTES_MAX;
use chatctl::{Client, Target};

use crate::{
    cluster::{Cluster, Programs},
    delivery::full_history,
    workload::outgoing,
};

/// A checkpoint after every few large messages, and small files.
pub const SETTINGS: &str =
    "[storage]\nsegment_bytes = 1048576\ncheckpoint_bytes = 131072\nscrub_bytes_per_s = 8388608";
/// Enough large messages for several checkpoints.
const LARGE_MESSAGES: usize = 60;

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

/// Sends enough data that every log is purged.
pub async fn send_until_purged(owner: &Client, name: &str) {
    for number in 0..LARGE_MESSAGES {
        let text = format!("{name} {number} {}", "x".repeat(TEXT_BYTES_MAX / 2));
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
