//! Finds people by the beginnings of the words in their names and job titles.
//!
//! The web client has the same rule in `people_search.js`. Both are tested against `name_query.json`.

use std::collections::BTreeSet;

use chat::normalize;
use words::{Normalized, is_unspaced};

/// The text that a user has typed so far.
#[derive(Debug)]
pub(super) struct NameQuery {
    /// The spellings of each word, as substrings of a normalized text.
    words: BTreeSet<[String; 2]>,
    /// Whether nothing is typed. That matches everybody, whereas punctuation alone matches nobody.
    is_empty: bool,
}

impl NameQuery {
    pub(super) fn new(text: &str) -> Self {
        let text = normalize::name(text, '@');
        let Normalized { plain, spelled } = Normalized::of(text);
        // In a script without spaces, a word may begin anywhere.
        let needle = |word: &str| {
            if word.starts_with(is_unspaced) { word.to_owned() } else { format!(" {word}") }
        };
        let spelled = spelled.as_ref().unwrap_or(&plain).split_ascii_whitespace();
        let words = plain.split_ascii_whitespace().zip(spelled);
        Self {
            words: words.map(|(plain, spelled)| [needle(plain), needle(spelled)]).collect(),
            is_empty: text.trim().is_empty(),
        }
    }

    /// Whether each typed word begins a word of one of these texts.
    pub(super) fn matches(&self, texts: &[&str]) -> bool {
        if self.words.is_empty() {
            return self.is_empty;
        }
        let texts = Normalized::of(&texts.join(" "));
        let occurs = |needle: &String| texts.spellings().any(|it| it.contains(needle));
        self.words.iter().all(|spellings| spellings.iter().any(occurs))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each row has the typed text, a username, a display name, and whether they match.
    #[test]
    fn names_match_as_in_the_shared_table() {
        let table: Vec<(String, String, String, bool)> =
            serde_json::from_str(include_str!("name_query.json")).unwrap();
        for (text, username, display_name, expected) in table {
            let is_match = NameQuery::new(&text).matches(&[&username, &display_name]);
            assert_eq!(is_match, expected, "{text} in {username} {display_name}");
        }
    }
}
