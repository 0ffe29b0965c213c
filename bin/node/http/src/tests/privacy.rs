//! Making a channel private: the frames that announce it, and non-interference.
//!
//! Two teams run the same requests, so even their ids are equal. In one the channel was always private, and in the other
//! it is public until the conversion. Afterwards no non-member may be able to tell the teams apart.

use std::collections::BTreeMap;

use chat::{
    Action, Body, BotAction, Command, Register,
    bots::outgoing::Trigger,
    push::due::{IndexRange, NotifyLevel},
    sealed::Sealed,
};
use engine::genesis::token_hash;
use reqwest::Method;
use serde_json::{Value, json};

use super::{
    conformance::body_of,
    files::upload,
    guests::non_interference::{normalized, tomorrow, unzipped},
    harness::{Node, OWNER_TOKEN, Socket, eventually, key, options, recv_frame, soon},
};
use crate::{api, openapi};

/// The channel's names before and after the conversion.
const NAMES: [&str; 2] = ["board", "layoffs"];
/// Routes that describe the node and not the team. An owner's backup has every private channel.
const SKIPPED: [&str; 6] = [
    "/metrics",
    "/v1/openapi.json",
    "/v1/events",
    "/v1/cluster",
    "/v1/admin/cluster",
    "/v1/admin/backup",
];
const SLACK_METHODS: [&str; 12] = [
    "chat.getPermalink",
    "conversations.history",
    "conversations.info",
    "conversations.list",
    "conversations.members",
    "conversations.replies",
    "files.info",
    "pins.list",
    "reactions.get",
    "users.conversations",
    "conversations.join",
    "chat.postMessage",
];

/// The responses and frames of all non-members, by route.
type Observations = BTreeMap<String, Vec<String>>;

/// The owner Ann and Cat stay in the channel. Bob and the owner Hal leave it, and Eve never joins. Hal manages the bots.
/// Each person's name is also their token.
struct Team {
    node: Node,
    /// The messages, the file and the scheduled message.
    ids: Vec<String>,
    /// The secrets that the non-members keep.
    bot: String,
    hook: String,
    invite: String,
    ticket: String,
    slack_arguments: Value,
    /// The indexes for point-in-time reads: while Bob and Hal are members, and just before the conversion.
    earlier: Vec<u64>,
    /// The index of Hal's departure.
    manager_left: String,
    converted: u64,
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("{value} is not a string")).to_owned()
}

async fn add_user(node: &Node, name: &str, invite: Option<&str>) {
    let (password_hash, invite) = ("$argon2id$unused".to_owned(), invite.map(token_hash));
    let register =
        Register { name: name.to_owned(), password_hash, invite, token_hash: token_hash(name) };
    let command = Command::new(key(), Body::Register(register));
    node.service.submit(&command, soon()).await.unwrap().outcome.unwrap();
}

/// Starts a node where Ann has created `#board`, with Bob, Cat and Hal in it.
async fn start_node(private: bool) -> Node {
    let mut options = options();
    options.limits.requests_per_s = 0;
    let node = Node::with(&options);
    node.service.set_seal_key(Some(engine::seal::SealKey::generate()));
    node.core.report();
    add_user(&node, "ann", Some(OWNER_TOKEN)).await;
    node.write("ann", "POST /v1/channels", json!({"name": "board", "private": private})).await;
    for user in ["bob", "cat", "hal"] {
        add_user(&node, user, None).await;
        node.write("ann", "POST /v1/channels/board/invites", json!({"user": user})).await;
    }
    add_user(&node, "eve", None).await;
    node
}

/// Reads the frames up to a new direct message, which Ann sends.
async fn frames_so_far(node: &Node, socket: &mut Socket, user: &str) -> Vec<Value> {
    let (last, mut frames) = (node.send("ann", &format!("@{user}"), "the end").await, Vec::new());
    loop {
        let frame = recv_frame(socket).await;
        if frame["message"]["id"] == last {
            return frames;
        }
        frames.push(frame);
    }
}

