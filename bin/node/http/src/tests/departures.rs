//! Leaving a private channel, and being removed from it.

use reqwest::StatusCode;
use serde_json::{Value, json};

use super::{
    admin::start_with_owner,
    harness::{Node, recv_frame},
};

/// A node where Ann moderates the private channel `#board`, which also has the owner Olga. Returns their tokens.
async fn board() -> (Node, String, String) {
    let (node, olga) = start_with_owner().await;
    let ann = node.register("ann").await;
    node.write(&ann, "POST /v1/channels", json!({"name": "board", "private": true})).await;
    node.write(&ann, "POST /v1/channels/board/invites", json!({"user": "olga"})).await;
    (node, ann, olga)
}

#[tokio::test]
async fn a_report_counts_the_changed_invites_and_has_the_pending_deletion() {
    let (node, ann, olga) = board().await;
    node.write(&olga, "POST /v1/admin/invites", json!({"channels": ["board"]})).await;
    let remove = "DELETE /v1/channels/board/members/olga";
    assert_eq!(
        node.write(&ann, remove, json!({"report": true})).await,
        json!({"channel_deleted": false, "invites_changed": 1})
    );

    let left = node.write(&ann, "POST /v1/channels/board/leave", json!({"report": true})).await;
    assert_eq!([&left["channel_deleted"], &left["pending"]["last_member_left"]], [true, true]);
    assert_eq!(node.get("/v1/undo", &ann).await.json["items"], json!([left["pending"]]));
    let undo = format!("POST /v1/undo/{}", left["pending"]["id"].as_str().unwrap());
    let (mut socket, _) = node.follow(&ann, None).await;
    node.write(&ann, &undo, json!({})).await;
    assert_eq!(recv_frame(&mut socket).await["change"], "joined");
    let unreported = node.post("/v1/channels/board/leave", &ann, json!({})).await;
    assert_eq!(unreported.status, StatusCode::NO_CONTENT);
}

#[tokio::test]
async fn a_bot_and_the_members_are_told_that_it_leaves_with_its_manager() {
    let (node, ann, olga) = board().await;
    node.write(&olga, "POST /v1/bots", json!({"name": "robot"})).await;
    node.write(&olga, "POST /v1/channels/board/invites", json!({"user": "robot"})).await;
    let token = node.write(&olga, "POST /v1/tokens", json!({"bot": "robot", "label": "x"})).await;
    let (bot, _) = node.follow(token["token"].as_str().unwrap(), None).await;
    let (member, _) = node.follow(&ann, None).await;
    node.write(&olga, "POST /v1/channels/board/leave", Value::Null).await;
    for mut socket in [bot, member] {
        for user in ["robot", "olga"] {
            let frame = recv_frame(&mut socket).await;
            assert_eq!(
                [&frame["type"], &frame["conversation"], &frame["user"], &frame["change"]],
                ["member", "#board", user, "left"]
            );
        }
    }
}
