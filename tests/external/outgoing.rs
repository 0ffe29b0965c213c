//! Outgoing webhooks and slash commands, through a failover and a restore.

mod receiver;

use std::{collections::BTreeMap, fs, sync::Arc};

use serde_json::{Value, json};
use tests::{
    api::Api,
    backups::signed_in,
    cluster::{Cluster, eventually},
    prerequisites::{python_module, require},
};
use tokio::net::TcpSocket;
use uuid::Uuid;

use self::receiver::{Receiver, SECRET_PATH};
use crate::PROGRAMS;

const ALLOW_LOOPBACK: &str = "[outbound]\nallow = ['127.0.0.1']";
/// More than the outbound client's default concurrency limit.
const STALLED: usize = 40;

async fn webhook(api: &Api, bot: &str) -> Value {
    let bots = api.get("/v1/bots").await;
    bots["items"].as_array().unwrap().iter().find(|it| it["name"] == bot).unwrap()["webhook"]
        .clone()
}

async fn pause(api: &Api, bot: &str, paused: bool) {
    api.ok(&format!("PATCH /v1/bots/{bot}/webhook"), json!({"paused": paused})).await;
}

struct Team {
    cluster: Cluster,
    /// The owner, on a node that is never killed.
    api: Api,
    leader: u64,
    receiver: Arc<Receiver>,
    secrets: BTreeMap<String, String>,
}

impl Team {
    async fn start() -> Self {
        let cluster = Cluster::start_with(PROGRAMS, 3, ALLOW_LOOPBACK).await;
        let owner = cluster.owner().await;
        let leader = cluster.leader(&owner).await;
        let api = cluster.api_as(&owner, leader % 3 + 1).with_secret(SECRET_PATH);
        api.ok("POST /v1/channels", json!({"name": "ops"})).await;
        Self { cluster, api, leader, receiver: Receiver::start().await, secrets: BTreeMap::new() }
    }

    /// Creates a bot in `#ops` with an outgoing webhook.
    async fn add_webhook(&mut self, bot: &str, on: &str, url: Option<String>) {
        self.api.ok("POST /v1/bots", json!({"name": bot})).await;
        self.api.ok("POST /v1/channels/ops/invites", json!({"user": bot})).await;
        let body = json!({"url": url.unwrap_or_else(|| self.receiver.url(bot)), "on": on});
        self.set(bot, &format!("PUT /v1/bots/{bot}/webhook"), body).await;
    }

    /// Sets a URL. A retry must return the same secrets, and the same key with another URL must fail.
    async fn set(&mut self, name: &str, request: &str, mut body: Value) -> Value {
        let send = async |key, body: &Value| {
            let response = self.api.send_with_key(request, body, key).await;
            (response.status.as_u16(), response.json())
        };
        let (mut key, mut first) = (Uuid::now_v7(), (0, Value::Null));
        eventually("the nodes agree on the seal key", async || {
            key = Uuid::now_v7();
            first = send(key, &body).await;
            first.1["error"]["code"] != "no_seal_key"
        })
        .await;
        assert_eq!(first.0, 200, "{}", first.1);
        if !name.starts_with("stalled") {
            assert_eq!(send(key, &body).await, first);
            body["url"] = self.receiver.url("other").into();
            assert_eq!(send(key, &body).await.0, 409);
        }
        self.secrets.insert(name.to_owned(), first.1["secret"].as_str().unwrap().to_owned());
        first.1
    }

    async fn receives(&self, bot: &str, texts: &[&str]) {
        eventually(&format!("{bot} receives {texts:?}"), async || {
            self.receiver.texts(bot).len() >= texts.len()
        })
        .await;
        assert_eq!(self.receiver.texts(bot), texts, "{bot}");
    }

    async fn deliver_through_a_failover(&mut self) {
        let first = self.api.post_message("#ops", "one").await;
        self.api.post_message("#ops", "!go two").await;
        eventually("the receivers stall", async || self.receiver.stalled() > STALLED).await;
        let deleted = self.api.post_message("#ops", "deleted").await;
        self.receives("steady", &["one", "!go two", "deleted"]).await;
        let path = format!("DELETE /v1/messages/{}", deleted["id"].as_str().unwrap());
        self.api.ok(&path, Value::Null).await;
        self.api.post_message("#ops", "!gone three").await;
        self.cluster.kill(self.leader);
        self.receiver.repair_flaky();
        self.api.post_message("#ops", "!go @mentioned").await;

        self.receives("flaky", &["one", "!go two", "!gone three", "!go @mentioned"]).await;
        self.receives("steady", &["one", "!go two", "deleted", "!gone three", "!go @mentioned"])
            .await;
        self.receives("word", &["!go two", "!go @mentioned"]).await;
        self.receives("mentioned", &["!go @mentioned"]).await;
        let data = json!({
            "id": first["id"], "conversation": "#ops", "seq": first["seq"], "author": "owner",
            "time": first["time"], "text": "one",
        });
        let event = json!({"type": "message.created", "timestamp": first["time"], "bot": "steady", "data": data});
        assert_eq!(self.receiver.requests("steady")[0].json(), event);
    }

