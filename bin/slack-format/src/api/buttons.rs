//! Finds a payload's buttons, and keeps each after the text of its block.

use chat::{
    bots::{
        blocks::{BLOCK_BUTTONS_MAX, BLOCK_CARDS_MAX},
        layout::{BUTTON_LABEL_BYTES_MAX, Button, ButtonStyle},
    },
    normalize::marks,
};
use serde_json::{Value, json};

use super::MessageError;
use crate::{
    Message, blocks, json,
    layout::{self, Draft},
    mrkdwn::Dialect,
    text,
};

/// A block's buttons. One with a URL is not among them, because it becomes a link.
fn elements(block: &Value) -> impl Iterator<Item = &Value> {
    let elements = json::items(&block["elements"]).iter().chain([&block["accessory"]]);
    elements.filter(|it| it["type"] == "button" && it["url"].is_null())
}

pub(super) fn count(block: &Value) -> usize {
    elements(block).count()
}

/// Returns all buttons. As in Slack, a block with one gets a `block_id`, by which the bot finds it after a click.
pub(super) fn collect(payload: &mut Value) -> Result<Vec<Button>, MessageError> {
    let mut blocks = json::blocks_mut(payload);
    let mut buttons = Vec::new();
    for number in 0..blocks.len() {
        if count(blocks[number]) > 0 && !blocks[number]["block_id"].is_string() {
            // After an update, another block may have the id of this position.
            let taken: std::collections::BTreeSet<_> =
                blocks.iter().filter_map(|it| it["block_id"].as_str()).collect();
            let free = (number..=number + taken.len())
                .map(|it| format!("block{it}"))
                .find(|id| !taken.contains(id.as_str()));
            blocks[number]["block_id"] = free.into();
        }
        for element in elements(blocks[number]) {
            if buttons.len() == BLOCK_BUTTONS_MAX {
                return Err(MessageError::TooManyButtons);
            }
            buttons.push(button(element, &blocks[number]["block_id"], buttons.len())?);
        }
    }
    Ok(buttons)
}

fn button(element: &Value, block_id: &Value, number: usize) -> Result<Button, MessageError> {
    let label = plain(&element["text"]);
    if !(1..=BUTTON_LABEL_BYTES_MAX).contains(&label.len()) {
        return Err(MessageError::ButtonLabel);
    }
    let style = [ButtonStyle::Primary, ButtonStyle::Danger]
        .into_iter()
        .find(|style| style.name() == element["style"].as_str());
    let question = ["title", "text"].map(|part| plain(&element["confirm"][part]));
    Ok(Button {
        label,
        style: style.unwrap_or_default(),
        confirm: question.join("\n").trim().to_owned(),
        action_id: element["action_id"]
            .as_str()
            .map_or_else(|| format!("button{number}"), str::to_owned),
        block_id: json::scalar(block_id).into_owned(),
        value: json::scalar(&element["value"]).into_owned(),
    })
}

/// Converts a text object to one line of plain text.
fn plain(value: &Value) -> String {
    let title = text::clean(&marks::strip(&json::title(value, Dialect::Plain)));
    title.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Lays out a message so that a card ends before each row of buttons. Returns it with the number of cards before each
/// button, or `None` if all buttons are at the end anyway.
pub(super) fn place(
    payload: &Value,
    dialect: Dialect,
) -> Result<Option<(Message, Vec<u8>)>, MessageError> {
    let (mut cards, mut positions) = (Vec::new(), Vec::new());
    let mut append = |part: Value, last_block: Option<&Value>| {
        let (pretext, drafts) = crate::text_and_drafts(&part, dialect);
        let drafts = [Draft { pretext, ..Draft::default() }].into_iter().chain(drafts);
        cards.extend(drafts.filter(|it| it.has_body() || !it.pretext.is_empty()));
        positions.resize(positions.len() + last_block.map_or(0, count), cards.len());
    };
    if blocks::drafts(&payload["blocks"], Draft::default(), dialect).is_empty() {
        append(json!({"text": payload["text"]}), None);
    }
    runs(payload).for_each(|run| append(json!({"blocks": run}), run.last()));
    for attachment in json::items(&payload["attachments"]) {
        if json::items(&attachment["blocks"]).iter().all(|block| count(block) == 0) {
            append(json!({"attachments": [attachment]}), None);
            continue;
        }
        for (number, run) in runs(attachment).enumerate() {
            let mut part = if number == 0 {
                attachment.clone()
            } else {
                json!({"color": attachment["color"]})
            };
            part["blocks"] = json!(run);
            append(json!({"attachments": [part]}), run.last());
        }
    }
    if positions.iter().all(|it| *it == cards.len()) {
        return Ok(None);
    }
    let positions: Option<Vec<u8>> = positions.into_iter().map(|it| it.try_into().ok()).collect();
    let positions =
        positions.filter(|_| cards.len() <= BLOCK_CARDS_MAX).ok_or(MessageError::TooManyButtons)?;
    Ok(Some((layout::fitted(cards), positions)))
}

/// Splits the blocks of a message or an attachment after each one that has buttons.
fn runs(part: &Value) -> impl Iterator<Item = &[Value]> {
    json::items(&part["blocks"]).split_inclusive(|block| count(block) > 0)
}
