//! Converts a message that a bot sends through Slack's Web API. Unlike a webhook's, it can have buttons.

use chat::{
    bots::layout::{BUTTON_LABEL_BYTES_MAX, BUTTONS_MAX, Button, ButtonStyle, Layout},
    normalize::marks,
};
use serde_json::{Value, json};

use crate::{
    Message,
    history::{self, Workspace},
    json,
    mrkdwn::Dialect,
    text,
};

/// The reason why a payload is not a message.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum MessageError {
    /// It has nothing to show.
    NoText,
    /// It has more than [`BUTTONS_MAX`] buttons.
    TooManyButtons,
    /// A button's label is empty or too long.
    ButtonLabel,
}

/// Converts an object with `text`, `markdown_text`, `blocks` and `attachments` to Markdown and its layout.
///
/// # Errors
/// See [`MessageError`].
pub fn message(
    mut payload: Value,
    workspace: &impl Workspace,
) -> Result<(String, Layout), MessageError> {
    // This comes first, because resolving ids would change a button's value.
    let buttons = buttons(&payload)?;
    if let Some(markdown) = payload.get("markdown_text").and_then(Value::as_str) {
        payload["blocks"] = json!([{"type": "markdown", "text": markdown}]);
    }
    let dialect = if payload["mrkdwn"] == false { Dialect::Plain } else { Dialect::Slack };
    history::resolve(&mut payload, workspace);
    let only_buttons = || {
        let labels: Vec<_> = buttons.iter().map(|button| button.label.as_str()).collect();
        crate::convert(&json!({"text": labels.join(" · ")}), Dialect::Plain)
    };
    let converted = crate::convert(&payload, dialect).or_else(only_buttons);
    let Message { text, cards, sender } = converted.ok_or(MessageError::NoText)?;
    Ok((text, Layout { cards, buttons, sender }))
}

/// Returns the buttons of all blocks. One with a URL is not among them, because it becomes a link.
fn buttons(payload: &Value) -> Result<Vec<Button>, MessageError> {
    let parts = [payload].into_iter().chain(json::items(&payload["attachments"]));
    let mut buttons = Vec::new();
    for (number, block) in parts.flat_map(|part| json::items(&part["blocks"])).enumerate() {
        let elements = json::items(&block["elements"]).iter().chain([&block["accessory"]]);
        for element in elements.filter(|it| it["type"] == "button" && it["url"].is_null()) {
            if buttons.len() == BUTTONS_MAX {
                return Err(MessageError::TooManyButtons);
            }
            let label = plain(&element["text"]);
            if !(1..=BUTTON_LABEL_BYTES_MAX).contains(&label.len()) {
                return Err(MessageError::ButtonLabel);
            }
            let style = [ButtonStyle::Primary, ButtonStyle::Danger]
                .into_iter()
                .find(|style| style.name() == element["style"].as_str());
            let question = ["title", "text"].map(|part| plain(&element["confirm"][part]));
            let id = |given: &Value, default: String| given.as_str().map_or(default, str::to_owned);
            buttons.push(Button {
                label,
                style: style.unwrap_or_default(),
                confirm: question.join("\n").trim().to_owned(),
                action_id: id(&element["action_id"], format!("button{}", buttons.len())),
                block_id: id(&block["block_id"], format!("block{number}")),
                value: json::scalar(&element["value"]).into_owned(),
            });
        }
    }
    Ok(buttons)
}

/// Converts a text object to one line of plain text.
fn plain(value: &Value) -> String {
    let title = text::clean(&marks::strip(&json::title(value, Dialect::Plain)));
    title.split_whitespace().collect::<Vec<_>>().join(" ")
}
