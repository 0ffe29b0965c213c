//! Web Push against a stand-in push service, through a failover and a restore.

use std::{
    fs,
    io::Write as _,
    path::Path,
    process::{Command, Stdio},
};

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use serde_json::{Value, json};
use tests::{
    api::{Api, text},
    backups::signed_in,
    cluster::{Cluster, PASSWORD, eventually},
    prerequisites::{python_module, require},
    push_service::{
        ACCEPT, AUTH, NODE_CONFIG, PRIVATE_KEY, Push, PushService, Response, SECRET_PATH,
    },
};
use uuid::Uuid;

use crate::PROGRAMS;

/// Logs in to a cluster of one node.
async fn log_in(cluster: &Cluster, name: &str) -> Api {
    cluster.api_as(&signed_in(cluster, name).await, 1).with_secret(SECRET_PATH)
}

struct Team {
    cluster: Cluster,
    /// The owner, on a node that is never killed.
    owner: Api,
    leader: u64,
    service: PushService,
    public_key: Value,
}

impl Team {
    async fn start() -> Self {
        let cluster = Cluster::start_with(PROGRAMS, 3, NODE_CONFIG).await;
        let client = cluster.owner().await;
        let leader = cluster.leader(&client).await;
        let owner = cluster.api_as(&client, leader % 3 + 1).with_secret(SECRET_PATH);
        let service = PushService::start().await;
        assert_eq!(owner.get("/v1/push").await, json!({"enabled": false, "text": false}));
        owner.fails("POST /v1/me/push", service.subscription("owner"), "push_disabled").await;
        eventually("the nodes agree on the seal key", async || {
            let settings = json!({"push": true, "registration": "open"});
            owner.send("PATCH /v1/admin/settings", settings).await.status.is_success()
        })
        .await;
        let public_key = owner.get("/v1/push").await["public_key"].take();
        assert!(public_key.is_string());
        Self { cluster, owner, leader, service, public_key }
    }

    /// Registers a member with one device of the same name.
    async fn add_member(&self, name: &str, response: Response) -> Api {
        let client = self.cluster.client(&self.cluster.ids());
        client.register(name, PASSWORD, None).await.unwrap();
        let api = self.owner.with_token(&client.token().unwrap());
        api.ok("POST /v1/me/push", self.service.subscription(name)).await;
        self.service.respond(name, response);
        api
    }

    /// Waits until the push service has had `count` requests for a device, and returns the last of them.
    async fn push(&self, device: &str, count: usize) -> Push {
        let what = format!("{device} has {count} pushes");
        eventually(&what, async || self.service.pushes(device).len() >= count).await;
        self.service.pushes(device).swap_remove(count - 1)
    }

    /// Verifies the headers and signatures of pushes, and returns their notifications.
    fn decrypt<const N: usize>(&self, pushes: [&Push; N]) -> [Value; N] {
        let input = json!({
            "private_key": PRIVATE_KEY, "auth": AUTH, "public_key": self.public_key, "origin": self.service.origin(),
            "pushes": pushes.iter().map(|push| json!([push.headers, push.body])).collect::<Value>(),
        });
        let mut command = Command::new("python3");
        command
            .args(["-c", include_str!("push/decrypt.py")])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut python = command.spawn().unwrap();
        python.stdin.take().unwrap().write_all(input.to_string().as_bytes()).unwrap();
        let payloads: Value =
            serde_json::from_slice(&python.wait_with_output().unwrap().stdout).unwrap();
        std::array::from_fn(|at| {
            assert_eq!(payloads[at]["web_push"], 8030);
            payloads[at]["notification"].clone()
        })
    }

