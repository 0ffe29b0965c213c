//! Non-interference: two teams differ only in what a guest must not see, and the guest cannot tell them apart.
//!
//! One team has secrets. The other spends the same log indexes on nothing, so even ids are equal in both. The guest
//! calls every route that is open to guests, with the hidden names and ids too, and records every frame.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Read,
    time::Duration,
};

use chat::{
    Action, Body, Command, Register, RequestId, SystemAction, TeamAction,
    link_previews::{LinkPreview, PreviewStep},
};
use engine::genesis::token_hash;
use reqwest::Method;
use serde_json::{Value, json};

use super::{register, token_of};
use crate::{
    access::Access,
    openapi,
    tests::{
        conformance::body_of,
        fresh_key,
        harness::{Node, OWNER_TOKEN, Socket, options, recv_frame, send_frame},
    },
};

/// `secret-0` is the former name of a hidden account.
const USERS: [&str; 6] = ["bob", "hal", "eve", "secret", "secret-group", "secret-0"];
const CHANNELS: [&str; 5] = ["project", "former", "secret", "secret-private", "secret-renamed"];
const PNG: &[u8] = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x01\0\0\0\x01";
/// The log index at which both teams are after each phase.
const PHASES: [u64; 3] = [200, 240, 255];

/// Ann owns the team. Gus shares `#project` with her, Bob and a bot. Eve has left it, Hal is an admin who never was in
/// it, and Gus was removed from `#former`. Each name but Ann's and Gus's is also a token.
struct Team {
    node: Node,
    ann: String,
    gus: String,
    has_secrets: bool,
    /// The ids to try.
    ids: Vec<String>,
}

impl Team {
    async fn start(has_secrets: bool, role: &str) -> Self {
        let mut options = options();
        options.limits.requests_per_s = 0;
        let node = Node::with(&options);
        node.service.set_seal_key(Some(engine::seal::SealKey::generate()));
        let ann = token_of(&register(&node, "ann", &json!(OWNER_TOKEN)).await);
        let gus = node.register("gus").await;
        let mut team = Self { node, ann, gus, has_secrets, ids: Vec::new() };
        team.share().await;
        if has_secrets {
            team.hide().await;
        }
        team.pad(0).await;
        // Gus was a member, so earlier states and events hold things that he could see then.
        team.write(&team.ann, "PATCH /v1/admin/settings", json!({"registration": "invite"})).await;
        team.write(&team.ann, "PATCH /v1/admin/users/gus", json!({"role": role})).await;
        team
    }

    async fn write(&self, token: &str, request: &str, body: Value) -> Value {
        self.node.write(token, request, body).await
    }

    async fn add_user(&self, name: &str, invite: Option<&str>) {
        let (password_hash, invite) = ("$argon2id$unused".to_owned(), invite.map(token_hash));
        let register =
            Register { name: name.to_owned(), password_hash, invite, token_hash: token_hash(name) };
        self.submit(Body::Register(register)).await;
    }

    async fn submit(&self, body: Body) {
        let command = Command::new(RequestId::parse(&fresh_key()).unwrap(), body);
        self.node
            .service
            .submit(&command, tokio::time::Instant::now() + Duration::from_mins(1))
            .await
            .unwrap()
            .outcome
            .unwrap();
    }

    async fn upload(&self, token: &str) -> String {
        let request = self
            .node
            .request(Method::POST, "/v1/files")
            .bearer_auth(token)
            .header("content-type", "image/png");
        let file: Value = request.body(PNG).send().await.unwrap().json().await.unwrap();
        file["id"].as_str().unwrap().to_owned()
    }

    async fn post_with_file(&mut self, token: &str, to: &str, text: &str) -> String {
        let file = self.upload(token).await;
        let message = self
            .write(token, "POST /v1/messages", json!({"to": to, "text": text, "files": [file]}))
            .await;
        let id = message["id"].as_str().unwrap().to_owned();
        self.ids.extend([id.clone(), file]);
        id
    }

