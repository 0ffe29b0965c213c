//! Client-visible failover time when the leader is killed or stopped, or any two of five nodes are killed. Uses few
//! repetitions and allows twice the documented time; `cargo bench-cluster failover` measures it.
//!
//! These tests are a program of their own and take turns. Beside other clusters, a node waits so long for a CPU that
//! it measures a slow network, and rightly extends its election timeout.

use std::time::Duration;

use serde_json::json;
use tests::{
    cluster::Programs,
    failover::{FailoverTest, Wait},
    workload::cluster_with_channel,
};
use tokio::{sync::Mutex, task::JoinSet};

/// The binaries built with these tests.
const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_test_tool") };

static TURN: Mutex<()> = Mutex::const_new(());

/// The given percentile of the waits.
fn percentile(waits: &[Wait], percent: usize) -> Duration {
    let mut spans: Vec<Duration> = waits.iter().map(|wait| wait.span).collect();
    spans.sort_unstable();
    spans[(spans.len() * percent).div_ceil(100) - 1]
}

fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_of_every_node_resume_soon_after_the_leader_is_killed() {
    let _turn = TURN.lock().await;
    let mut test = FailoverTest::start(PROGRAMS, 3).await;
    let mut waits = Vec::new();
    for _ in 0..5 {
        let leader = test.leader().await;
        waits.extend(test.kill(&[leader]).await);
        test.restart_nodes(&[leader]).await;
        test.wait_until_all_vote().await;
    }
    assert!(percentile(&waits, 50) <= millis(500), "{waits:?}");
    assert!(percentile(&waits, 90) <= millis(1_000), "{waits:?}");
    test.check().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_send_fails_or_waits_long_while_the_leader_stops() {
    let _turn = TURN.lock().await;
    let mut test = FailoverTest::start(PROGRAMS, 3).await;
    let mut waits = Vec::new();
    for _ in 0..3 {
        let (leader, gaps) = test.stop_leader().await;
        waits.extend(gaps);
        test.restart_nodes(&[leader]).await;
        test.wait_until_all_vote().await;
    }
    assert!(percentile(&waits, 50) <= millis(200), "{waits:?}");
    test.check().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn five_nodes_serve_soon_after_any_two_were_killed_at_once() {
    let _turn = TURN.lock().await;
    let mut test = FailoverTest::start(PROGRAMS, 5).await;
    let mut waits = Vec::new();
    for other in 0..2 {
        let leader = test.leader().await;
        let follower =
            test.cluster.ids().into_iter().filter(|id| *id != leader).nth(other).unwrap();
        waits.extend(test.kill(&[leader, follower]).await);
        test.restart_nodes(&[leader, follower]).await;
        test.wait_until_all_vote().await;
    }
    assert!(percentile(&waits, 90) <= millis(2_000), "{waits:?}");
    test.check().await;
}

/// Nodes retry a send when its leader dies, and it may already be committed. Only a client that supplies an
/// idempotency key can see a replay.
#[tokio::test(flavor = "multi_thread")]
async fn an_internally_retried_send_without_a_key_returns_201() {
    let _turn = TURN.lock().await;
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let leader = cluster.leader(&owner).await;
    let follower = cluster.ids().into_iter().find(|id| *id != leader).unwrap();
    let api = cluster.api_as(&owner, follower);
    let mut sends = JoinSet::new();
    for number in 0..200 {
        let body = json!({"to": "#general", "text": number.to_string()});
        let send = api.request("POST /v1/messages").json(&body);
        sends.spawn(async move { send.send().await.unwrap().status() });
    }
    let first = sends.join_next().await.unwrap().unwrap();
    cluster.kill(leader);
    let mut statuses = sends.join_all().await;
    statuses.push(first);
    assert!(statuses.iter().all(|status| *status == 201), "{statuses:?}");
}
