//! Per-account shares of a node's capacity: a client at its limit is rejected, and other accounts are still served.

use std::time::Duration;

use chat::FileId;
use engine::{
    config::Limits,
    genesis::token_hash,
    service::{
        Caller, Freshness, RequestContext, Search,
        shares::{DOWNLOADS_PER_ACCOUNT_MAX, SEARCHES_PER_ACCOUNT_MAX},
    },
};
use futures_util::{FutureExt as _, future::join_all};
use reqwest::{Method, StatusCode};
use serde_json::json;
use tokio::{
    io::AsyncWriteExt as _,
    net::TcpStream,
    time::{Instant, sleep},
};
use tokio_tungstenite::{
    client_async,
    tungstenite::{Error, client::IntoClientRequest as _},
};

use super::{
    super::Options,
    fresh_key,
    harness::{
        Node, PASSWORD, TestResponse, eventually, hello, options, recv_frame, recv_until_close,
        send_frame, two_users,
    },
};

const LONG: Duration = Duration::from_secs(60);

fn limited(limits: Limits) -> Node {
    let mut options = Options { limits, request_timeout: LONG, ..options() };
    options.timeouts.body = LONG;
    Node::with(&options)
}

async fn session(node: &Node, token: &str) -> (RequestContext, Caller) {
    let call = node.service.request_context(Instant::now() + LONG);
    let caller = call.caller(token_hash(token)).await.unwrap();
    (call, caller)
}

#[track_caller]
fn assert_exceeded(response: &TestResponse, limit: &str) {
    assert_eq!(
        (response.status, response.code()),
        (StatusCode::TOO_MANY_REQUESTS, "share_exceeded")
    );
    assert_eq!(response.header("retry-after"), "1");
    assert!(response.json["error"]["message"].as_str().unwrap().contains(limit), "{response:?}");
}

#[tokio::test]
async fn an_account_gets_a_third_of_the_websockets() {
    let node = limited(Limits { websockets: 6, ..Limits::DEFAULT });
    let (ann, bob) = two_users(&node).await;
    let open_with_header = async || {
        let mut request = format!("ws://{}/v1/events", node.address).into_client_request().unwrap();
        request.headers_mut().insert("authorization", format!("Bearer {ann}").parse().unwrap());
        client_async(request, TcpStream::connect(node.address).await.unwrap()).await
    };
    let (first, _second) = (node.follow(&ann, None).await, open_with_header().await.unwrap());

    let mut third = node.connect().await;
    send_frame(&mut third, &hello(&ann, None)).await;
    let (frames, close) = tokio::time::timeout(LONG, recv_until_close(&mut third)).await.unwrap();
    assert_eq!(frames[0]["error"]["code"], "share_exceeded");
    assert_eq!((&frames[0]["retry"], u16::from(close.code)), (&json!(true), 1013));
    let Err(Error::Http(rejected)) = open_with_header().await else {
        panic!("a third WebSocket was opened")
    };
    assert_eq!(rejected.status(), StatusCode::TOO_MANY_REQUESTS);

    node.follow(&bob, None).await;
    drop(first);
    eventually(async || open_with_header().await.is_ok()).await;
}

#[tokio::test]
async fn an_account_gets_half_of_the_search_queue() {
    let node = limited(Limits::DEFAULT);
    let (ann, bob) = two_users(&node).await;
    let (call, caller) = session(&node, &ann).await;
    let search = Search { text: "word".to_owned(), ..Search::default() };
    let paused = node.service.pause_searches().await;
    let mut waiting: Vec<_> =
        (0..SEARCHES_PER_ACCOUNT_MAX).map(|_| call.search(caller, &search).boxed()).collect();
    assert!(waiting.iter_mut().all(|search| search.now_or_never().is_none()));
    let flood = join_all((0..80).map(|_| node.get("/v1/search?q=word", &ann))).await;
    flood.iter().for_each(|response| assert_exceeded(response, "32 parallel searches"));

    let (_, other) = session(&node, &bob).await;
    let mut others = call.search(other, &search).boxed();
    assert!((&mut others).now_or_never().is_none(), "the search is queued, not rejected");
    drop(paused);
    waiting.push(others);
    assert!(join_all(waiting).await.iter().all(Result::is_ok));
    assert_eq!(node.get("/v1/search?q=word", &ann).await.status, StatusCode::OK);
}

