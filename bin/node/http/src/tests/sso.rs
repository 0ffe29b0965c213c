//! Single sign-on on a node without a provider. `tests/cluster/sso.rs` covers the flows.

use reqwest::{Method, StatusCode};
use serde_json::json;

use super::harness::{Node, OWNER_TOKEN, PASSWORD};

#[tokio::test]
async fn without_a_provider_passwords_cannot_be_turned_off() {
    let node = Node::start();
    let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
    let owner = node.call(Method::POST, "/v1/register", None, Some(owner)).await;
    let token = owner.json["token"].as_str().unwrap();
    for (method, path, body) in [
        (Method::PATCH, "/v1/admin/settings", json!({"password_login": false})),
        (Method::POST, "/v1/ldap/login", json!({"name": "ann", "password": PASSWORD})),
        (Method::POST, "/v1/sso/start", json!({})),
        (Method::POST, "/v1/sso/finish", json!({"ticket": "", "code": "", "state": ""})),
        (Method::POST, "/v1/sso/verify", json!({"ticket": "", "code": ""})),
    ] {
        let response = node.call(method, path, Some(token), Some(body)).await;
        assert_eq!(
            (response.status, response.code()),
            (StatusCode::CONFLICT, "sso_not_configured")
        );
    }
    let setup = node.get("/v1/setup", token).await.json;
    assert_eq!((&setup["password_login"], setup.get("sso")), (&json!(true), None));
}
