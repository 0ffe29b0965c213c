//! A voter returns with an empty data directory: the status names the command that works, whichever nodes are
//! the members by then.

use std::fs;

use serde_json::json;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    delivery::full_history,
    operator_cli::{Cli, send, status_where, summary},
    purging::{SETTINGS, send_large_messages},
    workload::{general, set_up_channel},
};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn the_loss_of_the_survivors_disk_leads_to_node_recover() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let owner = cluster.client_with(&[1], set_up_channel(&cluster).await.token());
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["cluster", "transfer", "1"]);
    cluster.kill(3);
    status_where(&owner, "the pair is armed", |status| status.mode == "armed").await;
    // The follower of an armed pair becomes its designated survivor, so node 1 must lead. Transfer again, because
    // leadership may have moved on a busy machine.
    cli.expect(0, &["cluster", "transfer", "1"]);
    status_where(&owner, "node 2 is the survivor", |status| {
        status.mode == "armed" && status.survives == [[1]]
    })
    .await;
    send(&owner, "acknowledged").await;
    cluster.kill(2);
    cluster.wipe(2);
    cluster.spawn(2);

    let status = status_where(&owner, "recovery is needed", |status| status.needs_recovery).await;
    assert_eq!(status.more["lost_disks"], json!([2]));
    assert!(summary(&status).contains(". Start node 3, "), "{status:?}");
    let advice =
        "`node recover --force --config DIR/node.toml` on the host where it shows the newest";
    let text = cli.expect(3, &["cluster", "status"]);
    assert!(text.contains("the disk of node 2 is lost") && text.contains(advice), "{text}");
    assert!(!text.contains("cluster add") && !text.contains("cluster replace"), "{text}");
    eventually("the empty node logs the same advice", async || {
        cluster
            .log(2)
            .lines()
            .any(|line| line.contains("cannot be admitted") && line.contains(advice))
    })
    .await;

    cluster.kill_all(&[1, 2]);
    let (mut recovered, _) = cluster.recover();
    recovered.spawn_all().await;
    let owner = recovered.client(&[1]);
    owner.login("owner", PASSWORD).await.unwrap();
    assert_eq!(full_history(&owner, &general()).await[0].text.as_deref(), Some("acknowledged"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_loss_of_one_disk_of_three_leads_to_cluster_replace() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let owner = cluster.client_with(&[1], set_up_channel(&cluster).await.token());
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["cluster", "set", "auto_shrink", "off"]);
    cluster.kill_all(&[2, 3]);
    cluster.wipe(3);
    cluster.spawn(3);
    let status = status_where(&owner, "the disk is known to be lost", |status| {
        status.more.contains_key("lost_disks") && status.needs == [[2]]
    })
    .await;
    assert!(summary(&status).starts_with("chat is down: start node 2"), "{status:?}");

    cluster.spawn(2);
    send(&owner, "two of three").await;
    eventually("status names the command", async || {
        cli.run(&["cluster", "status"]).1.contains("chatctl cluster replace 3")
    })
    .await;
    cli.expect(0, &["cluster", "replace", "3", "--yes", "--wait"]);
    let log = cluster.log(3);
    assert!(!log.contains("removed a voter"), "replaying the past causes no warning: {log}");
}

/// Adds a node, and returns its peer address once it votes.
async fn add_node(cluster: &mut Cluster) -> String {
    let cli = Cli::logged_in(cluster, "owner");
    let (id, peer) = cluster.create_node();
    cluster.spawn(id);
    let (number, url) = (id.to_string(), cluster.url(id));
    cli.expect(0, &["cluster", "add", &number, "--peer", &peer, "--client", url, "--wait"]);
    cluster.ready(id).await;
    peer
}

/// Follows the manual's procedure for a stopped node.
async fn replace_disk(cluster: &mut Cluster, id: u64) {
    let cli = Cli::logged_in(cluster, "owner");
    cluster.wipe(id);
    cluster.spawn(id);
    cli.expect(0, &["cluster", "replace", &id.to_string(), "--yes", "--wait"]);
    cluster.ready(id).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_is_replaced_while_a_node_that_was_added_later_leads() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let owner = cluster.client_with(&[2], set_up_channel(&cluster).await.token());
    add_node(&mut cluster).await;
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["cluster", "transfer", "4"]);
    for founder in ["1", "3"] {
        cli.expect(0, &["cluster", "drain", founder]);
    }
    send(&owner, "acknowledged").await;
    cluster.kill(2);
    replace_disk(&mut cluster, 2).await;
    assert_eq!(full_history(&owner, &general()).await[0].text.as_deref(), Some("acknowledged"));
}

/// The genesis, the checkpoint and the `node.toml` of node 2 name no other node than the removed founder.
#[tokio::test(flavor = "multi_thread")]
async fn a_disk_is_replaced_although_the_node_knows_no_current_member() {
    let mut cluster = Cluster::start_with(PROGRAMS, 1, SETTINGS).await;
    let token = set_up_channel(&cluster).await.token();
    add_node(&mut cluster).await;
    let (owner, cli) = (cluster.client_with(&[2], token), Cli::logged_in(&cluster, "owner"));
    send(&owner, "acknowledged").await;
    owner.create_channel("long", false, None).await.unwrap();
    let is_purged = |id| cluster.log(id).matches("checkpoint index=").count() >= 3;
    eventually("the logs are purged", async || {
        // Only node 1 has the settings for frequent checkpoints.
        cli.expect(0, &["cluster", "transfer", "1"]);
        send_large_messages(&owner, "old").await;
        is_purged(1) && is_purged(2)
    })
    .await;
    add_node(&mut cluster).await;
    cli.expect(0, &["cluster", "remove", "1"]);
    cluster.wait_for_exit(1).await;
    add_node(&mut cluster).await;
    cluster.kill(2);
    replace_disk(&mut cluster, 2).await;
    assert!(cluster.log(2).contains("state transfer complete"));
    assert_eq!(full_history(&owner, &general()).await[0].text.as_deref(), Some("acknowledged"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sole_founder_that_has_lost_its_disk_starts_no_second_cluster() {
    let mut cluster = Cluster::start(PROGRAMS, 1).await;
    let owner = set_up_channel(&cluster).await;
    let peer = add_node(&mut cluster).await;
    add_node(&mut cluster).await;
    send(&owner, "acknowledged").await;
    cluster.kill(1);
    cluster.wipe(1);
    cluster.spawn(1);
    assert_eq!(cluster.wait_for_exit(1).await, Some(2));
    assert!(cluster.log(1).contains("list one of its nodes in node.toml"));

    let (file, client) = (cluster.node_dir(1).join("node.toml"), cluster.url(2));
    let listed = format!("\n[[cluster.nodes]]\nid = 2\npeer = {peer:?}\nclient = {client:?}\n");
    fs::write(&file, fs::read_to_string(&file).unwrap() + &listed).unwrap();
    replace_disk(&mut cluster, 1).await;
    assert_eq!(full_history(&owner, &general()).await[0].text.as_deref(), Some("acknowledged"));
}
