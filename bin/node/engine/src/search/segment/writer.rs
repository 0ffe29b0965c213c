//! Builds and encodes a segment.
//!
//! Exact positions of all terms would take a quarter of the size of the text. They matter only for common terms,
//! which occur in nearly every block, so the rarer a term is, the more low bits of its positions are dropped.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use super::{GROUP_TERMS, LogRange, MAGIC, VERSION, checksum};
use crate::search::{
    postings::{put_postings, put_varint},
    terms::{DELIMITER, is_unspaced, terms},
};

/// Bytes of text after which a segment is closed.
pub(in crate::search) const SEGMENT_BYTES: usize = 16 << 20;
/// Distinct terms after which a segment is closed early, to limit the memory needed to build it.
pub(super) const TERMS_MAX: usize = 1 << 18;
/// Occurrences of terms, plus one per body, after which a segment is closed early for the same reason.
pub(super) const OCCURRENCES_MAX: u32 = 1 << 22;
/// Positions after which a block is closed.
const BLOCK_POSITIONS: u32 = 64;
/// The rounded positions of a term cover at most one in this many positions.
const COVERAGE_DIVISOR: u32 = 64;
/// Maximum bits dropped from a position. A search reads about `2^SHIFT_MAX` words for each hit of a rare term.
const SHIFT_MAX: u32 = 8;
/// Bits dropped from the positions of bigrams, if they dominate a segment. Each character is a term there, and finer
/// positions would take half the size of the text.
const BIGRAM_SHIFT: u32 = 11;

/// Builds a segment from the bodies in a range.
#[derive(Debug, Default)]
pub(in crate::search) struct SegmentBuilder {
    range: LogRange,
    /// The number of positions in use.
    positions: u32,
    pub(super) occurrences: u32,
    /// The first position and the first log index of each block.
    blocks: Vec<(u32, u64)>,
    /// The positions of each term, ascending.
    terms: HashMap<Box<str>, Vec<u32>, RandomState>,
}

impl SegmentBuilder {
    pub(in crate::search) fn after(after: u64) -> Self {
        Self { range: LogRange { after, upto: after, ..LogRange::default() }, ..Self::default() }
    }

    /// Whether the segment is full.
    pub(in crate::search) fn is_full(&self) -> bool {
        self.range.bytes >= SEGMENT_BYTES as u64
            || self.terms.len() >= TERMS_MAX
            || self.occurrences >= OCCURRENCES_MAX
    }

    /// Adds the body at `index`. `checksum` is that of its entry.
    pub(in crate::search) fn push(&mut self, index: u64, checksum: u32, text: &str) {
        let first = self.positions;
        let is_full = |(start, _): &(u32, u64)| first.saturating_sub(*start) >= BLOCK_POSITIONS;
        if self.blocks.last().is_none_or(is_full) {
            self.blocks.push((first, index));
        }
        let range = &mut self.range;
        (range.upto, range.last) = (index, (index, checksum));
        range.bodies = range.bodies.saturating_add(1);
        range.bytes = range.bytes.saturating_add(text.len() as u64);
        let words = terms(text, |word, term| {
            let position = first.saturating_add(word);
            self.occurrences = self.occurrences.saturating_add(1);
            match self.terms.get_mut(term) {
                Some(positions) => positions.push(position),
                None => drop(self.terms.insert(term.into(), vec![position])),
            }
        });
        self.positions = first.saturating_add(words).saturating_add(1);
        self.occurrences = self.occurrences.saturating_add(1);
    }

    /// Encodes the segment, which covers all entries up to `upto`.
    pub(in crate::search) fn finish(self, upto: u64, seed: u32) -> (LogRange, Vec<u8>) {
        let range = LogRange { upto: upto.max(self.range.upto), ..self.range };
        let is_mostly_bigrams = self.occurrences / 2 > self.positions;
        let mut list: Vec<_> = self.terms.into_iter().collect();
        list.sort_unstable();
        let (mut terms, mut groups, mut postings) =
            (String::from(DELIMITER), Vec::new(), Vec::new());
        for (at, (term, positions)) in list.into_iter().enumerate() {
            if at.is_multiple_of(GROUP_TERMS) {
                groups.extend_from_slice(&length(terms.len()).to_le_bytes());
                groups.extend_from_slice(&length(postings.len()).to_le_bytes());
            }
            terms.push_str(&term);
            terms.push(DELIMITER);
            let shift = if is_mostly_bigrams && is_unspaced(&term) {
                BIGRAM_SHIFT
            } else {
                shift(length(positions.len()), self.positions)
            };
            put_postings(&mut postings, positions, shift, self.positions);
        }
        let mut body = Vec::new();
        let LogRange { after, upto, bodies, last, bytes } = range;
        for number in [after, upto, bodies, last.0, last.1.into(), bytes, self.positions.into()] {
            put_varint(&mut body, number);
        }
        for section in [&encode_blocks(&self.blocks), terms.as_bytes(), &groups, &postings] {
            put_varint(&mut body, section.len() as u64);
            body.extend_from_slice(section);
        }
        (range, [&MAGIC[..], &VERSION.to_le_bytes(), &checksum(seed, &body), &body].concat())
    }
}

/// Returns the bits to drop from the positions of a term that has `count` of `total` positions.
fn shift(count: u32, total: u32) -> u32 {
    let cell = (total / COVERAGE_DIVISOR).checked_div(count);
    cell.and_then(u32::checked_ilog2).unwrap_or(0).min(SHIFT_MAX)
}

fn encode_blocks(blocks: &[(u32, u64)]) -> Vec<u8> {
    let (mut bytes, mut before) = (Vec::new(), (0, 0));
    for &(position, index) in blocks {
        put_varint(&mut bytes, position.saturating_sub(before.0).into());
        put_varint(&mut bytes, index.saturating_sub(before.1));
        before = (position, index);
    }
    bytes
}

/// Converts a length. Segments are far smaller than 4 GiB.
fn length(length: usize) -> u32 {
    u32::try_from(length).unwrap_or(u32::MAX)
}
