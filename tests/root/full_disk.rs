//! Full disks: writes are rejected with a clear error, reads continue through an election, and writes resume
//! automatically once there is space. The disk is a small dedicated ext4 file system.
//!
//! Skipped only where mounting is forbidden. A run leaves a marker that CI checks.

use std::{fs, path::Path, time::Duration};

use futures_util::{StreamExt as _, stream};
use holdfast_client::ClusterStatus;
use serde_json::{Value, json};
use tests::{
    api::ApiResponse,
    cluster::{Cluster, FATAL_NAME, PASSWORD, eventually},
    delivery::full_history,
    operator_cli::{Cli, send, status_where},
    small_disk::SmallDisk,
    uploader::{Uploader, random_bytes},
    workload::{general, outgoing, set_up_channel, to_general, under_load},
};
use tokio::time::{Instant, timeout};

use crate::PROGRAMS;

/// Large enough for three logs, their spare segments and the free-space reserve.
const DISK_BYTES: u64 = 96 << 20;
const RESERVE_BYTES: u64 = 24 << 20;
const SEGMENT_BYTES: u64 = 1 << 20;

#[tokio::test]
async fn a_full_disk_refuses_writes_serves_reads_and_recovers_by_itself() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let mut cluster = Cluster::init(PROGRAMS, 3);
    for id in cluster.ids() {
        keep_data_on(&disk, &cluster.node_dir(id), id);
        cluster.spawn(id);
    }
    for id in cluster.ids() {
        cluster.ready(id).await;
    }
    let owner = set_up_channel(&cluster).await;
    let send = async |id: u64, text: &str| {
        let body = json!({"to": "#general", "text": text});
        cluster.api_as(&owner, id).send_once("POST /v1/messages", body).await
    };
    // Read every page: free space is checked once a second, and many sends may be accepted before that.
    let read = async |cluster: &Cluster, id: u64| {
        let mut all = Vec::new();
        loop {
            let after = all.len();
            let line = format!("GET /v1/channels/general/messages?after={after}&limit=200");
            let response = cluster.api_as(&owner, id).send_once(&line, Value::Null).await;
            assert_eq!(response.status, 200, "node {id}");
            let page = texts(&response.json());
            if page.is_empty() {
                return all;
            }
            all.extend(page);
        }
    };
    assert_eq!(send(1, "before").await.status, 201);

    // Low on space: followers can still store what the leader accepted before it noticed.
    disk.fill_up_to(RESERVE_BYTES * 3 / 4);
    for id in cluster.ids() {
        eventually("the node refuses writes", async || is_disk_full(&send(id, "lost").await)).await;
        assert_eq!(read(&cluster, id).await[0], "before");
    }
    status_where(&owner, "the full disks are reported", |status| disk_states(status) == ["low"; 3])
        .await;
    let refused_at = read(&cluster, 1).await;
    // Taking access away must not wait for space. Closing a conversation can.
    assert!(owner.make_channel_private("general", None).await.unwrap().private);
    let api = cluster.api_as(&owner, 1);
    assert!(is_disk_full(&api.send_once("PUT /v1/direct/owner/closed", Value::Null).await));
    assert!(is_disk_full(
        &api.send_once("POST /v1/import/profiles", json!({"profiles": []})).await
    ));

    disk.remove_ballast();
    for id in cluster.ids() {
        eventually("the node accepts writes again", async || {
            send(id, &format!("after {id}")).await.status == 201
        })
        .await;
    }
    status_where(&owner, "free space is reported", |status| disk_states(status) == ["enough"; 3])
        .await;
    let all = read(&cluster, 1).await;
    assert!(all.starts_with(&refused_at), "{all:?}");
    assert_eq!(all.len(), refused_at.len() + 3, "rejected messages were not stored: {all:?}");

    disk.fill_up_to(RESERVE_BYTES * 3 / 4);
    eventually("writes are refused", async || is_disk_full(&send(1, "last").await)).await;
    let all = read(&cluster, 1).await;
    disk.fill_up_to(0);
    let leader = cluster.leader(&owner).await;
    cluster.kill(leader);
    for id in cluster.ids().into_iter().filter(|id| *id != leader) {
        cluster.ready(id).await;
        assert_eq!(read(&cluster, id).await, all, "reads continue under a new leader");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_does_not_override_the_checkpoint_check() {
    let disk = SmallDisk::mount(2 * DISK_BYTES);
    let mut cluster = Cluster::init(PROGRAMS, 3);
    cluster.ids().into_iter().for_each(|id| keep_data_on(&disk, &cluster.node_dir(id), id));
    cluster.set_load_fault("omit");
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["admin", "settings", "--name", FATAL_NAME]);
    let uploader = Uploader::new(&cluster, &cluster.ids(), &owner.token().unwrap());
    let large = uploader
        .post("#general", "large", &[&uploader.send(&random_bytes("large", 6 << 20)).await])
        .await;
    send(&owner, "kept").await;

    // A restart replaces the two spare segments of each node, which frees 6 MiB for a moment. That must not reach the
    // reserve, while the three copies of the file must.
    cluster.converged(&owner).await;
    fill_once_idle(&disk, RESERVE_BYTES * 5 / 8).await;
    status_where(&owner, "the disks are full", |status| disk_states(status) == ["low"; 3]).await;
    cli.expect(0, &["delete", large["id"].as_str().unwrap()]);
    let history = full_history(&owner, &general()).await;
    for _restart in 0..2 {
        eventually("the refusal names the way out", async || {
            let refusal = owner.send(&to_general("refused")).await.unwrap_err();
            refusal.to_string().contains("add disk space, or upgrade")
        })
        .await;
        cluster.kill_all(&cluster.ids());
        cluster.spawn_all().await;
        assert_eq!(full_history(&owner, &general()).await, history);
    }

    cluster.set_load_fault("");
    cluster.kill_all(&cluster.ids());
    cluster.spawn_all().await;
    send(&owner, "the fixed release has freed the file's space").await;
    assert!(full_history(&owner, &general()).await.starts_with(&history));
}

