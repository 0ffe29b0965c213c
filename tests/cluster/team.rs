//! Team administration on three nodes during a node failure.

use std::time::Duration;

use holdfast_client::{Client, Target};
use serde_json::json;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    workload::{error_code, outgoing, set_up_channel, texts},
};

use crate::PROGRAMS;

/// Registers a user with an invite, through one node.
async fn register(cluster: &Cluster, node: u64, name: &str, link: &str) -> Client {
    let client = cluster.client(&[node]);
    client.register(name, PASSWORD, Some(link)).await.unwrap();
    client
}

#[tokio::test(flavor = "multi_thread")]
async fn invites_roles_and_suspensions_work_through_failures() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let owner = set_up_channel(&cluster).await;
    let link = owner
        .create_invite(&tests::workload::invite_terms(9, "general"))
        .await
        .unwrap()
        .link
        .unwrap();

    let (ann, bob) =
        (register(&cluster, 1, "ann", &link).await, register(&cluster, 2, "bob", &link).await);
    owner.change_user("ann", json!({"role": "admin"})).await.unwrap();
    cluster.kill(cluster.leader(&owner).await);
    // These clients know all nodes, so they fail over.
    let ann = cluster.client_with(&cluster.ids(), ann.token());
    let bob = cluster.client_with(&cluster.ids(), bob.token());
    ann.change_user("bob", json!({"suspended": true})).await.unwrap();
    assert_eq!(error_code(bob.me().await), "session_ended");
    assert_eq!(error_code(bob.login("bob", PASSWORD).await), "account_suspended");
    ann.change_user("bob", json!({"suspended": false})).await.unwrap();
    let reset = owner.open_reset("bob").await.unwrap();
    bob.reset_password(&reset.link, "another horse").await.unwrap();
    assert_eq!(texts(&bob, "#general").await, Vec::<String>::new());

    for id in cluster.ids() {
        if !cluster.is_started(id) {
            cluster.spawn(id);
            cluster.ready(id).await;
        }
    }
    cluster.converged(&owner).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_expires_messages_in_an_idle_channel_after_a_failover() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let owner = cluster.owner().await;
    owner.create_channel("random", false, None).await.unwrap();
    owner.change_team_settings(json!({"undo_within": 0})).await.unwrap();
    owner.change_channel("random", json!({"retention": 5})).await.unwrap();
    owner.send(&outgoing(Target::Channel("random".to_owned()), "soon gone")).await.unwrap();
    assert_eq!(texts(&owner, "#random").await, ["soon gone"]);
    let leader = cluster.leader(&owner).await;
    cluster.kill(leader);
    let owner = cluster.client_with(&cluster.ids(), owner.token());
    tokio::time::sleep(Duration::from_secs(5)).await;
    eventually("the message expires", async || texts(&owner, "#random").await.is_empty()).await;
    cluster.spawn(leader);
    cluster.ready(leader).await;
    cluster.converged(&owner).await;
}
