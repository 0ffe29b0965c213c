//! Nodes with default settings behind a relay with delay and loss. `cargo bench-cluster wan` measures the times,
//! and `tests/slow_links` checks the counts that depend on scheduling.

use tests::{
    cluster::Cluster,
    delivery::{BackgroundSender, check_delivery_guarantees, full_history},
    operator_cli::status_where,
    relay::Conditions,
    wan::{Wan, upload},
    workload::general,
};

use crate::PROGRAMS;

const LOSSY: Conditions = Conditions::new(100, 1);

#[tokio::test(flavor = "multi_thread")]
async fn a_photo_causes_no_failed_request() {
    let wan = Wan::start(PROGRAMS, 3, LOSSY).await;
    let run = wan.upload_while_chatting(wan.wait_until_all_vote().await[1], 3_000_000).await;
    assert_eq!(run.failures, 0);
    check_delivery_guarantees(&full_history(&wan.owner, &general()).await, &run.sent);

    let nodes = wan.owner.cluster().await.unwrap().nodes;
    let links: Vec<_> = nodes.iter().flat_map(|node| node.links.clone()).collect();
    assert!(links.len() == 6 && links.iter().all(|link| link.rtt_ms >= Some(80.0)), "{links:?}");
    assert!(links.iter().any(|link| link.loss_percent > Some(0.0)), "{links:?}");
    assert!(nodes.iter().all(|node| node.fsync_ms.is_some()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_catches_up_behind_a_long_queue() {
    let conditions = Conditions::new(100, 0);
    let mut wan = Wan::start(PROGRAMS, 3, conditions).await;
    wan.catch_up(4_000_000, conditions.limited(10_000_000, 600)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_longer_route_is_measured_although_uploads_never_stop() {
    let wan = Wan::start(PROGRAMS, 3, Conditions::new(1, 0)).await;
    let client = wan.client(wan.wait_until_all_vote().await[1]);
    wan.relay.set_all(Conditions::new(100, 0));
    let uploads = async {
        for number in 0..u64::MAX {
            upload(&client, &format!("photo {number}"), 4_000_000).await.unwrap();
        }
    };
    let all_links_are = |is_right: fn(f64) -> bool| {
        move |status: &holdfast_client::ClusterStatus| {
            let links = status.nodes.iter().flat_map(|node| node.links.clone());
            links.filter(|link| link.rtt_ms.is_some_and(is_right)).count() == 6
        }
    };
    tokio::select! {
        () = uploads => {}
        _ = status_where(&wan.owner, "all links are long", all_links_are(|ms| ms >= 80.0)) => {}
    }
    wan.relay.set_all(Conditions::new(1, 0));
    status_where(&wan.owner, "all links are short", all_links_are(|ms| ms < 80.0)).await;
}

/// Kills `at_once` nodes including the leader, `times` times, each as soon as the status tolerates it. The cluster must
/// end in `mode`. Returns the logs.
async fn lose_leaders(cluster: Cluster, at_once: usize, times: usize, mode: &str) -> String {
    let mut wan = Wan::of(cluster, LOSSY).await;
    let sender = BackgroundSender::start(wan.owner.clone(), general(), "message");
    let with_leader = |status: &holdfast_client::ClusterStatus| {
        let leader = status.leader?;
        status.survives.iter().find(|set| set.len() == at_once && set.contains(&leader)).cloned()
    };
    for _ in 0..times {
        let status =
            status_where(&wan.owner, "the leader may fail", |it| with_leader(it).is_some()).await;
        wan.cluster.kill_all(&with_leader(&status).unwrap());
        sender.wait_for_acks(5).await;
    }
    let sent = sender.stop().await;
    check_delivery_guarantees(&full_history(&wan.owner, &general()).await, &[sent]);
    // The status is built from periodic reports, so it can be a moment behind the writes.
    status_where(&wan.owner, &format!("the mode is {mode}"), |status| status.mode == mode).await;
    wan.cluster.ids().into_iter().map(|id| wan.cluster.log(id)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn five_nodes_survive_two_failures_at_once() {
    lose_leaders(Cluster::init(PROGRAMS, 5), 2, 1, "majority").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_shrink_to_one_and_log_why() {
    let logs = lose_leaders(Cluster::init(PROGRAMS, 3), 1, 2, "solo").await;
    let is_removal =
        |line: &&str| line.contains("removed a voter") && line.contains("it does not respond");
    assert_eq!(logs.lines().filter(is_removal).count(), 2, "{logs}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fence_command_lets_the_last_node_continue() {
    let cluster = Cluster::init(PROGRAMS, 3);
    tests::chaos::install_fence(&cluster, PROGRAMS);
    let logs = lose_leaders(cluster, 1, 2, "solo").await;
    assert!(logs.contains("Fenced"), "{logs}");
}
