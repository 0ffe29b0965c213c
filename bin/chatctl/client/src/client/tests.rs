//! Client tests against mock nodes on loopback that crash, hang, reject requests and lose responses.

use std::{
    assert_matches,
    sync::atomic::{AtomicUsize, Ordering::SeqCst},
};

use futures_util::{SinkExt, StreamExt};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::mpsc,
};
use tokio_tungstenite::{accept_async, tungstenite::Message as Frame};

mod resolver;
mod slash_commands;
mod slow_requests;
mod socket_mode;
mod streams;

use serde_json::json;

use super::*;
use crate::{Ended, Event, EventKind, HistoryQuery, Load, LoadEvent, Message, Outgoing, Target};

/// A mock node's reaction to one request.
enum Reply {
    Respond(u16, String),
    RespondWithTime(u16, String, &'static str),
    NoContentAfter(Duration),
    Hang,
    Close,
}

/// A request received by a mock node.
#[derive(Clone, Debug)]
struct Request {
    line: String,
    key: Option<String>,
    body: String,
}

/// A mock node: its endpoint and the requests it received.
#[derive(Clone)]
struct Node {
    endpoint: Endpoint,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Node {
    async fn start(reply: impl Fn(usize, &Request) -> Reply + Send + 'static) -> Self {
        Self::start_at("127.0.0.1:0", reply).await
    }

    async fn start_at(
        address: &str,
        reply: impl Fn(usize, &Request) -> Reply + Send + 'static,
    ) -> Self {
        let listener = TcpListener::bind(address).await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let node = Self { endpoint, requests: Arc::default() };
        let requests = Arc::clone(&node.requests);
        tokio::spawn(async move {
            let mut held = Vec::new();
            loop {
                let (mut tcp, _peer) = listener.accept().await.unwrap();
                let Some(request) = read_request(&mut tcp).await else { continue };
                if request.line.starts_with("GET /readyz") {
                    drop(tcp.write_all(b"HTTP/1.1 204 x\r\n\r\n").await);
                    continue;
                }
                let count = {
                    let mut requests = requests.lock().unwrap();
                    requests.push(request.clone());
                    requests.len()
                };
                let (status, body, extra) = match reply(count, &request) {
                    Reply::Respond(status, body) => (status, body, String::new()),
                    Reply::RespondWithTime(status, body, time) => {
                        (status, body, format!("holdfast-time: {time}\r\n"))
                    }
                    Reply::NoContentAfter(delay) => {
                        tokio::time::sleep(delay).await;
                        (204, String::new(), String::new())
                    }
                    Reply::Hang => {
                        held.push(tcp);
                        continue;
                    }
                    Reply::Close => continue,
                };
                let response = format!(
                    "HTTP/1.1 {status} x\r\n{extra}connection: close\r\ncontent-length: {}\r\n\r\n{body}",
                    body.len()
                );
                tcp.write_all(response.as_bytes()).await.unwrap();
            }
        });
        node
    }

    fn requests(&self) -> Vec<Request> {
        self.requests.lock().unwrap().clone()
    }
}

async fn read_request(tcp: &mut TcpStream) -> Option<Request> {
    let mut bytes = Vec::new();
    loop {
        let mut chunk = [0; 4096];
        let read = tcp.read(&mut chunk).await.ok()?;
        if read == 0 {
            return None;
        }
        bytes.extend_from_slice(&chunk[..read]);
        let text = String::from_utf8_lossy(&bytes).into_owned();
        let Some((head, body)) = text.split_once("\r\n\r\n") else { continue };
        let header = |name: &str| {
            let lines = head.lines().filter_map(|line| line.split_once(": "));
            lines.into_iter().find(|(n, _)| n.eq_ignore_ascii_case(name)).map(|(_, v)| v.to_owned())
        };
        let length = header("content-length").map_or(0, |length| length.parse().unwrap());
        if body.len() >= length {
            let line = head.lines().next().unwrap().to_owned();
            return Some(Request { line, key: header("idempotency-key"), body: body.to_owned() });
        }
    }
}

/// An endpoint with no listener.
async fn dead() -> Endpoint {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    format!("http://{}", listener.local_addr().unwrap()).parse().unwrap()
}

fn client(endpoints: Vec<Endpoint>, timeout_ms: u64) -> Client {
    let timeout = Duration::from_millis(timeout_ms);
    Client::new(Options { timeout, token: Some("t".to_owned()), ..Options::new(endpoints) })
        .unwrap()
}

fn bob() -> Target {
    "@bob".parse().unwrap()
}

fn hello() -> Outgoing {
    let text = "hello".to_owned();
    Outgoing { to: bob(), text, reply_to: None, after_request: None, request_id: None }
}

fn message(id: u64) -> String {
    format!(
        r#"{{"id":"{id}","conversation":"@bob","seq":{id},"author":"alice",
            "time":"2026-01-31T12:00:00.123456Z","text":"hello","edited":false,"reply_to":null,
            "reactions":{{}}}}"#
    )
}

