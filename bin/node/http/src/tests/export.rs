//! Exports: the contents of each scope, the audit log, changes during an export, and the limits.

use std::{
    assert_matches,
    collections::BTreeMap,
    io::{Cursor, Read as _},
    time::Duration,
};

use chat::limits::CHUNK_BYTES_MAX;
use engine::{
    genesis::token_hash,
    service::{
        ServiceError,
        export::{Export, ExportFailed, ExportRequest, PERSONAL_EXPORTS_MAX},
    },
};
use reqwest::{Method, RequestBuilder, StatusCode};
use serde_json::{Value, json};
use tokio::{runtime::Handle, task::block_in_place, time::Instant};
use zip::ZipArchive;

use super::{
    files::{png, upload},
    fresh_key,
    harness::{Node, OWNER_TOKEN, PASSWORD},
};

/// Ann owns the team. Everybody is in `#general`.
struct Team {
    node: Node,
    ann: String,
    bob: String,
    cat: String,
}

/// The entries of a zip.
struct Unpacked(BTreeMap<String, Vec<u8>>);

/// Returns the names and contents of a zip's entries, for a test that searches them.
pub(super) fn text_of(zip: &[u8]) -> String {
    let entries = Unpacked::of(zip).0.into_iter();
    entries.map(|(name, bytes)| name + &String::from_utf8_lossy(&bytes)).collect()
}

impl Unpacked {
    fn of(zip: &[u8]) -> Self {
        let mut zip = ZipArchive::new(Cursor::new(zip)).unwrap();
        let count = zip.len();
        let entry = |index| {
            let (mut entry, mut bytes) = (zip.by_index(index).unwrap(), Vec::new());
            entry.read_to_end(&mut bytes).unwrap();
            (String::from_utf8(entry.name_raw().to_vec()).unwrap(), bytes)
        };
        Self((0..count).map(entry).collect())
    }

    /// The items of all JSON lists whose path begins with `prefix`.
    fn items(&self, prefix: &str) -> Vec<Value> {
        let lists =
            self.0.iter().filter(|(path, _)| path.starts_with(prefix) && path.ends_with(".json"));
        lists.flat_map(|(_, bytes)| serde_json::from_slice::<Vec<Value>>(bytes).unwrap()).collect()
    }

    /// The sorted values of a field in those items.
    fn values(&self, prefix: &str, field: &str) -> Vec<String> {
        let items = self.items(prefix);
        let mut values: Vec<_> =
            items.iter().filter_map(|it| Some(it[field].as_str()?.to_owned())).collect();
        values.sort();
        values
    }

    fn uploads(&self) -> Vec<&str> {
        let paths = self.0.keys().filter_map(|path| path.strip_prefix("__uploads/"));
        paths.map(|path| path.split_once('/').unwrap().1).collect()
    }
}

impl Team {
    async fn start() -> Self {
        let node = Node::start();
        let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
        let owner = node.call(Method::POST, "/v1/register", None, Some(owner)).await;
        let ann = owner.json["token"].as_str().unwrap().to_owned();
        let (bob, cat) = (node.register("bob").await, node.register("cat").await);
        let team = Self { node, ann, bob, cat };
        team.channel(&team.ann, "general", false, &["bob", "cat"]).await;
        team
    }

    async fn channel(&self, token: &str, name: &str, private: bool, others: &[&str]) {
        self.node
            .write(token, "POST /v1/channels", json!({"name": name, "private": private}))
            .await;
        for user in others {
            self.node
                .write(token, &format!("POST /v1/channels/{name}/invites"), json!({"user": user}))
                .await;
        }
    }

    /// Sends a request without a body.
    async fn act(&self, token: &str, request: &str) {
        self.node.write(token, request, Value::Null).await;
    }

