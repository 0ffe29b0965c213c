//! Avatars and custom emoji.

use chat::limits::CHUNK_BYTES_MAX;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::{
    files::{png, upload},
    fresh_key,
    harness::{Node, TestResponse, recv_frame, two_users},
};

async fn upload_image(node: &Node, token: &str, bytes: usize) -> Value {
    let file = upload(node, token, "face.png", png(1, &"x".repeat(bytes))).await;
    assert_eq!(file.status, StatusCode::CREATED, "{}", file.json);
    file.json["id"].clone()
}

async fn put(node: &Node, token: &str, path: &str, file: &Value) -> TestResponse {
    node.call(Method::PUT, path, Some(token), Some(json!({"file": file}))).await
}

async fn delete(node: &Node, token: &str, path: &str) -> TestResponse {
    node.call(Method::DELETE, path, Some(token), None).await
}

#[tokio::test]
async fn avatar_is_visible_to_all_users() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let (mut of_bob, _) = node.follow(&bob, None).await;
    let file = upload_image(&node, &ann, 9).await;
    let me = put(&node, &ann, "/v1/me/picture", &file).await;
    let path = format!("/v1/files/{}", file.as_str().unwrap());
    assert_eq!((me.status, &me.json["picture"]), (StatusCode::OK, &json!(path)), "{}", me.json);
    let reported = recv_frame(&mut of_bob).await;
    assert_eq!(
        (&reported["type"], &reported["person"]["picture"]),
        (&json!("person"), &json!(path))
    );
    let users = node.get("/v1/users", &bob).await.json;
    assert_eq!(
        (&users["items"][0]["picture"], users["items"][1].get("picture")),
        (&json!(path), None)
    );
    let seen = node.request(Method::GET, &path).bearer_auth(&bob).send().await.unwrap();
    assert_eq!(seen.headers()["content-type"], "image/png");
    assert_eq!(
        seen.headers()["content-disposition"],
        "inline; filename=\"ann.png\"; filename*=UTF-8''ann.png"
    );
    assert_eq!(seen.bytes().await.unwrap(), png(1, &"x".repeat(9)));

    let large = upload_image(&node, &ann, CHUNK_BYTES_MAX + 1).await;
    for (token, file, code) in [
        (&ann, &large, "not_a_picture"),
        (&bob, &large, "no_such_file"),
        (&ann, &json!("1"), "no_such_file"),
    ] {
        assert_eq!(put(&node, token, "/v1/me/picture", file).await.code(), code);
    }
    let me = delete(&node, &ann, "/v1/me/picture").await;
    assert_eq!((me.status, me.json.get("picture")), (StatusCode::OK, None));
    assert_eq!(node.get(&path, &bob).await.code(), "no_such_file");
}

#[tokio::test]
async fn custom_emoji_can_be_added_used_and_removed() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let id = node.send(&ann, "@bob", "done").await;
    let reaction = format!("/v1/messages/{id}/reactions/:ship:");
    let react = || node.call(Method::PUT, &reaction, Some(&bob), None);

    let (mut of_bob, _) = node.follow(&bob, None).await;
    let file = upload_image(&node, &ann, 9).await;
    let added = put(&node, &ann, "/v1/emoji/:Ship:", &file).await;
    let ship = json!({"name": "ship", "file": file, "by": "ann"});
    assert_eq!((added.status, &added.json), (StatusCode::OK, &ship));
    let mut reported = recv_frame(&mut of_bob).await;
    let cursor = reported.as_object_mut().unwrap().remove("cursor").unwrap();
    assert!(cursor.is_string());
    assert_eq!(reported, json!({"type": "emoji", "name": "ship", "file": file, "by": "ann"}));
    assert_eq!(node.get("/v1/emoji", &bob).await.json, json!({"items": [ship]}));
    assert_eq!(react().await.json["reactions"], json!({":ship:": ["bob"]}));
    recv_frame(&mut of_bob).await;

    let other = upload_image(&node, &bob, 9).await;
    assert_eq!(put(&node, &bob, "/v1/emoji/ship", &other).await.code(), "emoji_exists");
    assert_eq!(put(&node, &bob, "/v1/emoji/s%20hip", &other).await.code(), "name_invalid");
    assert_eq!(delete(&node, &bob, "/v1/emoji/ship").await.code(), "not_allowed");
    assert_eq!(delete(&node, &ann, "/v1/emoji/ship").await.status, StatusCode::NO_CONTENT);
    let reported = recv_frame(&mut of_bob).await;
    assert_eq!((&reported["name"], reported.get("file")), (&json!("ship"), None));
    assert_eq!(delete(&node, &ann, "/v1/emoji/ship").await.code(), "no_such_emoji");
}

#[tokio::test]
async fn an_upload_that_is_no_image_of_bounded_size_is_refused() {
    let node = Node::start();
    let (ann, _) = two_users(&node).await;
    for (content, cause) in [
        (png(60_000, ""), "60000 by 60000 pixels"),
        (b"some lines of text".into(), "another format"),
    ] {
        let file = upload(&node, &ann, "face.png", content).await.json["id"].clone();
        for path in ["/v1/me/picture", "/v1/emoji/ship"] {
            let refused = put(&node, &ann, path, &file).await;
            assert_eq!(refused.code(), "not_a_picture");
            assert!(refused.json.to_string().contains(cause), "{}", refused.json);
        }
    }
}

#[tokio::test]
async fn a_remembered_request_is_not_checked_again() {
    let node = Node::start();
    let (ann, _) = two_users(&node).await;
    let image = upload_image(&node, &ann, 9).await;
    let text =
        upload(&node, &ann, "face.png", b"some lines of text".into()).await.json["id"].clone();
    let key = fresh_key();
    let set = async |file: &Value| {
        let request = node.request(Method::PUT, "/v1/me/picture").bearer_auth(&ann);
        TestResponse::of(request.header("Idempotency-Key", &key).json(&json!({"file": file}))).await
    };
    assert_eq!(
        (set(&image).await.status, set(&image).await.status),
        (StatusCode::OK, StatusCode::OK)
    );
    // The fold decides about a known key, whatever the file is.
    assert_ne!(set(&text).await.json["error"]["code"], "not_a_picture");
}
