//! Attachments under node failures, disk loss and corruption; in backups; and after deletion.

use std::{
    fs,
    path::PathBuf,
    process::{Output, Stdio},
    time::{Duration, Instant},
};

use chat::limits::CHUNK_BYTES_MAX;
use holdfast_client::Client;
use reqwest::{Method, StatusCode};
use serde_json::Value;
use tests::{
    backups::signed_in,
    cluster::{Cluster, eventually},
    operator_cli::chatctl_of,
    uploader::{Uploader, random_bytes},
    workload::{await_progress, cluster_with_channel, set_up_channel, under_load},
};

use crate::PROGRAMS;

const LARGE_BYTES: usize = 25 << 20;
/// Small segments, and a checkpoint after every few chunks.
const SETTINGS: &str =
    "[storage]\nsegment_bytes = 1048576\ncheckpoint_bytes = 131072\nscrub_bytes_per_s = 8388608";
/// Enough bytes for several checkpoints.
const MANY_BYTES: usize = 3 << 20;

async fn start(count: usize) -> (Cluster, Client, Uploader) {
    let cluster = Cluster::start_with(PROGRAMS, count, SETTINGS).await;
    let owner = set_up_channel(&cluster).await;
    let uploader = uploader(&cluster, &cluster.ids(), &owner);
    (cluster, owner, uploader)
}

fn uploader(cluster: &Cluster, ids: &[u64], who: &Client) -> Uploader {
    Uploader::new(cluster, ids, &who.token().unwrap())
}

/// Checks that every node returns the same bytes.
async fn check_same_file(cluster: &Cluster, owner: &Client, id: &str, bytes: &[u8]) {
    for node in cluster.ids() {
        let found = uploader(cluster, &[node], owner).get(id).await;
        assert!(found == bytes, "node {node} returned a different file, of {} bytes", found.len());
    }
}

/// The leader dies halfway through the upload and stays down until it is complete.
#[tokio::test(flavor = "multi_thread")]
async fn an_upload_survives_the_leaders_death_and_works_with_one_node_down() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    owner.create_channel("files", false, None).await.unwrap();
    let bytes = random_bytes("large", LARGE_BYTES);
    let mut id = String::new();
    under_load(&mut cluster, &owner, "files", async |cluster, writers| {
        let leader = cluster.leader(&owner).await;
        let mut ids = cluster.ids();
        // Order the nodes so that the uploader tries the leader last.
        ids.rotate_left(usize::try_from(leader).unwrap());
        let sender = uploader(cluster, &ids, &owner);
        let sent = bytes.clone();
        let sending = tokio::spawn(async move {
            let id = sender.send(&sent).await;
            sender.post("#files", "", &[&id]).await;
            id
        });
        // The log grows as the upload proceeds.
        let before = owner.cluster().await.unwrap().nodes[0].commit;
        let half = (LARGE_BYTES / CHUNK_BYTES_MAX / 2) as u64;
        eventually("half of the file is uploaded", async || {
            let status = owner.cluster().await;
            status.is_ok_and(|status| {
                status.nodes.iter().any(|it| it.commit > before.map(|index| index + half))
            })
        })
        .await;
        assert!(!sending.is_finished());
        cluster.kill(leader);
        await_progress(writers).await;
        id = sending.await.unwrap();
        let (alive, late) =
            (uploader(cluster, &ids[..2], &owner), random_bytes("late", MANY_BYTES));
        assert!(alive.get(&alive.send(&late).await).await == late, "a new upload is complete");
        cluster.spawn(leader);
        cluster.ready(leader).await;
    })
    .await;
    check_same_file(&cluster, &owner, &id, &bytes).await;
}

