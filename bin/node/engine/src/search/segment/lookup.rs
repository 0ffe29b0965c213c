//! Evaluates a query in one segment.
//!
//! A phrase may start where each of its words occurs at the right distance. A block is a candidate if every required
//! word or phrase may start in it.

use std::ops::Range;

use fixedbitset::FixedBitSet;
use memchr::{memchr_iter, memmem};

use super::{Layout, Segment};
use crate::search::{
    clamp,
    paged_file::PageReader,
    postings::{Postings, take_varint},
    terms::{Clause, DELIMITER, Pattern},
};

/// The state of one query in one segment. Its methods return `None` if the file is unreadable or malformed.
struct Lookup<'a> {
    layout: &'a Layout,
    terms: &'a [u8],
    groups: PageReader<'a>,
    postings: PageReader<'a>,
}

/// A run of consecutive message bodies.
struct Block {
    positions: Range<usize>,
    indexes: Range<u64>,
}

impl Segment {
    /// Returns the log ranges that may satisfy all `clauses`, or `None` if the file is unreadable or corrupt.
    /// `buffer` is reused for the terms, because allocating it would cost as much as reading them.
    pub(in crate::search) fn candidates(
        &self,
        clauses: &[Clause],
        buffer: &mut Vec<u8>,
    ) -> Option<Vec<Range<u64>>> {
        let (mut terms, mut groups, mut postings) = (self.file.reader(buffer), vec![], vec![]);
        let mut lookup = Lookup {
            layout: &self.layout,
            terms: terms.read(self.layout.terms.clone())?,
            groups: self.file.reader(&mut groups),
            postings: self.file.reader(&mut postings),
        };
        let mut blocks = None;
        for clause in clauses {
            let mut starts = FixedBitSet::default();
            for patterns in clause {
                starts.union_with(&lookup.starts_of_all(patterns)?);
            }
            if starts.is_clear() {
                return Some(Vec::new());
            }
            let mut remaining = blocks.or_else(|| self.blocks())?;
            remaining.retain(|block| {
                starts.contains_any_in_range(clamp(block.positions.clone(), starts.len()))
            });
            if remaining.is_empty() {
                return Some(Vec::new());
            }
            blocks = Some(remaining);
        }
        Some(blocks.or_else(|| self.blocks())?.into_iter().map(|block| block.indexes).collect())
    }

    fn blocks(&self) -> Option<Vec<Block>> {
        let mut buffer = Vec::new();
        let mut reader = self.file.reader(&mut buffer);
        let mut bytes = reader.read(self.layout.blocks.clone())?;
        let (mut blocks, mut position, mut index) = (Vec::<Block>::new(), 0_usize, 0_u64);
        while !bytes.is_empty() {
            position = position.checked_add(usize::try_from(take_varint(&mut bytes)?).ok()?)?;
            index = index.checked_add(take_varint(&mut bytes)?)?;
            if let Some(previous) = blocks.last_mut() {
                (previous.positions.end, previous.indexes.end) = (position, index);
            }
            blocks.push(Block { positions: position..usize::MAX, indexes: index..u64::MAX });
        }
        Some(blocks)
    }
}

impl Lookup<'_> {
    /// Returns the positions at which a needle with all these patterns may start.
    fn starts_of_all(&mut self, patterns: &[Pattern]) -> Option<FixedBitSet> {
        let (first, others) = patterns.split_first()?;
        let mut starts = self.starts_of(first)?;
        for pattern in others {
            if starts.is_clear() {
                break;
            }
            starts.intersect_with(&self.starts_of(pattern)?);
        }
        Some(starts)
    }

    /// Returns the positions at which a needle with this pattern may start.
    fn starts_of(&mut self, Pattern { text, word }: &Pattern) -> Option<FixedBitSet> {
        let (terms, total) = (self.terms, self.layout.positions);
        let (mut starts, mut previous) = (None, None);
        let finder = memmem::Finder::new(text);
        for at in finder.find_iter(terms) {
            let term = self.term_at(at.saturating_add(text.starts_with(DELIMITER).into()))?;
            // A term may contain the pattern several times.
            if previous.replace(term.clone()).as_ref() == Some(&term) {
                continue;
            }
            let starts = starts.get_or_insert_with(|| FixedBitSet::with_capacity(total as usize));
            let (group, number) = term;
            let mut lists = self.postings.read(group)?;
            let postings = std::iter::from_fn(|| Postings::take(&mut lists)).nth(number)?;
            postings.for_each(total, |Range { start, end }| {
                let range = start.saturating_sub(*word)..end.saturating_sub(*word);
                starts.insert_range(clamp(range, starts.len()));
            })?;
        }
        Some(starts.unwrap_or_default())
    }

    /// Locates the term at this offset. Returns the byte range of its group's postings, and its number in the group.
    fn term_at(&mut self, at: usize) -> Option<(Range<usize>, usize)> {
        let (offsets, _) = self.groups.read(self.layout.groups.clone())?.as_chunks::<4>();
        let (groups, _) = offsets.as_chunks::<2>();
        let offset = |bytes: &[u8; 4]| u32::from_le_bytes(*bytes) as usize;
        let next = groups.partition_point(|[terms, _]| offset(terms) <= at);
        let [terms, postings] = groups.get(next.checked_sub(1)?)?;
        let number = memchr_iter(b'\n', self.terms.get(offset(terms)..at)?).count();
        let section = &self.layout.postings;
        let in_file = |postings| section.start.saturating_add(offset(postings));
        let end = groups.get(next).map_or(section.end, |[_, postings]| in_file(postings));
        Some((in_file(postings)..end, number))
    }
}
