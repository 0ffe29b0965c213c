//! Changing a username, as clients see it.

use reqwest::Method;
use serde_json::{Value, json};

use super::{
    admin::{patch, start_with_owner},
    harness::{PASSWORD, recv_frame},
};

#[tokio::test]
async fn old_names_keep_working_and_only_the_audit_log_lists_them() {
    let (node, olga) = start_with_owner().await;
    let (ann, bob) = (node.register("ann").await, node.register("bob").await);
    let id = node.send(&bob, "@ann", "ask **@ann**").await;
    assert_eq!(node.get("/v1/me", &ann).await.json["key"], Value::Null);
    let renamed = node.write(&olga, "PATCH /v1/admin/users/ann", json!({"name": "@Anna"})).await;
    assert_eq!(renamed["name"], "anna");

    let me = node.get("/v1/me", &ann).await.json;
    assert_eq!([&me["name"], &me["key"]], ["anna", "ann"]);
    let login = json!({"name": "ann", "password": PASSWORD});
    let session = node.call(Method::POST, "/v1/login", None, Some(login)).await.json;
    assert_eq!(session["user"], json!({"name": "anna", "key": "ann", "role": "member"}));

    let message = node.get(&format!("/v1/messages/{id}?format=rich"), &bob).await.json;
    assert_eq!([&message["conversation"], &message["text"]], ["@anna", "ask **@ann**"]);
    let mention = json!({"type": "mention", "text": "@ann", "value": "anna"});
    assert_eq!(message["rich"][0]["children"][1]["children"][1], mention, "{message}");
    let sent = node.write(&bob, "POST /v1/messages", json!({"to": "@ann", "text": "@ann"})).await;
    assert_eq!((&sent["seq"], &sent["mentions"]), (&json!(2), &json!(["anna"])));

    assert_eq!(node.get("/v1/users?match=ann", &bob).await.json["items"][0]["name"], "anna");
    assert!(!node.get("/v1/users", &bob).await.json.to_string().contains("\"ann\""));
    let audited = &node.get("/v1/admin/audit", &olga).await.json["items"][0];
    assert_eq!(
        ["act", "former_name", "name"].map(|key| &audited[key]),
        ["rename_user", "ann", "anna"]
    );
    let taken = patch(&node, "/v1/admin/users/bob", &olga, json!({"name": "ann"})).await;
    assert_eq!(taken.code(), "name_taken");
}

#[tokio::test]
async fn those_whose_conversations_have_the_name_get_a_resync_first() {
    let (node, olga) = start_with_owner().await;
    let (ann, bob) = (node.register("ann").await, node.register("bob").await);
    let (cat, dan) = (node.register("cat").await, node.register("dan").await);
    node.send(&bob, "@ann", "hello").await;
    node.write(&cat, "POST /v1/groups", json!({"users": ["ann", "bob"]})).await;
    let mut sockets = Vec::new();
    for (token, has_resync) in [(&ann, true), (&bob, true), (&cat, true), (&dan, false)] {
        sockets.push((node.follow(token, None).await.0, has_resync));
    }
    node.write(&olga, "PATCH /v1/admin/users/ann", json!({"name": "anna", "role": "admin"})).await;
    for (mut socket, has_resync) in sockets {
        if has_resync {
            assert_eq!(recv_frame(&mut socket).await["type"], "resync");
        }
        let frame = recv_frame(&mut socket).await;
        assert_eq!([&frame["person"]["name"], &frame["person"]["role"]], ["anna", "admin"]);
        assert_eq!(frame["renamed"], true);
    }
}

#[tokio::test]
async fn all_names_of_an_account_share_its_limit_on_wrong_passwords() {
    let (node, olga) = start_with_owner().await;
    node.register("ann").await;
    node.write(&olga, "PATCH /v1/admin/users/ann", json!({"name": "anna"})).await;
    let guess = async |name| {
        let login = json!({"name": name, "password": "not the password"});
        node.call(Method::POST, "/v1/login", None, Some(login)).await.code().to_owned()
    };
    let mut names = ["ann", "anna"].into_iter().cycle();
    for name in names
        .by_ref()
        .take(2 * usize::try_from(super::harness::options().limits.failed_logins_per_name).unwrap())
    {
        if guess(name).await == "too_fast" {
            assert_eq!(guess("bob").await, "bad_credentials", "it is not the address's limit");
            return;
        }
    }
    panic!("each name has its own limit");
}
