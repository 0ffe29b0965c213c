//! Writes cards into one text, within the limits of a message.
//!
//! If the text is too long, only the longest parts are truncated, all to the same length. A huge stack trace therefore
//! never displaces the fields or the cards after it.

use std::borrow::Cow;

use chat::{
    bots::cards::{CARD_FIELDS_MAX, CARDS_MAX, Card, CardField, Span, are_valid},
    limits::TEXT_BYTES_MAX,
};

use crate::{
    Message,
    text::{is_safe_label, open_fence},
};

/// Ends truncated Markdown.
const TRUNCATED: &str = "… (truncated)";
/// The most bytes that truncation gives up in order to end between two words.
const WORD_BYTES_MAX: usize = 200;

/// A card that still owns its strings. They hold no control characters, and absent ones are empty.
#[derive(Debug, Default)]
pub(crate) struct Draft {
    pub(crate) pretext: String,
    pub(crate) title: String,
    pub(crate) link: String,
    pub(crate) text: String,
    pub(crate) fields: Vec<Field>,
    pub(crate) footer: String,
    pub(crate) color: Option<[u8; 3]>,
}

/// A field of a [`Draft`].
#[derive(Debug)]
pub(crate) struct Field {
    pub(crate) title: String,
    pub(crate) value: String,
    pub(crate) short: bool,
}

impl Draft {
    /// Whether it has anything to show next to its bar.
    pub(crate) fn has_body(&self) -> bool {
        !self.text.trim().is_empty() || !self.is_only_text()
    }

    /// Whether it has no title, link, fields or footer.
    pub(crate) const fn is_only_text(&self) -> bool {
        self.title.is_empty()
            && self.link.is_empty()
            && self.fields.is_empty()
            && self.footer.is_empty()
    }
}

/// Appends a line, unless it is empty.
pub(crate) fn push_line(text: &mut String, line: &str) {
    if !text.is_empty() && !line.is_empty() {
        text.push('\n');
    }
    text.push_str(line);
}

/// Lays out a top-level text and the cards below it. Returns `None` if there is nothing to show.
pub(crate) fn message(text: &str, mut drafts: Vec<Draft>) -> Option<Message> {
    drafts.retain(|draft| draft.has_body() || !draft.pretext.is_empty());
    let has_cards = drafts.iter().any(Draft::has_body);
    match drafts.first_mut() {
        Some(first) => first.pretext = format!("{text}\n{}", first.pretext),
        None => drafts.push(Draft { pretext: text.to_owned(), ..Draft::default() }),
    }
    flatten_excess_cards(&mut drafts);
    let mut message = fitted(drafts);
    if !has_cards {
        message.cards.clear();
    }
    (!message.text.is_empty()).then_some(message)
}

/// Lays out one card for each draft, within the limits on fields and on the text.
pub(crate) fn fitted(mut drafts: Vec<Draft>) -> Message {
    flatten_excess_fields(&mut drafts);
    let mut message = Writer::write(&drafts, TEXT_BYTES_MAX);
    if message.text.len() > TEXT_BYTES_MAX {
        // Binary search for the largest limit per part. Zero fits, because the number of parts is bounded.
        let (mut fitting, mut too_long) = (0, TEXT_BYTES_MAX);
        while too_long - fitting > 1 {
            let middle = fitting.midpoint(too_long);
            let fits = Writer::write(&drafts, middle).text.len() <= TEXT_BYTES_MAX;
            *(if fits { &mut fitting } else { &mut too_long }) = middle;
        }
        message = Writer::write(&drafts, fitting);
    }
    message
}

/// Lays out everything, however long. The result has cards only if it is within the limits of a message.
pub(crate) fn untruncated(text: String, mut drafts: Vec<Draft>) -> Message {
    drafts.retain(|draft| draft.has_body() || !draft.pretext.is_empty());
    let Some(first) = drafts.first_mut() else { return Message { text, ..Message::default() } };
    first.pretext = format!("{text}\n{}", first.pretext);
    let mut message = Writer::write(&drafts, usize::MAX);
    let fits = message.text.len() <= TEXT_BYTES_MAX && are_valid(&message.cards, &message.text);
    if !fits || !drafts.iter().any(Draft::has_body) {
        message.cards.clear();
    }
    message
}

/// Turns cards into ordinary text.
fn flatten(excess: &[Draft]) -> String {
    Writer::write(excess, TEXT_BYTES_MAX).text
}

fn flatten_excess_cards(drafts: &mut Vec<Draft>) {
    if drafts.len() > CARDS_MAX {
        let excess = drafts.split_off(CARDS_MAX - 1);
        let pretext = format!("{} more:\n{}", excess.len(), flatten(&excess));
        drafts.push(Draft { pretext, ..Draft::default() });
    }
}