    async fn manage_devices(&self, ann: &Api) {
        const ADD: &str = "POST /v1/me/push";
        let mut german = self.service.subscription("ann");
        german["language"] = "de".into();
        let (changed, unchanged) =
            (ann.send(ADD, german.clone()).await, ann.send(ADD, german.clone()).await);
        assert_eq!(changed.headers["holdfast-index"], unchanged.headers["holdfast-index"]);
        let device = unchanged.json();
        assert_eq!((&device["service"], &device["current"]), (&json!("127.0.0.1"), &json!(true)));
        assert_eq!(ann.get("/v1/me/push").await["items"], json!([device]));
        // The same listener, under a name that `push.hosts` does not list.
        german["endpoint"] =
            german["endpoint"].as_str().unwrap().replace("127.0.0.1", "localhost").into();
        ann.fails(ADD, german, "push_invalid").await;

        let spare = ann.ok(ADD, self.service.subscription("spare")).await;
        let path = format!("/v1/me/push/{}", spare["id"].as_str().unwrap());
        let (test, remove) = (format!("POST {path}/test"), format!("DELETE {path}"));
        ann.ok(&test, Value::Null).await;
        self.service.respond("spare", Response::Status(403));
        ann.fails(&test, Value::Null, "push_failed").await;
        for line in [&test, &remove] {
            self.owner.fails(line, Value::Null, "no_such_device").await;
        }
        ann.ok(&remove, Value::Null).await;
        ann.fails(&test, Value::Null, "no_such_device").await;
        let script = ann.with_session(&ann.ok("POST /v1/tokens", json!({"label": "test"})).await);
        script.fails(ADD, self.service.subscription("script"), "session_required").await;
    }

    /// The push service keeps failing for these devices, so they stop waiting only if their pushes are dropped.
    async fn drop_pushes_that_are_no_longer_wanted(&self) {
        const FAILING: [&str; 5] = ["reads", "retracted", "leaves", "suspended", "deleted"];
        let (owner, mut members) = (&self.owner, Vec::new());
        for name in FAILING {
            members.push(self.add_member(name, Response::Status(503)).await);
        }
        let quiet = self.add_member("quiet", ACCEPT).await;
        quiet.ok("PUT /v1/me/preferences/quiet", json!({"value": "00:00-24:00"})).await;
        let mut sent = Vec::new();
        for name in ["quiet", "gone"].into_iter().chain(FAILING) {
            sent.push(owner.post_message(&format!("@{name}"), "hello").await);
        }
        for name in FAILING {
            self.push(name, 1).await;
        }
        members[0].ok("POST /v1/direct/owner/read", json!({"upto": 1})).await;
        owner.ok(&format!("DELETE /v1/messages/{}", text(&sent[3]["id"])), Value::Null).await;
        members[2].ok("POST /v1/logout", Value::Null).await;
        owner.ok("PATCH /v1/admin/users/suspended", json!({"suspended": true})).await;
        members[4].ok("DELETE /v1/me", json!({"password": PASSWORD})).await;

        let leader = owner.on(self.leader);
        let metrics = async || leader.send("GET /metrics", Value::Null).await.text();
        let is_idle = async || metrics().await.contains("holdfast_push_waiting_devices 0\n");
        eventually("no device waits", is_idle).await;
        assert!(self.service.pushes("quiet").is_empty());
        assert!(!metrics().await.contains(SECRET_PATH));
    }

    async fn push_through_a_failover(&mut self, ann: &Api) {
        let direct = self.owner.post_message("@ann", "private").await;
        let direct = text(&direct["id"]);
        let without_text = self.push("ann", 1).await;
        ann.ok("POST /v1/direct/owner/read", json!({"upto": 1})).await;
        let bob = self.add_member("bob", Response::Stall).await;
        self.owner.ok("PATCH /v1/admin/settings", json!({"push_text": true})).await;
        self.owner.ok("POST /v1/channels", json!({"name": "ops"})).await;
        for member in [ann, &bob] {
            member.ok("POST /v1/channels/ops/join", Value::Null).await;
        }
        let alert = self.owner.post_message("#ops", "@all the **disk**\nis full").await;
        let first = self.push("ann", 2).await;
        self.push("bob", 1).await;
        self.cluster.kill(self.leader);
        self.service.respond("bob", ACCEPT);

        let (repeated, delayed) = (self.push("ann", 3).await, self.push("bob", 2).await);
        assert_eq!(first.headers["topic"], repeated.headers["topic"]);
        assert_ne!(first.headers["topic"], without_text.headers["topic"]);
        let test = self.push("spare", 1).await;
        let [test, mut without_text, alerts @ ..] =
            self.decrypt([&test, &without_text, &first, &repeated, &delayed]);
        assert_eq!(test["title"], "Test notification");
        let navigate = without_text["navigate"].take();
        assert_eq!(navigate, format!("{}/#/m/{direct}", self.cluster.url(self.leader)));
        let expected = json!({
            "title": "owner", "body": "Neue Nachricht", "navigate": null, "tag": "@owner", "lang": "de",
            "data": {"message": direct},
        });
        assert_eq!(without_text, expected);
        for it in alerts {
            let fields = [&it["title"], &it["body"], &it["tag"], &it["data"]["message"]];
            assert_eq!(
                fields,
                ["owner in #ops", "@all the disk is full", "#ops", text(&alert["id"])]
            );
        }
    }

