//! The import routes and claim links.

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::{
    fresh_key,
    harness::{self, Node, OWNER_TOKEN, PASSWORD, TestResponse},
};

struct Import {
    node: Node,
    owner: String,
    id: Value,
}

impl Import {
    async fn begin() -> Self {
        let node = Node::start();
        let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
        let owner = node.call(Method::POST, "/v1/register", None, Some(owner)).await;
        let owner = owner.json["token"].as_str().unwrap().to_owned();
        let begun = node.write(&owner, "POST /v1/import", json!({"digest": "0A".repeat(32)})).await;
        assert_eq!([&begun["digest"], &begun["by"]], [&"0a".repeat(32), "ann"]);
        Self { node, owner, id: begun["id"].clone() }
    }

    async fn steps(&self, first: u64, steps: Value) -> TestResponse {
        let body = json!({"import": self.id, "first": first, "steps": steps});
        self.node.post("/v1/import/steps", &self.owner, body).await
    }

    async fn get(&self, path: &str) -> Value {
        self.node.get(path, &self.owner).await.json
    }
}

fn accounts(count: usize) -> Value {
    (0..count).map(|number| json!({"type": "account", "name": format!("u{number}")})).collect()
}

#[tokio::test]
async fn a_rejection_names_its_step_and_only_new_valid_steps_enter_the_log() {
    let import = Import::begin().await;
    assert_eq!(import.steps(0, accounts(2)).await.status, StatusCode::NO_CONTENT);
    let index = import.node.service.applied_index();
    assert_eq!(import.steps(0, accounts(2)).await.status, StatusCode::NO_CONTENT);
    assert_eq!(import.steps(3, accounts(1)).await.code(), "out_of_order");
    for (step, code) in [
        (json!({"type": "account", "name": "x".repeat(30_000)}), "name_invalid"),
        (json!({"type": "finish", "colour": "red"}), "malformed"),
        (json!(["finish"]), "malformed"),
        (
            json!({"type": "conversation", "kind": "public", "name": "a", "created": "1"}),
            "malformed",
        ),
    ] {
        let steps = json!([{"type": "account", "name": "valid"}, step]);
        assert_eq!(import.steps(2, steps).await.code(), code);
    }
    assert_eq!(import.node.service.applied_index(), index, "nothing entered the log");
    let token = import.node.write(&import.owner, "POST /v1/tokens", json!({"label": "CI"})).await;
    let body = json!({"import": import.id, "first": 2, "steps": accounts(1)});
    let refused =
        import.node.post("/v1/import/steps", token["token"].as_str().unwrap(), body).await;
    assert_eq!(refused.code(), "session_required");

    let missing = json!({"type": "account", "name": "nobody", "merge": true});
    let steps = json!([{"type": "account", "name": "u0"}, missing, {"type": "finish"}]);
    let rejected = import.steps(2, steps).await;
    assert_eq!(rejected.code(), "no_such_user");
    assert!(rejected.json["error"]["message"].as_str().unwrap().starts_with("step 3: "));
    assert_eq!(import.get("/v1/import").await["next_step"], 3);
    assert_eq!(import.get("/v1/import/accounts?limit=2").await["next"], "2");
    let last = import.get("/v1/import/accounts?skip=2").await;
    assert_eq!((&last["items"][0]["name"], &last["next"]), (&json!("u0-2"), &Value::Null));
}

