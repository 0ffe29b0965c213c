//! The JSON of the envelopes with events, clicks and commands.

use std::fmt;

use chat::{
    Change, MessageView,
    bots::{layout::Button, sockets::Position},
    limits::SECOND_US,
};
use engine::service::{
    ClientEvent,
    bot_sockets::{CallId, Interaction, InteractionKind},
};
use serde::Deserialize;
use serde_json::{Value, json};
use slack_format::{
    emoji::reaction_name,
    id::{Id, ts},
};

use crate::{
    Bot, Error,
    ids::{Conversation, TEAM, conversation_id},
    objects::{self, app_id, merged},
    ticket::ResponseTicket,
};

/// The id that a bot repeats in its acknowledgement. An event has the same one on every socket.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(try_from = "String")]
pub(super) enum EnvelopeId {
    Event(Position),
    Call(CallId),
}

impl fmt::Display for EnvelopeId {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Event(Position { index, is_second }) => {
                write!(to, "Ev{}", Id(if *is_second { 'B' } else { 'A' }, *index))
            }
            Self::Call(CallId(id)) => write!(to, "{}", Id('I', *id)),
        }
    }
}

impl TryFrom<String> for EnvelopeId {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let id = match text.strip_prefix("Ev") {
            Some(id) => Id::parse(id, &['A', 'B'])
                .map(|index| Self::Event(Position { index, is_second: id.starts_with('B') })),
            None => Id::parse(&text, &['I']).map(|id| Self::Call(CallId(id))),
        };
        id.ok_or("no envelope has this id")
    }
}

/// Returns Slack's events for one of Holdfast's: none, one, or a message and its mention of the bot.
pub(super) fn events(bot: &Bot, event: ClientEvent) -> Vec<Value> {
    let now = || ts(bot.request.service.clock_us());
    if let ClientEvent::Message(message) = event {
        message_events(bot, &message).unwrap_or_default()
    } else if let ClientEvent::Reaction { conversation, seq, user, emoji, added, .. } = event {
        let event = bot.conversation(&conversation).ok().and_then(|conversation| {
            let message = bot.context().message_at(bot.caller, &conversation.to, seq)?;
            Some(json!({
                "type": if added { "reaction_added" } else { "reaction_removed" },
                "user": Id::user(bot.account_id(&user)),
                "reaction": reaction_name(&emoji),
                "item": {"type": "message", "channel": conversation.id(), "ts": ts(message.time_us)},
                "item_user": Id::user(message.author),
                "event_ts": now(),
            }))
        });
        event.into_iter().collect()
    } else if let ClientEvent::Member { conversation, user, change: Change::Joined } = event {
        // Slack Machine lists conversations and users once, and learns of later ones only from this event and the next.
        let event = bot.conversation(&conversation).ok().map(|conversation| {
            json!({
                "type": "member_joined_channel",
                "user": Id::user(bot.account_id(&user)),
                "channel": conversation.id(),
                "channel_type": if conversation.is_group() { "G" } else { "C" },
                "team": TEAM,
                "event_ts": now(),
            })
        });
        event.into_iter().collect()
    } else if let ClientEvent::AccountChanged(account) | ClientEvent::AccountRenamed(account) =
        event
    {
        vec![json!({"type": "user_change", "user": objects::user(&account), "event_ts": now()})]
    } else {
        Vec::new()
    }
}

fn message_events(bot: &Bot, message: &MessageView) -> Option<Vec<Value>> {
    message.content.as_ref()?;
    let conversation = bot.conversation(&message.conversation).ok()?;
    let place = json!({"channel": conversation.id(), "event_ts": ts(message.time_us)});
    let mut event = merged(bot.message_json(&conversation, message), place);
    let own_id = Id::user(bot.caller.account).to_string();
    // As in Slack, a direct message is never also a mention.
    let is_mention = conversation.channel.is_some()
        && event["user"] != own_id
        && event["text"].as_str().is_some_and(|text| text.contains(&format!("<@{own_id}>")));
    let mention = is_mention.then(|| merged(event.clone(), json!({"type": "app_mention"})));
    event["channel_type"] = json!(match conversation.kind() {
        "public_channel" => "channel",
        "private_channel" => "group",
        kind => kind,
    });
    if !message.details.files.is_empty() {
        event["subtype"] = json!("file_share");
    }
    Some([event].into_iter().chain(mention).collect())
}

pub(super) fn event(bot: &Bot, position: Position, event: Value, is_replay: bool) -> Value {
    let (id, own) = (EnvelopeId::Event(position).to_string(), bot.caller.account);
    let time_us = event["event_ts"].as_str().and_then(slack_format::id::parse_ts);
    let mut payload = json!({
        "type": "event_callback",
        "team_id": TEAM,
        "api_app_id": app_id(own),
        "event_id": id,
        "event_time": time_us.unwrap_or_default() / SECOND_US,
        "authorizations": [{"enterprise_id": null, "team_id": TEAM, "user_id": Id::user(own), "is_bot": true, "is_enterprise_install": false}],
        "is_ext_shared_channel": false,
    });
    payload["event"] = event;
    json!({
        "type": "events_api",
        "envelope_id": id,
        "accepts_response_payload": false,
        "retry_attempt": u8::from(is_replay),
        "retry_reason": if is_replay { "timeout" } else { "" },
        "payload": payload,
    })
}

