//! The WebSocket: subscriptions without gaps or duplicates, and ordered sends.

use std::time::Duration;

use engine::{
    config::Limits, fold::event_buffer::BUFFERED_EVENTS_MAX, service::subscription::REPLAY_PAGE,
};
use futures_util::{SinkExt, StreamExt};
use reqwest::Method;
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::Message;

use super::{
    super::{Options, WebSocketTimeouts},
    fresh_key,
    harness::{
        Node, numbers, options, recv_frame, recv_until_close, send_frame, texts, texts_and_others,
        two_users,
    },
};

#[tokio::test]
async fn subscriber_receives_a_message() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let (mut socket, ready) = node.follow(&bob, None).await;
    assert!(ready["cursor"].as_str().unwrap().parse::<u64>().unwrap() > 0);
    let id = node.send(&ann, "@bob", "hi").await;
    let frame = recv_frame(&mut socket).await;
    assert_eq!((&frame["type"], &frame["cursor"]), (&json!("message"), &json!(id)));
    assert_eq!(frame["message"]["conversation"], "@ann");
    assert_eq!(frame["message"]["author"], "ann");
}

#[tokio::test]
async fn subscription_resumes_from_its_cursor_without_gaps_or_duplicates() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let count = REPLAY_PAGE + 3;
    let mut ids = Vec::new();
    for n in 0..count {
        ids.push(node.send(&ann, "@bob", &n.to_string()).await);
    }
    let (mut socket, ready) = node.follow(&bob, Some("0")).await;
    assert_eq!(ready["cursor"], "0");
    node.send(&ann, "@bob", "live").await;
    let seen = texts(&mut socket, count + 1).await;
    let mut expected: Vec<Value> = (0..count).map(|n| n.to_string().into()).collect();
    expected.push("live".into());
    assert_eq!(seen, expected);

    let (mut socket, _) = node.follow(&bob, Some(&ids[count - 2])).await;
    assert_eq!(texts(&mut socket, 2).await, [json!((count - 1).to_string()), json!("live")]);
}

#[tokio::test]
async fn resumed_subscription_replays_non_message_events() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let (socket, ready) = node.follow(&bob, None).await;
    drop(socket);
    node.post("/v1/channels", &ann, json!({"name": "general"})).await;
    node.call(Method::POST, "/v1/channels/general/join", Some(&bob), None).await;
    node.send(&ann, "#general", "hi").await;
    node.post("/v1/channels/general/read", &bob, json!({"upto": 1})).await;
    let (mut socket, _) = node.follow(&bob, ready["cursor"].as_str()).await;
    let mut last = 0;
    for kind in ["channel", "member", "message", "read"] {
        let frame = recv_frame(&mut socket).await;
        assert_eq!(frame["type"], kind, "{frame}");
        let cursor: u64 = frame["cursor"].as_str().unwrap().parse().unwrap();
        assert!(cursor > last);
        last = cursor;
    }
}

#[tokio::test]
async fn cursor_older_than_the_event_buffer_is_replayed_from_the_log() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let (_, before) = node.follow(&bob, None).await;
    node.post("/v1/channels", &ann, json!({"name": "general"})).await;
    let (_, behind) = node.follow(&bob, None).await;
    let count = BUFFERED_EVENTS_MAX + REPLAY_PAGE + 7;
    node.send_many(&ann, "@bob", (0..count).map(|n| n.to_string())).await;

    let (mut socket, _) = node.follow(&bob, behind["cursor"].as_str()).await;
    let (texts, others) = texts_and_others(&mut socket, count).await;
    assert!(texts == numbers(0..count), "every message, once, in order");
    assert!(others.is_empty(), "nothing but messages was missed: {others:?}");

    let (mut socket, _) = node.follow(&bob, before["cursor"].as_str()).await;
    let (texts, others) = texts_and_others(&mut socket, count).await;
    assert!(texts == numbers(0..count), "every message, once, in order");
    // The channel event has been evicted, so the client gets `resync` instead.
    let kinds: Vec<_> = others.iter().map(|frame| &frame["type"]).collect();
    assert_eq!(kinds, ["resync"]);
    // `resync` comes first and does not advance the cursor, so a client that disconnects early gets it again.
    assert_eq!(others[0]["cursor"], before["cursor"]);
}

