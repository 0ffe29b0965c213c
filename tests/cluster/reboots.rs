//! After a reboot, the last voter waits for a majority of the members, because its disk may be an older copy.

use std::{process::Command, time::Duration};

use holdfast_client::Client;
use serde_json::json;
use tests::{
    cluster::{Cluster, eventually},
    operator_cli::{send, status_where, summary},
    workload::{cluster_with_channel, texts},
};

use crate::{
    PROGRAMS,
    disk_copies::{WATERMARKS_PERSISTED, copy, restore_snapshot},
};

/// Longer than a sole voter takes to elect itself.
const ELECTION_TIME: Duration = Duration::from_secs(2);

/// Runs the command on a node's host, and returns its output.
pub(crate) fn continue_alone(cluster: &Cluster, id: u64) -> String {
    let mut command = Command::new(PROGRAMS.node);
    let output =
        command.args(["continue-alone", "--dir"]).arg(cluster.node_dir(id)).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Stops nodes 3 and 2, which leaves node 1 as the sole voter.
async fn leave_one(cluster: &mut Cluster, owner: &Client) {
    status_where(owner, "all nodes vote", |status| status.survives.len() == 3).await;
    tokio::time::sleep(WATERMARKS_PERSISTED).await;
    for id in [3, 2] {
        assert_eq!(cluster.terminate(id).await, Some(0));
    }
    status_where(owner, "one voter is left", |status| status.mode == "solo").await;
}

async fn assert_waits(cluster: &Cluster, owner: &Client) {
    let waits = "node 1 waits for node 2 or 3";
    let status = status_where(owner, "node 1 waits", |it| summary(it).contains(waits)).await;
    assert!(summary(&status).contains("continue-alone --dir"), "{status:?}");
    tokio::time::sleep(ELECTION_TIME).await;
    let api = cluster.api(1).with_token(&owner.token().unwrap());
    for (line, code) in [
        ("GET /v1/channels/general/messages?consistency=stale", 503),
        ("POST /v1/admin/cluster/continue-alone", 403),
    ] {
        let request = api.request_with(line, &json!(null), Some(uuid::Uuid::now_v7()));
        assert_eq!(request.send().await.unwrap().status(), code, "{line}");
    }
    assert_eq!(owner.cluster().await.unwrap().leader, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_voter_continues_after_a_crash_and_waits_after_a_reboot() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    leave_one(&mut cluster, &owner).await;
    cluster.kill(1);
    cluster.spawn(1);
    cluster.ready(1).await;
    send(&owner, "after a crash").await;
    assert!(continue_alone(&cluster, 1).contains("nothing was changed"));

    cluster.kill(1);
    cluster.reboot(1);
    // A restart does not end the wait.
    for is_last in [false, true] {
        cluster.spawn(1);
        assert_waits(&cluster, &owner).await;
        if !is_last {
            assert_eq!(cluster.terminate(1).await, Some(0));
        }
    }
    assert!(continue_alone(&cluster, 1).contains("no longer waits"));
    cluster.ready(1).await;
    send(&owner, "after the command").await;

    cluster.kill(1);
    cluster.reboot(1);
    cluster.spawn(1);
    assert_waits(&cluster, &owner).await;
    cluster.spawn(3);
    cluster.ready(1).await;
    send(&owner, "with a peer").await;
    assert_eq!(
        texts(&owner, "#general").await,
        ["after a crash", "after the command", "with a peer"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_last_voter_that_starts_first_overrules_nobody() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let [old, new] = ["old", "new"].map(|name| cluster.dir().join(name));
    leave_one(&mut cluster, &owner).await;
    assert_eq!(cluster.terminate(1).await, Some(0));
    copy(&cluster.node_dir(1).join("data"), &old);
    cluster.spawn_all().await;
    send(&owner, "after the copy").await;
    leave_one(&mut cluster, &owner).await;
    assert_eq!(cluster.terminate(1).await, Some(0));
    copy(&cluster.node_dir(1).join("data"), &new);

    // The host has not even rebooted.
    restore_snapshot(&cluster, 1, &old);
    cluster.spawn(1);
    assert_waits(&cluster, &owner).await;
    cluster.spawn(2);
    cluster.spawn(3);
    assert_eq!(cluster.wait_for_exit(1).await, Some(4));
    let lost = "the disk of node 1 is lost";
    eventually("the intact nodes blame that disk", async || {
        [2, 3].iter().all(|id| cluster.log(*id).contains(lost))
    })
    .await;

    restore_snapshot(&cluster, 1, &new);
    cluster.spawn(1);
    cluster.ready(1).await;
    assert_eq!(texts(&owner, "#general").await, ["after the copy"]);
}
