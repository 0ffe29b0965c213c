//! Purged logs: checkpoints, history files and state transfer.

use std::{
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};

use tests::{
    cluster::{Cluster, eventually},
    corruption::verify,
    operator_cli::{Cli, status_where},
    purging::{SETTINGS, check_same_history, files, long, send_until_purged, start},
    relay::Conditions,
    wan::Wan,
    workload::outgoing,
};
use tokio::sync::mpsc;

use crate::PROGRAMS;

/// The erasure deadline for deleted messages.
const ERASE_WITHIN: Duration = Duration::from_secs(16);
/// Enough small messages to fill a segment of the search index.
const LINES: usize = 600;

#[tokio::test(flavor = "multi_thread")]
async fn the_status_shows_the_progress_of_a_state_transfer() {
    let cluster = Cluster::init(PROGRAMS, 3);
    cluster.configure(SETTINGS);
    let mut wan = Wan::of(cluster, Conditions::new(0, 0)).await;
    let [leader, node, other] = wan.wait_until_all_vote().await[..] else { unreachable!() };
    let cli = Cli::logged_in(&wan.cluster, "owner");
    wan.cluster.kill(node);
    wan.owner.create_channel("long", false, None).await.unwrap();
    send_until_purged(&wan.cluster, &wan.owner, "missed").await;
    // At this rate the transfer takes many seconds.
    wan.relay.set_between(node, &[leader, other], Conditions::new(0, 0).limited(400_000, 100));
    wan.cluster.spawn(node);
    status_where(&wan.client(leader), "the node has copied something", |status| {
        status.nodes.iter().any(|it| it.copied_bytes > Some(0))
    })
    .await;
    let status = cli.expect(0, &["cluster", "status"]);
    assert!(status.contains(&format!("node {node} is copying the data")), "{status}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replaced_topic_leaves_the_disk_although_nothing_is_deleted() {
    let (cluster, owner) = start(PROGRAMS, 1).await;
    Cli::logged_in(&cluster, "owner").expect(0, &["admin", "settings", "--erase-within", "5s"]);
    for topic in ["the replaced topic", "the current topic"] {
        owner.change_channel("general", serde_json::json!({"topic": topic})).await.unwrap();
    }
    let is_stored = |text: &str| file_containing(&cluster, 1, text.as_bytes()).is_some();
    eventually("only the current topic is stored", async || {
        !is_stored("the replaced topic") && is_stored("the current topic")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_start_from_their_checkpoints_and_a_lost_disk_comes_back() {
    let (mut cluster, owner) = start(PROGRAMS, 3).await;
    send_until_purged(&cluster, &owner, "one").await;
    assert!(!files(&cluster, 1, "history-").is_empty());
    cluster.kill_all(&[1, 2, 3]);
    for id in cluster.ids() {
        cluster.spawn(id);
    }
    send_until_purged(&cluster, &owner, "two").await;
    cluster.kill(3);
    cluster.wipe(3);
    owner.replace_node(3, None).await.unwrap();
    cluster.spawn(3);
    cluster.ready(3).await;
    check_same_history(&cluster, &owner).await;
}

/// Finds a file of the node that contains these bytes. The search index has its own directory and stores lowercase
/// text.
fn file_containing(cluster: &Cluster, id: u64, needle: &[u8]) -> Option<PathBuf> {
    let index = fs::read_dir(cluster.node_dir(id).join("data/search")).unwrap();
    let index = index.filter_map(|entry| Some(entry.ok()?.path()));
    files(cluster, id, "").into_iter().chain(index).find(|path| {
        // A file may be deleted after it was listed.
        let bytes = fs::read(path).unwrap_or_default();
        memchr::memmem::find(&bytes, needle).is_some()
    })
}

/// Guarantee S7: a deleted message is erased by the deadline, even on an idle cluster and on a node that was down
/// during the deletion.
#[tokio::test(flavor = "multi_thread")]
async fn no_byte_of_a_deleted_text_is_left_after_the_deadline() {
    let (mut cluster, owner) = start(PROGRAMS, 3).await;
    send_until_purged(&cluster, &owner, "before").await;
    let send = async |text: &str| owner.send(&outgoing(long(), text)).await.unwrap().id;
    let (deleted, edited, kept) =
        (send("DELETEDTEXT").await, send("EDITEDTEXT").await, send("KEPTTEXT").await);
    // Enough later messages that these reach the search index.
    let (lines, rest) = mpsc::channel(LINES);
    for number in 0..LINES {
        lines.send(format!("line {number}")).await.unwrap();
    }
    drop(lines);
    assert_eq!(owner.stream_send(&long(), rest, |_| {}).await.acknowledged, LINES as u64);
    send_until_purged(&cluster, &owner, "after").await;
    for id in cluster.ids() {
        eventually("the search index contains the message", async || {
            file_containing(&cluster, id, b"deletedtext").is_some()
        })
        .await;
    }
    owner
        .change_team_settings(serde_json::json!({"erase_within": ERASE_WITHIN.as_secs()}))
        .await
        .unwrap();
    let leader = cluster.leader(&owner).await;
    let down_node = leader % 3 + 1;
    cluster.kill(down_node);
    owner.delete(deleted).await.unwrap();
    owner.edit(edited, "another text").await.unwrap();
    cluster.spawn(down_node);
    let started = Instant::now();
    for id in cluster.ids() {
        for text in ["DELETEDTEXT", "EDITEDTEXT", "deletedtext", "editedtext"] {
            eventually("the text is gone", async || {
                file_containing(&cluster, id, text.as_bytes()).is_none()
            })
            .await;
        }
        assert!(file_containing(&cluster, id, b"KEPTTEXT").is_some(), "node {id}");
    }
    assert!(started.elapsed() < ERASE_WITHIN, "{:?}", started.elapsed());
    assert_eq!(owner.message(kept).await.unwrap().text.as_deref(), Some("KEPTTEXT"));
    check_same_history(&cluster, &owner).await;
}

/// Flips a bit in each kind of archive file, and checks that the running node repairs it.
#[tokio::test(flavor = "multi_thread")]
async fn archive_corruption_is_repaired() {
    let (mut cluster, owner) = start(PROGRAMS, 3).await;
    send_until_purged(&cluster, &owner, "rot").await;
    cluster.converged(&owner).await;
    assert_eq!(cluster.terminate(2).await, Some(0));
    // Skip a checkpoint's first page, which is redundant.
    let corrupted = [("checkpoint-", 5_000), ("history-", 100_000)].map(|(prefix, at)| {
        let path = files(&cluster, 2, prefix).swap_remove(0);
        let mut bytes = fs::read(&path).unwrap();
        bytes[at] ^= 4;
        fs::write(&path, &bytes).unwrap();
        (path, at, bytes[at])
    });
    assert_eq!(verify(&cluster, 2)["archive"]["faults"].as_array().unwrap().len(), 2);
    cluster.spawn(2);
    cluster.ready(2).await;
    for (path, at, byte) in corrupted {
        // The file is repaired in place or replaced.
        eventually("the file is repaired", async || {
            fs::read(&path).map_or(true, |bytes| bytes[at] != byte)
        })
        .await;
    }
    check_same_history(&cluster, &owner).await;
    assert_eq!(cluster.terminate(2).await, Some(0));
    assert_eq!(verify(&cluster, 2)["verdict"], "whole");
}

/// The node still has its log, but must fetch the state that precedes the log from its peers.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_a_readable_checkpoint_fetches_one_before_it_starts() {
    let (mut cluster, owner) = start(PROGRAMS, 3).await;
    send_until_purged(&cluster, &owner, "state").await;
    cluster.converged(&owner).await;
    for (id, prefix) in [(2, "checkpoint-"), (3, "ARCHIVE")] {
        assert_eq!(cluster.terminate(id).await, Some(0));
        for path in files(&cluster, id, prefix) {
            let len = usize::try_from(fs::metadata(&path).unwrap().len()).unwrap();
            fs::write(path, vec![0x5a; len]).unwrap();
        }
        cluster.spawn(id);
        cluster.ready(id).await;
        assert!(cluster.log(id).contains("the local history is lost"), "{}", cluster.log(id));
        check_same_history(&cluster, &owner).await;
    }
    send_until_purged(&cluster, &owner, "again").await;
    check_same_history(&cluster, &owner).await;
}
