//! Edited and deleted messages, and rejected sends.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::{
    fresh_key,
    harness::{Node, TestResponse, recv_frame, send_frame},
};

async fn change(
    node: &Node,
    method: Method,
    id: &str,
    token: &str,
    body: Option<Value>,
) -> TestResponse {
    node.call(method, &format!("/v1/messages/{id}"), Some(token), body).await
}

#[tokio::test]
async fn only_the_author_can_edit_and_the_edit_shows_everywhere() {
    let node = Node::start();
    let (ann, bob) = (node.register("ann").await, node.register("bob").await);
    let first = node.send(&ann, "@bob", "helo").await;
    let reply_body = json!({"to": "@bob", "text": "yuo", "reply_to": first});
    let second = node.post("/v1/messages", &ann, reply_body).await.json;
    let id = second["id"].as_str().unwrap();
    for text in ["yo", "you"] {
        let edited = change(&node, Method::PATCH, id, &ann, Some(json!({"text": text}))).await;
        assert_eq!(edited.status, StatusCode::OK, "{}", edited.json);
        assert_eq!((&edited.json["text"], &edited.json["edited"]), (&text.into(), &true.into()));
        for field in ["id", "seq", "author", "time"] {
            assert_eq!(edited.json[field], second[field], "{field}");
        }
        assert_eq!(edited.json["reply_to"], first);
        let mut read = edited.json;
        read["conversation"] = "@ann".into();
        assert_eq!(node.get(&format!("/v1/messages/{id}"), &bob).await.json, read);
        let page = node.get("/v1/direct/ann/messages?after=1", &bob).await;
        assert_eq!(page.json["items"], json!([read]));
        assert_eq!(node.get("/v1/conversations", &bob).await.json["items"][0]["last"], read);
    }
    let rejected = change(&node, Method::PATCH, id, &bob, Some(json!({"text": "x"}))).await;
    assert_eq!((rejected.status, rejected.code()), (StatusCode::FORBIDDEN, "not_author"));
    let rejected = change(&node, Method::PATCH, id, &ann, Some(json!({"text": ""}))).await;
    assert_eq!(rejected.code(), "text_empty");
    for nowhere in ["0", "1", "99999", "x", "-1", "18446744073709551616"] {
        let rejected =
            change(&node, Method::PATCH, nowhere, &ann, Some(json!({"text": "x"}))).await;
        assert_eq!(
            (rejected.status, rejected.code()),
            (StatusCode::NOT_FOUND, "no_such_message"),
            "{nowhere}"
        );
    }
}

fn with_hidden(mut tombstone: Value, hidden: bool) -> Value {
    tombstone["hidden"] = hidden.into();
    tombstone
}

#[tokio::test]
async fn own_message_is_permanently_deleted_for_everyone() {
    let node = Node::start();
    let (ann, bob) = (node.register("ann").await, node.register("bob").await);
    let id = node.send(&ann, "@bob", "secret").await;
    let reply = json!({"to": "@ann", "text": "what?", "reply_to": id});
    let reply = node.post("/v1/messages", &bob, reply).await.json;
    let with_reply = |mut tombstone: Value| {
        tombstone["replies"] = 1.into();
        tombstone["repliers"] = json!(["bob"]);
        tombstone["last_reply"] = reply["time"].clone();
        tombstone["last_reply_seq"] = reply["seq"].clone();
        tombstone
    };
    for _ in 0..2 {
        let deleted = change(&node, Method::DELETE, &id, &ann, None).await;
        assert_eq!(deleted.status, StatusCode::OK);
        let expected = with_reply(node.tombstone(&ann, &id, "@bob", 1));
        assert_eq!(deleted.json, with_hidden(expected, false));
    }
    let seen = with_reply(node.tombstone(&ann, &id, "@ann", 1));
    assert_eq!(node.get(&format!("/v1/messages/{id}"), &bob).await.json, seen);
    let page = node.get("/v1/direct/ann/messages", &bob).await;
    assert_eq!(page.json["items"][0], seen);
    // The reply still refers to it.
    assert_eq!(page.json["items"][1]["id"], reply["id"]);
    assert_eq!(page.json["items"][1]["reply_to"], id);
    assert_eq!(node.get("/v1/me", &bob).await.json["unread"], 0);
    let late = change(&node, Method::PATCH, &id, &ann, Some(json!({"text": "x"}))).await;
    assert_eq!((late.status, late.code()), (StatusCode::CONFLICT, "message_deleted"));
    // A tombstone can be the last message of a conversation.
    let last = node.send(&ann, "@bob", "again").await;
    change(&node, Method::DELETE, &last, &ann, None).await;
    let inbox = node.get("/v1/conversations", &bob).await.json;
    assert_eq!(inbox["items"][0]["last"], node.tombstone(&ann, &last, "@ann", 3));
    assert_eq!(inbox["items"][0]["unread"], 0);
}