#[tokio::test]
async fn slow_subscriber_is_closed_with_a_resume_cursor() {
    // The event buffer must overflow before any timeout, however long the sends take.
    let long = Duration::from_secs(600);
    let sockets =
        WebSocketTimeouts { write_timeout: long, ping_interval: long, idle_timeout: long };
    let node = Node::with(&Options { sockets, ..options() });
    let (ann, bob) = two_users(&node).await;
    let (mut slow, _) = node.follow(&bob, None).await;
    // More than the socket buffers and the event buffer hold together.
    let count = BUFFERED_EVENTS_MAX + 2_048;
    node.send_many(&ann, "@bob", (0..count).map(|n| format!("{n:04000}"))).await;
    let (frames, close) = recv_until_close(&mut slow).await;
    let (error, messages) = frames.split_last().unwrap();
    assert_eq!((&error["error"]["code"], &error["retry"]), (&json!("too_slow"), &json!(true)));
    assert_eq!(u16::from(close.code), 1013);
    let reason: Value = serde_json::from_str(&close.reason).unwrap();
    assert_eq!(reason["cursor"], messages.last().unwrap()["cursor"]);
    let (mut socket, _) = node.follow(&bob, reason["cursor"].as_str()).await;
    let next = &texts(&mut socket, 1).await[0];
    assert_eq!(
        next.as_str().unwrap().parse::<usize>().unwrap(),
        messages.len(),
        "no gaps or duplicates"
    );
}

#[tokio::test]
async fn sends_are_acknowledged_and_keep_their_order() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let (mut socket, _) = node.follow(&ann, None).await;
    let keys: Vec<String> = (0..100).map(|_| fresh_key()).collect();
    for (n, key) in keys.iter().enumerate() {
        let mut frame =
            json!({"type": "send", "request_id": key, "to": "@bob", "text": n.to_string()});
        if n > 0 {
            frame["after_request"] = keys[n - 1].as_str().into();
        }
        socket.feed(Message::text(frame.to_string())).await.unwrap();
    }
    socket.flush().await.unwrap();
    let mut acknowledged = Vec::new();
    while acknowledged.len() < keys.len() {
        let frame = recv_frame(&mut socket).await;
        if frame["type"] != "message" {
            assert_eq!(frame["type"], "sent", "{frame}");
            acknowledged.push(frame["request_id"].as_str().unwrap().to_owned());
        }
    }
    acknowledged.sort();
    let mut sorted = keys.clone();
    sorted.sort();
    assert_eq!(acknowledged, sorted);
    let history = node.get("/v1/direct/ann/messages?limit=200", &bob).await;
    let texts: Vec<_> = history.json["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|item| item["text"].as_str().unwrap().parse::<usize>().unwrap())
        .collect();
    assert_eq!(texts, (0..100).collect::<Vec<_>>());
}

#[tokio::test]
async fn socket_is_not_read_while_its_send_pipeline_is_full() {
    let node = Node::start();
    let (ann, _) = two_users(&node).await;
    let (socket, _) = node.follow(&ann, None).await;
    let (mut sink, mut stream) = socket.split();
    node.core.pause(true);
    let at_once = engine::config::size(Limits::DEFAULT.sends_in_flight);
    let count = at_once + 100;
    let give = async {
        for n in 0..count {
            let key = fresh_key();
            let frame =
                json!({"type": "send", "request_id": key, "to": "@bob", "text": n.to_string()});
            sink.send(Message::text(frame.to_string())).await.unwrap();
        }
        while node.core.waiting() < at_once {
            tokio::task::yield_now().await;
        }
        for _ in 0..100 {
            tokio::task::yield_now().await;
            assert_eq!(node.core.waiting(), at_once);
        }
        node.core.pause(false);
    };
    let mut pending = count;
    let take = async {
        while pending > 0 {
            let Message::Text(text) = stream.next().await.unwrap().unwrap() else { continue };
            let frame: Value = serde_json::from_str(&text).unwrap();
            assert_ne!(frame["type"], "failed", "{frame}");
            pending -= usize::from(frame["type"] == "sent");
        }
    };
    tokio::join!(give, take);
}

#[tokio::test]
async fn failed_send_reports_whether_to_retry() {
    let node = Node::start();
    let (ann, _) = two_users(&node).await;
    let (mut socket, _) = node.follow(&ann, None).await;
    let key = fresh_key();
    let mut failed = async |frame: Value| {
        send_frame(&mut socket, &frame).await;
        let response = recv_frame(&mut socket).await;
        assert_eq!(response["type"], "failed", "{response}");
        (
            response["error"]["code"].as_str().unwrap().to_owned(),
            response["retry"].as_bool().unwrap(),
        )
    };
    let send = |text: &str| json!({"type": "send", "request_id": key, "to": "@bob", "text": text});
    assert_eq!(failed(send("")).await, ("text_empty".to_owned(), false));
    let mut late = json!({"type": "send", "request_id": fresh_key(), "to": "@bob", "text": "b"});
    late["after_request"] = fresh_key().into();
    assert_eq!(failed(late).await, ("out_of_order".to_owned(), true));
    let mut unknown = send("a");
    unknown["colour"] = "red".into();
    assert_eq!(failed(unknown).await, ("malformed".to_owned(), false));
    let no_key = json!({"type": "send", "request_id": "x", "to": "@bob", "text": "a"});
    assert_eq!(failed(no_key).await, ("request_id_malformed".to_owned(), false));
}

