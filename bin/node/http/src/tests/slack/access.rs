//! A bot sees through Slack's API exactly what it sees through `/v1`, however it loses access.

use serde_json::{Value, json};

use super::{Team, acknowledge, text, texts};
use crate::tests::{
    files::upload,
    harness::{recv_frame, recv_until_close},
};

/// Requests of Ann, who manages the bot, with whether they end the bot's token.
const LOSSES: [(&str, &str, bool); 10] = [
    ("DELETE /v1/channels/ops/members/robot", "", false),
    ("POST /v1/channels/ops/leave", "", false),
    ("DELETE /v1/channels/ops", "", false),
    ("PATCH /v1/channels/ops", r#"{"archived":true}"#, false),
    ("PATCH /v1/channels/ops", r#"{"posting":"moderators"}"#, false),
    ("DELETE /v1/messages/MESSAGE", "", false),
    ("DELETE /v1/tokens/TOKEN", "", true),
    ("PATCH /v1/admin/users/robot", r#"{"suspended":true}"#, true),
    ("PATCH /v1/bots/robot", r#"{"manager":"bob"}"#, true),
    ("DELETE /v1/bots/robot", "", true),
];

/// Compares the two APIs. Returns for each operation whether it worked.
async fn compare(team: &Team, channel: &Value, ts: &Value, file: &Value) -> Vec<bool> {
    let mut results = Vec::new();
    for (path, method, marker) in [
        ("/v1/channels/ops", "conversations.info", "ops"),
        ("/v1/channels", "conversations.list", "ops"),
        ("/v1/channels/ops/members", "conversations.members", "["),
        ("/v1/channels/ops/messages", "conversations.history", "hush"),
        ("/v1/channels/ops/messages?thread=1", "conversations.replies", "hush"),
        ("/v1/users", "users.list", "bob"),
        ("/v1/conversations", "users.conversations", "ops"),
        ("/v1/channels/ops/pins", "pins.list", "["),
        ("/v1/channels/ops/messages", "reactions.get", "hush"),
    ] {
        let native = team.node.get(path, &team.token).await;
        let slack = team
            .call(
                method,
                json!({"channel": channel, "ts": ts, "timestamp": ts, "types": "public_channel,private_channel"}),
            )
            .await;
        let sees = native.status.is_success() && native.json.to_string().contains(marker);
        assert_eq!(
            slack["ok"] == true && slack.to_string().contains(marker),
            sees,
            "{method}: {slack}"
        );
        results.push(sees);
    }
    let download = async |url: String| {
        team.node
            .client
            .get(url)
            .bearer_auth(&team.token)
            .send()
            .await
            .unwrap()
            .status()
            .is_success()
    };
    let number: u64 = text(&file["id"]).trim_start_matches('F').parse().unwrap();
    results.push(download(format!("http://{}/v1/files/{number}", team.node.address)).await);
    assert_eq!(
        team.call("files.info", json!({"file": file["id"]})).await["ok"].as_bool().as_ref(),
        results.last()
    );
    assert_eq!(Some(&download(text(&file["url_private"])).await), results.last());
    let native =
        team.node.post("/v1/messages", &team.token, json!({"to": "#ops", "text": "x"})).await;
    let slack = team
        .call("chat.postMessage", json!({"channel": channel, "text": "x", "username": "CI"}))
        .await;
    assert_eq!(slack["ok"], native.status.is_success(), "{slack}");
    results.push(native.status.is_success());
    results
}

async fn check(private: bool, (request, body, ends_token): (&str, &str, bool)) {
    let team = Team::start(private).await;
    let (node, ann) = (&team.node, &team.ann);
    node.write(ann, "PATCH /v1/admin/users/bob", json!({"role": "admin"})).await;
    let file = upload(node, ann, "a.txt", b"hush".to_vec()).await.json["id"].clone();
    let id = text(
        &node
            .write(ann, "POST /v1/messages", json!({"to": "#ops", "text": "hush", "files": [file]}))
            .await["id"],
    );
    let channel =
        team.ok("conversations.info", json!({"channel": "ops"})).await["channel"]["id"].clone();
    let history = team.ok("conversations.history", json!({"channel": channel})).await;
    assert_eq!(texts(&history), ["hush"]);
    let (ts, file) = (&history["messages"][0]["ts"], &history["messages"][0]["files"][0]);
    assert!(compare(&team, &channel, ts, file).await.into_iter().all(|works| works));
    let begun = team.ok("files.getUploadURLExternal", json!({"filename": "a", "length": 1})).await;
    let (spare_url, mut socket) = (team.socket_url().await, team.connect().await);

    let request = request.replace("MESSAGE", &id).replace("TOKEN", &team.token_id);
    node.write(ann, &request, serde_json::from_str(body).unwrap_or_default()).await;
    let sent = node.post("/v1/messages", &team.bob, json!({"to": "#ops", "text": "later"})).await;
    if ends_token {
        let farewell = json!({"type": "disconnect", "reason": "link_disabled", "debug_info": {"host": node.address}});
        let mut frames = vec![recv_frame(&mut socket).await];
        frames.extend(recv_until_close(&mut socket).await.0);
        assert_eq!(frames, [farewell], "{request}");
        assert!(team.try_connect(&spare_url).await.is_none(), "{request}");
    } else {
        node.send(&team.bob, "@robot", "end").await;
        let is_member = node
            .get("/v1/channels/ops/members", &team.token)
            .await
            .json
            .to_string()
            .contains("robot");
        for expected in
            (is_member && sent.status.is_success()).then_some("later").into_iter().chain(["end"])
        {
            let envelope = recv_frame(&mut socket).await;
            assert_eq!(envelope["payload"]["event"]["text"], expected, "{request}");
            acknowledge(&mut socket, &envelope, Value::Null).await;
        }
    }
    let uploaded = node.client.post(text(&begun["upload_url"])).body("a").send().await.unwrap();
    assert_eq!(uploaded.status().is_success(), !ends_token, "{request}");
    let has_all = compare(&team, &channel, ts, file).await.into_iter().all(|works| works);
    // A bot stays in a public channel without its manager.
    assert_eq!(has_all, !private && request.ends_with("/leave"), "{request}");
}

#[tokio::test(flavor = "multi_thread")]
async fn both_apis_agree_after_every_loss_of_access() {
    for private in [false, true] {
        futures_util::future::join_all(LOSSES.map(|loss| check(private, loss))).await;
    }
}

#[tokio::test]
async fn a_read_only_token_cannot_write_and_others_direct_messages_do_not_exist() {
    let mut team = Team::start(false).await;
    team.node.send(&team.ann, "@bob", "hush").await;
    let (ann, bob) = (team.user_id("ann").await, team.user_id("bob").await);
    let theirs = format!("{}{bob}", ann.replace('U', "D"));
    assert_eq!(
        team.call("conversations.history", json!({"channel": theirs})).await["error"],
        "channel_not_found"
    );
    let token = json!({"bot": "robot", "label": "x", "scope": "read"});
    team.token = text(&team.node.write(&team.ann, "POST /v1/tokens", token).await["token"]);
    for method in [
        "chat.postMessage",
        "chat.postEphemeral",
        "conversations.join",
        "files.getUploadURLExternal",
    ] {
        let arguments =
            json!({"channel": "ops", "text": "x", "user": bob, "filename": "a", "length": 1});
        assert_eq!(team.call(method, arguments).await["error"], "missing_scope", "{method}");
    }
}
