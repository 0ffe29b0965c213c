//! Converts the text of a post. Mattermost's Markdown needs no translation, apart from names and emoji.

use chat::{
    bots::cards::Card,
    limits::{TEXT_BYTES_MAX, is_forbidden_control},
};
use serde_json::{Value, json};

use super::record::Post;

/// The longest text that is laid out together with cards. A longer one is not converted a second time.
pub(super) const TEXT_WITH_CARDS_BYTES_MAX: usize = TEXT_BYTES_MAX / 4;

/// Returns the Markdown of a post, and the cards for a webhook's `props.attachments`. `rewrite` converts the names and
/// emoji in a piece of Markdown.
pub(super) fn convert(post: &Post, rewrite: &dyn Fn(&str) -> String) -> (String, Vec<Card>) {
    let text = rewrite(&clean(&post.message));
    let mut attachments = post.props["attachments"].clone();
    if attachments.as_array().is_none_or(Vec::is_empty) {
        return (text, Vec::new());
    }
    rewrite_fields(&mut attachments, rewrite);
    let is_long = text.len() > TEXT_WITH_CARDS_BYTES_MAX;
    let payload = json!({"text": if is_long { "" } else { &text }, "attachments": attachments});
    let message = slack_format::history::webhook(&payload);
    if is_long {
        (format!("{text}\n\n{}", message.text), Vec::new())
    } else {
        (message.text, message.cards)
    }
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
