//! Cards: the structured form of an alert that a bot posted.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// A card of a message. The message's `text` has the same content, so a client shows only one of the two.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Card {
    /// Markdown above the card.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pretext: Option<String>,
    /// The title, as plain text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    /// The title's HTTP or HTTPS URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// The body, as Markdown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The labelled values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<CardField>,
    /// The footer, as Markdown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub footer: Option<String>,
    /// The color of the bar, as `#rrggbb`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub color: Option<String>,
    /// Additional fields, such as `text_rich`.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A labelled value of a card.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct CardField {
    /// The label, as plain text.
    #[serde(default)]
    pub title: String,
    /// The value, as Markdown.
    #[serde(default)]
    pub value: String,
    /// Whether it fits beside another field.
    #[serde(default)]
    pub short: bool,
    /// Additional fields, such as `value_rich`.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}
