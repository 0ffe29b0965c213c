//! Finds the sections that contain every word of a query. The manual is small enough to scan.

use std::{cmp::Reverse, sync::LazyLock};

use http::StatusCode;
use memchr::memmem::Finder;

use crate::{
    PAGES, Page, Section,
    layout::{escape, frame},
};

/// Maximum size of a query.
pub(crate) const QUERY_BYTES_MAX: usize = 200;
/// Maximum words of a query. Each is one scan.
pub(crate) const WORDS_MAX: usize = 8;
/// Maximum results that are shown.
pub(crate) const RESULTS_MAX: usize = 30;
const EXCERPT_BYTES: usize = 220;
/// The context before the first match of an excerpt.
const LEAD_BYTES: usize = 60;

/// The score of a word in a section's heading and in its page's title. In the text, each match scores 1.
const HEADING_SCORE: usize = 8;
const TITLE_SCORE: usize = 4;
const TEXT_SCORE_MAX: usize = 4;
/// Most readers want the pages in `docs`, and not the changelog or a library's reference.
const DOCS_WEIGHT: usize = 4;

/// A section in lowercase. Only ASCII is converted, so positions stay the same.
struct Entry {
    page: &'static Page,
    section: &'static Section,
    title: String,
    heading: String,
    text: String,
}

static INDEX: LazyLock<Vec<Entry>> = LazyLock::new(|| {
    let sections = PAGES.iter().flat_map(|page| page.sections.iter().map(move |it| (page, it)));
    Vec::from_iter(sections.map(|(page, section)| Entry {
        page,
        section,
        title: page.title.to_ascii_lowercase(),
        heading: section.heading.to_ascii_lowercase(),
        text: section.text.to_ascii_lowercase(),
    }))
});

/// Returns the page of results.
pub(crate) fn results(query: &str) -> (StatusCode, String) {
    let page = |query, html: &str| frame("Search", "", query, &format!("<h1>Search</h1>{html}"));
    let lowercase = query.to_ascii_lowercase();
    let words = Vec::from_iter(lowercase.split_whitespace().take(WORDS_MAX + 1));
    if query.len() > QUERY_BYTES_MAX || !(1..=WORDS_MAX).contains(&words.len()) {
        let text = format!(
            "<p>Enter 1 to {WORDS_MAX} words, of at most {QUERY_BYTES_MAX} bytes together.</p>"
        );
        return (StatusCode::BAD_REQUEST, page("", &text));
    }
    let finders = Vec::from_iter(words.iter().map(Finder::new));
    let mut found = Vec::from_iter(INDEX.iter().filter_map(|it| Some((it.score(&finders)?, it))));
    let weight = |it: &Entry| if it.page.source.starts_with("docs/") { DOCS_WEIGHT } else { 1 };
    found.sort_by_key(|(score, it)| Reverse(score * weight(it)));
    let summary = match found.len() {
        0 => "No section has all of these words.".to_owned(),
        1 => "One section has these words.".to_owned(),
        count @ ..=RESULTS_MAX => format!("{count} sections have these words."),
        count => format!("These are the best {RESULTS_MAX} of {count} sections."),
    };
    let items = String::from_iter(found.iter().take(RESULTS_MAX).map(|(_, it)| it.html(&words)));
    (StatusCode::OK, page(query, &format!("<p>{summary}</p><ol class=\"results\">{items}</ol>")))
}

impl Entry {
    /// Returns `None` if a word is missing.
    fn score(&self, words: &[Finder<'_>]) -> Option<usize> {
        let scores = words.iter().map(|word| {
            let count = |text: &str, max| word.find_iter(text.as_bytes()).take(max).count();
            let score = HEADING_SCORE * count(&self.heading, 1)
                + TITLE_SCORE * count(&self.title, 1)
                + count(&self.text, TEXT_SCORE_MAX);
            (score > 0).then_some(score)
        });
        scores.sum()
    }

    fn html(&self, words: &[&str]) -> String {
        let Self { page, section, .. } = self;
        let title = match section.level {
            1 => escape(page.title),
            _ => escape(&format!("{} › {}", page.title, section.heading)),
        };
        let (url, anchor, excerpt) = (page.url, section.anchor, self.excerpt(words));
        format!("<li><a href=\"{url}#{anchor}\">{title}</a><p>{excerpt}</p></li>")
    }

    /// Returns whole words around the first match, with each matching word marked.
    fn excerpt(&self, words: &[&str]) -> String {
        let first = words.iter().filter_map(|word| self.text.find(word)).min().unwrap_or(0);
        let start = first.saturating_sub(LEAD_BYTES);
        let (mut html, mut position) = (String::from(if start > 0 { "… " } else { "" }), 0);
        for (shown, lowercase) in self.section.text.split(' ').zip(self.text.split(' ')) {
            position += shown.len() + 1;
            if position <= start {
                continue;
            } else if words.iter().any(|word| lowercase.contains(word)) {
                html += &format!("<mark>{}</mark> ", escape(shown));
            } else {
                html += &format!("{} ", escape(shown));
            }
            if position > start + EXCERPT_BYTES && position < self.text.len() {
                return html + "…";
            }
        }
        html
    }
}
