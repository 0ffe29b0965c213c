//! The web client on a distant link, and in front of a node that is cut off.

use holdfast_client::Client;
use serde_json::Value;
use tests::{
    browser::run_scenario, cluster::Cluster, relay::Conditions, wan::Wan, workload::set_up_channel,
};

use crate::PROGRAMS;

/// Runs a scenario, and changes the network when the page has sent its first message.
async fn run_and_change(
    cluster: &mut Cluster,
    owner: &Client,
    scenario: &str,
    change: impl FnOnce(),
) {
    let mut events = owner.follow(Some(0));
    tokio::join!(run_scenario(cluster, scenario, Value::Null), async {
        while events.next().await.unwrap().message.is_none() {}
        change();
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_works_at_a_round_trip_time_of_1_500_ms() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    let relay = cluster.relay_clients(Conditions::default());
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    run_and_change(&mut cluster, &owner, "distant", || relay.set_all(Conditions::new(1_500, 0)))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_works_while_udp_is_blocked_at_its_node() {
    let cluster = Cluster::with_shared_host_name(PROGRAMS);
    let Wan { mut cluster, relay, owner } = Wan::of(cluster, Conditions::new(50, 0)).await;
    run_and_change(&mut cluster, &owner, "cut_off", || {
        relay.set_between(1, &[2, 3], Conditions::CUT);
    })
    .await;
    assert!(cluster.log(1).contains("passing clients of the public name on"));
}