#[tokio::test]
async fn invalid_hello_closes_the_socket_with_a_reason() {
    let node = Node::start();
    node.register("ann").await;
    let cases = [
        (json!({"type": "hello", "token": "x"}), "session_ended", 4401),
        (json!({"type": "hello"}), "malformed", 1008),
        (json!({"type": "send", "request_id": "x"}), "malformed", 1008),
    ];
    for (frame, code, close_code) in cases {
        let mut socket = node.connect().await;
        send_frame(&mut socket, &frame).await;
        let (frames, close) = recv_until_close(&mut socket).await;
        assert_eq!(frames[0]["type"], "error");
        assert_eq!(
            (&frames[0]["error"]["code"], &frames[0]["retry"]),
            (&json!(code), &json!(false))
        );
        assert_eq!(u16::from(close.code), close_code);
    }
}

#[tokio::test]
async fn cursor_past_the_end_of_the_log_is_rejected() {
    let node = Node::start();
    let ann = node.register("ann").await;
    let mut socket = node.connect().await;
    send_frame(&mut socket, &json!({"type": "hello", "token": ann, "after": "1000000"})).await;
    let (frames, _) = recv_until_close(&mut socket).await;
    assert_eq!(frames[0]["error"]["code"], "cursor_ahead");
}

#[tokio::test]
async fn oversized_frame_closes_the_socket() {
    let node = Node::start();
    let ann = node.register("ann").await;
    let (mut socket, _) = node.follow(&ann, None).await;
    let long = Message::text(" ".repeat(engine::config::size(Limits::DEFAULT.frame_bytes) + 1));
    // The node may close before it has read the whole frame.
    if socket.send(long).await.is_ok() {
        let (frames, close) = recv_until_close(&mut socket).await;
        assert_eq!(frames[0]["error"]["code"], "malformed");
        assert_eq!(u16::from(close.code), 1008);
    }
}

#[tokio::test]
async fn ending_a_session_closes_its_sockets_immediately() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let (mut socket, ready) = node.follow(&bob, None).await;
    node.call(Method::POST, "/v1/logout", Some(&bob), None).await;
    node.send(&ann, "@bob", "for another session").await;
    let (frames, close) = recv_until_close(&mut socket).await;
    assert_eq!(frames[0]["error"]["code"], "session_ended", "{frames:?}");
    assert_eq!(frames.len(), 1, "an ended session receives no events");
    assert_eq!(u16::from(close.code), 4401);
    let reason: Value = serde_json::from_str(&close.reason).unwrap();
    assert_eq!(reason, json!({"code": "session_ended", "cursor": ready["cursor"]}));
}

#[tokio::test]
async fn shutdown_closes_sockets_with_a_retryable_error() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let (mut socket, _) = node.follow(&bob, None).await;
    let id = node.send(&ann, "@bob", "last").await;
    assert_eq!(recv_frame(&mut socket).await["cursor"], json!(id));
    node.begin_stop();
    let (frames, close) = recv_until_close(&mut socket).await;
    assert_eq!(
        (&frames[0]["error"]["code"], &frames[0]["retry"]),
        (&json!("draining"), &json!(true))
    );
    assert_eq!(u16::from(close.code), 1001);
    let reason: Value = serde_json::from_str(&close.reason).unwrap();
    assert_eq!(reason, json!({"code": "draining", "cursor": id}));
    node.stop().await;
}

#[tokio::test]
async fn subscriber_receives_only_events_it_may_see() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let carl = node.register("carl").await;
    let (mut socket, _) = node.follow(&carl, None).await;
    node.post("/v1/channels", &ann, json!({"name": "plans", "private": true})).await;
    node.send(&ann, "@bob", "secret").await;
    node.send(&bob, "@carl", "open").await;
    assert_eq!(recv_frame(&mut socket).await["message"]["text"], "open");
    node.post("/v1/channels", &ann, json!({"name": "general"})).await;
    let channel = recv_frame(&mut socket).await;
    assert_eq!(
        (&channel["type"], &channel["channel"]["name"]),
        (&json!("channel"), &json!("general"))
    );
    node.call(Method::POST, "/v1/channels/general/join", Some(&carl), None).await;
    let member = recv_frame(&mut socket).await;
    assert_eq!((&member["type"], &member["user"]), (&json!("member"), &json!("carl")));
    node.post("/v1/direct/bob/read", &carl, json!({"upto": 1})).await;
    let read = recv_frame(&mut socket).await;
    assert_eq!(
        (&read["type"], &read["conversation"], &read["upto"]),
        (&json!("read"), &json!("@bob"), &json!(1))
    );
}
