//! Setting up a team, its name, invites for existing accounts, devices, finding people, and their presence.

use engine::service::presence::WATCHED_USERS_MAX;
use reqwest::Method;
use serde_json::{Value, json};

use super::harness::{
    Node, OWNER_TOKEN, PASSWORD, TestResponse, recv_frame, send_frame, two_users,
};

/// A node on which Ann registered as a member and then used the owner link, and Bob is a member.
async fn team() -> (Node, String, String) {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let setup = async || node.call(Method::GET, "/v1/setup", None, None).await.json;
    assert_eq!(
        setup().await,
        json!({"has_owner": false, "registration": "open", "password_login": true})
    );
    let link = json!({"token": format!("http://localhost/#setup={OWNER_TOKEN}")});
    let accepted = node.write(&ann, "POST /v1/me/invites", link).await;
    assert_eq!(accepted, json!({"role": "owner", "channels": []}));
    assert_eq!(setup().await["has_owner"], true);
    (node, ann, bob)
}

#[tokio::test]
async fn an_existing_account_joins_the_channels_of_an_invite() {
    let (node, ann, bob) = team().await;
    let used = node.post("/v1/me/invites", &bob, json!({"token": OWNER_TOKEN})).await;
    assert_eq!(used.code(), "invite_unknown");
    let cy = node.register("cy").await;
    node.write(&ann, "POST /v1/channels", json!({"name": "ops"})).await;
    node.write(&ann, "POST /v1/channels", json!({"name": "plans", "private": true})).await;
    node.write(&cy, "POST /v1/channels/ops/join", Value::Null).await;
    let invite = json!({"channels": ["ops", "plans"], "uses": 2});
    let token = json!({"token": node.write(&ann, "POST /v1/admin/invites", invite).await["token"]});
    let (mut own, _) = node.follow(&bob, None).await;
    let (mut other, _) = node.follow(&cy, None).await;
    for _ in 0..2 {
        let accepted = node.write(&bob, "POST /v1/me/invites", token.clone()).await;
        assert_eq!(accepted, json!({"role": "member", "channels": ["#ops", "#plans"]}));
    }
    assert_eq!(node.get("/v1/admin/invites", &ann).await.json["items"][0]["used"], 1);
    for channel in ["#ops", "#plans"] {
        let frame = recv_frame(&mut own).await;
        assert_eq!(
            [&frame["type"], &frame["conversation"], &frame["change"]],
            ["member", channel, "joined"]
        );
    }
    node.send(&ann, "#ops", "welcome").await;
    assert_eq!(recv_frame(&mut other).await["conversation"], "#ops");
    assert_eq!(recv_frame(&mut other).await["type"], "message", "the private channel stays secret");
}

#[tokio::test]
async fn admins_rename_the_team() {
    let (node, ann, bob) = team().await;
    assert_eq!(node.get("/v1/me", &bob).await.json.get("team"), None);
    let (mut socket, _) = node.follow(&bob, None).await;
    let rename = Some(json!({"name": "Mine"}));
    let refused = node.call(Method::PATCH, "/v1/admin/settings", Some(&bob), rename).await;
    assert_eq!(refused.code(), "not_allowed");
    let settings = node.write(&ann, "PATCH /v1/admin/settings", json!({"name": " Café "})).await;
    assert_eq!(settings["name"], "Café");
    let frame = recv_frame(&mut socket).await;
    assert_eq!([&frame["type"], &frame["name"]], ["team", "Café"]);
    assert_eq!(node.get("/v1/me", &bob).await.json["team"], "Café");
    node.write(&ann, "PATCH /v1/admin/settings", json!({"name": ""})).await;
    assert_eq!(node.get("/v1/me", &bob).await.json.get("team"), None);
    let entry = &node.get("/v1/admin/audit", &ann).await.json["items"][1];
    assert_eq!([&entry["act"], &entry["name"], &entry["by"]], ["team_name", "Café", "ann"]);
}

#[tokio::test]
async fn sessions_name_their_device() {
    let node = Node::start();
    let firefox = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0";
    let mut token = String::new();
    for (path, user_agent) in
        [("/v1/register", firefox), ("/v1/login", "chatctl/1.0"), ("/v1/login", "other")]
    {
        let request = node.request(Method::POST, path).header("User-Agent", user_agent);
        let opened =
            TestResponse::of(request.json(&json!({"name": "ann", "password": PASSWORD}))).await;
        opened.json["token"].as_str().unwrap().clone_into(&mut token);
    }
    let sessions = node.get("/v1/me/sessions", &token).await.json;
    let devices: Vec<_> =
        sessions["items"].as_array().unwrap().iter().map(|it| it["device"].as_str()).collect();
    assert_eq!(devices, [Some("Firefox on Linux"), Some("chatctl"), None]);
}