    async fn pad(&self, phase: usize) {
        assert!(self.node.service.applied_index() <= PHASES[phase], "phase {phase} is too long");
        while self.node.service.applied_index() < PHASES[phase] {
            self.node.act(&self.ann, Action::Team(TeamAction::KeepSession)).await;
        }
    }

    /// The part that both teams have.
    async fn share(&mut self) {
        let (ann, gus) = (self.ann.clone(), self.gus.clone());
        for name in ["bob", "eve", "hal"] {
            self.add_user(name, None).await;
        }
        self.write(&ann, "PATCH /v1/admin/users/hal", json!({"role": "admin"})).await;
        self.write(&ann, "POST /v1/bots", json!({"name": "robot"})).await;
        for (channel, users) in
            [("project", &["gus", "bob", "eve", "robot"][..]), ("former", &["gus", "hal"])]
        {
            self.write(&ann, "POST /v1/channels", json!({"name": channel})).await;
            for user in users {
                self.write(
                    &ann,
                    &format!("POST /v1/channels/{channel}/invites"),
                    json!({"user": user}),
                )
                .await;
            }
        }
        self.post_with_file("eve", "#project", "word for @gus").await;
        self.write("eve", "POST /v1/channels/project/leave", Value::Null).await;
        let former = self.post_with_file(&gus, "#former", "word").await;
        self.write(
            "hal",
            &format!("PUT /v1/messages/{former}/reactions/%F0%9F%91%8D"),
            Value::Null,
        )
        .await;
        for action in ["saved", "follow"] {
            self.write(&gus, &format!("PUT /v1/messages/{former}/{action}"), Value::Null).await;
        }
        self.write(
            &gus,
            "POST /v1/scheduled",
            json!({"to": "#former", "text": "later", "at": tomorrow()}),
        )
        .await;
        self.write(&gus, "PUT /v1/me/keywords", json!({"keywords": ["word"]})).await;
        self.write(&ann, "DELETE /v1/channels/former/members/gus", Value::Null).await;
    }

    /// The secrets from before the guest connects.
    async fn hide(&mut self) {
        let ann = self.ann.clone();
        // With this many accounts, members get digests.
        for name in
            ["secret".to_owned()].into_iter().chain((0..101).map(|it| format!("secret-{it}")))
        {
            self.add_user(&name, None).await;
        }
        self.write(&ann, "PATCH /v1/admin/users/secret", json!({"role": "admin"})).await;
        self.write(
            &ann,
            "POST /v1/usergroups",
            json!({"name": "secret-group", "users": ["secret", "bob"]}),
        )
        .await;
        for (name, private) in [("secret", false), ("secret-private", true)] {
            self.write(
                "bob",
                "POST /v1/channels",
                json!({"name": name, "private": private, "topic": "secret"}),
            )
            .await;
            let id = self
                .post_with_file("bob", &format!("#{name}"), "secret word for @gus and @all")
                .await;
            self.write("bob", &format!("PUT /v1/messages/{id}/pin"), Value::Null).await;
        }
        let avatar = self.upload("secret").await;
        self.write("secret", "PUT /v1/me/picture", json!({"file": avatar})).await;
        let scheduled = self
            .write("secret", "POST /v1/scheduled", json!({"text": "secret", "at": tomorrow()}))
            .await;
        self.ids.extend([avatar, scheduled["id"].as_str().unwrap().to_owned()]);
        self.post_with_file("secret", "@bob", "secret word").await;
        self.write("bob", "PUT /v1/direct/secret/closed", Value::Null).await;
    }