fn flatten_excess_fields(drafts: &mut [Draft]) {
    let mut fields_left = CARD_FIELDS_MAX;
    for draft in drafts {
        let fields = draft.fields.split_off(draft.fields.len().min(fields_left));
        fields_left -= draft.fields.len();
        let mut footer = flatten(&[Draft { fields, ..Draft::default() }]);
        push_line(&mut footer, &draft.footer);
        draft.footer = footer;
    }
}

/// Builds the text and its spans. Spans are meaningless once the text is too long for a message.
struct Writer {
    text: String,
    part_bytes_max: usize,
}

impl Writer {
    fn write(drafts: &[Draft], part_bytes_max: usize) -> Message {
        let mut writer = Self { text: String::new(), part_bytes_max };
        let cards = drafts.iter().map(|draft| writer.card(draft)).collect();
        writer.text.truncate(writer.text.trim_end().len());
        Message { text: writer.text, cards, ..Message::default() }
    }

    fn card(&mut self, draft: &Draft) -> Card {
        if !self.text.is_empty() {
            self.begin_line();
            self.text.push('\n');
        }
        let pretext = self.markdown_lines(&draft.pretext);
        let (title, link) = self.title(&draft.title, &draft.link);
        let text = self.markdown_lines(&draft.text);
        let fields = draft.fields.iter().map(|field| self.field(field)).collect();
        let footer = self.markdown_lines(&draft.footer);
        Card { pretext, title, link, text, fields, footer, color: draft.color }
    }

    fn title(&mut self, title: &str, link: &str) -> (Span, Span) {
        self.begin_line();
        let title = if title.is_empty() { link } else { title };
        // A truncated URL would lead to the wrong place.
        if link.is_empty() || link.len() > self.part_bytes_max {
            return (self.bold(title, ""), Span::default());
        }
        if title == link {
            let span = self.push("", link, "");
            return (span, span);
        }
        let label = self.truncate_plain(title);
        // A mention inside a link's label would notify nobody.
        if is_safe_label(&label) && !label.contains('@') {
            (self.push("[", &label, "]"), self.push("(", link, ")"))
        } else {
            (self.bold(title, ""), self.push(" ", link, ""))
        }
    }

    fn field(&mut self, field: &Field) -> CardField {
        self.begin_line();
        let title = self.bold(&field.title, if field.title.ends_with(':') { "" } else { ":" });
        // Lists, quotes and headings must begin a line.
        let is_block = field.value.contains('\n') || field.value.starts_with(['>', '#', '-', '`']);
        if !field.title.is_empty() && !field.value.is_empty() {
            self.text.push(if is_block { '\n' } else { ' ' });
        }
        CardField { title, value: self.markdown(&field.value), short: field.short }
    }

    /// Writes plain text and a suffix, in bold if that is certain to parse.
    fn bold(&mut self, plain: &str, suffix: &str) -> Span {
        let is_safe = !plain.contains(['*', '`'])
            && !plain.starts_with(['.', ',', ';', ')', '/'])
            && !plain.ends_with(['/', '\\', '(']);
        let marker = if is_safe { "**" } else { "" };
        self.push(marker, &self.truncate_plain(plain), &format!("{suffix}{marker}"))
    }

    fn markdown_lines(&mut self, markdown: &str) -> Span {
        self.begin_line();
        self.markdown(markdown)
    }

    fn markdown(&mut self, markdown: &str) -> Span {
        let markdown = markdown.trim();
        let mut kept = self.prefix(markdown).to_owned();
        let is_truncated = kept.len() < markdown.len();
        // An open code block would swallow the parts after it.
        if let Some(fence) = open_fence(self.prefix(markdown)) {
            push_line(&mut kept, fence);
        }
        if is_truncated {
            push_line(&mut kept, TRUNCATED);
        }
        self.push("", &kept, "")
    }

    fn truncate_plain<'a>(&self, plain: &'a str) -> Cow<'a, str> {
        let kept = self.prefix(plain);
        if kept.len() < plain.len() { format!("{kept}…").into() } else { plain.into() }
    }

    /// Returns as much of a part as its limit allows.
    fn prefix<'a>(&self, part: &'a str) -> &'a str {
        if part.len() <= self.part_bytes_max {
            return part;
        }
        let head = part.split_at(part.floor_char_boundary(self.part_bytes_max)).0;
        let words = head.rsplit_once(char::is_whitespace);
        let words = words.filter(|(_, last)| last.len() <= WORD_BYTES_MAX);
        words.map_or(head, |(words, _)| words.trim_end())
    }

    fn begin_line(&mut self) {
        if !self.text.is_empty() && !self.text.ends_with('\n') {
            self.text.push('\n');
        }
    }

    /// Writes a part between its markup, unless it is empty.
    fn push(&mut self, before: &str, part: &str, after: &str) -> Span {
        if part.is_empty() {
            return Span::default();
        }
        let offset = |text: &String| u16::try_from(text.len()).unwrap_or(u16::MAX);
        self.text.push_str(before);
        let start = offset(&self.text);
        self.text.push_str(part);
        let end = offset(&self.text);
        self.text.push_str(after);
        Span { start, end }
    }
}
