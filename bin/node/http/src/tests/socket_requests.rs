//! API requests in `request` frames: they have the results, permissions and limits of their HTTP routes.

use std::{collections::BTreeSet, time::Duration};

use engine::config::Limits;
use reqwest::Method;
use serde_json::{Value, json};

use super::{
    super::{Options, limits},
    fresh_key,
    harness::{Node, Socket, TestResponse, eventually, options, recv_frame, send_frame, two_users},
};

const THUMB: &str = "%F0%9F%91%8D";

/// Returns the frame for `METHOD PATH`.
fn frame(id: usize, token: &str, request: &str) -> Value {
    let (method, path) = request.split_once(' ').unwrap();
    json!({"type": "request", "id": id, "method": method, "path": path,
        "headers": {"Authorization": format!("Bearer {token}")}})
}

/// Receives the next result of a request, and skips events.
async fn recv_result(socket: &mut Socket) -> Value {
    loop {
        let frame = recv_frame(socket).await;
        if frame["type"] == "response" || frame["type"] == "use_http" {
            return frame;
        }
    }
}

async fn exchange(socket: &mut Socket, frame: &Value) -> Value {
    send_frame(socket, frame).await;
    let result = recv_result(socket).await;
    assert_eq!(result["id"], frame["id"]);
    result
}

fn rejection(result: &Value) -> (u64, &str) {
    (result["status"].as_u64().unwrap(), result["body"]["error"]["code"].as_str().unwrap())
}

#[tokio::test]
async fn response_equals_the_http_response() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    node.send(&bob, "@ann", "<b>\"hello\"</b>").await;
    let (mut socket, _) = node.follow(&ann, None).await;
    let paths = ["/v1/me", "/v1/direct/bob/messages?limit=1", "/v1/channels/none", "/v1/me?what=1"];
    for (id, path) in paths.into_iter().enumerate() {
        let expected = node.get(path, &ann).await;
        let result = exchange(&mut socket, &frame(id, &ann, &format!("GET {path}"))).await;
        assert_eq!(result["status"], expected.status.as_u16(), "{path}");
        assert_eq!(result["body"], expected.json, "{path}");
        assert_eq!(result["headers"]["holdfast-index"], expected.header("holdfast-index"));
    }
    let mut read = frame(9, &ann, "POST /v1/direct/bob/read");
    (read["headers"]["Content-Type"], read["body"]) =
        ("application/json".into(), json!({"upto": 1}));
    let result = exchange(&mut socket, &read).await;
    assert_eq!((&result["status"], &result["body"]), (&json!(204), &Value::Null));
    assert_eq!(node.get("/v1/me", &ann).await.json["unread"], 0);
}

#[tokio::test]
async fn other_routes_and_headers_are_referred_to_http() {
    let node = Node::start();
    let ann = node.register("ann").await;
    let (mut socket, _) = node.follow(&ann, None).await;
    let mut with_cookie = frame(0, &ann, "POST /v1/token");
    with_cookie["headers"]["Cookie"] = "session=1".into();
    let others = [
        "POST /v1/logout",
        "GET /v1/events",
        "DELETE /v1/me",
        "GET /none",
        "G\nT /v1/me",
        "GET a b",
    ];
    for frame in others.map(|request| frame(0, &ann, request)).iter().chain([&with_cookie]) {
        assert_eq!(exchange(&mut socket, frame).await["type"], "use_http", "{frame}");
    }
    assert_eq!(node.get("/v1/me", &ann).await.status, 200, "nothing was executed");
}

#[tokio::test]
async fn request_needs_its_own_token_and_current_permissions() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    node.write(&ann, "POST /v1/channels", json!({"name": "board", "private": true})).await;
    node.write(&ann, "POST /v1/channels/board/invites", json!({"user": "bob"})).await;
    let id = node.send(&ann, "#board", "secret").await;
    let (mut socket, _) = node.follow(&bob, None).await;
    let history = frame(1, &bob, "GET /v1/channels/board/messages");
    assert_eq!(exchange(&mut socket, &history).await["body"]["items"][0]["text"], "secret");

    let mut anonymous = history.clone();
    anonymous["headers"] = json!({});
    assert_eq!(exchange(&mut socket, &anonymous).await["status"], 401);

    node.write(&ann, &format!("DELETE /v1/messages/{id}"), Value::Null).await;
    let reaction = frame(2, &bob, &format!("PUT /v1/messages/{id}/reactions/{THUMB}"));
    assert_eq!(rejection(&exchange(&mut socket, &reaction).await).1, "message_deleted");

    node.write(&ann, "DELETE /v1/channels/board/members/bob", Value::Null).await;
    assert_eq!(rejection(&exchange(&mut socket, &history).await), (404, "no_such_channel"));
}

