//! Converts a message's Markdown to Slack's `mrkdwn`.
//!
//! `mrkdwn` has no lists, tables or headings. Lists and tables stay as typed, and a heading becomes bold.

use slack_format::{emoji::to_shortcodes, id::Id};

use super::mentions::is_here;
use crate::markdown::{self, EVERYONE, Kind, Node};

/// The things that a message's text can refer to.
pub(super) struct References<'a> {
    /// Looks up a mentioned user by name.
    pub(super) user: &'a dyn Fn(&str) -> Option<Id>,
    /// Whether everybody is mentioned.
    pub(super) everyone: bool,
    /// Whether emoji become `:name:`.
    pub(super) uses_shortcodes: bool,
    /// Looks up a channel by name, and returns the name to show with its id.
    pub(super) channel: &'a dyn Fn(&str) -> Option<(Id, String)>,
}

pub(super) fn from_markdown(text: &str, references: &References<'_>) -> String {
    let mut is_mentioned = |name: &str| {
        if name == EVERYONE { references.everyone } else { (references.user)(name).is_some() }
    };
    references.nodes(&markdown::parse(text, &mut is_mentioned), false)
}

/// Escapes the three characters that Slack reserves.
#[must_use]
pub fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

impl References<'_> {
    fn nodes(&self, nodes: &[Node], is_bold: bool) -> String {
        nodes.iter().map(|node| self.node(node, is_bold)).collect()
    }

    fn node(&self, node: &Node, is_bold: bool) -> String {
        let value = node.value.as_deref().unwrap_or_default();
        match node.kind {
            Kind::Text if self.uses_shortcodes => escape(&to_shortcodes(&node.text)),
            Kind::Text | Kind::Markup | Kind::Emoji => escape(&node.text),
            Kind::Mention if value == EVERYONE && is_here(&node.text) => "<!here>".to_owned(),
            Kind::Mention => {
                (self.user)(value).map_or_else(|| "<!channel>".to_owned(), |id| format!("<@{id}>"))
            }
            Kind::Channel => match (self.channel)(value) {
                Some((id, name)) => format!("<#{id}|{name}>"),
                None => escape(&node.text),
            },
            Kind::Link => link(node, value),
            Kind::Bold | Kind::Heading => self.styled(node, if is_bold { "" } else { "*" }, true),
            Kind::Italic => self.styled(node, "_", is_bold),
            Kind::Strike => self.styled(node, "~", is_bold),
            Kind::Code => format!("`{}`", code(node)),
            Kind::CodeBlock => format!("```\n{}\n```", code(node)),
            Kind::Paragraph
            | Kind::Quote
            | Kind::List
            | Kind::Item
            | Kind::Table
            | Kind::Row
            | Kind::Cell => self.nodes(&node.children, is_bold),
        }
    }

    /// Replaces a node's own delimiters. Its other markup continues a quote or a list on the next line.
    fn styled(&self, node: &Node, sign: &str, is_bold: bool) -> String {
        let child = |child: &Node| {
            if child.kind == Kind::Markup {
                escape(&child.text.replace(['*', '_', '~', '#'], ""))
            } else {
                self.node(child, is_bold)
            }
        };
        format!("{sign}{}{sign}", node.children.iter().map(child).collect::<String>().trim())
    }
}

fn code(node: &Node) -> String {
    let parts = node.children.iter().filter(|child| child.kind != Kind::Markup);
    parts.map(|part| escape(&part.text)).collect()
}

fn link(node: &Node, url: &str) -> String {
    let label = markdown::plain_text(std::slice::from_ref(node)).replace('\n', " ");
    let target = escape(url).replace('|', "%7C");
    if label == url { format!("<{target}>") } else { format!("<{target}|{}>", escape(&label)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markdown_becomes_mrkdwn() {
        let references = References {
            user: &|name| (name == "bob").then_some(Id('U', 2)),
            everyone: true,
            uses_shortcodes: true,
            channel: &|name| (name == "general").then(|| (Id('C', 7), name.to_owned())),
        };
        for (markdown, mrkdwn) in [
            ("**a** *b* _c_ ~~d~~ ***e***", "*a* _b_ _c_ ~d~ _*e*_"),
            ("a < b && <@U1> <!here>", "a &lt; b &amp;&amp; &lt;@U1&gt; &lt;!here&gt;"),
            ("@here 🌮👍🏽 1️⃣ © `🌮`", "<!here> :taco::+1::skin-tone-4: :one: © `🌮`"),
            ("@Bob @eve @all", "<@U0000000002> @eve <!channel>"),
            ("#general #secret :tada:", "<#C0000000007|general> #secret :tada:"),
            (
                "[a **b**](https://x.org/?a&b) https://y.org",
                "<https://x.org/?a&amp;b|a b> <https://y.org>",
            ),
            ("`**@bob** <`", "`**@bob** &lt;`"),
            ("see\n```rust\nlet a = *b;\n```\nend", "see\n```\nlet a = *b;\n```\nend"),
            ("# The **big** one\ntext", "*The big one*\ntext"),
            ("> a **b**\n> c\n\n- d\n- e\n\n1. f", "&gt; a *b*\n&gt; c\n\n- d\n- e\n\n1. f"),
            ("| a |\n|---|\n| **b** |", "| a |\n|---|\n| *b* |"),
        ] {
            assert_eq!(from_markdown(markdown, &references), mrkdwn);
        }
    }
}