#[tokio::test]
async fn an_imported_message_keeps_its_cards_and_has_no_frame() {
    let import = Import::begin().await;
    let (mut socket, _) = import.node.follow(&import.owner, None).await;
    import.steps(0, json!([{"type": "account", "name": "ann", "merge": true}])).await;
    let ann = import.get("/v1/import/accounts").await["items"][0]["id"].clone();
    let time = "2020-01-01T00:00:00.000001Z";
    let step = json!({
        "type": "conversation", "kind": "private", "name": "ops", "created": time, "members": [ann],
    });
    import.steps(1, json!([step])).await;
    let ops = import.get("/v1/import/conversations").await["items"][0]["id"].clone();
    let earlier = import.node.service.applied_index();
    let steps = json!([
        {
            "type": "message", "conversation": ops, "seq": 1, "author": ann, "time": time, "text": "Disk full",
            "edited": true, "cards": [{"title": {"start": 0, "end": 4}, "color": [255, 0, 0]}],
        },
        {"type": "reactions", "conversation": ops, "seq": 1, "emoji": "👍", "accounts": [ann]},
        {"type": "unlock", "conversation": ops},
        {"type": "finish"},
    ]);
    assert_eq!(import.steps(2, steps).await.status, StatusCode::NO_CONTENT);
    assert_eq!(harness::recv_frame(&mut socket).await["type"], "import_ended");
    let read_at = async |index: u64| {
        let request = import.node.request(Method::GET, "/v1/channels/ops/messages");
        let request = request.bearer_auth(&import.owner).header("Holdfast-At-Index", index);
        TestResponse::of(request).await.json["items"].clone()
    };
    assert_eq!(read_at(earlier).await, json!([]));
    let message = &read_at(earlier + 2).await[0];
    assert_eq!([&message["imported"], &message["edited"]], [true, true]);
    assert_eq!([&message["time"], &message["cards"][0]["title"]], [time, "Disk"]);
    assert_eq!(message["reactions"], json!({"👍": ["ann"]}));
}

#[tokio::test]
async fn claim_links_are_paginated_and_a_retry_issues_working_ones() {
    let import = Import::begin().await;
    let page = chat::import::CLAIM_LINKS_PER_COMMAND_MAX;
    assert_eq!(import.steps(0, accounts(page + 1)).await.status, StatusCode::NO_CONTENT);
    let issue = async |key: &str, body: Value| {
        let request = import.node.request(Method::POST, "/v1/admin/claim-links").json(&body);
        TestResponse::of(request.bearer_auth(&import.owner).header("Idempotency-Key", key)).await
    };
    let first = issue(&fresh_key(), json!({})).await.json;
    assert_eq!(first["items"].as_array().unwrap().len(), page);
    let (key, rest) = (fresh_key(), json!({"after": first["next"]}));
    let (lost, retried) = (issue(&key, rest.clone()).await.json, issue(&key, rest).await.json);
    assert_eq!(retried["next"], Value::Null);
    for (issued, is_valid) in [(lost, false), (retried, true)] {
        let body = json!({"token": issued["items"][0]["url"], "new_password": PASSWORD});
        let reset = import.node.call(Method::POST, "/v1/reset", None, Some(body)).await;
        assert_eq!(reset.status.is_success(), is_valid, "{reset:?}");
    }
    assert_eq!(issue(&fresh_key(), json!({"users": ["nobody"]})).await.code(), "no_such_user");
    assert_eq!(issue(&fresh_key(), json!({"users": ["ann"]})).await.json["items"], json!([]));
}

#[tokio::test]
async fn profiles_are_imported_without_unknown_time_zones() {
    let import = Import::begin().await;
    import.steps(0, accounts(2)).await;
    let ids = import.get("/v1/import/accounts").await["items"].clone();
    let profiles = json!({"profiles": [
        {"account": ids[0]["id"], "job_title": "Designer", "time_zone": "Asia/Calcutta"},
        {"account": ids[1]["id"], "job_title": "Web designer", "time_zone": "Mars/Base"},
    ]});
    let response = import.node.write(&import.owner, "POST /v1/import/profiles", profiles).await;
    assert_eq!(response, json!({"unknown_time_zones": ["Mars/Base"]}));
    let found = import.get("/v1/users?q=designer").await["items"].clone();
    assert_eq!([&found[0]["time_zone"], &found[1]["job_title"]], ["Asia/Calcutta", "Web designer"]);
    assert_eq!(found[1]["time_zone"], Value::Null);
}
