//! Copies of data directories: a clone started alongside the original, and restores from older snapshots.

use std::{
    fs,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use tests::{
    cluster::{Cluster, eventually, free_ports},
    delivery::full_history,
    operator_cli::{status_where, summary},
    workload::{cluster_with_channel, general, outgoing},
};

use crate::{PROGRAMS, membership::OwnerCli};

/// Longer than a node needs to persist its peers' watermarks.
pub(crate) const WATERMARKS_PERSISTED: Duration = Duration::from_millis(800);

pub(crate) fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-r").args([from, to]).status().unwrap();
    assert!(copied.success());
}

/// Restores a stopped node's data directory from a snapshot.
pub(crate) fn restore_snapshot(cluster: &Cluster, id: u64, snapshot: &Path) {
    let data = cluster.node_dir(id).join("data");
    fs::remove_dir_all(&data).unwrap();
    copy(snapshot, &data);
}

async fn send_numbered(owner: &holdfast_client::Client, from: usize, to: usize) {
    for number in from..to {
        owner.send(&outgoing(general(), number.to_string())).await.unwrap();
    }
}

async fn assert_all_present(cluster: &Cluster, owner: &holdfast_client::Client, count: usize) {
    cluster.converged(owner).await;
    for id in cluster.ids() {
        let reader = cluster.client_with(&[id], owner.token());
        let texts = full_history(&reader, &general()).await;
        let texts: Vec<_> = texts.iter().map(|message| message.text.clone()).collect();
        let all: Vec<_> = (0..count).map(|number| Some(number.to_string())).collect();
        assert_eq!(texts, all, "node {id}");
    }
}

/// The clone and the original would both acknowledge writes as the same node, so a write that seems replicated
/// could be lost with one disk.
#[tokio::test(flavor = "multi_thread")]
async fn a_clone_of_a_running_node_is_rejected() {
    let (cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    send_numbered(&owner, 0, 5).await;
    let twin = cluster.dir().join("twin");
    copy(&cluster.node_dir(2), &twin);
    let file = twin.join("node.toml");
    let text = fs::read_to_string(&file).unwrap();
    let (others, listen) = text.split_once("[listen]").unwrap();
    let port = cluster.url(2).rsplit(':').next().unwrap().parse::<u16>().unwrap();
    let fresh = free_ports(1)[0];
    let listen = listen
        .replace(&format!(":{port}"), &format!(":{}", fresh + 1))
        .replace(&format!(":{}", port - 1), &format!(":{fresh}"));
    fs::write(&file, format!("{others}[listen]{listen}")).unwrap();
    let ended = Command::new(PROGRAMS.node)
        .arg("--config")
        .arg(&file)
        .stdin(Stdio::null())
        .output()
        .unwrap();
    assert_eq!(ended.status.code(), Some(1));
    let log = String::from_utf8(ended.stderr).unwrap();
    assert!(log.contains("another process that runs as node 2 with the same disk"), "{log}");
    let refused = "another process runs as node 2 with the same disk";
    assert!([1, 3].into_iter().any(|id| cluster.log(id).contains(refused)), "both sides log it");
    send_numbered(&owner, 5, 10).await;
    assert_all_present(&cluster, &owner, 10).await;
}

/// Nodes whose restored disks lack acknowledged entries are repaired by the node that still has them, even if the
/// restored nodes are a majority.
#[tokio::test(flavor = "multi_thread")]
async fn restoring_older_snapshots_loses_nothing() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    send_numbered(&owner, 0, 5).await;
    let old = tempfile::tempdir().unwrap();
    let snapshot = |id: u64| old.path().join(id.to_string());
    cluster.kill_all(&[1, 2, 3]);
    for id in [1, 2] {
        copy(&cluster.node_dir(id).join("data"), &snapshot(id));
    }
    cluster.spawn_all().await;
    send_numbered(&owner, 5, 25).await;
    tokio::time::sleep(WATERMARKS_PERSISTED).await;

    cluster.kill(2);
    restore_snapshot(&cluster, 2, &snapshot(2));
    cluster.spawn(2);
    cluster.ready(2).await;
    assert_all_present(&cluster, &owner, 25).await;
    let rollback_notice = "the disk of node 2 was restored from an older copy";
    eventually("the rollback is logged", async || cluster.log(2).contains(rollback_notice)).await;
    status_where(&owner, "node 2 is a voter again", |status| status.survives.len() == 3).await;
    cluster.converged(&owner).await;

    cluster.kill_all(&[1, 2, 3]);
    restore_snapshot(&cluster, 1, &snapshot(1));
    restore_snapshot(&cluster, 2, &snapshot(2));
    // Otherwise the restored majority, which has seen nothing newer, may elect a leader and fork.
    let outages = |cluster: &Cluster| cluster.log(3).matches("chat is down").count();
    let before = outages(&cluster);
    cluster.spawn(3);
    eventually("node 3 waits for the others", async || outages(&cluster) > before).await;
    cluster.spawn(1);
    cluster.spawn(2);
    for id in [1, 2, 3] {
        cluster.ready(id).await;
    }
    send_numbered(&owner, 25, 30).await;
    assert_all_present(&cluster, &owner, 30).await;
}