#[tokio::test]
async fn write_outlives_its_socket_and_is_not_repeated_by_a_retry_over_http() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let id = node.send(&bob, "@ann", "hello").await;
    let (message, key) = (format!("/v1/messages/{id}"), fresh_key());
    let path = format!("{message}/reactions/{THUMB}");
    let has_reaction = async || node.get(&message, &bob).await.json.to_string().contains('👍');
    let (mut socket, _) = node.follow(&ann, None).await;
    let mut reaction = frame(1, &ann, &format!("PUT {path}"));
    reaction["headers"]["Idempotency-Key"] = key.as_str().into();
    node.core.pause(true);
    send_frame(&mut socket, &reaction).await;
    eventually(async || node.core.waiting() == 1).await;
    drop(socket);
    node.core.pause(false);
    eventually(async || has_reaction().await).await;

    node.write(&ann, &format!("DELETE {path}"), Value::Null).await;
    let retry = node.request(Method::PUT, &path).bearer_auth(&ann).header("idempotency-key", key);
    assert!(TestResponse::of(retry).await.status.is_success());
    assert!(!has_reaction().await);
}

#[tokio::test]
async fn socket_is_not_read_while_the_maximum_of_requests_is_in_flight() {
    let node = Node::with(&Options { request_timeout: Duration::from_secs(60), ..options() });
    let (ann, bob) = two_users(&node).await;
    let id = node.send(&bob, "@ann", "hello").await;
    let (mut socket, _) = node.follow(&ann, None).await;
    let write = format!("PUT /v1/messages/{id}/reactions/{THUMB}");
    // The node responds to this one without the leader, as soon as it reads it.
    let probe = frame(1_000, &ann, "GET /none");
    node.core.pause(true);
    for id in 1..limits::SOCKET_REQUESTS_MAX {
        send_frame(&mut socket, &frame(id, &ann, &write)).await;
    }
    exchange(&mut socket, &probe).await;
    send_frame(&mut socket, &frame(0, &ann, &write)).await;
    send_frame(&mut socket, &probe).await;
    eventually(async || node.core.waiting() == limits::SOCKET_REQUESTS_MAX).await;
    node.core.pause(false);
    let mut ids = Vec::new();
    for _ in 0..=limits::SOCKET_REQUESTS_MAX {
        ids.push(recv_result(&mut socket).await["id"].as_u64().unwrap());
    }
    assert_ne!(ids[0], 1_000, "the probe waited for a free slot");
    assert_eq!(BTreeSet::from_iter(ids).len(), limits::SOCKET_REQUESTS_MAX + 1);
}

#[tokio::test]
async fn response_above_the_size_limit_is_referred_to_http() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    node.send_many(&bob, "@ann", (0..16).map(|_| "a".repeat(15_500))).await;
    let edit = format!("PATCH /v1/messages/{}", node.send(&bob, "@ann", "a").await);
    let (mut socket, _) = node.follow(&ann, None).await;
    let path = "/v1/direct/bob/messages";
    let mut text_bytes = 2;
    for (bytes, kind) in [(0, "response"), (1, "use_http")] {
        let wanted = limits::SOCKET_RESPONSE_BYTES_MAX + bytes;
        let page = loop {
            node.write(&bob, &edit, json!({"text": "a".repeat(text_bytes)})).await;
            let page = node.get(path, &ann).await;
            match page.header("content-length").parse::<usize>().unwrap() {
                actual if actual == wanted => break page.json,
                actual => text_bytes = text_bytes + wanted - actual,
            }
        };
        let result = exchange(&mut socket, &frame(1, &ann, &format!("GET {path}"))).await;
        assert_eq!(result["type"], kind);
        assert!(kind == "use_http" || result["body"] == page);
    }
}

#[tokio::test]
async fn requests_count_against_the_rate_limit() {
    let limits = Limits { requests_per_s: 1, ..Limits::DEFAULT };
    let node = Node::with(&Options { limits, ..options() });
    let ann = node.register("ann").await;
    let (mut socket, _) = node.follow(&ann, None).await;
    let mut results = Vec::new();
    for id in 0..8 {
        results.push(exchange(&mut socket, &frame(id, &ann, "GET /v1/me")).await);
    }
    let limited = results.iter().find(|result| result["status"] == 429).unwrap();
    assert!(limited["headers"]["retry-after"].is_string(), "{limited}");
}
