//! Access tokens work on every node and end with their session. With a seal key, they cost no log entry.

use serde_json::Value;
use tests::{
    cluster::{Cluster, eventually},
    operator_cli::status_where,
    workload::cluster_with_channel,
};

use crate::PROGRAMS;

/// Returns a new token and the response's log index, or `None` if the node refuses `token`.
async fn renew(cluster: &Cluster, id: u64, token: &str) -> Option<(String, u64)> {
    let response = cluster.api(id).with_token(token).send_once("POST /v1/token", Value::Null).await;
    if response.status == 401 {
        return None;
    }
    assert_eq!(response.status, 200);
    Some((response.json()["token"].as_str().unwrap().to_owned(), response.number("holdfast-index")))
}

#[tokio::test(flavor = "multi_thread")]
async fn renewals_log_nothing_through_a_failover_and_end_with_the_session() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    cluster.converged(&owner).await;
    let (mut token, mut before) = renew(&cluster, 1, &owner.token().unwrap()).await.unwrap();
    let leader = cluster.leader(&owner).await;
    cluster.kill(leader);
    let others = cluster.ids().into_iter().filter(|id| *id != leader);
    // The failover has entries of its own, whose number depends on the elections.
    let (mut nodes, mut without_entry) = (others.clone().cycle(), 0);
    eventually("six renewals in a row log nothing", async || {
        let (renewed, index) = renew(&cluster, nodes.next().unwrap(), &token).await.unwrap();
        without_entry = if index == before { without_entry + 1 } else { 0 };
        (token, before) = (renewed, index);
        without_entry == 6
    })
    .await;
    owner.logout().await.unwrap();
    for id in others {
        assert_eq!(renew(&cluster, id, &token).await, None);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_are_logged_while_one_node_has_no_seal_key() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    cluster.converged(&owner).await;
    let login = owner.token().unwrap();
    let (sealed, _) = renew(&cluster, 1, &login).await.unwrap();
    cluster.kill(3);
    std::fs::remove_file(cluster.node_dir(3).join("seal.key")).unwrap();
    cluster.spawn(3);
    status_where(&cluster.client_with(&[1], owner.token()), "node 3 reports no key", |status| {
        status
            .nodes
            .iter()
            .any(|node| node.id == 3 && node.reachable && node.seal_key.as_deref().is_none())
    })
    .await;
    cluster.ready(3).await;
    for token in [sealed, login] {
        let (logged, _) = renew(&cluster, 1, &token).await.unwrap();
        assert!(renew(&cluster, 3, &logged).await.is_some());
    }
}