/// Longer than a sole voter waits for peers at startup.
const SLOW_START: Duration = Duration::from_millis(1_500);

/// The restored snapshot lists the node as the sole voter, but the other nodes have a newer configuration.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_restored_from_a_single_node_snapshot_does_not_lead() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    send_numbered(&owner, 0, 5).await;
    let old = tempfile::tempdir().unwrap();
    cluster.kill(1);
    copy(&cluster.node_dir(1).join("data"), &old.path().join("alone"));
    cluster.spawn(1);
    cluster.ready(1).await;
    let new_nodes = [cluster.create_node(), cluster.create_node()];
    let cli = OwnerCli::login(&cluster);
    for (id, peer) in &new_nodes {
        cluster.spawn(*id);
        let client = cluster.url(*id).to_owned();
        let id = id.to_string();
        cli.stdout(
            &cluster,
            &["cluster", "add", &id, "--peer", peer, "--client", &client, "--wait"],
        );
    }
    let owner = cluster.client_with(&[1, 2, 3], owner.token());
    send_numbered(&owner, 5, 10).await;
    tokio::time::sleep(WATERMARKS_PERSISTED).await;

    cluster.kill(1);
    restore_snapshot(&cluster, 1, &old.path().join("alone"));
    // Hold the liveness lock so that startup takes longer than the wait for peers, as it can with a large state.
    // The node must not count startup time towards that wait.
    let alive = fs::File::create(cluster.node_dir(1).join("data/ALIVE")).unwrap();
    alive.lock().unwrap();
    let before = cluster.log(1).len();
    cluster.spawn(1);
    tokio::time::sleep(SLOW_START).await;
    drop(alive);
    assert_eq!(cluster.wait_for_exit(1).await, Some(4));
    let log = cluster.log(1);
    assert!(log.contains("an older copy, made while this node was the sole voter"), "{log}");
    assert!(!log.split_at(before).1.contains("role=Leader"), "{log}");
    let rollback_notice = "restored from an older copy";
    assert!(
        [2, 3].into_iter().any(|id| cluster.log(id).contains(rollback_notice)),
        "both sides log it"
    );
    status_where(&owner, "another node is the leader", |status| {
        status.leader.is_some_and(|leader| leader != 1)
    })
    .await;
    send_numbered(&owner, 10, 12).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_copy_of_the_last_voter_refuses_to_start_even_alone() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let [old, new] = ["old", "new"].map(|name| cluster.dir().join(name));
    for (snapshot, first) in [(&old, 0), (&new, 5)] {
        status_where(&owner, "all nodes vote", |status| status.survives.len() == 3).await;
        send_numbered(&owner, first, first + 5).await;
        tokio::time::sleep(WATERMARKS_PERSISTED).await;
        for id in [3, 2, 1] {
            assert_eq!(cluster.terminate(id).await, Some(0));
        }
        copy(&cluster.node_dir(1).join("data"), snapshot);
        if first == 0 {
            cluster.spawn_all().await;
        }
    }
    restore_snapshot(&cluster, 1, &old);
    for id in [2, 3] {
        cluster.spawn(id);
        let peer = cluster.client_with(&[id], owner.token());
        status_where(&peer, "chat is down", |status| summary(status).contains("start node 1"))
            .await;
    }
    cluster.spawn(1);
    assert_eq!(cluster.wait_for_exit(1).await, Some(4));
    assert!(
        cluster
            .log(1)
            .contains("If you have a newer data directory of this node, stop this node, put")
    );
    for id in [2, 3] {
        let peer = cluster.client_with(&[id], owner.token());
        status_where(&peer, "the disk counts as lost", |it| {
            summary(it).contains("the disk of node 1 is lost")
        })
        .await;
    }
    let config = cluster.node_dir(1).join("node.toml");
    let mut recover = Command::new(PROGRAMS.node);
    let survey = recover
        .args(["recover", "--config"])
        .arg(config)
        .current_dir(cluster.dir())
        .output()
        .unwrap();
    assert!(
        String::from_utf8_lossy(&survey.stdout).contains("since this directory was copied"),
        "{survey:?}"
    );

    cluster.kill_all(&[2, 3]);
    cluster.spawn(1);
    assert_eq!(cluster.wait_for_exit(1).await, Some(4));
    restore_snapshot(&cluster, 1, &new);
    cluster.spawn_all().await;
    assert_all_present(&cluster, &owner, 10).await;
}
