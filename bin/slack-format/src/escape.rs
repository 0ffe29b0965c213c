//! Escapes literal text, so that the node's Markdown parser shows it unchanged.
//!
//! Only characters that could be markup in their place are escaped, so most text stays as it is.
//!
//! Escapes are invisible characters, because people type backslashes in paths and shrugs, and old clients show `text`
//! as it is.

use chat::normalize::marks::{ESCAPE, MARKS};
use words::is_word;

use crate::text::is_safe_label;

/// Escapes one line of text. It may be written next to anything.
pub(crate) fn inline(text: &str) -> String {
    if text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" .,'!?-".contains(&byte)) {
        return text.to_owned();
    }
    let text = text.replace(MARKS, "");
    // Emphasis leaves the outer whitespace outside its markers, so that whitespace protects nothing.
    let (indent, rest) = text.split_at(text.len() - text.trim_start().len());
    let (core, tail) = rest.split_at(rest.trim_end().len());
    let mut escaped = indent.to_owned();
    for (at, c) in core.char_indices() {
        if c.is_ascii_punctuation()
            && may_be_markup(core.split_at(at).0, c, core.split_at(at + 1).1)
        {
            escaped.push(ESCAPE);
        }
        escaped.push(c);
    }
    escaped.push_str(tail);
    if escaped.len() == text.len() {
        return escaped;
    }
    // An escape would end an automatic link early, and it would lead to the wrong place.
    let word = |word: &str| match word.split_once("://") {
        Some((scheme, rest)) if rest.contains(ESCAPE) => format!("{scheme}{ESCAPE}://{rest}"),
        Some(_) | None => word.to_owned(),
    };
    escaped.split_inclusive(' ').map(word).collect()
}

fn may_be_markup(before: &str, c: char, after: &str) -> bool {
    match c {
        '`' => true,
        '*' | '_' => {
            let is_inside = |c: char| is_word(c) || "/=.".contains(c);
            let is_in_name = before.ends_with(is_inside) && after.starts_with(is_word);
            let is_alone = before.ends_with(' ') && after.starts_with(' ');
            !is_in_name && !is_alone
        }
        '~' => before.ends_with('~') || after.starts_with('~'),
        '(' => before.ends_with(']'),
        '@' => {
            !ends_with_word(before.strip_suffix('/').unwrap_or(before))
                && after.starts_with(|c: char| c.is_ascii_alphanumeric())
        }
        ':' => {
            let rest =
                after.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "._+-".contains(c));
            !ends_with_word(before) && rest.len() < after.len() && rest.starts_with(':')
        }
        _ => false,
    }
}

/// A sign inside a word is not markup, unless that word is a channel's name.
fn ends_with_word(text: &str) -> bool {
    text.ends_with(is_word)
        && !text.trim_end_matches(|c| is_word(c) || "._-".contains(c)).ends_with('#')
}

/// Escapes the brackets of Markdown that becomes a link's label, if they would break the link.
pub(crate) fn label(markdown: String) -> String {
    if is_safe_label(&markdown) { markdown } else { all(&markdown, &['[', ']']) }
}

/// Escapes every occurrence of these characters.
pub(crate) fn all(text: &str, signs: &[char]) -> String {
    text.chars().flat_map(|c| signs.contains(&c).then_some(ESCAPE).into_iter().chain([c])).collect()
}

/// Escapes the start of a line that would be a heading, a quote, a list item, a task or the rule of a table.
pub(crate) fn line_start(mut line: String) -> String {
    let bare = line.trim_start();
    let word = bare.split(' ').next().unwrap_or_default();
    let is_number = |it: &str| !it.is_empty() && it.bytes().all(|byte| byte.is_ascii_digit());
    let is_marker = matches!(word, ">" | "-" | "*")
        || (!word.is_empty() && word.bytes().all(|byte| byte == b'#'))
        || word.strip_suffix(['.', ')']).is_some_and(is_number)
        || ["[ ]", "[x]", "[X]"]
            .iter()
            .any(|task| bare.strip_prefix(task).is_some_and(|it| !it.starts_with('(')))
        || (bare.contains('|') && bare.bytes().all(|byte| b"|-: ".contains(&byte)));
    if is_marker {
        line.insert(line.len() - bare.len(), ESCAPE);
    }
    line
}
