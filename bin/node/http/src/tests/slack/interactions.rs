//! Clicks, slash commands and ephemeral messages.

use reqwest::Method;
use serde_json::{Value, json};

use super::{Team, acknowledge, approval, text};
use crate::tests::harness::{Socket, TestResponse, recv_frame, send_frame};

async fn next(socket: &mut Socket, kind: &str) -> Value {
    loop {
        let frame = recv_frame(socket).await;
        if frame["type"] == kind {
            return frame;
        }
    }
}

impl Team {
    /// Posts an approval, and returns the path that clicks its button.
    async fn ask(&self) -> String {
        self.ok("chat.postMessage", json!({"channel": "ops", "blocks": approval(1)})).await;
        let message = self.last().await;
        format!(
            "/v1/messages/{}/buttons/{}",
            text(&message["id"]),
            text(&message["buttons"][0]["id"])
        )
    }

    async fn click(&self, token: &str, path: &str) -> TestResponse {
        self.node.call(Method::POST, path, Some(token), None).await
    }

    /// Opens a socket as the web client does.
    async fn page(&self, token: &str) -> Socket {
        let (mut socket, _) = self.node.follow(token, None).await;
        send_frame(&mut socket, &json!({"type": "viewing", "conversation": null})).await;
        send_frame(&mut socket, &json!({"type": "watch", "users": ["ann"]})).await;
        next(&mut socket, "presence").await;
        socket
    }

    async fn respond(&self, payload: &Value, response: Value) -> Value {
        TestResponse::of(self.node.client.post(text(&payload["response_url"])).json(&response))
            .await
            .json
    }
}

/// Acknowledges the next envelope of a kind, and returns its payload.
async fn answer(socket: &mut Socket, kind: &str, reply: Value) -> Value {
    let envelope = next(socket, kind).await;
    acknowledge(socket, &envelope, reply).await;
    envelope["payload"].clone()
}

#[tokio::test]
async fn the_bot_learns_who_clicked_and_replaces_its_message() {
    let team = Team::start(false).await;
    let (path, mut socket, mut page) =
        (team.ask().await, team.connect().await, team.page(&team.bob).await);
    let (clicked, payload) =
        tokio::join!(team.click(&team.bob, &path), answer(&mut socket, "interactive", Value::Null));
    assert_eq!(
        (clicked.status.as_u16(), &payload["user"]["id"]),
        (204, &json!(team.user_id("bob").await))
    );
    assert_eq!(payload["message"]["blocks"], approval(1));
    let action = &payload["actions"][0];
    assert_eq!(
        [&action["action_id"], &action["block_id"], &action["value"]],
        ["yes", "ask", "<secret>"]
    );

    let before = team.last().await;
    for private in [
        json!({"text": "no", "response_type": "ephemeral", "replace_original": true}),
        json!({"text": "no"}),
    ] {
        team.respond(&payload, private).await;
        assert_eq!(next(&mut page, "ephemeral").await["text"], "no");
    }
    assert_eq!(team.last().await, before, "a private reply is never public");
    team.respond(&payload, json!({"blocks": approval(2), "replace_original": true})).await;
    assert_eq!(next(&mut page, "edited").await["message"]["buttons"].as_array().unwrap().len(), 2);
    assert_eq!(
        team.click(&team.bob, &path).await.code(),
        "no_such_button",
        "it may mean something else now"
    );
    team.respond(&payload, json!({"delete_original": true})).await;
    assert_eq!(team.last().await["deleted"], true);
    team.node.write(&team.ann, &format!("DELETE /v1/tokens/{}", team.token_id), Value::Null).await;
    assert_eq!(team.respond(&payload, json!({"text": "late"})).await["error"], "invalid_auth");
}

#[tokio::test]
async fn only_members_who_can_write_click_and_they_learn_of_a_silent_bot() {
    let team = Team::start(false).await;
    let (node, ann, path) = (&team.node, &team.ann, team.ask().await);
    assert_eq!(team.click(&team.bob, &path).await.code(), "bot_silent", "it has never connected");
    let mut socket = team.connect().await;
    let outsider = node.register("cat").await;
    assert_eq!(team.click(&outsider, &path).await.code(), "not_a_member");
    let read_only =
        node.write(ann, "POST /v1/tokens", json!({"label": "x", "scope": "read"})).await;
    assert_eq!(team.click(&text(&read_only["token"]), &path).await.code(), "token_scope");
    node.write(ann, "PUT /v1/commands/deploy", json!({"bot": "robot"})).await;
    node.write(ann, "PATCH /v1/admin/settings", json!({"registration": "invite"})).await;
    node.write(ann, "PATCH /v1/admin/users/bob", json!({"role": "guest"})).await;
    assert_eq!(team.click(&team.bob, &path).await.code(), "not_for_guests");
    assert_eq!(
        node.post("/v1/commands/deploy", &team.bob, json!({"to": "#ops"})).await.code(),
        "not_for_guests"
    );
    // Only this click reaches the bot, which does not acknowledge it.
    assert_eq!(team.click(ann, &path).await.code(), "bot_silent");
    assert_eq!(next(&mut socket, "interactive").await["payload"]["user"]["name"], "ann");
    node.write(ann, "PATCH /v1/channels/ops", json!({"archived": true})).await;
    assert_eq!(team.click(ann, &path).await.code(), "channel_archived");
}

