//! Collapsed threads, followed threads, the list of mentions, and marking everything as read.

use reqwest::StatusCode;
use serde_json::{Value, json};

use super::{
    files::upload,
    fresh_key,
    harness::{Node, recv_frame, send_frame, two_users},
};

/// Ann and Bob in `#ops`, where Ann has sent the first message.
struct Channel {
    node: Node,
    ann: String,
    bob: String,
    root: String,
}

impl Channel {
    async fn start() -> Self {
        let node = Node::start();
        let (ann, bob) = two_users(&node).await;
        node.write(&ann, "POST /v1/channels", json!({"name": "ops"})).await;
        node.write(&bob, "POST /v1/channels/ops/join", Value::Null).await;
        let root = node.send(&ann, "#ops", "root").await;
        Self { node, ann, bob, root }
    }

    async fn reply(&self, token: &str, text: &str, thread_only: bool) -> Value {
        let reply =
            json!({"to": "#ops", "text": text, "reply_to": self.root, "thread_only": thread_only});
        self.node.write(token, "POST /v1/messages", reply).await
    }

    /// Returns the response to one of Ann's reads.
    async fn read(&self, path: &str) -> Value {
        self.node.write(&self.ann, &format!("GET {path}"), Value::Null).await
    }
}

/// The values of these keys.
fn pick(object: &Value, keys: &[&str]) -> Value {
    keys.iter().map(|key| object[key].clone()).collect()
}

/// The value of one key in each item of a page.
fn column(page: &Value, key: &str) -> Value {
    page["items"].as_array().unwrap().iter().map(|item| item[key].clone()).collect()
}

#[tokio::test]
async fn thread_only_replies_stay_out_of_the_collapsed_view() {
    let ops = Channel::start().await;
    let quiet = ops.reply(&ops.bob, "@all quiet", true).await;
    let keys = ["thread", "thread_only", "thread_author", "mentions"];
    assert_eq!(pick(&quiet, &keys), json!([1, true, "ann", null]));
    let loud = ops.reply(&ops.bob, "loud", false).await;
    assert_eq!(pick(&loud, &keys), json!([1, null, "ann", ["ann"]]));
    let last = ops.reply(&ops.bob, "@ann look", true).await;

    let path = "/v1/channels/ops/messages";
    assert_eq!(column(&ops.read(path).await, "seq"), json!([1, 2, 3, 4]));
    let page = ops.read(&format!("{path}?collapsed=true")).await;
    assert_eq!(column(&page, "seq"), json!([1, 3]));
    assert_eq!(pick(&page, &["last_seq", "more_after"]), json!([4, false]));
    let summary = pick(&page["items"][0], &["replies", "repliers", "last_reply"]);
    assert_eq!(summary, json!([3, ["bob"], last["time"]]));
    let counts = ["unread", "mentions", "unread_collapsed", "mentions_collapsed"];
    assert_eq!(
        pick(&ops.read("/v1/conversations").await["items"][0], &counts),
        json!([3, 2, 1, 1])
    );

    let deletion = format!("DELETE /v1/messages/{}", last["id"].as_str().unwrap());
    let deleted = ops.node.write(&ops.bob, &deletion, Value::Null).await;
    assert_eq!(pick(&deleted, &["deleted", "thread", "thread_only"]), json!([true, 1, true]));
    let page = ops.read(&format!("{path}?collapsed=true")).await;
    assert_eq!(
        (column(&page, "seq"), &page["items"][0]["last_reply"]),
        (json!([1, 3]), &loud["time"])
    );

    let orphan = json!({"to": "#ops", "text": "x", "thread_only": true});
    let orphan = ops.node.post("/v1/messages", &ops.bob, orphan).await;
    assert_eq!((orphan.status, orphan.code()), (StatusCode::BAD_REQUEST, "malformed"));
}

#[tokio::test]
async fn the_first_reply_names_those_whom_the_root_mentions() {
    let Channel { node, ann, .. } = Channel::start().await;
    let send = async |body| node.write(&ann, "POST /v1/messages", body).await;
    let root = send(json!({"to": "#ops", "text": "@bob @all a question"})).await;
    let reply = json!({"to": "#ops", "text": "more", "reply_to": root["id"], "thread_only": true});
    assert_eq!(send(reply.clone()).await["thread_mentions"], json!(["bob"]));
    assert_eq!(send(reply).await["thread_mentions"], Value::Null);
}

#[tokio::test]
async fn marking_a_reply_as_unread_follows_its_thread_and_leaves_the_channel_read() {
    let ops = Channel::start().await;
    let Channel { node, ann, bob, root } = &ops;
    ops.reply(bob, "one", true).await;
    let second = ops.reply(bob, "@ann two", true).await["id"].as_str().unwrap().to_owned();
    node.write(ann, "POST /v1/read-all", Value::Null).await;
    node.write(ann, &format!("DELETE /v1/messages/{root}/follow"), Value::Null).await;
    let (mut socket, _) = node.follow(ann, None).await;
    for (id, unread, read_upto) in [(&second, 1, 2), (root, 2, 1)] {
        node.write(ann, &format!("POST /v1/threads/{id}/unread"), Value::Null).await;
        let keys = ["type", "following", "unread", "mentions", "read_upto"];
        let expected = json!(["thread", true, unread, 1, read_upto]);
        assert_eq!(pick(&recv_frame(&mut socket).await, &keys), expected);
    }
    assert_eq!(column(&ops.read("/v1/conversations").await, "unread"), json!([0]));
}