impl Team {
    async fn start(private: bool) -> Self {
        let node = start_node(private).await;
        let write = async |token: &str, request: &str, body| node.write(token, request, body).await;
        write("ann", "PATCH /v1/admin/users/hal", json!({"role": "owner"})).await;
        write("ann", "PATCH /v1/admin/settings", json!({"undo_within": 3_600})).await;
        // This leaves events that went to everyone.
        write("ann", "DELETE /v1/channels/board", Value::Null).await;
        write("ann", &format!("POST /v1/undo/{}", node.service.applied_index()), json!({})).await;

        write("hal", "POST /v1/bots", json!({"name": "robot"})).await;
        write("hal", "POST /v1/channels/board/invites", json!({"user": "robot"})).await;
        let endpoint = Sealed { key: [0; 8], nonce: [0; 12], ciphertext: Vec::new() };
        let webhook =
            BotAction::SetWebhook { bot: "robot".into(), trigger: Trigger::All, endpoint };
        node.act("hal", Action::Bot(webhook)).await;
        let token = json!({"bot": "robot", "label": "x", "scope": "write"});
        let bot = text(&write("hal", "POST /v1/tokens", token).await["token"]);
        // The first use of a token would otherwise be logged in the background, at any index.
        write(&bot, "POST /v1/channels/board/join", Value::Null).await;
        let hook = write("hal", "POST /v1/hooks", json!({"channel": "board", "label": "CI"})).await;
        let hook = text(&hook["url"]).rsplit_once('/').unwrap().1.to_owned();
        let invite = json!({"channels": ["board"], "uses": 9});
        let invite = text(&write("hal", "POST /v1/admin/invites", invite).await["token"]);

        let file = text(&upload(&node, "bob", "plan.png", "plan".into()).await.json["id"]);
        let root = json!({"to": "#board", "text": "plan", "files": [file]});
        let root = text(&write("bob", "POST /v1/messages", root).await["id"]);
        let reply = json!({"to": "#board", "text": "plan for @bob @hal @robot", "reply_to": root});
        let reply = text(&write("cat", "POST /v1/messages", reply).await["id"]);
        write("cat", &format!("PUT /v1/messages/{root}/reactions/%F0%9F%91%8D"), Value::Null).await;
        for (token, action) in [("bob", "saved"), ("bob", "pin"), (&bot, "saved"), (&bot, "follow")]
        {
            write(token, &format!("PUT /v1/messages/{root}/{action}"), Value::Null).await;
        }
        write("bob", "PUT /v1/me/keywords", json!({"keywords": ["plan"]})).await;
        write("bob", "POST /v1/scheduled", json!({"message": reply, "at": tomorrow()})).await;
        let later = json!({"to": "#board", "text": "later", "at": tomorrow()});
        let later = text(&write("bob", "POST /v1/scheduled", later).await["id"]);
        let ticket = text(&node.get(&format!("/v1/files/{file}/ticket"), "bob").await.json["url"]);
        let history =
            write(&bot, "POST /slack/api/conversations.history", json!({"channel": "board"}));
        let ts = history.await["messages"].as_array().unwrap().last().unwrap()["ts"].clone();
        let channel = text(&node.get("/v1/channels/board", "ann").await.json["id"]);
        let slack_arguments = json!({
            "channel": format!("C{channel:0>10}"), "file": format!("F{file:0>10}"), "text": "x",
            "ts": ts, "timestamp": ts, "message_ts": ts, "types": "public_channel,private_channel",
        });

        let mut earlier = vec![node.service.applied_index()];
        for user in ["bob", "hal"] {
            write(user, "POST /v1/channels/board/leave", Value::Null).await;
        }
        let manager_left = node.service.applied_index().to_string();
        let last = node.send("cat", "#board", "plan for @all").await;
        earlier.push(node.service.applied_index());
        let ids = vec![root, reply, last, file, later];
        Self {
            node,
            ids,
            bot,
            hook,
            invite,
            ticket,
            slack_arguments,
            earlier,
            manager_left,
            converted: u64::MAX,
        }
    }

