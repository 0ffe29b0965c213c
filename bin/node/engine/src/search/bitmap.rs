//! A bitmap with range operations.

use std::{mem, ops::Range};

const WORD_BITS: usize = u64::BITS as usize;

/// A set of small numbers. Numbers beyond its size are ignored.
#[derive(Clone, Debug, Default)]
pub(super) struct Bitmap(Vec<u64>);

impl Bitmap {
    /// Creates an empty set for the numbers below `size`.
    pub(super) fn new(size: usize) -> Self {
        Self(vec![0; size.div_ceil(WORD_BITS)])
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.iter().all(|word| *word == 0)
    }

    #[inline]
    pub(super) fn insert(&mut self, range: Range<usize>) {
        for (at, mask) in self.masks(range) {
            self.0[at] |= mask;
        }
    }

    /// Whether the set contains a number in `range`.
    #[inline]
    pub(super) fn overlaps(&self, range: Range<usize>) -> bool {
        self.masks(range).any(|(at, mask)| self.0[at] & mask != 0)
    }

    /// Adds the numbers in `other`, growing if necessary.
    pub(super) fn unite(&mut self, mut other: Self) {
        if self.0.len() < other.0.len() {
            mem::swap(self, &mut other);
        }
        self.0.iter_mut().zip(other.0).for_each(|(word, other)| *word |= other);
    }

    /// Removes the numbers that are not in `other`.
    pub(super) fn intersect(&mut self, other: &Self) {
        self.0.truncate(other.0.len());
        self.0.iter_mut().zip(&other.0).for_each(|(word, other)| *word &= other);
    }

    /// Returns the words that `range` touches, each with the mask of its bits in the range.
    #[inline]
    fn masks(&self, range: Range<usize>) -> impl Iterator<Item = (usize, u64)> + use<> {
        let (start, end) = (range.start, range.end.min(self.0.len() * WORD_BITS));
        let words = if start < end { start / WORD_BITS..end.div_ceil(WORD_BITS) } else { 0..0 };
        words.map(move |at| {
            let below = start.saturating_sub(at * WORD_BITS);
            let above = ((at + 1) * WORD_BITS).saturating_sub(end);
            (at, u64::MAX << below & u64::MAX >> above)
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn overlaps_exactly_the_inserted_ranges(
            inserted in (0..300_usize, 0..300_usize),
            probed in (0..300_usize, 0..300_usize),
        ) {
            let mut bitmap = Bitmap::new(256);
            bitmap.insert(inserted.0..inserted.1);
            let expected = inserted.0.max(probed.0) < inserted.1.min(probed.1).min(256);
            prop_assert_eq!(bitmap.overlaps(probed.0..probed.1), expected);
            prop_assert_eq!(bitmap.is_empty(), inserted.0 >= inserted.1.min(256));
        }
    }
}