fn error_body(code: &str) -> String {
    format!(r#"{{"error":{{"code":"{code}","message":"because","hint":null}}}}"#)
}

#[tokio::test]
async fn a_lost_response_is_retried_with_the_same_id() {
    let crashing = Node::start(|_, _| Reply::Close).await;
    let healthy = Node::start(|_, _| Reply::Respond(200, message(7))).await;
    let client =
        client(vec![dead().await, crashing.endpoint.clone(), healthy.endpoint.clone()], 5_000);
    let sent = client.send(&hello()).await.unwrap();
    assert_eq!((sent.id, sent.text.as_deref()), (7, Some("hello")));
    let keys: Vec<_> = crashing
        .requests()
        .into_iter()
        .chain(healthy.requests())
        .map(|requests| requests.key)
        .collect();
    assert_eq!(keys.len(), 2);
    assert_eq!(keys[0], keys[1]);
    assert_eq!(sent.request_id.unwrap().to_string(), keys[0].clone().unwrap());
    assert_eq!(sent.request_id.unwrap().get_version_num(), 7);
    // The node that responded is now tried first.
    client.send(&hello()).await.unwrap();
    assert_eq!((crashing.requests().len(), healthy.requests().len()), (1, 2));
    assert_ne!(healthy.requests()[1].key, healthy.requests()[0].key);
}

#[tokio::test]
async fn no_reachable_node_means_nothing_was_done() {
    let client = client(vec![dead().await, dead().await], 150);
    let error = client.send(&hello()).await.unwrap_err();
    assert_matches!(error, ClientError::Unavailable { .. });
    assert_eq!(error.exit_code(), 3);
}

#[tokio::test]
async fn no_quorum_means_nothing_was_done() {
    let node = Node::start(|_, _| Reply::Respond(503, error_body("no_leader"))).await;
    let error = client(vec![node.endpoint.clone()], 150).send(&hello()).await.unwrap_err();
    assert_eq!(error.exit_code(), 3);
}

#[tokio::test]
async fn an_outage_or_a_late_body_is_retried_with_the_same_key() {
    for (status, code) in [(503, "no_leader"), (503, "unavailable"), (408, "body_late")] {
        let node = Node::start(move |count, _| match count {
            1 | 2 => Reply::Respond(status, error_body(code)),
            _ => Reply::Respond(200, message(7)),
        })
        .await;
        let client = client(vec![node.endpoint.clone(), dead().await], 60_000);
        assert_eq!(client.send(&hello()).await.unwrap().id, 7);
        assert!(node.requests().iter().all(|request| request.key == node.requests()[0].key));
    }
}

#[tokio::test]
async fn an_outage_is_reported_immediately_in_fail_fast_mode() {
    let start = "chat is down: start node 3";
    let down = format!(r#"{{"error":{{"code":"unavailable","message":"{start}","hint":null}}}}"#);
    let node = Node::start(move |_, _| Reply::Respond(503, down.clone())).await;
    let script = client(vec![node.endpoint.clone(), dead().await], 300);
    let error = script.send(&hello()).await.unwrap_err();
    assert_eq!((error.to_string(), error.exit_code()), (format!("nothing was done: {start}"), 3));
    let before = node.requests().len();
    script.enable_fail_fast();
    script.send(&hello()).await.unwrap_err();
    assert_eq!(node.requests().len(), before + 1);
    // A partitioned node may report an outage while the others hold an election.
    let other = Node::start(|count, _| match count {
        1 => Reply::Respond(503, error_body("no_leader")),
        _ => Reply::Respond(200, message(7)),
    });
    let interactive = client(vec![node.endpoint, other.await.endpoint], 5_000);
    interactive.enable_fail_fast();
    assert_eq!(interactive.send(&hello()).await.unwrap().id, 7);
}

/// Trap 48: retries are bounded, and report when they end.
#[tokio::test]
async fn a_timeout_is_an_unknown_outcome_only_for_writes() {
    let node = Node::start(|_, _| Reply::Hang).await;
    let client = client(vec![node.endpoint.clone(), dead().await], 200);
    let ClientError::Unknown { request_id, .. } = client.send(&hello()).await.unwrap_err() else {
        panic!("a write without a response has an unknown outcome");
    };
    assert_eq!(node.requests()[0].key.as_deref(), Some(request_id.to_string().as_str()));
    assert_eq!(client.me().await.unwrap_err().exit_code(), 3);
}

#[tokio::test]
async fn an_unknown_outcome_stays_unknown_through_503() {
    let node = Node::start(|count, _| match count {
        1 => Reply::Respond(504, error_body("outcome_unknown")),
        _ => Reply::Respond(503, error_body("no_leader")),
    })
    .await;
    let error = client(vec![node.endpoint], 200).send(&hello()).await.unwrap_err();
    assert_eq!((error.exit_code(), error.code()), (5, "outcome_unknown"));
}

#[tokio::test]
async fn a_401_on_retry_leaves_the_outcome_unknown() {
    // Deleting an account ends its session, so the retry cannot authenticate.
    let crashing = Node::start(|_, _| Reply::Close).await;
    let healthy = Node::start(|_, _| Reply::Respond(401, error_body("session_ended"))).await;
    let both = vec![crashing.endpoint.clone(), healthy.endpoint.clone()];
    let error = client(both, 2_000).delete_account("secret", false).await.unwrap_err();
    assert_eq!((error.exit_code(), error.code()), (5, "outcome_unknown"));
    assert_eq!(crashing.requests()[0].key, healthy.requests()[0].key);
    let error = client(vec![healthy.endpoint], 2_000).send(&hello()).await.unwrap_err();
    assert_eq!((error.exit_code(), error.code()), (1, "session_ended"));
}

#[tokio::test]
async fn a_hanging_node_is_skipped() {
    let hanging = Node::start(|_, _| Reply::Hang).await;
    let healthy = Node::start(|_, _| Reply::Respond(201, message(1))).await;
    let client = client(vec![hanging.endpoint, healthy.endpoint], 10_000);
    let started = std::time::Instant::now();
    client.send(&hello()).await.unwrap();
    assert!(started.elapsed() < Duration::from_secs(5));
}

#[tokio::test]
async fn a_rejection_is_final_and_keeps_its_code() {
    let node = Node::start(|_, _| Reply::Respond(404, error_body("user_unknown"))).await;
    let error = client(vec![node.endpoint.clone()], 1_000).send(&hello()).await.unwrap_err();
    assert_eq!((error.code(), error.exit_code(), node.requests().len()), ("user_unknown", 1, 1));
    assert_eq!(error.to_string(), "because");
}

#[tokio::test]
async fn a_future_id_is_regenerated_unless_the_caller_supplied_it() {
    let time = "2021-01-01T00:00:00.000000Z";
    let node = Node::start(move |count, _| match count {
        2 => Reply::RespondWithTime(201, message(1), time),
        _ => Reply::RespondWithTime(409, error_body("request_id_ahead"), time),
    })
    .await;
    let client = client(vec![node.endpoint.clone()], 2_000);
    let sent = client.send(&hello()).await.unwrap();
    let (seconds, _) = sent.request_id.unwrap().get_timestamp().unwrap().to_unix();
    assert!(seconds.abs_diff(1_609_459_200) < 10, "{seconds}");
    assert_ne!(node.requests()[0].key, node.requests()[1].key);
    let given = Outgoing { request_id: Some(Uuid::now_v7()), ..hello() };
    assert_eq!(client.send(&given).await.unwrap_err().code(), "request_id_ahead");
    assert_eq!(node.requests().len(), 3);
}

#[tokio::test]
async fn paths_and_bodies_follow_the_contract() {
    let node = Node::start(|_, _| Reply::Respond(204, String::new())).await;
    let client = client(vec![node.endpoint.clone()], 1_000);
    client.join("general").await.unwrap();
    client.mark_read(&bob(), 42).await.unwrap();
    drop(client.history(&bob(), HistoryQuery { after: Some(3), ..HistoryQuery::default() }).await);
    drop(client.filter_people(&[("match", "a*&b")], None, 5).await);
    client.set_password("old", "new").await.unwrap();
    client.end_login(7).await.unwrap();
    drop(client.edit(4, "x").await);
    drop(client.delete(4).await);
    drop(client.state_hash(9).await);
    client.invite("general", "bob").await.unwrap();
    let lines: Vec<_> = node.requests().into_iter().map(|requests| requests.line).collect();
    assert_eq!(
        lines,
        [
            "POST /v1/channels/general/join HTTP/1.1",
            "POST /v1/direct/bob/read HTTP/1.1",
            "GET /v1/direct/bob/messages?after=3 HTTP/1.1",
            "GET /v1/users?limit=5&match=a*%26b HTTP/1.1",
            "PUT /v1/me/password HTTP/1.1",
            "DELETE /v1/me/sessions/7 HTTP/1.1",
            "PATCH /v1/messages/4 HTTP/1.1",
            "DELETE /v1/messages/4 HTTP/1.1",
            "GET /v1/cluster/hash?index=9 HTTP/1.1",
            "POST /v1/channels/general/invites HTTP/1.1",
        ]
    );
    assert_eq!(node.requests()[1].body, r#"{"upto":42}"#);
}

/// The mock cluster's state: the messages in order, and the outcome of every id.
#[derive(Default)]
struct Log {
    texts: Vec<String>,
    outcomes: BTreeMap<String, usize>,
}

/// A WebSocket server over a shared log. Each connection closes after `lifetime` sends; the last few take effect
/// without a response.
async fn chat_node(log: Arc<Mutex<Log>>, lifetime: usize, refused: &'static str) -> Endpoint {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
    let connections = AtomicUsize::new(0);
    tokio::spawn(async move {
        loop {
            let (tcp, _peer) = listener.accept().await.unwrap();
            let Ok(mut ws) = accept_async(tcp).await else { continue };
            let count = connections.fetch_add(1, SeqCst);
            let mut left = lifetime + count;
            while let Some(Ok(Frame::Text(text))) = ws.next().await {
                let frame: Value = serde_json::from_str(&text).unwrap();
                let response = if frame["type"] == "hello" {
                    json!({"type": "ready", "cursor": "1"})
                } else {
                    left -= 1;
                    apply(&log, &frame, refused)
                };
                if left == 0 {
                    break;
                }
                // The last responses are lost with the connection.
                if (left > 3 || lifetime > 1000)
                    && ws.send(Frame::text(response.to_string())).await.is_err()
                {
                    break;
                }
            }
        }
    });
    endpoint
}

fn apply(log: &Mutex<Log>, frame: &Value, refused: &str) -> Value {
    let id = frame["request_id"].as_str().unwrap().to_owned();
    let text = frame["text"].as_str().unwrap().to_owned();
    let mut log = log.lock().unwrap();
    let after = frame["after_request"].as_str();
    let fail = |code: &str, retry: bool| json!({"type": "failed", "request_id": id, "retry": retry, "error": {"code": code}});
    if text == refused {
        return fail("text_refused", false);
    }
    if after.is_some_and(|after| !log.outcomes.contains_key(after)) {
        return fail("out_of_order", false);
    }
    let seq = match log.outcomes.get(&id) {
        Some(seq) => *seq,
        // Occasionally fail once without effect.
        None if log.outcomes.len() % 50 == 49 && log.texts.last() != Some(&"hiccup".to_owned()) => {
            log.texts.push("hiccup".to_owned());
            return fail("no_leader", true);
        }
        None => {
            log.texts.retain(|text| text != "hiccup");
            log.texts.push(text.clone());
            let seq = log.texts.len();
            log.outcomes.insert(id.clone(), seq);
            seq
        }
    };
    json!({"type": "sent", "request_id": id, "message":
        {"id": seq.to_string(), "conversation": "#general", "seq": seq, "author": "a", "text": text}})
}

/// A WebSocket server that plays one script per connection and records the `hello` frames.
async fn event_node(scripts: Vec<Vec<Value>>, hellos: Arc<Mutex<Vec<Value>>>) -> Endpoint {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
    tokio::spawn(async move {
        for script in scripts {
            let (tcp, _peer) = listener.accept().await.unwrap();
            let mut ws = accept_async(tcp).await.unwrap();
            let Some(Ok(Frame::Text(hello))) = ws.next().await else { continue };
            hellos.lock().unwrap().push(serde_json::from_str(&hello).unwrap());
            for frame in script {
                ws.send(Frame::text(frame.to_string())).await.unwrap();
            }
        }
    });
    endpoint
}

#[tokio::test]
async fn a_subscription_resumes_at_its_cursor() {
    let hellos = Arc::new(Mutex::new(Vec::new()));
    let ready = |cursor: u64| json!({"type": "ready", "cursor": cursor.to_string()});
    let new = |id: u64| json!({"type": "message", "cursor": id.to_string(), "message": serde_json::from_str::<Value>(&message(id)).unwrap()});
    let first = event_node(
        vec![vec![ready(5), new(6), json!({"type": "later"}), new(8)]],
        Arc::clone(&hellos),
    );
    let second = event_node(vec![vec![ready(8), new(9)]], Arc::clone(&hellos));
    let client = client(vec![first.await, second.await], 1_000);
    let mut follow = client.follow(None);
    let mut ids = Vec::new();
    while ids.len() < 3 {
        let Event { kind, message, .. } = follow.next().await.unwrap();
        if kind == EventKind::Message {
            ids.push(message.unwrap().id);
        }
    }
    assert_eq!(ids, [6, 8, 9]);
    let hellos = hellos.lock().unwrap();
    assert_eq!((&hellos[0]["after"], &hellos[1]["after"]), (&Value::Null, &json!("8")));
    assert_eq!(hellos[0]["token"], "t");
}

#[tokio::test]
async fn resync_keeps_the_cursor_and_repeats_nothing() {
    let hellos = Arc::new(Mutex::new(Vec::new()));
    let ready = |cursor: u64| json!({"type": "ready", "cursor": cursor.to_string()});
    let new = |id: u64| json!({"type": "message", "cursor": id.to_string(), "message": serde_json::from_str::<Value>(&message(id)).unwrap()});
    let resync = |cursor: u64| json!({"type": "resync", "cursor": cursor.to_string()});
    let gone =
        json!({"type": "account", "cursor": "10", "user": "eve", "deleted": true, "erased": true});
    let first = event_node(
        // `resync` precedes the messages that it covers, and the connection closes partway through them.
        vec![vec![ready(5), resync(8), new(6)]],
        Arc::clone(&hellos),
    );
    let second = event_node(
        vec![vec![ready(6), resync(8), new(6), new(7), new(9), gone]],
        Arc::clone(&hellos),
    );
    let client = client(vec![first.await, second.await], 1_000);
    let mut follow = client.follow(Some(5));
    let mut ids = Vec::new();
    let last = loop {
        let event = follow.next().await.unwrap();
        if event.kind == EventKind::Account {
            break event;
        }
        ids.extend(event.message.map(|message| message.id));
    };
    assert_eq!(ids, [6, 7, 9]);
    assert_eq!((last.user.as_deref(), last.erased, last.cursor), (Some("eve"), true, Some(10)));
    assert_eq!(hellos.lock().unwrap()[1]["after"], "6");
}

#[tokio::test]
async fn load_reports_the_outcome_of_every_send() {
    let log = Arc::new(Mutex::new(Log::default()));
    let endpoints = vec![
        chat_node(Arc::clone(&log), 97, "").await,
        dead().await,
        chat_node(Arc::clone(&log), 100_000, "").await,
    ];
    let load = Load {
        to: "#general".parse().unwrap(),
        clients: 2,
        in_flight: 8,
        size_bytes: 50,
        duration: Duration::from_secs(30),
    };
    let (mut open, mut acknowledged, mut unknown) = (BTreeMap::new(), Vec::new(), 0);
    let (stopping, stop) = tokio::sync::watch::channel(false);
    let client = client(endpoints, 2_000);
    client.inner.ids.update_clock(&jiff::Timestamp::now().to_string());
    let observer = |event: &LoadEvent| match &event.ended {
        None => assert!(open.insert(event.request_id, event.client).is_none()),
        Some((ended, _)) => {
            assert_eq!(open.remove(&event.request_id), Some(event.client));
            match ended {
                Ended::Sent { .. } => acknowledged.push(event.request_id.to_string()),
                Ended::Refused { code } => assert_eq!(code, "no_leader"),
                Ended::Unknown { .. } => unknown += 1,
            }
            stopping.send_replace(acknowledged.len() > 200 && unknown > 0);
        }
    };
    client.load(&load, stop, observer).await.unwrap();
    assert!(open.is_empty(), "every send has ended");
    assert!(acknowledged.len() > 200 && unknown > 0, "{} and {unknown}", acknowledged.len());
    let log = log.lock().unwrap();
    assert!(acknowledged.iter().all(|id| log.outcomes.contains_key(id)));
    assert!(log.texts.iter().all(|text| text.len() == 50 || text == "hiccup"));
}

#[tokio::test]
async fn load_fails_without_nodes() {
    let load = Load {
        to: bob(),
        clients: 2,
        in_flight: 1,
        size_bytes: 1,
        duration: Duration::from_millis(50),
    };
    let (_stopping, stop) = tokio::sync::watch::channel(false);
    let error = client(vec![dead().await], 100).load(&load, stop, |_| {}).await.unwrap_err();
    assert_eq!(error.exit_code(), 3);
}

#[tokio::test]
async fn a_subscription_that_never_connects_times_out() {
    let error = client(vec![dead().await], 100).follow(Some(0)).next().await.unwrap_err();
    assert_eq!(error.exit_code(), 3);
}
