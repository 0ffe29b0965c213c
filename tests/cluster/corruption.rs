//! Bit flips in the segment files of up to f nodes. The nodes start or keep running, are repaired from their peers,
//! and lose no acknowledged data.

use std::{fs, os::unix::fs::FileExt as _, process::Command};

use chat::limits::TEXT_BYTES_MAX;
use holdfast_client::Client;
use serde_json::Value;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    corruption::{PREFIX, corrupt, segments, verify},
    delivery::full_history,
    operator_cli::send,
    uploader::random_bytes,
    workload::{cluster_with_channel, general, outgoing, set_up_channel, under_load},
};

use crate::PROGRAMS;

/// The minimum segment size.
const SEGMENT_BYTES: usize = 1 << 20;
const FULL_SEGMENTS: usize = 5;
/// At this rate, the scrub takes two seconds per segment.
const SCRUB_BYTES_PER_S: usize = SEGMENT_BYTES / 2;

/// Sends enough messages to fill `count` segments on every node.
async fn fill_segments(owner: &Client, count: usize) {
    let message = outgoing(general(), format!("rot {}", "x".repeat(TEXT_BYTES_MAX - 4)));
    for _ in 0..=count * (SEGMENT_BYTES / TEXT_BYTES_MAX) {
        owner.send(&message).await.unwrap();
    }
}

/// Under write load, stops `failed_nodes` gracefully, corrupts their active segments at these percentiles, and restarts
/// them.
async fn corrupt_under_load(count: usize, failed_nodes: &[(u64, &[usize])]) {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, count).await;
    under_load(&mut cluster, &owner, "rot", async |cluster, _| {
        for (id, _) in failed_nodes {
            assert_eq!(cluster.terminate(*id).await, Some(0));
        }
        for (id, parts) in failed_nodes {
            let data = cluster.node_dir(*id).join("data");
            let files = segments(cluster, *id);
            corrupt(&data.join(&files[files.len() - 1]), parts);
            let found = verify(cluster, *id);
            assert!(!found["lost"].as_array().unwrap().is_empty(), "{found}");
            cluster.spawn(*id);
        }
        for (id, _) in failed_nodes {
            cluster.ready(*id).await;
        }
    })
    .await;
    for (id, _) in failed_nodes {
        let log = cluster.log(*id);
        assert!(log.contains("the log is repaired"), "{log}");
        assert_eq!(cluster.terminate(*id).await, Some(0));
        let found = verify(&cluster, *id);
        assert_eq!(found["lost"], Value::Array(Vec::new()), "{found}");
        assert_eq!(found["verdict"], "whole", "the peers repaired the lost entries: {found}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn corruption_on_one_of_three_is_repaired_from_peers() {
    corrupt_under_load(3, &[(2, &[5, 50, 99])]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn corruption_on_two_of_five_is_repaired_from_peers() {
    corrupt_under_load(5, &[(1, &[30, 60]), (4, &[1, 40, 99])]).await;
}

/// A single node has no peer from which to repair its log.
#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_with_a_corrupt_log_does_not_start() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    fill_segments(&owner, 1).await;
    // Recovery skips a segment that has its footer, so the node finds the damage when it replays the log.
    let first = cluster.node_dir(1).join("data/seg-00000000000000000001.wal");
    eventually("the footer is written", async || !fs::read(&first).unwrap().ends_with(&[0; 8]))
        .await;
    cluster.kill(1);
    corrupt(&first, &[50]);
    cluster.spawn(1);
    assert_eq!(cluster.wait_for_exit(1).await, Some(4));
    let log = cluster.log(1);
    assert!(
        log.contains("error: write-ahead log: entry ") && log.contains(" is damaged on this disk"),
        "{log}"
    );
    assert!(log.contains("recover --force --config"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_with_a_garbled_tail_is_advised_to_recover_and_loses_nothing() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    let sent = send(&owner, "acknowledged").await;
    cluster.kill(1);
    let data = cluster.node_dir(1).join("data");
    let file = data.join(segments(&cluster, 1).pop().unwrap());
    let end =
        fs::read(&file).unwrap()[..SEGMENT_BYTES / 2].iter().rposition(|byte| *byte != 0).unwrap();
    let segment = fs::OpenOptions::new().write(true).open(file).unwrap();
    segment.write_all_at(&random_bytes("", 512), (end as u64 + 1).next_multiple_of(512)).unwrap();
    cluster.spawn(1);
    assert_eq!(cluster.wait_for_exit(1).await, Some(4));
    let repair = Command::new(PROGRAMS.node).args(["wal", "repair"]).arg(data).output().unwrap();
    for advice in [cluster.log(1), String::from_utf8(repair.stdout).unwrap()] {
        let first = advice.split("backup").next().unwrap();
        assert!(first.contains(" recover --"), "{advice}");
    }
    let (mut recovered, report) = cluster.recover();
    assert!(!report.contains("restore a"), "{report}");
    recovered.spawn_all().await;
    let owner = recovered.client(&[1]);
    owner.login("owner", PASSWORD).await.unwrap();
    assert_eq!(full_history(&owner, &general()).await[0].text, sent.text);
}

/// The scrub finds corruption on a running node, which repairs it while serving.
#[tokio::test(flavor = "multi_thread")]
async fn corruption_on_a_running_node_is_found_and_repaired() {
    let settings = format!(
        "[storage]\nsegment_bytes = {SEGMENT_BYTES}\nscrub_bytes_per_s = {SCRUB_BYTES_PER_S}"
    );
    let mut cluster = Cluster::start_with(PROGRAMS, 3, &settings).await;
    let owner = set_up_channel(&cluster).await;
    fill_segments(&owner, FULL_SEGMENTS).await;
    under_load(&mut cluster, &owner, "scrubbed", async |cluster, _| {
        // The scrub starts at the oldest segment, far from the corruption.
        assert_eq!(cluster.terminate(2).await, Some(0));
        let files = segments(cluster, 2);
        let file = cluster.node_dir(2).join("data").join(&files[files.len() - 2]);
        let bytes = fs::read(&file).unwrap();
        let at = (bytes.len() / 2..).find(|&at| bytes[at..].starts_with(PREFIX)).unwrap();
        cluster.spawn(2);
        cluster.ready(2).await;
        let running = fs::OpenOptions::new().write(true).open(&file).unwrap();
        running.write_all_at(&[bytes[at] ^ 4], at as u64).unwrap();
        eventually("the damage is found and repaired", async || {
            let log = cluster.log(2);
            log.contains("damage was found") && log.contains("the log is repaired")
        })
        .await;
    })
    .await;
    assert_eq!(cluster.terminate(2).await, Some(0));
    let found = verify(&cluster, 2);
    assert_eq!(found["lost"], Value::Array(Vec::new()), "{found}");
    assert_eq!(found["verdict"], "whole", "{found}");
}
