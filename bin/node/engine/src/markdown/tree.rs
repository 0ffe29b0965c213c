//! Builds nodes from the events of the Markdown library.
//!
//! All text is taken from the original by offset. The characters between two events are the markup.

use std::ops::Range;

use pulldown_cmark::{Alignment, Event, Options, Parser, Tag};

use super::{
    DEPTH_MAX, Kind, NODES_MAX, Node, append,
    blocks::{Group, run_length},
    links,
    mask::masked,
};

/// Parses one group of lines. Returns `None` if it is nested too deeply or has too many nodes.
pub(super) fn build(text: &str, group: Group) -> Option<Vec<Node>> {
    let copy = masked(text, group)?;
    let mut options = Options::ENABLE_STRIKETHROUGH | Options::ENABLE_TASKLISTS;
    options.set(Options::ENABLE_TABLES, group == Group::Table);
    let is_plain = group == Group::Plain;
    let root = Open { node: Node::parent(Kind::Paragraph, Vec::new()), is_literal: is_plain };
    let mut builder =
        Builder { text, is_plain, at: 0, open: vec![root], columns: Vec::new(), column: 0 };
    let mut started = 0;
    for (event, range) in Parser::new_ext(&copy, options).into_offset_iter() {
        started += usize::from(matches!(event, Event::Start(_)));
        (started <= NODES_MAX).then_some(())?;
        builder.add(event, range)?;
    }
    builder.skip_to(text.len())?;
    let root = builder.open.pop()?.node;
    Some(if is_plain { vec![root] } else { root.children })
}

struct Builder<'a> {
    text: &'a str,
    /// The group is one paragraph, however many blank lines it has.
    is_plain: bool,
    /// The offset up to which the text is in the tree.
    at: usize,
    /// The unfinished nodes, outermost first.
    open: Vec<Open>,
    /// The alignment of each column of the table.
    columns: Vec<Alignment>,
    /// The number of cells in the current row.
    column: usize,
}

struct Open {
    node: Node,
    /// The node's own syntax is shown as text, and its children go to its parent.
    is_literal: bool,
}

impl Builder<'_> {
    fn add(&mut self, event: Event<'_>, range: Range<usize>) -> Option<()> {
        if let Event::Start(tag) = event {
            self.skip_to(range.start)?;
            let node = self.node_for(&tag, self.text.get(range)?);
            self.open.push(Open { is_literal: node.is_none(), node: node.unwrap_or_default() });
            return (self.open.len() <= DEPTH_MAX).then_some(());
        }
        if let Event::End(_) = event {
            self.skip_to(range.end)?;
            return self.close();
        }
        if let Event::TaskListMarker(is_checked) = event {
            let item = self.open.iter_mut().rfind(|open| open.node.kind == Kind::Item)?;
            item.node.checked = Some(is_checked);
            return Some(());
        }
        self.skip_to(range.start)?;
        let is_code = matches!(event, Event::Code(_));
        // The library counts a tab at the end of a heading as part of the code span before it.
        let span = self.text.get(range.clone())?;
        let end = if is_code { range.start + span.trim_end().len() } else { range.end };
        let source = self.take_to(end)?.to_owned();
        let children = &mut self.open.last_mut()?.node.children;
        if is_code {
            // The code itself may end with an escaped backtick, so only the opening run gives the length of both.
            let (opening, rest) = source.split_at(run_length(&source, '`'));
            let (code, closing) = rest.split_at_checked(rest.len().checked_sub(opening.len())?)?;
            let parts = [(Kind::Markup, opening), (Kind::Text, code), (Kind::Markup, closing)];
            let parts = parts.map(|(kind, text)| Node::leaf(kind, text));
            children.push(Node::parent(Kind::Code, parts.into()));
        } else {
            append(children, Kind::Text, &source);
        }
        Some(())
    }

    /// Returns the node for a construct, or `None` if it is to be shown as typed.
    fn node_for(&mut self, tag: &Tag<'_>, source: &str) -> Option<Node> {
        let node = |kind| Node::parent(kind, Vec::new());
        #[expect(
            clippy::wildcard_enum_match_arm,
            reason = "other constructs are not markup in chat"
        )]
        Some(match tag {
            Tag::Paragraph if !self.is_plain => node(Kind::Paragraph),
            Tag::Heading { level, .. } => {
                node(Kind::Heading).with_value(Some((*level as usize).to_string()))
            }
            Tag::BlockQuote(_) => node(Kind::Quote),
            Tag::List(_) => node(Kind::List),
            Tag::Item => {
                let marker = source.split_whitespace().next();
                node(Kind::Item).with_value(marker.filter(|marker| marker.ends_with(['.', ')'])))
            }
            Tag::Table(columns) => {
                self.columns.clone_from(columns);
                node(Kind::Table)
            }
            Tag::TableHead | Tag::TableRow => {
                self.column = 0;
                node(Kind::Row)
            }
            Tag::TableCell => {
                self.column += 1;
                node(Kind::Cell).with_value(match self.columns.get(self.column - 1) {
                    Some(Alignment::Center) => Some("center"),
                    Some(Alignment::Right) => Some("right"),
                    Some(Alignment::Left | Alignment::None) | None => None,
                })
            }
            Tag::Emphasis => node(Kind::Italic),
            Tag::Strong => node(Kind::Bold),
            Tag::Strikethrough => node(Kind::Strike),
            Tag::Link { dest_url, title, .. } => {
                let (label, url) = source.strip_circumfix('[', ')')?.rsplit_once("](")?;
                // A title or a malformed URL would hide typed characters.
                let is_simple = url.len() == dest_url.len() && title.is_empty();
                (is_simple && links::is_allowed(url) && !label.trim().is_empty()).then_some(())?;
                node(Kind::Link).with_value(Some(url))
            }
            _ => return None,
        })
    }

    fn close(&mut self) -> Option<()> {
        let Open { node, is_literal } = self.open.pop()?;
        let siblings = &mut self.open.last_mut()?.node.children;
        for node in if is_literal { node.children } else { vec![node] } {
            if node.kind == Kind::Text {
                append(siblings, Kind::Text, &node.text);
            } else {
                siblings.push(node);
            }
        }
        Some(())
    }

    /// Adds the characters up to `end` that no event covers.
    fn skip_to(&mut self, end: usize) -> Option<()> {
        let gap = self.take_to(end)?.to_owned();
        let Open { node, is_literal } = self.open.last_mut()?;
        let is_text = *is_literal || (self.is_plain && gap.trim().is_empty());
        append(&mut node.children, if is_text { Kind::Text } else { Kind::Markup }, &gap);
        Some(())
    }

    fn take_to(&mut self, end: usize) -> Option<&str> {
        let start = self.at;
        self.at = start.max(end);
        self.text.get(start..self.at)
    }
}
