//! Reactions, mentions, threads, pins and saved messages, with their events.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::harness::{Node, TestResponse, recv_frame};

/// Creates `#general` with Ann (its creator) and Bob, and returns their tokens.
async fn general(node: &Node) -> (String, String) {
    let (ann, bob) = super::harness::two_users(node).await;
    node.post("/v1/channels", &ann, json!({"name": "general"})).await;
    node.call(Method::POST, "/v1/channels/general/join", Some(&bob), None).await;
    (ann, bob)
}

async fn put(node: &Node, path: &str, token: &str) -> TestResponse {
    node.call(Method::PUT, path, Some(token), None).await
}

async fn delete(node: &Node, path: &str, token: &str) -> TestResponse {
    node.call(Method::DELETE, path, Some(token), None).await
}

/// Receives the next frame and strips its cursor.
async fn recv_without_cursor(socket: &mut super::harness::Socket) -> Value {
    let mut frame = recv_frame(socket).await;
    frame.as_object_mut().unwrap().remove("cursor").unwrap();
    frame
}

#[tokio::test]
async fn reaction_is_broadcast_and_shown_on_the_message() {
    let node = Node::start();
    let (ann, bob) = general(&node).await;
    let id = node.send(&ann, "#general", "lunch?").await;
    let (mut of_ann, _) = node.follow(&ann, None).await;
    let path = format!("/v1/messages/{id}/reactions/%F0%9F%91%8D");
    for _ in 0..2 {
        let reacted = put(&node, &path, &bob).await;
        assert_eq!(reacted.status, StatusCode::OK, "{}", reacted.json);
        assert_eq!(reacted.json["reactions"], json!({"\u{1f44d}": ["bob"]}));
    }
    let frame = |added: bool| {
        json!({"type": "reaction", "conversation": "#general", "id": id, "seq": 1, "user": "bob",
            "emoji": "\u{1f44d}", "given": added})
    };
    assert_eq!(recv_without_cursor(&mut of_ann).await, frame(true));
    let read = node.get("/v1/channels/general/messages", &ann).await;
    assert_eq!(read.json["items"][0]["reactions"], json!({"\u{1f44d}": ["bob"]}));
    assert_eq!(delete(&node, &path, &bob).await.json["reactions"], json!({}));
    assert_eq!(
        recv_without_cursor(&mut of_ann).await,
        frame(false),
        "the duplicate reaction sent no event"
    );

    for (path, code) in [
        (format!("/v1/messages/{id}/reactions/yes"), "emoji_invalid"),
        (format!("/v1/messages/{id}/reactions/%E6%BC%A2"), "emoji_invalid"),
        ("/v1/messages/999/reactions/%F0%9F%91%8D".to_owned(), "no_such_message"),
    ] {
        assert_eq!(put(&node, &path, &bob).await.code(), code, "{path}");
    }
}

#[tokio::test]
async fn mentions_are_detected_counted_and_marked_read() {
    let node = Node::start();
    let (ann, bob) = general(&node).await;
    let (mut of_bob, _) = node.follow(&bob, None).await;
    let text = "@Bob, look:\n```\n@ann\n```";
    let first = node.send(&ann, "#general", text).await;
    let message = recv_frame(&mut of_bob).await["message"].clone();
    assert_eq!((&message["id"], &message["mentions"]), (&json!(first), &json!(["bob"])));
    node.send(&ann, "#general", "`@bob`").await;
    assert_eq!(recv_frame(&mut of_bob).await["message"].get("mentions"), None);
    node.send(&ann, "#general", "lunch, @here").await;
    assert_eq!(recv_frame(&mut of_bob).await["message"]["mentions"], json!(["all"]));
    let counts = async |token: &str| {
        let inbox = node.get("/v1/conversations", token).await;
        let item = &inbox.json["items"][0];
        (item["unread"].as_u64().unwrap(), item["mentions"].as_u64().unwrap())
    };
    assert_eq!((counts(&bob).await, counts(&ann).await), ((3, 2), (0, 0)));
    node.post("/v1/channels/general/read", &bob, json!({"upto": 1})).await;
    let frame = json!({"type": "read", "conversation": "#general", "upto": 1, "unread": 2, "mentions": 1,
            "unread_collapsed": 2, "mentions_collapsed": 1});
    assert_eq!(recv_without_cursor(&mut of_bob).await, frame);

    // A reply notifies the author of its parent.
    let response = json!({"to": "#general", "text": "seen", "reply_to": first});
    let response = node.post("/v1/messages", &bob, response).await;
    assert_eq!(response.json["mentions"], json!(["ann"]), "{}", response.json);
    assert_eq!(counts(&ann).await, (1, 1));
}

#[tokio::test]
async fn thread_can_be_read_separately() {
    let node = Node::start();
    let (ann, bob) = general(&node).await;
    let first = node.send(&ann, "#general", "where?").await;
    let reply = async |token: &str, text: &str, to: &str| {
        let body = json!({"to": "#general", "text": text, "reply_to": to});
        node.post("/v1/messages", token, body).await.json
    };
    let one = reply(&bob, "here", &first).await;
    node.send(&ann, "#general", "something else").await;
    let two = reply(&ann, "thanks", one["id"].as_str().unwrap()).await;
    assert_eq!((&two["thread"], &two["reply_to"]), (&json!(1), &one["id"]));
    for path in ["/v1/channels/general/messages?thread=1", "/v1/channels/general/messages?thread=4"]
    {
        let thread = node.get(path, &bob).await.json;
        let items = thread["items"].as_array().unwrap();
        let texts: Vec<_> = items.iter().map(|item| item["text"].as_str().unwrap()).collect();
        assert_eq!(texts, ["where?", "here", "thanks"], "{path}");
        assert_eq!(items[0]["replies"], 2);
    }
    // The replies remain after the thread's first message is deleted.
    delete(&node, &format!("/v1/messages/{first}"), &ann).await;
    let thread = node.get("/v1/channels/general/messages?thread=1&limit=1&after=0", &bob).await;
    assert_eq!(
        (&thread.json["items"][0]["deleted"], &thread.json["items"][0]["replies"]),
        (&json!(true), &json!(2))
    );
    assert_eq!(thread.json["more_after"], true);
    assert_eq!(node.get("/v1/direct/ann/messages?thread=1", &bob).await.code(), "no_such_message");
}

