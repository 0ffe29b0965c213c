//! A sparse bitmap of log indexes, used for the set of live entries.
//!
//! Invariants:
//! - ten million consecutive indexes take less than 2 MiB, and empty ranges take no memory;
//! - the representation does not depend on insertion order.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{collections::BTreeMap, fmt};

use crate::format::cursor::to_usize;

/// Indexes per block (512 bytes of bits).
const BLOCK_BITS: u64 = 4096;
const WORDS: usize = (BLOCK_BITS / 64) as usize;
/// Limit of the block table used by bulk inserts: 4 MiB for a billion entries.
const LISTED_BLOCKS_MAX: u64 = 1 << 18;

/// A set of indexes.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct IndexSet {
    /// The blocks by number; no block is empty.
    blocks: BTreeMap<u64, Box<[u64]>>,
    /// The subset that [`IndexSet::with_bulk`] has marked.
    bulk: Option<Box<Self>>,
}

impl IndexSet {
    /// Adds the indexes of `bulk` to a set of live entries, and marks them as bulk data, such as the content of files.
    /// The archive stores those apart from the others, so that erasing a small entry rewrites no bulk data. An entry
    /// should keep its mark for as long as it is live, or an erasure may have to rewrite every file.
    ///
    /// The first such set, even with an empty `bulk`, upgrades the archive to version 2, which release 0.4 cannot open.
    #[must_use]
    pub fn with_bulk(mut self, mut bulk: Self) -> Self {
        for (&block, marked) in &bulk.blocks {
            let words = self.blocks.entry(block).or_insert_with(|| vec![0; WORDS].into());
            words.iter_mut().zip(marked).for_each(|(word, marked)| *word |= marked);
        }
        bulk.bulk = None;
        self.bulk = Some(Box::new(bulk));
        self
    }

    /// Whether `index` is [marked](Self::with_bulk) as bulk data.
    #[must_use]
    pub fn is_bulk(&self, index: u64) -> bool {
        self.bulk.as_ref().is_some_and(|bulk| bulk.contains(index))
    }

    /// Whether [`IndexSet::with_bulk`] was called.
    pub(super) const fn has_marks(&self) -> bool {
        self.bulk.is_some()
    }

    /// The indexes after `after` that are marked as bulk data.
    pub(super) fn bulk_after(&self, after: u64) -> Self {
        let Some((bulk, first)) = self.bulk.as_ref().zip(after.checked_add(1)) else {
            return Self::default();
        };
        let block = locate(first).0;
        let blocks = bulk.blocks.range(block..).map(|(block, words)| (*block, words.clone()));
        let before = bulk.range(index_of(block, 0, 0), after).collect();
        Self { blocks: blocks.collect(), bulk: None }.without(&before)
    }

    /// The indexes that are not in `other`, without marks.
    pub(super) fn without(&self, other: &Self) -> Self {
        let blocks = self.blocks.iter().filter_map(|(block, words)| {
            let mut words = words.clone();
            let removed = other.blocks.get(block).into_iter().flatten();
            words.iter_mut().zip(removed).for_each(|(word, removed)| *word &= !removed);
            words.iter().any(|word| *word != 0).then_some((*block, words))
        });
        Self { blocks: blocks.collect(), bulk: None }
    }

    /// As [`IndexSet::without`], but the remaining indexes keep their marks.
    pub(super) fn excluding(&self, other: &Self) -> Self {
        let bulk = self.bulk.as_ref().map(|bulk| Box::new(bulk.without(other)));
        Self { bulk, ..self.without(other) }
    }

    /// Inserts an index.
    pub fn insert(&mut self, index: u64) {
        let (block, word, bit) = locate(index);
        let words = self.blocks.entry(block).or_insert_with(|| vec![0; WORDS].into());
        if let Some(word) = words.get_mut(word) {
            *word |= bit;
        }
    }

    /// Whether the set contains `index`.
    #[must_use]
    pub fn contains(&self, index: u64) -> bool {
        let (block, word, bit) = locate(index);
        let word = self.blocks.get(&block).and_then(|words| words.get(word));
        word.is_some_and(|word| word & bit != 0)
    }

    /// The first index of the set from `from` on.
    #[must_use]
    pub fn next(&self, from: u64) -> Option<u64> {
        let (first, word, bit) = locate(from);
        // Bits before `from` in its own word do not count.
        let mut skipped = word;
        let mut mask = !bit.wrapping_sub(1);
        for (&block, words) in self.blocks.range(first..) {
            if block != first {
                (skipped, mask) = (0, u64::MAX);
            }
            for (number, word) in words.iter().enumerate().skip(skipped) {
                let left = word & mask;
                mask = u64::MAX;
                if left != 0 {
                    return Some(index_of(block, number, left.trailing_zeros()));
                }
            }
        }
        None
    }

