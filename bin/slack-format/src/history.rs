//! Converts the messages of a Slack export.
//!
//! They differ from a webhook's payload in three ways: they name users and channels by id, Slack has added markup
//! even inside code, and nothing may be truncated. A first pass resolves the ids and removes that markup. The rest is
//! the webhook's conversion, except that Markdown is ordinary text.

use serde_json::Value;

pub use crate::inline::code_block;
use crate::{
    Message, attachments,
    inline::{self, Piece},
    json,
    layout::{self, Draft},
    mrkdwn::{self, Dialect},
    text,
};

/// The types of blocks and elements that are converted completely.
const KNOWN_TYPES: [&str; 27] = [
    "actions",
    "broadcast",
    "channel",
    "color",
    "context",
    "date",
    "divider",
    "emoji",
    "header",
    "image",
    "link",
    "markdown",
    "mrkdwn",
    "plain_text",
    "raw_number",
    "raw_text",
    "rich_text",
    "rich_text_list",
    "rich_text_preformatted",
    "rich_text_quote",
    "rich_text_section",
    "section",
    "table",
    "text",
    "user",
    "usergroup",
    "video",
];

/// The workspace that a message belongs to.
pub trait Workspace {
    /// The name of the user with this id.
    fn user(&self, id: &str) -> Option<&str>;
    /// The name of the channel with this id.
    fn channel(&self, id: &str) -> Option<&str>;
    /// Rewrites each converted part before the layout, which fixes the cards' offsets.
    fn rewrite(&self, part: &str) -> String {
        part.to_owned()
    }
}

/// A workspace in which no id is known.
impl Workspace for () {
    fn user(&self, _id: &str) -> Option<&str> {
        None
    }

    fn channel(&self, _id: &str) -> Option<&str> {
        None
    }
}

/// Calls `visit` with the type of each block or element of which at most the text and the link are kept.
pub fn unknown_types(value: &Value, visit: &mut impl FnMut(&str)) {
    let is_link = value["type"] == "button" && value["url"].is_string();
    if let Some(kind) = value["type"].as_str().filter(|it| !KNOWN_TYPES.contains(it) && !is_link) {
        return visit(kind);
    }
    let fields = value.as_object().into_iter().flat_map(|fields| fields.values());
    fields
        .chain(value.as_array().into_iter().flatten())
        .for_each(|child| unknown_types(child, visit));
}

/// Converts an object with `text`, `blocks` and `attachments`, and appends the Markdown in `appendix`. The text may be
/// empty, or longer than one message, in which case there are no cards.
pub fn message(mut payload: Value, appendix: &str, workspace: &impl Workspace) -> Message {
    resolve(&mut payload, workspace);
    let (text, mut drafts) = crate::text_and_drafts(&payload, Dialect::Verbatim);
    drafts.push(Draft { pretext: text::clean(appendix), ..Draft::default() });
    for Draft { pretext, title, link, text, fields, footer, color: _ } in &mut drafts {
        let fields = fields.iter_mut().flat_map(|field| [&mut field.title, &mut field.value]);
        for part in [pretext, title, link, text, footer].into_iter().chain(fields) {
            if !part.is_empty() {
                *part = workspace.rewrite(part);
            }
        }
    }
    layout::untruncated(workspace.rewrite(&text), drafts)
}

/// Lays out a Mattermost post's Markdown with its attachments. As in [`message`], nothing is truncated.
#[must_use]
pub fn mattermost(markdown: String, attachments: &Value) -> Message {
    let drafts =
        json::items(attachments).iter().flat_map(|it| attachments::drafts(it, Dialect::Mattermost));
    layout::untruncated(markdown, drafts.collect())
}

/// Converts a topic or a title to one line of plain text.
pub fn plain(mrkdwn: &str, workspace: &impl Workspace) -> String {
    let title = mrkdwn::to_title(&resolve_markup(mrkdwn, workspace), Dialect::Verbatim);
    workspace.rewrite(&chat::normalize::marks::strip(&title))
}