    /// The secrets that happen while the guest is connected. Returns a socket of somebody hidden.
    async fn hide_live(&self) -> Socket {
        let ann = &self.ann;
        let invite = self
            .write(ann, "POST /v1/admin/invites", json!({"channels": ["secret"], "uses": 2}))
            .await;
        self.add_user("secret-new", invite["token"].as_str()).await;
        self.write("hal", "POST /v1/me/invites", json!({"token": invite["token"]})).await;
        for user in ["secret", "eve", "hal"] {
            self.write(user, "PATCH /v1/me", json!({"status": "secret", "job_title": "secret"}))
                .await;
        }
        self.write(ann, "PATCH /v1/admin/settings", json!({"link_previews": "all"})).await;
        let id =
            self.node.send("hal", "#former", "secret word for @gus https://secret.test/").await;
        let preview = LinkPreview {
            url: "https://secret.test/".into(),
            title: "secret".into(),
            ..LinkPreview::default()
        };
        self.submit(Body::System(SystemAction::Preview(
            id.parse().unwrap(),
            PreviewStep::Fetched(vec![preview]),
        )))
        .await;
        self.write(ann, "PATCH /v1/admin/users/secret-0", json!({"name": "secret-now"})).await;
        self.write(ann, "PATCH /v1/channels/former", json!({"name": "secret-renamed"})).await;
        self.write(ann, "POST /v1/channels/secret-renamed/private", Value::Null).await;
        self.write(ann, "POST /v1/channels", json!({"name": "secret-deleted"})).await;
        self.write(ann, "DELETE /v1/channels/secret-deleted", Value::Null).await;
        self.node
            .act(
                "secret-new",
                Action::DeleteAccount { password_generation: 0, erase_messages: true },
            )
            .await;
        self.write(ann, "POST /v1/import", json!({"digest": "0a".repeat(32)})).await;
        self.write(ann, "DELETE /v1/import", Value::Null).await;
        let (mut socket, _) = self.node.follow("secret", None).await;
        send_frame(&mut socket, &json!({"type": "typing", "conversation": "@gus"})).await;
        socket
    }

    /// The bot posts buttons, whose hidden parts differ between the teams.
    async fn post_blocks(&self, secret: &str) {
        let token = json!({"bot": "robot", "label": "x", "scope": "write"});
        let token = self.write(&self.ann, "POST /v1/tokens", token).await["token"]
            .as_str()
            .unwrap()
            .to_owned();
        // The first use of a token would otherwise be logged in the background, at any index.
        self.write(&token, "POST /v1/channels/project/join", Value::Null).await;
        let button = json!({"type": "button", "text": "Yes", "action_id": secret, "value": secret});
        let section =
            json!({"type": "section", "block_id": secret, "text": "word", "accessory": button});
        let message = json!({"channel": "project", "text": secret, "blocks": [section, section]});
        assert_eq!(
            self.write(&token, "POST /slack/api/chat.postMessage", message).await["ok"],
            true
        );
    }

    /// Records the frames of a socket that replays the whole log, and stays open through the live phase.
    async fn frames(&self) -> (Vec<Value>, Option<Socket>) {
        let mut socket = self.node.connect().await;
        let frames = [
            json!({"type": "hello", "token": self.gus, "after": "0", "cluster": true, "coalesce": true}),
            json!({"type": "watch", "users": USERS}),
            json!({"type": "viewing", "conversation": "@secret"}),
        ];
        for frame in &frames {
            send_frame(&mut socket, frame).await;
        }
        let mut frames = Vec::new();
        let mut record_until = async |socket: &mut Socket, is_last: &dyn Fn(&Value) -> bool| {
            while !frames.iter().any(is_last) {
                frames.push(recv_frame(socket).await);
            }
        };
        record_until(&mut socket, &|frame| frame["type"] == "presence").await;
        record_until(&mut socket, &|frame| frame["user"] == "gus" && frame["change"] == "left")
            .await;
        let hidden = if self.has_secrets { Some(self.hide_live().await) } else { None };
        self.pad(1).await;
        // Both teams get the same emoji and topic from different strangers, who also take over the bot.
        let stranger = if self.has_secrets { "secret" } else { "hal" };
        self.write(stranger, "PUT /v1/emoji/party", json!({"file": self.upload(stranger).await}))
            .await;
        self.write(stranger, "PATCH /v1/channels/project", json!({"topic": "plans"})).await;
        self.post_blocks(stranger).await;
        self.write(&self.ann, "PATCH /v1/bots/robot", json!({"manager": stranger})).await;
        self.pad(2).await;
        self.node.send("bob", "#project", "the end").await;
        record_until(&mut socket, &|frame| frame["message"]["text"] == "the end").await;
        let headers = json!({"authorization": format!("Bearer {}", self.gus)});
        send_frame(&mut socket, &json!({"type": "request", "id": 1, "method": "GET", "path": "/v1/users", "headers": headers})).await;
        record_until(&mut socket, &|frame| frame["type"] == "response").await;
        send_frame(
            &mut socket,
            &json!({"type": "send", "request_id": fresh_key(), "to": "@secret", "text": "hi"}),
        )
        .await;
        record_until(&mut socket, &|frame| frame["request_id"].is_string()).await;
        (frames, hidden)
    }