    async fn run_slash_commands(&mut self) {
        const RUN: &str = "POST /v1/commands/deploy";
        self.api.ok("POST /v1/bots", json!({"name": "deployer"})).await;
        let command = json!({"bot": "deployer", "url": self.receiver.url("deploy")});
        let token = self.set("deploy", "PUT /v1/commands/deploy", command).await["token"].take();
        let (api, input) = (&self.api, |to: &str, text: &str| json!({"to": to, "text": text}));
        let last_form = || self.receiver.requests("deploy").pop().unwrap().body;
        let listed = json!([{"name": "deploy", "bot": "deployer", "description": ""}]);
        assert_eq!(api.get("/v1/commands").await["items"], listed);

        let reply = api.ok(RUN, input("#ops", "a&b ü")).await;
        assert_eq!((&reply["posted"], &reply["text"]), (&json!(false), &json!("Only for you")));
        let form = last_form();
        assert!(form.starts_with(&format!("token={}&", token.as_str().unwrap())), "{form}");
        assert!(form.contains("&channel_name=ops&"), "{form}");
        assert!(form.ends_with("&user_name=owner&command=%2Fdeploy&text=a%26b+%C3%BC"), "{form}");
        assert_eq!(api.ok(RUN, input("#ops", "quiet")).await, json!({"posted": false}));
        assert_eq!(api.ok(RUN, input("#ops", "all")).await, json!({"posted": true}));
        let newest = api.get("/v1/channels/ops/messages?limit=1").await;
        let newest = &newest["items"][0];
        assert_eq!([&newest["author"], &newest["text"]], ["deployer", "**Deployed**"]);

        api.ok("POST /v1/channels", json!({"name": "board", "private": true})).await;
        for (to, name) in [("#board", "privategroup"), ("@owner", "directmessage")] {
            let reply = api.ok(RUN, input(to, "all")).await;
            assert_eq!((&reply["posted"], &reply["text"]), (&json!(false), &json!("**Deployed**")));
            assert!(last_form().contains(&format!("&channel_name={name}&")));
        }
        assert!(api.fails(RUN, input("#ops", "fail"), "command_failed").await.contains("HTTP 503"));
        assert!(api.fails(RUN, input("#ops", "stall"), "command_failed").await.contains("in time"));

        let created = api.ok("POST /v1/tokens", json!({"label": "test", "scope": "read"})).await;
        let reader = api.with_session(&created);
        reader.fails(RUN, input("#ops", ""), "token_scope").await;
        let body = json!({"url": self.receiver.url("other"), "on": "all"});
        reader.fails("PUT /v1/bots/steady/webhook", body, "session_required").await;
        api.ok("PATCH /v1/channels/board", json!({"archived": true})).await;
        api.fails(RUN, input("#board", ""), "channel_archived").await;
        api.ok("POST /v1/channels", json!({"name": "left"})).await;
        api.ok("POST /v1/channels/left/leave", Value::Null).await;
        api.fails(RUN, input("#left", ""), "not_a_member").await;
        assert_eq!(self.receiver.requests("deploy").len(), 7, "no command is retried");
    }

    async fn assert_results_on_every_node(&self) {
        for id in self.cluster.ids().into_iter().filter(|id| *id != self.leader) {
            let api = self.api.on(id);
            eventually("the last results are visible", async || {
                webhook(&api, "flaky").await["last_result"]["status"] == 200
                    && webhook(&api, "dead").await["last_result"]["error"] == "connection"
            })
            .await;
        }
    }

    /// A message that waits for a paused webhook survives a restore, which pauses all webhooks.
    async fn restore(&mut self) {
        pause(&self.api, "word", true).await;
        self.api.post_message("#ops", "!go after the restore").await;
        // The slash command's reply came from a bot, and so is not among them.
        let texts =
            ["one", "!go two", "deleted", "!gone three", "!go @mentioned", "!go after the restore"];
        self.receives("steady", &texts).await;
        let backup = self.cluster.dir().join("backup");
        fs::write(&backup, self.api.download("/v1/admin/backup").await).unwrap();
        let running: Vec<_> =
            self.cluster.ids().into_iter().filter(|id| *id != self.leader).collect();
        self.cluster.kill_all(&running);

        let seal_key = self.cluster.node_dir(1).join("seal.key");
        let mut restored = Cluster::restore_sealed(PROGRAMS, 1, &backup, &seal_key);
        restored.configure(ALLOW_LOOPBACK);
        restored.spawn_all().await;
        let api = restored.api_as(&signed_in(&restored, "owner").await, 1);
        assert_eq!(webhook(&api, "steady").await["paused"], true);
        api.post_message("#ops", "!go on").await;
        assert_eq!(self.receiver.texts("word").len(), 2);
        pause(&api, "word", false).await;
        self.receives("word", &["!go two", "!go @mentioned", "!go after the restore", "!go on"])
            .await;
        assert_eq!(self.receiver.texts("steady"), texts);
        api.ok("POST /v1/commands/deploy", json!({"to": "#ops", "text": "quiet"})).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn webhooks_and_commands_work_through_a_failover_and_a_restore() {
    require(python_module("standardwebhooks"));
    let mut team = Team::start().await;
    // The port is reserved, but nothing listens on it.
    let dead = TcpSocket::new_v4().unwrap();
    dead.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let dead_url = format!("http://{}/{SECRET_PATH}", dead.local_addr().unwrap());
    team.add_webhook("dead", "all", Some(dead_url)).await;
    for (bot, on) in
        [("steady", "all"), ("flaky", "all"), ("word", "word:!go"), ("mentioned", "mention")]
    {
        team.add_webhook(bot, on, None).await;
    }
    for number in 0..STALLED {
        team.add_webhook(&format!("stalled{number}"), "all", None).await;
    }
    // The policy refuses credentials in a URL.
    let with_user = team.receiver.url("other").replace("http://", "http://user@");
    let body = json!({"url": with_user, "on": "all"});
    team.api.fails("PUT /v1/bots/steady/webhook", body, "url_not_allowed").await;

    team.deliver_through_a_failover().await;
    team.run_slash_commands().await;
    team.assert_results_on_every_node().await;
    team.restore().await;
    team.receiver.assert_signed(&team.secrets);
    for id in team.cluster.ids() {
        let log = team.cluster.log(id);
        assert!(!log.contains(SECRET_PATH) && !log.contains("whsec_"), "{log}");
    }
}
