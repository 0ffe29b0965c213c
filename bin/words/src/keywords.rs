//! Finds many keywords in one pass over a text.
//!
//! A keyword matches as whole words, in any spelling that search takes for equal. One that begins or ends with
//! punctuation, such as `c++`, would lose it that way. It must occur as typed, apart from case and width.

use std::collections::{BTreeMap, BTreeSet};

use aho_corasick::{AhoCorasick, Match};
use chat::{normalize::marks::MARKS, notifications::KEYWORDS_MAX};
use unicode_normalization::UnicodeNormalization as _;

use crate::{Class, Normalized, class, is_word};

/// A set of keywords, each with its owners.
#[derive(Clone, Debug)]
pub struct Keywords<Owner> {
    words: Patterns<Owner>,
    literals: Patterns<Owner>,
}

#[derive(Clone, Debug)]
struct Patterns<Owner> {
    /// `None` without patterns.
    automaton: Option<AhoCorasick>,
    /// The owners of each pattern.
    owners: Vec<Vec<Owner>>,
}

/// Splits the value of an account's keyword preference. Older releases stored it unchecked, so it may have too many.
pub fn split_keywords(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').take(KEYWORDS_MAX)
}

impl Keywords<()> {
    /// Builds the set from one account's keyword preference.
    #[must_use]
    pub fn from_list(list: &str) -> Self {
        Self::new(split_keywords(list).map(|keyword| ((), keyword)))
    }
}

impl<Owner: Copy + Ord> Keywords<Owner> {
    /// Builds the set.
    pub fn new<'a>(keywords: impl IntoIterator<Item = (Owner, &'a str)>) -> Self {
        let (mut words, mut literals) =
            (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
        for (owner, keyword) in keywords {
            let is_sign = |c| class(c) == Class::Separator;
            if keyword.starts_with(is_sign) || keyword.ends_with(is_sign) {
                literals.entry(fold_case(keyword)).or_default().push(owner);
                continue;
            }
            for pattern in Normalized::of(keyword).spellings().filter_map(whole_words) {
                words.entry(pattern).or_default().push(owner);
            }
        }
        Self { words: Patterns::new(words), literals: Patterns::new(literals) }
    }

    /// Whether there are no keywords.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.words.automaton.is_none() && self.literals.automaton.is_none()
    }

    /// The owners of the keywords that occur in `text`.
    #[must_use]
    pub fn owners_in(&self, text: &str) -> BTreeSet<Owner> {
        let mut owners = BTreeSet::new();
        for spelling in Normalized::of(text).spellings() {
            owners.extend(self.words.owners_in(spelling, |_| true));
        }
        if self.literals.automaton.is_some() {
            let text = fold_case(text);
            let is_boundary = |at| {
                text.split_at_checked(at).is_some_and(|(before, after)| {
                    !(before.ends_with(is_word) && after.starts_with(is_word))
                })
            };
            let is_whole = |found: &Match| is_boundary(found.start()) && is_boundary(found.end());
            owners.extend(self.literals.owners_in(&text, is_whole));
        }
        owners
    }
}

impl<Owner: Copy> Patterns<Owner> {
    fn new(patterns: BTreeMap<String, Vec<Owner>>) -> Self {
        // Building fails only with billions of states.
        let automaton = AhoCorasick::new(patterns.keys()).ok().filter(|_| !patterns.is_empty());
        Self { automaton, owners: patterns.into_values().collect() }
    }

    fn owners_in(&self, text: &str, accepts: impl Fn(&Match) -> bool) -> Vec<Owner> {
        let found = self.automaton.iter().flat_map(|it| it.find_overlapping_iter(text));
        let patterns: BTreeSet<_> =
            found.filter(accepts).map(|it| it.pattern().as_usize()).collect();
        patterns.into_iter().flat_map(|pattern| &self.owners[pattern]).copied().collect()
    }
}

/// Keeps the space on each side of a normalized keyword where its script has spaces.
fn whole_words(normalized: &str) -> Option<String> {
    let bare = normalized.trim();
    let edge = |c| if class(c) == Class::Unspaced { "" } else { " " };
    Some(format!("{}{bare}{}", edge(bare.chars().next()?), edge(bare.chars().next_back()?)))
}

fn fold_case(text: &str) -> String {
    text.nfkc().filter(|c| !MARKS.contains(c)).collect::<String>().to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each row has a keyword, a text, and the part that matches, if any. The web client's tests read the same table.
    #[test]
    fn keywords_match_as_in_the_shared_table() {
        let table: Vec<(String, String, Option<String>)> =
            serde_json::from_str(include_str!("../keywords.json")).unwrap();
        for (keyword, text, part) in table {
            let is_found = !Keywords::new([((), &*keyword)]).owners_in(&text).is_empty();
            assert_eq!(is_found, part.is_some(), "{keyword} in {text}");
        }
    }

    #[test]
    fn every_owner_of_a_keyword_is_found() {
        let keywords =
            Keywords::new([(1, "db"), (2, "DB"), (3, "db down"), (4, "c++"), (5, "down!")]);
        assert_eq!(Vec::from_iter(keywords.owners_in("db down in C++")), [1, 2, 3, 4]);
        assert!(Keywords::new([(1, ""), (2, "\u{200d}")]).is_empty());
    }
}
