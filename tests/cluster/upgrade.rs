//! Upgrades from the previous release and from an older one. All builds are the same binary, limited to a feature level.

use chat::limits::NEWEST_LEVEL as NEW;
use engine::feature_level::FLOOR_LEVEL as OLD;
use holdfast_client::{Client, ClusterStatus};
use serde_json::json;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    operator_cli::{Cli, status_where},
    workload::{await_progress, set_up_channel},
};

use crate::{
    PROGRAMS,
    level_hold::start,
    membership::{assert_no_send_failed, start_writers},
};

fn level(status: &ClusterStatus) -> u16 {
    status.level.unwrap()
}

/// Waits for a node to report the cluster's feature level.
async fn level_now(client: &Client) -> u16 {
    let mut now = 0;
    eventually("the level is reported", async || {
        now = client.cluster().await.map_or(0, |status| level(&status));
        now > 0
    })
    .await;
    now
}

#[tokio::test(flavor = "multi_thread")]
async fn the_level_rises_when_the_last_node_runs_the_next_build_and_no_send_fails() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    for id in cluster.ids() {
        cluster.set_feature_level(id, OLD);
    }
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    let writers = start_writers(&cluster, &owner);
    await_progress(&writers).await;
    for id in cluster.ids() {
        assert_eq!(level_now(&owner).await, OLD, "node {id} runs the old build");
        assert_eq!(cluster.terminate(id).await, Some(0), "a clean exit");
        cluster.set_feature_level(id, NEW);
        cluster.spawn(id);
        cluster.ready(id).await;
        await_progress(&writers).await;
    }
    status_where(&owner, "the level has risen", |status| level(status) == NEW).await;
    assert_no_send_failed(&cluster, &owner, writers).await;

    let late = 2;
    assert_eq!(cluster.terminate(late).await, Some(0), "a clean exit");
    cluster.set_feature_level(late, OLD);
    cluster.spawn(late);
    assert_eq!(cluster.wait_for_exit(late).await, Some(1), "a build that is too old exits");
    let log = cluster.log(late);
    let reason = format!(
        "the cluster is at feature level {NEW}, but this version supports only {OLD}; nothing was changed. Upgrade this \
         node to the newest release."
    );
    assert!(log.contains(&reason), "{log}");
    cluster.set_feature_level(late, NEW);
    cluster.spawn(late);
    cluster.ready(late).await;
    cluster.converged(&owner).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn below_the_floor_an_owner_signs_in_and_removes_the_member_that_is_named() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    start(&mut cluster, &[1, 2, 3], OLD - 1).await;
    let owner = cluster.owner().await;
    status_where(&owner, "the old level applies", |status| level(status) == OLD - 1).await;
    cluster.kill_all(&[1, 2]);
    start(&mut cluster, &[1, 2], NEW).await;
    let detail = |status: &ClusterStatus| {
        status.findings.iter().find(|it| it.code == "level_too_low").map(|it| it.detail.clone())
    };
    let names_old_node =
        |it: &ClusterStatus| detail(it).is_some_and(|it| it.ends_with("is upgraded on node 3"));
    status_where(&owner, "the old node is named", names_old_node).await;

    let api = cluster.api_as(&owner, 1);
    let (channel, address, settings) = tokio::join!(
        api.send_once("POST /v1/channels", json!({"name": "general"})),
        api.send_once(
            "POST /v1/admin/cluster/nodes/1/address",
            json!({"client": "https://a.test"})
        ),
        api.send_once("POST /v1/admin/cluster/settings", json!({"min_copies": 2})),
    );
    for refusal in [channel, address, settings].map(|it| it.json()["error"].take()) {
        assert_eq!(refusal["code"], "upgrade_under_way", "{refusal}");
        assert!(
            refusal["hint"].as_str().unwrap().to_lowercase().contains("upgrade node 3"),
            "{refusal}"
        );
    }
    cluster.client(&[1]).register("bob", PASSWORD, None).await.unwrap();
    let cli = Cli::logged_in(&cluster, "owner");

    cluster.kill(3);
    cli.expect(0, &["cluster", "remove", "3", "--yes"]);
    status_where(&owner, "the level has risen", |it| level(it) == NEW && detail(it).is_none())
        .await;
    owner.create_channel("general", false, None).await.unwrap();
}
