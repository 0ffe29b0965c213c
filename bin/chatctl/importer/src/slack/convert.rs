//! Converts a record to a message.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use chat::{
    bots::cards::{Card, are_valid},
    limits::{TEXT_BYTES_MAX, is_forbidden_control},
};
use serde::Deserialize;
use serde_json::Value;
use slack_format::history;

use super::{
    conversations::Listed,
    files::Uploads,
    record::{INVALID, MESSAGES, Record, timestamp},
    tokens,
    workspace::Lookup,
};
use crate::{
    emoji,
    model::{Message, Reaction, Root, Skipped},
};

/// Everything that a conversion looks up.
pub(super) struct Converter<'a> {
    pub(super) lookup: Lookup<'a>,
    pub(super) uploads: Uploads,
}

impl Converter<'_> {
    /// Converts a record. Counts it if it is left out, and otherwise the parts that are.
    pub(super) fn message(
        &self,
        record: Record<Value>,
        conversation: &Listed,
        skipped: &mut Skipped,
    ) -> Option<Message> {
        let reactions = items(&record.reactions).iter().map(reaction_count).sum();
        let pinned = is_pinned(&record, conversation);
        match self.convert(record, conversation, skipped) {
            Ok(message) if !message.deleted => Some(Message { pinned, ..message }),
            deleted_or_skipped => {
                skipped.add_annotations(reactions, pinned);
                deleted_or_skipped.map_err(|reason| skipped.add(reason, 1)).ok()
            }
        }
    }

    /// Returns the message without its pin, or the reason for skipping the record.
    fn convert(
        &self,
        mut record: Record<Value>,
        conversation: &Listed,
        skipped: &mut Skipped,
    ) -> Result<Message, &'static str> {
        let time_us = record.classify()?;
        let subtype = record.subtype.0.as_str();
        let root = record.thread_ts.as_str().or_else(|| record.root["ts"].as_str());
        let root = root.and_then(timestamp).filter(|root| *root != time_us);
        let mut message = Message {
            conversation: self.lookup.conversation_index(&conversation.id).ok_or(INVALID)?,
            id: time_us,
            author: self.lookup.user_index(&record.author_key()).ok_or(INVALID)?,
            time_us,
            root: root.map(|time_us| Root { id: time_us, time_us }),
            thread_only: root.is_some() && subtype != "thread_broadcast",
            deleted: subtype == "tombstone",
            ..Message::default()
        };
        if message.deleted {
            return Ok(message);
        }
        message.edited = record.edited.is_some();
        if !MESSAGES.contains(&subtype) {
            skipped.add_unknown(subtype);
        }
        message.sender = self.lookup.sender(message.author, &record.username.0);
        // Before 2018, people reacted to the file itself.
        let on_file = if subtype == "file_share" { items(&record.file["reactions"]) } else { &[] };
        message.reactions = self.reactions(items(&record.reactions).iter().chain(on_file), skipped);
        // Some exports have both fields. A comment repeats the file that it is about.
        let files = match items(&record.files) {
            _ if subtype == "file_comment" => &[],
            [] => std::slice::from_ref(&record.file),
            files => files,
        };
        let mut substitutes = Vec::new();
        let attachments = record.attachments.as_array_mut().into_iter().flatten();
        let forwarded: Vec<_> =
            attachments.filter_map(|it| it.get_mut("files").map(Value::take)).collect();
        for file in
            files.iter().chain(forwarded.iter().flat_map(items)).filter(|file| file.is_object())
        {
            let (file, substitute) = self.uploads.convert(file);
            message.files.push(file);
            substitutes.extend(substitute);
        }
        (message.text, message.cards) = match self.exact_text(&record.holdfast) {
            Some(exact) => exact,
            None => self.converted_text(record, &substitutes.join("\n"), skipped),
        };
        Ok(message)
    }

    /// Returns the text and cards from Holdfast's own export.
    fn exact_text(&self, holdfast: &Value) -> Option<(String, Vec<Card>)> {
        let original = holdfast["text"].as_str()?;
        let clean = original.replace(is_forbidden_control, "");
        let text = self.lookup.rename(&tokens::remove(&clean), &holdfast["former_names"]);
        // Cards are offsets into the original text.
        let cards = Vec::deserialize(&holdfast["cards"]).ok().filter(|cards| {
            text == original && text.len() <= TEXT_BYTES_MAX && are_valid(cards, &text)
        });
        Some((text, cards.unwrap_or_default()))
    }

    fn converted_text(
        &self,
        mut record: Record<Value>,
        appendix: &str,
        skipped: &mut Skipped,
    ) -> (String, Vec<Card>) {
        let text = record.text.as_str().unwrap_or_default();
        if let Some(attachments) = record.attachments.as_array_mut() {
            let count = attachments.len();
            attachments.retain(|attachment| !is_link_preview(attachment, text));
            skipped.add("link_preview", (count - attachments.len()) as u64);
        }
        for part in [&record.blocks, &record.attachments] {
            history::unknown_types(part, &mut |kind| skipped.add_unknown(kind));
        }
        if text.is_empty()
            && let Some(comment) = &mut record.comment
        {
            record.text = mem::take(&mut comment.comment.0).into();
        }
        let is_root = record.is_root();
        let Record { text, blocks, attachments, .. } = record;
        let payload =
            Value::from_iter([("text", text), ("blocks", blocks), ("attachments", attachments)]);
        let slack_format::Message { text, cards, .. } =
            history::message(payload, appendix, &self.lookup);
        if text.is_empty()
            && let Some(summary) = summary(&record.subtype.0, is_root)
        {
            return (summary, cards);
        }
        let is_action = record.subtype.0 == "me_message"
            && cards.is_empty()
            && !text.is_empty()
            && !text.contains(['\n', '*', '`']);
        (if is_action { format!("*{text}*") } else { text }, cards)
    }

    fn reactions<'a>(
        &self,
        records: impl Iterator<Item = &'a Value>,
        skipped: &mut Skipped,
    ) -> Vec<Reaction> {
        let mut reactions = Vec::new();
        for record in records {
            let ids = items(&record["users"]);
            let count = reaction_count(record);
            let Some(emoji) = record["name"].as_str().and_then(emoji::reaction) else {
                skipped.add("invalid_reaction", count);
                continue;
            };
            let users: Vec<_> =
                ids.iter().filter_map(|id| self.lookup.user_index(id.as_str()?)).collect();
            skipped.add("reaction_without_user", count - users.len() as u64);
            reactions.push(Reaction { emoji, users });
        }
        merge(reactions)
    }
}

