//! Converts a message that a bot sends through Slack's Web API. Unlike a webhook's, it can have buttons.

mod broadcast;
mod buttons;

use chat::bots::{
    blocks::{Blocks, SOURCE_BYTES_MAX},
    layout::Layout,
};
use serde_json::{Value, json};

pub use self::broadcast::Broadcast;
use crate::{
    Message,
    history::{self, Workspace},
    markdown,
    mrkdwn::Dialect,
};

/// A converted message.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct BotMessage {
    /// The whole message in Markdown.
    pub text: String,
    /// Its cards, buttons and sender.
    pub layout: Layout,
    /// The payload, if it has blocks or attachments and is not too large, and the places of the buttons.
    pub blocks: Blocks,
    /// The widest mention that the bot has meant.
    pub broadcast: Broadcast,
}

/// The reason why a payload is not a message.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum MessageError {
    /// It has nothing to show.
    NoText,
    /// It has too many buttons, or too many cards between them.
    TooManyButtons,
    /// A button's label is empty or too long.
    ButtonLabel,
}

/// Converts an object with `text`, `markdown_text`, `blocks` and `attachments` to Markdown and its layout.
///
/// # Errors
/// See [`MessageError`].
pub fn message(mut payload: Value, workspace: &impl Workspace) -> Result<BotMessage, MessageError> {
    // These come first, because resolving ids would change a button's value.
    let buttons = buttons::collect(&mut payload)?;
    let has_blocks = ["blocks", "attachments"].iter().any(|name| !payload[name][0].is_null());
    let source = has_blocks.then(|| payload.to_string()).filter(|it| it.len() <= SOURCE_BYTES_MAX);
    if let Some(markdown) = payload.get("markdown_text").and_then(Value::as_str) {
        let rows = crate::json::items(&payload["blocks"])
            .iter()
            .filter(|it| buttons::count(it) > 0)
            .cloned();
        payload["blocks"] =
            [json!({"type": "markdown", "text": markdown})].into_iter().chain(rows).collect();
    }
    history::resolve(&mut payload, workspace);
    let broadcast = Broadcast::of(&payload);
    markdown::resolve_blocks(&mut payload, workspace);
    let dialect = if payload["mrkdwn"] == false { Dialect::Plain } else { Dialect::Slack };
    let only_buttons = || {
        let labels: Vec<_> = buttons.iter().map(|button| button.label.as_str()).collect();
        crate::convert(&json!({"text": labels.join(" · ")}), Dialect::Plain)
    };
    let converted = crate::convert(&payload, dialect).or_else(only_buttons);
    let whole = converted.ok_or(MessageError::NoText)?;
    let sender = whole.sender.clone();
    let placed = if buttons.is_empty() { None } else { buttons::place(&payload, dialect)? };
    let (Message { text, cards, .. }, positions) = placed.unwrap_or((whole, Vec::new()));
    let blocks = Blocks { source: source.unwrap_or_default(), positions };
    Ok(BotMessage { text, layout: Layout { cards, buttons, sender }, blocks, broadcast })
}
