//! Every limit in `[limits]`: a request at the limit is accepted, and one above it is rejected as
//! `node.example.toml` describes. Rate limits and permits have their own unit tests, and the default body limit is
//! tested in `validation`.

use std::{io, time::Duration};

use engine::config::Limits;
use futures_util::SinkExt;
use reqwest::{Method, StatusCode};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{Instant, sleep},
};
use tokio_tungstenite::{
    client_async,
    tungstenite::{Error, Message},
};

use super::{
    super::{Options, limits},
    harness::{Node, PASSWORD, TestResponse, options, recv_frame, recv_until_close},
};

fn limited(limits: Limits) -> Node {
    Node::with(&Options { limits, ..options() })
}

/// Sends a request without a body. Returns the response status, or `None` if the connection closes.
async fn status_of(node: &Node, head: &str) -> Option<u16> {
    let mut stream = TcpStream::connect(node.address).await.unwrap();
    stream.write_all(head.as_bytes()).await.ok()?;
    let mut response = [0; 12];
    stream.read_exact(&mut response).await.ok()?;
    std::str::from_utf8(&response).unwrap().strip_prefix("HTTP/1.1 ")?.parse().ok()
}

/// Pads JSON with trailing spaces.
fn padded(json: &str, bytes: usize) -> String {
    format!("{json}{}", " ".repeat(bytes - json.len()))
}

/// Waits until the node accepts a connection again.
async fn wait_until_accepting(node: &Node) {
    let deadline = Instant::now() + Duration::from_secs(10);
    while node.client.get(format!("http://{}/healthz", node.address)).send().await.is_err() {
        assert!(Instant::now() < deadline, "no permit was released");
        sleep(Duration::from_millis(5)).await;
    }
}

async fn is_closed(stream: &mut TcpStream) -> bool {
    match stream.read(&mut [0]).await {
        Ok(count) => count == 0,
        Err(error) => error.kind() == io::ErrorKind::ConnectionReset,
    }
}

#[tokio::test]
async fn connection_limit_closes_the_next_connection() {
    for bounds in [
        Limits { connections: 2, ..Limits::DEFAULT },
        Limits { connections_per_address: 2, ..Limits::DEFAULT },
    ] {
        let node = limited(bounds);
        let health = "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n";
        let mut held = Vec::new();
        for _ in 0..2 {
            let mut stream = TcpStream::connect(node.address).await.unwrap();
            stream.write_all(health.as_bytes()).await.unwrap();
            stream.read_exact(&mut [0; 15]).await.unwrap();
            held.push(stream);
        }
        let mut next = TcpStream::connect(node.address).await.unwrap();
        assert!(is_closed(&mut next).await);
        drop(held);
        wait_until_accepting(&node).await;
    }
}

#[tokio::test]
async fn only_anonymous_connections_count_against_their_address() {
    let node = limited(Limits { connections_per_address: 2, ..Limits::DEFAULT });
    let ann = node.register("ann").await;
    let get_me = async |token: &str| {
        let mut stream = TcpStream::connect(node.address).await.unwrap();
        let head = format!(
            "GET /v1/me HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\n\r\n"
        );
        let mut response = [0; 12];
        stream.write_all(head.as_bytes()).await.ok()?;
        stream.read_exact(&mut response).await.ok()?;
        Some((stream, response))
    };
    let mut signed_in = Vec::new();
    for _ in 0..3 {
        let (stream, response) = get_me(&ann).await.unwrap();
        assert_eq!(&response, b"HTTP/1.1 200");
        signed_in.push((stream, node.follow(&ann, None).await));
    }
    // The connection of the registration may still be open, and count as well.
    let anonymous = [get_me("wrong").await, get_me("wrong").await];
    assert_eq!(&anonymous[0].as_ref().unwrap().1, b"HTTP/1.1 401");
    assert!(get_me("wrong").await.is_none());
}

