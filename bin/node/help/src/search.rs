//! The page of search results, and the limits of a query.

use http::StatusCode;

use crate::{
    Page, Section,
    index::Query,
    layout::{escape, frame},
};

/// Maximum size of a query.
pub(crate) const QUERY_BYTES_MAX: usize = 200;
/// Maximum words of a query, counted between spaces. A whole question fits.
pub(crate) const WORDS_MAX: usize = 24;
/// Maximum results that are shown.
pub(crate) const RESULTS_MAX: usize = 30;
const EXCERPT_WORDS: usize = 36;
/// The context before the match that an excerpt starts at.
const LEAD_WORDS: usize = 8;

/// Returns the page of results.
pub(crate) fn results(text: &str) -> (StatusCode, String) {
    let page = |text, html: &str| frame("Search", "", text, &format!("<h1>Search</h1>{html}"));
    if text.len() > QUERY_BYTES_MAX || !(1..=WORDS_MAX).contains(&text.split_whitespace().count()) {
        let hint = format!(
            "<p>Enter 1 to {WORDS_MAX} words, of at most {QUERY_BYTES_MAX} bytes together.</p>"
        );
        return (StatusCode::BAD_REQUEST, page("", &hint));
    }
    let query = Query::new(text);
    let found = query.ranked();
    let summary = match found.len() {
        0 => "No section matches. Try other words.".to_owned(),
        1 => "One section matches.".to_owned(),
        count @ ..=RESULTS_MAX => format!("{count} sections match."),
        count => format!("These are the best {RESULTS_MAX} of {count} sections."),
    };
    let shown = found.iter().take(RESULTS_MAX);
    let items = String::from_iter(shown.map(|(page, section)| item(page, section, &query)));
    (StatusCode::OK, page(text, &format!("<p>{summary}</p><ol class=\"results\">{items}</ol>")))
}

fn item(page: &Page, section: &Section, query: &Query) -> String {
    let title = match section.level {
        1 => escape(page.title),
        _ => escape(&format!("{} › {}", page.title, section.heading)),
    };
    let (url, anchor, excerpt) = (page.url, section.anchor, excerpt(section.text, query));
    format!("<li><a href=\"{url}#{anchor}\">{title}</a><p>{excerpt}</p></li>")
}

/// Returns the words around the first match, with each matching word marked.
fn excerpt(text: &str, query: &Query) -> String {
    let words = Vec::from_iter(text.split(' '));
    let first = words.iter().position(|word| query.matches(word)).unwrap_or(0);
    let start = first.saturating_sub(LEAD_WORDS);
    let end = words.len().min(start + EXCERPT_WORDS);
    let shown = words[start..end].iter().map(|word| {
        if query.matches(word) { format!("<mark>{}</mark>", escape(word)) } else { escape(word) }
    });
    let before = if start > 0 { "… " } else { "" };
    let after = if end < words.len() { " …" } else { "" };
    format!("{before}{}{after}", Vec::from_iter(shown).join(" "))
}
