//! Adding, removing and replacing nodes, and leadership transfer, under write load.

use std::{assert_matches, process::Output};

use holdfast_client::{Client, ClusterStatus};
use reqwest::StatusCode;
use tempfile::TempDir;
use tests::{
    cluster::{Cluster, eventually},
    delivery::{BackgroundSender, check_delivery_guarantees, full_history},
    operator_cli::{chatctl_of, status_where},
    workload::{await_progress, cluster_with_channel, general},
};

use crate::PROGRAMS;

/// `chatctl`, logged in as the owner.
pub(crate) struct OwnerCli {
    home: TempDir,
}

impl OwnerCli {
    pub(crate) fn login(cluster: &Cluster) -> Self {
        let cli = Self { home: tempfile::tempdir().unwrap() };
        cli.stdout(cluster, &["login", "owner"]);
        cli
    }

    pub(crate) fn run(&self, cluster: &Cluster, arguments: &[&str]) -> Output {
        // Use only the three initial nodes as endpoints.
        chatctl_of(self.home.path(), cluster, &[1, 2, 3]).args(arguments).output().unwrap()
    }

    /// Runs a command that must succeed and returns its stdout.
    pub(crate) fn stdout(&self, cluster: &Cluster, arguments: &[&str]) -> String {
        let output = self.run(cluster, arguments);
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{arguments:?}: {stderr}");
        String::from_utf8(output.stdout).unwrap()
    }
}

pub(crate) fn start_writers(cluster: &Cluster, owner: &Client) -> Vec<BackgroundSender> {
    let start = |(name, ids): (&str, [u64; 3])| {
        let client = cluster.client_with(&ids, owner.token());
        BackgroundSender::start(client, general(), name)
    };
    [("a", [1, 2, 3]), ("b", [2, 3, 1])].into_iter().map(start).collect()
}

/// Checks that every send got a response and that each message is at its acknowledged position.
pub(crate) async fn assert_no_send_failed(
    cluster: &Cluster,
    owner: &Client,
    writers: Vec<BackgroundSender>,
) {
    await_progress(&writers).await;
    let mut sent_messages = Vec::new();
    for writer in writers {
        sent_messages.push(writer.stop().await);
    }
    cluster.converged(owner).await;
    for one in &sent_messages {
        assert!(one.unknown.is_empty(), "every send was answered: {:?}", one.unknown);
        assert_eq!(one.unavailable, 0, "no send was rejected as unavailable");
    }
    check_delivery_guarantees(&full_history(owner, &general()).await, &sent_messages);
}

fn part(status: &ClusterStatus, id: u64) -> Option<&str> {
    let node = status.nodes.iter().find(|node| node.id == id)?;
    Some(&node.part)
}

/// Trap 25: a new node joins as a learner before it votes. Also covers a returning follower that has never seen the
/// current leader.
#[tokio::test(flavor = "multi_thread")]
async fn a_sixth_machine_joins_and_an_old_one_leaves_while_clients_write() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 5).await;
    let cli = OwnerCli::login(&cluster);
    let writers = start_writers(&cluster, &owner);
    await_progress(&writers).await;

    let (six, peer) = cluster.create_node();
    let client = cluster.url(six).to_owned();
    cluster.spawn(six);
    let admission = format!("chatctl cluster add 6 --peer {peer} --client {client}");
    eventually("the new node logs that it is waiting", async || {
        cluster
            .log(six)
            .lines()
            .any(|it| it.contains("node 6 waits to be admitted") && it.contains(&admission))
    })
    .await;
    let http = cluster.http();
    let get = async |path: &str| http.get(format!("{client}{path}")).send().await.unwrap();
    assert_eq!(get("/healthz").await.status(), StatusCode::OK);
    let manual = get("/help/operations/troubleshooting").await.text().await.unwrap();
    assert!(manual.contains("<h1 id=\"troubleshooting\">"), "{manual}");
    let ready = get("/readyz").await;
    assert_eq!(ready.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert!(ready.text().await.unwrap().contains(&admission));
    status_where(&owner, "the status lists the new node", |status| status.joiners == [6]).await;

    // This node is down during the change.
    let leader = cluster.leader(&owner).await;
    let down_node = if leader == 5 { 4 } else { 5 };
    cluster.kill(down_node);
    let words: Vec<&str> = admission.split(' ').skip(1).chain(["--wait"]).collect();
    assert!(cli.stdout(&cluster, &words).contains("node 6 is a voter"));
    assert!(
        cli.stdout(&cluster, &words).contains("node 6 is a voter"),
        "the command is idempotent"
    );
    await_progress(&writers).await;
    assert!(
        cli.stdout(&cluster, &["cluster", "transfer", "6"]).contains("node 6 is now the leader")
    );
    cluster.spawn(down_node);
    cluster.ready(down_node).await;
    status_where(&owner, "all six vote", |status| {
        status.nodes.len() == 6 && status.nodes.iter().all(|node| node.reachable)
    })
    .await;

    // Remove the leader itself.
    cli.stdout(&cluster, &["cluster", "transfer", "1"]);
    assert!(cli.stdout(&cluster, &["cluster", "remove", "1"]).contains("node 1 was removed"));
    assert_eq!(cluster.wait_for_exit(1).await, Some(1));
    assert!(cluster.log(1).contains("this node was removed from the cluster"));
    status_where(&owner, "five are left", |status| {
        status.nodes.len() == 5 && part(status, 1).is_none() && part(status, 6) == Some("voter")
    })
    .await;
    assert_no_send_failed(&cluster, &owner, writers).await;
}

