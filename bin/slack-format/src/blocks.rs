//! Converts Slack's Block Kit to cards.
//!
//! A card's parts have a fixed order: title, text, fields, footer. A block that would break it begins the next card.

use std::mem;

use serde_json::Value;

use crate::{
    json,
    layout::{Draft, Field, push_line},
    mrkdwn::Dialect,
    rich_text, text,
};

/// The fields of an unknown block that readers see, in their usual order. Any other may be a secret.
const VISIBLE_FIELDS: [&str; 13] = [
    "title",
    "subtitle",
    "label",
    "text",
    "description",
    "body",
    "details",
    "output",
    "elements",
    "blocks",
    "child_blocks",
    "tasks",
    "sources",
];

/// Converts a list of blocks, continuing the card `first`. Returns no empty cards.
pub(crate) fn drafts(blocks: &Value, first: Draft, dialect: Dialect) -> Vec<Draft> {
    let mut cards = Cards { finished: Vec::new(), current: first, dialect };
    for block in json::items(blocks) {
        cards.push_block(block);
    }
    cards.finish_card();
    cards.finished
}

/// Converts the elements of a context or actions block to one line.
pub(crate) fn elements(elements: &Value, dialect: Dialect) -> String {
    let parts =
        json::items(elements).iter().map(|it| element(it, dialect)).filter(|part| !part.is_empty());
    parts.collect::<Vec<_>>().join(" · ")
}

/// Converts an element to its text and link. Icons and interactive elements give nothing.
fn element(element: &Value, dialect: Dialect) -> String {
    match element["type"].as_str() {
        // Mattermost's buttons have no type, and hold an integration's URL and secrets.
        None if element.is_object() && element["text"].is_null() => String::new(),
        Some("mrkdwn" | "plain_text") | None => json::markdown(element, dialect),
        Some(kind) => json::link(&element["text"], &element["url"]).unwrap_or_else(|| {
            if kind.ends_with("button") || kind.ends_with("select") {
                String::new()
            } else {
                json::title(&json::scalar(&element["text"]).into(), Dialect::Plain)
            }
        }),
    }
}

struct Cards {
    finished: Vec<Draft>,
    current: Draft,
    dialect: Dialect,
}

impl Cards {
    fn push_block(&mut self, block: &Value) {
        let dialect = self.dialect;
        match block["type"].as_str().unwrap_or_default() {
            "header" => {
                self.finish_card();
                self.current.title = json::title(&block["text"], dialect);
            }
            "context" => {
                push_line(&mut self.current.footer, &elements(&block["elements"], dialect));
            }
            "actions" => self.push_links(&elements(&block["elements"], dialect)),
            "divider" if !self.current.text.is_empty() && !self.current.text.ends_with('\n') => {
                self.current.text.push('\n');
            }
            "image" | "video" => {
                let label = if block["title"].is_null() { "alt_text" } else { "title" };
                let mut urls = ["image_url", "title_url", "video_url"].into_iter();
                let link = urls.find_map(|url| json::link(&block[label], &block[url]));
                self.push_text(&link.unwrap_or_else(|| json::title(&block[label], Dialect::Plain)));
                self.push_text(&json::markdown(&block["description"], dialect));
            }
            "rich_text" => self.push_text(&rich_text::to_markdown(block)),
            "table" => self.push_text(&rich_text::table(block)),
            "markdown" => self.push_text(&text::clean(&json::string(&block["text"]))),
            "mrkdwn" | "plain_text" | "raw_text" => self.push_text(&json::markdown(block, dialect)),
            "input" => {}
            _ if block.is_string() => self.push_text(&json::markdown(block, dialect)),
            // A section, or an unknown block.
            _ if block.is_object() => {
                for part in VISIBLE_FIELDS.iter().flat_map(|name| json::items(&block[name])) {
                    if part.is_number() || part.is_boolean() {
                        self.push_text(&json::string(part));
                    } else {
                        self.push_block(part);
                    }
                }
                self.push_text(&rich_text::table(block));
                json::items(&block["fields"]).iter().for_each(|field| self.push_field(field));
                self.push_links(&json::link(&Value::Null, &block["url"]).unwrap_or_default());
                self.push_links(&element(&block["accessory"], dialect));
                self.push_links(&elements(&block["actions"], dialect));
            }
            _ => {}
        }
    }

    fn push_text(&mut self, text: &str) {
        if text.is_empty() {
            return;
        }
        if !self.current.fields.is_empty() {
            self.finish_card();
        }
        self.move_footer_to_text();
        push_line(&mut self.current.text, text);
    }

    /// Adds a section's field. By convention, a bold first line is its label.
    fn push_field(&mut self, field: &Value) {
        let text = json::markdown(field, self.dialect);
        if text.is_empty() {
            return;
        }
        if !self.current.fields.is_empty() && !self.current.footer.is_empty() {
            self.finish_card();
        }
        self.move_footer_to_text();
        let labelled = text.split_once('\n').and_then(|(first, value)| {
            let title = first.trim_end().strip_circumfix("**", "**")?;
            (!title.contains(['*', '[', '`', '~', '@'])
                && !title.starts_with('_')
                && !title.contains("://"))
            .then_some((title.trim_end_matches(':'), value))
        });
        let (title, value) = labelled.unwrap_or(("", &text));
        let (title, value) = (title.trim().to_owned(), value.trim().to_owned());
        self.current.fields.push(Field { title, value, short: true });
    }

    fn push_links(&mut self, links: &str) {
        let Draft { text, fields, footer, .. } = &mut self.current;
        push_line(if fields.is_empty() && footer.is_empty() { text } else { footer }, links);
    }

    /// Keeps a context block in its place when more content follows it.
    fn move_footer_to_text(&mut self) {
        push_line(&mut self.current.text, &mem::take(&mut self.current.footer));
    }

    fn finish_card(&mut self) {
        let next = Draft { color: self.current.color, ..Draft::default() };
        let card = mem::replace(&mut self.current, next);
        if card.has_body() {
            self.finished.push(card);
        }
    }
}
