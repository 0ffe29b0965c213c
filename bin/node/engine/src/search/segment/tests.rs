//! Tests of the candidates that a segment returns, its limits, and invalid files.

use std::fs;

use proptest::prelude::*;

use super::{
    writer::{OCCURRENCES_MAX, TERMS_MAX},
    *,
};
use crate::search::{
    Filters, Query,
    terms::{PATTERNS_MAX, clauses},
};

const SEED: u32 = 7;
const HEADER_BYTES: usize = 16;

/// Encodes a segment with the texts at the indexes 10, 12, 14 and so on.
fn encode(texts: impl IntoIterator<Item = String>) -> Vec<u8> {
    let mut builder = SegmentBuilder::after(9);
    for (index, text) in (10..).step_by(2).zip(texts) {
        builder.push(index, 1, &text);
    }
    builder.finish(1_000_000, SEED).1
}

fn open(bytes: &[u8]) -> Option<Segment> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), bytes).unwrap();
    Segment::open(file.path(), SEED).unwrap()
}

fn candidates(segment: &Segment, query: &str) -> Option<Vec<Range<u64>>> {
    let words = Query::parse(query, Filters::default()).unwrap().words;
    segment.candidates(&clauses(&words), &mut Vec::new())
}

/// Returns a text that fills one block and a whole number of cells: 255 words, of which `end` has the last two.
fn block_ending_in(end: &str) -> String {
    format!("{}common {end}", "common words, ".repeat(126))
}

#[test]
fn segment_returns_candidate_blocks() {
    let texts =
        (0..50).map(|at| block_ending_in(if at == 30 { "Nadel 会议" } else { "the end" }));
    let segment = open(&encode(texts)).unwrap();
    let range = segment.range();
    assert_eq!((range.after, range.upto, range.bodies), (9, 1_000_000, 50));
    for (query, found) in [
        ("nadel", 1),
        ("adel", 1),
        ("会", 1),
        ("议室", 0),
        ("nad common", 1),
        ("nadel end", 0),
        ("nadel OR end", 50),
        ("words", 50),
        ("\"common words\"", 50),
        ("\"common nadel 会议\"", 1),
        ("\"nad\"", 0),
    ] {
        assert_eq!(candidates(&segment, query).unwrap().len(), found, "{query}");
    }
    assert_eq!(candidates(&segment, "nadel").unwrap().pop(), Some(70..72));
}

#[test]
fn phrase_of_common_words_has_candidates_only_where_it_occurs() {
    let text = |at| if at == 700 { "three two one" } else { "one two three" }.to_owned();
    let segment = open(&encode((0..1_000).map(text))).unwrap();
    let found = candidates(&segment, "\"three two one\"").unwrap();
    assert!(found.len() == 1 && found[0].contains(&1_410), "{found:?}");
    for absent in ["\"one three\"", "\"two two\"", "\"three one\"", "\"one two three one\""] {
        assert_eq!(candidates(&segment, absent).unwrap(), [], "{absent}");
    }
}

#[test]
fn long_phrase_is_looked_up_by_its_longest_words() {
    let phrase = |last: &str| format!("{}{last}", "word ".repeat(PATTERNS_MAX));
    let segment = open(&encode([phrase("a")])).unwrap();
    let count = |last| candidates(&segment, &format!("\"{}\"", phrase(last))).unwrap().len();
    assert_eq!([count("a"), count("b"), count("longer")], [1, 1, 0]);
}

#[test]
fn text_without_word_spacing_has_a_small_index() {
    let letter = |at: u32| char::from_u32(0x4e00 + at.wrapping_mul(at) % 1_009 % 20).unwrap();
    let texts: Vec<String> =
        (0..2_000).map(|at| (at * 20..at * 20 + 20).map(letter).collect()).collect();
    let bytes = encode(texts.clone());
    assert!(bytes.len() < texts.concat().len() / 10, "{} bytes", bytes.len());
    let found = candidates(&open(&bytes).unwrap(), &texts[1_500]).unwrap();
    assert!(found.iter().any(|block| block.contains(&3_010)));
}

#[test]
fn segment_is_full_at_its_limits() {
    let mut builder = SegmentBuilder::after(0);
    builder.occurrences = OCCURRENCES_MAX - 4;
    builder.push(1, 1, "two words");
    assert!(!builder.is_full());
    builder.push(2, 1, "");
    assert!(builder.is_full());
    // The last body may exceed the limit, and one character may normalize to several words.
    assert!(OCCURRENCES_MAX as usize + 4 * chat::limits::TEXT_BYTES_MAX < POSITIONS_MAX as usize);

    let mut builder = SegmentBuilder::after(0);
    builder.push(1, 1, &(1..TERMS_MAX).map(|at| format!("{at} ")).collect::<String>());
    assert!(!builder.is_full());
    builder.push(2, 1, "another");
    assert!(builder.is_full());
}

#[test]
fn foreign_or_corrupt_segments_are_rejected() {
    let bytes = encode(["one".to_owned(), "two".to_owned()]);
    assert!(Layout::parse(&bytes, SEED).is_some());
    assert!(Layout::parse(&bytes, SEED + 1).is_none(), "of another log");
    for at in 0..bytes.len() {
        let mut other = bytes.clone();
        other[at] ^= 1;
        assert!(Layout::parse(&other, SEED).is_none(), "byte {at}");
        assert!(Layout::parse(&bytes[..at], SEED).is_none(), "truncated at {at}");
    }
}

proptest! {
    /// Arbitrary content with a valid checksum.
    #[test]
    fn any_bytes_can_be_read(
        texts in prop::collection::vec("[a-c会议 ]{0,9}", 0..50),
        changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
        query in "[a-c会]{1,3}|\"[a-c] [a-c]\"",
    ) {
        let mut bytes = encode(texts);
        for (at, byte) in changes {
            let at = HEADER_BYTES + at.index(bytes.len() - HEADER_BYTES);
            bytes[at] = byte;
        }
        let crc = checksum(SEED, &bytes[HEADER_BYTES..]);
        bytes[12..HEADER_BYTES].copy_from_slice(&crc);
        if let Some(segment) = open(&bytes) {
            candidates(&segment, &query);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// The few short words have exact positions, and the others rounded ones. Queries are cut from the texts.
    #[test]
    fn every_match_is_a_candidate(
        texts in prop::collection::vec("(([abü]|[abü]|[a-cäß]{2,5}|[ab]{33,40}|[会议室]{1,3})[ ,-]){0,12}", 150),
        parts in prop::collection::vec((0..150_usize, 0..20_usize, 1..40_usize, any::<bool>()), 20),
    ) {
        let segment = open(&encode(texts.clone())).unwrap();
        for (text, start, length, quotes) in parts {
            let part: String = texts[text].chars().skip(start).take(length).collect();
            let query = if quotes { format!("\"{part}\"") } else { part };
            let Ok(Query { words, .. }) = Query::parse(&query, Filters::default()) else { continue };
            let found = candidates(&segment, &query).unwrap();
            for (index, text) in (10..).step_by(2).zip(&texts) {
                let is_candidate = found.iter().any(|block| block.contains(&index));
                prop_assert!(is_candidate || !words.all_match(text), "{query} in {text}");
            }
        }
    }
}