#[tokio::test]
async fn a_command_and_its_private_replies_stay_out_of_the_log() {
    let team = Team::start(false).await;
    let node = &team.node;
    node.write(&team.ann, "PUT /v1/commands/deploy", json!({"bot": "robot"})).await;
    node.write(&team.bob, "POST /v1/channels", json!({"name": "hidden", "private": true})).await;
    let (bob, mut socket, mut page) =
        (team.user_id("bob").await, team.connect().await, team.page(&team.bob).await);
    let run = |to| node.post("/v1/commands/deploy", &team.bob, json!({"to": to, "text": "a < b"}));
    let index = node.service.applied_index();
    let (ran, payload) = tokio::join!(
        run("#hidden"),
        answer(&mut socket, "slash_commands", json!({"text": format!("hi <@{bob}>")}))
    );
    assert_eq!(
        [&payload["text"], &payload["channel_name"], &ran.json["text"]],
        ["a &lt; b", "privategroup", "hi @bob"]
    );
    team.respond(&payload, json!({"text": "done"})).await;
    assert_eq!(next(&mut page, "ephemeral").await["conversation"], "#hidden");
    team.respond(&payload, json!({"text": "late", "response_type": "in_channel"})).await;
    assert_eq!(next(&mut page, "ephemeral").await["text"], "late");
    let (_, payload) =
        tokio::join!(run("@ann"), answer(&mut socket, "slash_commands", Value::Null));
    team.respond(&payload, json!({"text": "late", "response_type": "in_channel"})).await;
    assert_eq!(next(&mut page, "ephemeral").await["conversation"], "@ann");
    assert_eq!(node.service.applied_index(), index);

    for reply in [json!({"text": "hi"}), json!({"blocks": approval(1)})] {
        let mut public = reply.clone();
        public["response_type"] = json!("in_channel");
        tokio::join!(run("#ops"), answer(&mut socket, "slash_commands", public));
        let posted = team.last().await;
        assert_eq!(
            (&posted["author"], posted["buttons"].is_array()),
            (&json!("robot"), reply["blocks"].is_array())
        );
    }
    assert_eq!(team.last().await["seq"], 2);

    node.write(&team.ann, "DELETE /v1/channels/ops/members/robot", Value::Null).await;
    let (_, payload) =
        tokio::join!(run("#ops"), answer(&mut socket, "slash_commands", Value::Null));
    team.respond(&payload, json!({"text": "late", "response_type": "in_channel"})).await;
    assert_eq!(team.last().await["text"], "late", "the bot joins a public channel to answer");
}

#[tokio::test]
async fn an_ephemeral_message_reaches_one_member_or_nobody() {
    let team = Team::start(false).await;
    team.node.register("cat").await;
    let (mut anns, mut bobs) = (team.page(&team.ann).await, team.page(&team.bob).await);
    let index = team.node.service.applied_index();
    for (user, error) in [("cat", Some("user_not_in_channel")), ("bob", None), ("ann", None)] {
        let arguments = json!({"channel": "ops", "user": team.user_id(user).await, "text": format!("for {user}")});
        assert_eq!(team.call("chat.postEphemeral", arguments).await["error"].as_str(), error);
    }
    assert_eq!(next(&mut anns, "ephemeral").await["text"], "for ann");
    assert_eq!(next(&mut bobs, "ephemeral").await["text"], "for bob");
    assert_eq!(team.node.service.applied_index(), index);
    team.node.write(&team.ann, "DELETE /v1/channels/ops/members/robot", Value::Null).await;
    let arguments = json!({"channel": "ops", "user": team.user_id("bob").await, "text": "x"});
    assert_eq!(team.call("chat.postEphemeral", arguments).await["error"], "not_in_channel");
}

#[tokio::test]
async fn an_ephemeral_button_works_for_its_user_while_they_can_write() {
    let team = Team::start(false).await;
    let node = &team.node;
    node.write(&team.ann, "PUT /v1/commands/deploy", json!({"bot": "robot"})).await;
    let (mut socket, mut page) = (team.connect().await, team.page(&team.bob).await);
    let index = node.service.applied_index();
    let arguments =
        json!({"channel": "ops", "user": team.user_id("bob").await, "blocks": approval(1)});
    team.ok("chat.postEphemeral", arguments).await;
    let posted = next(&mut page, "ephemeral").await;
    let run = node.post("/v1/commands/deploy", &team.bob, json!({"to": "@ann"}));
    let (ran, _) =
        tokio::join!(run, answer(&mut socket, "slash_commands", json!({"blocks": approval(1)})));
    let click = |token, message: &Value| {
        node.post("/v1/ephemeral/clicks", token, json!({"button": message["buttons"][0]["id"]}))
    };
    for message in [&posted, &ran.json] {
        assert!(!message.to_string().contains("secret"));
        assert_eq!(click(&team.ann, message).await.code(), "no_such_button");
        let (clicked, payload) = tokio::join!(
            click(&team.bob, message),
            answer(&mut socket, "interactive", Value::Null)
        );
        assert_eq!(clicked.status, 204);
        assert_eq!(payload["actions"][0]["value"], "<secret>");
        assert_eq!(payload["container"]["is_ephemeral"], true);
        team.respond(
            &payload,
            json!({"text": "done", "replace_original": true, "response_type": "in_channel"}),
        )
        .await;
        assert_eq!(next(&mut page, "ephemeral").await["id"], text(&message["id"]));
        team.respond(&payload, json!({"delete_original": true})).await;
        assert_eq!(next(&mut page, "ephemeral_deleted").await["id"], message["id"]);
    }
    assert_eq!(node.service.applied_index(), index, "nothing has become public");
    node.write(&team.bob, "POST /v1/channels/ops/leave", Value::Null).await;
    assert_eq!(click(&team.bob, &posted).await.code(), "not_a_member");
}
