//! Digests in place of reactions, joins and profile changes, for clients that connect with `coalesce`.

use std::{collections::BTreeSet, time::Duration};

use chat::{Action, Body, Command, MessageAction, MessageId, Register, RequestId};
use engine::{fold::digests::SMALL_AUDIENCE_MAX, genesis::token_hash};
use serde_json::{Value, json};
use tokio::{net::TcpStream, sync::watch, time::Instant};
use tokio_tungstenite::{client_async, tungstenite::client::IntoClientRequest as _};

use super::harness::{Node, PASSWORD, Socket, recv_frame, recv_until_close, send_frame, two_users};

const THUMB: &str = "\u{1f44d}";
const HEART: &str = "\u{2764}\u{fe0f}";

/// A team in which everybody is a member of `#all`. Deferred events wait until [`Team::start_digests`].
struct Team {
    node: Node,
    ann: String,
    bob: String,
    /// The other users. Each name is also a token.
    crowd: Vec<String>,
    /// The id of Ann's message in `#all`.
    announcement: String,
    stop: watch::Sender<bool>,
}

impl Team {
    async fn of(members: usize) -> Self {
        let node = Node::start();
        let (ann, bob) = two_users(&node).await;
        node.write(&ann, "POST /v1/channels", json!({"name": "all"})).await;
        let crowd: Vec<_> = (2..members).map(|number| format!("user{number}")).collect();
        for name in &crowd {
            let (token_hash, password_hash) = (token_hash(name), "$argon2id$unused".to_owned());
            let register = Register { name: name.clone(), password_hash, invite: None, token_hash };
            let request = RequestId::parse(&super::fresh_key()).unwrap();
            let command = Command::new(request, Body::Register(register));
            let deadline = Instant::now() + Duration::from_secs(60);
            node.service.submit(&command, deadline).await.unwrap().outcome.unwrap();
        }
        for token in crowd.iter().chain([&bob]) {
            node.act(token, Action::Join { channel: "all".to_owned() }).await;
        }
        let announcement = node.send(&ann, "#all", "news").await;
        Self { node, ann, bob, crowd, announcement, stop: watch::Sender::new(false) }
    }

    fn start_digests(&self) {
        tokio::spawn(self.node.service.clone().pace_fan_out(self.stop.subscribe()));
    }

    async fn large() -> Self {
        Self::of(SMALL_AUDIENCE_MAX + 3).await
    }

    async fn react(&self, token: &str, emoji: &str, added: bool) {
        self.node.act(token, reaction(&self.announcement, emoji, added)).await;
    }

    /// Subscribes with these keys added to `hello`, and returns the socket and the cursor of `ready`.
    async fn subscribe(&self, token: &str, mut hello: Value) -> (Socket, Value) {
        (hello["type"], hello["token"]) = ("hello".into(), token.into());
        let mut socket = self.node.connect().await;
        send_frame(&mut socket, &hello).await;
        let ready = recv(&mut socket, "ready").await;
        (socket, ready["cursor"].clone())
    }

    async fn coalescing(&self, token: &str) -> Socket {
        self.subscribe(token, json!({"coalesce": true})).await.0
    }

    /// Changes a display name, which causes a `people` frame after the digests of all other topics.
    async fn rename(&self, token: &str, name: &str) {
        self.node.write(token, "PATCH /v1/me", json!({"display_name": name})).await;
    }
}

fn reaction(message: &str, emoji: &str, added: bool) -> Action {
    let message = MessageId(message.parse().unwrap());
    Action::Message(MessageAction::React { message, emoji: emoji.to_owned(), added })
}

/// Receives the next frame and asserts its type.
async fn recv(socket: &mut Socket, kind: &str) -> Value {
    let frame = recv_frame(socket).await;
    assert_eq!(frame["type"], kind, "{frame}");
    frame
}