    /// Makes the channel private, which changes nothing if it always was. Life then goes on in it.
    async fn convert(&mut self) {
        self.node.write("ann", "POST /v1/channels/board/private", Value::Null).await;
        self.converted = self.node.service.applied_index();
        self.node.write("ann", "PATCH /v1/channels/board", json!({"name": "layoffs"})).await;
        self.ids.push(self.node.send("cat", "#layoffs", "plan for @bob @robot @all").await);
    }

    fn non_members(&self) -> [(&str, &str); 4] {
        [("bob", "bob"), ("eve", "eve"), ("hal", "hal"), ("robot", &self.bot)]
    }

    /// The path with each of the channel's names and ids.
    fn targets(&self, path: &str) -> Vec<String> {
        let path = path.replace("users/{name}", "users/ann").replace("{user}", "cat");
        let path = path.replace("{emoji}", "%F0%9F%91%8D").replace("{button}", "1-0");
        match path.as_str() {
            "/v1/search" => ["", "+in:%23board", "+in:%23layoffs", "+from:cat"]
                .map(|filter| format!("{path}?q=plan{filter}"))
                .into(),
            "/v1/channel-name" => NAMES.map(|name| format!("{path}?title={name}!")).into(),
            _ if path.contains("{name}") => NAMES.map(|name| path.replace("{name}", name)).into(),
            _ if path.contains("{id}") => {
                self.ids.iter().map(|id| path.replace("{id}", id)).collect()
            }
            _ => vec![path],
        }
    }

    async fn response(&self, request: reqwest::RequestBuilder) -> String {
        // The node may still be finishing the previous export.
        let mut last = None;
        eventually(async || {
            let response = last.insert(request.try_clone().unwrap().send().await.unwrap());
            !matches!(response.status().as_u16(), 429 | 503)
        })
        .await;
        let response = last.unwrap();
        let (status, bytes) = (response.status(), response.bytes().await.unwrap());
        let text = if let Ok(mut json) = serde_json::from_slice::<Value>(&bytes) {
            // The audit log up to the conversion is exempt.
            if let Some(Value::Array(items)) = json.get_mut("items") {
                let id = |item: &Value| text(&item["id"]).parse::<u64>().unwrap();
                items.retain(|item| item["act"].is_null() || id(item) > self.converted);
            }
            normalized(json).to_string()
        } else if let Ok(zip) = zip::ZipArchive::new(std::io::Cursor::new(&bytes)) {
            unzipped(zip)
        } else {
            String::from_utf8_lossy(&bytes).into_owned()
        };
        format!("{status} {text}")
    }

    /// Calls every read route as every non-member, now and at the earlier indexes.
    async fn read(&self, document: &Value, seen: &mut Observations) {
        let is_tested = |(method, path): &(&str, &str)| {
            *method == "get" && !SKIPPED.iter().any(|skipped| path.starts_with(skipped))
        };
        for (_, path) in api::rows().filter(is_tested) {
            let parameters = document["paths"][path]["get"]["parameters"].as_array().unwrap();
            let has_history = parameters.iter().any(|it| it["name"] == "Holdfast-At-Index");
            let earlier = self.earlier.iter().filter(|_| has_history).map(Some);
            let indexes: Vec<_> = earlier.chain([None]).collect();
            for target in self.targets(path) {
                for (user, token) in self.non_members() {
                    for at in &indexes {
                        let mut request =
                            self.node.request(Method::GET, &target).bearer_auth(token);
                        if let Some(at) = at {
                            request = request.header("Holdfast-At-Index", **at);
                        }
                        let line =
                            format!("{user} {target} {at:?}: {}", self.response(request).await);
                        seen.entry(format!("GET {path}")).or_default().push(line);
                    }
                }
            }
        }
    }