#[tokio::test(flavor = "multi_thread")]
async fn deleting_frees_space_although_the_checkpoint_exceeds_the_configured_reserve() {
    const CONFIGURED: u64 = 1 << 20;
    let disk = SmallDisk::mount(2 * DISK_BYTES);
    let mut cluster = Cluster::init(PROGRAMS, 1);
    move_data_to(&disk, &cluster.node_dir(1), 1);
    cluster.configure(&format!("[storage]\nsegment_bytes = {SEGMENT_BYTES}\nreserve_bytes = {CONFIGURED}\ncheckpoint_bytes = {SEGMENT_BYTES}"));
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    // The metadata of uploads is part of the state. This makes a checkpoint of almost 4 MB.
    let metadata = format!("note {}", "A".repeat(4_000));
    for number in 0..10 {
        let member = cluster.client(&[1]);
        member.register(&format!("user{number}"), PASSWORD, None).await.unwrap();
        let uploads = (0..100).map(async |_| {
            let request = cluster
                .api_as(&member, 1)
                .request("POST /v1/files")
                .header("Tus-Resumable", "1.0.0")
                .header("Upload-Length", 1)
                .header("Upload-Metadata", &metadata);
            assert_eq!(request.send().await.unwrap().status(), 201);
        });
        stream::iter(uploads).buffer_unordered(8).count().await;
    }
    let uploader = Uploader::new(&cluster, &[1], &owner.token().unwrap());
    let file = uploader.send(&random_bytes("large", 20 << 20)).await;
    let large = uploader.post("#general", "large", &[&file]).await;
    let fill_until_refused = async |free_bytes, advice: &str| {
        eventually(advice, async || {
            disk.fill_up_to(free_bytes);
            // Compaction may still be freeing space.
            tokio::time::sleep(Duration::from_secs(2)).await;
            let body = json!({"to": "#general", "text": "more"});
            let response = cluster.api_as(&owner, 1).send_once("POST /v1/messages", body).await;
            response.text().contains(advice)
        })
        .await;
    };
    fill_until_refused(2 * CONFIGURED, "too full for deleting to help: free 7 MB on its host")
        .await;
    let cli = Cli::logged_in(&cluster, "owner");
    eventually("doctor names the same amount", async || {
        cli.run(&["doctor"]).1.contains("7 MB on the host of node 1")
    })
    .await;
    disk.remove_ballast();
    fill_until_refused(8 * CONFIGURED, "an owner can delete content").await;
    cli.expect(0, &["delete", large["id"].as_str().unwrap()]);
    eventually("the file's space returns", async || disk.free_bytes() > 20 << 20).await;
    send(&owner, "writes resume").await;
}

/// The disk space state that each node reports.
pub(crate) fn disk_states(status: &ClusterStatus) -> Vec<&str> {
    status.nodes.iter().map(|node| node.room.as_deref().unwrap_or("?")).collect()
}

