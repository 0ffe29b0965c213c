//! Finds whether a bot means to notify a whole conversation. Text that it only relays must not do so.

use serde_json::Value;

/// The widest mention of a whole conversation that a message may have.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub enum Broadcast {
    /// None.
    Nobody,
    /// `@here`.
    Here,
    /// Any.
    #[default]
    Everyone,
}

const WORDS: [(&str, Broadcast); 5] = [
    ("here", Broadcast::Here),
    ("channel", Broadcast::Everyone),
    ("everyone", Broadcast::Everyone),
    ("group", Broadcast::Everyone),
    ("all", Broadcast::Everyone),
];

impl Broadcast {
    /// As in Slack, a bare `@channel` counts only with `link_names`, or in a text object that is not `verbatim`. The JSON
    /// parser's depth limit bounds the recursion.
    pub(super) fn of(value: &Value) -> Self {
        let own = match value["type"].as_str() {
            _ if value["link_names"] == true => Self::Everyone,
            Some("broadcast") => Self::after("", &value["range"]),
            Some("mrkdwn") if value["verbatim"] != true => Self::after("@", &value["text"]),
            _ => Self::after("<!", value),
        };
        let fields = value.as_object().into_iter().flat_map(|fields| fields.values());
        fields.chain(value.as_array().into_iter().flatten()).map(Self::of).fold(own, Self::max)
    }

    fn after(sign: &str, text: &Value) -> Self {
        let Some(text) = text.as_str().filter(|it| it.contains(sign)) else { return Self::Nobody };
        let found = WORDS.iter().filter(|(word, _)| text.contains(&format!("{sign}{word}")));
        found.map(|(_, it)| *it).fold(Self::Nobody, Self::max)
    }
}