/// The node that `chatctl` talks to dies in the middle of the first of two files.
#[tokio::test(flavor = "multi_thread")]
async fn chatctl_sends_files_through_a_kill_and_gets_them_back() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let home = tempfile::tempdir().unwrap();
    let sent = [
        ("large.bin", random_bytes("large", LARGE_BYTES / 2)),
        ("small.txt", random_bytes("small", 9)),
    ];
    for (name, bytes) in &sent {
        fs::write(home.path().join(name), bytes).unwrap();
    }
    let chatctl = |cluster: &Cluster, line: &str| {
        let mut command = chatctl_of(home.path(), cluster, &[1, 2, 3]);
        command.current_dir(home.path()).args(line.split(' ')).stdout(Stdio::piped());
        command
    };
    let json_output = |output: Output| {
        assert_eq!(output.status.code(), Some(0), "{output:?}");
        serde_json::from_slice::<Value>(&output.stdout).unwrap()
    };
    json_output(chatctl(&cluster, "-o json login owner").output().unwrap());
    let commit = async || owner.cluster().await.unwrap().nodes[0].commit.unwrap_or(0);
    let before = commit().await;
    let send = "-o json send #general both --file large.bin --file small.txt";
    let mut sending = chatctl(&cluster, send).spawn().unwrap();
    eventually("some chunks are uploaded", async || commit().await > before + 8).await;
    assert!(sending.try_wait().unwrap().is_none(), "the upload is in progress");
    cluster.kill(1);
    let message = json_output(sending.wait_with_output().unwrap());
    assert_eq!(message["files"].as_array().unwrap().len(), sent.len());
    for (at, (name, bytes)) in sent.iter().enumerate() {
        assert_eq!(message["files"][at]["name"], *name);
        let get = format!("-o json file get {}", message["files"][at]["id"].as_str().unwrap());
        let refused = chatctl(&cluster, &get).output().unwrap();
        assert_eq!(refused.status.code(), Some(2), "nothing is replaced: {refused:?}");
        fs::remove_file(home.path().join(name)).unwrap();
        json_output(chatctl(&cluster, &get).output().unwrap());
        assert!(fs::read(home.path().join(name)).unwrap() == *bytes, "{name} is intact");
    }
    let limits =
        json_output(chatctl(&cluster, "-o json admin files --each 50MiB").output().unwrap());
    assert_eq!((&limits["files"], &limits["file_bytes"]), (&2.into(), &(50 << 20).into()));
}

/// Archived attachments are compacted, reach an empty node by state transfer, and survive a full restart.
#[tokio::test(flavor = "multi_thread")]
async fn attachments_reach_a_replaced_node_by_state_transfer() {
    let (mut cluster, owner, uploader) = start(3).await;
    let bytes = random_bytes("kept", MANY_BYTES);
    let id = uploader.send(&bytes).await;
    uploader.post("#general", "kept", &[&id]).await;
    let dropped = uploader.send(&random_bytes("dropped", MANY_BYTES)).await;
    let path = format!("/v1/files/{dropped}");
    uploader
        .request_with_retry(Method::DELETE, &path, StatusCode::NO_CONTENT, |request| request)
        .await;
    uploader.send(&random_bytes("more", MANY_BYTES)).await;
    cluster.kill(3);
    cluster.wipe(3);
    owner.replace_node(3, None).await.unwrap();
    cluster.spawn(3);
    cluster.ready(3).await;
    assert!(cluster.log(3).contains("state transfer complete"));
    cluster.converged(&owner).await;
    check_same_file(&cluster, &owner, &id, &bytes).await;
    cluster.kill_all(&[1, 2, 3]);
    cluster.spawn_all().await;
    check_same_file(&cluster, &owner, &id, &bytes).await;
}

fn files(cluster: &Cluster, id: u64) -> Vec<PathBuf> {
    let data = fs::read_dir(cluster.node_dir(id).join("data")).unwrap();
    data.map(|entry| entry.unwrap().path()).filter(|path| path.is_file()).collect()
}