    /// The indexes of the set from `first` up to `last`, ascending.
    pub fn range(&self, first: u64, last: u64) -> impl Iterator<Item = u64> + '_ {
        let from = move |index| self.next(index).filter(|index| *index <= last);
        std::iter::successors(from(first), move |index| from(index.checked_add(1)?))
    }

    /// Counts the indexes in `first..=last`.
    #[must_use]
    pub fn count(&self, first: u64, last: u64) -> u64 {
        if first > last {
            return 0;
        }
        let ((first_block, first_word, first_bit), (last_block, last_word, last_bit)) =
            (locate(first), locate(last));
        let mut count = 0_u64;
        for (&block, words) in self.blocks.range(first_block..=last_block) {
            let from = if block == first_block { first_word } else { 0 };
            let to = if block == last_block { last_word } else { WORDS - 1 };
            for (number, word) in words.iter().enumerate().take(to.saturating_add(1)).skip(from) {
                let is_first = block == first_block && number == first_word;
                let is_last = block == last_block && number == last_word;
                let before = if is_first { first_bit.wrapping_sub(1) } else { 0 };
                let up_to = if is_last { last_bit | last_bit.wrapping_sub(1) } else { u64::MAX };
                count = count.saturating_add(u64::from((word & up_to & !before).count_ones()));
            }
        }
        count
    }
}

impl fmt::Debug for IndexSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = self.count(0, u64::MAX);
        write!(f, "{count} indexes from {:?} on", self.next(0))
    }
}

impl FromIterator<u64> for IndexSet {
    fn from_iter<I: IntoIterator<Item = u64>>(indexes: I) -> Self {
        let mut set = Self::default();
        set.extend(indexes);
        set
    }
}

impl Extend<u64> for IndexSet {
    fn extend<I: IntoIterator<Item = u64>>(&mut self, indexes: I) {
        // The indexes are unsorted, so use a table: a tree lookup for each one would dominate the cost.
        let mut by_number: Vec<Option<Box<[u64]>>> = Vec::new();
        indexes.into_iter().for_each(|index| {
            let (block, word, bit) = locate(index);
            if block >= LISTED_BLOCKS_MAX {
                return self.insert(index);
            }
            let number = to_usize(block);
            if by_number.len() <= number {
                by_number.resize(number.saturating_add(1), None);
            }
            let known = || self.blocks.remove(&block).unwrap_or_else(|| vec![0; WORDS].into());
            let words = by_number.get_mut(number).map(|words| words.get_or_insert_with(known));
            if let Some(word) = words.and_then(|words| words.get_mut(word)) {
                *word |= bit;
            }
        });
        self.blocks.extend((0..).zip(by_number).filter_map(|(block, words)| Some((block, words?))));
    }
}

/// Splits an index into block, word and bit mask.
fn locate(index: u64) -> (u64, usize, u64) {
    (index / BLOCK_BITS, to_usize(index % BLOCK_BITS / 64), 1 << (index % 64))
}

#[expect(clippy::arithmetic_side_effects, reason = "the inverse of `locate`")]
const fn index_of(block: u64, word: usize, bit: u32) -> u64 {
    block * BLOCK_BITS + word as u64 * 64 + bit as u64
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::{collection::vec, prelude::any, prop_assert_eq, prop_oneof, proptest};

    use super::*;

    proptest! {
        /// Covers any insertion order, and word and block boundaries.
        #[test]
        fn matches_btree_set(
            indexes in vec(prop_oneof![0..200_u64, 4_000..4_200_u64, any::<u64>()], 0..60),
            (first, last) in (prop_oneof![0..200_u64, any::<u64>()], any::<u64>()),
        ) {
            let model: BTreeSet<u64> = indexes.iter().copied().collect();
            let (some, more) = indexes.split_at(indexes.len() / 2);
            let mut set: IndexSet = some.iter().copied().collect();
            set.extend(more.iter().copied());
            let within: Vec<u64> =
                model.iter().copied().filter(|index| (first..=last).contains(index)).collect();
            prop_assert_eq!(set.range(first, last).collect::<Vec<_>>(), &within[..]);
            prop_assert_eq!(set.count(first, last), within.len() as u64);
            prop_assert_eq!(set.next(first), model.range(first..).next().copied());
            for index in model.iter().flat_map(|&index| [index, index.wrapping_add(1)]) {
                prop_assert_eq!(set.contains(index), model.contains(&index));
            }
            prop_assert_eq!(set, model.into_iter().rev().collect::<IndexSet>());
        }
    }

    proptest! {
        #[test]
        fn marks_divide_the_set(
            indexes in vec((prop_oneof![0..200_u64, 4_000..4_200_u64], any::<bool>()), 0..60),
            after in prop_oneof![0..200_u64, 4_000..4_200_u64, any::<u64>()],
        ) {
            let marked = |wanted| indexes.iter().filter(move |it| it.1 == wanted).map(|it| it.0);
            let bulk: BTreeSet<u64> = marked(true).filter(|index| *index > after).collect();
            let set = marked(false).collect::<IndexSet>().with_bulk(marked(true).collect());
            let others = indexes.iter().map(|it| it.0).filter(|index| !bulk.contains(index));
            prop_assert_eq!(set.bulk_after(after), bulk.iter().copied().collect());
            prop_assert_eq!(set.without(&set.bulk_after(after)), others.collect());
        }
    }

    #[test]
    fn ten_million_take_less_than_two_mebibytes() {
        let set: IndexSet = (1..=10_000_000).collect();
        assert_eq!(set.count(0, u64::MAX), 10_000_000);
        assert!(set.blocks.len() * WORDS * 8 < 2 << 20);
    }
}
