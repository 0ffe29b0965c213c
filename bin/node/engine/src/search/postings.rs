//! Posting lists: the word positions of one term in a segment, as Golomb-Rice coded gaps.
//!
//! ```text
//! | count × 16 + shift | length in bytes | gap | gap | ...
//! ```
//!
//! A list stores `position >> shift`, so each number stands for a cell of `2^shift` positions. The first two fields
//! are LEB128 varints. A gap is its high part in unary, as zeros and then a one, followed by its low bits. Bits fill
//! each byte from the least significant one.
//!
//! Invariants: the decoded cells cover every encoded position, and no input causes a panic.

#![warn(clippy::indexing_slicing)]

use std::ops::Range;

const SHIFT_BITS: u32 = 4;
/// The number of valid bits that [`peek`] returns.
const PEEK_BITS: u32 = 56;

/// An encoded posting list.
#[derive(Clone, Copy, Debug)]
pub(super) struct Postings<'a> {
    count: u32,
    shift: u32,
    gaps: &'a [u8],
}

/// Appends the posting list for `positions`, which ascend and are below `total`. `shift` is below 16.
pub(super) fn put_postings(to: &mut Vec<u8>, mut positions: Vec<u32>, shift: u32, total: u32) {
    positions.iter_mut().for_each(|position| *position >>= shift);
    positions.dedup();
    let count = u32::try_from(positions.len()).unwrap_or(u32::MAX);
    let low_bits = low_bits(count, shift, total);
    let (mut gaps, mut next) = (BitWriter::default(), 0);
    for cell in positions {
        let gap = cell - next;
        gaps.put(0, gap >> low_bits);
        gaps.put((gap & ((1 << low_bits) - 1)) << 1 | 1, low_bits + 1);
        next = cell + 1;
    }
    let gaps = gaps.finish();
    put_varint(to, u64::from(count) << SHIFT_BITS | u64::from(shift));
    put_varint(to, gaps.len() as u64);
    to.extend_from_slice(&gaps);
}

/// Returns the Rice parameter: the logarithm of the mean gap.
fn low_bits(count: u32, shift: u32, total: u32) -> u32 {
    (total >> shift).checked_div(count).and_then(u32::checked_ilog2).unwrap_or(0)
}

impl<'a> Postings<'a> {
    /// Consumes a posting list without decoding its gaps.
    pub(super) fn take(bytes: &mut &'a [u8]) -> Option<Self> {
        let head = u32::try_from(take_varint(bytes)?).ok()?;
        let length = usize::try_from(take_varint(bytes)?).ok()?;
        let gaps = bytes.split_off(..length)?;
        Some(Self { count: head >> SHIFT_BITS, shift: head % (1 << SHIFT_BITS), gaps })
    }

    /// Calls `each` with the positions of every cell, ascending. Returns `None` if the list is malformed.
    pub(super) fn for_each(self, total: u32, mut each: impl FnMut(Range<usize>)) -> Option<()> {
        let low_bits = low_bits(self.count, self.shift, total);
        let (mut at, mut next) = (0, 0_u64);
        for _ in 0..self.count {
            let (mut high, mut bits) = (0, peek(self.gaps, at)?);
            // Skip zeros until the rest of the gap is within the peeked bits.
            while bits.trailing_zeros() + 1 + low_bits > PEEK_BITS {
                let zeros = bits.trailing_zeros().min(PEEK_BITS);
                (high, at) = (high + u64::from(zeros), at + zeros as usize);
                bits = peek(self.gaps, at)?;
            }
            let zeros = bits.trailing_zeros();
            let low = bits >> (zeros + 1) & ((1 << low_bits) - 1);
            at += (zeros + 1 + low_bits) as usize;
            let cell = next.checked_add((high + u64::from(zeros)) << low_bits | low)?;
            let start = usize::try_from(cell).ok().filter(|_| cell < total.into())? << self.shift;
            each(start..start + (1 << self.shift));
            next = cell + 1;
        }
        Some(())
    }
}

/// Returns [`PEEK_BITS`] or more bits from the bit offset `at`, padded with zeros. Returns `None` beyond the end.
#[inline]
fn peek(bytes: &[u8], at: usize) -> Option<u64> {
    let rest = bytes.get(at / 8..).filter(|rest| !rest.is_empty())?;
    let word = match rest.first_chunk() {
        Some(word) => u64::from_le_bytes(*word),
        None => rest.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte)),
    };
    Some(word >> (at % 8))
}

#[derive(Debug, Default)]
struct BitWriter {
    bytes: Vec<u8>,
    /// The bits that do not yet fill a byte, and their number.
    pending: u64,
    pending_bits: u32,
}

impl BitWriter {
    /// Appends `value` as `bits` bits.
    fn put(&mut self, value: u32, bits: u32) {
        self.pending |= u64::from(value) << self.pending_bits;
        self.pending_bits += bits;
        while self.pending_bits >= u8::BITS {
            let [low, ..] = self.pending.to_le_bytes();
            self.bytes.push(low);
            self.pending >>= u8::BITS;
            self.pending_bits -= u8::BITS;
        }
    }

    fn finish(mut self) -> Vec<u8> {
        self.put(0, u8::BITS - 1);
        self.bytes
    }
}

pub(super) fn put_varint(to: &mut Vec<u8>, mut number: u64) {
    loop {
        let [low, ..] = number.to_le_bytes();
        number >>= 7;
        if number == 0 {
            to.push(low);
            return;
        }
        to.push(low | 0x80);
    }
}

/// Consumes a varint.
pub(super) fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let byte = *bytes.split_off_first()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    const TOTAL: u32 = 1 << 22;

    proptest! {
        /// Clustered positions with a few outliers give unary parts that are longer than a machine word.
        #[test]
        fn decoded_cells_are_those_of_the_positions(
            positions in prop::collection::btree_set(prop_oneof![50 => 0..300_u32, 1 => 0..TOTAL], 1..150),
            shift in 0..12_u32,
        ) {
            let mut bytes = Vec::new();
            put_postings(&mut bytes, positions.iter().copied().collect(), shift, TOTAL);
            let (mut rest, mut cells) = (&bytes[..], Vec::new());
            Postings::take(&mut rest).unwrap().for_each(TOTAL, |cell| cells.push(cell)).unwrap();
            let starts: BTreeSet<_> = positions.iter().map(|at| (at >> shift << shift) as usize).collect();
            prop_assert_eq!(cells, starts.iter().map(|at| *at..at + (1 << shift)).collect::<Vec<_>>());
            prop_assert!(rest.is_empty());
        }

        #[test]
        fn any_bytes_can_be_decoded(gaps in any::<Vec<u8>>(), count in 0..99_u32, shift in 0..16_u32, total: u32) {
            Postings { count, shift, gaps: &gaps }.for_each(total, drop);
        }
    }
}
