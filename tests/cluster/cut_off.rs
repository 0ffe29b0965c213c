//! One public name leads to three nodes, and the one that a client has chosen loses contact with the leader.

use reqwest::{StatusCode, Version};
use serde_json::{Value, json};
use tests::{
    cluster::{Cluster, eventually},
    operator_cli::{Cli, status_where, summary},
    relay::Conditions,
    wan::Wan,
};
use tokio::io::AsyncReadExt as _;

use crate::PROGRAMS;

const LINKS: Conditions = Conditions::new(50, 0);

#[tokio::test(flavor = "multi_thread")]
async fn a_node_with_blocked_udp_passes_its_clients_on_and_names_the_cause() {
    let cluster = Cluster::with_shared_host_name(PROGRAMS);
    cluster.configure("[limits]\nfailed_logins_per_address = 2");
    let wan = Wan::of(cluster, LINKS).await;
    let (http, cli) = (wan.pinned_client(1, 1), Cli::logged_in(&wan.cluster, "owner"));
    let public = wan.cluster.public().unwrap();
    let hook = http.post(format!("{public}/v1/hooks")).bearer_auth(wan.owner.token().unwrap());
    let hook = hook.json(&json!({"channel": "general", "label": "Alerts"})).send().await.unwrap();
    let hook: Value = hook.json().await.unwrap();

    let events = http.get(format!("{public}/v1/events")).bearer_auth(wan.owner.token().unwrap());
    let events = events
        .version(Version::HTTP_11)
        .header("Connection", "Upgrade")
        .header("Upgrade", "websocket");
    let events = events
        .header("Sec-WebSocket-Version", 13)
        .header("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==");
    let mut socket = events.send().await.unwrap().upgrade().await.unwrap();
    // The first frame shows that the subscription is established.
    socket.read_u8().await.unwrap();

    wan.relay.set_between(1, &[2, 3], Conditions::CUT);
    wan.wait_until_served_by(&http, &[2, 3]).await;
    let mut frames = Vec::new();
    drop(socket.read_to_end(&mut frames).await);
    let frames = String::from_utf8_lossy(&frames);
    assert!(
        frames.contains("ready") && !frames.contains("malformed"),
        "the client is not blamed: {frames}"
    );
    let posted =
        http.post(hook["url"].as_str().unwrap()).json(&json!({"text": "alert"})).send().await;
    assert_eq!(posted.unwrap().status(), StatusCode::OK);

    let own =
        status_where(&wan.client(1), "node 1 knows the cause", |it| it.problems.len() == 2).await;
    assert!(summary(&own).contains("this node cannot reach nodes 2 or 3"), "{own:?}");
    let ready = wan.cluster.http().get(format!("{}/readyz", wan.cluster.url(1))).send().await;
    assert_eq!(
        ready.unwrap().status(),
        StatusCode::SERVICE_UNAVAILABLE,
        "its own address shows the node itself"
    );
    for other in [2, 3] {
        status_where(&wan.client(other), "the others know it too", |it| !it.problems.is_empty())
            .await;
    }
    let report = cli.expect(1, &["doctor"]);
    assert!(report.contains("node 1 is running, but") && !report.contains("start the"), "{report}");

    // One client's failed sign-ins must not lock out the others behind the same tunnel.
    let guess = async |from| {
        let login = wan.pinned_client(1, from).post(format!("{public}/v1/login"));
        login
            .json(&json!({"name": "nobody", "password": "wrong password"}))
            .send()
            .await
            .unwrap()
            .status()
    };
    eventually("the address is throttled", async || {
        guess(8).await == StatusCode::TOO_MANY_REQUESTS
    })
    .await;
    assert_eq!(guess(9).await, StatusCode::UNAUTHORIZED);

    wan.relay.set_all(LINKS);
    wan.wait_until_served_by(&http, &[1]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_its_link_to_the_leader_passes_its_clients_on() {
    let mut wan = Wan::of(Cluster::with_shared_host_name(PROGRAMS), LINKS).await;
    let [leader, cut, third] = wan.wait_until_all_vote().await[..] else { unreachable!() };
    wan.relay.set_between(cut, &[leader], Conditions::CUT);
    let http = wan.pinned_client(cut, 1);
    wan.wait_until_served_by(&http, &[leader, third]).await;
    let has_only = |status: &holdfast_client::ClusterStatus, cause| {
        status.problems.iter().map(|it| &it.cause).eq([cause])
    };
    status_where(&wan.client(third), "the link is named", |it| {
        has_only(it, "link") && it.survives == [[leader]] && it.mode == "armed"
    })
    .await;

    wan.cluster.kill(leader);
    wan.wait_until_served_by(&http, &[cut, third]).await;
    status_where(&wan.client(third), "the process is named", |it| has_only(it, "process")).await;
}
