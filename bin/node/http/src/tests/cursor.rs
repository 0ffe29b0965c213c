//! `Holdfast-Index` is the log index that a response reflects. A client that subscribes from that index misses
//! nothing and receives nothing that the response already contained.

use std::collections::BTreeMap;

use chat::{Action, Target};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::sync::Notify;

use super::harness::{Node, TestResponse, cursor_of, recv_frame, two_users};

const MESSAGES: u64 = 400;

/// Returns the `seq` of the newest message that a response reflects.
fn newest(path: &str, response: &Value) -> u64 {
    let seq = match path {
        "/v1/channels/general" => &response["last_seq"],
        "/v1/channels" => &response["items"][0]["last_seq"],
        "/v1/conversations" => &response["items"][0]["last"]["seq"],
        _ => &response["last"],
    };
    seq.as_u64().unwrap_or_else(|| panic!("{path}: {response}"))
}

#[tokio::test]
async fn events_continue_from_a_responses_index_under_concurrent_writes() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    node.post("/v1/channels", &ann, json!({"name": "general"})).await;
    node.act(&bob, Action::Join { channel: "general".to_owned() }).await;
    node.send(&ann, "#general", "first").await;
    let (mut socket, _) = node.follow(&ann, Some("0")).await;
    let has_read = Notify::new();
    let writes = async {
        for n in 1..MESSAGES {
            // Every path is read between writes, however the threads are scheduled.
            if n % 50 == 0 {
                has_read.notified().await;
            }
            let (to, text) = (Target::Channel("general".to_owned()), n.to_string());
            let send = Action::Send { to, text, reply_to: None, after_request: None };
            node.act(&ann, send).await;
        }
    };
    let mut seen = Vec::new();
    let reads = async {
        let pages = ["/v1/channels/general/messages?limit=1", "/v1/conversations?limit=1"];
        for path in pages.into_iter().chain(["/v1/channels/general", "/v1/channels"]).cycle() {
            let response = node.get(path, &bob).await;
            let index: u64 = response.header("holdfast-index").parse().unwrap();
            let newest = newest(path.split('?').next().unwrap(), &response.json);
            seen.push((path, index, newest));
            has_read.notify_one();
            if newest == MESSAGES {
                break;
            }
        }
    };
    tokio::join!(writes, reads);

    let mut sent = BTreeMap::new();
    while sent.len() as u64 != MESSAGES {
        let frame = recv_frame(&mut socket).await;
        if frame["type"] == "message" {
            sent.insert(cursor_of(&frame), frame["message"]["seq"].as_u64().unwrap());
        }
    }
    assert!(seen.iter().filter(|(_, _, newest)| *newest < MESSAGES).count() > 4, "{seen:?}");
    for (path, index, newest) in seen {
        let reported = sent.range(..=index).next_back().map(|(_, seq)| *seq);
        assert_eq!(reported, Some(newest), "{path} at {index}");
    }
}

/// A reply may be committed before the response to the original send is written.
#[tokio::test]
async fn write_response_index_is_the_index_of_the_write() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let send = async |token: &str, to: &str| {
        let body = json!({"to": to, "text": "hello"});
        let sent = node.call(Method::POST, "/v1/messages", Some(token), Some(body)).await;
        (sent.header("holdfast-index").to_owned(), sent.json["id"].clone())
    };
    let ((mine, my_id), (theirs, their_id)) = tokio::join!(send(&ann, "@bob"), send(&bob, "@ann"));
    assert_eq!((json!(mine), json!(theirs)), (my_id, their_id));
}

/// Requesting each page at the previous page's index gives a consistent snapshot.
#[tokio::test]
async fn point_in_time_read_reports_its_index() {
    let node = Node::start();
    let (ann, _) = two_users(&node).await;
    let then = node.get("/v1/users?limit=1", &ann).await.header("holdfast-index").to_owned();
    node.register("carl").await;
    let next = node.request(Method::GET, "/v1/users?after=ann").bearer_auth(&ann);
    let next = TestResponse::of(next.header("Holdfast-At-Index", &then)).await;
    assert_eq!(next.json["items"].as_array().unwrap().len(), 1, "{}", next.json);
    assert_eq!(next.header("holdfast-index"), then);
}
