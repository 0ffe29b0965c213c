//! Presence and typing indicators.

use std::time::Duration;

use engine::service::presence::WATCHED_USERS_MAX;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{
    admin::{patch, start_with_owner},
    fresh_key,
    harness::{Node, Socket, options, recv_frame, recv_until_close, send_frame, two_users},
};

/// Receives the next frame that is not an event of the log.
async fn next(socket: &mut Socket) -> Value {
    let receive = async {
        loop {
            let frame = recv_frame(socket).await;
            if frame.get("cursor").is_none() {
                return frame;
            }
        }
    };
    timeout(Duration::from_secs(30), receive).await.unwrap()
}

async fn expect_presence(socket: &mut Socket, users: Value) {
    assert_eq!(next(socket).await, json!({"type": "presence", "users": users}));
}

/// Waits until the node has handled all earlier frames, and asserts that none of them caused a response.
async fn sync(socket: &mut Socket) {
    send_frame(socket, &json!({"type": "send", "request_id": "sync"})).await;
    let frame = next(socket).await;
    assert_eq!([&frame["type"], &frame["request_id"]], ["failed", "sync"], "{frame}");
}

async fn open(node: &Node, token: &str, viewing: &str) -> Socket {
    let (mut socket, _) = node.follow(token, None).await;
    send_frame(&mut socket, &json!({"type": "viewing", "conversation": viewing})).await;
    sync(&mut socket).await;
    socket
}

async fn watch(socket: &mut Socket, users: &[&str]) {
    send_frame(socket, &json!({"type": "watch", "users": users})).await;
}

async fn type_in(socket: &mut Socket, conversation: &str) {
    send_frame(socket, &json!({"type": "typing", "conversation": conversation})).await;
    sync(socket).await;
}

async fn set_preference(node: &Node, token: &str, value: &str) {
    let body = Some(json!({"value": value}));
    let set = node.call(Method::PUT, "/v1/me/preferences/presence", Some(token), body).await;
    assert!(set.status.is_success(), "{set:?}");
}

/// Starts a node on which Olga, Ann and Bob are in the private channel `#ops`. Returns their tokens.
async fn private_channel() -> (Node, [String; 3]) {
    let (node, olga) = start_with_owner().await;
    let (ann, bob) = two_users(&node).await;
    node.post("/v1/channels", &olga, json!({"name": "ops", "private": true})).await;
    for user in ["ann", "bob"] {
        let added = node.post("/v1/channels/ops/invites", &olga, json!({"user": user})).await;
        assert!(added.status.is_success(), "{added:?}");
    }
    (node, [olga, ann, bob])
}

#[tokio::test]
async fn watchers_get_the_current_presence_and_its_changes_without_a_leader() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let (mut watcher, _) = node.follow(&ann, None).await;
    watch(&mut watcher, &["Bob", "nobody", "not a name"]).await;
    expect_presence(&mut watcher, json!({"bob": "offline"})).await;
    let (mut of_bob, _) = node.follow(&bob, None).await;
    let index = node.service.applied_index();
    node.core.set_leaderless(true);
    expect_presence(&mut watcher, json!({"bob": "online"})).await;
    for (idle, presence) in [(true, "away"), (false, "online")] {
        send_frame(&mut of_bob, &json!({"type": "idle", "idle": idle})).await;
        expect_presence(&mut watcher, json!({"bob": presence})).await;
    }
    watch(&mut watcher, &["ann", "bob"]).await;
    expect_presence(&mut watcher, json!({"ann": "online"})).await;
    // Bob subscribed to nothing, so he has received nothing.
    sync(&mut of_bob).await;
    assert_eq!(node.service.applied_index(), index);
}

#[tokio::test]
async fn hidden_user_is_offline_and_does_not_type() {
    let (node, [olga, ann, bob]) = private_channel().await;
    set_preference(&node, &bob, "hidden").await;
    let (mut watcher, mut of_bob) =
        (open(&node, &olga, "#ops").await, open(&node, &bob, "#ops").await);
    watch(&mut watcher, &["bob"]).await;
    expect_presence(&mut watcher, json!({"bob": "offline"})).await;
    type_in(&mut of_bob, "#ops").await;
    type_in(&mut open(&node, &ann, "#ops").await, "#ops").await;
    assert_eq!(next(&mut watcher).await["user"], "ann");
    for (value, presence) in [("auto", "online"), ("hidden", "offline")] {
        set_preference(&node, &bob, value).await;
        expect_presence(&mut watcher, json!({"bob": presence})).await;
    }
}

