//! `format=rich`, syntax highlighting, and the agreement of highlighted and notified mentions.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio_tungstenite::client_async;

use super::harness::{Node, Socket, hello, recv_frame, send_frame, two_users};

const BOLD: &str = "**disk** full";

fn bold_tree() -> Value {
    let markup = json!({"type": "markup", "text": "**"});
    let bold =
        json!({"type": "bold", "children": [markup, {"type": "text", "text": "disk"}, markup]});
    json!([{"type": "paragraph", "children": [bold, {"type": "text", "text": " full"}]}])
}

async fn follow_rich(node: &Node, token: &str) -> Socket {
    let stream = TcpStream::connect(node.address).await.unwrap();
    let url = format!("ws://{}/v1/events?format=rich", node.address);
    let mut socket = client_async(url, stream).await.unwrap().0;
    send_frame(&mut socket, &hello(token, None)).await;
    assert_eq!(recv_frame(&mut socket).await["type"], "ready");
    socket
}

#[tokio::test]
async fn every_read_of_messages_has_the_tree_only_on_request() {
    let node = Node::start();
    let (ann, _bob) = two_users(&node).await;
    let id = node.send(&ann, "@bob", BOLD).await;
    for mark in ["pin", "saved"] {
        node.call(Method::PUT, &format!("/v1/messages/{id}/{mark}"), Some(&ann), None).await;
    }
    for (path, pointer) in [
        (format!("/v1/messages/{id}?"), ""),
        ("/v1/direct/bob/messages?".to_owned(), "/items/0"),
        ("/v1/direct/bob/pins?".to_owned(), "/items/0"),
        ("/v1/me/saved?".to_owned(), "/items/0"),
        ("/v1/search?q=disk&".to_owned(), "/items/0"),
        ("/v1/conversations?".to_owned(), "/items/0/last"),
    ] {
        for (format, tree) in [("", Value::Null), ("format=rich", bold_tree())] {
            let response = node.get(&format!("{path}{format}"), &ann).await.json;
            let message = response.pointer(pointer).unwrap();
            assert_eq!((&message["text"], &message["rich"]), (&json!(BOLD), &tree), "{path}");
        }
        assert_eq!(node.get(&format!("{path}format=html"), &ann).await.code(), "malformed");
    }
    let hits = node.get("/v1/search?q=disk&format=rich", &ann).await.json;
    assert_eq!(hits["items"][0]["excerpt"], json!(["", "disk", " full"]));
}

#[tokio::test]
async fn each_subscriber_gets_its_own_format() {
    let node = Node::start();
    let (ann, _bob) = two_users(&node).await;
    node.post("/v1/channels", &ann, json!({"name": "ops"})).await;
    let (mut plain, mut rich) = (node.follow(&ann, None).await.0, follow_rich(&node, &ann).await);
    let key = super::fresh_key();
    let send = json!({"type": "send", "request_id": key, "to": "#ops", "text": BOLD});
    send_frame(&mut rich, &send).await;
    for _acknowledgement_and_event in 0..2 {
        assert_eq!(recv_frame(&mut rich).await["message"]["rich"], bold_tree());
    }
    assert_eq!(recv_frame(&mut plain).await["message"].get("rich"), None);
    node.send(&ann, "#ops", BOLD).await;
    assert_eq!(recv_frame(&mut plain).await["message"].get("rich"), None);
    assert_eq!(recv_frame(&mut rich).await["message"]["rich"], bold_tree());
}

#[tokio::test]
async fn a_name_added_by_an_edit_is_neither_notified_nor_highlighted() {
    let node = Node::start();
    let (ann, _bob) = two_users(&node).await;
    let path = format!("/v1/messages/{}", node.send(&ann, "@bob", "hi...@bob").await);
    node.call(Method::PATCH, &path, Some(&ann), Some(json!({"text": "@bob @all"}))).await;
    let message = node.get(&format!("{path}?format=rich"), &ann).await.json;
    assert_eq!(message["mentions"], json!(["bob"]));
    let expected = json!([{"type": "mention", "text": "@bob", "value": "bob"}, {"type": "text", "text": " @all"}]);
    assert_eq!(message["rich"][0]["children"], expected);
}

#[tokio::test]
async fn code_is_highlighted_only_for_readers_of_an_undeleted_message() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let eve = node.register("eve").await;
    let message = format!(
        "/v1/messages/{}",
        node.send(&ann, "@bob", "```\na\n```\n```sql\nSELECT\n```").await
    );
    let path = format!("{message}/highlights");
    let expected =
        json!([{"tokens": [{"text": "a"}]}, {"tokens": [{"text": "SELECT", "class": "keyword"}]}]);
    assert_eq!(node.get(&path, &bob).await.json["items"], expected);
    assert_eq!(node.get(&path, &eve).await.status, StatusCode::NOT_FOUND);
    node.call(Method::DELETE, &message, Some(&ann), None).await;
    assert_eq!(node.get(&path, &bob).await.json["items"], json!([]));
}
