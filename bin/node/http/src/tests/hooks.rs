//! Incoming webhooks: Slack's responses, cards, and limits.

use engine::service::hooks::HOOK_BODY_BYTES_MAX;
use reqwest::Method;
use serde_json::{Value, json};

use super::{fresh_key, harness::Node, tokens::team};

/// Creates a webhook to `#ops`. Returns its id and secret.
async fn create(node: &Node, session: &str) -> (String, String) {
    let hook =
        node.write(session, "POST /v1/hooks", json!({"channel": "#ops", "label": "Alerts"})).await;
    let (_, secret) = hook["url"].as_str().unwrap().rsplit_once("/v1/hooks/").unwrap();
    (hook["id"].as_str().unwrap().to_owned(), secret.to_owned())
}

async fn post(node: &Node, secret: &str, key: &str, body: &str) -> String {
    let request = node.request(Method::POST, &format!("/v1/hooks/{secret}?from=test"));
    let response =
        request.header("Idempotency-Key", key).body(body.to_owned()).send().await.unwrap();
    assert_eq!(response.headers()["content-type"], "text/plain");
    format!("{} {}", response.status().as_u16(), response.text().await.unwrap())
}

async fn history(node: &Node, session: &str) -> Vec<Value> {
    let page = node.get("/v1/channels/ops/messages?format=rich", session).await.json;
    page["items"].as_array().unwrap().clone()
}

#[tokio::test]
async fn an_alert_has_a_card_and_notifies_and_a_retry_posts_once() {
    let (node, olga) = team().await;
    let (_, secret) = create(&node, &olga).await;
    let alert = json!({"text": "<!channel> <@olga>", "unfurl_links": 0, "attachments": [{
        "title": "[FIRING:1] DiskFull", "title_link": "https://example.org/a", "color": "#ff0000",
        "fields": [{"title": "Host", "value": "*db1*", "short": true}],
    }]});
    let key = fresh_key();
    for _ in 0..2 {
        assert_eq!(post(&node, &secret, &key, &alert.to_string()).await, "200 ok");
    }
    let [message] = &history(&node, &olga).await[..] else { panic!("not one message") };
    assert_eq!([&message["author"], &message["author_name"]], ["alerts", "Alerts"]);
    assert_eq!((&message["bot"], &message["mentions"]), (&json!(true), &json!(["olga", "all"])));
    let card = &message["cards"][0];
    assert_eq!(
        [&card["title"], &card["link"], &card["color"]],
        ["[FIRING:1] DiskFull", "https://example.org/a", "#ff0000"]
    );
    assert_eq!(card["fields"][0]["value_rich"][0]["children"][0]["type"], "bold");
    assert!(message["text"].as_str().unwrap().contains("DiskFull"));

    let remove = format!("POST /v1/messages/{}/remove", message["id"].as_str().unwrap());
    node.write(&olga, &remove, Value::Null).await;
    assert!(!json!(history(&node, &olga).await).to_string().contains("DiskFull"));
}

#[tokio::test]
async fn no_idempotency_key_costs_an_alert() {
    let (node, olga) = team().await;
    let ((_, first), (_, second)) = (create(&node, &olga).await, create(&node, &olga).await);
    let (key, expired) = (fresh_key(), chat::RequestId::new(1, 1).to_string());
    for (secret, key, text) in
        [(&first, &key, "a"), (&second, &key, "a"), (&first, &key, "b"), (&first, &expired, "c")]
    {
        assert_eq!(post(&node, secret, key, &json!({"text": text}).to_string()).await, "200 ok");
    }
    assert_eq!(history(&node, &olga).await.len(), 4);
}

