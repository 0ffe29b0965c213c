//! The inverted index of the manual's sections, and their ranking with BM25.
//!
//! A term is a word's stem, or the stems of two adjacent words joined together. The pairs rank a phrase above its
//! scattered words, and make `log out` match `logout`, and `e-mail` match `email`.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use rust_stemmers::{Algorithm, Stemmer};

use crate::{PAGES, Page, Section};

/// Words that phrase a question. Some are rare in a manual, so they would otherwise decide the ranking.
const STOP_WORDS: &str = "a am an and any are be can could d did do does for how i if is it ll m me my of or our \
    s should some t that the there this to ve was we what when where which who why will with would you your";

/// A term in a section's heading or its page's title counts as this many occurrences in the text.
const HEADING_WEIGHT: f64 = 4.0;
const TITLE_WEIGHT: f64 = 1.0;
/// The weight of a pair of words, and of a word that only starts with the query's word.
const PARTIAL_WEIGHT: f64 = 0.5;
/// Minimum size of a stem that also matches the start of longer words.
const PREFIX_BYTES_MIN: usize = 4;
/// BM25's `k1`. It is low, so that another word of the query counts more than the repetition of one.
const SATURATION: f64 = 1.0;
/// BM25's `b`: the share of a count that is relative to the section's length.
const LENGTH_NORMALIZATION: f64 = 0.5;
/// Page weights by the first matching path. Most readers are members, and few want the changelog or the internals.
const PAGE_WEIGHTS: [(&str, f64); 3] =
    [("docs/user/", 1.5), ("docs/internals/", 0.6), ("docs/", 1.0)];
const OTHER_PAGE_WEIGHT: f64 = 0.6;

static INDEX: LazyLock<Index> = LazyLock::new(Index::new);

struct Index {
    sections: Vec<(&'static Page, &'static Section)>,
    /// For each term, its weighted count by position in `sections`.
    postings: BTreeMap<String, BTreeMap<usize, f64>>,
    /// The terms that are single words.
    stems: BTreeSet<String>,
}

/// The terms of a query, with their weights.
pub(crate) struct Query(BTreeMap<String, f64>);

/// Splits a text at spaces and punctuation.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty())
}

/// Returns `None` for a stop word.
fn stem(word: &str) -> Option<String> {
    let word = word.to_lowercase();
    let is_stop_word = STOP_WORDS.split(' ').any(|it| it == word);
    (!is_stop_word).then(|| Stemmer::create(Algorithm::English).stem(&word).into_owned())
}

fn stems(text: &str) -> Vec<String> {
    words(text).filter_map(stem).collect()
}

fn pairs(stems: &[String]) -> impl Iterator<Item = String> {
    stems.windows(2).map(<[String]>::concat)
}

#[expect(clippy::cast_precision_loss, reason = "the manual has far fewer than 2^52 words")]
fn float(count: usize) -> f64 {
    count as f64
}

impl Index {
    fn new() -> Self {
        let sections = Vec::from_iter(
            PAGES.iter().flat_map(|page| page.sections.iter().map(move |it| (page, it))),
        );
        let lengths = Vec::from_iter(sections.iter().map(|(_, it)| float(it.text.len())));
        let average = lengths.iter().sum::<f64>() / float(lengths.len());
        let mut postings = BTreeMap::<_, BTreeMap<_, _>>::new();
        let mut stem_by_word = BTreeMap::new();
        for (position, (page, section)) in sections.iter().enumerate() {
            let length = 1.0 + LENGTH_NORMALIZATION * (lengths[position] / average - 1.0);
            for (text, weight) in [
                (page.title, TITLE_WEIGHT),
                (section.heading, HEADING_WEIGHT),
                (section.text, 1.0 / length),
            ] {
                let cached = |word| stem_by_word.entry(word).or_insert_with(|| stem(word)).clone();
                let stems = Vec::from_iter(words(text).filter_map(cached));
                for term in pairs(&stems).chain(stems.iter().cloned()) {
                    *postings.entry(term).or_default().entry(position).or_default() += weight;
                }
            }
        }
        Self { sections, postings, stems: stem_by_word.into_values().flatten().collect() }
    }
}

impl Query {
    pub(crate) fn new(text: &str) -> Self {
        let stems = stems(text);
        let prefixes = stems.iter().filter(|it| it.len() >= PREFIX_BYTES_MIN);
        let longer = prefixes.flat_map(|prefix| {
            INDEX.stems.range(prefix.clone()..).take_while(move |it| it.starts_with(prefix))
        });
        let partial = pairs(&stems).chain(longer.cloned()).map(|it| (it, PARTIAL_WEIGHT));
        Self(partial.chain(stems.iter().map(|it| (it.clone(), 1.0))).collect())
    }

    /// Whether the text has one of the terms.
    pub(crate) fn matches(&self, text: &str) -> bool {
        let stems = stems(text);
        pairs(&stems).chain(stems.iter().cloned()).any(|it| self.0.contains_key(&it))
    }

    /// Returns the sections that have one of the terms, best first.
    pub(crate) fn ranked(&self) -> Vec<(&'static Page, &'static Section)> {
        let mut scores = BTreeMap::<usize, f64>::new();
        for (term, weight) in &self.0 {
            let Some(counts) = INDEX.postings.get(term) else { continue };
            let rarity = ((float(INDEX.sections.len()) + 1.0) / (float(counts.len()) + 0.5)).ln();
            for (position, count) in counts {
                *scores.entry(*position).or_default() +=
                    weight * rarity * count / (count + SATURATION);
            }
        }
        let mut found = Vec::from_iter(scores.into_iter().map(|(position, score)| {
            let (page, section) = INDEX.sections[position];
            let weight = PAGE_WEIGHTS.iter().find(|(path, _)| page.source.starts_with(path));
            (score * weight.map_or(OTHER_PAGE_WEIGHT, |it| it.1), (page, section))
        }));
        found.sort_by(|one, other| other.0.total_cmp(&one.0));
        found.into_iter().map(|it| it.1).collect()
    }
}
