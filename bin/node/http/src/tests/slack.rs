//! Slack's Web API. `tests/external` runs Slack's own libraries against real nodes.

mod access;
mod blocks;
mod interactions;
mod methods;
mod sockets;

use chat::bots::{blocks::BLOCK_BUTTONS_MAX, sockets::UNKNOWN_METHODS_MAX};
use reqwest::Method;
use serde_json::{Value, json};

use super::{
    fresh_key,
    harness::{Node, OWNER_TOKEN, PASSWORD, Socket, TestResponse, recv_frame, send_frame},
};

/// The owner Ann, the member Bob, and Ann's bot `robot`, who are all in `#ops`.
struct Team {
    node: Node,
    ann: String,
    bob: String,
    /// The bot's token, and its id.
    token: String,
    token_id: String,
}

impl Team {
    async fn start(private: bool) -> Self {
        let node = Node::start();
        node.service.set_seal_key(Some(engine::seal::SealKey::generate()));
        node.core.report();
        let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
        let ann =
            text(&node.call(Method::POST, "/v1/register", None, Some(owner)).await.json["token"]);
        let bob = node.register("bob").await;
        node.write(&ann, "POST /v1/bots", json!({"name": "robot"})).await;
        node.write(&ann, "POST /v1/channels", json!({"name": "ops", "private": private})).await;
        for user in ["bob", "robot"] {
            node.write(&ann, "POST /v1/channels/ops/invites", json!({"user": user})).await;
        }
        let token = node
            .write(&ann, "POST /v1/tokens", json!({"bot": "robot", "label": "x", "scope": "write"}))
            .await;
        // The first use of a token is logged in the background, which would disturb the counts of entries.
        node.write(&text(&token["token"]), "POST /v1/channels/ops/join", Value::Null).await;
        Self { node, ann, bob, token_id: text(&token["id"]), token: text(&token["token"]) }
    }

    fn request(&self, method: &str) -> reqwest::RequestBuilder {
        let request = self.node.request(Method::POST, &format!("/slack/api/{method}"));
        request.bearer_auth(format!("xoxb-{}", hex::encode(&self.token)))
    }

    async fn call(&self, method: &str, arguments: Value) -> Value {
        let response = TestResponse::of(self.request(method).json(&arguments)).await;
        assert_eq!(response.status, 200, "{method}: {}", response.json);
        response.json
    }

    async fn ok(&self, method: &str, arguments: Value) -> Value {
        let response = self.call(method, arguments).await;
        assert_eq!(response["ok"], true, "{method}: {response}");
        response
    }

    async fn user_id(&self, name: &str) -> String {
        let users = self.ok("users.list", json!({})).await;
        text(
            &users["members"].as_array().unwrap().iter().find(|it| it["name"] == name).unwrap()["id"],
        )
    }

    /// The newest message in `#ops`, as Bob gets it from `/v1`.
    async fn last(&self) -> Value {
        self.node.get("/v1/channels/ops/messages?limit=1", &self.bob).await.json["items"][0].clone()
    }

    async fn socket_url(&self) -> String {
        text(&self.ok("apps.connections.open", json!({})).await["url"])
    }

    async fn try_connect(&self, url: &str) -> Option<Socket> {
        let stream = tokio::net::TcpStream::connect(self.node.address).await.unwrap();
        let mut socket = tokio_tungstenite::client_async(url, stream).await.ok()?.0;
        let hello = recv_frame(&mut socket).await;
        assert!(hello["type"] == "hello" && hello["debug_info"]["host"].is_string(), "{hello}");
        Some(socket)
    }

