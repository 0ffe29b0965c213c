//! Styled text, and the writer that turns it into Markdown.
//!
//! Invariant: the node's parser reads back the same characters, links, styles and mentions. Where ordinary Markdown
//! cannot do that, the writer adds [`chat::normalize::marks`]. `tests/fuzz/conversion.rs` checks it.

use chat::normalize::marks::{self, BOUNDARY};
use words::is_word;

use crate::{
    emoji, escape,
    text::{self, FENCE},
};

/// The markers of italic, struck and bold text, innermost first.
const MARKERS: [&str; 3] = ["_", "~~", "**"];

/// Whether text is italic, struck and bold.
pub(crate) type Style = [bool; 3];

/// A piece of a line.
#[derive(Clone, Debug)]
pub(crate) enum Piece {
    /// Literal text.
    Text(String),
    /// Text in which the sender may have used Markdown.
    Markdown(String),
    Code(String),
    /// A mention, a channel or a custom emoji, with its sign.
    Name(String),
    /// A label and a URL that the parser allows.
    Link {
        label: String,
        url: String,
        is_code: bool,
    },
}

impl Piece {
    /// A link. Other schemes than `http`, `https` and `mailto` are shown, but are not links.
    pub(crate) fn link(label: &str, target: &str) -> Self {
        let one_line = |it| text::clean(it).replace('\n', " ");
        let (label, target) = (one_line(label), one_line(target));
        let or = |other: &str| if label.is_empty() { other } else { &label }.to_owned();
        if let Some(url) = text::web_url(&target) {
            Self::Link { label: or(&target), url, is_code: false }
        } else if let Some(address) =
            target.strip_prefix("mailto:").filter(|it| it.starts_with(char::is_alphanumeric))
        {
            Self::Link {
                label: or(address),
                url: format!("mailto:{}", text::encode(address)),
                is_code: false,
            }
        } else if let Some(number) = target.strip_prefix("tel:")
            && (label.is_empty() || label.contains(char::is_numeric))
        {
            Self::Text(or(number))
        } else if label.is_empty() || target.is_empty() || label == target {
            Self::Text(or(&target))
        } else {
            Self::Text(format!("{label} ({target})"))
        }
    }

    /// An emoji by its name, which may be a custom one.
    pub(crate) fn emoji(name: &str) -> Self {
        match emoji::reaction(name) {
            Some(custom) if custom.starts_with(':') => Self::Name(custom),
            Some(emoji) => Self::Text(emoji),
            None => Self::Text(format!(":{}:", text::clean(name).replace('\n', " "))),
        }
    }

    /// The characters that a reader sees.
    pub(crate) fn visible(&self) -> &str {
        let (Self::Text(text)
        | Self::Markdown(text)
        | Self::Code(text)
        | Self::Name(text)
        | Self::Link { label: text, .. }) = self;
        text
    }
}

/// One line of styled pieces, without control characters.
#[derive(Debug, Default)]
pub(crate) struct Line(Vec<(Piece, Style)>);

impl Line {
    /// Appends a piece. Adjacent texts are merged, because together they could be markup.
    pub(crate) fn push(&mut self, piece: Piece, style: Style) {
        let last = self.0.last_mut().filter(|last| last.1 == style).map(|last| &mut last.0);
        match (last, piece) {
            (_, piece) if piece.visible().is_empty() => {}
            (Some(Piece::Text(last)), Piece::Text(text))
            | (Some(Piece::Code(last)), Piece::Code(text))
            | (Some(Piece::Markdown(last)), Piece::Markdown(text)) => last.push_str(&text),
            (_, piece) => self.0.push((piece, style)),
        }
    }

    pub(crate) fn to_markdown(&self) -> String {
        let mut line = Output::default();
        for run in self.0.chunk_by(|one, other| one.1 == other.1) {
            let style = run[0].1;
            if style == Style::default() {
                run.iter().for_each(|(piece, _)| line.piece(piece));
            } else {
                let mut content = Output::default();
                run.iter().for_each(|(piece, _)| content.piece(piece));
                line.emphasis(&content.markdown, style);
            }
        }
        if matches!(self.0.first(), Some((Piece::Markdown(_), _))) {
            line.markdown
        } else {
            escape::line_start(line.markdown)
        }
    }
}

/// Returns the Markdown of one piece.
pub(crate) fn markdown(piece: Piece) -> String {
    Line(vec![(piece, Style::default())]).to_markdown()
}

/// Returns a code block.
#[must_use]
pub fn code_block(code: &str) -> String {
    let code = text::without_controls(code);
    let fence = "`".repeat(FENCE.len().max(longest_backticks(&code) + 1));
    format!("{fence}\n{}\n{fence}", code.trim_start_matches('\n').trim_end())
}

