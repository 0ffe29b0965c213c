//! The events of Socket Mode, and their delivery across sockets.

use chat::bots::sockets::{Progress, UNACKNOWLEDGED_MAX};
use engine::fold::event_buffer::BUFFERED_EVENTS_MAX;
use serde_json::{Value, json};

use super::{Team, acknowledge, text};
use crate::tests::harness::{Socket, eventually, recv_frame};

/// Receives an event, and returns its envelope, with its type and text or reaction.
async fn event(socket: &mut Socket) -> (Value, String) {
    let envelope = recv_frame(socket).await;
    let event = &envelope["payload"]["event"];
    let summary = format!(
        "{} {}",
        text(&event["type"]),
        text(event.get("text").unwrap_or_else(|| &event["reaction"]))
    );
    (envelope, summary)
}

fn progress(team: &Team) -> Progress {
    team.node.core.query(|state| {
        state.bot_socket(state.account_named("robot").unwrap().id).unwrap().1.clone()
    })
}

#[tokio::test]
async fn a_new_socket_gets_exactly_the_unacknowledged_events() {
    let team = Team::start(false).await;
    let robot = team.user_id("robot").await;
    team.node.send(&team.bob, "#ops", "before the first socket").await;
    let mut old = team.connect().await;
    let id = team.node.send(&team.bob, "#ops", "@robot hi").await;
    team.node
        .write(&team.bob, &format!("PUT /v1/messages/{id}/reactions/%F0%9F%91%8D"), Value::Null)
        .await;
    let mut envelopes = Vec::new();
    for expected in [
        format!("message <@{robot}> hi"),
        format!("app_mention <@{robot}> hi"),
        "reaction_added +1".into(),
    ] {
        let (envelope, summary) = event(&mut old).await;
        assert_eq!((summary, &envelope["retry_attempt"]), (expected, &json!(0)));
        envelopes.push(envelope);
    }
    acknowledge(&mut old, &envelopes[1], Value::Null).await;
    eventually(async || !progress(&team).unacknowledged.is_empty()).await;

    let mut new = team.connect().await;
    for first in [&envelopes[0], &envelopes[2]] {
        let again = recv_frame(&mut new).await;
        assert_eq!(
            (&again["payload"]["event_id"], &again["retry_attempt"]),
            (&first["payload"]["event_id"], &json!(1))
        );
        acknowledge(&mut new, &again, Value::Null).await;
    }
    let id = team.node.send(&team.bob, "@robot", "@robot one").await;
    let (envelope, summary) = event(&mut new).await;
    assert_eq!(
        (summary, &envelope["payload"]["event"]["channel_type"]),
        (format!("message <@{robot}> one"), &json!("im"))
    );
    acknowledge(&mut new, &envelope, Value::Null).await;
    eventually(async || progress(&team).upto.index.to_string() == id).await;

    // The idle socket has received nothing, and takes over.
    drop(new);
    team.node.send(&team.bob, "#ops", "two").await;
    assert_eq!(event(&mut old).await.1, "message two");
    team.node.begin_stop();
    assert_eq!(
        recv_frame(&mut old).await,
        json!({"type": "disconnect", "reason": "refresh_requested", "debug_info": {"host": team.node.address}})
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_beyond_the_event_buffer_are_replayed_within_the_window() {
    let team = Team::start(false).await;
    drop(team.connect().await);
    let count = UNACKNOWLEDGED_MAX + 100;
    team.node.send_many(&team.bob, "#ops", (0..count).map(|number| number.to_string())).await;
    team.node.send_many(&team.bob, "@ann", (0..BUFFERED_EVENTS_MAX).map(|_| "x".to_owned())).await;
    let mut socket = team.connect().await;
    let mut waiting = std::collections::VecDeque::new();
    for number in 0..count {
        let (envelope, summary) = event(&mut socket).await;
        assert_eq!(summary, format!("message {number}"));
        waiting.push_back(envelope);
        // The bot acknowledges as late as the window allows.
        if waiting.len() > UNACKNOWLEDGED_MAX * 3 / 4 {
            acknowledge(&mut socket, &waiting.pop_front().unwrap(), Value::Null).await;
        }
    }
    team.node.send(&team.bob, "#ops", "live").await;
    assert_eq!(event(&mut socket).await.1, "message live");
}

#[tokio::test]
async fn a_ticket_opens_only_its_own_route() {
    let team = Team::start(false).await;
    let url = team.socket_url().await;
    assert!(team.try_connect(&format!("{url}A")).await.is_none());
    let (_, ticket) = url.split_once("ticket=").unwrap();
    for route in ["upload", "response"] {
        let response = team
            .node
            .call(reqwest::Method::POST, &format!("/slack/{route}?ticket={ticket}"), None, None)
            .await;
        assert_eq!(response.json["error"], "expired_url");
    }
    assert_eq!(team.node.get("/v1/me", &format!("hfa_{ticket}")).await.status, 401);
}
