//! The distinct terms of several segments, each with the set of segments that have it. Segments share most of their
//! vocabulary, so a query scans it once here, and then reads only the segments that may match.
//!
//! A dictionary is only in memory. Invariant: a term leaves it with its last segment.

use std::iter;

use memchr::memmem;

use super::terms::{Clause, DELIMITER, Pattern};

/// The delimiter, as a byte.
const END: u8 = DELIMITER as u8;

/// A set of segments, with one bit for each.
pub(super) type SegmentSet = u64;

#[derive(Debug, Default)]
pub(super) struct Dictionary {
    /// The sorted terms, with a delimiter around each.
    terms: Vec<u8>,
    /// By term: the offset of the delimiter after it, and its segments.
    ends: Vec<u32>,
    sets: Vec<SegmentSet>,
    all: SegmentSet,
}

impl Dictionary {
    pub(super) fn bytes(&self) -> usize {
        self.terms.len() + size_of_val(&*self.ends) + size_of_val(&*self.sets)
    }

    /// Returns a copy with the term list of another segment.
    pub(super) fn with(&self, segment: SegmentSet, terms: &[u8]) -> Self {
        let (mut old, mut new) = (self.entries().peekable(), split(terms).peekable());
        Self::of(iter::from_fn(|| {
            let Some((term, set)) =
                old.next_if(|(term, _)| new.peek().is_none_or(|new| term <= new))
            else {
                return Some((new.next()?, segment));
            };
            Some((term, set | new.next_if_eq(&term).map_or(0, |_| segment)))
        }))
    }

    /// Returns a copy without these segments.
    pub(super) fn without(&self, segments: SegmentSet) -> Self {
        Self::of(self.entries().map(|(term, set)| (term, set & !segments)))
    }

    /// Returns the segments that may satisfy all clauses.
    pub(super) fn segments(&self, clauses: &[Clause]) -> SegmentSet {
        clauses.iter().fold(SegmentSet::MAX, |among, alternatives| {
            let with_all = |patterns: &Vec<Pattern>| {
                patterns.iter().fold(among, |among, it| self.having(it, among))
            };
            alternatives.iter().map(with_all).fold(0, |found, more| found | more)
        })
    }

    fn having(&self, pattern: &Pattern, among: SegmentSet) -> SegmentSet {
        let (among, mut found) = (among & self.all, 0);
        let mut matches = memmem::find_iter(&self.terms, &pattern.text);
        while found != among
            && let Some(at) = matches.next()
        {
            let term = self.ends.partition_point(|end| *end as usize <= at);
            found |= among & self.sets.get(term).unwrap_or(&0);
        }
        found
    }

    fn entries(&self) -> impl Iterator<Item = (&[u8], SegmentSet)> {
        split(&self.terms).zip(self.sets.iter().copied())
    }

    fn of<'a>(entries: impl Iterator<Item = (&'a [u8], SegmentSet)>) -> Self {
        let mut dictionary = Self { terms: vec![END], ..Self::default() };
        for (term, set) in entries.filter(|(_, set)| *set != 0) {
            dictionary.terms.extend_from_slice(term);
            dictionary.ends.push(u32::try_from(dictionary.terms.len()).unwrap_or(u32::MAX));
            dictionary.terms.push(END);
            dictionary.sets.push(set);
            dictionary.all |= set;
        }
        dictionary
    }
}

fn split(terms: &[u8]) -> impl Iterator<Item = &[u8]> {
    terms.split(|byte| *byte == END).filter(|term| !term.is_empty())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_pattern_selects_exactly_the_remaining_segments_that_have_it(
            segments in prop::collection::vec(prop::collection::btree_set("[abä]{1,4}", 0..9), 1..6),
            removed in 0..32_u64,
            text in "\n?[abä]{1,3}\n?",
        ) {
            let (mut dictionary, mut expected) = (Dictionary::default(), 0);
            for (slot, terms) in segments.into_iter().enumerate() {
                let list = format!("\n{}\n", Vec::from_iter(terms).join("\n"));
                dictionary = dictionary.with(1 << slot, list.as_bytes());
                expected |= u64::from(list.contains(&text)) << slot;
            }
            let (dictionary, expected) = (dictionary.without(removed), expected & !removed);
            prop_assert_eq!(memmem::find(&dictionary.terms, text.as_bytes()).is_some(), expected != 0);
            prop_assert_eq!(dictionary.segments(&[vec![vec![Pattern { text, word: 0 }]]]), expected);
        }
    }
}