#[tokio::test]
async fn another_users_message_is_hidden_only_for_the_caller() {
    let node = Node::start();
    let (ann, bob) = (node.register("ann").await, node.register("bob").await);
    let id = node.send(&ann, "@bob", "hi").await;
    assert_eq!(node.get("/v1/me", &bob).await.json["unread"], 1);
    let hidden = change(&node, Method::DELETE, &id, &bob, None).await;
    assert_eq!(hidden.json, with_hidden(node.tombstone(&ann, &id, "@ann", 1), true));
    assert_eq!(node.get(&format!("/v1/messages/{id}"), &bob).await.json, hidden.json);
    assert_eq!(node.get("/v1/me", &bob).await.json["unread"], 0);
    let unchanged = node.get(&format!("/v1/messages/{id}"), &ann).await.json;
    assert_eq!((&unchanged["text"], &unchanged["edited"]), (&"hi".into(), &false.into()));
    // To other users the message does not exist.
    let eve = node.register("eve").await;
    let rejected = change(&node, Method::DELETE, &id, &eve, None).await;
    assert_eq!((rejected.status, rejected.code()), (StatusCode::NOT_FOUND, "no_such_message"));
    // The mark ends when nobody can read the message any longer.
    change(&node, Method::DELETE, &id, &ann, None).await;
    let gone = node.tombstone(&ann, &id, "@ann", 1);
    assert_eq!(node.get(&format!("/v1/messages/{id}"), &bob).await.json, gone);
    assert_eq!(change(&node, Method::DELETE, &id, &bob, None).await.json, with_hidden(gone, false));
}

#[tokio::test]
async fn edits_and_deletions_reach_the_affected_users() {
    let node = Node::start();
    let (ann, bob) = (node.register("ann").await, node.register("bob").await);
    let id = node.send(&ann, "@bob", "helo").await;
    let (mut anns, _) = node.follow(&ann, None).await;
    let (mut bobs, _) = node.follow(&bob, None).await;
    change(&node, Method::PATCH, &id, &ann, Some(json!({"text": "hello"}))).await;
    for (socket, conversation) in [(&mut anns, "@bob"), (&mut bobs, "@ann")] {
        let frame = recv_frame(socket).await;
        assert_eq!(frame["type"], "edited", "{frame}");
        let message = &frame["message"];
        assert_eq!((&message["id"], &message["text"]), (&Value::from(&*id), &"hello".into()));
        assert_eq!(message["conversation"], conversation);
        assert_eq!(message["edited"], true);
    }
    change(&node, Method::DELETE, &id, &bob, None).await;
    let frame = recv_frame(&mut bobs).await;
    assert_eq!(
        (&frame["type"], &frame["message"]),
        (&"deleted".into(), &with_hidden(node.tombstone(&ann, &id, "@ann", 1), true))
    );
    change(&node, Method::DELETE, &id, &ann, None).await;
    // Ann received no event for Bob's deletion.
    let frame = recv_frame(&mut anns).await;
    assert_eq!(
        (&frame["type"], &frame["message"]),
        (&"deleted".into(), &node.tombstone(&ann, &id, "@bob", 1))
    );
}

#[tokio::test]
async fn retried_edit_is_applied_once() {
    let node = Node::start();
    let (ann, _bob) = (node.register("ann").await, node.register("bob").await);
    let id = node.send(&ann, "@bob", "one").await;
    let key = fresh_key();
    let edit = async |text: &str| {
        let request = node.request(Method::PATCH, &format!("/v1/messages/{id}"));
        let request = request.bearer_auth(&ann).header("Idempotency-Key", &key);
        TestResponse::of(request.json(&json!({"text": text}))).await
    };
    assert_eq!(edit("two").await.json["text"], "two");
    change(&node, Method::PATCH, &id, &ann, Some(json!({"text": "three"}))).await;
    // The retry has no effect and returns the current message.
    assert_eq!(edit("two").await.json["text"], "three");
    assert_eq!(edit("four").await.code(), "request_id_conflict");
}

#[tokio::test]
async fn websocket_continues_after_a_rejected_send() {
    let node = Node::start();
    let (ann, _bob) = (node.register("ann").await, node.register("bob").await);
    let (mut socket, _) = node.follow(&ann, None).await;
    let long = "\u{fc}".repeat(chat::limits::TEXT_BYTES_MAX);
    for (to, text, code) in [
        ("@bob", &*long, "text_too_long"),
        ("bob", "x", "target_malformed"),
        ("", "x", "target_malformed"),
        ("@Not a name", "x", "name_invalid"),
        (&*format!("#{}", "x".repeat(60_000)), "x", "name_invalid"),
        ("@nobody", "x", "no_such_user"),
    ] {
        let (rejected, next) = (fresh_key(), fresh_key());
        let send = json!({"type": "send", "request_id": rejected, "to": to, "text": text});
        send_frame(&mut socket, &send).await;
        let frame = recv_frame(&mut socket).await;
        assert_eq!((&frame["type"], &frame["error"]["code"]), (&"failed".into(), &code.into()));
        assert_eq!(frame["retry"], false);
        let after = json!({
            "type": "send", "request_id": next, "to": "@bob", "text": "y", "after_request": rejected
        });
        send_frame(&mut socket, &after).await;
        // The message and its acknowledgement, in either order.
        for _ in 0..2 {
            let frame = recv_frame(&mut socket).await;
            assert!(frame["type"] == "sent" || frame["type"] == "message", "{frame}");
        }
    }
}
