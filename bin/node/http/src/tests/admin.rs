//! Team administration over the API. The permission tables are tested in the fold; these tests check that each
//! route works and takes effect on open connections immediately.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::{
    fresh_key,
    harness::{Node, OWNER_TOKEN, PASSWORD, TestResponse, recv_frame, recv_until_close},
};

/// Starts a node with an owner and `#general`, and returns the owner's token.
pub(super) async fn start_with_owner() -> (Node, String) {
    let node = Node::start();
    let owner = json!({"name": "olga", "password": PASSWORD, "invite": OWNER_TOKEN});
    let owner = node.call(Method::POST, "/v1/register", None, Some(owner)).await;
    let token = owner.json["token"].as_str().unwrap().to_owned();
    let created = node.post("/v1/channels", &token, json!({"name": "general"})).await;
    assert_eq!(created.status, StatusCode::CREATED);
    (node, token)
}

pub(super) async fn patch(node: &Node, path: &str, token: &str, body: Value) -> TestResponse {
    node.call(Method::PATCH, path, Some(token), Some(body)).await
}

pub(super) async fn register(node: &Node, name: &str, invite: &str) -> TestResponse {
    let body = json!({"name": name, "password": PASSWORD, "invite": invite});
    node.call(Method::POST, "/v1/register", None, Some(body)).await
}

#[tokio::test]
async fn invite_link_registers_users_into_its_channels() {
    let (node, olga) = start_with_owner().await;
    let closed = patch(&node, "/v1/admin/settings", &olga, json!({"registration": "invite"})).await;
    assert_eq!(closed.json["registration"], "invite");
    let params = json!({"uses": 2, "expires_in": 3600, "channels": ["#General"]});
    let created = node.post("/v1/admin/invites", &olga, params).await;
    assert_eq!(created.status, StatusCode::CREATED, "{}", created.json);
    let (link, token) =
        (created.json["link"].as_str().unwrap(), created.json["token"].as_str().unwrap());
    assert!(link.ends_with(&format!("/#invite={token}")), "{link}");
    for (name, invite_text) in [("ann", link), ("bob", token)] {
        let response = register(&node, name, invite_text).await;
        assert_eq!(response.status, StatusCode::CREATED, "{}", response.json);
        let inbox = node.get("/v1/conversations", response.json["token"].as_str().unwrap()).await;
        assert_eq!(inbox.json["items"][0]["conversation"], "#general");
    }
    assert_eq!(register(&node, "eve", link).await.code(), "invite_unknown");

    let created = node.post("/v1/admin/invites", &olga, json!({})).await;
    let listed = node.get("/v1/admin/invites", &olga).await;
    assert_eq!(listed.json["items"][0]["id"], created.json["id"]);
    assert_eq!(listed.json["items"].as_array().unwrap().len(), 1, "the first invite is used up");
    assert!(listed.json["items"][0].get("token").is_none(), "the token is returned only once");
    let path = format!("/v1/admin/invites/{}", created.json["id"].as_str().unwrap());
    let revoked = node.call(Method::DELETE, &path, Some(&olga), None).await;
    assert_eq!(revoked.status, StatusCode::NO_CONTENT);
    let late = register(&node, "eve", created.json["token"].as_str().unwrap()).await;
    assert_eq!(late.code(), "invite_unknown");
}

#[tokio::test]
async fn suspension_closes_open_connections() {
    let (node, olga) = start_with_owner().await;
    let (ann, bob) = (node.register("ann").await, node.register("bob").await);
    let promoted = patch(&node, "/v1/admin/users/ann", &olga, json!({"role": "admin"})).await;
    assert_eq!(promoted.json["role"], "admin", "{}", promoted.json);
    let (mut of_bob, _) = node.follow(&bob, None).await;
    let (mut of_olga, _) = node.follow(&olga, None).await;
    let out = patch(&node, "/v1/admin/users/@Bob", &ann, json!({"suspended": true})).await;
    assert_eq!(out.json["suspended"], true, "{}", out.json);
    assert_eq!(recv_frame(&mut of_olga).await["person"]["suspended"], true);
    let end = recv_frame(&mut of_bob).await;
    assert_eq!((&end["type"], &end["error"]["code"]), (&json!("error"), &json!("session_ended")));
    recv_until_close(&mut of_bob).await;
    assert_eq!(node.get("/v1/me", &bob).await.code(), "session_ended");
    let login = json!({"name": "bob", "password": PASSWORD});
    let login = node.call(Method::POST, "/v1/login", None, Some(login)).await;
    assert_eq!((login.status, login.code()), (StatusCode::FORBIDDEN, "account_suspended"));
    for (user, who) in [("olga", &ann), ("ann", &ann)] {
        let path = format!("/v1/admin/users/{user}");
        let rejected = patch(&node, &path, who, json!({"suspended": true})).await;
        assert_eq!(rejected.code(), "not_allowed");
    }
    let nothing = patch(&node, "/v1/admin/users/bob", &ann, json!({})).await;
    assert_eq!(nothing.status, StatusCode::BAD_REQUEST);
}

