//! Finds URLs, mentions, channel names and emoji shortcodes in the text outside code and links.

use chat::{
    limits::{self, NAME_BYTES_MAX},
    normalize::marks::{ESCAPE, MARKS},
};
use slack_format::emoji;
use words::leading_names;

use super::{EVERYONE, Kind, Node, append, is_word, links};

type IsMentioned<'a> = &'a mut dyn FnMut(&str) -> bool;

/// Maximum length of a shortcode's name.
const SHORTCODE_BYTES_MAX: usize = 64;
/// The characters after the longest name that show whether it continues.
const LOOKAHEAD_CHARS: usize = 16;

/// Replaces the text nodes of a tree by their tokens.
pub(super) fn expand(nodes: Vec<Node>, is_mentioned: IsMentioned<'_>) -> Vec<Node> {
    let mut expanded = Vec::with_capacity(nodes.len());
    for node in nodes {
        if node.kind == Kind::Text {
            split_links(&node.text, is_mentioned, &mut expanded);
        } else if node.kind == Kind::CodeBlock {
            expanded.push(node);
        } else if matches!(node.kind, Kind::Code | Kind::Link) {
            expanded.push(hide_marks(node));
        } else {
            expanded.push(Node { children: expand(node.children, is_mentioned), ..node });
        }
    }
    expanded
}

/// Turns the marks in a node's descendants into markup.
fn hide_marks(node: Node) -> Node {
    let mut children = Vec::with_capacity(node.children.len());
    for child in node.children {
        if child.kind == Kind::Text {
            append_text(&mut children, &child.text);
        } else {
            children.push(hide_marks(child));
        }
    }
    Node { children, ..node }
}

/// Appends text, with its marks as markup.
fn append_text(nodes: &mut Vec<Node>, text: &str) {
    for part in text.split_inclusive(MARKS) {
        let (text, mark) = part.split_at(part.trim_end_matches(MARKS).len());
        append(nodes, Kind::Text, text);
        append(nodes, Kind::Markup, mark);
    }
}

fn split_links(text: &str, is_mentioned: IsMentioned<'_>, nodes: &mut Vec<Node>) {
    let mut end = 0;
    for range in links::find(text) {
        split_names(text.get(end..range.start).unwrap_or_default(), is_mentioned, nodes);
        end = range.end;
        let url = text.get(range).unwrap_or_default();
        nodes.push(Node::leaf(Kind::Link, url).with_value(Some(links::target(url))));
    }
    split_names(text.get(end..).unwrap_or_default(), is_mentioned, nodes);
}

fn split_names(text: &str, is_mentioned: IsMentioned<'_>, nodes: &mut Vec<Node>) {
    let mut end = 0;
    for (start, sign) in text.match_indices(['@', '＠', '#', '＃', ':']) {
        let Some(before) = text.get(end..start).filter(|it| !it.ends_with(ESCAPE)) else {
            continue;
        };
        // These precede the sign in addresses, paths, character references and slices. `@ann/@bob` has two names.
        let is_pair = end > 0 && matches!(before, "/" | "+" | "&");
        // An input method for Chinese or Japanese writes the full-width signs, which no address or code has.
        let is_full_width = !sign.is_ascii();
        if before.ends_with(|c| is_word(c) || "/=&+:[".contains(c)) && !is_pair && !is_full_width {
            let is_label_or_list = sign == "@" && before.ends_with([':', '[']);
            if !is_label_or_list {
                continue;
            }
        }
        let rest = text.split_at(start).1;
        let token = match sign {
            "@" | "＠" => mention(rest, is_mentioned),
            "#" | "＃" => name(rest, Kind::Channel, |name| {
                let is_whole = name.ends_with(|c: char| c.is_ascii_alphanumeric());
                is_whole.then(|| name.to_owned())
            }),
            _ => shortcode(rest),
        };
        if let Some(token) = token {
            append_text(nodes, before);
            end = start + token.text.len();
            nodes.push(token);
        }
    }
    append_text(nodes, text.split_at(end).1);
}

fn mention(text: &str, is_mentioned: IsMentioned<'_>) -> Option<Node> {
    name(text, Kind::Mention, |name| {
        let name = if limits::is_everyone(name) { EVERYONE } else { name };
        is_mentioned(name).then(|| name.to_owned())
    })
}

/// Reads the name after the sign that `text` begins with.
fn name(text: &str, kind: Kind, mut resolve: impl FnMut(&str) -> Option<String>) -> Option<Node> {
    let mut chars = text.chars();
    chars.next();
    // Full-width letters after an ASCII name are the following text.
    let is_full_width = chars.as_str().starts_with(|c| narrow(c) != c);
    let rest: String = chars
        .take(NAME_BYTES_MAX + LOOKAHEAD_CHARS)
        .map(|c| if is_full_width { narrow(c) } else { c })
        .collect();
    rest.starts_with(|c: char| c.is_ascii_alphanumeric()).then_some(())?;
    leading_names(&rest).filter(|name| name.len() <= NAME_BYTES_MAX).find_map(|name| {
        let value = resolve(&name.to_ascii_lowercase())?;
        let typed: String = text.chars().take(1 + name.len()).collect();
        Some(Node::leaf(kind, &typed).with_value(Some(value)))
    })
}

/// Converts a full-width letter, digit or name punctuation to ASCII.
fn narrow(c: char) -> char {
    let ascii = u32::from(c).checked_sub(0xfee0).and_then(char::from_u32);
    ascii.filter(|it| it.is_ascii_alphanumeric() || words::is_name_punctuation(*it)).unwrap_or(c)
}

/// Reads `:name:`. A name that is no standard emoji may be a custom one, which the client resolves.
fn shortcode(text: &str) -> Option<Node> {
    let is_of_name = |byte: &u8| byte.is_ascii_alphanumeric() || b"._+-".contains(byte);
    let length = text.bytes().skip(1).take(SHORTCODE_BYTES_MAX).take_while(is_of_name).count();
    let (name, after) = text.get(1..)?.split_at(length);
    let is_closed = after.strip_prefix(':').is_some_and(|after| !after.starts_with(is_word));
    let known = emoji::typed_shortcode(text);
    let may_exist = known.is_some() || name.starts_with(|c: char| c.is_ascii_alphanumeric());
    (is_closed && may_exist).then_some(())?;
    let (value, length) = known.map_or((None, length + 2), |(emoji, length)| (Some(emoji), length));
    Some(Node::leaf(Kind::Emoji, text.get(..length)?).with_value(value))
}