#[tokio::test]
async fn an_account_gets_half_of_the_request_queue_over_all_its_connections() {
    let node = limited(Limits { queued_requests: 16, sends_in_flight: 5, ..Limits::DEFAULT });
    let (ann, bob) = two_users(&node).await;
    let mut sockets = [node.follow(&ann, None).await.0, node.follow(&ann, None).await.0];
    let send = || json!({"type": "send", "request_id": fresh_key(), "to": "@bob", "text": "a"});
    node.core.pause(true);
    for socket in &mut sockets {
        for _ in 0..4 {
            send_frame(socket, &send()).await;
        }
    }
    eventually(async || node.core.waiting() == 8).await;

    send_frame(&mut sockets[0], &send()).await;
    let failed = recv_frame(&mut sockets[0]).await;
    assert_eq!(
        (&failed["error"]["code"], &failed["retry"]),
        (&json!("share_exceeded"), &json!(true))
    );
    assert_exceeded(&node.get("/v1/me", &ann).await, "8 unanswered requests");
    let resume = async {
        eventually(async || node.core.waiting() == 9).await;
        node.core.pause(false);
    };
    tokio::join!(node.send(&bob, "@ann", "served"), resume);
    eventually(async || node.get("/v1/me", &ann).await.status == StatusCode::OK).await;
}

#[tokio::test]
async fn slow_bodies_of_one_client_leave_capacity_for_others() {
    const BODY_BYTES: usize = 128 << 10;
    let node = limited(Limits { in_flight_bytes: 1 << 20, ..Limits::DEFAULT });
    let (ann, bob) = two_users(&node).await;
    let mut stalled = Vec::new();
    // Half of the bytes with a session, and a quarter without one.
    for (path, token, count) in [("/v1/messages", ann.as_str(), 4), ("/v1/login", "unknown", 2)] {
        for _ in 0..count {
            let mut stream = TcpStream::connect(node.address).await.unwrap();
            let head = format!(
                "POST {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\n\
                 Content-Type: application/json\r\nContent-Length: {BODY_BYTES}\r\n\r\n"
            );
            stream.write_all(head.as_bytes()).await.unwrap();
            stalled.push(stream);
        }
    }
    let in_flight = format!("holdfast_http_in_flight_bytes {}\n", 6 * BODY_BYTES);
    eventually(async || node.service.metrics_text().contains(&in_flight)).await;

    let login = async || {
        let body = json!({"name": "ann", "password": PASSWORD});
        node.call(Method::POST, "/v1/login", None, Some(body)).await
    };
    assert_exceeded(&node.get("/v1/me", &ann).await, "an account may have at most 512 KiB");
    assert_exceeded(&login().await, "an address without a session may have at most 256 KiB");
    node.send(&bob, "@ann", "served").await;
    assert_eq!(node.call(Method::GET, "/healthz", None, None).await.status, StatusCode::OK);
    drop(stalled);
    eventually(async || login().await.status == StatusCode::OK).await;
}

#[tokio::test]
async fn stalled_downloads_count_against_their_account() {
    let node = limited(Limits::DEFAULT);
    let (ann, bob) = two_users(&node).await;
    let upload = node.request(Method::POST, "/v1/files").bearer_auth(&ann).body("content");
    let id = TestResponse::of(upload).await.json["id"].as_str().unwrap().to_owned();
    node.post("/v1/messages", &ann, json!({"to": "@bob", "text": "", "files": [id]})).await;
    let (call, caller) = session(&node, &ann).await;
    let download = |_| call.download(caller, FileId(id.parse().unwrap()), 0..7).unwrap();
    let mut stalled: Vec<_> = (0..DOWNLOADS_PER_ACCOUNT_MAX).map(download).collect();

    let path = format!("/v1/files/{id}");
    assert_exceeded(&node.get(&path, &ann).await, "256 parallel downloads");
    assert_eq!(node.get(&path, &bob).await.status, StatusCode::OK);
    stalled.pop();
    assert_eq!(node.get(&path, &ann).await.status, StatusCode::OK);
}

#[tokio::test]
async fn accounts_take_turns_at_point_in_time_reads() {
    let node = limited(Limits::DEFAULT);
    let (ann, bob) = two_users(&node).await;
    let index = node.service.applied_index();
    let call = node.service.request_context(Instant::now() + LONG);
    let read = |token| call.reader(token_hash(token), Freshness::At(index));
    let held = read(&ann).await.unwrap();
    // Ann's next read is waiting before Bob's arrives. Whichever goes first keeps the lock.
    let (mut again, mut other) = (read(&ann).boxed(), read(&bob).boxed());
    for waiting in [&mut again, &mut other] {
        for _ in 0..20 {
            assert!(waiting.now_or_never().is_none(), "the read is queued, not rejected");
            sleep(Duration::from_millis(1)).await;
        }
    }
    drop(held);
    tokio::select! {
        _ = &mut again => panic!("one account went twice in a row"),
        read = other => drop(read.unwrap()),
    }
    again.await.unwrap();
}
