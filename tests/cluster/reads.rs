//! Read consistency: a session reads its own writes from any node, and a node without a quorum serves only stale
//! reads and reports their age.

use std::time::{Duration, Instant};

use reqwest::{RequestBuilder, StatusCode};
use serde_json::{Value, json};
use tests::{
    api::{Api, ApiResponse, outcome},
    cluster::eventually,
    workload::cluster_with_channel,
};

use crate::PROGRAMS;

/// Number of writes. Each is sent to one node and read from another.
const ROUNDS: u64 = 60;
/// The request that returns the channel's newest message.
const LAST: &str = "GET /v1/channels/general/messages?limit=1";
const LAST_STALE: &str = "GET /v1/channels/general/messages?limit=1&consistency=stale";
/// The timeout for requests that cannot succeed.
const SHORT_MS: &str = "300";

/// Sends a request once. The response must be a JSON object.
async fn send(request: RequestBuilder) -> ApiResponse {
    let response = ApiResponse::of(request).await;
    assert!(response.json().is_object(), "{response:?}");
    response
}

async fn get(user: &Api, node: u64, line: &str) -> ApiResponse {
    send(user.on(node).request(line).header("Holdfast-Timeout-Ms", SHORT_MS)).await
}

async fn get_since(user: &Api, node: u64, index: u64) -> ApiResponse {
    let request = user.on(node).request(LAST).header("Holdfast-Min-Index", index);
    send(request.header("Holdfast-Timeout-Ms", SHORT_MS)).await
}

/// Sends a message and returns its log index.
async fn write(user: &Api, node: u64, text: &str) -> u64 {
    let body = json!({"to": "#general", "text": text});
    let sent = send(user.on(node).request("POST /v1/messages").json(&body)).await;
    assert_eq!(sent.status, StatusCode::CREATED, "{}", sent.text());
    sent.number("holdfast-index")
}

fn last_text(page: &ApiResponse) -> Value {
    page.json()["items"][0]["text"].take()
}

/// Asserts that a response is a 503 with this error code and `Retry-After`.
#[track_caller]
fn assert_unavailable(response: &ApiResponse, code: &str) {
    let json = response.json();
    assert_eq!((response.status.as_u16(), outcome(&json)), (503, code), "{json}");
    assert!(response.number("retry-after") > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_on_one_node_is_readable_on_another() {
    let (cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let user = cluster.api_as(&owner, 1);
    let mut index = 0;
    for round in 0..ROUNDS {
        let (one, other) = (round % 3 + 1, (round + 1 + round % 2) % 3 + 1);
        let text = format!("round {round}");
        index = write(&user, one, &text).await;
        let read = user.on(other).request(LAST).header("Holdfast-Min-Index", index);
        let read = send(read).await;
        assert_eq!(read.status, StatusCode::OK, "{}", read.text());
        assert_eq!(last_text(&read), text, "node {other} reads what node {one} acknowledged");
        assert!(read.number("holdfast-index") >= index);
    }
    let started = Instant::now();
    let beyond = get_since(&user, 1, index + 1_000_000).await;
    assert_unavailable(&beyond, "behind");
    assert!(started.elapsed() < Duration::from_secs(5), "the node respects the client's timeout");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_isolated_node_serves_stale_reads_and_reports_their_age() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let user = cluster.api_as(&owner, 1);
    let index = write(&user, 2, "the last word").await;
    let alone = 1;
    let seen = user.on(alone).request(LAST).header("Holdfast-Min-Index", index);
    assert_eq!(last_text(&send(seen).await), "the last word");
    assert_eq!(get(&user, alone, LAST).await.status, StatusCode::OK);

    cluster.kill_all(&[2, 3]);
    let killed = Instant::now();
    let mut ages = Vec::new();
    eventually("a stale response is two seconds old", async || {
        let since = killed.elapsed();
        let stale = get(&user, alone, LAST_STALE).await;
        assert_eq!(stale.status, StatusCode::OK, "{}", stale.text());
        assert_eq!(last_text(&stale), "the last word");
        assert!(stale.number("holdfast-index") >= index);
        let age = Duration::from_millis(stale.number("holdfast-age-ms") + 1);
        assert!(
            age >= since,
            "freshness cannot have been confirmed since the others died: {age:?}"
        );
        ages.push(age);
        age > Duration::from_secs(2)
    })
    .await;
    assert!(ages.is_sorted(), "{ages:?}");

    let started = Instant::now();
    let current = get(&user, alone, LAST).await;
    assert_unavailable(&current, "unavailable");
    let ahead = get_since(&user, alone, index + 1_000_000).await;
    assert_unavailable(&ahead, "behind");
    assert!(started.elapsed() < Duration::from_secs(5), "the node respects the client's timeout");
    assert_eq!(last_text(&get_since(&user, alone, index).await), "the last word");

    for id in [2, 3] {
        cluster.spawn(id);
    }
    eventually("reads are current again", async || {
        get(&user, alone, LAST).await.status == StatusCode::OK
    })
    .await;
    // The previous wait needs only a quorum, so node 3 may still be starting.
    eventually("node 3 serves reads too", async || {
        user.on(3).request(LAST).send().await.is_ok_and(|read| read.status().is_success())
    })
    .await;
    let index = write(&user, 3, "one more").await;
    assert_eq!(last_text(&get_since(&user, alone, index).await), "one more");
    eventually("stale reads are fresh again", async || {
        get(&user, alone, LAST_STALE).await.number("holdfast-age-ms") < 1_000
    })
    .await;
}
