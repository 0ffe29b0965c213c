//! A rejected request changes nothing.

mod field_pairs;

use chat::{Body, Command, Register, RequestId, batch::PARTS_MAX, limits::NEWEST_LEVEL};
use engine::{feature_level::FLOOR_LEVEL, genesis::token_hash};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

use super::{
    email::connect_outbox,
    fresh_key,
    harness::{Node, OWNER_TOKEN, TestResponse, key, recv_frame, soon},
};

const SETTINGS: &str = "PATCH /v1/admin/settings";

/// Hashing a password for each team would take most of the tests' time.
static PASSWORD_HASH: OnceCell<String> = OnceCell::const_new();

async fn hash_password() -> String {
    let node = Node::start();
    node.register("ann").await;
    node.core.query(|state| state.password_hash("ann").unwrap().phc.to_owned())
}

/// The owner Ann, the member Bob, the guest Gus, a user group, and a bot and a channel that are both called `general`.
struct Team {
    node: Node,
    /// Ann's token, which is her name.
    owner: String,
}

impl Team {
    async fn start() -> Self {
        let node = Node::start();
        connect_outbox(&node);
        let password_hash = PASSWORD_HASH.get_or_init(hash_password).await;
        for (name, invite) in [("ann", Some(token_hash(OWNER_TOKEN))), ("bob", None), ("gus", None)]
        {
            let register = Register {
                name: name.into(),
                password_hash: password_hash.clone(),
                invite,
                token_hash: token_hash(name),
            };
            node.service
                .submit(&Command::new(key(), Body::Register(register)), soon())
                .await
                .unwrap();
        }
        let owner = "ann".to_owned();
        for (request, body) in [
            (SETTINGS, json!({"registration": "invite"})),
            ("PATCH /v1/admin/users/gus", json!({"role": "guest"})),
            ("POST /v1/channels", json!({"name": "general"})),
            ("POST /v1/bots", json!({"name": "general"})),
            ("POST /v1/usergroups", json!({"name": "oncall"})),
        ] {
            node.write(&owner, request, body).await;
        }
        Self { node, owner }
    }

    /// Sends `METHOD PATH` as the owner.
    async fn send(&self, key: &str, request: &str, body: &Value) -> TestResponse {
        let (method, path) = request.split_once(' ').unwrap();
        let request = self.node.request(method.parse().unwrap(), path).bearer_auth(&self.owner);
        TestResponse::of(request.header("Idempotency-Key", key).json(body)).await
    }

    async fn must(&self, key: &str, request: &str, body: &Value) -> Value {
        let response = self.send(key, request, body).await;
        assert!(response.status.is_success(), "{request} {body}: {}", response.json);
        response.json
    }

    async fn get(&self, path: &str) -> Value {
        self.node.get(path, &self.owner).await.json
    }
}

/// Returns the keys of a client that counts in their last byte.
fn counter() -> impl Fn(u8) -> String {
    let first = key().bytes();
    move |count| {
        let mut bytes = first;
        bytes[15] = count;
        RequestId::from_bytes(bytes).unwrap().to_string()
    }
}

/// Requests with several parts or recipients, or with one part that is sent as a batch.
fn batched_requests() -> [(&'static str, Value); 9] {
    [
        (SETTINGS, json!({"name": "Acme", "erase_within": 600})),
        (SETTINGS, json!({"undo_within": 600})),
        (SETTINGS, json!({"push": false, "push_text": true, "call_url": "https://a.test/{room}"})),
        (SETTINGS, json!({"sso_signup": true, "sso_group": "staff", "link_previews": "all"})),
        (
            "PATCH /v1/admin/users/bob",
            json!({"role": "guest", "until": "never", "suspended": true}),
        ),
        ("PATCH /v1/channels/general", json!({"name": "news", "posting": "moderators"})),
        ("PATCH /v1/me", json!({"display_name": "Ann", "job_title": "Boss"})),
        ("POST /v1/usergroups", json!({"name": "rota", "bot": "general"})),
        ("POST /v1/admin/invites/email", json!({"to": "a@example.org, b@example.org"})),
    ]
}

#[tokio::test]
async fn a_retry_has_no_second_effect_also_across_the_upgrade() {
    let team = Team::start().await;
    for (request, body) in batched_requests() {
        let (key, mut results) = (fresh_key(), Vec::new());
        for level in [FLOOR_LEVEL, NEWEST_LEVEL] {
            team.node.core.set_feature_level(level);
            results
                .push((team.must(&key, request, &body).await, team.get("/v1/admin/audit").await));
        }
        assert_eq!(results[0], results[1], "{request} {body}");
    }
}

#[tokio::test]
async fn a_request_uses_no_other_key_of_a_counting_client() {
    let team = Team::start().await;
    for (request, body) in batched_requests() {
        let key = counter();
        team.must(&key(0), request, &body).await;
        for count in [1, 2, 15, 17, 20, 32, 33] {
            team.must(&key(count), "POST /v1/messages", &json!({"to": "@gus", "text": "hi"})).await;
        }
    }
    let key = counter();
    let bodies = [
        json!({"name": "A"}),
        json!({"name": "B"}),
        json!({"erase_within": 60, "retention": "forever", "name": "A"}),
    ];
    for (count, body) in (0..).zip(bodies) {
        assert_eq!(team.must(&key(count), SETTINGS, &body).await["name"], body["name"]);
    }
}

#[tokio::test]
async fn several_preferences_are_set_together_and_each_has_a_frame() {
    const ROUTE: &str = "PATCH /v1/me/preferences";
    let items = |count| json!({"items": (0..count).map(|it| (format!("k{it:02}"), "v")).collect::<Value>()});
    let team = Team::start().await;
    let (mut socket, _) = team.node.follow(&team.owner, None).await;
    for (body, code) in [
        (json!({"items": {"a": "1", "b": "\n"}}), "preference_invalid"),
        (items(PARTS_MAX + 1), "malformed"),
    ] {
        assert_eq!(team.send(&fresh_key(), ROUTE, &body).await.code(), code);
    }
    team.must(&fresh_key(), ROUTE, &items(PARTS_MAX)).await;
    assert_eq!(team.get("/v1/me/preferences").await, items(PARTS_MAX));
    for number in 0..PARTS_MAX {
        assert_eq!(recv_frame(&mut socket).await["key"], format!("k{number:02}"));
    }
}
