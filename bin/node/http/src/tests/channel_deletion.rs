//! Channel deletion over HTTP and WebSockets.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::{
    admin::start_with_owner,
    fresh_key,
    harness::{Node, Socket, TestResponse, recv_frame, two_users},
};

async fn delete(node: &Node, token: &str, channel: &str) -> TestResponse {
    node.call(Method::DELETE, &format!("/v1/channels/{channel}"), Some(token), None).await
}

async fn leave(node: &Node, token: &str, channel: &str) {
    let path = format!("/v1/channels/{channel}/leave");
    let left = node.call(Method::POST, &path, Some(token), None).await;
    assert_eq!(left.status, StatusCode::NO_CONTENT);
}

/// Reads frames up to the next direct message, each as "type conversation user change".
async fn frames_until_direct_message(socket: &mut Socket) -> Vec<String> {
    let mut frames = Vec::new();
    loop {
        let frame = recv_frame(socket).await;
        if frame["message"]["conversation"].as_str().is_some_and(|to| to.starts_with('@')) {
            return frames;
        }
        let fields = ["type", "conversation", "user", "change"].map(|key| frame[key].as_str());
        frames.push(fields.into_iter().flatten().collect::<Vec<_>>().join(" "));
    }
}

#[tokio::test]
async fn channel_deleted_by_an_owner_is_unreadable() {
    let (node, olga) = start_with_owner().await;
    let (ann, bob) = two_users(&node).await;
    node.post("/v1/channels/general/invites", &olga, json!({"user": "ann"})).await;
    let message = node.send(&ann, "#general", "hunter2").await;
    node.call(Method::PUT, &format!("/v1/messages/{message}/saved"), Some(&ann), None).await;
    let id = node.get("/v1/channels/general", &ann).await.json["id"].clone();
    let before = node.service.applied_index();
    let (mut of_member, _) = node.follow(&ann, None).await;
    let (mut of_outsider, _) = node.follow(&bob, None).await;
    let paths = [
        "/v1/channels/general/messages",
        "/v1/conversations",
        "/v1/me/saved",
        "/v1/search?q=hunter2",
        &format!("/v1/messages/{message}"),
    ];
    for path in paths {
        assert!(node.get(path, &ann).await.json.to_string().contains("hunter2"), "{path}");
    }

    assert_eq!(delete(&node, &ann, "general").await.code(), "not_allowed");
    assert_eq!(delete(&node, &olga, "general").await.status, StatusCode::NO_CONTENT);
    assert_eq!(delete(&node, &olga, "general").await.code(), "no_such_channel");
    let cursor = (before + 2).to_string();
    let left = json!({"type": "member", "cursor": cursor, "conversation": "#general", "user": "ann", "change": "left"});
    let deleted =
        json!({"type": "channel_deleted", "cursor": cursor, "conversation": "#general", "id": id});
    assert_eq!(
        [recv_frame(&mut of_member).await, recv_frame(&mut of_member).await],
        [left, deleted.clone()]
    );
    assert_eq!(recv_frame(&mut of_outsider).await, deleted);

    let created = node.post("/v1/channels", &ann, json!({"name": "general"})).await;
    assert_eq!(created.status, StatusCode::CREATED);
    for path in paths {
        let request = node.request(Method::GET, path).bearer_auth(&ann);
        let earlier = TestResponse::of(request.header("Holdfast-At-Index", before)).await;
        for response in [node.get(path, &ann).await, earlier] {
            assert!(!response.status.is_server_error(), "{path}: {response:?}");
            assert!(!response.json.to_string().contains("hunter2"), "{path}: {response:?}");
        }
    }
    let audited = &node.get("/v1/admin/audit", &olga).await.json["items"][1];
    assert_eq!([&audited["act"], &audited["channel"]], ["delete_channel", "general"]);
}

#[tokio::test]
async fn only_members_learn_that_a_private_channel_was_deleted() {
    let (node, olga) = start_with_owner().await;
    let (ann, bob) = two_users(&node).await;
    let cursor = node.service.applied_index().to_string();
    node.post("/v1/channels", &ann, json!({"name": "board", "private": true})).await;
    node.post("/v1/channels/board/invites", &ann, json!({"user": "bob"})).await;
    node.send(&ann, "#board", "secret").await;
    assert_eq!(delete(&node, &olga, "board").await.code(), "no_such_channel");
    leave(&node, &bob, "board").await;
    leave(&node, &ann, "board").await;
    node.send(&ann, "@bob", "end").await;
    node.send(&ann, "@olga", "end").await;

    // These subscribers resume from before the channel existed.
    for (token, expected) in [
        (&ann, &["member #board ann left", "channel_deleted #board"][..]),
        (&bob, &["member #board bob left"]),
        (&olga, &[]),
    ] {
        let (mut socket, _) = node.follow(token, Some(&cursor)).await;
        assert_eq!(frames_until_direct_message(&mut socket).await, expected);
    }
    let created = node.post("/v1/channels", &olga, json!({"name": "board"})).await;
    assert_eq!(created.status, StatusCode::CREATED);
}

#[tokio::test]
async fn a_send_retried_after_its_channel_was_deleted_gets_its_first_outcome() {
    let (node, olga) = start_with_owner().await;
    let key = fresh_key();
    let send = || {
        let request = node.request(Method::POST, "/v1/messages").bearer_auth(&olga);
        let body = json!({"to": "#general", "text": "hello"});
        TestResponse::of(request.header("Idempotency-Key", &key).json(&body))
    };
    let first = send().await.json;
    delete(&node, &olga, "general").await;
    let retry = send().await;
    assert!(retry.status.is_success(), "{retry:?}");
    for key in ["id", "conversation", "seq", "author", "time"] {
        assert_eq!(retry.json[key], first[key], "{key}");
    }
    assert_eq!((&retry.json["deleted"], &retry.json["text"]), (&json!(true), &Value::Null));
}

#[tokio::test]
async fn a_request_with_an_id_spares_another_channel_that_has_taken_the_name() {
    const PATH: &str = "/v1/channels/general";
    let (node, olga) = start_with_owner().await;
    let shown = node.get(PATH, &olga).await.json["id"].clone();
    node.write(&olga, "PATCH /v1/channels/general", json!({"name": "old"})).await;
    node.post("/v1/channels", &olga, json!({"name": "general"})).await;
    let before = node.get(PATH, &olga).await.json;

    for (method, path, body) in [
        (Method::DELETE, PATH, json!({"id": shown})),
        (Method::PATCH, PATH, json!({"id": shown, "retention": 60})),
        (Method::POST, "/v1/channels/general/private", json!({"id": shown})),
    ] {
        let refused = node.call(method, path, Some(&olga), Some(body)).await;
        assert_eq!((refused.status, refused.code()), (StatusCode::CONFLICT, "channel_differs"));
    }
    assert_eq!(node.get(PATH, &olga).await.json, before);

    // The retry gets the first outcome, although the name has moved on again.
    let (key, body) = (fresh_key(), json!({"id": before["id"]}));
    for status in [StatusCode::CREATED, StatusCode::CONFLICT] {
        let request = node.request(Method::DELETE, PATH).bearer_auth(&olga).json(&body);
        let deleted = TestResponse::of(request.header("Idempotency-Key", &key)).await;
        assert_eq!(deleted.status, StatusCode::NO_CONTENT);
        assert_eq!(
            node.post("/v1/channels", &olga, json!({"name": "general"})).await.status,
            status
        );
    }
}