    /// Everything that the guest observes, by route or kind of frame.
    async fn observe(&self, ids: &[String], with_writes: bool) -> BTreeMap<String, Vec<String>> {
        let mut seen = BTreeMap::<_, Vec<_>>::new();
        let (frames, _hidden) = self.frames().await;
        for frame in frames.into_iter().filter(|frame| frame["type"] != "alive") {
            seen.entry(format!("frame {}", frame["type"].as_str().unwrap()))
                .or_default()
                .push(normalized(frame).to_string());
        }
        let ends_access = |(method, path): &(&str, &str)| {
            (*method != "GET", path.ends_with("/leave"), path.ends_with("/logout"))
        };
        let open = Access::Guest.routes();
        let open = Vec::from_iter(open.iter().map(|(method, path)| (method.as_str(), *path)));
        let mut routes: Vec<_> = open
            .iter()
            .filter(|it| it.1 != "/v1/events" && (with_writes || it.0 == "GET"))
            .collect();
        routes.sort_by_key(|route| {
            let (is_write, leaves, logs_out) = ends_access(route);
            (logs_out, leaves, is_write, route.0 == "DELETE")
        });
        let document = openapi::document();
        for (method, path) in routes {
            let operation = &document["paths"][path][method.to_lowercase()];
            let reference =
                operation["requestBody"]["content"]["application/json"]["schema"]["$ref"].as_str();
            let usual = reference
                .map(|it| body_of(document.pointer(it.strip_prefix('#').unwrap()).unwrap()));
            let has_history = operation["parameters"]
                .as_array()
                .unwrap()
                .iter()
                .any(|it| it["name"] == "Holdfast-At-Index");
            for (target, body) in requests(method, path, usual.as_ref(), ids) {
                for at in [None].into_iter().chain(has_history.then_some(Some(PHASES[0]))) {
                    let response = self.call(method, &target, body.as_ref(), at).await;
                    seen.entry(format!("{method} {path}"))
                        .or_default()
                        .push(format!("{target} {body:?} {at:?}: {response}"));
                }
            }
        }
        seen
    }

    async fn call(
        &self,
        method: &str,
        target: &str,
        body: Option<&Value>,
        at: Option<u64>,
    ) -> String {
        let mut request = self.node.request(method.parse().unwrap(), target).bearer_auth(&self.gus);
        if let Some(at) = at {
            request = request.header("Holdfast-At-Index", at);
        }
        request = match body {
            Some(body) => request.json(body),
            None if target.starts_with("/v1/files") && method != "GET" => {
                request.header("Content-Type", "image/png").header("Upload-Offset", 0).body(PNG)
            }
            None => request,
        };
        let response = request.send().await.unwrap();
        let (status, bytes) = (response.status(), response.bytes().await.unwrap());
        let text = match (
            serde_json::from_slice(&bytes),
            zip::ZipArchive::new(std::io::Cursor::new(&bytes)),
        ) {
            (Ok(json), _) => normalized(json).to_string(),
            (_, Ok(zip)) => unzipped(zip),
            _ => String::from_utf8_lossy(&bytes).into_owned(),
        };
        assert!(
            !text.contains("\"code\":\"malformed\"") && !text.contains("not_for_guests"),
            "{method} {target} tests nothing: {text}"
        );
        format!("{status} {text}")
    }
}

pub(in crate::tests) fn tomorrow() -> String {
    // The same in both teams.
    static TIME: std::sync::LazyLock<jiff::Timestamp> =
        std::sync::LazyLock::new(|| jiff::Timestamp::now() + jiff::SignedDuration::from_hours(24));
    TIME.to_string()
}