    async fn post(&self, token: &str, message: Value) -> String {
        self.node.write(token, "POST /v1/messages", message).await["id"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    /// Sends a message whose text is the name of its attachment.
    async fn attach(&self, token: &str, to: &str, name: &str, bytes: usize) -> String {
        let file = upload(&self.node, token, name, vec![7; bytes]).await.json["id"].clone();
        self.post(token, json!({"to": to, "text": name, "files": [file]})).await
    }

    /// Requests a team export with or without `private` conversations, or for `None` a personal one.
    fn request(&self, token: &str, private: Option<bool>) -> RequestBuilder {
        let request = match private {
            Some(private) => self
                .node
                .request(Method::POST, "/v1/admin/export")
                .json(&json!({"private": private})),
            None => self.node.request(Method::GET, "/v1/me/export"),
        };
        request.bearer_auth(token)
    }

    async fn download(&self, token: &str, private: Option<bool>) -> Unpacked {
        let response = self.request(token, private).send().await.unwrap();
        assert!(
            response.headers()["content-disposition"].to_str().unwrap().starts_with("attachment")
        );
        Unpacked::of(&response.bytes().await.unwrap())
    }

    async fn admit(&self, token: &str, private: Option<bool>) -> Result<Export, ServiceError> {
        let call = self.node.service.request_context(Instant::now() + Duration::from_secs(60));
        let caller = call.caller(token_hash(token)).await?;
        match private {
            Some(private) => {
                let request = ExportRequest { private, ..ExportRequest::default() };
                call.export_team(caller, call.resolve_export(caller, &request).await?).await
            }
            None => call.export_personal(caller),
        }
    }

    async fn audited(&self) -> Vec<Value> {
        let log = self.node.get("/v1/admin/audit", &self.ann).await.json;
        let entries = log["items"].as_array().unwrap().iter();
        entries
            .filter(|entry| entry["act"] == "exported")
            .map(|entry| entry["private"].clone())
            .collect()
    }
}

/// Writes an export, and runs `change` after its first chunk.
fn interrupted(
    export: Export,
    change: impl Future<Output = ()>,
) -> (Result<(), ExportFailed>, Vec<u8>) {
    let (mut zip, mut change) = (Vec::new(), Some(change));
    let result = block_in_place(|| {
        export.write(|chunk| {
            zip.extend(chunk);
            if let Some(change) = change.take() {
                Handle::current().block_on(change);
            }
            Ok(())
        })
    });
    (result, zip)
}

#[tokio::test]
async fn each_scope_holds_exactly_its_messages_and_files() {
    let team = Team::start().await;
    let Team { node, ann, bob, cat } = &team;
    node.register("dan").await;
    team.channel(cat, "left", false, &["bob"]).await;
    team.channel(cat, "other", false, &[]).await;
    team.channel(cat, "board", true, &["bob"]).await;
    team.channel(cat, "former", true, &["bob"]).await;
    for (token, to, name) in [
        (bob, "#general", "bob-public"),
        (bob, "#left", "bob-left"),
        (bob, "#former", "bob-former"),
        (cat, "#board", "cat-board"),
        (cat, "@bob", "cat-to-bob"),
        (cat, "@ann", "cat-to-ann"),
    ] {
        team.attach(token, to, name, 1).await;
    }
    for (reader, to, name) in
        [(ann, "#general", "cat-public"), (ann, "@ann", "hidden-ann"), (bob, "@bob", "hidden-bob")]
    {
        let id = team.attach(cat, to, name, 1).await;
        team.act(reader, &format!("DELETE /v1/messages/{id}")).await;
    }
    let deleted = team.attach(bob, "#general", "deleted", 1).await;
    team.act(bob, &format!("DELETE /v1/messages/{deleted}")).await;
    team.act(bob, "POST /v1/channels/left/leave").await;
    team.act(bob, "POST /v1/channels/former/leave").await;

    let everything = "bob-former bob-left bob-public cat-board cat-public cat-to-ann cat-to-bob hidden-ann hidden-bob";
    for (token, private, messages, names) in [
        (bob, None, "bob-left bob-public cat-board cat-to-bob", "bob board cat general left"),
        (
            ann,
            Some(false),
            "bob-left bob-public cat-public cat-to-ann",
            "ann bob cat dan general left other",
        ),
        (ann, Some(true), everything, "ann board bob cat dan former general left other"),
    ] {
        let zip = team.download(token, private).await;
        let mut uploads = zip.uploads();
        uploads.sort_unstable();
        assert_eq!(zip.values("", "text").join(" "), messages);
        assert_eq!(uploads.join(" "), messages);
        let mut names: Vec<_> = names.split(' ').collect();
        names.sort_unstable();
        assert_eq!(zip.values("", "name"), names);
        assert_eq!(zip.items("dms.json").len(), 1 + usize::from(private == Some(true)));
    }
    assert_eq!(team.audited().await, [true, false]);

    node.write(ann, "PATCH /v1/admin/users/cat", json!({"role": "admin"})).await;
    let token = node.write(ann, "POST /v1/tokens", json!({"label": "ci", "scope": "write"})).await;
    for refused in [bob, cat, token["token"].as_str().unwrap()] {
        assert_eq!(
            team.request(refused, Some(false)).send().await.unwrap().status(),
            StatusCode::FORBIDDEN
        );
    }
    let key = fresh_key();
    for _ in 0..2 {
        let response =
            team.request(ann, Some(true)).header("Idempotency-Key", &key).send().await.unwrap();
        response.error_for_status().unwrap().bytes().await.unwrap();
    }
    assert_eq!(team.audited().await, [true, true, true, false]);
}

#[tokio::test]
async fn an_old_mention_follows_a_rename_into_exports_and_searches() {
    let team = Team::start().await;
    let Team { node, ann, cat, .. } = &team;
    for text in ["@Bob look", "bob, a word", "@bobby"] {
        node.send(cat, "#general", text).await;
    }
    for (from, to) in [("bob", "unmentioned"), ("unmentioned", "robert")] {
        node.write(ann, &format!("PATCH /v1/admin/users/{from}"), json!({"name": to})).await;
    }
    node.send(cat, "#general", "@robert again").await;

    let zip = team.download(cat, None).await;
    let robert = zip.items("users.json").into_iter().find(|it| it["name"] == "robert").unwrap();
    let names = zip.items("general/").into_iter().map(|it| it["holdfast"]["former_names"].clone());
    assert_eq!(json!(Vec::from_iter(names)), json!([{"bob": robert["id"]}, null, null, null]));

    for (query, expected) in [
        ("@robert", json!(["@robert again", "@Bob look"])),
        ("robert", json!(["@robert again"])),
        ("from:cat+-@robert", json!(["@bobby", "bob, a word"])),
        ("again+@bob", json!(["@robert again"])),
    ] {
        let hits = node.get(&format!("/v1/search?q={query}"), cat).await.json;
        let texts = hits["items"].as_array().unwrap().iter().map(|it| &it["text"]);
        assert_eq!(json!(Vec::from_iter(texts)), expected, "{query}");
    }
}

#[tokio::test]
async fn threads_reactions_pins_and_edits_have_slack_fields() {
    let team = Team::start().await;
    let Team { node, ann, bob, cat } = &team;
    let root = node.send(ann, "#general", "root").await;
    let reply = team
        .post(bob, json!({"to": "#general", "text": "a", "reply_to": root, "thread_only": true}))
        .await;
    team.post(cat, json!({"to": "#general", "text": "**hi** @bob", "reply_to": reply})).await;
    node.write(bob, &format!("PATCH /v1/messages/{reply}"), json!({"text": "b"})).await;
    team.act(ann, &format!("PUT /v1/messages/{reply}/reactions/%F0%9F%91%8D")).await;
    team.act(ann, &format!("PUT /v1/messages/{reply}/pin")).await;
    team.act(ann, &format!("DELETE /v1/messages/{root}")).await;
    node.write(cat, "DELETE /v1/me", json!({"password": PASSWORD, "erase_messages": false})).await;
    let avatar = upload(node, bob, "me.png", png(1, "")).await.json["id"].clone();
    node.write(bob, "PUT /v1/me/picture", json!({"file": avatar})).await;
    let about = json!({"job_title": "Designer", "time_zone": "Europe/Oslo"});
    node.write(bob, "PATCH /v1/me", about).await;

    let zip = team.download(ann, Some(false)).await;
    let users = zip.items("users.json");
    let id = |name: &str| {
        users.iter().find(|user| user["name"] == name).unwrap()["id"].as_str().unwrap()
    };
    let [root, reply, broadcast] = zip.items("general/").try_into().unwrap();
    assert_eq!((&root["subtype"], &root["reply_count"]), (&json!("tombstone"), &json!(2)));
    let replies = json!([{"user": id("bob"), "ts": reply["ts"]}, {"user": id("deleted user"), "ts": broadcast["ts"]}]);
    assert_eq!(root["replies"], replies);
    let channel = &zip.items("channels.json")[0];
    let expected = json!({
        "type": "message", "user": id("bob"), "ts": reply["ts"], "thread_ts": root["ts"], "text": "b",
        "edited": {"user": id("bob"), "ts": reply["ts"]}, "pinned_to": [channel["id"]],
        "reactions": [{"name": "+1", "count": 1, "users": [id("ann")]}], "holdfast": {"text": "b", "cards": []},
    });
    assert_eq!(reply, expected);
    assert_eq!(channel["pins"][0]["id"], reply["ts"]);
    assert_eq!(
        (&broadcast["subtype"], &broadcast["thread_ts"]),
        (&json!("thread_broadcast"), &root["ts"])
    );
    assert_eq!(broadcast["text"], format!("*hi* <@{}>", id("bob")));

    let own = team.download(bob, None).await;
    assert_eq!(own.items("general/"), [expected]);
    for user in [&users[1], &own.items("users.json")[1]] {
        assert_eq!([&user["profile"]["title"], &user["tz"]], ["Designer", "Europe/Oslo"]);
    }
    assert_eq!(
        own.0[own.items("users.json")[1]["profile"]["image_original"].as_str().unwrap()],
        png(1, "")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_export_follows_deletions_and_ends_with_the_permission() {
    let team = Team::start().await;
    let Team { node, ann, bob, cat } = &team;
    node.write(ann, "PATCH /v1/admin/users/bob", json!({"role": "owner"})).await;
    // The first chunk is sent while the first of these is copied.
    let copying = team.attach(bob, "#general", "copying", 8 * CHUNK_BYTES_MAX).await;
    team.attach(bob, "#general", "kept", 8 * CHUNK_BYTES_MAX).await;
    team.channel(cat, "later", false, &[]).await;
    let deleted = team.attach(cat, "#later", "deleted", 1).await;
    team.channel(cat, "board", true, &["bob"]).await;
    team.attach(cat, "#board", "unreadable", 1).await;

    let (result, zip) = interrupted(team.admit(bob, Some(false)).await.unwrap(), async {
        team.act(bob, &format!("DELETE /v1/messages/{copying}")).await;
        team.act(cat, &format!("DELETE /v1/messages/{deleted}")).await;
        team.act(cat, "DELETE /v1/channels/board/members/bob").await;
        node.send(cat, "#later", "too late").await;
    });
    result.unwrap();
    let zip = Unpacked::of(&zip);
    assert_eq!(zip.values("", "text"), ["copying", "kept"]);
    assert_eq!(zip.uploads(), ["kept"]);

    let demoted = interrupted(team.admit(bob, Some(true)).await.unwrap(), async {
        node.write(ann, "PATCH /v1/admin/users/bob", json!({"role": "admin"})).await;
    });
    let logged_out =
        interrupted(team.admit(bob, None).await.unwrap(), team.act(bob, "POST /v1/logout"));
    for (result, zip) in [demoted, logged_out] {
        assert_matches!(result, Err(ExportFailed::Access(_)));
        assert!(zip.len() < 8 * CHUNK_BYTES_MAX);
        ZipArchive::new(Cursor::new(zip)).unwrap_err();
    }
}

#[tokio::test]
async fn personal_exports_are_limited_and_cannot_block_a_team_export() {
    let team = Team::start().await;
    let Team { node, ann, bob, cat } = &team;
    node.write(ann, "PATCH /v1/admin/users/cat", json!({"role": "owner"})).await;
    let mut running = vec![team.admit(bob, None).await.unwrap()];
    assert_eq!(team.admit(bob, None).await.unwrap_err().code, "too_fast");
    for number in 1..PERSONAL_EXPORTS_MAX {
        let token = node.register(&format!("user{number}")).await;
        running.push(team.admit(&token, None).await.unwrap());
    }
    assert_eq!(team.admit(cat, None).await.unwrap_err().code, "busy");
    running.push(team.admit(ann, Some(false)).await.unwrap());
    assert_eq!(team.admit(cat, Some(true)).await.unwrap_err().code, "busy");
    assert_eq!(
        team.audited().await,
        [false],
        "the entry precedes the first byte, and a refusal has none"
    );
    drop(running);
    team.admit(bob, None).await.unwrap();
    team.admit(cat, Some(true)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ticket_downloads_a_filtered_export_with_deleted_channels() {
    let team = Team::start().await;
    team.node.service.set_seal_key(Some(engine::seal::SealKey::generate()));
    team.channel(&team.bob, "ops", false, &["cat"]).await;
    team.attach(&team.bob, "#ops", "by bob", 9).await;
    team.attach(&team.cat, "#ops", "by cat", 9).await;
    team.post(&team.bob, json!({"to": "#general", "text": "elsewhere"})).await;
    team.node.write(&team.ann, "DELETE /v1/channels/ops", json!({})).await;

    let request = json!({"from": ["@Bob"], "channels": ["#ops"], "after": "2020-01-01", "include_deleted": true});
    let ticket = team.node.write(&team.ann, "POST /v1/admin/export/ticket", request).await;
    let download = || team.node.request(Method::GET, ticket["url"].as_str().unwrap()).send();
    let zip = Unpacked::of(&download().await.unwrap().bytes().await.unwrap());
    assert_eq!(zip.values("", "text"), ["by bob"]);
    assert_eq!(zip.values("__deleted/channels/ops/", "text"), ["by bob"]);
    assert_eq!(zip.values("__deleted/channels.json", "name"), ["ops"]);
    assert_eq!(
        (zip.uploads(), zip.values("users.json", "name")),
        (vec!["by bob"], vec!["ann".to_owned(), "bob".to_owned()])
    );
    let audited = &team.node.get("/v1/admin/audit", &team.ann).await.json["items"][0];
    assert_eq!(
        [&audited["from"], &audited["channels"], &audited["include_deleted"]],
        [&json!(["bob"]), &json!(["ops"]), &json!(true)]
    );

    team.act(&team.ann, "POST /v1/logout").await;
    assert_eq!(download().await.unwrap().status(), StatusCode::UNAUTHORIZED);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_filter_is_refused_with_its_cause_and_is_not_audited() {
    let team = Team::start().await;
    team.channel(&team.bob, "board", true, &[]).await;
    let audit = async || team.node.get("/v1/admin/audit", &team.ann).await.json;
    let before = audit().await;
    let cases = [
        (json!({"from": ["bob", "nobody"]}), "no_such_user", "`nobody`"),
        (json!({"channels": ["board"]}), "no_such_channel", "`board`"),
        (json!({"after": "2027-02-30"}), "malformed", "`2027-02-30`"),
        (
            json!({"after": "2027-03-01", "before": "2027-03-01"}),
            "export_filter_invalid",
            "before its end",
        ),
    ];
    for (body, code, cause) in cases {
        for path in ["/v1/admin/export", "/v1/admin/export/ticket"] {
            let refused =
                team.node.call(Method::POST, path, Some(&team.ann), Some(body.clone())).await;
            assert_eq!(
                (refused.code(), refused.json.to_string().contains(cause)),
                (code, true),
                "{}",
                refused.json
            );
        }
    }
    assert_eq!(audit().await, before);
}
