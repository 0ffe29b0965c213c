//! The JSON form of a message's cards.

use chat::{
    bots::cards::{self, Span},
    normalize::marks,
};
use engine::markdown::{self, Node};
use serde::Serialize;

/// The layout of an alert. A client that shows a message's cards does not show its `text`, which has the same words.
/// Empty parts are absent. The `_rich` fields hold parsed Markdown, and are present only with `format=rich`.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Card {
    /// Markdown above the card.
    #[serde(skip_serializing_if = "Option::is_none")]
    pretext: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pretext_rich: Option<Vec<Node>>,
    /// Plain text.
    #[serde(skip_serializing_if = "Option::is_none")]
    title: Option<String>,
    /// The `http` or `https` URL that the title links to.
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
    /// The body, in Markdown.
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    text_rich: Option<Vec<Node>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    fields: Vec<CardField>,
    /// Markdown in small print.
    #[serde(skip_serializing_if = "Option::is_none")]
    footer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    footer_rich: Option<Vec<Node>>,
    /// The bar's colour, as `#rrggbb`.
    #[serde(skip_serializing_if = "Option::is_none")]
    color: Option<String>,
}

/// A labelled value in a card.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct CardField {
    /// Plain text.
    title: String,
    /// Markdown.
    value: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    value_rich: Option<Vec<Node>>,
    /// Whether it fits next to another field.
    short: bool,
}

impl Card {
    /// Fills cards from the text that they point into.
    pub(crate) fn all(cards: &[cards::Card], text: &str) -> Vec<Self> {
        let part = |span: Span| span.of(text).filter(|part| !part.is_empty()).map(str::to_owned);
        let field = |field: &cards::CardField| CardField {
            title: marks::strip(field.title.of(text).unwrap_or_default()),
            value: part(field.value).unwrap_or_default(),
            value_rich: None,
            short: field.short,
        };
        let card = |card: &cards::Card| Self {
            pretext: part(card.pretext),
            pretext_rich: None,
            title: part(card.title).map(|title| marks::strip(&title)),
            link: part(card.link),
            text: part(card.text),
            text_rich: None,
            fields: card.fields.iter().map(field).collect(),
            footer: part(card.footer),
            footer_rich: None,
            color: card.color.map(|[red, green, blue]| format!("#{red:02x}{green:02x}{blue:02x}")),
        };
        cards.iter().map(card).collect()
    }

    /// Fills the cards of an ephemeral message, which always has parsed Markdown and notifies nobody.
    pub(crate) fn all_ephemeral(cards: &[cards::Card], text: &str) -> Vec<Self> {
        let mut cards = Self::all(cards, text);
        cards.iter_mut().for_each(|card| card.add_rich(&[], &[]));
        cards
    }

    /// Adds the parsed Markdown. `mentions` are the names that the message notified.
    pub(crate) fn add_rich(&mut self, mentions: &[String], renames: &[(String, String)]) {
        let parse = |text: &str| markdown::parse_renamed(text, mentions, renames);
        self.pretext_rich = self.pretext.as_deref().map(parse);
        self.text_rich = self.text.as_deref().map(parse);
        self.footer_rich = self.footer.as_deref().map(parse);
        for field in &mut self.fields {
            field.value_rich = Some(parse(&field.value));
        }
    }
}
