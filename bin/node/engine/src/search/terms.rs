//! Index terms: words, and character bigrams for scripts without word spacing. A message with a link also has the
//! term [`LINK`].
//!
//! ```text
//! " grosse 会议室 "  ──►  grosse  会议  议室
//! ```
//!
//! Invariant: if a needle occurs in a text, each of its [`Pattern`]s occurs in a term of the corresponding word. The
//! converse need not hold: terms only select candidates.

use std::cmp::Reverse;

use words::{Class, Normalized, class};

use super::Words;
use crate::markdown;

/// Maximum term length. Longer words are split into terms that overlap by half.
const TERM_CHARS: usize = 32;

/// The delimiter around each term in a term list.
pub(super) const DELIMITER: char = '\n';

/// The term of a message that has a link. No word contains a control character.
const LINK: &str = "\u{1}";

/// Maximum patterns that are looked up for one needle. More would rule out little, and each costs a scan of the terms.
pub(super) const PATTERNS_MAX: usize = 16;

/// A condition on the terms of one word of a match.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Pattern {
    /// A substring of the term list, with a delimiter where a term must start or end.
    pub(super) text: String,
    /// The word's number in the needle, from 0.
    pub(super) word: usize,
}

/// The alternatives of a required word or phrase. All patterns of at least one must occur.
pub(super) type Clause = Vec<Vec<Pattern>>;

/// Calls `each` for every term of the text, in order, with the number of its word. Returns the number of words.
/// A text with shortcodes is followed by its form with emoji.
pub(super) fn terms(text: &str, mut each: impl FnMut(u32, &str)) -> u32 {
    if markdown::has_link(text) {
        each(0, LINK);
    }
    let both = markdown::with_emoji(text).map(|shown| format!("{text}\n{shown}"));
    let Normalized { plain, spelled } = Normalized::of(both.as_deref().unwrap_or(text));
    // Both spellings have the same words in the same order.
    let mut spelled = spelled.iter().flat_map(|text| text.split_ascii_whitespace());
    let mut number = 0;
    for plain in plain.split_ascii_whitespace() {
        for word in
            [Some(plain), spelled.next().filter(|word| *word != plain)].into_iter().flatten()
        {
            if is_unspaced(word) {
                bigrams(word).for_each(|term| each(number, term));
            } else {
                split_long_word(word).for_each(|term| each(number, term));
            }
        }
        number += 1;
    }
    number
}

/// Whether a word or term is in a script without word spacing.
pub(super) fn is_unspaced(word: &str) -> bool {
    word.chars().next().is_some_and(|c| class(c) == Class::Unspaced)
}

/// Returns the bigrams of a word, or the word itself if it has one character.
fn bigrams(word: &str) -> impl Iterator<Item = &str> {
    let starts = word.char_indices().map(|(at, _)| at);
    let ends = word.char_indices().skip(1).map(|(at, c)| at + c.len_utf8());
    let alone = word.chars().nth(1).is_none().then_some(word);
    alone.into_iter().chain(starts.zip(ends).filter_map(|(start, end)| word.get(start..end)))
}

fn split_long_word(word: &str) -> impl Iterator<Item = &str> {
    let (is_short, is_ascii) = (word.len() <= TERM_CHARS, word.is_ascii());
    let mut rest = Some(word);
    std::iter::from_fn(move || {
        let tail = rest.take()?;
        if is_short {
            return Some(tail);
        }
        let at = |count| match is_ascii {
            true => Some(count).filter(|count| *count < tail.len()),
            false => tail.char_indices().nth(count).map(|(at, _)| at),
        };
        let Some(end) = at(TERM_CHARS) else { return Some(tail) };
        rest = at(TERM_CHARS / 2).and_then(|half| tail.get(half..));
        tail.get(..end)
    })
}