/// Traps 16 and 18: a wiped disk's votes and acknowledgements do not carry over; it returns as a new store.
#[tokio::test(flavor = "multi_thread")]
async fn a_wiped_voter_is_replaced_and_returns_as_a_new_store() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let cli = OwnerCli::login(&cluster);
    let writers = start_writers(&cluster, &owner);
    await_progress(&writers).await;
    cluster.kill(3);
    cluster.wipe(3);
    cluster.spawn(3);
    eventually("the empty node logs that it is waiting", async || {
        cluster.log(3).contains("`chatctl cluster replace 3`")
    })
    .await;
    await_progress(&writers).await;

    assert!(cli.stdout(&cluster, &["cluster", "replace", "3"]).contains("node 3 is a learner"));
    cluster.ready(3).await;
    status_where(&owner, "the replaced one votes again", |status| part(status, 3) == Some("voter"))
        .await;
    // The node counts towards the quorum: the cluster survives losing another one.
    cluster.kill(2);
    await_progress(&writers).await;
    cluster.spawn(2);
    cluster.ready(2).await;
    let mut sent_messages = Vec::new();
    for writer in writers {
        sent_messages.push(writer.stop().await);
    }
    cluster.converged(&owner).await;
    check_delivery_guarantees(&full_history(&owner, &general()).await, &sent_messages);
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_moves_on_request_and_no_send_fails() {
    let (cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let cli = OwnerCli::login(&cluster);
    let writers = start_writers(&cluster, &owner);
    await_progress(&writers).await;
    let leader = cluster.leader(&owner).await;
    let successor = leader % 3 + 1;
    let stdout = cli.stdout(&cluster, &["cluster", "transfer", &successor.to_string()]);
    assert!(stdout.contains(&format!("node {successor} is now the leader")), "{stdout}");
    await_progress(&writers).await;
    let stdout = cli.stdout(&cluster, &["cluster", "transfer", "-o", "json"]);
    assert!(!stdout.contains(&format!("\"leader\":{successor},")), "{stdout}");
    await_progress(&writers).await;

    let leader = cluster.leader(&owner).await;
    let stdout = cli.stdout(&cluster, &["cluster", "drain", &leader.to_string()]);
    assert!(stdout.contains("is drained until `chatctl cluster drain"), "{stdout}");
    assert_ne!(cluster.leader(&owner).await, leader);
    assert!(cli.stdout(&cluster, &["cluster", "status"]).contains("follower, drained"));
    let refused =
        cli.run(&cluster, &["--timeout", "2s", "cluster", "transfer", &leader.to_string()]);
    // The timeout is so short that the outcome may be unknown.
    assert_matches!(refused.status.code(), Some(3 | 5), "{refused:?}");
    assert_ne!(cluster.leader(&owner).await, leader);
    cli.stdout(&cluster, &["cluster", "drain", &leader.to_string(), "--undo"]);
    let stdout = cli.stdout(&cluster, &["cluster", "transfer", &leader.to_string()]);
    assert!(stdout.contains(&format!("node {leader} is now the leader")), "{stdout}");
    let unknown = cli.run(&cluster, &["cluster", "drain", "9"]);
    assert_eq!(unknown.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&unknown.stderr).contains("not_member"));
    assert_no_send_failed(&cluster, &owner, writers).await;
}
