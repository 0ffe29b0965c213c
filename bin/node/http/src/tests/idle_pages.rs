//! The cost of a page that is open but unused, in log entries and frames.

use std::time::Duration;

use engine::seal::SealKey;
use reqwest::StatusCode;
use serde_json::{Value, json};

use super::harness::{Node, Socket, hello, options, recv_frame, send_frame, two_users};
use crate::{Options, WebSocketTimeouts, limits::UNCROWDED_BROWSERS_MAX};

async fn renew(node: &Node, token: &str) -> String {
    node.write(token, "POST /v1/token", Value::Null).await["token"].as_str().unwrap().to_owned()
}

async fn open_page(node: &Node, token: &str) -> Socket {
    let (mut page, mut frame) = (node.connect().await, hello(token, None));
    frame["cluster"] = true.into();
    send_frame(&mut page, &frame).await;
    while recv_frame(&mut page).await["type"] != "cluster" {}
    page
}

#[tokio::test]
async fn tokens_are_logged_only_without_a_seal_key() {
    let node = Node::start();
    let login = node.register("ann").await;
    for (has_key, entries) in [(false, 2), (true, 0)] {
        node.service.set_seal_key(has_key.then(SealKey::generate));
        let before = node.service.applied_index();
        let token = renew(&node, &renew(&node, &login).await).await;
        node.follow(&token, None).await;
        assert_eq!(node.service.applied_index() - before, entries);
    }
    let token = renew(&node, &login).await;
    let restored = node.core.query(|state| state.clone().without_sessions());
    assert_eq!(restored.session(&node.service.bearer_hash(&token), 0), None);
    node.write(&token, "POST /v1/logout", Value::Null).await;
    assert_eq!(node.get("/v1/me", &token).await.status, StatusCode::UNAUTHORIZED);
}

#[tokio::test]
async fn a_marker_with_an_index_reaches_other_devices_and_yields_to_marking_as_unread() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let id = node.send(&ann, "@bob", "hello").await;
    let marker = json!({"upto": 1, "as_of": id});
    node.write(&bob, "POST /v1/direct/ann/read", marker.clone()).await;
    node.write(&bob, &format!("POST /v1/messages/{id}/unread"), Value::Null).await;
    node.write(&bob, "POST /v1/direct/ann/read", marker).await;
    assert_eq!(node.get("/v1/me", &bob).await.json["unread"], 1);
    let (mut socket, _) = node.follow(&bob, Some(&id)).await;
    for upto in [1, 0] {
        assert_eq!(recv_frame(&mut socket).await["upto"], upto);
    }
}

#[tokio::test]
async fn a_quiet_page_on_a_crowded_node_gets_only_rare_heartbeats_until_the_cluster_changes() {
    let (ping_interval, idle_timeout) = (Duration::from_millis(100), Duration::from_secs(600));
    let sockets = WebSocketTimeouts { ping_interval, idle_timeout, ..WebSocketTimeouts::default() };
    let node = Node::with(&Options { sockets, ..options() });
    let (ann, bob) = two_users(&node).await;
    node.register("cy").await;
    let mut others = Vec::new();
    for _ in 0..UNCROWDED_BROWSERS_MAX {
        others.push(open_page(&node, &bob).await);
    }
    let mut page = open_page(&node, &bob).await;
    send_frame(&mut page, &json!({"type": "quiet", "quiet": true})).await;
    while recv_frame(&mut page).await["next_ms"] != 600 {}

    // Every heartbeat follows a commit. Only a change of the node's health may add a status.
    let (mut in_a_row, mut frames) = (0, 0);
    while in_a_row < 4 {
        node.send(&ann, "@cy", "hello").await;
        node.core.report();
        let frame = recv_frame(&mut page).await;
        let is_small_heartbeat = frame["type"] == "alive" && frame.to_string().len() < 100;
        (in_a_row, frames) = (if is_small_heartbeat { in_a_row + 1 } else { 0 }, frames + 1);
        assert!(frames < 100, "{frame}");
    }
    node.core.set_feature_level(engine::feature_level::FLOOR_LEVEL);
    while recv_frame(&mut page).await["type"] != "cluster" {}
}