#[tokio::test]
async fn reset_link_sets_a_new_password() {
    let (node, olga) = start_with_owner().await;
    let bob = node.register("bob").await;
    let link = node.call(Method::POST, "/v1/admin/users/bob/reset", Some(&olga), None).await;
    assert_eq!(link.status, StatusCode::CREATED, "{}", link.json);
    let body = json!({"token": link.json["link"], "new_password": "another horse"});
    let key = fresh_key();
    let reset = |key: String| {
        let request = node.request(Method::POST, "/v1/reset").header("idempotency-key", key);
        TestResponse::of(request.json(&body))
    };
    let first = reset(key.clone()).await;
    assert_eq!((first.status, &first.json["user"]["name"]), (StatusCode::OK, &json!("bob")));
    // A client that lost the response may retry, but only with the same key.
    let again = reset(key).await;
    assert_eq!(again.status, StatusCode::OK, "{}", again.json);
    assert_eq!(node.get("/v1/me", again.json["token"].as_str().unwrap()).await.json["name"], "bob");
    assert_eq!(reset(fresh_key()).await.code(), "reset_unknown");
    assert_eq!(node.get("/v1/me", &bob).await.code(), "session_ended");
}

#[tokio::test]
async fn channel_moderation_renames_archives_and_removes_members_and_messages() {
    let (node, olga) = start_with_owner().await;
    let bob = node.register("bob").await;
    let read = node.get("/v1/channels/general/messages", &bob).await;
    assert_eq!(read.status, StatusCode::OK, "a public channel is read without joining");
    node.call(Method::POST, "/v1/channels/general/join", Some(&bob), None).await;
    let secret = node.send(&bob, "#general", "my password is hunter2").await;
    let (mut socket, _) = node.follow(&bob, None).await;

    let remove = |who: String| {
        let path = format!("/v1/messages/{secret}/remove");
        let node = &node;
        async move { node.call(Method::POST, &path, Some(&who), None).await }
    };
    assert_eq!(remove(bob.clone()).await.code(), "not_runner");
    assert_eq!(remove(olga.clone()).await.json["deleted"], true);
    assert_eq!(recv_frame(&mut socket).await["type"], "deleted");

    let change = json!({"name": "all", "topic": "everybody", "newcomers": true});
    let changed = patch(&node, "/v1/channels/general", &olga, change).await;
    assert_eq!((&changed.json["name"], &changed.json["runs"]), (&json!("all"), &json!(true)));
    let frame = recv_frame(&mut socket).await;
    assert_eq!((&frame["type"], &frame["channel"]["id"]), (&json!("channel"), &changed.json["id"]));
    let ann = node.register("ann").await;
    assert_eq!(node.get("/v1/channels/all", &ann).await.json["member"], true);

    let moderator_path = "/v1/channels/all/runners/ann";
    let shared = node.call(Method::PUT, moderator_path, Some(&olga), None).await;
    assert_eq!(shared.status, StatusCode::NO_CONTENT);
    let members = node.get("/v1/channels/all/members", &bob).await;
    let runs: Vec<_> =
        members.json["items"].as_array().unwrap().iter().map(|it| &it["runs"]).collect();
    assert_eq!(runs, [&json!(true), &Value::Null, &json!(true)], "{}", members.json);
    let path = "/v1/channels/all/members/bob";
    let kicked = node.call(Method::DELETE, path, Some(&ann), None).await;
    assert_eq!(kicked.status, StatusCode::NO_CONTENT, "{}", kicked.json);
    assert_eq!(node.get("/v1/channels/all", &bob).await.json["member"], false);
    let back = node.call(Method::DELETE, moderator_path, Some(&olga), None).await;
    assert_eq!(back.status, StatusCode::NO_CONTENT);

    patch(&node, "/v1/channels/all", &olga, json!({"archived": true})).await;
    let late = node.post("/v1/messages", &ann, json!({"to": "#all", "text": "hi"})).await;
    assert_eq!((late.status, late.code()), (StatusCode::CONFLICT, "channel_archived"));
    let log = node.get("/v1/admin/audit?limit=2", &olga).await;
    assert_eq!(log.json["items"][0]["act"], "archive_channel", "{}", log.json);
    let next = log.json["next"].as_str().unwrap();
    let more = node.get(&format!("/v1/admin/audit?before={next}"), &olga).await;
    let acts: Vec<_> = more.json["items"].as_array().unwrap().iter().map(|it| &it["act"]).collect();
    assert_eq!(
        acts,
        [
            "remove_member",
            "add_moderator",
            "rename_channel",
            "default_channel",
            "channel_topic",
            "remove_message",
            "create_channel"
        ],
        "{}",
        more.json
    );
    let used = node.get("/v1/admin/usage", &olga).await;
    assert_eq!(used.json["items"][0], json!({"what": "accounts", "used": 3, "limit": 1_000_000}));
    for path in ["/v1/admin/audit", "/v1/admin/usage"] {
        assert_eq!(node.get(path, &bob).await.code(), "not_allowed");
    }
}