/// Returns a Markdown link, or `None` if `url` is not a web URL.
#[must_use]
pub fn link(label: &str, url: &str) -> Option<String> {
    Some(inline::markdown(Piece::link(&text::decode_entities(label), &text::web_url(url)?)))
}

/// Repairs raw control characters and unpaired surrogates in the strings of a JSON text.
#[must_use]
pub fn repair_json(text: &str) -> String {
    json::repair(text)
}

/// Puts names in the place of ids. The JSON parser's depth limit bounds the recursion.
pub(crate) fn resolve(value: &mut Value, workspace: &impl Workspace) {
    match value {
        Value::String(text) if text.contains('<') => *text = resolve_markup(text, workspace),
        Value::Array(items) => items.iter_mut().for_each(|item| resolve(item, workspace)),
        Value::Object(fields) => {
            let field = |name| fields.get(name).and_then(Value::as_str).unwrap_or_default();
            let (key, resolved) = match field("type") {
                // Literal text, without markup.
                "text" | "link" | "raw_text" | "plain_text" | "markdown" => return,
                "user" => ("user_id", workspace.user(field("user_id")).map(str::to_owned)),
                "channel" => {
                    ("channel_id", workspace.channel(field("channel_id")).map(str::to_owned))
                }

                _ => return fields.values_mut().for_each(|field| resolve(field, workspace)),
            };
            if let Some(resolved) = resolved {
                fields.insert(key.to_owned(), resolved.into());
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Labels each mention and channel link in `mrkdwn` with its name. In code, markup becomes what was typed.
fn resolve_markup(mrkdwn: &str, workspace: &impl Workspace) -> String {
    let (mut resolved, mut rest) = (String::with_capacity(mrkdwn.len()), mrkdwn);
    // The length of `rest` at the end of the current code.
    let mut code_end = mrkdwn.len();
    while let Some(at) = rest.find(['`', '<']) {
        let (before, from_sign) = rest.split_at(at);
        resolved.push_str(before);
        let is_in_code = from_sign.len() > code_end;
        let (sign, after) = from_sign.split_at(1);
        rest = after;
        if sign == "`" && !is_in_code {
            code_end = from_sign.len() - text::code_length(from_sign);
        } else if sign == "<"
            && let Some((inside, after)) =
                after.find(['<', '>', '\n']).map(|end| after.split_at(end))
            && let Some(after) = after.strip_prefix('>')
            && let Some(markup) = resolve_angle(inside, is_in_code, workspace)
        {
            resolved.push_str(&markup);
            rest = after;
            continue;
        }
        resolved.push_str(sign);
    }
    resolved + rest
}

/// Returns the replacement for `<inside>`, if it needs one.
fn resolve_angle(inside: &str, is_in_code: bool, workspace: &impl Workspace) -> Option<String> {
    let (target, label) = inside.split_once('|').unwrap_or((inside, ""));
    let label = Some(label).filter(|label| !label.is_empty());
    let (sign, id) = target.split_at_checked(1)?;
    let (sign, name) = match (sign, id.split_once('^')) {
        ("@", _) => (sign, workspace.user(id).or(label).unwrap_or(id)),
        ("#", _) => (sign, workspace.channel(id).or(label).unwrap_or(id)),
        ("!", Some(("subteam", group))) => ("@", label.unwrap_or(group)),
        ("!", None) if is_in_code && matches!(id, "here" | "channel" | "everyone") => ("@", id),
        _ => {
            let is_link = target.contains("://")
                || target.starts_with("mailto:")
                || target.starts_with("tel:");
            return (is_in_code && is_link).then(|| label.unwrap_or(target).to_owned());
        }
    };
    let name = name.trim_start_matches(sign);
    Some(if is_in_code { format!("{sign}{name}") } else { format!("<{sign}{name}>") })
}
