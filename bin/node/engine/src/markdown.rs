//! The one Markdown parser. Mentions, formatted messages, notification texts and search excerpts all come from it.
//!
//! ```text
//! text ──► blocks ──► mask ──► pulldown-cmark ──► tree ──► tokens ──► nodes
//!          (fences,   (hide what is not            (text from    (links, mentions,
//!          lines)     markup in chat)              the original) channels, emoji)
//! ```
//!
//! Chat is not a document, so this differs from `CommonMark`: a newline is a line break, indentation is not code, and
//! HTML, images, backslashes and character references stay as typed. `docs/api/formatting.md` lists the rules.
//!
//! Invariants:
//! - the tree is lossless: its `text` fields, concatenated in order, are exactly the input;
//! - only `markup` nodes are hidden from readers;
//! - a link leads to an `http`, `https` or `mailto` URL;
//! - a text that needs more than [`NODES_MAX`] nodes or [`DEPTH_MAX`] levels is one plain paragraph;
//! - the work is linear in the text. `tests/external/linearity.rs` counts the instructions.

mod blocks;
mod highlight;
mod links;
mod mask;
#[cfg(test)]
mod tests;
mod tokens;
mod tree;

use std::cell::LazyCell;

use chat::normalize::marks::MARKS;
use foldhash::HashSet;
use serde::Serialize;
use words::{is_unspaced, is_word};

pub use self::highlight::Token;
pub(crate) use self::highlight::highlight;

/// Maximum nodes in a tree.
pub const NODES_MAX: usize = 2_048;
/// Maximum nesting of quotes, lists and emphasis.
pub const DEPTH_MAX: usize = 16;
/// The name under which a mention of everyone is reported.
pub const EVERYONE: &str = "all";

/// A node of a formatted message. It has either `text` or `children`. Show the text or children of a node whose type
/// you do not know.
#[derive(Clone, Debug, Default, Eq, PartialEq, Serialize, utoipa::ToSchema)]
#[schema(as = RichNode)]
pub struct Node {
    /// The node's type.
    #[serde(rename = "type")]
    pub kind: Kind,
    /// The characters as they were typed.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// The nested nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(no_recursion)]
    pub children: Vec<Self>,
    /// The node's attribute: the URL of a `link`, the lowercase name of a `mention` or `channel`, the character of
    /// an `emoji`, the language of a `code_block`, the level of a `heading`, the typed number of an `item`, or the
    /// alignment of a `cell`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// Whether an `item` of a task list is done.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checked: Option<bool>,
}

/// The type of a node.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq, Serialize, utoipa::ToSchema)]
#[schema(as = RichType)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Text to show.
    #[default]
    Text,
    /// Markdown syntax, which is not shown.
    Markup,
    /// A mention that notified someone.
    Mention,
    /// `#name`. The channel may not exist.
    Channel,
    /// `:name:`. Without a `value`, it may be a custom emoji.
    Emoji,
    /// A bare URL with `text`, or a labelled link with `children`.
    Link,
    /// Bold text.
    Bold,
    /// Italic text.
    Italic,
    /// Struck-through text.
    Strike,
    /// Inline code.
    Code,
    /// Lines of text.
    Paragraph,
    /// A heading.
    Heading,
    /// A block quote.
    Quote,
    /// A fenced code block.
    CodeBlock,
    /// A list of items.
    List,
    /// A list item.
    Item,
    /// A table. Its first row is the header.
    Table,
    /// A table row.
    Row,
    /// A table cell.
    Cell,
}

/// Parses a message. `is_mentioned` is asked about each lowercase name after an `@`, with [`EVERYONE`] for `@all` and
/// its synonyms. If it returns false, the name stays plain text.
pub fn parse(text: &str, is_mentioned: &mut dyn FnMut(&str) -> bool) -> Vec<Node> {
    let formatted = may_have_markup(text).then(|| blocks::parse(text)).flatten();
    let formatted = formatted.map(|nodes| tokens::expand(nodes, is_mentioned));
    formatted
        .filter(|nodes| descendants(nodes).len() <= NODES_MAX)
        .unwrap_or_else(|| vec![Node::parent(Kind::Paragraph, vec![Node::leaf(Kind::Text, text)])])
}

/// Parses a stored message. Exactly the names that it notified are mentions.
pub fn parse_sent(text: &str, notified: &[String]) -> Vec<Node> {
    parse_renamed(text, notified, &[])
}