#[tokio::test]
async fn users_are_found_by_the_beginnings_of_their_names_and_job_titles() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    node.write(
        &ann,
        "PATCH /v1/me",
        json!({"display_name": "Анна Böll", "job_title": "Product designer"}),
    )
    .await;
    for (query, expected) in [
        ("q=BO", &["ann", "bob"][..]),
        ("q=bo&after=ann", &["bob"]),
        ("q=ан", &["ann"]),
        ("q=ll", &[]),
        ("q=designer", &["ann"]),
        ("q=design+boell", &["ann"]),
        ("q=designer&names_only=true", &[]),
        ("q=boell&names_only=true", &["ann"]),
    ] {
        let page = node.get(&format!("/v1/users?{query}"), &bob).await.json;
        let names: Vec<_> = page["items"]
            .as_array()
            .unwrap()
            .iter()
            .map(|it| it["name"].as_str().unwrap())
            .collect();
        assert_eq!(names, expected, "{query}");
    }
}

#[tokio::test]
async fn presence_is_listed_in_the_given_order() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    let (mut socket, _) = node.follow(&ann, None).await;
    send_frame(&mut socket, &json!({"type": "watch", "users": ["ann"]})).await;
    while recv_frame(&mut socket).await["users"]["ann"] != "online" {}
    let items =
        json!([{"name": "bob", "presence": "offline"}, {"name": "ann", "presence": "online"}]);
    let listed = node.get("/v1/presence?users=bob,nobody,Ann", &bob).await;
    assert_eq!(listed.json, json!({"items": items, "next": null}));
    for (count, status) in [(WATCHED_USERS_MAX, 200), (WATCHED_USERS_MAX + 1, 400)] {
        let path = format!("/v1/presence?users={}", vec!["x"; count].join(","));
        assert_eq!(node.get(&path, &bob).await.status, status);
    }
}

#[tokio::test]
async fn only_a_usable_invite_names_the_team_and_the_inviter() {
    let (node, ann, bob) = team().await;
    node.write(&ann, "PATCH /v1/admin/settings", json!({"name": "Acme"})).await;
    let invite = node.write(&ann, "POST /v1/admin/invites", json!({})).await;
    let [id, token] = ["id", "token"].map(|key| invite[key].as_str().unwrap());
    let invitation = async |token| node.get("/v1/setup", token).await.json["invitation"].take();
    assert_eq!(invitation(token).await, json!({"team": "Acme", "inviter": "ann"}));
    node.write(&ann, &format!("DELETE /v1/admin/invites/{id}"), Value::Null).await;
    assert_eq!([invitation(token).await, invitation(&bob).await], [Value::Null, Value::Null]);
}

#[tokio::test]
async fn a_valid_name_is_derived_from_any_title() {
    let (node, ann, _) = team().await;
    let (long, cut) = ("abc ".repeat(20), ["abc"; 8].join("-"));
    for (title, name) in [
        ("Product Launch", "product-launch"),
        ("продажи", "prodazhi"),
        ("Ann’s Café!", "anns-cafe"),
        ("V1.2_rc", "v1.2_rc"),
        ("!!!", "untitled"),
        ("C!", "c"),
        ("C?", "c-2"),
        (long.trim(), &cut),
    ] {
        assert_eq!(
            node.get(&format!("/v1/channel-name?title={title}"), &ann).await.json["name"],
            name
        );
        let channel =
            node.write(&ann, "POST /v1/channels", json!({"name": name, "title": title})).await;
        assert_eq!(channel["title"], title);
    }
    assert_eq!(
        node.get("/v1/channel-name?title=c?", &ann).await.json["name"],
        "c-2",
        "a duplicate is refused"
    );
    node.write(&ann, "POST /v1/channels", json!({"name": "otdel", "title": "Отдел Связи"})).await;
    for pattern in ["отдел связи", "*СВЯЗ?", "?тдел*"] {
        assert_eq!(
            node.get(&format!("/v1/channels?match={pattern}"), &ann).await.json["items"][0]["name"],
            "otdel"
        );
    }
}