/// Only the followers' disks are full: writes block and reads continue. Once there is space, acknowledged and
/// blocked writes are all present.
#[tokio::test(flavor = "multi_thread")]
async fn followers_with_full_disks_block_writes_and_lose_none() {
    let disks: Vec<_> = (0..3).map(|_| SmallDisk::mount(DISK_BYTES)).collect();
    let mut cluster = Cluster::init(PROGRAMS, 3);
    for (id, disk) in (1..).zip(&disks) {
        keep_data_on(disk, &cluster.node_dir(id), id);
        cluster.spawn(id);
    }
    for id in cluster.ids() {
        cluster.ready(id).await;
    }
    let owner = set_up_channel(&cluster).await;
    under_load(&mut cluster, &owner, "short", async |cluster, writers| {
        let leader = cluster.leader(&owner).await;
        let followers = (1..).zip(&disks).filter(|(id, _)| *id != leader);
        for (_, disk) in followers.clone() {
            disk.fill_up_to(RESERVE_BYTES / 4);
        }
        eventually("writes wait", async || {
            timeout(Duration::from_secs(2), writers[0].wait_for_acks(1)).await.is_err()
        })
        .await;
        // A follower that lacks committed entries redirects its clients.
        let reader = cluster.client_with(&[leader], owner.token());
        assert!(!full_history(&reader, &general()).await.is_empty(), "reads still work");
        for (_, disk) in followers {
            disk.remove_ballast();
        }
    })
    .await;
}

/// Only one follower's disk is full: it falls behind and fails reads at once.
#[tokio::test(flavor = "multi_thread")]
async fn a_follower_with_a_full_disk_fails_reads_quickly() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let mut cluster = Cluster::init(PROGRAMS, 3);
    keep_data_on(&disk, &cluster.node_dir(1), 1);
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    disk.fill_up_to(RESERVE_BYTES / 4);
    let others = cluster.client_with(&[2, 3], owner.token());
    eventually("the lagging node rejects reads", async || {
        others.send(&outgoing(general(), "onward")).await.unwrap();
        let requested_at = Instant::now();
        let read = cluster.api_as(&owner, 1).request("GET /v1/conversations").send();
        let status = read.await.expect("the node responds before the client times out").status();
        assert!(requested_at.elapsed() < Duration::from_secs(3), "{:?}", requested_at.elapsed());
        status == 503
    })
    .await;
    let reader = cluster.client_with(&[1, 2, 3], owner.token());
    assert!(!full_history(&reader, &general()).await.is_empty(), "another node serves the read");
}

/// One of three disks is too small for an upload, which is rejected. It then fills up during another upload.
#[tokio::test(flavor = "multi_thread")]
async fn an_upload_completes_when_one_disk_fills_up() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let mut cluster = Cluster::init(PROGRAMS, 3);
    keep_data_on(&disk, &cluster.node_dir(3), 3);
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    let token = owner.token().unwrap();
    let uploader = Uploader::new(&cluster, &[1, 2], &token);
    let begin = async |bytes: usize| {
        let request = cluster.api_as(&owner, 1).request("POST /v1/files");
        ApiResponse::of(request.header("Upload-Length", bytes)).await
    };
    eventually("a large file is refused", async || is_disk_full(&begin(25 << 20).await)).await;

    let bytes = random_bytes("halves", 4 << 20);
    let id = uploader.begin(bytes.len()).await;
    uploader.upload_rest(&id, &bytes[..bytes.len() / 2]).await;
    disk.fill_up_to(RESERVE_BYTES / 4);
    status_where(&owner, "the full disk is reported", |status| disk_states(status)[2] != "enough")
        .await;
    uploader.upload_rest(&id, &bytes).await;
    assert!(uploader.get(&id).await == bytes, "the other nodes have the complete file");
    disk.remove_ballast();
    let returned = Uploader::new(&cluster, &[3], &token);
    assert!(returned.get(&id).await == bytes, "the node has it too once there is space");
}

/// Only the leader's disk is too full for writes: another node takes over, and writes continue.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_full_disk_transfers_leadership() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let mut cluster = Cluster::init(PROGRAMS, 3);
    keep_data_on(&disk, &cluster.node_dir(1), 1);
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    while cluster.leader(&owner).await != 1 {
        let leader = cluster.leader(&owner).await;
        assert_eq!(cluster.terminate(leader).await, Some(0));
        cluster.spawn(leader);
        cluster.ready(leader).await;
        cluster.converged(&owner).await;
    }
    disk.fill_up_to(RESERVE_BYTES * 3 / 4);
    let others = cluster.client_with(&[2, 3], owner.token());
    eventually("a node with free space is the leader", async || cluster.leader(&others).await != 1)
        .await;
    let client = cluster.client_with(&[1], owner.token());
    client.send(&outgoing(general(), "through the node with the full disk")).await.unwrap();
}