const USER_QUERIES: [&str; 12] = [
    "",
    "?limit=1",
    "?limit=3&after=bob",
    "?match=s*",
    "?q=sec",
    "?q=sec&limit=1",
    "?q=secret+eve",
    "?q=sec&names_only=true",
    "?q=hal",
    "?role=admin",
    "?role=member&limit=1",
    "?state=password_only",
];

/// The paths and bodies with which to try a route.
fn requests(
    method: &str,
    path: &str,
    usual: Option<&Value>,
    ids: &[String],
) -> Vec<(String, Option<Value>)> {
    let labels =
        || USERS.map(|it| format!("@{it}")).into_iter().chain(CHANNELS.map(|it| format!("#{it}")));
    let mentions = USERS.map(|it| format!("@{it}")).join(" ");
    let each = |values: &[&str], make: &dyn Fn(&str) -> String| {
        values.iter().map(|it| make(it)).collect::<Vec<_>>()
    };
    let ids: Vec<_> = ids.iter().map(String::as_str).collect();
    let queries = match (method, path) {
        ("GET", "/v1/users") => each(&USER_QUERIES, &str::to_owned),
        ("GET", "/v1/channels") => {
            each(&["", "?limit=1", "?match=s*", "?after=project"], &str::to_owned)
        }
        ("GET", "/v1/conversations") => [
            vec![String::new()],
            each(&USERS, &|it| format!("?in=%40{it}")),
            each(&CHANNELS, &|it| format!("?in=%23{it}")),
        ]
        .concat(),
        ("GET", "/v1/presence") => vec![format!("?users={}", USERS.join(","))],
        ("GET", "/v1/files/{id}/download") => vec!["?ticket=none".to_owned()],
        ("GET", "/v1/search") => [
            each(&["?q=word", "?q=secret", "?q=word&limit=1"], &str::to_owned),
            each(&USERS, &|it| format!("?q=word+from:{it}")),
            each(&USERS, &|it| format!("?q=word+-from:{it}+in:@{it}")),
            each(&CHANNELS, &|it| format!("?q=word+in:%23{it}")),
        ]
        .concat(),
        _ => vec![String::new()],
    };
    let bodies = match (method, path) {
        ("POST", "/v1/messages") => (labels().map(|to| json!({"to": to, "text": mentions})))
            .chain(ids.iter().map(|id| json!({"to": "#project", "text": "x", "reply_to": id})))
            .chain(ids.iter().map(|id| json!({"to": "#project", "text": "x", "files": [id]})))
            .collect(),
        ("POST", "/v1/scheduled") => (labels()
            .map(|to| json!({"to": to, "text": mentions, "at": tomorrow()})))
        .chain(ids.iter().map(|id| json!({"message": id, "text": "x", "at": tomorrow()})))
        .collect(),
        ("POST", "/v1/preview") | ("PATCH", "/v1/messages/{id}") => vec![json!({"text": mentions})],
        ("PUT", "/v1/me/picture") => ids.iter().map(|id| json!({"file": id})).collect(),
        ("POST", "/v1/ldap/login") => vec![json!({"name": "secret", "password": "x"})],
        // Without the password, the guest keeps the account and the test its speed.
        _ => Vec::from_iter(usual.cloned().map(|mut body| {
            body.as_object_mut().unwrap().remove("password");
            body
        })),
    };
    let paths = if path.contains("{name}") {
        each(&CHANNELS, &|it| path.replace("{name}", it))
    } else if path.contains("{user}") {
        each(&USERS, &|it| path.replace("{user}", it))
    } else if path.contains("{id}") {
        each(&ids, &|it| path.replace("{id}", it).replace("{emoji}", "%F0%9F%91%8D"))
    } else {
        vec![path.replace("{key}", "quiet")]
    };
    let targets =
        paths.iter().flat_map(|path| queries.iter().map(move |query| format!("{path}{query}")));
    let bodies: Vec<_> =
        if bodies.is_empty() { vec![None] } else { bodies.into_iter().map(Some).collect() };
    targets
        .flat_map(|target| bodies.iter().map(move |body| (target.clone(), body.clone())))
        .collect()
}

