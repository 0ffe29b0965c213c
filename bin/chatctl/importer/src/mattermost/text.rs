//! Converts the text of a post. Mattermost's Markdown needs no translation, apart from names, emoji and escapes.

use chat::{bots::cards::Card, limits::is_forbidden_control, normalize::marks::ESCAPE};
use serde_json::Value;

use super::record::Post;
use crate::mentions::verbatim_length;

/// Returns the Markdown of a post, and the cards for a webhook's `props.attachments`. `rewrite` converts the names and
/// emoji in a piece of Markdown.
pub(super) fn convert(post: &Post, rewrite: &dyn Fn(&str) -> String) -> (String, Vec<Card>) {
    let text = rewrite(&clean(&post.message));
    let mut attachments = post.props["attachments"].clone();
    if attachments.as_array().is_none_or(Vec::is_empty) {
        return (text, Vec::new());
    }
    rewrite_fields(&mut attachments, rewrite);
    let message = slack_format::history::mattermost(text, &attachments);
    (message.text, message.cards)
}

/// Converts backslash escapes outside code and links. In Holdfast, a backslash is an ordinary character.
pub(super) fn convert_escapes(markdown: &str) -> String {
    if !markdown.contains('\\') {
        return markdown.to_owned();
    }
    let (mut converted, mut rest) = (String::new(), markdown);
    while let Some(c) = rest.chars().next() {
        let length = if let Some(after) = rest.strip_prefix('\\')
            && after.starts_with(|c: char| c.is_ascii_punctuation())
        {
            converted.extend((!after.starts_with('\\')).then_some(ESCAPE));
            rest = after;
            1
        } else {
            let run =
                if c == '`' { rest.len() - rest.trim_start_matches(c).len() } else { c.len_utf8() };
            verbatim_length(&converted, rest).unwrap_or(run)
        };
        let (head, tail) = rest.split_at(length);
        converted.push_str(head);
        rest = tail;
    }
    converted
}

/// Rewrites the fields of attachments that hold Markdown.
fn rewrite_fields(list: &mut Value, rewrite: &dyn Fn(&str) -> String) {
    let objects = list.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut);
    for (key, value) in objects.flatten() {
        match (key.as_str(), value) {
            ("pretext" | "text" | "value" | "footer" | "fallback", Value::String(markdown)) => {
                *markdown = rewrite(markdown);
            }
            ("fields", fields) => rewrite_fields(fields, rewrite),
            _ => {}
        }
    }
}

/// Normalizes line ends, and removes other control characters than tabs, and blank lines at either end.
pub(super) fn clean(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let text = text.replace(is_forbidden_control, "");
    text.trim_start_matches('\n').trim_end().to_owned()
}
