//! Two of three nodes are permanently lost, and a new cluster is recovered from the third.

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    process::{Command, Stdio},
};

use holdfast_client::{Client, Message};
use serde_json::Value;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    delivery::{BackgroundSender, SentMessages, check_delivery_guarantees, full_history},
    operator_cli::status_where,
    workload::{await_progress, general, outgoing, set_up_channel},
};

use crate::PROGRAMS;

/// Small enough that the test produces checkpoints, log purges and history files.
const SMALL: &str = "[storage]\ncheckpoint_bytes = 65536\nsegment_bytes = 1048576\n";

/// Runs `node recover` for node 1 without a terminal, and returns its exit code and output.
pub(crate) fn recover(cluster: &Cluster, arguments: &[&str]) -> (Option<i32>, String) {
    let output = Command::new(PROGRAMS.node)
        .args(["recover", "--config"])
        .arg(cluster.node_dir(1).join("node.toml"))
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let printed = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8(printed).unwrap())
}

/// Every file of a data directory, except the search index, which is derived from them.
fn files(dir: &Path) -> BTreeMap<String, Vec<u8>> {
    let files = fs::read_dir(dir).unwrap().map(|file| file.unwrap());
    let files = files.filter(|file| file.file_type().unwrap().is_file());
    files
        .map(|file| (file.file_name().into_string().unwrap(), fs::read(file.path()).unwrap()))
        .collect()
}

pub(crate) async fn signed_in(cluster: &Cluster, name: &str) -> Client {
    let client = cluster.client(&[1]);
    client.login(name, PASSWORD).await.unwrap();
    client
}