    async fn restore(&mut self) {
        let backup = self.cluster.dir().join("backup");
        let download = self.owner.send("GET /v1/admin/backup", Value::Null).await;
        assert!(download.status.is_success(), "{}", download.text());
        fs::write(&backup, download.body).unwrap();
        let running: Vec<_> =
            self.cluster.ids().into_iter().filter(|id| *id != self.leader).collect();
        self.cluster.kill_all(&running);

        let seal_key = self.cluster.node_dir(1).join("seal.key");
        let mut restored = Cluster::restore_sealed(PROGRAMS, 1, &backup, &seal_key);
        restored.configure(NODE_CONFIG);
        restored.spawn_all().await;
        let (owner, ann) = (log_in(&restored, "owner").await, log_in(&restored, "ann").await);
        assert_eq!(ann.get("/v1/push").await["public_key"], self.public_key);
        assert_eq!(ann.get("/v1/me/push").await["items"], json!([]));
        ann.ok("POST /v1/me/push", self.service.subscription("restored")).await;
        owner.post_message("@ann", "back again").await;
        assert_eq!(self.decrypt([&self.push("restored", 1).await])[0]["body"], "back again");

        let mut keyless = Cluster::restore_without_sealed(PROGRAMS, 1, &backup);
        keyless.spawn_all().await;
        let ann = log_in(&keyless, "ann").await;
        eventually("the leader makes a key", async || {
            ann.get("/v1/push").await["public_key"].is_string()
        })
        .await;
        assert_ne!(ann.get("/v1/push").await["public_key"], self.public_key);
    }
}

