//! Events for edited and deleted messages, deleted accounts and the cluster status.

use std::{assert_matches, time::Duration};

use chat::{Action, MessageId};
use engine::{
    fold::event_buffer::BUFFERED_EVENTS_MAX, genesis::token_hash,
    service::subscription::REPLAY_PAGE,
};
use futures_util::StreamExt;
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::Message;

use super::{
    super::{Options, WebSocketTimeouts, limits::UNCROWDED_BROWSERS_MAX},
    harness::{
        Node, Socket, cursor_of, hello, options, recv_frame, send_frame, texts_and_others,
        two_users,
    },
};

fn id(text: &str) -> MessageId {
    MessageId(text.parse().unwrap())
}

fn edit(message: &str, text: &str) -> Action {
    Action::Edit { message: id(message), text: text.to_owned() }
}

fn delete(message: &str) -> Action {
    Action::Delete { message: id(message) }
}

/// Creates a channel that Ann and Bob are in and Carl is not, and returns their tokens.
async fn general(node: &Node) -> (String, String, String) {
    let (ann, bob) = two_users(node).await;
    let carl = node.register("carl").await;
    node.post("/v1/channels", &ann, json!({"name": "general"})).await;
    node.post("/v1/channels/general/join", &bob, json!({})).await;
    (ann, bob, carl)
}

/// Receives the next frame and asserts its type.
async fn recv_frame_of_type(socket: &mut Socket, kind: &str) -> Value {
    let frame = recv_frame(socket).await;
    assert_eq!(frame["type"], kind, "{frame}");
    frame
}

#[tokio::test]
async fn an_edit_and_a_deletion_reach_the_members() {
    let node = Node::start();
    let (ann, bob, carl) = general(&node).await;
    let (mut anns, _) = node.follow(&ann, None).await;
    let (mut bobs, _) = node.follow(&bob, None).await;
    let (mut carls, _) = node.follow(&carl, None).await;
    let message = node.send(&ann, "#general", "first").await;
    node.act(&ann, edit(&message, "second")).await;
    let mut cursors = Vec::new();
    for socket in [&mut anns, &mut bobs] {
        let sent = recv_frame_of_type(socket, "message").await;
        let edited = recv_frame_of_type(socket, "edited").await;
        assert_eq!(edited["message"]["id"], message);
        assert_eq!(edited["message"]["seq"], sent["message"]["seq"]);
        assert!(cursor_of(&sent) < cursor_of(&edited));
        cursors.push(cursor_of(&edited));
    }
    // Delete only now: edit events are suppressed once their message is deleted.
    node.act(&ann, delete(&message)).await;
    for (socket, edited) in [&mut anns, &mut bobs].into_iter().zip(cursors) {
        let deleted = recv_frame_of_type(socket, "deleted").await;
        assert_eq!(deleted["message"], node.tombstone(&ann, &message, "#general", 1));
        assert!(edited < cursor_of(&deleted));
    }
    node.send(&ann, "@carl", "the end").await;
    assert_eq!(recv_frame_of_type(&mut carls, "message").await["message"]["text"], "the end");
}

#[tokio::test]
async fn an_edit_shows_the_new_text() {
    let node = Node::start();
    let (ann, bob, _) = general(&node).await;
    let (mut bobs, _) = node.follow(&bob, None).await;
    for to in ["#general", "@bob"] {
        let message = node.send(&ann, to, "first").await;
        let sent = recv_frame_of_type(&mut bobs, "message").await;
        assert_eq!(
            (&sent["message"]["text"], &sent["message"]["edited"]),
            (&json!("first"), &json!(false))
        );
        node.act(&ann, edit(&message, "second")).await;
        let edited = recv_frame_of_type(&mut bobs, "edited").await;
        let mut expected = sent["message"].clone();
        expected["text"] = "second".into();
        expected["edited"] = true.into();
        assert_eq!(edited["message"], expected);
        assert_ne!(edited["cursor"], sent["cursor"]);
    }
}

#[tokio::test]
async fn hiding_a_message_notifies_only_the_users_own_devices() {
    let node = Node::start();
    let (ann, bob, _) = general(&node).await;
    let (mut anns, _) = node.follow(&ann, None).await;
    let (mut bobs, start) = node.follow(&bob, None).await;
    let message = node.send(&ann, "#general", "not for bob").await;
    assert_eq!(recv_frame_of_type(&mut bobs, "message").await["message"]["text"], "not for bob");
    node.act(&bob, delete(&message)).await;
    let hidden = recv_frame_of_type(&mut bobs, "deleted").await;
    let mut tombstone = node.tombstone(&ann, &message, "#general", 1);
    tombstone["hidden"] = true.into();
    assert_eq!(hidden["message"], tombstone);
    let next = node.send(&ann, "#general", "for both").await;
    let after_hidden = recv_frame_of_type(&mut bobs, "message").await;
    assert_eq!(after_hidden["cursor"], json!(next));
    for text in ["not for bob", "for both"] {
        assert_eq!(recv_frame_of_type(&mut anns, "message").await["message"]["text"], text);
    }
    // A replay does not reveal the hidden message either.
    let (mut again, _) = node.follow(&bob, start["cursor"].as_str()).await;
    let first = recv_frame_of_type(&mut again, "message").await;
    assert_eq!(first["cursor"], json!(message));
    assert_eq!(first["message"], tombstone);
    let (mut whole, _) = node.follow(&ann, start["cursor"].as_str()).await;
    assert_eq!(recv_frame_of_type(&mut whole, "message").await["message"]["text"], "not for bob");
}

