//! Membership changes: permissions and error codes.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::harness::{Node, OWNER_TOKEN, PASSWORD, TestResponse};

const NODES: &str = "/v1/admin/cluster/nodes";

/// A method, the path after [`NODES`], a body, and the expected status and code.
type Case = (Method, &'static str, Option<&'static str>, (u16, &'static str));

/// Operator requests and the responses of a single-node cluster.
const CASES: [Case; 22] = [
    (Method::POST, "", Some(r#"{"node":2,"peer":"b:7410","client":"https://b:7411"}"#), (201, "")),
    // The node is already a member with these addresses.
    (
        Method::POST,
        "",
        Some(r#"{"node":1,"peer":"127.0.0.1:7410","client":"http://127.0.0.1:7411"}"#),
        (201, ""),
    ),
    (
        Method::POST,
        "",
        Some(r#"{"node":1,"peer":"b:7410","client":"https://b:7411"}"#),
        (409, "already_member"),
    ),
    (
        Method::POST,
        "",
        Some(r#"{"node":0,"peer":"b:1","client":"https://b:2"}"#),
        (400, "malformed"),
    ),
    (Method::POST, "", Some(r#"{"node":2,"peer":"b","client":"https://b:2"}"#), (400, "malformed")),
    (Method::POST, "", Some(r#"{"node":2,"peer":"b:1","client":"ftp://b"}"#), (400, "malformed")),
    (Method::DELETE, "/1", None, (409, "last_voter")),
    (
        Method::DELETE,
        "/1",
        Some(r#"{"disk":"ffffffffffffffffffffffffffffffff"}"#),
        (409, "node_changed"),
    ),
    (Method::DELETE, "/1", Some(r#"{"disk":"7"}"#), (400, "malformed")),
    (Method::DELETE, "/9", None, (404, "not_member")),
    (Method::DELETE, "/first", None, (400, "malformed")),
    (Method::POST, "/1/replace", Some("{}"), (409, "last_voter")),
    (Method::POST, "/9/replace", Some(r#"{"disk":null}"#), (404, "not_member")),
    (Method::POST, "/1/replace", Some(r#"{"disk":"7"}"#), (400, "malformed")),
    (
        Method::POST,
        "/1/replace",
        Some(r#"{"new_disk":"00000000000000000000000000000000"}"#),
        (400, "malformed"),
    ),
    (
        Method::POST,
        "/1/replace",
        Some(r#"{"new_disk":"ffffffffffffffffffffffffffffffff"}"#),
        (400, "malformed"),
    ),
    (Method::POST, "/1/address", Some("{}"), (400, "malformed")),
    (Method::POST, "/1/address", Some(r#"{"peer":""}"#), (400, "malformed")),
    (Method::POST, "/9/drain", None, (404, "not_member")),
    // The fake core does not implement draining.
    (Method::POST, "/1/drain", None, (503, "no_answer")),
    (Method::DELETE, "/1/drain", None, (503, "no_answer")),
    (Method::DELETE, "/9/drain", None, (404, "not_member")),
];

async fn send_request(
    node: &Node,
    token: &str,
    method: Method,
    path: &str,
    body: Option<&str>,
) -> TestResponse {
    let request = node.request(method, path).bearer_auth(token);
    let request = request.header("Holdfast-Timeout-Ms", "200");
    TestResponse::of(match body {
        Some(body) => request.json(&serde_json::from_str::<Value>(body).unwrap()),
        None => request,
    })
    .await
}

async fn owner(node: &Node) -> String {
    let body = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
    let response = node.call(Method::POST, "/v1/register", None, Some(body)).await;
    response.json["token"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn each_membership_error_has_its_code() {
    let node = Node::start();
    let owner = owner(&node).await;
    for (method, path, body, (status, code)) in CASES {
        let what = format!("{method} {path} {body:?}");
        let response = send_request(&node, &owner, method, &format!("{NODES}{path}"), body).await;
        assert_eq!(response.status.as_u16(), status, "{what}: {response:?}");
        if code.is_empty() {
            let index = response.json["index"].as_str().unwrap();
            assert!(index.parse::<u64>().unwrap() > 0, "{what}");
        } else {
            assert_eq!(response.code(), code, "{what}");
        }
    }
    let path = "/v1/admin/cluster/transfer";
    for body in ["{}", r#"{"to":null}"#, r#"{"to":2}"#] {
        let response = send_request(&node, &owner, Method::POST, path, Some(body)).await;
        assert_eq!(
            (response.status.as_u16(), response.code()),
            (503, "no_successor"),
            "{response:?}"
        );
    }
}

#[tokio::test]
async fn regular_users_cannot_change_membership() {
    let node = Node::start();
    let owner = owner(&node).await;
    let bob = node.register("bob").await;
    for (method, path, body, (status, _)) in CASES {
        if status != 400 {
            let response = send_request(&node, &bob, method, &format!("{NODES}{path}"), body).await;
            assert_eq!(response.status, StatusCode::FORBIDDEN, "{path}: {response:?}");
            assert_eq!(response.code(), "not_allowed");
        }
    }
    let transfer =
        send_request(&node, &bob, Method::POST, "/v1/admin/cluster/transfer", Some("{}")).await;
    assert_eq!(transfer.code(), "not_allowed");
    drop(owner);
}