#[tokio::test]
async fn header_count_limit_returns_431() {
    let node = limited(Limits { headers: 20, ..Limits::DEFAULT });
    let head = |count: usize| {
        let more: String = (1..count).map(|n| format!("X-{n}: a\r\n")).collect();
        format!("GET /healthz HTTP/1.1\r\nHost: localhost\r\n{more}\r\n")
    };
    assert_eq!(status_of(&node, &head(20)).await, Some(200));
    assert_eq!(status_of(&node, &head(21)).await, Some(431));
}

#[tokio::test]
async fn header_size_limit_returns_431() {
    let node = limited(Limits { head_bytes: 8_192, ..Limits::DEFAULT });
    let head = |bytes: usize| {
        let start = "GET /healthz HTTP/1.1\r\nHost: localhost\r\nX: ";
        let padding = "a".repeat(bytes - start.len() - 4);
        format!("{start}{padding}\r\n\r\n")
    };
    assert_eq!(status_of(&node, &head(8_192)).await, Some(200));
    assert_eq!(status_of(&node, &head(8_193)).await, Some(431));
}

#[tokio::test]
async fn body_size_limit_is_configurable() {
    let node = limited(Limits { body_bytes: 110_000, ..Limits::DEFAULT });
    let ann = node.register("ann").await;
    let send = async |bytes: usize| {
        let body = padded(r#"{"to":"@bob","text":"a"}"#, bytes);
        let request = node.request(Method::POST, "/v1/messages").bearer_auth(&ann);
        TestResponse::of(request.body(body)).await
    };
    assert_eq!(send(110_000).await.code(), "no_such_user");
    let rejected = send(110_001).await;
    assert_eq!((rejected.status, rejected.code()), (StatusCode::PAYLOAD_TOO_LARGE, "too_large"));
    assert!(rejected.json["error"]["message"].as_str().unwrap().ends_with("107.4 KB"));
}

#[tokio::test]
async fn websocket_limit_returns_busy() {
    let node = limited(Limits { websockets: 2, ..Limits::DEFAULT });
    let held = (node.connect().await, node.connect().await);
    let open = async || {
        let stream = TcpStream::connect(node.address).await.unwrap();
        client_async(format!("ws://{}/v1/events", node.address), stream).await
    };
    let Err(Error::Http(rejected)) = open().await else { panic!("a third WebSocket was opened") };
    assert_eq!(rejected.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(rejected.headers().get("retry-after").unwrap(), "1");
    drop(held);
    let deadline = Instant::now() + Duration::from_secs(10);
    while open().await.is_err() {
        assert!(Instant::now() < deadline, "no permit was released");
        sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn frame_size_limit_is_configurable() {
    let node = limited(Limits { frame_bytes: 110_000, ..Limits::DEFAULT });
    let ann = node.register("ann").await;
    let (mut socket, _) = node.follow(&ann, None).await;
    let frame = |bytes: usize| {
        let key = super::fresh_key();
        let send = format!(r#"{{"type":"send","request_id":"{key}","to":"@bob","text":"a"}}"#);
        Message::text(padded(&send, bytes))
    };
    socket.send(frame(110_000)).await.unwrap();
    let response = recv_frame(&mut socket).await;
    assert_eq!(response["error"]["code"], "no_such_user", "{response}");
    // The node may close before it has read the whole frame.
    if socket.send(frame(110_001)).await.is_ok() {
        let (frames, close) = recv_until_close(&mut socket).await;
        assert_eq!(frames[0]["error"]["code"], "malformed");
        assert!(frames[0]["error"]["message"].as_str().unwrap().contains("110000"));
        assert_eq!(u16::from(close.code), 1008);
    }
}

#[tokio::test]
async fn failed_logins_are_rate_limited_whether_or_not_the_user_exists() {
    let node = limited(Limits { failed_logins_per_name: 2, ..Limits::DEFAULT });
    node.register("ann").await;
    let login = async |name: &str, password: &str| {
        let body = json!({"name": name, "password": password});
        node.call(Method::POST, "/v1/login", None, Some(body)).await
    };
    let mut wait_until_accepting = Vec::new();
    for name in ["ann", "nobody"] {
        // Successful logins are not counted.
        if name == "ann" {
            for _ in 0..3 {
                assert_eq!(login(name, PASSWORD).await.status, StatusCode::OK);
            }
        }
        for _ in 0..2 {
            let wrong = login(name, "wrong horse").await;
            assert_eq!((wrong.status, wrong.code()), (StatusCode::UNAUTHORIZED, "bad_credentials"));
        }
        let rejected = login(name, PASSWORD).await;
        assert_eq!((rejected.status, rejected.code()), (StatusCode::TOO_MANY_REQUESTS, "too_fast"));
        let wait: u64 = rejected.header("retry-after").parse().unwrap();
        assert!((1..=30).contains(&wait), "{wait}");
        wait_until_accepting.push(rejected.json);
    }
    assert_eq!(wait_until_accepting[0], wait_until_accepting[1]);
}

#[tokio::test]
async fn failed_logins_are_rate_limited_per_address() {
    let node = limited(Limits { failed_logins_per_address: 2, ..Limits::DEFAULT });
    let login = async |name: &str| {
        let body = json!({"name": name, "password": "wrong horse"});
        node.call(Method::POST, "/v1/login", None, Some(body)).await.status
    };
    assert_eq!(login("ann").await, StatusCode::UNAUTHORIZED);
    assert_eq!(login("bob").await, StatusCode::UNAUTHORIZED);
    assert_eq!(login("carl").await, StatusCode::TOO_MANY_REQUESTS);
}

#[tokio::test]
async fn password_change_is_rate_limited_like_login() {
    let node = limited(Limits { failed_logins_per_name: 2, ..Limits::DEFAULT });
    let ann = node.register("ann").await;
    let guess = async |password: &str| {
        let body = json!({"password": password, "new_password": "correct horse battery"});
        node.call(Method::PUT, "/v1/me/password", Some(&ann), Some(body)).await.status
    };
    assert_eq!(guess("wrong horse").await, StatusCode::UNAUTHORIZED);
    assert_eq!(guess("wrong horse").await, StatusCode::UNAUTHORIZED);
    assert_eq!(guess(PASSWORD).await, StatusCode::TOO_MANY_REQUESTS);
}

#[test]
fn minimum_websocket_buffer_holds_one_write_batch() {
    let least = engine::config::numeric_settings()
        .find(|bounded| bounded.key == "limits.websocket_buffer_bytes")
        .unwrap()
        .min;
    let frame = engine::config::size(Limits::DEFAULT.frame_bytes);
    assert!(engine::config::size(least) > limits::WRITE_BUFFER_BYTES + frame);
}

#[tokio::test]
async fn an_early_refusal_keeps_the_connection_or_announces_its_close() {
    let (node, bytes_max) = (Node::with(&options()), crate::unread_body::DISCARDED_BYTES_MAX);
    let host = format!("HTTP/1.1\r\nHost: {}\r\n", node.address);
    for (bytes, is_sent) in [(2, true), (bytes_max, true), (bytes_max + 1, false), (2, false)] {
        let mut stream = TcpStream::connect(node.address).await.unwrap();
        let head = format!(
            "POST /v1/messages {host}Authorization: Bearer x\r\nContent-Length: {bytes}\r\n\r\n"
        );
        stream.write_all(head.as_bytes()).await.unwrap();
        if is_sent {
            sleep(Duration::from_millis(20)).await;
            let rest =
                format!("{}GET /healthz {host}Connection: close\r\n\r\n", padded("{}", bytes));
            stream.write_all(rest.as_bytes()).await.unwrap();
        }
        let mut text = String::new();
        stream.read_to_string(&mut text).await.unwrap();
        let (refusal, rest) = text.split_once("\r\n\r\n").unwrap();
        assert!(refusal.starts_with("HTTP/1.1 401"), "{text}");
        assert_eq!(
            [!refusal.contains("connection: close"), rest.ends_with("ok\n")],
            [is_sent; 2],
            "{text}"
        );
    }
}