/// Blanks times and the values that are random in each team.
pub(in crate::tests) fn normalized(value: Value) -> Value {
    match value {
        Value::String(text) if text.parse::<jiff::Timestamp>().is_ok() => Value::Null,
        Value::Array(items) => items.into_iter().map(normalized).collect(),
        Value::Object(fields) => {
            let is_random = |key: &str| {
                ["token", "url", "request_id", "holdfast-index", "expires_in"].contains(&key)
            };
            fields
                .into_iter()
                .filter(|(key, _)| !is_random(key))
                .map(|(key, value)| (key, normalized(value)))
                .collect()
        }
        other @ (Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) => other,
    }
}

/// The names and contents of an export's files, without digits, which hold its times.
pub(in crate::tests) fn unzipped(mut zip: zip::ZipArchive<impl Read + std::io::Seek>) -> String {
    let mut bytes = Vec::new();
    for number in 0..zip.len() {
        let mut file = zip.by_index(number).unwrap();
        bytes.extend(file.name_raw());
        file.read_to_end(&mut bytes).unwrap();
    }
    String::from_utf8_lossy(&bytes).replace(|c: char| c.is_ascii_digit(), "")
}

/// Returns the routes and frames in which the teams differ for an account with this role, each with an example.
async fn differences(role: &str, with_writes: bool) -> BTreeMap<String, String> {
    let (secretive, plain) = tokio::join!(Team::start(true, role), Team::start(false, role));
    let (one, other) = tokio::join!(
        secretive.observe(&secretive.ids, with_writes),
        plain.observe(&secretive.ids, with_writes)
    );
    let kinds: BTreeSet<_> = one.keys().chain(other.keys()).collect();
    let example = |kind: &String| {
        let [one, other] = [&one, &other].map(|seen| seen.get(kind).map_or(&[][..], Vec::as_slice));
        let at = (0..one.len().max(other.len())).find(|at| one.get(*at) != other.get(*at))?;
        Some((kind.clone(), format!("{:?} / {:?}", one.get(at), other.get(at))))
    };
    kinds.into_iter().filter_map(example).collect()
}

#[tokio::test]
async fn a_guest_cannot_tell_the_teams_apart() {
    let differences = differences("guest", true).await;
    assert!(differences.is_empty(), "{differences:#?}");
}

#[tokio::test]
async fn a_member_can() {
    let differences = differences("member", false).await;
    for kind in [
        "GET /v1/users",
        "GET /v1/presence",
        "GET /v1/channels",
        "GET /v1/channels/{name}/messages",
        "GET /v1/channels/{name}/notices",
        "GET /v1/direct/{user}/messages",
        "GET /v1/messages/{id}",
        "GET /v1/files/{id}",
        "GET /v1/search",
        "GET /v1/emoji",
        "GET /v1/me/export",
        "GET /v1/me/saved",
        "GET /v1/scheduled",
        "frame channel",
        "frame channel_deleted",
        "frame account",
        "frame presence",
        "frame response",
    ] {
        assert!(differences.contains_key(kind), "{kind} shows nothing: {:?}", differences.keys());
    }
}

#[tokio::test]
async fn a_guest_in_a_large_channel_gets_digests_without_strangers() {
    let (team, (_stop, stopped)) =
        (Team::start(true, "guest").await, tokio::sync::watch::channel(false));
    tokio::spawn(team.node.service.clone().pace_fan_out(stopped));
    for number in 0..100 {
        team.write(&format!("secret-{number}"), "POST /v1/channels/project/join", Value::Null)
            .await;
    }
    let mut socket = team.node.connect().await;
    send_frame(&mut socket, &json!({"type": "hello", "token": team.gus, "coalesce": true})).await;
    assert_eq!(recv_frame(&mut socket).await["type"], "ready");
    for user in ["secret-100", "secret-0"] {
        team.write(user, "PATCH /v1/me", json!({"status": "busy"})).await;
    }
    let mut frames = String::new();
    while !frames.contains("busy") {
        frames += &recv_frame(&mut socket).await.to_string();
    }
    assert!(frames.contains(r#""type":"people""#) && !frames.contains("secret-100"), "{frames}");
}