/// The path and offset at which a node stores these bytes.
fn find(cluster: &Cluster, id: u64, needle: &[u8]) -> Option<(PathBuf, usize)> {
    files(cluster, id).into_iter().find_map(|path| {
        // A file may be deleted after it was listed.
        let bytes = fs::read(&path).unwrap_or_default();
        let at = memchr::memmem::find(&bytes, needle)?;
        Some((path, at))
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrupt_chunk_is_repaired_from_peers() {
    let (mut cluster, owner, uploader) = start(3).await;
    let bytes = random_bytes("corrupt", MANY_BYTES);
    let id = uploader.send(&bytes).await;
    uploader.post("#general", "", &[&id]).await;
    assert_eq!(cluster.terminate(2).await, Some(0));
    let part = &bytes[CHUNK_BYTES_MAX * 5 + 100..][..64];
    let (path, at) = find(&cluster, 2, part).unwrap();
    let mut corrupted = fs::read(&path).unwrap();
    corrupted[at] ^= 4;
    fs::write(&path, corrupted).unwrap();
    cluster.spawn(2);
    cluster.ready(2).await;
    check_same_file(&cluster, &owner, &id, &bytes).await;
    assert_eq!(cluster.terminate(2).await, Some(0));
    assert!(find(&cluster, 2, part).is_some());
}

/// Guarantee S7 for attachments: the bytes of deleted and abandoned files are erased from every disk by the
/// deadline.
#[tokio::test(flavor = "multi_thread")]
async fn no_byte_of_a_deleted_file_is_left_after_the_deadline() {
    const ERASE_WITHIN: Duration = Duration::from_secs(16);
    let (cluster, owner, uploader) = start(3).await;
    let prefixes = ["DELETED-FILE", "GIVEN-UP-FILE", "KEPT-FILE"];
    let mut ids = Vec::new();
    for prefix in prefixes {
        ids.push(uploader.send(&random_bytes(prefix, 2 * CHUNK_BYTES_MAX)).await);
    }
    let deleted = uploader.post("#general", "a", &[&ids[0]]).await;
    uploader.post("#general", "b", &[&ids[2]]).await;
    owner
        .change_team_settings(serde_json::json!({"erase_within": ERASE_WITHIN.as_secs()}))
        .await
        .unwrap();
    let gone = deleted["id"].as_str().unwrap().parse().unwrap();
    let deleted_at = Instant::now();
    owner.delete(gone).await.unwrap();
    let path = format!("/v1/files/{}", ids[1]);
    uploader
        .request_with_retry(Method::DELETE, &path, StatusCode::NO_CONTENT, |request| request)
        .await;
    eventually("the deleted files leave all disks", async || {
        let is_late = deleted_at.elapsed() > ERASE_WITHIN;
        let is_on_disk = |prefix: &str| {
            cluster.ids().into_iter().any(|node| find(&cluster, node, prefix.as_bytes()).is_some())
        };
        let are_gone = !is_on_disk(prefixes[0]) && !is_on_disk(prefixes[1]);
        assert!(are_gone || !is_late, "the files are still on disk after the deadline");
        are_gone
    })
    .await;
    check_same_file(&cluster, &owner, &ids[2], &random_bytes(prefixes[2], 2 * CHUNK_BYTES_MAX))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_includes_attachments_or_marks_them_as_missing() {
    let (old, _, uploader) = start(1).await;
    let bytes = random_bytes("saved", MANY_BYTES);
    let id = uploader.send(&bytes).await;
    let message = uploader.post("#general", "look", &[&id]).await;
    let home = tempfile::tempdir().unwrap();
    for (name, more) in [("whole", None), ("small", Some("--without-files"))] {
        let file = home.path().join(name);
        let chatctl = |arguments: &[&str]| {
            let output = chatctl_of(home.path(), &old, &[1]).args(arguments).output().unwrap();
            assert_eq!(output.status.code(), Some(0), "{output:?}");
        };
        chatctl(&["login", "owner"]);
        let arguments = ["backup", file.to_str().unwrap()];
        chatctl(&arguments.into_iter().chain(more).collect::<Vec<_>>());
        let large = fs::metadata(&file).unwrap().len() > MANY_BYTES as u64;
        assert_eq!(large, more.is_none());

        let mut new = Cluster::restore(PROGRAMS, 2, &file);
        new.spawn_all().await;
        let again = signed_in(&new, "owner").await;
        let reader = self::uploader(&new, &new.ids(), &again);
        let path = format!("/v1/messages/{}", message["id"].as_str().unwrap());
        let read =
            reader.request_with_retry(Method::GET, &path, StatusCode::OK, |request| request).await;
        let read: Value = read.json().await.unwrap();
        assert_eq!(read["text"], "look");
        if more.is_none() {
            assert_eq!(read["files"], message["files"]);
            check_same_file(&new, &again, &id, &bytes).await;
        } else {
            assert_eq!((read.get("files"), &read["files_gone"]), (None, &Value::from(1)));
        }
    }
}