/// Returns the envelope of a click or a command, and what its `response_url` stands for.
pub(super) async fn interaction(
    bot: &Bot,
    call: CallId,
    interaction: Interaction,
) -> Result<(Value, ResponseTicket), Error> {
    // This node may not have applied the message yet, or the end of the bot's access.
    bot.request.caller(&bot.token).await?;
    let Interaction { user, user_name, conversation: key, kind } = interaction;
    let mut ticket =
        ResponseTicket { user, conversation: key, message: None, ephemeral: None, thread: None };
    // The bot may be unable to see the conversation of a command, or of its ephemeral reply.
    let visible = bot.conversation_at(key);
    let channel_id =
        visible.as_ref().map_or_else(|_hidden| conversation_id(key, false), Conversation::id);
    let name = visible
        .as_ref()
        .map_or("privategroup", |it| it.channel.as_ref().map_or("directmessage", |it| &it.name));
    let now = ts(bot.request.service.clock_us());
    let click = |button: &Button, message: Option<Value>| {
        let mut payload = json!({
            "type": "block_actions",
            "team": {"id": TEAM, "domain": "holdfast"},
            "user": {"id": Id::user(user), "username": user_name, "name": user_name, "team_id": TEAM},
            "channel": {"id": channel_id, "name": name},
            "container": {"type": "message", "message_ts": now, "channel_id": channel_id, "is_ephemeral": message.is_none()},
            "state": {"values": {}},
            "actions": [merged(button_json(button), json!({"block_id": button.block_id, "action_ts": now}))],
        });
        if let Some(message) = message {
            payload["container"]["message_ts"] = message["ts"].clone();
            if let Some(thread) = message.get("thread_ts") {
                payload["container"]["thread_ts"] = thread.clone();
            }
            payload["message"] = message;
        }
        ("interactive", payload)
    };
    let (kind, own) = match kind {
        InteractionKind::Command { name, text, channel_name } => {
            let payload = json!({
                "command": format!("/{name}"),
                "text": engine::service::slack::escape(&text),
                "team_id": TEAM,
                "team_domain": "holdfast",
                "channel_id": channel_id,
                "channel_name": channel_name,
                "user_id": Id::user(user),
                "user_name": user_name,
            });
            ("slash_commands", payload)
        }
        InteractionKind::Click(message, button) => {
            ticket.message = Some(message);
            let (conversation, message) =
                (visible.clone()?, bot.context().message(bot.caller, message).await?);
            ticket.thread = message.details.thread.filter(|_| message.details.thread_only);
            let json = bot.render(&conversation, message.clone()).await;
            click(&button, Some(with_blocks(json, &message)))
        }
        InteractionKind::EphemeralClick { id, thread, button } => {
            (ticket.ephemeral, ticket.thread) = (Some(id), thread);
            click(&button, None)
        }
    };
    Ok((envelope(bot, call, kind, own, &ticket)?, ticket))
}

fn envelope(
    bot: &Bot,
    call: CallId,
    kind: &str,
    own: Value,
    ticket: &ResponseTicket,
) -> Result<Value, Error> {
    let id = EnvelopeId::Call(call).to_string();
    let common = json!({
        "api_app_id": app_id(bot.caller.account),
        "is_enterprise_install": if ticket.is_click() { json!(false) } else { json!("false") },
        "response_url": bot.url(ticket)?,
        "trigger_id": id,
    });
    Ok(json!({
        "type": kind,
        "envelope_id": id,
        "accepts_response_payload": !ticket.is_click(),
        "payload": merged(own, common),
    }))
}

/// Adds substitutes for blocks that are not stored, because bots edit them in a reply.
fn with_blocks(mut json: Value, message: &MessageView) -> Value {
    if message.details.blocks.source.is_empty() {
        let rows =
            message.details.buttons.chunk_by(|one, other| one.1.block_id == other.1.block_id).map(
                |row| {
                    let elements: Value = row.iter().map(|(_, it)| button_json(it)).collect();
                    json!({"type": "actions", "block_id": row[0].1.block_id, "elements": elements})
                },
            );
        let section = json!({"type": "section", "text": {"type": "mrkdwn", "text": json["text"]}});
        json["blocks"] = [section].into_iter().chain(rows).collect();
    }
    json
}

fn button_json(button: &Button) -> Value {
    let text = |text: &str| json!({"type": "plain_text", "text": text});
    let mut json =
        json!({"type": "button", "action_id": button.action_id, "text": text(&button.label)});
    if !button.value.is_empty() {
        json["value"] = json!(button.value);
    }
    if let Some(style) = button.style.name() {
        json["style"] = json!(style);
    }
    if !button.confirm.is_empty() {
        json["confirm"] = json!({"text": text(&button.confirm)});
    }
    json
}