/// Searches every file below `path`, which includes the data directories, the logs and the backup.
fn assert_no_secrets(path: &Path) {
    if path.is_dir() {
        return fs::read_dir(path)
            .unwrap()
            .for_each(|entry| assert_no_secrets(&entry.unwrap().path()));
    }
    let (bytes, auth) =
        (fs::read(path).unwrap_or_default(), BASE64_URL_SAFE_NO_PAD.decode(AUTH).unwrap());
    // Log segments are preallocated, so most of them is zeros.
    for chunk in bytes.chunks(1 << 20).take_while(|chunk| **chunk != vec![0; chunk.len()]) {
        for secret in [SECRET_PATH.as_bytes(), AUTH.as_bytes(), &auth, b"vapid t="] {
            assert!(
                memchr::memmem::find(chunk, secret).is_none(),
                "{} has a secret",
                path.display()
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pushes_arrive_through_a_failover_and_a_restore() {
    require(python_module("http_ece"));
    let mut team = Team::start().await;
    let ann = team.add_member("ann", ACCEPT).await;
    team.manage_devices(&ann).await;
    let gone = team.add_member("gone", Response::Status(410)).await;
    team.drop_pushes_that_are_no_longer_wanted().await;
    team.push_through_a_failover(&ann).await;
    eventually("410 removes the device", async || {
        gone.get("/v1/me/push").await["items"] == json!([])
    })
    .await;
    team.restore().await;
    assert_no_secrets(&team.cluster.dir());
}

#[tokio::test(flavor = "multi_thread")]
async fn keywords_and_reminders_are_pushed_and_here_skips_absent_people() {
    require(python_module("http_ece"));
    let team = Team::start().await;
    let (owner, ann) = (&team.owner, team.add_member("ann", ACCEPT).await);
    owner.ok("PATCH /v1/admin/settings", json!({"push_text": true})).await;
    owner.ok("POST /v1/channels", json!({"name": "ops"})).await;
    ann.ok("POST /v1/channels/ops/join", Value::Null).await;
    ann.ok("PUT /v1/me/keywords", json!({"keywords": ["сбой"]})).await;
    for text in ["Сбой!", "@here lunch"] {
        owner.post_message("#ops", text).await;
    }
    let at = jiff::Timestamp::now() + jiff::SignedDuration::from_secs(4);
    ann.ok("POST /v1/scheduled", json!({"text": "tea", "at": at.to_string()})).await;
    let [keyword, reminder] =
        team.decrypt([&team.push("ann", 1).await, &team.push("ann", 2).await]);
    assert_eq!(
        [&keyword["body"], &reminder["title"], &reminder["body"]],
        ["Сбой!", "Reminder", "tea"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_is_pushed_at_once_and_only_three_times() {
    require(python_module("http_ece"));
    let team = Team::start().await;
    let (owner, mut members) = (&team.owner, Vec::new());
    for name in ["ann", "muted", "quiet", "last"] {
        members.push(team.add_member(name, ACCEPT).await);
    }
    let settings = json!({"call_url": "https://meet.test/{room}", "push_text": true});
    owner.ok("PATCH /v1/admin/settings", settings).await;
    let call = |host: &str| format!("Started a call: https://{host}/{}", "0f".repeat(16));
    let rings = |device: &str| {
        Vec::from_iter(
            team.service.pushes(device).into_iter().filter(|it| it.headers["ttl"] == "45"),
        )
    };

    // A foreign link, a channel and a retry ring for nobody.
    owner.post_message("@ann", &call("evil.test")).await;
    team.push("ann", 1).await;
    owner.ok("POST /v1/channels", json!({"name": "ops"})).await;
    members[0].ok("POST /v1/channels/ops/join", Value::Null).await;
    owner.post_message("#ops", &format!("@ann {}", call("meet.test"))).await;
    team.push("ann", 2).await;
    let body = json!({"to": "@ann", "text": call("meet.test")});
    let request = owner.request_with("POST /v1/messages", &body, Some(Uuid::now_v7()));
    for _ in 0..2 {
        request.try_clone().unwrap().send().await.unwrap().error_for_status().unwrap();
    }
    // The two come from different nodes, so a slow machine may reorder them.
    let mut both = [team.push("ann", 3).await, team.push("ann", 4).await];
    both.sort_by_key(|it| it.headers["ttl"] != "45");
    assert_eq!(both[0].headers["topic"], both[1].headers["topic"]);
    let [ring, ordinary] = team.decrypt([&both[0], &both[1]]);
    assert_eq!([&ring["title"], &ring["body"], &ring["tag"]], ["owner", "Incoming call", "@owner"]);
    assert_eq!(ring["data"], json!({"message": ordinary["data"]["message"], "call": true}));
    assert_eq!(ordinary["body"], call("meet.test"));

    owner.post_message("@muted", "hello").await;
    let direct = members[1].get("/v1/conversations").await["items"][0]["id"].take();
    let mute = format!("PUT /v1/me/preferences/notify:{}", direct.as_str().unwrap());
    members[1].ok(&mute, json!({"value": "none"})).await;
    members[2].ok("PUT /v1/me/preferences/quiet", json!({"value": "00:00-24:00"})).await;
    let group = owner.ok("POST /v1/groups", json!({"users": ["ann", "muted", "quiet"]})).await;
    for _ in 0..20 {
        owner
            .post_message(&format!("#{}", group["name"].as_str().unwrap()), &call("meet.test"))
            .await;
    }
    // The limit is for each recipient. This call's two pushes follow every earlier call's.
    owner.post_message("@last", &call("meet.test")).await;
    team.push("last", 2).await;
    eventually("ann's calls are pushed", async || rings("ann").len() >= 3).await;
    assert_eq!(["ann", "muted", "quiet", "last"].map(|it| rings(it).len()), [3, 0, 0, 1]);
}