    async fn connect(&self) -> Socket {
        self.try_connect(&self.socket_url().await).await.unwrap()
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_else(|| panic!("{value} is not a string")).to_owned()
}

fn texts(page: &Value) -> Vec<String> {
    page["messages"].as_array().unwrap().iter().map(|it| text(&it["text"])).collect()
}

async fn acknowledge(socket: &mut Socket, envelope: &Value, payload: Value) {
    send_frame(socket, &json!({"envelope_id": envelope["envelope_id"], "payload": payload})).await;
}

fn approval(count: usize) -> Value {
    let button = json!({"type": "button", "text": {"type": "plain_text", "text": "Approve :tada:"}, "action_id": "yes", "value": "<secret>", "style": "primary"});
    json!([
        {"type": "header", "text": {"type": "plain_text", "text": "Deploy?"}},
        {"type": "actions", "block_id": "ask", "elements": vec![button; count]},
    ])
}

#[tokio::test]
async fn only_a_bots_token_works_and_in_any_place() {
    let team = Team::start(false).await;
    let app_token = format!("xapp-{}", hex::encode(&team.token));
    let request =
        |method, path: &str| team.node.request(method, &format!("/slack/api/auth.test{path}"));
    for (request, error) in [
        (team.request("auth.test"), None),
        (request(Method::POST, "").bearer_auth(&team.token), None),
        (request(Method::POST, "").body(format!("token={app_token}&team_id=T1")), None),
        (request(Method::GET, &format!("?token={app_token}")), None),
        (request(Method::POST, ""), Some("not_authed")),
        (request(Method::POST, "").bearer_auth("xoxb-00"), Some("invalid_auth")),
        (request(Method::POST, "").bearer_auth(&team.ann), Some("not_allowed_token_type")),
        (team.request("auth.test").body("{"), Some("invalid_json")),
        (team.request("auth.test").body(vec![b'a'; (1 << 20) + 1]), Some("too_large")),
    ] {
        let response = TestResponse::of(request).await;
        assert_eq!((response.status.as_u16(), response.json["error"].as_str()), (200, error));
        assert!(error.is_some() || response.json["user"] == "robot");
        assert!(response.header("x-oauth-scopes").contains("chat:write"));
    }
}

#[tokio::test]
async fn admins_see_a_limited_list_of_unknown_methods() {
    let team = Team::start(false).await;
    let names: Vec<_> =
        (0..=UNKNOWN_METHODS_MAX).map(|number| format!("views.open{number}")).collect();
    for name in ["%3Cb%3E", &names[0]].into_iter().chain(names.iter().map(String::as_str)) {
        assert_eq!(team.call(name, json!({})).await["error"], "unknown_method");
    }
    let index = team.node.service.applied_index();
    team.call("views.open0", json!({})).await;
    assert_eq!(team.node.service.applied_index(), index, "a known name is not logged again");
    let bots = team.node.get("/v1/bots", &team.ann).await.json;
    assert_eq!(bots["items"][0]["unknown_methods"], json!(names[..UNKNOWN_METHODS_MAX]));
}

#[tokio::test]
async fn text_and_ids_survive_both_conversions() {
    let team = Team::start(false).await;
    let (bob, ops) = (
        team.user_id("bob").await,
        text(&team.ok("conversations.info", json!({"channel": "ops"})).await["channel"]["id"]),
    );
    let mrkdwn = format!("*Hi* <@{bob}>, see <#{ops}|ops> &amp; <https://example.org/|this>");
    let posted = team.ok("chat.postMessage", json!({"channel": ops, "text": mrkdwn})).await;
    assert_eq!(posted["message"]["text"], mrkdwn);
    assert!(posted["message"]["bot_id"].is_string());
    let stored = team.last().await;
    assert_eq!(
        (&stored["text"], &stored["mentions"]),
        (&json!("**Hi** @bob, see #ops & [this](https://example.org/)"), &json!(["bob"]))
    );
    team.ok("chat.postMessage", json!({"channel": "#ops", "markdown_text": "# one\n*two*"})).await;
    assert_eq!(team.last().await["text"], "# one\n*two*");

    let direct = team.ok("conversations.open", json!({"users": bob})).await["channel"].clone();
    assert_eq!(direct["user"], bob);
    assert_eq!(
        team.ok("chat.postMessage", json!({"channel": bob, "text": "psst"})).await["channel"],
        direct["id"]
    );
    assert_eq!(
        texts(&team.ok("conversations.history", json!({"channel": direct["id"]})).await),
        ["psst"]
    );
    let (mut cursor, mut listed) = (json!(null), Vec::new());
    while cursor != "" {
        let page = team
            .ok(
                "conversations.list",
                json!({"types": "public_channel,im", "limit": 1, "cursor": cursor}),
            )
            .await;
        listed.extend(page["channels"].as_array().unwrap().iter().map(|it| text(&it["id"])));
        cursor = page["response_metadata"]["next_cursor"].clone();
    }
    assert_eq!(listed, [ops, text(&direct["id"])]);
}

#[tokio::test]
async fn history_and_threads_are_paged_within_their_bounds() {
    let team = Team::start(false).await;
    let mut times = Vec::new();
    for number in 0..5 {
        times.push(
            team.ok("chat.postMessage", json!({"channel": "ops", "text": number.to_string()}))
                .await["ts"]
                .clone(),
        );
    }
    let reply = team
        .ok("chat.postMessage", json!({"channel": "ops", "text": "a", "thread_ts": times[1]}))
        .await;
    let broadcast =
        json!({"channel": "ops", "text": "b", "thread_ts": reply["ts"], "reply_broadcast": true});
    assert_eq!(team.ok("chat.postMessage", broadcast).await["message"]["thread_ts"], times[1]);
    team.ok("chat.delete", json!({"channel": "ops", "ts": times[4]})).await;
    for (method, bounds, expected) in [
        ("history", json!({}), "b3210"),
        ("history", json!({"oldest": times[0], "latest": times[3]}), "21"),
        ("history", json!({"oldest": times[0], "latest": times[3], "inclusive": true}), "3210"),
        ("history", json!({"oldest": times[3], "latest": times[0]}), ""),
        ("replies", json!({"ts": times[1]}), "1ab"),
        ("replies", json!({"ts": times[1], "oldest": reply["ts"]}), "1b"),
    ] {
        for limit in [1, 1_000] {
            let (mut arguments, mut all) = (bounds.clone(), String::new());
            (arguments["channel"], arguments["limit"]) = (json!("ops"), json!(limit));
            while arguments["cursor"] != "" {
                let page = team.ok(&format!("conversations.{method}"), arguments.clone()).await;
                all += &texts(&page).concat();
                arguments["cursor"] = page["response_metadata"]["next_cursor"].clone();
            }
            assert_eq!(all, expected, "{method} {bounds} {limit}");
        }
    }
}

#[tokio::test]
async fn an_update_replaces_cards_and_buttons_and_a_refused_one_changes_nothing() {
    let team = Team::start(false).await;
    let ts = team
        .ok("chat.postMessage", json!({"channel": "ops", "text": "wait", "username": "CI"}))
        .await["ts"]
        .clone();
    team.ok(
        "chat.update",
        json!({"channel": "ops", "ts": ts, "blocks": approval(BLOCK_BUTTONS_MAX)}),
    )
    .await;
    let stored = team.last().await;
    assert_eq!(
        (&stored["cards"][0]["title"], &stored["sender_name"]),
        (&json!("Deploy?"), &json!("CI"))
    );
    assert_eq!(stored["buttons"][BLOCK_BUTTONS_MAX - 1]["label"], "Approve 🎉");
    assert!(!stored.to_string().contains("secret"), "only the bot gets a button's value");
    let mut huge = approval(1);
    huge[1]["elements"][0]["value"] = json!("a".repeat(chat::limits::TEXT_BYTES_MAX));
    for (blocks, error) in [
        (approval(BLOCK_BUTTONS_MAX + 1), "invalid_blocks"),
        (huge, "msg_too_long"),
        (json!([]), "no_text"),
    ] {
        assert_eq!(
            team.call("chat.update", json!({"channel": "ops", "ts": ts, "blocks": blocks})).await["error"],
            error
        );
    }
    assert_eq!(team.last().await, stored);

    team.node.send(&team.bob, "#ops", "mine").await;
    let theirs =
        team.ok("conversations.history", json!({"channel": "ops"})).await["messages"][0]["ts"]
            .clone();
    let arguments =
        json!({"channel": "ops", "ts": theirs, "timestamp": theirs, "text": "x", "name": "heart"});
    for (method, error) in [
        ("chat.update", Some("cant_update_message")),
        ("chat.delete", Some("cant_delete_message")),
        ("reactions.add", None),
        ("reactions.add", Some("already_reacted")),
        ("reactions.remove", None),
        ("reactions.remove", Some("no_reaction")),
    ] {
        assert_eq!(team.call(method, arguments.clone()).await["error"].as_str(), error, "{method}");
    }
}

#[tokio::test]
async fn a_post_waits_for_a_leader_and_a_key_makes_its_retry_harmless() {
    let team = Team::start(false).await;
    let (key, message) = (fresh_key(), json!({"channel": "ops", "blocks": approval(1)}));
    let post = || {
        TestResponse::of(
            team.request("chat.postMessage").header("Idempotency-Key", &key).json(&message),
        )
    };
    team.node.core.set_leaderless(true);
    let failed = post().await;
    assert_eq!((failed.status.as_u16(), &failed.json["ok"]), (503, &json!(false)));
    let elect = async {
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        team.node.core.set_leaderless(false);
    };
    let (first, ()) = tokio::join!(post(), elect);
    assert_eq!(post().await.json["ts"], text(&first.json["ts"]));
    assert_eq!(team.last().await["seq"], 1);
}

#[tokio::test]
async fn a_file_is_uploaded_raw_or_in_a_form() {
    let team = Team::start(false).await;
    let form = "--x\r\nContent-Disposition: form-data; name=\"token\"\r\n\r\nt\r\n\
                --x\r\nContent-Disposition: form-data; name=\"filename\"; filename=\"a\"\r\n\r\na=b&c\r\n--x--\r\n";
    for (kind, body) in
        [("application/x-www-form-urlencoded", "a=b&c"), ("multipart/form-data; boundary=x", form)]
    {
        let begun = team
            .ok("files.getUploadURLExternal", json!({"filename": "logs/a.txt", "length": 5}))
            .await;
        let complete = json!({"files": [{"id": begun["file_id"]}], "channel_id": "ops", "initial_comment": "*log*"});
        let upload = |kind, body| {
            team.node
                .client
                .post(text(&begun["upload_url"]))
                .header("Content-Type", kind)
                .body(body)
                .send()
        };
        assert_eq!(upload("text/plain", "a=").await.unwrap().status(), 400);
        assert_eq!(
            team.call("files.completeUploadExternal", complete.clone()).await["error"],
            "file_not_found"
        );
        assert_eq!(upload(kind, body).await.unwrap().status(), 200);
        let url = text(
            &team.ok("files.completeUploadExternal", complete).await["files"][0]["url_private"],
        );
        let stored = team.last().await;
        assert_eq!(
            (&stored["text"], &stored["files"][0]["name"]),
            (&json!("**log**"), &json!("a.txt"))
        );
        assert_eq!(team.node.client.get(&url).send().await.unwrap().status(), 404);
        assert_eq!(
            team.node
                .client
                .get(&url)
                .bearer_auth(&team.token)
                .send()
                .await
                .unwrap()
                .text()
                .await
                .unwrap(),
            "a=b&c"
        );
    }
}