#[tokio::test]
async fn reactions_are_coalesced_only_for_other_users_who_opt_in() {
    let team = Team::large().await;
    let mut request = format!("ws://{}/v1/events?coalesce=true", team.node.address)
        .into_client_request()
        .unwrap();
    request.headers_mut().insert("authorization", format!("Bearer {}", team.bob).parse().unwrap());
    let stream = TcpStream::connect(team.node.address).await.unwrap();
    let (mut bob, _) = client_async(request, stream).await.unwrap();
    recv(&mut bob, "ready").await;
    let (mut plain, _) = team.node.follow(&team.bob, None).await;
    for user in &team.crowd {
        team.react(user, THUMB, true).await;
        assert_eq!(recv(&mut plain, "reaction").await["user"], *user);
    }
    team.react("user2", THUMB, false).await;
    team.react(&team.bob, "\u{2764}", true).await;
    assert_eq!(recv(&mut bob, "reaction").await["user"], "bob");
    let last = team.node.send(&team.ann, "#all", "messages do not wait").await;
    recv(&mut bob, "message").await;

    team.start_digests();
    let frame = recv(&mut bob, "reactions").await;
    let thumbs: BTreeSet<_> = team.crowd[1..].iter().collect();
    assert_eq!(frame["given"], json!({THUMB: thumbs, HEART: ["bob"]}));
    assert_eq!(frame["removed"], json!({THUMB: ["user2"]}));
    assert_eq!((&frame["conversation"], &frame["id"]), (&json!("#all"), &json!(team.announcement)));
    team.rename("user2", "Two").await;
    let settled = recv(&mut bob, "people").await["settled"].as_str().unwrap().parse::<u64>();
    assert!(settled.unwrap() > last.parse().unwrap());
}

#[tokio::test]
async fn events_are_deferred_exactly_above_the_audience_limit() {
    let team = Team::of(SMALL_AUDIENCE_MAX).await;
    let mut bob = team.coalescing(&team.bob).await;
    team.react("user2", THUMB, true).await;
    recv(&mut bob, "reaction").await;
    team.rename("user2", "Two").await;
    recv(&mut bob, "person").await;

    let cy = team.node.register("cy").await;
    team.node.write(&cy, "POST /v1/channels/all/join", json!({})).await;
    team.react("user3", THUMB, true).await;
    team.rename("user3", "Old").await;
    team.rename("user3", "Three").await;
    team.start_digests();
    assert_eq!(recv(&mut bob, "reactions").await["given"], json!({THUMB: ["user3"]}));
    let members = recv(&mut bob, "members").await;
    assert_eq!((&members["joined"], &members["left"]), (&json!(["cy"]), &json!([])));
    assert_eq!(members["count"], SMALL_AUDIENCE_MAX + 1);
    let people = recv(&mut bob, "people").await;
    assert_eq!(people["people"].as_array().unwrap().len(), 2);
    assert_eq!(people["people"][0]["display_name"], "Three");
    assert_eq!(people["registered"], json!(["cy"]));
}

#[tokio::test]
async fn resuming_delivers_the_deferred_events_that_the_cursor_has_passed() {
    let team = Team::large().await;
    let (mut bob, settled) = team.subscribe(&team.bob, json!({"coalesce": true})).await;
    team.react("user2", THUMB, true).await;
    team.node.send(&team.ann, "#all", "seen").await;
    let after = recv(&mut bob, "message").await["cursor"].clone();
    drop(bob);
    let missed = team.node.send(&team.ann, "#all", "missed").await;
    team.node.act("user3", reaction(&missed, THUMB, true)).await;
    team.rename("user2", "Two").await;
    let mut ann = team.coalescing(&team.ann).await;
    team.rename("user3", "Three").await;
    team.start_digests();
    recv(&mut ann, "people").await;

    let (mut bob, _) = team.subscribe(&team.bob, json!({"after": after, "settled": settled})).await;
    assert_eq!(recv(&mut bob, "message").await["message"]["id"], missed);
    assert_eq!(recv(&mut bob, "reactions").await["given"], json!({THUMB: ["user2"]}));
    assert_eq!(recv(&mut bob, "reactions").await["id"], missed);
    let settled = recv(&mut bob, "people").await["settled"].clone();

    let (mut bob, _) = team.subscribe(&team.bob, json!({"after": after, "settled": settled})).await;
    team.node.send(&team.ann, "#all", "nothing repeats").await;
    assert_eq!(recv(&mut bob, "message").await["message"]["text"], "nothing repeats");
}

