//! API tokens and bots over HTTP and WebSocket.

use std::time::Duration;

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::{
    super::api,
    harness::{Node, OWNER_TOKEN, PASSWORD, recv_until_close},
};

/// A node at the newest feature level with the channel `#ops`, and the session of its owner.
pub(super) async fn team() -> (Node, String) {
    let node = Node::start();
    let owner = json!({"name": "olga", "password": PASSWORD, "invite": OWNER_TOKEN});
    let owner = node.call(Method::POST, "/v1/register", None, Some(owner)).await;
    let olga = owner.json["token"].as_str().unwrap().to_owned();
    node.write(&olga, "POST /v1/channels", json!({"name": "ops"})).await;
    (node, olga)
}

/// Returns a new token's secret and the request that revokes it.
async fn create(node: &Node, session: &str, options: Value) -> (String, String) {
    let created = node.write(session, "POST /v1/tokens", options).await;
    let text = |key: &str| created[key].as_str().unwrap().to_owned();
    (text("token"), format!("DELETE /v1/tokens/{}", text("id")))
}

#[tokio::test]
async fn reads_log_a_tokens_use_once_and_the_list_has_no_secret() {
    let (node, olga) = team().await;
    let (token, _) = create(&node, &olga, json!({"label": "report", "scope": "read"})).await;
    let listed = async || node.get("/v1/tokens", &olga).await.json["items"][0].clone();
    assert_eq!(
        (&listed().await["last_used"], &listed().await["token"]),
        (&Value::Null, &Value::Null)
    );
    let before = node.service.applied_index();
    assert_eq!(node.get("/v1/me", &token).await.json["name"], "olga");
    while listed().await["last_used"].is_null() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    for _ in 0..20 {
        assert_eq!(node.get("/v1/channels/ops/messages", &token).await.status, StatusCode::OK);
    }
    assert_eq!(node.service.applied_index(), before + 1);
    let send = node.post("/v1/messages", &token, json!({"to": "#ops", "text": "hi"})).await;
    assert_eq!(send.code(), "token_scope");
}

#[tokio::test]
async fn an_owners_token_reads_no_admin_route_and_guesses_no_password() {
    let (node, olga) = team().await;
    let (token, _) = create(&node, &olga, json!({"label": "script"})).await;
    let admin =
        api::rows().filter(|(method, path)| *method == "get" && path.starts_with("/v1/admin/"));
    for path in admin.map(|(_, path)| path).chain([
        "/v1/bots",
        "/v1/hooks",
        "/v1/tokens",
        "/v1/me/sessions",
    ]) {
        assert_eq!(node.get(path, &token).await.code(), "session_required", "{path}");
    }
    let password = json!({"password": "a wrong guess", "new_password": PASSWORD});
    for (method, path, body) in [
        (Method::PUT, "/v1/me/password", Some(password)),
        (Method::POST, "/v1/token", None),
        (Method::POST, "/v1/tokens", Some(json!({"label": "another"}))),
        (Method::POST, "/v1/admin/cluster/settings", Some(json!({"min_copies": 1}))),
    ] {
        assert_eq!(
            node.call(method, path, Some(&token), body).await.code(),
            "session_required",
            "{path}"
        );
    }
}

#[tokio::test]
async fn a_bot_is_marked_and_revocation_closes_its_connections() {
    let (node, olga) = team().await;
    node.write(&olga, "POST /v1/bots", json!({"name": "deploy"})).await;
    let users = node.get("/v1/users", &olga).await.json;
    assert_eq!(
        [&users["items"][0]["bot"], &users["items"][0]["manager"]],
        [&json!(true), &json!("olga")]
    );
    for options in [json!({"label": "own"}), json!({"label": "ci", "bot": "deploy"})] {
        let (token, revoke) = create(&node, &olga, options.clone()).await;
        let sent =
            node.write(&token, "POST /v1/messages", json!({"to": "@olga", "text": "hi"})).await;
        assert_eq!(sent["bot"].is_null(), options["bot"].is_null());
        assert_eq!(node.get("/v1/me", &token).await.json["bot"], sent["bot"]);
        let (mut socket, _) = node.follow(&token, None).await;
        node.write(&olga, &revoke, Value::Null).await;
        // Well before the first ping, which would check the session too.
        let closed =
            tokio::time::timeout(crate::limits::PING_INTERVAL / 2, recv_until_close(&mut socket));
        assert!(json!(closed.await.unwrap().0).to_string().contains("session_ended"));
        assert_eq!(node.get("/v1/me", &token).await.code(), "session_ended");
    }
    let audit = node.get("/v1/admin/audit?limit=2", &olga).await.json;
    assert_eq!(
        [&audit["items"][0]["act"], &audit["items"][1]["act"]],
        ["revoke_token", "create_token"]
    );
}
