//! Revocation of password-reset links and invites over HTTP.

use reqwest::{Method, StatusCode};
use serde_json::json;

use super::{
    admin::{patch, register, start_with_owner},
    fresh_key,
    harness::{Node, TestResponse, two_users},
};

const RESET: &str = "/v1/admin/users/bob/reset";

async fn use_link(node: &Node, link: &TestResponse) -> TestResponse {
    let body = json!({"token": link.json["token"], "new_password": "battery staple"});
    node.call(Method::POST, "/v1/reset", None, Some(body)).await
}

#[tokio::test]
async fn revoked_reset_link_is_unusable_and_a_retry_does_not_return_one() {
    let (node, olga) = start_with_owner().await;
    let (ann, _) = two_users(&node).await;
    let key = fresh_key();
    let create = || {
        let request = node.request(Method::POST, RESET).bearer_auth(&olga);
        TestResponse::of(request.header("Idempotency-Key", &key))
    };
    let link = create().await;
    assert_eq!(node.call(Method::DELETE, RESET, Some(&ann), None).await.code(), "not_allowed");
    let revoked = node.call(Method::DELETE, RESET, Some(&olga), None).await;
    assert_eq!(revoked.status, StatusCode::NO_CONTENT);
    assert_eq!(use_link(&node, &link).await.code(), "reset_unknown");
    assert_eq!(create().await.code(), "no_such_reset");
    let audited = &node.get("/v1/admin/audit", &olga).await.json["items"][0];
    assert_eq!([&audited["act"], &audited["user"]], ["revoke_reset", "bob"]);
}

#[tokio::test]
async fn the_links_of_a_demoted_owner_stay_revoked_after_repromotion() {
    let (node, olga) = start_with_owner().await;
    let (ann, _) = two_users(&node).await;
    patch(&node, "/v1/admin/users/ann", &olga, json!({"role": "owner"})).await;
    let link = node.call(Method::POST, RESET, Some(&ann), None).await;
    let invite = node.post("/v1/admin/invites", &ann, json!({})).await;
    for role in ["member", "owner"] {
        patch(&node, "/v1/admin/users/ann", &olga, json!({"role": role})).await;
        assert_eq!(node.get("/v1/admin/invites", &olga).await.json["items"], json!([]));
    }
    assert_eq!(use_link(&node, &link).await.code(), "reset_unknown");
    let registered = register(&node, "eve", invite.json["token"].as_str().unwrap()).await;
    assert_eq!(registered.code(), "invite_unknown");
}

#[tokio::test]
async fn only_an_owner_receives_a_link_and_the_member_learns_whose_it_was() {
    let (node, olga) = start_with_owner().await;
    let (ann, bob) = two_users(&node).await;
    patch(&node, "/v1/admin/users/ann", &olga, json!({"role": "admin"})).await;
    let refused = node.call(Method::POST, RESET, Some(&ann), None).await;
    assert_eq!(refused.code(), "not_allowed");
    assert!(refused.json.to_string().contains("--mail"), "{}", refused.json);

    let link = node.call(Method::POST, RESET, Some(&olga), None).await;
    let session = use_link(&node, &link).await;
    let ended = node.get("/v1/me", &bob).await;
    assert_eq!(ended.code(), "session_ended");
    assert!(ended.json.to_string().contains("reset with a link from @olga at "), "{}", ended.json);
    let message = ended.json["error"]["message"].as_str().unwrap();
    assert!(message.contains(" UTC on ") && !message.contains('.'), "{message}");
    let security = node.get("/v1/me/security", session.json["token"].as_str().unwrap()).await;
    let notice = &security.json["resets"][0];
    assert_eq!([&notice["kind"], &notice["by"]], ["password", "olga"]);
}
