//! A rolling upgrade under write load.
//!
//! Both builds are the same binary, limited to feature level 1 or 2.

use chatctl::{Client, ClusterStatus};
use tests::{
    cluster::{Cluster, eventually},
    operator_cli::status_where,
    workload::{await_progress, set_up_channel},
};

use crate::{
    PROGRAMS,
    membership::{assert_no_send_failed, start_writers},
};

const OLD: u16 = 1;
const NEW: u16 = 2;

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
    let reason = "the cluster is at feature level 2, but this version supports only 1; nothing \
                  was changed. Upgrade this node to the newest release.";
    assert!(log.contains(reason), "{log}");
    cluster.set_feature_level(late, NEW);
    cluster.spawn(late);
    cluster.ready(late).await;
    cluster.converged(&owner).await;
}