/// Checkpoints that fail on a full disk are not fatal, and resume once there is space.
#[tokio::test(flavor = "multi_thread")]
async fn a_checkpoint_failure_on_a_full_disk_is_not_fatal() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let mut cluster = Cluster::init(PROGRAMS, 1);
    keep_data_on(&disk, &cluster.node_dir(1), 1);
    let file = cluster.node_dir(1).join("node.toml");
    let text = fs::read_to_string(&file).unwrap();
    // Without a reserve, the log keeps writing into its preallocated segments.
    let storage =
        "[storage]\ncheckpoint_bytes = 131072\nsegment_bytes = 8388608\nreserve_bytes = 0\n";
    fs::write(&file, text.split("[storage]").next().unwrap().to_owned() + storage).unwrap();
    cluster.spawn(1);
    cluster.ready(1).await;
    let owner = set_up_channel(&cluster).await;
    // A spare that cannot be finished is removed, which would make room for the checkpoints.
    eventually("the spare segments are ready", async || {
        let metrics = cluster.api_as(&owner, 1).send_once("GET /metrics", Value::Null).await;
        metrics.text().contains("log_spare_segments 2")
    })
    .await;
    let mut accepted = 0;
    disk.fill_up_to(0);
    let out_of_space = "no disk space for checkpoints";
    eventually("a checkpoint fails for lack of space", async || {
        let message = outgoing(general(), "x".repeat(8_000));
        accepted += usize::from(owner.send(&message).await.is_ok());
        cluster.log(1).contains(out_of_space)
    })
    .await;
    disk.remove_ballast();
    eventually("there is a checkpoint", async || {
        cluster.log(1).rsplit(out_of_space).next().unwrap().contains("checkpoint index=")
    })
    .await;
    assert!(full_history(&owner, &general()).await.len() >= accepted);
}

/// Whether a write failed with `disk_full`. The only other allowed outcome is success.
fn is_disk_full(response: &ApiResponse) -> bool {
    if response.status == 201 {
        return false;
    }
    assert_eq!(response.status, 503);
    assert_eq!(response.headers["retry-after"], "1");
    let error = response.json();
    assert_eq!(error["error"]["code"], "disk_full", "{error}");
    true
}

fn texts(page: &Value) -> Vec<String> {
    let items = page["items"].as_array().unwrap().iter();
    items.map(|message| message["text"].as_str().unwrap().to_owned()).collect()
}

/// Moves a node's data directory to the disk, with small segments and a small reserve.
fn keep_data_on(disk: &SmallDisk, node_dir: &Path, id: u64) {
    move_data_to(disk, node_dir, id);
    let file = node_dir.join("node.toml");
    let text = fs::read_to_string(&file).unwrap();
    let storage =
        format!("[storage]\nsegment_bytes = {SEGMENT_BYTES}\nreserve_bytes = {RESERVE_BYTES}");
    fs::write(&file, format!("{text}\n{storage}\n")).unwrap();
}

/// Leaves exactly this much space. After a large write, the nodes go on creating spare segments for a while.
async fn fill_once_idle(disk: &SmallDisk, free_bytes: u64) {
    eventually("the free space stays the same", async || {
        disk.remove_ballast();
        disk.fill_up_to(free_bytes);
        tokio::time::sleep(Duration::from_secs(2)).await;
        disk.free_bytes().abs_diff(free_bytes) < SEGMENT_BYTES
    })
    .await;
}

/// Moves a node's data directory to the disk.
pub(crate) fn move_data_to(disk: &SmallDisk, node_dir: &Path, id: u64) {
    let data = disk.path().join(format!("data-{id}"));
    fs::create_dir(&data).unwrap();
    for entry in fs::read_dir(node_dir.join("data")).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), data.join(entry.file_name())).unwrap();
    }
    let file = node_dir.join("node.toml");
    let text = fs::read_to_string(&file).unwrap();
    let old = "data_dir = \"data\"";
    assert!(text.contains(old) && !text.contains("[storage]"), "{text}");
    fs::write(&file, text.replace(old, &format!("data_dir = \"{}\"", data.display()))).unwrap();
}