#[tokio::test]
async fn marking_unread_moves_the_read_marker_back() {
    let node = Node::start();
    let (ann, bob) = general(&node).await;
    let first = node.send(&ann, "#general", "@bob one").await;
    node.send(&ann, "#general", "two").await;
    node.post("/v1/channels/general/read", &bob, json!({"upto": 2})).await;
    let (mut of_bob, _) = node.follow(&bob, None).await;
    let path = format!("/v1/messages/{first}/unread");
    let marked = node.call(Method::POST, &path, Some(&bob), None).await;
    assert_eq!(marked.status, StatusCode::NO_CONTENT, "{}", marked.json);
    let frame = json!({"type": "read", "conversation": "#general", "upto": 0, "unread": 2, "mentions": 1,
            "unread_collapsed": 2, "mentions_collapsed": 1});
    assert_eq!(recv_without_cursor(&mut of_bob).await, frame);
    let inbox = node.get("/v1/conversations", &bob).await;
    assert_eq!(inbox.json["items"][0]["read_upto"], 0);
}

#[tokio::test]
async fn pins_are_broadcast_and_listed() {
    let node = Node::start();
    let (ann, bob) = general(&node).await;
    let id = node.send(&ann, "#general", "the rules").await;
    let (mut of_ann, _) = node.follow(&ann, None).await;
    let path = format!("/v1/messages/{id}/pin");
    assert_eq!(put(&node, &path, &bob).await.json["pinned"], true);
    let frame = |pins: Value| json!({"type": "pins", "conversation": "#general", "pins": pins});
    assert_eq!(recv_without_cursor(&mut of_ann).await, frame(json!([id])));
    let pins = node.get("/v1/channels/general/pins", &ann).await;
    assert_eq!(pins.json["items"][0]["text"], "the rules");
    assert_eq!(delete(&node, &path, &ann).await.json.get("pinned"), None);
    assert_eq!(recv_without_cursor(&mut of_ann).await, frame(json!([])));
    let between = node.send(&ann, "@bob", "hi").await;
    put(&node, &format!("/v1/messages/{between}/pin"), &bob).await;
    assert_eq!(node.get("/v1/direct/ann/pins", &bob).await.json["items"][0]["id"], json!(between));
}

#[tokio::test]
async fn saved_messages_are_private() {
    let node = Node::start();
    let (ann, bob) = general(&node).await;
    let (mut of_bob, _) = node.follow(&bob, None).await;
    let first = node.send(&ann, "#general", "one").await;
    let second = node.send(&ann, "#general", "two").await;
    for _ in 0..2 {
        recv_frame(&mut of_bob).await;
    }
    for id in [&first, &second] {
        let saved = put(&node, &format!("/v1/messages/{id}/saved"), &bob).await;
        assert_eq!(saved.status, StatusCode::NO_CONTENT, "{}", saved.json);
        assert_eq!(
            recv_without_cursor(&mut of_bob).await,
            json!({"type": "saved", "id": id, "saved": true})
        );
    }
    let page = node.get("/v1/me/saved?limit=1", &bob).await.json;
    assert_eq!((&page["items"][0]["text"], &page["next"]), (&json!("two"), &json!(second)));
    let page = node.get(&format!("/v1/me/saved?after={second}"), &bob).await.json;
    assert_eq!((&page["items"][0]["text"], &page["next"]), (&json!("one"), &Value::Null));
    delete(&node, &format!("/v1/messages/{second}/saved"), &bob).await;
    let left = node.get("/v1/me/saved", &bob).await.json["items"].as_array().unwrap().len();
    assert_eq!((left, &node.get("/v1/me/saved", &ann).await.json["items"]), (1, &json!([])));
}

#[tokio::test]
async fn reactions_to_own_messages_are_listed_while_those_are_readable() {
    let node = Node::start();
    let (ann, bob) = super::harness::two_users(&node).await;
    let id = node.send(&ann, "@bob", "**done**").await;
    node.write(&bob, &format!("PUT /v1/messages/{id}/reactions/%F0%9F%91%8D"), json!(null)).await;
    let index = node.service.applied_index();
    for query in ["", "?format=rich"] {
        let message = node.get(&format!("/v1/messages/{id}{query}"), &ann).await.json;
        let listed = node.get(&format!("/v1/me/reactions{query}"), &ann).await.json;
        assert_eq!(listed, json!({"items": [message], "next": null}));
    }
    assert_eq!(node.get("/v1/me/reactions", &bob).await.json["items"], json!([]));

    node.write(&ann, &format!("DELETE /v1/messages/{id}"), json!(null)).await;
    let earlier = node.request(Method::GET, "/v1/me/reactions").header("Holdfast-At-Index", index);
    assert_eq!(TestResponse::of(earlier.bearer_auth(&ann)).await.json["items"], json!([]));
}