#[tokio::test]
async fn a_settled_index_beyond_the_log_is_refused() {
    let node = Node::start();
    let (token, mut socket) = (node.register("ann").await, node.connect().await);
    let hello = json!({"type": "hello", "token": token, "after": "1", "settled": "1000"});
    send_frame(&mut socket, &hello).await;
    assert_eq!(recv(&mut socket, "error").await["error"]["code"], "cursor_ahead");
}

#[tokio::test]
async fn a_digest_respects_what_happened_while_it_was_deferred() {
    let team = Team::large().await;
    let Team { node, ann, bob, announcement, .. } = &team;
    let deleted = node.send(ann, "#all", "deleted").await;
    let mut stays = team.coalescing("user2").await;
    let mut leaves = team.coalescing("user3").await;
    let mut hides = team.coalescing("user4").await;
    let mut signs_out = team.coalescing("user5").await;
    team.react("user6", THUMB, true).await;
    team.react(bob, THUMB, true).await;
    node.act("user6", reaction(&deleted, THUMB, true)).await;

    node.write(ann, &format!("DELETE /v1/messages/{deleted}"), Value::Null).await;
    node.write("user3", "POST /v1/channels/all/leave", json!({})).await;
    node.write("user4", &format!("DELETE /v1/messages/{announcement}"), Value::Null).await;
    node.write("user5", "POST /v1/logout", json!({})).await;
    node.write(bob, "DELETE /v1/me", json!({"password": PASSWORD})).await;
    team.rename("user6", "Six").await;
    team.start_digests();

    let digests = async |socket: &mut Socket| {
        let mut frames = Vec::new();
        while frames.last().is_none_or(|frame: &Value| frame["type"] != "people") {
            frames.extend(Some(recv_frame(socket).await).filter(|it| it["settled"].is_string()));
        }
        frames
    };
    let types = |frames: &[Value]| frames.iter().map(|it| it["type"].clone()).collect::<Vec<_>>();
    let frames = digests(&mut stays).await;
    assert_eq!(types(&frames), ["reactions", "members", "people"]);
    assert_eq!(
        (&frames[0]["given"], &frames[0]["removed"]),
        (&json!({THUMB: ["user6"]}), &json!({}))
    );
    assert_eq!(frames[1]["left"], json!(["user3"]));
    assert_eq!(types(&digests(&mut leaves).await), ["people"]);
    assert_eq!(types(&digests(&mut hides).await), ["members", "people"]);
    let (frames, _) = recv_until_close(&mut signs_out).await;
    assert!(frames.iter().all(|frame| frame["settled"].is_null()), "{frames:?}");
}

#[tokio::test]
async fn a_repeated_digest_has_current_values() {
    let team = Team::large().await;
    let (mut bob, start) = team.subscribe(&team.bob, json!({"coalesce": true})).await;
    team.react("user2", THUMB, true).await;
    team.start_digests();
    assert_eq!(recv(&mut bob, "reactions").await["given"], json!({THUMB: ["user2"]}));
    team.react("user2", THUMB, false).await;
    let (mut bob, _) = team.subscribe(&team.bob, json!({"after": start, "settled": start})).await;
    assert_eq!(recv(&mut bob, "reactions").await["removed"], json!({THUMB: ["user2"]}));
}

#[tokio::test]
async fn a_reaction_summary_has_the_count_and_three_names_with_the_readers_first() {
    let team = Team::of(8).await;
    for token in &team.crowd {
        team.react(token, "👍", true).await;
    }
    for (path, message) in
        [("channels/all/messages", "/items/0"), ("conversations", "/items/0/last")]
    {
        let page = team.node.get(&format!("/v1/{path}?reactions=summary"), "user7").await.json;
        let summary = page.pointer(message).unwrap();
        assert_eq!(summary["reactions"], json!({"👍": ["user7", "user2", "user3"]}));
        assert_eq!(summary["reaction_counts"], json!({"👍": 6}));
        let page = team.node.get(&format!("/v1/{path}"), "user7").await.json;
        assert_eq!(page.pointer(message).unwrap()["reactions"], json!({"👍": team.crowd}));
    }
}
