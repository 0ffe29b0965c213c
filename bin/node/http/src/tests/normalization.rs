//! Normalization of message bodies and names: the result does not depend on the editor or platform that produced
//! them.

use reqwest::{Method, StatusCode};
use serde_json::json;

use super::harness::{Node, PASSWORD, recv_frame, two_users};

#[tokio::test]
async fn line_breaks_and_bom_are_normalized_on_send_and_edit() {
    let node = Node::start();
    let (ann, _bob) = two_users(&node).await;
    let (mut socket, _) = node.follow(&ann, None).await;
    for input in ["one\r\ntwo", "one\rtwo", "one\u{b}two", "one\u{c}two", "\u{feff}one\ntwo"] {
        let body = json!({"to": "@bob", "text": input});
        let sent = node.post("/v1/messages", &ann, body.clone()).await;
        assert_eq!((sent.status, &sent.json["text"]), (StatusCode::CREATED, &json!("one\ntwo")));
        let path = format!("/v1/messages/{}", sent.json["id"].as_str().unwrap());
        assert_eq!(node.get(&path, &ann).await.json["text"], "one\ntwo");
        let edited =
            node.call(Method::PATCH, &path, Some(&ann), Some(json!({"text": input}))).await;
        assert_eq!((edited.status, &edited.json["text"]), (StatusCode::OK, &json!("one\ntwo")));
        assert_eq!(recv_frame(&mut socket).await["message"]["text"], "one\ntwo");
        assert_eq!(recv_frame(&mut socket).await["message"]["text"], "one\ntwo");
    }
    // Other whitespace is preserved.
    let stored = "  one \n\ttwo\n";
    let sent = node.post("/v1/messages", &ann, json!({"to": "@bob", "text": stored})).await;
    assert_eq!(sent.json["text"], stored);
}

#[tokio::test]
async fn error_locates_a_forbidden_control_character() {
    let node = Node::start();
    let (ann, _bob) = two_users(&node).await;
    let wrong = json!({"to": "@bob", "text": "one\r\ntw\u{1b}[2J"});
    let sent = node.post("/v1/messages", &ann, wrong).await;
    assert_eq!((sent.status, sent.code()), (StatusCode::UNPROCESSABLE_ENTITY, "text_control"));
    let id = node.send(&ann, "@bob", "hi").await;
    let path = format!("/v1/messages/{id}");
    let edited =
        node.call(Method::PATCH, &path, Some(&ann), Some(json!({"text": "a\nb\u{1b}"}))).await;
    for (response, position) in [(sent, "character 3 of line 2"), (edited, "character 2 of line 2")]
    {
        let message = response.json["error"]["message"].as_str().unwrap();
        assert!(message.contains(position) && message.contains("U+001B"), "{message}");
    }
}

#[tokio::test]
async fn names_are_trimmed_for_lookup_and_errors_name_the_invalid_character() {
    let node = Node::start();
    let ann = node.register("ann").await;
    for (path, name, position) in [
        ("/v1/register", "@carl", "'@' is not allowed"),
        (
            "/v1/register",
            "car\u{200b}l",
            "the invisible character U+200B at position 4 is not allowed",
        ),
        ("/v1/channels", "general\n", "line breaks are not allowed"),
    ] {
        let body = json!({"name": name, "password": PASSWORD});
        let body = if path == "/v1/channels" { json!({"name": name}) } else { body };
        let rejected = node.post(path, &ann, body).await;
        assert_eq!(rejected.code(), "name_invalid");
        let message = rejected.json["error"]["message"].as_str().unwrap();
        assert!(message.ends_with(position), "{message}");
    }
    let login = json!({"name": "\u{feff}ann ", "password": PASSWORD});
    let response = node.call(Method::POST, "/v1/login", None, Some(login)).await;
    assert_eq!((response.status, &response.json["user"]["name"]), (StatusCode::OK, &json!("ann")));
    let body = json!({"name": "General", "topic": "all of us\r\n"});
    let created = node.post("/v1/channels", &ann, body).await;
    assert_eq!(created.status, StatusCode::CREATED, "{}", created.json);
    assert_eq!(
        (&created.json["name"], &created.json["topic"]),
        (&json!("general"), &json!("all of us"))
    );
    let found = node.get("/v1/channels?match=%23gen*", &ann).await;
    assert_eq!(found.json["items"].as_array().unwrap().len(), 1, "{}", found.json);
    assert_eq!(node.get("/v1/channels/%23general", &ann).await.status, StatusCode::OK);
}