/// Fills three nodes with a conversation. Returns it with the writers' acknowledgements.
async fn fill_with_messages(cluster: &Cluster) -> (Vec<Message>, Vec<SentMessages>) {
    let owner = set_up_channel(cluster).await;
    cluster.client(&[2]).register("bob", PASSWORD, None).await.unwrap();
    let writers: Vec<BackgroundSender> = ["a", "b"]
        .into_iter()
        .map(|name| {
            let client = cluster.client_with(&cluster.ids(), owner.token());
            BackgroundSender::start(client, general(), &format!("{name} {}", "x".repeat(4000)))
        })
        .collect();
    await_progress(&writers).await;
    await_progress(&writers).await;
    let mut sent_messages = Vec::new();
    for writer in writers {
        sent_messages.push(writer.stop().await);
    }
    cluster.converged(&owner).await;
    (full_history(&owner, &general()).await, sent_messages)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_disk_of_one_of_three_becomes_a_cluster_that_grows_again() {
    let mut old = Cluster::start_with(PROGRAMS, 3, SMALL).await;
    let (before, sent_messages) = fill_with_messages(&old).await;
    let (code, printed) = recover(&old, &["--force", "--yes"]);
    assert_eq!(code, Some(2), "{printed}");
    assert!(printed.contains("in use by another process"), "{printed}");
    old.kill_all(&[1, 2, 3]);

    let data = old.node_dir(1).join("data");
    let untouched = files(&data);
    let (code, printed) = recover(&old, &[]);
    assert_eq!(code, Some(2), "{printed}");
    assert!(printed.contains("add --force; nothing was changed"), "{printed}");
    assert!(printed.contains("start any 2 of nodes 1, 2 and 3"), "{printed}");
    let (code, printed) = recover(&old, &["--force"]);
    assert_eq!(code, Some(2), "{printed}");
    assert!(printed.contains("there is no terminal for the confirmation prompt"), "{printed}");
    assert!(!old.node_dir(1).join("recovered").exists());

    let (mut new, _) = old.recover();
    assert!(files(&data) == untouched, "the old data directory is unchanged");
    new.spawn_all().await;
    let owner = signed_in(&new, "owner").await;
    let history = full_history(&owner, &general()).await;
    assert_eq!(history, before, "ids, sequence numbers, times and bodies are unchanged");
    check_delivery_guarantees(&history, &sent_messages);
    assert_eq!(signed_in(&new, "bob").await.me().await.unwrap().name, "bob");

    for _ in 0..2 {
        let (id, peer) = new.create_node();
        new.spawn(id);
        let url = new.url(id).to_owned();
        owner.add_node(id, &peer, &url).await.unwrap();
        new.ready(id).await;
    }
    status_where(&owner, "three nodes vote", |status| status.mode == "majority").await;
    let writer =
        BackgroundSender::start(new.client_with(&[3, 2, 1], owner.token()), general(), "new");
    writer.wait_for_acks(10).await;
    new.converged(&owner).await;
    assert_old_node_is_rejected(&mut old, &mut new, &owner).await;
    writer.wait_for_acks(10).await;
}

/// An old node that was thought lost returns and dials node 1's address.
async fn assert_old_node_is_rejected(old: &mut Cluster, new: &mut Cluster, owner: &Client) {
    let before = owner.cluster().await.unwrap();
    old.spawn(2);
    eventually("the old node 2 rejects the new node 1", async || {
        let printed = old.log(2);
        printed.contains("peer=1") && printed.contains("invalid peer certificate")
    })
    .await;
    let status = owner.cluster().await.unwrap();
    assert_eq!(
        (status.leader, status.term),
        (before.leader, before.term),
        "the new cluster is undisturbed"
    );
    let nodes: Vec<u64> = status.nodes.iter().map(|node| node.id).collect();
    assert_eq!(nodes, [1, 2, 3]);
    let ready = old.http().get(format!("{}/readyz", old.url(2))).send().await.unwrap();
    assert!(!ready.status().is_success(), "the old node is not ready");

    // Its data is also rejected in a node directory of the new cluster.
    old.kill(2);
    new.kill(2);
    let node_dir = new.node_dir(2);
    fs::rename(node_dir.join("data"), node_dir.join("own")).unwrap();
    fs::create_dir(node_dir.join("data")).unwrap();
    for (name, bytes) in files(&old.node_dir(2).join("data")) {
        fs::write(node_dir.join("data").join(name), bytes).unwrap();
    }
    new.spawn(2);
    assert_eq!(new.wait_for_exit(2).await, Some(2));
    assert!(new.log(2).contains("it is a certificate of cluster "), "{}", new.log(2));
}

/// Whether the running node 1 has a checkpoint.
fn has_checkpoint(cluster: &Cluster) -> bool {
    let data = cluster.node_dir(1).join("data");
    let output =
        Command::new(PROGRAMS.node).args(["wal", "inspect", "--json"]).arg(data).output().unwrap();
    let found: Value = serde_json::from_slice(&output.stdout).unwrap();
    !found["archive"]["checkpoints"].as_array().unwrap().is_empty()
}

/// Flips a bit in every occurrence of `text` in a data directory.
fn corrupt(data: &Path, text: &[u8]) {
    let mut occurrences = 0;
    for (name, mut bytes) in files(data) {
        let found: Vec<usize> =
            (0..bytes.len()).filter(|&at| bytes[at..].starts_with(text)).collect();
        found.iter().for_each(|at| bytes[*at] ^= 4);
        if !found.is_empty() {
            fs::write(data.join(name), bytes).unwrap();
            occurrences += found.len();
        }
    }
    assert!(occurrences > 0, "the text is in a file");
}

/// Data lost on the last disk cannot be repaired, but everything else is recovered.
#[tokio::test(flavor = "multi_thread")]
async fn recovery_from_a_corrupt_disk_keeps_everything_readable() {
    const TEXTS: usize = 100;
    let mut old = Cluster::start_with(PROGRAMS, 1, SMALL).await;
    let owner = set_up_channel(&old).await;
    let text = |number: usize| format!("text {number} {}", "x".repeat(1000));
    for number in 0..TEXTS {
        owner.send(&outgoing(general(), text(number))).await.unwrap();
        // The messages up to here are enough for one checkpoint, and the rest too few for another.
        if number == 80 {
            eventually("there is a checkpoint", async || has_checkpoint(&old)).await;
        }
    }
    assert_eq!(old.terminate(1).await, Some(0));
    let data = old.node_dir(1).join("data");
    // Corrupt one message from before the checkpoint and one from after it.
    corrupt(&data, b"text 10 ");
    corrupt(&data, b"text 95 ");

    let (mut new, printed) = old.recover();
    assert!(printed.contains("cannot read 1 message (entries "), "{printed}");
    assert!(printed.contains("cannot read the changes in entries "), "{printed}");
    new.spawn_all().await;
    let history = full_history(&signed_in(&new, "owner").await, &general()).await;
    let texts: Vec<&str> = history.iter().map(|one| one.text.as_deref().unwrap()).collect();
    let mut expected: Vec<String> = (0..TEXTS).map(text).collect();
    expected.remove(95);
    assert!(texts[10].starts_with("[This text is lost: "), "{}", texts[10]);
    texts[10].clone_into(&mut expected[10]);
    assert_eq!(texts, expected);
}
