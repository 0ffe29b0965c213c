//! Wrong clocks: a brief jump, a jump during a restart, or a whole cluster that first starts at the wrong time.
//!
//! `libfaketime` controls the nodes' wall clocks. Their monotonic clocks are real.

use std::time::Duration;

use holdfast_client::{Client, ClientError, ClusterStatus, Message, Outgoing};
use jiff::{SignedDuration, Timestamp};
use tests::{
    cluster::{Cluster, eventually},
    operator_cli::{chatctl_of, stdout_of},
    workload::{general, set_up_channel, to_general},
};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::{
    PROGRAMS,
    clock_team::{Team, has_gap, nodes},
};

const TWO_DAYS_S: i64 = 2 * 86_400;
/// Requests from correct clocks are accepted again within this time.
const ACCEPTED_WITHIN: Duration = Duration::from_secs(60);

/// Within this time, a node learns the cluster's time, and a leader posts what is due.
const NOTICED_WITHIN: Duration = Duration::from_secs(3);

/// Seconds by which a message's timestamp is ahead of this host's clock.
fn ahead_s(message: &Message) -> i64 {
    message.time.parse::<Timestamp>().unwrap().as_second() - Timestamp::now().as_second()
}

/// Sends a message with the given request id, or with one based on the cluster's clock.
async fn send(client: &Client, request_id: Option<Uuid>) -> Result<Message, ClientError> {
    let text = "what time is it?".to_owned();
    let outgoing =
        Outgoing { to: general(), text, reply_to: None, after_request: None, request_id };
    client.send(&outgoing).await
}

fn timestamps_frozen(status: &ClusterStatus) -> bool {
    status.more.contains_key("times_stand")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_three_second_clock_jump_has_no_effect() {
    let mut cluster = Cluster::init(PROGRAMS, 1);
    cluster.set_clocks("+0");
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    cluster.set_clocks("+2d");
    let jumped = Instant::now();
    while jumped.elapsed() < Duration::from_secs(3) {
        let message = send(&owner, None).await.unwrap();
        assert!(ahead_s(&message).abs() < 60, "{message:?}");
        sleep(Duration::from_millis(100)).await;
    }
    cluster.set_clocks("+0");
    let message = send(&owner, Some(Uuid::now_v7())).await.unwrap();
    assert!(ahead_s(&message).abs() < 60, "{message:?}");
    assert!(!timestamps_frozen(&owner.cluster().await.unwrap()));
    assert!(cluster.log(1).contains("clock jumped"), "{}", cluster.log(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_clock_that_jumps_during_the_last_voters_restart_posts_nothing_early() {
    let cluster = nodes(3, "+0");
    cluster.set_clock(3, "-120");
    let mut team = Team::start(cluster, "90d", "7d").await;
    let at = (Timestamp::now() + SignedDuration::from_hours(1)).to_string();
    team.owner.schedule_message(&to_general("in an hour"), &at, false).await.unwrap();
    team.cluster.converged(&team.owner).await;
    sleep(NOTICED_WITHIN).await;
    team.leave_node_3_alone().await;

    team.restart(3, "+18h").await;
    let message = send(&team.owner, None).await.unwrap();
    assert!(ahead_s(&message).abs() < 60, "{message:?}");
    sleep(NOTICED_WITHIN).await;
    assert!(!team.has("in an hour").await);
    assert!(has_gap(&team.owner.cluster().await.unwrap()));
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_wrong_first_start_correct_clocks_work_and_frozen_timestamps_are_reported() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    cluster.set_clocks("+2d");
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    let early = send(&owner, None).await.unwrap();
    assert!((ahead_s(&early) - TWO_DAYS_S).abs() < 60, "all clocks are ahead: {early:?}");

    cluster.set_clocks("+0");
    let corrected = Instant::now();
    let key = Uuid::now_v7();
    let first = loop {
        match send(&owner, Some(key)).await {
            Ok(message) => break message,
            Err(error) => assert!(corrected.elapsed() < ACCEPTED_WITHIN, "{error}"),
        }
        sleep(Duration::from_millis(500)).await;
    };
    assert!((ahead_s(&first) - TWO_DAYS_S).abs() < 120, "timestamps are frozen: {first:?}");
    for id in cluster.ids() {
        let only = cluster.client_with(&[id], owner.token());
        let again = send(&only, Some(key)).await.unwrap();
        assert_eq!((again.id, again.seq), (first.id, 2), "the retry is deduplicated");
        eventually("every node reports frozen timestamps in its status and log", async || {
            only.cluster().await.is_ok_and(|status| timestamps_frozen(&status))
                && cluster.log(id).contains("timestamps of new messages are frozen")
        })
        .await;
    }
    assert_eq!(send(&owner, None).await.unwrap().seq, 3, "ids from the cluster's clock work too");
    assert_doctor_blames_no_clock(&cluster);
}

fn assert_doctor_blames_no_clock(cluster: &Cluster) {
    let run =
        |arguments: &[&str]| stdout_of(chatctl_of(&cluster.dir(), cluster, &[1]).args(arguments));
    run(&["login", "owner"]);
    let report = run(&["doctor"]);
    let has = |verdict: &str, check: &str| {
        report.lines().any(|line| line.contains(verdict) && line.contains(check))
    };
    assert!(has("PASS", " clock "), "{report}");
    assert!(has("WARN", " times ") && report.contains("until 20"), "{report}");
}