    /// Tries every write route that names the channel or something in it.
    async fn write(&self, document: &Value, seen: &mut Observations) {
        let prefixes = ["/v1/channels/", "/v1/messages/", "/v1/threads/", "/v1/scheduled/{id}/"];
        let is_tested = |(method, path): &(&str, &str)| {
            *method != "get" && prefixes.iter().any(|prefix| path.starts_with(prefix))
        };
        for (method, path) in api::rows().filter(is_tested) {
            let content = &document["paths"][path][method]["requestBody"]["content"];
            let schema = content["application/json"]["schema"]["$ref"].as_str();
            let body =
                schema.map(|it| body_of(document.pointer(it.strip_prefix('#').unwrap()).unwrap()));
            for target in self.targets(path) {
                for (user, token) in self.non_members() {
                    let verb = method.to_uppercase().parse().unwrap();
                    let mut request = self.node.request(verb, &target).bearer_auth(token);
                    if let Some(body) = &body {
                        request = request.json(body);
                    }
                    let line = format!("{user} {target}: {}", self.response(request).await);
                    seen.entry(format!("{method} {path}")).or_default().push(line);
                }
            }
        }
    }

    /// Uses the ticket, the tokens, the webhook and the invite that the non-members got earlier.
    async fn use_secrets(&self, seen: &mut Observations) {
        let post = |path: &str, token: &str, body: &Value| {
            self.node.request(Method::POST, path).bearer_auth(token).json(body)
        };
        let hook = self.node.request(Method::POST, &format!("/v1/hooks/{}", self.hook));
        let slack = SLACK_METHODS.map(|method| {
            (method, post(&format!("/slack/api/{method}"), &self.bot, &self.slack_arguments))
        });
        let requests = [
            ("ticket", self.node.request(Method::GET, &self.ticket)),
            ("hook", hook.json(&json!({"text": "x"}))),
            ("invite", post("/v1/me/invites", "eve", &json!({"token": self.invite}))),
            ("export", post("/v1/admin/export", "hal", &json!({}))),
        ];
        for (name, request) in requests.into_iter().chain(slack) {
            seen.entry(name.to_owned()).or_default().push(self.response(request).await);
        }
    }

    /// Replays all events, and runs the queries from which pushes, mails and outgoing webhooks are sent.
    async fn listen(&self, seen: &mut Observations) {
        for (user, token) in self.non_members() {
            let (mut socket, _) = self.node.follow(token, Some("0")).await;
            let mut frames = frames_so_far(&self.node, &mut socket, user).await;
            // Only a channel that is private by then loses the bots together with their manager.
            frames.retain(|it| {
                let is_about_bot = user == "robot" || it["user"] == "robot" || it["user"] == "ci";
                it["cursor"] != self.manager_left || !is_about_bot
            });
            let frames = frames.into_iter().map(|frame| format!("{user}: {}", normalized(frame)));
            seen.entry("frames".to_owned()).or_default().extend(frames);
            let notified = self.node.core.query(|state| {
                let account = state.undeleted_account(user).unwrap();
                let range = IndexRange { after: 0, upto: state.applied() };
                let pushed = state.spans_of(account, range).filter_map(|span| {
                    state.newest_to_notify(account, &span, NotifyLevel::All, None)
                });
                let messages = pushed.chain(state.missed_messages(account, range));
                Vec::from_iter(messages.map(|it| it.id).chain(state.next_for_webhook(account, 0)))
            });
            seen.entry("notifications".to_owned())
                .or_default()
                .push(format!("{user}: {notified:?}"));
        }
    }

    async fn observe_unconverted(&self, document: &Value) -> Observations {
        let mut seen = Observations::new();
        self.read(document, &mut seen).await;
        self.listen(&mut seen).await;
        self.use_secrets(&mut seen).await;
        seen
    }

    async fn observe_converted(&mut self, document: &Value) -> Observations {
        let mut seen = Observations::new();
        self.convert().await;
        self.use_secrets(&mut seen).await;
        self.write(document, &mut seen).await;
        self.read(document, &mut seen).await;
        self.listen(&mut seen).await;
        // The deletion of a private channel must not name it either.
        self.node.write("ann", "DELETE /v1/channels/layoffs", Value::Null).await;
        for path in ["/v1/admin/audit", "/v1/undo"] {
            let request = self.node.request(Method::GET, path).bearer_auth("hal");
            seen.entry(format!("GET {path}")).or_default().push(self.response(request).await);
        }
        self.listen(&mut seen).await;
        seen
    }
}

