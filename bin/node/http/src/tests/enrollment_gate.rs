//! While the team requires a second factor, a session without one can do nothing but set it up.

use std::collections::BTreeSet;

use chat::{
    AccountAction, Action,
    sealed::Sealed,
    second_factor::{Code, CodeCheck, RECOVERY_CODES},
};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::{
    super::{api, openapi},
    harness::{self, Node, OWNER_TOKEN, PASSWORD, TestResponse},
};

/// The routes that take a session and do not refuse this one.
const EXCEPTIONS: [&str; 6] = [
    "get /v1/me",
    "get /v1/me/security",
    "post /v1/logout",
    "post /v1/me/totp",
    "post /v1/token",
    "put /v1/me/totp",
];

/// Gives the account a second factor, bypassing HTTP and the comparison of a code.
pub(super) async fn enroll(node: &Node, token: &str) {
    let seed = Sealed { key: [1; 8], nonce: [2; 12], ciphertext: vec![3; 36] };
    let check = CodeCheck { seed: seed.nonce, now_us: 0, code: Code::Totp(1) };
    let hash = engine::genesis::token_hash(token);
    let password_generation = node.core.query(|state| {
        let (account, ..) = state.session(&hash, 0).unwrap();
        state.password_hash(&state.name(account).unwrap()).unwrap().generation
    });
    let recovery_codes = vec![[4; 32]; RECOVERY_CODES];
    for action in [
        AccountAction::BeginEnrollment { password_generation, check: None, seed },
        AccountAction::ConfirmEnrollment { check, recovery_codes },
    ] {
        node.act(token, Action::Account(action)).await;
    }
}

/// Returns a node that requires a second factor, a session of an admin who has none, and that admin's API token.
async fn start() -> (Node, String, String) {
    let node = Node::start();
    let token = |json: Value| json["token"].as_str().unwrap().to_owned();
    let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
    let ann = token(node.call(Method::POST, "/v1/register", None, Some(owner)).await.json);
    let bob = node.register("bob").await;
    let api_token = token(node.write(&bob, "POST /v1/tokens", json!({"label": "CI"})).await);
    node.write(&ann, "PATCH /v1/admin/users/bob", json!({"role": "admin"})).await;
    enroll(&node, &ann).await;
    node.write(&ann, "PATCH /v1/admin/settings", json!({"require_second_factor": true})).await;
    let login = json!({"name": "bob", "password": PASSWORD});
    let bob = token(node.call(Method::POST, "/v1/login", None, Some(login)).await.json);
    (node, bob, api_token)
}

#[tokio::test]
async fn every_route_but_the_exceptions_refuses_the_session() {
    let (node, bob, _) = start().await;
    let document = openapi::document();
    let needs_session = |(method, path): &(&str, &str)| {
        document["paths"][path][method]["security"].is_null() && *path != "/v1/logout"
    };
    let mut accepted = BTreeSet::new();
    // The logout comes last, because it ends the session.
    for (method, pattern) in api::rows().filter(needs_session).chain([("post", "/v1/logout")]) {
        let fill = |part| if str::starts_with(part, '{') { "1" } else { part };
        let path = pattern.split('/').map(fill).collect::<Vec<_>>().join("/");
        let request = node.request(method.to_uppercase().parse().unwrap(), &path);
        let response = TestResponse::of(request.bearer_auth(&bob)).await;
        if response.json["error"]["code"] == "enrollment_required" {
            assert_eq!(response.status, StatusCode::FORBIDDEN, "{method} {pattern}");
        } else {
            assert!(!matches!(response.status.as_u16(), 401 | 403), "{pattern}: {response:?}");
            accepted.insert(format!("{method} {pattern}"));
        }
    }
    assert_eq!(accepted, EXCEPTIONS.map(str::to_owned).into());
}

#[tokio::test]
async fn websockets_and_weaker_reads_are_refused_until_enrollment_but_api_tokens_are_not() {
    let (node, bob, api_token) = start().await;
    let mut socket = node.connect().await;
    harness::send_frame(&mut socket, &harness::hello(&bob, None)).await;
    let (frames, _) = harness::recv_until_close(&mut socket).await;
    assert_eq!(frames[0]["error"]["code"], "enrollment_required", "{frames:?}");
    let read = |path| node.request(Method::GET, path).bearer_auth(&bob);
    let upgrade = read("/v1/events").header("Connection", "Upgrade").header("Upgrade", "websocket");
    let upgrade = upgrade.header("Sec-WebSocket-Version", 13);
    for request in [
        upgrade.header("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ=="),
        read("/v1/users?consistency=stale"),
        read("/v1/users").header("Holdfast-Min-Index", 1),
        // The team had no requirement at that index.
        read("/v1/users").header("Holdfast-At-Index", 4),
    ] {
        assert_eq!(TestResponse::of(request).await.code(), "enrollment_required");
    }
    assert_eq!(node.get("/v1/me/security", &bob).await.json["must_enroll"], true);
    let short = node.call(Method::POST, "/v1/token", Some(&bob), None).await.json;
    assert_eq!(short["must_enroll"], true);
    let refused = node.get("/v1/users", short["token"].as_str().unwrap()).await;
    assert_eq!(refused.code(), "enrollment_required");

    node.send(&api_token, "@ann", "the build passed").await;
    node.follow(&api_token, None).await;
    assert_eq!(node.get("/v1/me/security", &api_token).await.code(), "session_required");

    enroll(&node, &bob).await;
    node.follow(&bob, None).await;
    assert_eq!(node.get("/v1/users", &bob).await.status, StatusCode::OK);
}