#[tokio::test]
async fn a_followed_thread_has_its_own_read_marker() {
    let ops = Channel::start().await;
    let Channel { node, ann, bob, root } = &ops;
    ops.reply(bob, "one", true).await;
    ops.reply(bob, "@ann two", true).await;
    let (mut socket, _) = node.follow(ann, None).await;
    node.write(ann, "POST /v1/channels/ops/read", json!({"upto": 1})).await;
    let frame = recv_frame(&mut socket).await;
    assert_eq!(pick(&frame, &["type", "unread", "unread_collapsed"]), json!(["read", 2, 0]));
    node.write(ann, "POST /v1/channels/ops/read", json!({"upto": 3})).await;
    recv_frame(&mut socket).await;

    let item = json!({"id": root, "conversation": "#ops", "seq": 1, "unread": 2, "mentions": 1,
        "read_upto": 1, "last_seq": 3});
    assert_eq!(
        ops.read("/v1/threads?messages=false").await,
        json!({"items": [item], "next": null})
    );
    let full = &ops.read("/v1/threads?unread=true&format=rich").await["items"][0];
    assert_eq!((&full["root"]["text"], &full["last"]["seq"]), (&json!("root"), &json!(3)));
    assert!(full["last"]["rich"].is_array(), "{full}");

    let keys = ["type", "id", "following", "unread", "read_upto"];
    node.write(ann, &format!("POST /v1/threads/{root}/read"), json!({"upto": 99})).await;
    assert_eq!(pick(&recv_frame(&mut socket).await, &keys), json!(["thread", root, true, 0, 3]));
    assert_eq!(ops.read("/v1/threads?unread=true").await["items"], json!([]));
    let thread = "/v1/channels/ops/messages?thread=2";
    assert_eq!(pick(&ops.read(thread).await, &["following", "read_upto"]), json!([true, 3]));
    node.write(ann, &format!("DELETE /v1/messages/{root}/follow"), Value::Null).await;
    assert_eq!(pick(&recv_frame(&mut socket).await, &keys), json!(["thread", root, false, 0, 0]));
    assert_eq!(pick(&ops.read(thread).await, &["following", "read_upto"]), json!([false, 0]));

    let lone = node.send(bob, "#ops", "no replies yet").await;
    node.write(ann, &format!("PUT /v1/messages/{lone}/follow"), Value::Null).await;
    let listed = ops.read("/v1/threads").await;
    assert_eq!(
        (column(&listed, "id"), listed["items"][0].get("last")),
        (json!([lone]), Some(&Value::Null))
    );
}

#[tokio::test]
async fn mentions_are_listed_and_everything_can_be_marked_as_read() {
    let ops = Channel::start().await;
    let Channel { node, ann, bob, .. } = &ops;
    node.send(bob, "#ops", "@all first").await;
    node.send(ann, "#ops", "@all my own").await;
    node.send(bob, "@ann", "@ann second").await;
    ops.reply(bob, "@ann third", true).await;
    node.write(ann, "POST /v1/channels/ops/read", json!({"upto": 99})).await;
    let page = ops.read("/v1/mentions?limit=2").await;
    assert_eq!(column(&page, "text"), json!(["@ann third", "@ann second"]));
    assert_eq!(column(&page, "unread"), json!([true, true]));
    let rest = ops.read(&format!("/v1/mentions?after={}", page["next"].as_str().unwrap())).await;
    assert_eq!(column(&rest, "text"), json!(["@all first"]));
    assert_eq!((column(&rest, "unread"), &rest["next"]), (json!([null]), &Value::Null));

    let (mut socket, _) = node.follow(ann, None).await;
    node.write(ann, "POST /v1/read-all", Value::Null).await;
    assert_eq!(recv_frame(&mut socket).await["type"], "read_all");
    assert_eq!(column(&ops.read("/v1/mentions").await, "unread"), json!([null, null, null]));
    assert_eq!(column(&ops.read("/v1/conversations").await, "unread"), json!([0, 0]));
    assert_eq!(column(&ops.read("/v1/threads").await, "unread"), json!([0]));
}

#[tokio::test]
async fn the_sender_learns_who_was_not_notified() {
    let ops = Channel::start().await;
    ops.node.register("cy").await;
    assert_eq!(ops.reply(&ops.ann, "@bob @cy @nobody", true).await["not_notified"], json!(["cy"]));
    assert_eq!(ops.reply(&ops.ann, "@bob", true).await.get("not_notified"), None);

    let (mut socket, _) = ops.node.follow(&ops.ann, None).await;
    let send = json!({"type": "send", "request_id": fresh_key(), "to": "#ops", "text": "@cy",
        "reply_to": ops.root, "thread_only": true});
    send_frame(&mut socket, &send).await;
    for _ in 0..2 {
        let frame = recv_frame(&mut socket).await;
        let expected = if frame["type"] == "sent" { json!(["cy"]) } else { Value::Null };
        assert_eq!(
            (&frame["not_notified"], &frame["message"]["thread_only"]),
            (&expected, &json!(true))
        );
    }
}

#[tokio::test]
async fn a_thread_only_reply_can_have_attachments_and_lose_its_caption() {
    let Channel { node, bob, root, .. } = Channel::start().await;
    let file = upload(&node, &bob, "a.txt", b"a".into()).await.json["id"].clone();
    let reply = json!({"to": "#ops", "text": "caption", "reply_to": root, "thread_only": true, "files": [file]});
    let reply = node.write(&bob, "POST /v1/messages", reply).await;
    let edit = format!("PATCH /v1/messages/{}", reply["id"].as_str().unwrap());
    let edited = node.write(&bob, &edit, json!({"text": ""})).await;
    assert_eq!(pick(&edited, &["text", "thread_only", "files"]), json!(["", true, reply["files"]]));
    assert_eq!(edited["files"][0]["id"], file);
}