/// Returns the routes in which two teams differ, each with an example.
fn differences(one: &Observations, other: &Observations) -> BTreeMap<String, String> {
    assert!(one.keys().eq(other.keys()));
    let example = |((kind, one), other): ((&String, &Vec<String>), &Vec<String>)| {
        let at = (0..one.len().max(other.len())).find(|at| one.get(*at) != other.get(*at))?;
        Some((kind.clone(), format!("{:?} / {:?}", one.get(at), other.get(at))))
    };
    one.iter().zip(other.values()).filter_map(example).collect()
}

#[tokio::test]
async fn a_non_member_cannot_tell_a_converted_channel_from_one_that_was_always_private() {
    let document = openapi::document();
    let (mut converted, mut private) = tokio::join!(Team::start(false), Team::start(true));
    let (one, other) =
        tokio::join!(converted.observe_converted(&document), private.observe_converted(&document));
    let differences = differences(&one, &other);
    assert!(differences.is_empty(), "{differences:#?}");
}

#[tokio::test]
async fn before_the_conversion_they_can() {
    let document = openapi::document();
    let (public, private) = tokio::join!(Team::start(false), Team::start(true));
    let (one, other) =
        tokio::join!(public.observe_unconverted(&document), private.observe_unconverted(&document));
    let differences = differences(&one, &other);
    let routes = [
        "GET /v1/admin/invites",
        "GET /v1/channels",
        "GET /v1/channels/{name}/messages",
        "GET /v1/files/{id}",
        "GET /v1/hooks",
        "GET /v1/me/export",
        "GET /v1/me/reactions",
        "GET /v1/me/saved",
        "GET /v1/mentions",
        "GET /v1/messages/{id}",
        "GET /v1/scheduled",
        "GET /v1/search",
        "GET /v1/threads",
    ];
    let others = ["export", "frames", "hook", "invite", "notifications", "ticket"];
    for kind in routes.into_iter().chain(others).chain(SLACK_METHODS) {
        assert!(differences.contains_key(kind), "{kind} shows nothing: {:?}", one[kind]);
    }
}

#[tokio::test]
async fn members_get_the_channel_and_connected_non_members_lose_it() {
    let node = start_node(false).await;
    node.write("ann", "PATCH /v1/admin/settings", json!({"registration": "invite"})).await;
    node.write("hal", "POST /v1/channels/board/leave", Value::Null).await;
    for guest in ["cat", "hal"] {
        node.write("ann", &format!("PATCH /v1/admin/users/{guest}"), json!({"role": "guest"}))
            .await;
    }
    let before = node.service.applied_index().to_string();
    let mut sockets = Vec::new();
    for user in ["bob", "cat", "eve", "hal"] {
        sockets.push((user, node.follow(user, None).await.0));
    }
    let channel = node.write("ann", "POST /v1/channels/board/private", Value::Null).await;
    assert_eq!((&channel["name"], &channel["private"]), (&json!("board"), &json!(true)));
    let cursor = node.service.applied_index().to_string();
    for (user, mut socket) in sockets {
        let response = node.get("/v1/channels/board", user).await;
        let changed = json!({"type": "channel", "cursor": cursor, "channel": response.json});
        let deleted = json!({"type": "channel_deleted", "cursor": cursor, "conversation": "#board", "id": channel["id"], "made_private": true});
        let (live, resumed) = match user {
            "bob" | "cat" => (vec![changed.clone()], vec![changed]),
            "eve" => (vec![deleted], vec![]),
            _ => (vec![], vec![]),
        };
        let (mut later, _) = node.follow(user, Some(&before)).await;
        assert_eq!(frames_so_far(&node, &mut socket, user).await, live, "{user}");
        let mut frames = frames_so_far(&node, &mut later, user).await;
        frames.retain(|frame| frame["type"] != "message");
        assert_eq!(frames, resumed, "{user}");
    }
    let notices = node.get("/v1/channels/board/notices", "bob").await.json;
    let notice = notices["items"].as_array().unwrap().last().unwrap();
    assert_eq!((&notice["change"], &notice["by"]), (&json!("private"), &json!("ann")));
    let entry = &node.get("/v1/admin/audit", "ann").await.json["items"][0];
    assert_eq!((&entry["act"], &entry["channel"]), (&json!("make_private"), &json!("board")));
}