#[tokio::test]
async fn suspended_and_signed_out_users_go_offline() {
    let (node, [olga, ann, bob]) = private_channel().await;
    let (mut of_ann, mut of_bob) =
        (open(&node, &ann, "#ops").await, open(&node, &bob, "#ops").await);
    let mut watcher = open(&node, &olga, "#ops").await;
    watch(&mut watcher, &["ann", "bob"]).await;
    expect_presence(&mut watcher, json!({"ann": "online", "bob": "online"})).await;
    patch(&node, "/v1/admin/users/ann", &olga, json!({"suspended": true})).await;
    expect_presence(&mut watcher, json!({"ann": "offline"})).await;
    node.call(Method::POST, "/v1/logout", Some(&bob), None).await;
    expect_presence(&mut watcher, json!({"bob": "offline"})).await;
    for socket in [&mut of_ann, &mut of_bob] {
        assert_eq!(u16::from(recv_until_close(socket).await.1.code), 4401);
    }
}

#[tokio::test]
async fn typing_reaches_only_other_members_who_view_the_conversation() {
    let (node, [olga, ann, bob]) = private_channel().await;
    let mut viewer = open(&node, &olga, "#ops").await;
    let mut typist = open(&node, &ann, "#ops").await;
    let mut elsewhere = open(&node, &olga, "#general").await;
    let mut kicked = open(&node, &bob, "#ops").await;
    let removed =
        node.call(Method::DELETE, "/v1/channels/ops/members/bob", Some(&olga), None).await;
    assert_eq!(removed.status, StatusCode::NO_CONTENT);
    // A private channel and a missing one get the same silence.
    let (mut outsider, mut lost) =
        (open(&node, &bob, "#ops").await, open(&node, &bob, "#none").await);
    type_in(&mut kicked, "#ops").await;
    type_in(&mut kicked, "#general").await;
    let frame = json!({"type": "typing", "conversation": "#ops", "thread": 12});
    send_frame(&mut typist, &frame).await;
    let expected = json!({"type": "typing", "conversation": "#ops", "user": "ann", "thread": 12});
    assert_eq!(next(&mut viewer).await, expected);
    for socket in [&mut typist, &mut elsewhere, &mut kicked, &mut outsider, &mut lost] {
        sync(socket).await;
    }
}

#[tokio::test]
async fn typing_works_before_the_first_direct_message_but_not_in_an_archived_channel() {
    let (node, [olga, ann, bob]) = private_channel().await;
    let (mut of_bob, mut of_ann) =
        (open(&node, &bob, "@ann").await, open(&node, &ann, "@bob").await);
    let (mut third, mut archived) =
        (open(&node, &olga, "@ann").await, open(&node, &olga, "#ops").await);
    patch(&node, "/v1/channels/ops", &olga, json!({"archived": true})).await;
    type_in(&mut of_ann, "#ops").await;
    type_in(&mut of_ann, "@bob").await;
    let expected = json!({"type": "typing", "conversation": "@ann", "user": "ann"});
    assert_eq!(next(&mut of_bob).await, expected);
    sync(&mut third).await;
    sync(&mut archived).await;
}

#[tokio::test]
async fn flood_keeps_the_socket_the_send_budget_and_the_last_watch() {
    let mut options = options();
    options.limits.requests_per_s = 1;
    let node = Node::with(&options);
    let (ann, _) = two_users(&node).await;
    let (mut socket, _) = node.follow(&ann, None).await;
    for round in 0..200 {
        watch(&mut socket, &["nobody"]).await;
        send_frame(&mut socket, &json!({"type": "viewing", "conversation": null})).await;
        send_frame(&mut socket, &json!({"type": "typing", "conversation": "@bob"})).await;
        send_frame(&mut socket, &json!({"type": "idle", "idle": round % 2 == 0})).await;
    }
    watch(&mut socket, &["bob"; WATCHED_USERS_MAX]).await;
    expect_presence(&mut socket, json!({"bob": "offline"})).await;
    let send = json!({"type": "send", "request_id": fresh_key(), "to": "@bob", "text": "hi"});
    send_frame(&mut socket, &send).await;
    while recv_frame(&mut socket).await["type"] == "message" {}
    let history = node.core.query(|state| state.texts().count());
    assert_eq!(history, 1, "the send was accepted");

    watch(&mut socket, &["bob"; WATCHED_USERS_MAX + 1]).await;
    let (frames, _) = recv_until_close(&mut socket).await;
    let error = &frames.last().unwrap()["error"];
    assert_eq!(error["message"], "presence is limited to 500 users at a time");
}