#[tokio::test]
async fn errors_are_slacks_words() {
    let (node, olga) = team().await;
    let (id, secret) = create(&node, &olga).await;
    let (hello, foreign_key) = (r#"{"text":"hello"}"#, "9b1deb4d-3b7d-4bad-9bdd-2b0d7b3dcb6d");
    let send = async |body: &str| post(&node, &secret, foreign_key, body).await;
    assert_eq!(send(hello).await, "200 ok");
    assert_eq!(send("{").await, "400 invalid_payload");
    assert_eq!(send("{}").await, "400 no_text");
    assert_eq!(post(&node, &olga, "", hello).await, "404 no_service", "a session is no webhook");
    assert_eq!(
        node.get("/v1/me", &secret).await.code(),
        "session_ended",
        "a webhook reads nothing"
    );
    for (request, body, expected) in [
        ("PATCH /v1/channels/ops", json!({"archived": true}), "410 channel_is_archived"),
        ("PATCH /v1/channels/ops", json!({"archived": false}), "200 ok"),
        ("PATCH /v1/admin/users/alerts", json!({"suspended": true}), "404 no_service"),
        ("PATCH /v1/admin/users/alerts", json!({"suspended": false}), "200 ok"),
        ("DELETE /v1/channels/ops/members/alerts", Value::Null, "404 channel_not_found"),
        (&format!("DELETE /v1/hooks/{id}"), Value::Null, "404 no_service"),
    ] {
        node.write(&olga, request, body).await;
        assert_eq!(send(hello).await, expected, "after {request}");
    }
    assert!(!node.service.metrics_text().contains(&secret));
}

#[tokio::test]
async fn the_largest_alert_is_truncated_and_a_larger_one_refused() {
    let (node, olga) = team().await;
    let (_, secret) = create(&node, &olga).await;
    let body =
        |bytes: usize| json!({"text": "x".repeat(bytes - r#"{"text":""}"#.len())}).to_string();
    assert_eq!(post(&node, &secret, "", &body(HOOK_BODY_BYTES_MAX)).await, "200 ok");
    assert_eq!(
        post(&node, &secret, "", &body(HOOK_BODY_BYTES_MAX + 1)).await,
        "413 invalid_payload"
    );
    assert_eq!(history(&node, &olga).await.len(), 1);
}

#[tokio::test]
async fn overload_is_503_and_never_429() {
    let (node, olga) = team().await;
    let (_, secret) = create(&node, &olga).await;
    let call =
        node.service.request_context(tokio::time::Instant::now() + crate::limits::REQUEST_TIMEOUT);
    let (token, from) = (engine::genesis::token_hash(&secret), node.address.ip());
    let mut stalled = Vec::new();
    while let Ok(request) = call.admit_hook(token, from, HOOK_BODY_BYTES_MAX).await {
        stalled.push(request);
    }
    assert_eq!(post(&node, &secret, "", r#"{"text":"hello"}"#).await, "503 share_exceeded");
    let (_, other) = create(&node, &olga).await;
    assert_eq!(
        post(&node, &other, "", r#"{"text":"hello"}"#).await,
        "200 ok",
        "one hook blocks no other"
    );
}

#[tokio::test]
async fn a_sender_name_goes_with_its_message_and_plain_text_notifies_nobody() {
    let (node, olga) = team().await;
    let (_, secret) = create(&node, &olga).await;
    let header = json!({"type": "header", "text": {"type": "plain_text", "text": "@channel *1*"}});
    post(&node, &secret, "", &json!({"username": "Emil", "blocks": [header]}).to_string()).await;
    node.send(&olga, "#ops", ":flag-de::wave::skin-tone-6:").await;
    let [alert, typed] = &history(&node, &olga).await[..] else { panic!("not two messages") };
    assert_eq!(
        [&alert["author"], &alert["sender_name"], &alert["cards"][0]["title"]],
        ["alerts", "Emil", "@channel *1*"]
    );
    assert!(alert["mentions"].is_null());
    assert_eq!([0, 1].map(|at| &typed["rich"][0]["children"][at]["value"]), ["🇩🇪", "👋🏿"]);

    node.write(
        &olga,
        &format!("POST /v1/messages/{}/remove", alert["id"].as_str().unwrap()),
        Value::Null,
    )
    .await;
    assert!(!json!(history(&node, &olga).await).to_string().contains("Emil"));
}