#[tokio::test]
async fn preferences_and_group_dms_reach_every_device() {
    let (node, olga) = start_with_owner().await;
    let (ann, _) = (node.register("ann").await, node.register("bob").await);
    let (mut socket, _) = node.follow(&olga, None).await;
    let put = async |key: &str, value: &str| {
        let path = format!("/v1/me/preferences/{key}");
        node.call(Method::PUT, &path, Some(&olga), Some(json!({"value": value}))).await
    };
    assert_eq!(put("notify:4", "mentions").await.status, StatusCode::NO_CONTENT);
    let frame = recv_frame(&mut socket).await;
    assert_eq!((&frame["type"], &frame["key"]), (&json!("preference"), &json!("notify:4")));
    let preferences = node.get("/v1/me/preferences", &olga).await;
    assert_eq!(preferences.json, json!({"items": {"notify:4": "mentions"}}));
    assert_eq!(put("a%20b", "x").await.code(), "preference_invalid");

    let created = node.post("/v1/groups", &ann, json!({"users": ["@bob", "olga"]})).await;
    assert_eq!(created.json["people"], json!(["olga", "bob"]), "{}", created.json);
    let frame = recv_frame(&mut socket).await;
    assert_eq!(frame["channel"]["people"], json!(["ann", "bob"]), "{frame}");
    let few = node.post("/v1/groups", &ann, json!({"users": ["bob"]})).await;
    assert_eq!(few.code(), "group_invalid");
}

#[tokio::test]
async fn display_name_and_status_appear_everywhere() {
    let (node, olga) = start_with_owner().await;
    let until = "2999-01-04T09:00:00.000000Z";
    let profile = json!({"display_name": " Olga O. ", "status": "away", "status_until": until});
    let me = patch(&node, "/v1/me", &olga, profile).await;
    let reported = ["display_name", "status", "status_until"].map(|key| &me.json[key]);
    assert_eq!(reported, ["Olga O.", "away", until]);
    node.send(&olga, "#general", "hi").await;
    let read = node.get("/v1/channels/general/messages", &olga).await;
    assert_eq!(read.json["items"][0]["author_name"], "Olga O.");
    assert_eq!(node.get("/v1/users", &olga).await.json["items"][0]["display_name"], "Olga O.");
    let wrong = json!({"status": "away", "status_until": "Monday"});
    assert_eq!(patch(&node, "/v1/me", &olga, wrong).await.status, StatusCode::BAD_REQUEST);
    let none = json!({"display_name": "", "status": ""});
    let me = patch(&node, "/v1/me", &olga, none).await;
    assert_eq!(me.json, json!({"name": "olga", "role": "owner", "unread": 0}));
}

#[tokio::test]
async fn the_audit_log_shows_every_new_retention_period() {
    let (node, olga) = start_with_owner().await;
    for (path, retention, expected) in [
        ("/v1/channels/general", json!(86_400), json!(["channel_retention", 86_400, null])),
        ("/v1/channels/general", json!("forever"), json!(["channel_retention", null, "forever"])),
        ("/v1/channels/general", json!("default"), json!(["channel_retention", null, "default"])),
        ("/v1/admin/files", json!(172_800), json!(["file_limits", 172_800, null])),
        ("/v1/admin/settings", json!(259_200), json!(["retention", 259_200, null])),
    ] {
        node.write(&olga, &format!("PATCH {path}"), json!({"retention": retention})).await;
        let entry = &node.get("/v1/admin/audit", &olga).await.json["items"][0];
        assert_eq!(json!([entry["act"], entry["retention"], entry["retention_policy"]]), expected);
    }
}
