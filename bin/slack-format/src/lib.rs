//! Converts Slack and Mattermost message payloads to Holdfast's Markdown and cards.
//!
//! ```text
//! body ──► json ──► attachments, blocks, rich_text ──► drafts ──► layout ──► text and cards
//!          (form,   (through `mrkdwn` and `inline`)               (limits, truncation)
//!          repair)
//! ```
//!
//! Invariants:
//! - a [`Message`] passes [`chat::limits::text`] and [`chat::bots::cards::are_valid`], except that one from [`history`]
//!   may be empty or too long;
//! - a card's link is an `http` or `https` URL;
//! - an unknown field, a field of an unexpected type or a long text never causes an error.

pub mod api;
mod attachments;
mod blocks;
mod date;
pub mod emoji;
mod escape;
pub mod history;
pub mod id;
mod inline;
mod json;
mod layout;
mod markdown;
mod mrkdwn;
mod rich_text;
#[cfg(test)]
mod tests;
mod text;

use chat::bots::cards::Card;
use serde_json::Value;

use crate::{history::Workspace, layout::Draft, mrkdwn::Dialect};

/// A converted message.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Message {
    /// The whole message in Markdown.
    pub text: String,
    /// The layout, as ranges of `text`. A message without attachments, headers, fields or footers has none.
    pub cards: Vec<Card>,
    /// The name under which it was posted: a valid display name, or empty.
    pub sender: String,
}

/// The reason why a webhook's body is not a message.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum PayloadError {
    /// The body is neither a JSON object nor a form with one in `payload`.
    Invalid,
    /// The payload has nothing to show.
    NoText,
}

/// A receiver's response to a slash command.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Reply {
    /// The message, unless the response has nothing to show.
    pub message: Option<Message>,
    /// Whether the message is for the whole conversation, not only for the caller.
    pub in_channel: bool,
}

/// Converts the body of an incoming webhook. The body decides between JSON and a form, because senders mislabel it.
///
/// # Errors
/// See [`PayloadError`].
pub fn webhook(body: &[u8]) -> Result<Message, PayloadError> {
    let body = String::from_utf8_lossy(body);
    let payload = json::object(&body).or_else(|| json::form_payload(&body));
    convert(&payload.ok_or(PayloadError::Invalid)?, Dialect::Mixed).ok_or(PayloadError::NoText)
}

/// Converts the response to a slash command: a JSON payload, plain text, or nothing. `workspace` knows the ids that
/// the request had.
pub fn command_reply(body: &[u8], workspace: &impl Workspace) -> Reply {
    let body = String::from_utf8_lossy(body);
    let mut payload = json::object(&body).unwrap_or_else(|| Value::from_iter([("text", body)]));
    history::resolve(&mut payload, workspace);
    markdown::resolve_blocks(&mut payload, workspace);
    Reply {
        message: convert(&payload, Dialect::Mixed),
        in_channel: payload["response_type"] == "in_channel",
    }
}

/// Returns a sender's name as a valid display name.
#[must_use]
pub fn sender_name(name: &str) -> String {
    let mut name = text::clean(name).split_whitespace().collect::<Vec<_>>().join(" ");
    name.truncate(name.floor_char_boundary(chat::limits::DISPLAY_NAME_BYTES_MAX));
    name.trim_end().to_owned()
}

fn convert(payload: &Value, dialect: Dialect) -> Option<Message> {
    let (text, drafts) = text_and_drafts(payload, dialect);
    let message = layout::message(&text, drafts)
        .or_else(|| layout::message(&json::markdown(&payload["fallback"], dialect), Vec::new()))?;
    Some(Message {
        sender: sender_name(payload["username"].as_str().unwrap_or_default()),
        ..message
    })
}

/// Returns a payload's top-level text and the cards below it.
fn text_and_drafts(payload: &Value, dialect: Dialect) -> (String, Vec<Draft>) {
    let blocks = json::items(&payload["blocks"]);
    let prefers_text = blocks.iter().all(|it| it["type"] == "rich_text")
        && blocks.iter().any(rich_text::is_incomplete)
        && !json::string(&payload["text"]).is_empty();
    let mut drafts = if prefers_text {
        Vec::new()
    } else {
        blocks::drafts(&payload["blocks"], Draft::default(), dialect)
    };
    let is_attachment = ["pretext", "title", "fields", "footer"]
        .iter()
        .any(|name| !json::string(&payload[name]).is_empty());
    // Next to blocks, `text` is only a fallback.
    let text = match drafts.as_slice() {
        [] if is_attachment => {
            drafts = attachments::drafts(payload, dialect);
            String::new()
        }
        [] => json::markdown(&payload["text"], dialect),
        [only] if only.is_only_text() => drafts.remove(0).text.trim_end().to_owned(),
        _ => String::new(),
    };
    drafts.extend(
        json::items(&payload["attachments"]).iter().flat_map(|it| attachments::drafts(it, dialect)),
    );
    (text, drafts)
}

/// The directory of a Holdfast export that holds deleted channels and what a legal hold keeps. It is never imported.
pub const DELETED_DIRECTORY: &str = "__deleted";
