//! Lenient reading of JSON payloads and their fields.

use std::{borrow::Cow, slice};

use serde_json::Value;

use crate::{
    inline::{self, Piece},
    mrkdwn::{self, Dialect},
    text,
};

/// Parses a JSON object.
pub(crate) fn object(text: &str) -> Option<Value> {
    let text = text.trim_start_matches('\u{feff}').trim();
    if !text.starts_with('{') {
        return None;
    }
    serde_json::from_str(text).or_else(|_| serde_json::from_str(&repair(text))).ok()
}

/// Parses the JSON object in a form's `payload` field.
pub(crate) fn form_payload(body: &str) -> Option<Value> {
    let body = body.trim_start_matches('\u{feff}').trim();
    let (_, payload) = form_urlencoded::parse(body.as_bytes()).find(|(key, _)| key == "payload")?;
    // `curl -d 'payload={…}'` does not encode the value, so an `&` in it ends the field early.
    object(&payload).or_else(|| object(body.strip_prefix("payload=")?))
}

/// Repairs two common mistakes in strings: the raw newlines of shell scripts, and the half of a surrogate pair that is
/// left when JavaScript truncates an emoji.
pub(crate) fn repair(text: &str) -> String {
    let mut repaired = String::with_capacity(text.len());
    let (mut rest, mut is_in_string) = (text, false);
    while let Some(c) = rest.chars().next() {
        let (length, replacement) = match c {
            '\\' if is_in_string => match (code_unit(rest, 0), code_unit(rest, 6)) {
                (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => (12, None),
                (Some(0xd800..=0xdfff), _) => (6, Some("\u{fffd}".to_owned())),
                _ => (rest.ceil_char_boundary(2), None),
            },
            '\0'..='\x1f' if is_in_string => (1, Some(format!("\\u{:04x}", u32::from(c)))),
            _ => (c.len_utf8(), None),
        };
        is_in_string ^= c == '"';
        let (head, tail) = rest.split_at(length);
        repaired.push_str(replacement.as_deref().unwrap_or(head));
        rest = tail;
    }
    repaired
}

/// Reads a `\uXXXX` escape at this offset.
fn code_unit(text: &str, at: usize) -> Option<u16> {
    u16::from_str_radix(text.get(at..at + 6)?.strip_prefix("\\u")?, 16).ok()
}

/// Returns an array's items. Any other value counts as an array of one.
pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or_else(|| slice::from_ref(value), Vec::as_slice)
}

/// Returns the blocks of a message, and then those of its attachments.
pub(crate) fn blocks_mut(payload: &mut Value) -> Vec<&mut Value> {
    fn items(value: &mut Value) -> &mut [Value] {
        if let Value::Array(items) = value { items } else { slice::from_mut(value) }
    }
    let (mut own, mut attached) = (Vec::new(), Vec::new());
    for (name, value) in payload.as_object_mut().into_iter().flatten() {
        match name.as_str() {
            "blocks" => own.extend(items(value)),
            "attachments" => attached.extend(
                items(value).iter_mut().filter_map(|it| it.get_mut("blocks")).flat_map(items),
            ),
            _ => {}
        }
    }
    own.append(&mut attached);
    own
}

/// Returns a value as text: a scalar as written, a text object's `text`, and an array's items on separate lines.
pub(crate) fn string(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Null => "".into(),
        Value::String(text) => text.into(),
        Value::Bool(_) | Value::Number(_) => value.to_string().into(),
        Value::Array(items) => items.iter().map(string).collect::<Vec<_>>().join("\n").into(),
        Value::Object(fields) => match fields.get("text") {
            Some(text) => string(text),
            None if fields.is_empty() || fields.contains_key("type") => "".into(),
            None => value.to_string().into(),
        },
    }
}

/// Like [`string`], but never shows the JSON of an object, which may hold hidden values.
pub(crate) fn scalar(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Object(_) => scalar(&value["text"]),
        Value::Array(_) => "".into(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => string(value),
    }
}

/// Returns the dialect that a text object declares, or `default` for a string.
fn dialect(value: &Value, default: Dialect) -> Dialect {
    match value["type"].as_str() {
        Some("plain_text" | "raw_text") => Dialect::Plain,
        Some("mrkdwn") if value["verbatim"] == true || default == Dialect::Verbatim => {
            Dialect::Verbatim
        }
        Some("mrkdwn") => Dialect::Slack,
        _ => default,
    }
}

/// Returns a string or a text object as Markdown.
pub(crate) fn markdown(value: &Value, default: Dialect) -> String {
    mrkdwn::to_markdown(&string(value), dialect(value, default))
}

/// Returns a string or a text object as a [title](mrkdwn::to_title).
pub(crate) fn title(value: &Value, default: Dialect) -> String {
    mrkdwn::to_title(&string(value), dialect(value, default))
}

/// Returns a value that is an `http` or `https` URL.
pub(crate) fn web_url(value: &Value) -> Option<String> {
    text::web_url(&text::decode_entities(value.as_str()?))
}

/// Returns a Markdown link, or `None` if `url` is not a web URL.
pub(crate) fn link(label: &Value, url: &Value) -> Option<String> {
    let label = chat::normalize::marks::strip(&title(label, Dialect::Verbatim));
    Some(inline::markdown(Piece::link(&label, &web_url(url)?)))
}
