//! Disk usage of messages in history files: small messages, and 1 GiB of large ones of which half are deleted.
//!
//! The measurement excludes files whose size does not depend on the messages: spare segments, the log after the
//! previous checkpoint, and the two checkpoints, which contain no message bodies.

use std::time::Duration;

use anyhow::Result;
use benches::{Threshold, files_bytes, is_full_run, report_target};
use chat::limits::TEXT_BYTES_MAX;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use harness::cluster::Cluster;
use holdfast_client::{Client, Outgoing};

use crate::kit::build::Build;

/// The erasure period for deleted messages.
const ERASE_WITHIN: Duration = Duration::from_secs(16);
const SMALL_BYTES: usize = 256;
/// Metadata per message: 8 bytes each for the author, the time and the message id, and 16 for the request id.
const IDS_BYTES: f64 = 40.0;
/// Concurrent requests.
const IN_FLIGHT: usize = 64;

#[tokio::main]
pub(crate) async fn run(build: &Build) -> Result<()> {
    let (small, large) =
        if is_full_run() { (200_000, (1 << 30) / TEXT_BYTES_MAX) } else { (40, 20) };
    // Deleting one message forces the rest into history files within the erasure period.
    let each = share_left(build, small, SMALL_BYTES, small).await? * SMALL_BYTES as f64;
    let bound = 1.2 * SMALL_BYTES as f64 + IDS_BYTES;
    let more = format!("1.2 times the text, and {IDS_BYTES} for author, time and ids");
    report_target("256-byte text, B", each, Threshold::AtMost(bound), &more);
    let share = share_left(build, large, TEXT_BYTES_MAX, 2).await?;
    report_target("half of 1 GiB deleted", share, Threshold::AtMost(1.15), "of the live bytes");
    Ok(())
}

/// Sends `messages` messages of `bytes`, deletes every `nth` and waits for erasure. Returns the size of the history
/// relative to the remaining bodies.
async fn share_left(build: &Build, messages: usize, bytes: usize, nth: usize) -> Result<f64> {
    let cluster = Cluster::start(build.programs, 1).await;
    let owner = cluster.owner().await;
    owner.create_channel("general", false, None).await?;
    owner.change_team_settings(serde_json::json!({"erase_within": ERASE_WITHIN.as_secs()})).await?;
    let ids: Vec<u64> = stream::iter(0..messages)
        .map(|_| send(&owner, bytes))
        .buffer_unordered(IN_FLIGHT)
        .try_collect()
        .await?;
    stream::iter(ids.into_iter().step_by(nth))
        .map(|id| owner.delete(id))
        .buffer_unordered(IN_FLIGHT)
        .try_for_each(async |_| Ok(()))
        .await?;
    if is_full_run() {
        tokio::time::sleep(ERASE_WITHIN).await;
    }
    let left = files_bytes(&cluster.node_dir(1).join("data"), &["history-"])?;
    Ok(left as f64 / ((messages - messages.div_ceil(nth)) * bytes) as f64)
}

async fn send(owner: &Client, bytes: usize) -> Result<u64> {
    let (to, text) = ("#general".parse()?, "x".repeat(bytes));
    let (reply_to, after_request, request_id) = (None, None, None);
    Ok(owner.send(&Outgoing { to, text, reply_to, after_request, request_id }).await?.id)
}
