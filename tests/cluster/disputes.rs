//! A node whose state differs from the others', as docs/operations/checkpoints.md describes.

use holdfast_client::Client;
use tests::{
    cluster::{Cluster, eventually, load_fault::DAMAGING_TOPIC},
    delivery::full_history,
    operator_cli::{Cli, send, status_where},
    workload::{general, set_up_channel},
};

use crate::{PROGRAMS, undo::is_on_disk};

const REBUILDS: &str = "now rebuilds it from the last checkpoint";

/// Starts a team with one invite, and damages the state of node 1.
async fn start_damaged(nodes: usize, fault: &str) -> (Cluster, Client, Cli) {
    let mut cluster = Cluster::init(PROGRAMS, nodes);
    cluster.configure("[storage]\nsegment_bytes = 1048576\n");
    for id in cluster.ids() {
        cluster.set_load_fault(if id == 1 { fault } else { "" });
        cluster.spawn(id);
    }
    for id in cluster.ids() {
        cluster.ready(id).await;
    }
    let owner = set_up_channel(&cluster).await;
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["admin", "invite"]);
    cli.expect(0, &["admin", "settings", "--erase-within", "5s"]);
    // The damaged node may report a wrong outcome.
    cli.run(&["channel", "topic", "general", DAMAGING_TOPIC]);
    (cluster, owner, cli)
}

/// A deletion causes checkpoints.
async fn delete(owner: &Client, cli: &Cli, text: &str) {
    let message = send(owner, text).await;
    cli.expect(0, &["delete", &message.id.to_string()]);
}

async fn assert_healed(cluster: &Cluster, owner: &Client, cli: &Cli) {
    status_where(owner, "no node reports its checkpoints", |status| {
        let mut keys = status.nodes.iter().flat_map(|node| node.more.keys());
        status.nodes.iter().all(|node| node.reachable)
            && !keys.any(|key| key.starts_with("checkpoint_"))
    })
    .await;
    cluster.converged(owner).await;
    for id in cluster.ids() {
        let invites = cluster.client_with(&[id], owner.token()).invites().await.unwrap();
        assert_eq!(invites.len(), 1, "node {id}");
    }
    cli.expect(0, &["cluster", "verify"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_state_heals_at_the_next_checkpoint_without_a_command() {
    for nodes in 1..=3 {
        let (mut cluster, owner, cli) = start_damaged(nodes, "flip").await;
        assert!(cluster.client_with(&[1], owner.token()).invites().await.unwrap().is_empty());
        delete(&owner, &cli, "the password of the safe").await;
        eventually("the nodes erase", async || !is_on_disk(&cluster, "the password of the safe"))
            .await;
        assert_healed(&cluster, &owner, &cli).await;
        for id in cluster.ids() {
            assert_eq!(
                cluster.log(id).matches(REBUILDS).count(),
                usize::from(id == 1),
                "node {id}"
            );
            assert!(cluster.is_running(id));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_state_that_changes_outcomes_stops_no_node() {
    for nodes in [2, 3] {
        let (mut cluster, owner, cli) = start_damaged(nodes, "flip-outcomes").await;
        let (writer, sent) = (cluster.client_with(&[2], owner.token()), 20);
        for _ in 0..sent {
            send(&writer, "hello").await;
        }
        eventually("node 1 rebuilds", async || cluster.log(1).contains(REBUILDS)).await;
        cluster.ready(1).await;
        assert_healed(&cluster, &owner, &cli).await;
        let history = full_history(&cluster.client_with(&[1], owner.token()), &general()).await;
        assert_eq!(history.len(), sent);
        assert!(cluster.ids().into_iter().all(|id| cluster.is_running(id)));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outvoted_release_refuses_clients_and_the_right_one_heals_it() {
    let (mut cluster, owner, cli) = start_damaged(3, "diverge").await;
    delete(&owner, &cli, "the password of the safe").await;
    let others = cluster.client_with(&[2, 3], owner.token());
    status_where(&others, "node 1 is outvoted, and does not lead", |status| {
        status.nodes[0].more.contains_key("checkpoint_failure")
            && status.leader.is_some_and(|leader| leader != 1)
    })
    .await;
    for path in ["/readyz", "/v1/me", "/v1/me?consistency=stale"] {
        let response =
            cluster.api_as(&owner, 1).request(&format!("GET {path}")).send().await.unwrap();
        // A node that cannot serve passes its clients on to one that can.
        let is_forwarded = response.status() == 200 && path != "/readyz";
        assert!(response.status() == 503 || is_forwarded, "{path}: {response:?}");
    }
    let invites = cluster.client_with(&[1], owner.token()).invites().await;
    assert!(invites.is_err() || invites.is_ok_and(|invites| invites.len() == 1));
    assert!(cli.expect(4, &["cluster", "verify"]).contains("checkpoints of node 1 differ"));
    assert!(cli.expect(1, &["doctor"]).contains("run the same version on all nodes"));
    assert!(!cluster.log(1).contains(REBUILDS));

    // As the last voter, it must not give the others its state either.
    for id in [2, 3] {
        assert_eq!(cluster.terminate(id).await, Some(0));
    }
    assert_eq!(cluster.terminate(1).await, Some(0));
    cluster.set_load_fault("diverge");
    let before = cluster.log(1).len();
    cluster.spawn(1);
    eventually("node 1 keeps its log", async || {
        cluster.log(1).split_at(before).1.contains("a checkpoint is not installed")
    })
    .await;
    assert_eq!(cluster.terminate(1).await, Some(0));
    cluster.set_load_fault("");
    cluster.spawn_all().await;
    eventually("node 1 erases", async || !is_on_disk(&cluster, "the password of the safe")).await;
    assert_healed(&cluster, &owner, &cli).await;
}
