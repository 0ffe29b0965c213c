//! A rolling upgrade under write load.
//!
//! Both builds are the same binary, limited to feature level 1 or 2.

use chatctl::{Client, ClusterStatus};
use tests::cluster::{Cluster, eventually};

use crate::{
    PROGRAMS,
    crashes::set_up_channel,
    membership::{assert_no_send_failed, await_progress, seen, speakers},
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
        cluster.install(id, OLD);
    }
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    let speakers = speakers(&cluster, &owner);
    await_progress(&speakers).await;
    for id in cluster.ids() {
        assert_eq!(level_now(&owner).await, OLD, "node {id} runs the old build");
        assert_eq!(cluster.terminate(id).await, Some(0), "a clean exit");
        cluster.install(id, NEW);
        cluster.spawn(id);
        cluster.ready(id).await;
        await_progress(&speakers).await;
    }
    seen(&owner, "the level has risen", |status| level(status) == NEW).await;
    assert_no_send_failed(&cluster, &owner, speakers).await;

    let late = 2;
    assert_eq!(cluster.terminate(late).await, Some(0), "a clean exit");
    cluster.install(late, OLD);
    cluster.spawn(late);
    assert_eq!(cluster.ended(late).await, Some(1), "a build too old stops");
    let said = cluster.said(late);
    let reason = "the cluster is at feature level 2, but this version supports only 1: nothing \
                  was changed; run the version that the other nodes run";
    assert!(said.contains(reason), "{said}");
    cluster.install(late, NEW);
    cluster.spawn(late);
    cluster.ready(late).await;
    cluster.converged(&owner).await;
}