/// Says what a record without text was, if Slack wrote it and it is kept.
fn summary(subtype: &str, is_root: bool) -> Option<String> {
    if subtype == "huddle_thread" || subtype.starts_with("sh_room_") {
        return Some("_Started a call_".to_owned());
    }
    let words = subtype.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    (is_root && !MESSAGES.contains(&subtype))
        .then(|| format!("_Slack notice: {}_", words.collect::<Vec<_>>().join(" ")))
}

fn is_pinned(record: &Record<Value>, conversation: &Listed) -> bool {
    timestamp(&record.ts.0).is_some_and(|it| conversation.pins.contains(&it))
        || items(&record.pinned_to).iter().any(|id| *id == *conversation.id)
}

/// The number of people who reacted with one emoji. Slack lists only the first of them.
fn reaction_count(reaction: &Value) -> u64 {
    // No workspace has more than `u32::MAX` people.
    let stated = reaction["count"].as_u64().and_then(|count| u32::try_from(count).ok());
    stated.map_or(0, u64::from).max(items(&reaction["users"]).len() as u64)
}

/// Merges the reactions whose names mean one emoji, such as `+1` and `thumbsup`, and keeps the order.
fn merge(reactions: Vec<Reaction>) -> Vec<Reaction> {
    let mut merged = Vec::<Reaction>::new();
    let (mut positions, mut seen) = (BTreeMap::new(), BTreeSet::new());
    for Reaction { emoji, users } in reactions.into_iter().filter(|it| !it.users.is_empty()) {
        let at = *positions.entry(emoji.clone()).or_insert_with(|| {
            merged.push(Reaction { emoji, users: Vec::new() });
            merged.len() - 1
        });
        merged[at].users.extend(users.into_iter().filter(|user| seen.insert((at, *user))));
    }
    merged
}

/// Whether an attachment is Slack's preview of a web page that `text` links to. Its words are not the author's.
fn is_link_preview(attachment: &Value, text: &str) -> bool {
    let url = attachment["original_url"].as_str().or_else(|| attachment["from_url"].as_str());
    let is_quote = attachment["is_share"] == true || attachment["is_msg_unfurl"] == true;
    !is_quote && url.is_some_and(|url| text.contains(&format!("<{url}")))
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
