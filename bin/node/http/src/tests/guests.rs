//! Guests: the routes that refuse them, their invites, and what open connections notice of a change.

pub(super) mod non_interference;

use reqwest::Method;
use serde_json::{Value, json};

use super::harness::{Node, OWNER_TOKEN, PASSWORD, eventually, recv_frame, recv_until_close};
use crate::{access::Access, openapi};

async fn register(node: &Node, name: &str, invite: &Value) -> super::harness::TestResponse {
    node.call(
        Method::POST,
        "/v1/register",
        None,
        Some(json!({"name": name, "password": PASSWORD, "invite": invite})),
    )
    .await
}

fn token_of(response: &super::harness::TestResponse) -> String {
    response.json["token"].as_str().unwrap_or_else(|| panic!("{response:?}")).to_owned()
}

/// A team that requires invites, with the owner Ann and the guest Gus in `#project`.
async fn team(until: Option<jiff::Timestamp>) -> (Node, String, String) {
    let node = Node::start();
    node.service.set_seal_key(Some(engine::seal::SealKey::generate()));
    let ann = token_of(&register(&node, "ann", &json!(OWNER_TOKEN)).await);
    node.write(&ann, "POST /v1/channels", json!({"name": "project"})).await;
    node.write(&ann, "PATCH /v1/admin/settings", json!({"registration": "invite"})).await;
    let terms =
        json!({"guest": true, "channels": ["project"], "until": until.map(|it| it.to_string())});
    let invite = node.write(&ann, "POST /v1/admin/invites", terms).await;
    let gus = token_of(&register(&node, "gus", &invite["token"]).await);
    (node, ann, gus)
}

#[tokio::test]
async fn every_route_that_is_not_declared_fit_for_guests_refuses_them() {
    let (node, _, gus) = team(None).await;
    let (document, open, mut listed) = (openapi::document(), Access::Guest.routes(), 0);
    for (path, operations) in document["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            let method = method.to_uppercase();
            if open.contains(&(method.clone(), path)) {
                listed += 1;
            } else if operation["security"] != json!([{}]) {
                let filled =
                    path.replace("{id}", "1").replace("{node}", "1").replace(['{', '}'], "");
                let response = node.call(method.parse().unwrap(), &filled, Some(&gus), None).await;
                assert_eq!(
                    (response.status.as_u16(), response.code()),
                    (403, "not_for_guests"),
                    "{method} {path}"
                );
            }
        }
    }
    assert_eq!(listed, open.len(), "an open route is not in the document");
}

#[tokio::test]
async fn members_see_who_is_a_guest_and_where() {
    let until = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(1);
    let (node, ann, gus) = team(Some(until)).await;
    let person = &node.get("/v1/users?match=gus", &ann).await.json["items"][0];
    assert_eq!(person["role"], "guest");
    assert_eq!(
        person["until"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap().as_second(),
        until.as_second()
    );
    assert_eq!(node.get("/v1/channels/project", &ann).await.json["has_guests"], true);
    let id = node.send(&gus, "#project", "hello").await;
    assert_eq!(node.get(&format!("/v1/messages/{id}"), &ann).await.json["guest"], true);
    node.write(&ann, "PATCH /v1/admin/users/gus", json!({"suspended": true, "until": "never"}))
        .await;
    assert_eq!(node.get("/v1/channels/project", &ann).await.json.get("has_guests"), None);
}

#[tokio::test]
async fn registering_without_an_invite_does_not_show_whether_a_name_is_taken() {
    let (node, ..) = team(None).await;
    for invite in [Value::Null, json!("wrong")] {
        let (taken, free) =
            (register(&node, "ann", &invite).await, register(&node, "nobody", &invite).await);
        assert_eq!((taken.status, &taken.json), (free.status, &free.json));
    }
}

#[tokio::test]
async fn promotion_and_demotion_close_sockets_and_keep_the_session() {
    let (node, ann, gus) = team(None).await;
    for role in ["member", "guest"] {
        let (mut socket, _) = node.follow(&gus, None).await;
        node.write(&ann, "PATCH /v1/admin/users/gus", json!({"role": role})).await;
        let (frames, _) = recv_until_close(&mut socket).await;
        assert_eq!(frames.len(), 1, "{frames:?}");
        assert_eq!(
            (&frames[0]["error"]["code"], &frames[0]["retry"]),
            (&json!("role_changed"), &json!(true))
        );
        assert_eq!(node.get("/v1/me", &gus).await.json["role"], role);
    }
}

#[tokio::test]
async fn access_ends_at_the_end_date_on_an_open_socket() {
    let (node, ann, gus) = team(None).await;
    let (stop, stopped) = tokio::sync::watch::channel(false);
    tokio::spawn(node.service.clone().run_duties(Default::default(), stopped));
    let (mut socket, _) = node.follow(&gus, None).await;
    // On a slow machine, a time this near may have passed when it is applied.
    eventually(async || {
        let until = (jiff::Timestamp::now() + jiff::SignedDuration::from_millis(500)).to_string();
        node.call(Method::PATCH, "/v1/admin/users/gus", Some(&ann), Some(json!({"until": until})))
            .await
            .status
            .is_success()
    })
    .await;
    while recv_frame(&mut socket).await["error"]["code"] != "session_ended" {}
    eventually(async || {
        node.get("/v1/users?match=gus", &ann).await.json["items"][0]["suspended"] == true
    })
    .await;
    let unsuspend = node
        .call(Method::PATCH, "/v1/admin/users/gus", Some(&ann), Some(json!({"suspended": false})))
        .await;
    assert_eq!(unsuspend.code(), "guest_ended");
    node.write(&ann, "PATCH /v1/admin/users/gus", json!({"suspended": false, "until": "never"}))
        .await;
    drop(stop);
}

#[tokio::test]
async fn an_admin_removes_a_guest_from_channels_that_she_cannot_see() {
    let (node, ann, gus) = team(None).await;
    node.write(&ann, "PATCH /v1/admin/users/gus", json!({"role": "member"})).await;
    node.write(&gus, "POST /v1/channels", json!({"name": "secret", "private": true})).await;
    let invite = node.write(&ann, "POST /v1/admin/invites", json!({})).await;
    register(&node, "bob", &invite["token"]).await;
    node.write(&gus, "POST /v1/channels/secret/invites", json!({"user": "bob"})).await;
    node.write(&ann, "PATCH /v1/admin/users/gus", json!({"role": "guest"})).await;
    let hidden = async || {
        node.get("/v1/users?match=gus", &ann).await.json["items"][0]["hidden_channels"].clone()
    };
    assert_eq!(hidden().await, 1);

    let (mut socket, _) = node.follow(&gus, None).await;
    node.write(&ann, "PATCH /v1/admin/users/gus", json!({"leave_hidden_channels": true})).await;
    let frame = recv_frame(&mut socket).await;
    assert_eq!((&frame["conversation"], &frame["change"]), (&json!("#secret"), &json!("left")));
    assert_eq!(hidden().await, Value::Null);
    assert_eq!(node.get("/v1/channels/secret", &gus).await.code(), "no_such_channel");
    assert!(node.get("/v1/channels/project", &gus).await.status.is_success());
}