/// Sends two messages, edits the first and deletes the second. Returns their ids.
async fn changed(node: &Node, ann: &str) -> [String; 2] {
    let edited = node.send(ann, "#general", "a secret").await;
    let deleted = node.send(ann, "#general", "a secret").await;
    node.act(ann, edit(&edited, "harmless")).await;
    node.act(ann, edit(&edited, "open")).await;
    node.act(ann, delete(&deleted)).await;
    [edited, deleted]
}

#[tokio::test]
async fn replay_shows_current_message_contents() {
    let node = Node::start();
    let (ann, bob, _) = general(&node).await;
    let (mut live, start) = node.follow(&bob, None).await;
    let [edited, deleted] = changed(&node, &ann).await;
    // Live events may lag, but never reveal more than a replay.
    for _ in 0..5 {
        recv_frame(&mut live).await;
    }
    let (mut socket, _) = node.follow(&bob, start["cursor"].as_str()).await;
    let first = recv_frame_of_type(&mut socket, "message").await;
    assert_eq!((&first["cursor"], &first["message"]["text"]), (&json!(edited), &json!("open")));
    let second = recv_frame_of_type(&mut socket, "message").await;
    assert_eq!(second["cursor"], json!(deleted));
    assert_eq!(second["message"], node.tombstone(&ann, &deleted, "#general", 2));
    for _ in 0..2 {
        let frame = recv_frame_of_type(&mut socket, "edited").await;
        assert_eq!(
            (&frame["message"]["id"], &frame["message"]["text"]),
            (&json!(edited), &json!("open"))
        );
    }
    let frame = recv_frame_of_type(&mut socket, "deleted").await;
    assert_eq!(frame["message"], second["message"]);
}

#[tokio::test]
async fn log_replay_shows_current_message_contents() {
    let node = Node::start();
    let (ann, bob, _) = general(&node).await;
    let [edited, deleted] = changed(&node, &ann).await;
    let count = BUFFERED_EVENTS_MAX + REPLAY_PAGE;
    node.send_many(&ann, "@bob", (0..count).map(|n| n.to_string())).await;
    let (mut socket, _) = node.follow(&bob, Some("0")).await;
    // `resync` comes first: a client that disconnects during the replay resumes after the missed events.
    let resync = recv_frame_of_type(&mut socket, "resync").await;
    assert_eq!(resync["cursor"], "0", "edits may have been missed");
    let first = recv_frame_of_type(&mut socket, "message").await;
    assert_eq!((&first["cursor"], &first["message"]["text"]), (&json!(edited), &json!("open")));
    let second = recv_frame_of_type(&mut socket, "message").await;
    assert_eq!(second["message"], node.tombstone(&ann, &deleted, "#general", 2));
    let (_, others) = texts_and_others(&mut socket, count).await;
    assert!(others.is_empty(), "{others:?}");
}

#[tokio::test]
async fn account_deletion_is_broadcast() {
    let node = Node::start();
    let (ann, bob, _) = general(&node).await;
    let (mut bobs, start) = node.follow(&bob, None).await;
    let (mut anns, _) = node.follow(&ann, None).await;
    node.send(&ann, "#general", "stays").await;
    let retracted = node.send(&ann, "#general", "goes").await;
    node.act(&ann, delete(&retracted)).await;
    for socket in [&mut bobs, &mut anns] {
        recv_frame_of_type(socket, "message").await;
        recv_frame_of_type(socket, "message").await;
        assert_eq!(recv_frame_of_type(socket, "deleted").await["message"]["author"], "ann");
    }
    node.act(&ann, Action::DeleteAccount { password_generation: 0, erase_messages: false }).await;
    let gone = recv_frame_of_type(&mut bobs, "account").await;
    assert_eq!(
        (&gone["user"], &gone["deleted"], &gone["erased"]),
        (&json!("ann"), &json!(true), &json!(false))
    );
    let (frames, close) = super::harness::recv_until_close(&mut anns).await;
    assert_eq!(frames[0]["error"]["code"], "session_ended", "the account's own sockets close");
    assert_eq!(u16::from(close.code), 4401);
    // A replay no longer reveals the username.
    let (mut again, _) = node.follow(&bob, start["cursor"].as_str()).await;
    let stays = recv_frame_of_type(&mut again, "message").await;
    assert_eq!(
        (&stays["message"]["author"], &stays["message"]["text"]),
        (&json!("deleted user"), &json!("stays"))
    );
    for kind in ["message", "deleted"] {
        let message = &recv_frame_of_type(&mut again, kind).await["message"];
        assert_eq!((&message["id"], &message["author"]), (&json!(retracted), &Value::Null));
    }
}