/// Returns one clause for each required word or phrase, and one for a required link.
pub(super) fn clauses(words: &Words) -> Vec<Clause> {
    let link = || vec![vec![Pattern { text: format!("{DELIMITER}{LINK}{DELIMITER}"), word: 0 }]];
    words
        .needles()
        .map(|spellings| {
            spellings.iter().map(|needle| needle_patterns(&needle.normalized)).collect()
        })
        .chain(words.requires_link().then(link))
        .collect()
}

/// Returns a needle's patterns. The longest come first, because they are usually the rarest.
fn needle_patterns(needle: &str) -> Vec<Pattern> {
    let mut patterns = Vec::new();
    let mut words = needle.split_ascii_whitespace().enumerate().peekable();
    while let Some((number, word)) = words.next() {
        let starts_word = number > 0 || needle.starts_with(' ');
        let ends_word = words.peek().is_some() || needle.ends_with(' ');
        let mut push = |text| patterns.push(Pattern { text, word: number });
        let count = word.chars().count();
        if is_unspaced(word) {
            // A single character may be part of any bigram, except on a side where it has a word boundary.
            let edge = |is_boundary: bool| if is_boundary || count > 1 { "\n" } else { "" };
            let (before, after) = (edge(starts_word), edge(ends_word));
            bigrams(word).for_each(|bigram| push(format!("{before}{bigram}{after}")));
        } else {
            let first = |count| word.chars().take(count).collect::<String>();
            push(match (starts_word, ends_word) {
                // A substring of up to half a term fits entirely in one term, and a word's suffix is in its last
                // term.
                (false, true) if count <= TERM_CHARS / 2 => format!("{word}{DELIMITER}"),
                (false, _) => first(TERM_CHARS / 2),
                (true, true) if count <= TERM_CHARS => format!("{DELIMITER}{word}{DELIMITER}"),
                (true, _) => format!("{DELIMITER}{}", first(TERM_CHARS)),
            });
        }
    }
    patterns.sort_by_key(|pattern| Reverse(pattern.text.len()));
    patterns.truncate(PATTERNS_MAX);
    patterns
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::search::{Filters, Query};

    fn term_list(text: &str) -> String {
        let mut list = String::from(DELIMITER);
        terms(text, |_, term| {
            list.push_str(term);
            list.push(DELIMITER);
        });
        list
    }

    #[test]
    fn terms_are_words_and_bigrams() {
        assert_eq!(term_list("Große 会议室 👍"), "\ngrosse\n会议\n议室\n👍\n");
        assert_eq!(term_list("für"), "\nfur\nfuer\n");
        assert_eq!(term_list("go :rocket:"), "\ngo\nrocket\ngo\n🚀\n");
        let long = "0123456789abcdef".repeat(4);
        let part = "0123456789abcdef".repeat(2);
        assert_eq!(term_list(&long), format!("\n{part}\n{part}\n{part}\n"));
    }

    proptest! {
        /// Every match is a candidate.
        #[test]
        fn terms_contain_the_patterns_of_every_match(
            text in "([a-cäüß]{1,3}|[a-c]{30,70}|[会议室]{1,4}|🎉)([ ,-]([a-cäüß]{1,3}|[a-c]{30,70}|[会议室]{1,4}|:tada:)){0,4}",
            start in any::<prop::sample::Index>(),
            length in 1..40_usize,
            quotes in any::<bool>(),
        ) {
            let start = start.index(text.chars().count());
            let part: String = text.chars().skip(start).take(length).collect();
            let typed = if quotes { format!("\"{part}\"") } else { part };
            let Ok(Query { words, .. }) = Query::parse(&typed, Filters::default()) else { return Ok(()) };
            if words.all_match(&text) {
                let list = term_list(&text);
                for spellings in clauses(&words) {
                    let has = spellings.iter().any(|spelling| spelling.iter().all(|it| list.contains(&it.text)));
                    prop_assert!(has, "{typed:?}: {spellings:?} in {list:?}");
                }
            }
        }
    }
}
