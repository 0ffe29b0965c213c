//! A voter returns with an empty data directory: the status names the command that works.

use serde_json::json;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    delivery::full_history,
    operator_cli::{Cli, send, status_where, summary},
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

    let status = status_where(&owner, "recovery is needed", |status| {
        status.more.contains_key("needs_recovery")
    })
    .await;
    assert_eq!(status.more["lost_disks"], json!([2]));
    assert!(summary(&status).contains("start node 3, which may have newer data"), "{status:?}");
    let advice = "`node recover --force --config node.toml` on node 1";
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
        status.more.contains_key("lost_disks") && status.more["needs"] == json!([[2]])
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