/// Like [`parse_sent`], where a former name in `renames` is a mention whose value is the current one.
pub fn parse_renamed(text: &str, notified: &[String], renames: &[(String, String)]) -> Vec<Node> {
    let current = |name: &str| renames.iter().find(|(former, _)| former == name).map(|it| &it.1);
    // A group can have thousands of members, and a text thousands of names.
    let notified = LazyCell::new(|| notified.iter().map(String::as_str).collect::<HashSet<_>>());
    let mut nodes = parse(text, &mut |name| notified.contains(name) || current(name).is_some());
    let mut pending: Vec<_> = nodes.iter_mut().take_while(|_| !renames.is_empty()).collect();
    while let Some(Node { kind, value, children, .. }) = pending.pop() {
        if *kind == Kind::Mention
            && let Some(name) = value.as_deref().filter(|it| *it != EVERYONE).and_then(current)
        {
            *value = Some(name.clone());
        }
        pending.extend(children);
    }
    nodes
}

/// Returns the text without its markup. Blocks, items and cells are separated by whitespace.
pub fn plain_text(nodes: &[Node]) -> String {
    without_markup(nodes, |node| &node.text)
}

/// Returns the forms of a message in which keywords count: as typed and, if that differs, as a reader sees it.
pub fn readings(text: &str) -> Vec<String> {
    let mut readings = vec![text.to_owned(), as_shown(text)];
    readings.dedup();
    readings
}

/// Returns a message as it is shown, if it has the shortcode of a standard emoji.
pub fn with_emoji(text: &str) -> Option<String> {
    // Search calls this for every message, and few need the parser.
    let is_shortcode =
        |(at, _)| slack_format::emoji::typed_shortcode(text.split_at(at).1).is_some();
    text.match_indices(':').any(is_shortcode).then(|| as_shown(text))
}

/// Whether a message has a link.
pub fn has_link(text: &str) -> bool {
    // The search index calls this for every message, and few need the parser.
    let has_www = |(at, _)| text.split_at(at).0.bytes().rev().take(3).all(|it| it | 0x20 == b'w');
    (text.contains("://") || text.contains("](") || text.match_indices('.').any(has_www))
        && descendants(&parse_sent(text, &[])).iter().any(|node| node.kind == Kind::Link)
}

fn as_shown(text: &str) -> String {
    without_markup(&parse_sent(text, &[]), |node| {
        node.value.as_ref().filter(|_| node.kind == Kind::Emoji).unwrap_or(&node.text)
    })
}

fn without_markup(nodes: &[Node], text_of: impl Fn(&Node) -> &str) -> String {
    let mut plain = String::new();
    for node in descendants(nodes) {
        if node.kind != Kind::Markup {
            plain.push_str(text_of(node));
        } else if node.text.contains(['\n', '|']) && !plain.ends_with(char::is_whitespace) {
            plain.push(if node.text.contains('\n') { '\n' } else { ' ' });
        }
    }
    plain.trim().to_owned()
}

/// Returns the nodes and all their descendants, in document order.
pub fn descendants(nodes: &[Node]) -> Vec<&Node> {
    let (mut all, mut pending) = (Vec::new(), nodes.iter().rev().collect::<Vec<_>>());
    while let Some(node) = pending.pop() {
        all.push(node);
        pending.extend(node.children.iter().rev());
    }
    all
}

/// A quick test that lets most messages skip the parser.
fn may_have_markup(text: &str) -> bool {
    let may_be_item =
        |line: &str| line.trim_start().starts_with(|c: char| c == '-' || c.is_ascii_digit());
    text.contains(['*', '_', '~', '`', '>', '#', '|', '@', ':', '＠', '＃'])
        || text.contains(MARKS)
        || text.contains("w.")
        || text.contains("W.")
        || text.lines().any(may_be_item)
}

impl Node {
    fn leaf(kind: Kind, text: &str) -> Self {
        Self { kind, text: text.to_owned(), ..Self::default() }
    }

    fn parent(kind: Kind, children: Vec<Self>) -> Self {
        Self { kind, children, ..Self::default() }
    }

    fn with_value(self, value: Option<impl Into<String>>) -> Self {
        Self { value: value.map(Into::into), ..self }
    }
}

/// Appends text or markup, merging it with a preceding node of the same kind.
fn append(nodes: &mut Vec<Node>, kind: Kind, text: &str) {
    match nodes.last_mut() {
        Some(last) if last.kind == kind => last.text.push_str(text),
        Some(_) | None if text.is_empty() => {}
        Some(_) | None => nodes.push(Node::leaf(kind, text)),
    }
}