#[tokio::test]
async fn socket_lasts_as_long_as_its_session_not_its_token() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let access = |n: usize| format!("access token {n}");
    let open = |n: usize| Action::OpenToken { token_hash: token_hash(&access(n)) };
    node.act(&bob, open(0)).await;
    let (mut socket, _) = node.follow(&access(0), None).await;
    // Each token above the limit evicts the oldest one.
    for n in 1..=chat::limits::ACCESS_TOKENS_MAX {
        node.act(&bob, open(n)).await;
    }
    assert_eq!(node.get("/v1/me", &access(0)).await.code(), "session_ended");
    let text = node.send(&ann, "@bob", "still there?").await;
    assert_eq!(recv_frame_of_type(&mut socket, "message").await["cursor"], json!(text));
}

#[tokio::test]
async fn socket_receives_cluster_status_on_request() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let (mut plain, _) = node.follow(&bob, None).await;
    let mut socket = node.connect().await;
    let mut hello_frame = hello(&bob, None);
    hello_frame["cluster"] = true.into();
    send_frame(&mut socket, &hello_frame).await;
    recv_frame_of_type(&mut socket, "ready").await;
    recv_frame_of_type(&mut socket, "alive").await;
    let mut reported = recv_frame_of_type(&mut socket, "cluster").await;
    let status = node.get("/v1/cluster", &bob).await.json;
    reported.as_object_mut().unwrap().remove("type");
    assert_eq!(reported, status, "the first status arrives immediately");

    let id = node.send(&ann, "@bob", "hi").await;
    recv_frame_of_type(&mut socket, "message").await;
    node.core.report();
    let changed = recv_frame_of_type(&mut socket, "cluster").await;
    assert_eq!(changed["nodes"][0]["applied"].to_string(), id);
    assert_eq!(recv_frame_of_type(&mut plain, "message").await["cursor"], json!(id));
    node.send(&ann, "@bob", "again").await;
    recv_frame_of_type(&mut plain, "message").await;
}

#[tokio::test]
async fn cluster_status_subscriber_receives_heartbeat_frames() {
    let sockets = WebSocketTimeouts {
        ping_interval: Duration::from_millis(50),
        ..WebSocketTimeouts::default()
    };
    let node = Node::with(&Options { sockets, ..options() });
    let bob = node.register("bob").await;
    let mut hello_frame = hello(&bob, None);
    hello_frame["cluster"] = true.into();
    let mut page = node.connect().await;
    send_frame(&mut page, &hello_frame).await;
    let mut heartbeats = 0;
    while heartbeats < 3 {
        let frame = recv_frame(&mut page).await;
        heartbeats += usize::from(frame["type"] == "alive" && frame["next_ms"] == 50);
    }
    // Other clients receive only pings.
    let (mut plain, _) = node.follow(&bob, None).await;
    for _ in 0..3 {
        assert_matches!(plain.next().await, Some(Ok(Message::Ping(_))));
    }
}

#[tokio::test]
async fn a_crowded_node_sends_status_and_cursor_with_rarer_heartbeats() {
    let sockets = WebSocketTimeouts {
        ping_interval: Duration::from_millis(400),
        // The pages do not respond to pings.
        idle_timeout: Duration::from_secs(600),
        ..WebSocketTimeouts::default()
    };
    let node = Node::with(&Options { sockets, ..options() });
    let (ann, bob) = two_users(&node).await;
    node.register("carl").await;
    let mut hello_frame = hello(&bob, None);
    hello_frame["cluster"] = true.into();
    let mut pages = Vec::new();
    for count in 1..=UNCROWDED_BROWSERS_MAX + 1 {
        let mut page = node.connect().await;
        send_frame(&mut page, &hello_frame).await;
        recv_frame_of_type(&mut page, "ready").await;
        let alive = recv_frame_of_type(&mut page, "alive").await;
        let expected = if count > UNCROWDED_BROWSERS_MAX { (true, 800) } else { (false, 400) };
        assert_eq!(json!([alive["crowded"], alive["next_ms"]]), json!(expected));
        pages.push(page);
    }
    let page = pages.last_mut().unwrap();
    // Bob cannot see this message, so only a heartbeat advances his cursor past it.
    let id: u64 = node.send(&ann, "@carl", "hello").await.parse().unwrap();
    node.core.report();
    let mut previous = recv_frame_of_type(page, "cluster").await;
    loop {
        let frame = recv_frame(page).await;
        if frame["type"] == "cluster" {
            assert_eq!(previous["type"], "alive");
            if frame["nodes"][0]["applied"].as_u64().unwrap() >= id {
                assert!(cursor_of(&previous) >= id, "{previous}");
                return;
            }
        }
        previous = frame;
    }
}
