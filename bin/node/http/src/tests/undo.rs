//! The undo period over HTTP and WebSockets.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::{
    admin::start_with_owner,
    harness::{Node, PASSWORD, recv_frame},
};

/// A node whose owner has deleted `#general` during an undo period. Returns the owner's token and the action's path.
async fn after_a_deletion() -> (Node, String, String) {
    let (node, olga) = start_with_owner().await;
    node.write(&olga, "PATCH /v1/admin/settings", json!({"undo_within": 3_600})).await;
    node.send(&olga, "#general", "hello").await;
    node.write(&olga, "DELETE /v1/channels/general", Value::Null).await;
    let path = format!("/v1/undo/{}", node.service.applied_index());
    (node, olga, path)
}

#[tokio::test]
async fn a_restored_channel_returns_to_the_lists_of_open_clients() {
    let (node, olga, path) = after_a_deletion().await;
    let listed = node.get("/v1/undo", &olga).await.json;
    let item = &listed["items"][0];
    assert_eq!(
        [&item["action"], &item["channel"], &item["by"]],
        ["delete_channel", "general", "olga"]
    );
    let time = |key: &str| engine::clock::utc::from_rfc3339(item[key].as_str().unwrap()).unwrap();
    assert_eq!(
        (time("erased_by") - time("until"), &listed["undo_within"]),
        (chat::limits::DAY_US, &json!(3_600))
    );

    node.write(&olga, "POST /v1/channels", json!({"name": "general"})).await;
    let (mut socket, _) = node.follow(&olga, None).await;
    assert_eq!(node.post(&path, &olga, json!({})).await.code(), "channel_exists");
    assert_eq!(
        node.post(&path, &olga, json!({"name": "#Old"})).await.status,
        StatusCode::NO_CONTENT
    );
    let joined = recv_frame(&mut socket).await;
    assert_eq!(
        [&joined["type"], &joined["conversation"], &joined["change"]],
        ["member", "#old", "joined"]
    );
    assert_eq!(recv_frame(&mut socket).await["type"], "channel");
    assert_eq!(
        node.get("/v1/channels/old/messages", &olga).await.json["items"][0]["text"],
        "hello"
    );
    let audited = &node.get("/v1/admin/audit", &olga).await.json["items"][0];
    assert_eq!(
        [&audited["act"], &audited["action"], &audited["channel"]],
        ["undo", "delete_channel", "old"]
    );
}

#[tokio::test]
async fn a_discard_needs_a_full_disk_and_the_password() {
    let (node, olga, path) = after_a_deletion().await;
    let discard = async |body| node.post(&format!("{path}/discard"), &olga, body).await;
    assert_eq!(discard(json!({"password": PASSWORD})).await.code(), "disk_not_full");
    node.core.use_up_room();
    assert_eq!(discard(json!({})).await.code(), "confirmation_required");
    assert_eq!(discard(json!({"password": "something else"})).await.code(), "bad_credentials");
    assert_eq!(discard(json!({"password": PASSWORD})).await.status, StatusCode::NO_CONTENT);
    assert_eq!(node.post(&path, &olga, json!({})).await.code(), "no_such_pending_action");
    assert_eq!(node.core.query(|state| state.texts().count()), 0);
}

#[tokio::test]
async fn a_full_disk_does_not_prevent_an_undo() {
    let (node, olga, path) = after_a_deletion().await;
    node.core.use_up_room();
    assert_eq!(node.post(&path, &olga, json!({})).await.status, StatusCode::NO_CONTENT);
}

#[tokio::test]
async fn a_period_protects_against_the_retention_in_the_same_request() {
    let (node, olga) = start_with_owner().await;
    node.write(&olga, "PATCH /v1/admin/settings", json!({"undo_within": 0})).await;
    let change =
        async |body| node.call(Method::PATCH, "/v1/admin/settings", Some(&olga), Some(body)).await;
    assert_eq!(
        change(json!({"undo_within": 60, "retention": 1})).await.code(),
        "retention_invalid"
    );
    assert_eq!(node.get("/v1/admin/settings", &olga).await.json["undo_within"], 0);
    let changed = change(json!({"undo_within": 60, "retention": 360})).await.json;
    assert_eq!((&changed["undo_within"], &changed["retention"]), (&json!(60), &Value::Null));
    assert_eq!(node.get("/v1/undo", &olga).await.json["items"][0]["period"], 360);
}

#[tokio::test]
async fn an_incoming_webhook_refuses_posts_during_the_period_and_works_after_the_undo() {
    let (node, olga) = start_with_owner().await;
    let hook = json!({"channel": "general", "label": "CI"});
    let hook = node.write(&olga, "POST /v1/hooks", hook).await;
    let url = reqwest::Url::parse(hook["url"].as_str().unwrap()).unwrap();
    let post = async || {
        let request = node.request(Method::POST, url.path()).json(&json!({"text": "alert"}));
        request.send().await.unwrap().text().await.unwrap()
    };
    node.write(&olga, "DELETE /v1/channels/general", Value::Null).await;
    let undo = format!("POST /v1/undo/{}", node.service.applied_index());
    assert_eq!(post().await, "channel_not_found");
    node.write(&olga, &undo, json!({})).await;
    assert_eq!(post().await, "ok");
}