fn longest_backticks(code: &str) -> usize {
    code.split(|c| c != '`').map(str::len).max().unwrap_or(0)
}

fn code_span(code: &str) -> String {
    let code = marks::strip(code);
    let ticks = "`".repeat(longest_backticks(&code) + 1);

    format!(
        "{ticks}{}{code}{}{ticks}",
        boundary_if(code.starts_with('`')),
        boundary_if(code.ends_with('`'))
    )
}

fn boundary_if(is_needed: bool) -> String {
    is_needed.then_some(BOUNDARY).into_iter().collect()
}

/// Whether the parser finds all of this URL in text.
fn is_plain_url(url: &str) -> bool {
    let host = url.split(['/', '?', '#']).nth(2).unwrap_or_default();
    let is_label = |label: &str| {
        label.starts_with(|c: char| c.is_ascii_alphabetic())
            && !label.ends_with('-')
            && !label.contains(['_', '@', ':'])
    };
    host.split('.').all(is_label)
        && url.ends_with(|c: char| c.is_ascii_alphanumeric() || c == '/')
        && url.chars().all(|c| c.is_ascii_alphanumeric() || "-._~:/?#@&+,=%".contains(c))
}

#[derive(Default)]
struct Output {
    markdown: String,
    /// Whether the text ends with a token that the next characters could extend or undo.
    is_open: bool,
}

impl Output {
    fn piece(&mut self, piece: &Piece) {
        match piece {
            Piece::Text(text) => self.text(&escape::inline(text)),
            Piece::Markdown(markdown) => self.text(markdown),
            Piece::Code(code) => self.enclosed(&code_span(code)),
            Piece::Name(name) => self.token(name),
            Piece::Link { label, url, is_code: false } if label == url && is_plain_url(url) => {
                self.token(url);
            }
            Piece::Link { label, url, is_code } => {
                let label =
                    if *is_code { code_span(label) } else { escape::label(escape::inline(label)) };
                self.enclosed(&format!("[{label}]({url})"));
            }
        }
    }

    /// Wraps Markdown in the markers of a style. Whitespace stays outside them.
    fn emphasis(&mut self, markdown: &str, style: Style) {
        let (before, rest) = markdown.split_at(markdown.len() - markdown.trim_start().len());
        let (content, after) = rest.split_at(rest.trim_end().len());
        self.text(before);
        if !content.is_empty() {
            let start = boundary_if(content.starts_with(['.', ',', ';', ')', '/', '~']));
            // In a line without a boundary, the parser also counts the signs in code and URLs as delimiters.
            let is_nested = style.iter().filter(|is_on| **is_on).count() > 1;
            let has_sign =
                content.split(['*', '_', '~']).skip(1).any(|it| !it.starts_with(is_word))
                    || (is_nested && !self.markdown.is_empty());
            // `_` does not close between a Chinese letter and punctuation.
            let is_unspaced =
                style[0] && content.ends_with(|c: char| c.is_alphanumeric() && !is_word(c));
            let end = boundary_if(has_sign || is_unspaced || content.ends_with(['/', '\\', '(']));
            let markers = MARKERS.iter().zip(style).filter(|(_, is_on)| *is_on);
            self.token(&markers.fold(format!("{start}{content}{end}"), |text, (marker, _)| {
                format!("{marker}{text}{marker}")
            }));
        }
        self.text(after);
    }

    fn text(&mut self, text: &str) {
        if text.is_empty() {
            return;
        }
        let rest = text.strip_prefix(['.', ',', ':', ';', '!', '?', ')']).unwrap_or(text);
        let is_joined = self.is_open && rest.starts_with(|c: char| !c.is_whitespace());
        self.markdown.extend([&boundary_if(is_joined), text]);
        // Punctuation ends a URL only if nothing follows it.
        self.is_open &= rest.is_empty();
    }

    /// Appends a name, a bare URL or emphasis, which the parser accepts only between words.
    fn token(&mut self, token: &str) {
        let before = self.markdown.strip_suffix('(').unwrap_or(&self.markdown);
        let is_joined = before.ends_with(|c: char| !c.is_whitespace());
        self.markdown.extend([&boundary_if(is_joined), token]);
        self.is_open = true;
    }

    /// Appends code or a labelled link.
    fn enclosed(&mut self, markdown: &str) {
        let is_joined = self.is_open || self.markdown.ends_with(['`', '!', ']']);
        self.markdown.extend([&boundary_if(is_joined), markdown]);
        self.is_open = false;
    }
}
