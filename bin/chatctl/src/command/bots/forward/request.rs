//! Selects envelopes, and maps them to the bodies of Slack's HTTP requests.

use serde::Serialize;
use serde_json::Value;

use crate::Envelope;

/// The events that a node sends, named like the subscriptions of a Slack app.
pub(super) const EVENTS: [&str; 9] = [
    "app_mention",
    "message.channels",
    "message.groups",
    "message.im",
    "message.mpim",
    "reaction_added",
    "reaction_removed",
    "member_joined_channel",
    "user_change",
];

#[derive(Clone, Copy, Debug, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    Event,
    Command,
    Action,
}

impl Kind {
    /// Bolt for JavaScript does not recognize a form whose type has a `charset`.
    pub(super) const fn content_type(self) -> &'static str {
        match self {
            Self::Event => "application/json",
            Self::Command | Self::Action => "application/x-www-form-urlencoded",
        }
    }
}

/// A request to the app.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) kind: Kind,
    /// The envelope's id.
    pub(super) id: String,
    /// The id with the message's `ts`, because a cluster that was restored from a backup uses ids again.
    pub(super) key: String,
    /// The event's subscription, the command, or the button's `action_id`.
    pub(super) name: String,
    /// The id of an event's conversation. It is empty if there is none.
    pub(super) conversation: String,
    pub(super) body: String,
}

#[derive(Default)]
pub(super) struct Mapping {
    /// The selected events. An empty list selects all.
    pub(super) events: Vec<String>,
    /// Slack's verification token.
    pub(super) token: Option<String>,
}

impl Mapping {
    /// Returns `None` for an event that is not selected, and for an unknown kind of envelope.
    pub(super) fn request(&self, envelope: Envelope) -> Option<Request> {
        let Envelope { id, kind, mut payload, .. } = envelope;
        let fields = payload.as_object_mut()?;
        fields.extend(self.token.as_deref().map(|token| ("token".to_owned(), token.into())));
        let (event, mut form) =
            (&payload["event"], form_urlencoded::Serializer::new(String::new()));
        let (kind, name, body) = match kind.as_str() {
            "events_api" => (Kind::Event, subscription(event), payload.to_string()),
            "slash_commands" => {
                form.extend_pairs(payload.as_object()?.iter().map(|(key, it)| (key, text(it))));
                (Kind::Command, text(&payload["command"]), form.finish())
            }
            "interactive" => {
                form.append_pair("payload", &payload.to_string());
                (Kind::Action, text(&payload["actions"][0]["action_id"]), form.finish())
            }
            _ => return None,
        };
        let is_selected =
            kind != Kind::Event || self.events.is_empty() || self.events.contains(&name);
        let conversation = text(event.get("channel").unwrap_or_else(|| &event["item"]["channel"]));
        let key = format!("{id} {}", text(&event["ts"]));
        is_selected.then_some(Request { kind, id, key, name, conversation, body })
    }
}

fn subscription(event: &Value) -> String {
    match (text(&event["type"]).as_str(), text(&event["channel_type"]).as_str()) {
        ("message", kind @ ("channel" | "group")) => format!("message.{kind}s"),
        ("message", kind) => format!("message.{kind}"),
        (name, _) => name.to_owned(),
    }
}

/// Formats a value as a form field.
fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null => String::new(),
        Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => value.to_string(),
    }
}

#[cfg(test)]
fn envelope(kind: &str, id: &str, payload: &Value) -> Envelope {
    let envelope = serde_json::json!({"type": kind, "envelope_id": id, "payload": payload});
    serde_json::from_value(envelope).unwrap()
}

#[cfg(test)]
pub(super) fn example(kind: &str, id: &str, payload: &Value) -> Request {
    Mapping::default().request(envelope(kind, id, payload)).unwrap()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn events_are_json_and_commands_and_clicks_are_forms() {
        let mapping = Mapping { events: Vec::new(), token: Some("t&1".to_owned()) };
        let map = |kind, payload| mapping.request(envelope(kind, "1", &payload));
        let parse = |json: &str| serde_json::from_str::<Value>(json).unwrap();
        let fields = |body: &str| -> Value { form_urlencoded::parse(body.as_bytes()).collect() };

        let reaction = json!({"type": "reaction_added", "item": {"channel": "C1"}});
        let event = map("events_api", json!({"event": reaction})).unwrap();
        assert_eq!((event.kind, event.conversation.as_str()), (Kind::Event, "C1"));
        assert_eq!(parse(&event.body), json!({"event": reaction, "token": "t&1"}));

        let typed = "a+b &payload={}&ssl_check=1\n\u{fc}%";
        let command = map("slash_commands", json!({"command": "/go", "text": typed})).unwrap();
        assert_eq!((command.kind, command.name.as_str()), (Kind::Command, "/go"));
        assert_eq!(fields(&command.body), json!({"command": "/go", "text": typed, "token": "t&1"}));

        let actions = json!([{"action_id": "yes", "value": typed}]);
        let click = map("interactive", json!({"actions": actions})).unwrap();
        assert_eq!((click.kind, click.name.as_str()), (Kind::Action, "yes"));
        let payload = parse(fields(&click.body)["payload"].as_str().unwrap());
        assert_eq!(payload, json!({"actions": actions, "token": "t&1"}));

        assert!(map("future", json!({})).is_none() && map("events_api", json!(7)).is_none());
        assert_eq!(example("slash_commands", "1", &json!({"text": ""})).body, "text=");
    }

    #[test]
    fn each_name_selects_one_kind_of_event_and_all_commands() {
        let message = |kind| json!({"type": "message", "channel_type": kind});
        let mut events = vec![json!({"type": "app_mention"})];
        events.extend(["channel", "group", "im", "mpim"].map(message));
        events.extend(EVENTS[5..].iter().map(|name| json!({"type": name, "channel_type": "C"})));
        for (name, expected) in EVENTS.into_iter().zip(&events) {
            let mapping = Mapping { events: vec![name.to_owned()], token: None };
            let is_selected = |event: &&Value| {
                mapping.request(envelope("events_api", "1", &json!({"event": event}))).is_some()
            };
            assert_eq!(Vec::from_iter(events.iter().filter(is_selected)), [expected], "{name}");
            assert!(mapping.request(envelope("slash_commands", "1", &json!({}))).is_some());
        }
    }
}
