//! A persistent ordered set of rows of numbers, packed into a few bytes each.
//!
//! Rows are stored in chunks. A chunk's key is its first row, and its bytes are the other rows as varints. Each number
//! is relative to the previous row while all columns before it are equal, and absolute after that.
//!
//! The division into chunks depends on history, but does not affect comparison or iteration.

use alloc::vec::Vec;
use core::{fmt, mem, ops::Bound};

use crate::{messages::packed::put, persistent_map::Map, steps::step};

/// The size at which a chunk is full. A lookup decodes half a chunk on average.
const CHUNK_BYTES: usize = 112;
/// The bytes by which a chunk's allocation grows. Doubling it would waste a quarter of the memory.
const GROWTH_BYTES: usize = 16;

#[derive(Clone, Default)]
pub(crate) struct PackedSet<const N: usize> {
    chunks: Map<[u64; N], Vec<u8>>,
    /// The greatest row, so that appending decodes nothing.
    last: Option<[u64; N]>,
}

/// The rows of one chunk.
struct Rows<'a, const N: usize> {
    /// The row that was returned last, or the first one before that.
    row: [u64; N],
    is_at_start: bool,
    rest: &'a [u8],
}

impl<const N: usize> PackedSet<N> {
    pub(crate) const fn new() -> Self {
        Self { chunks: Map::new(), last: None }
    }

    pub(crate) const fn last(&self) -> Option<[u64; N]> {
        self.last
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = [u64; N]> {
        self.from([0; N])
    }

    /// The rows from `start` on.
    pub(crate) fn from(&self, start: [u64; N]) -> impl Iterator<Item = [u64; N]> {
        let is_past_end = Some(start) > self.last;
        let first = if is_past_end { start } else { self.chunk_of(start).unwrap_or(start) };
        let mut chunks = self.chunks.after(Bound::Included(&first)).map(Rows::of);
        chunks.next().map(|rows| rows.from(start)).into_iter().chain(chunks).flatten()
    }

    /// The rows from `start` on that have its first column.
    pub(crate) fn group_from(&self, start: [u64; N]) -> impl Iterator<Item = [u64; N]> {
        self.from(start).take_while(move |row| row[0] == start[0])
    }

    pub(crate) fn contains(&self, row: [u64; N]) -> bool {
        self.from(row).next() == Some(row)
    }

    /// The rows before `end`, descending.
    pub(crate) fn before(&self, end: [u64; N]) -> impl Iterator<Item = [u64; N]> {
        self.chunks.before(&end).rev().flat_map(move |chunk| {
            Vec::from_iter(Rows::of(chunk).take_while(|row| *row < end)).into_iter().rev()
        })
    }

    pub(crate) fn last_before(&self, end: [u64; N]) -> Option<[u64; N]> {
        Rows::of(self.chunks.before(&end).next_back()?).take_while(|row| *row < end).last()
    }

    /// Returns whether the row is new.
    pub(crate) fn insert(&mut self, row: [u64; N]) -> bool {
        if Some(row) > self.last {
            match self.chunks.last_value_mut().zip(self.last.replace(row)) {
                Some((bytes, last)) if bytes.len() < CHUNK_BYTES => encode(bytes, last, row),
                Some(_) | None => self.store(&[row]),
            }
            return true;
        }
        let first = self.chunk_of(row);
        if let Some(first) = first
            && let Some(bytes) = self.chunks.get_mut(&first)
            && bytes.len() < CHUNK_BYTES
        {
            return insert_into(bytes, first, row);
        }
        let mut rows = self.take(first.or_else(|| self.chunks.first().map(|(first, _)| *first)));
        let is_new = rows.binary_search(&row).map_err(|at| rows.insert(at, row)).is_err();
        self.store(&rows);
        is_new
    }

    /// Returns whether the row existed.
    pub(crate) fn remove(&mut self, row: [u64; N]) -> bool {
        if !self.contains(row) {
            return false;
        }
        let mut rows = self.take(self.chunk_of(row));
        rows.retain(|known| *known != row);
        self.store(&rows);
        if self.last == Some(row) {
            self.last = self.last_before(row);
        }
        true
    }

    /// The first row of the chunk that has or would have `row`, or `None` if it precedes all chunks.
    fn chunk_of(&self, row: [u64; N]) -> Option<[u64; N]> {
        self.chunks.last_where(|first, _| *first <= row).map(|(first, _)| *first)
    }

    /// Removes a chunk, and returns its rows.
    fn take(&mut self, first: Option<[u64; N]>) -> Vec<[u64; N]> {
        let chunk = first.and_then(|first| Some((first, self.chunks.remove(&first)?)));
        chunk.map_or_else(Vec::new, |(first, bytes)| Rows::of((&first, &bytes)).collect())
    }

    /// Stores ascending rows that lie between two chunks, in chunks that are not full.
    fn store(&mut self, rows: &[[u64; N]]) {
        let mut bytes = Vec::new();
        rows.windows(2).for_each(|pair| encode(&mut bytes, pair[0], pair[1]));
        if bytes.len() >= CHUNK_BYTES {
            rows.chunks(rows.len().div_ceil(2)).for_each(|half| self.store(half));
        } else if let Some(first) = rows.first() {
            self.chunks.insert(*first, bytes);
        }
    }
}

/// Inserts a row that does not precede the chunk's first one. Only it and its successor are encoded.
fn insert_into<const N: usize>(bytes: &mut Vec<u8>, first: [u64; N], row: [u64; N]) -> bool {
    let mut rows = Rows::of((&first, bytes));
    let (mut before, mut start) = (first, 0);
    let after = loop {
        match rows.next() {
            Some(known) if known == row => return false,
            Some(known) if known < row => (before, start) = (known, bytes.len() - rows.rest.len()),
            after => break after,
        }
    };
    let rest_bytes = rows.rest.len();
    bytes.drain(start..bytes.len() - rest_bytes);
    encode(bytes, before, row);
    if let Some(after) = after {
        encode(bytes, row, after);
    }
    bytes[start..].rotate_left(rest_bytes);
    true
}

fn encode<const N: usize>(bytes: &mut Vec<u8>, before: [u64; N], row: [u64; N]) {
    if bytes.capacity() - bytes.len() < GROWTH_BYTES / 2 {
        bytes.reserve_exact(bytes.capacity() - bytes.len() + GROWTH_BYTES);
    }
    let mut is_relative = true;
    for (before, number) in before.into_iter().zip(row) {
        put(bytes, if is_relative { number - before } else { number });
        is_relative &= number == before;
    }
}

impl<'a, const N: usize> Rows<'a, N> {
    fn of((first, bytes): (&[u64; N], &'a Vec<u8>)) -> Self {
        Self { row: *first, is_at_start: true, rest: bytes }
    }

    /// Skips the rows before `start`.
    fn from(mut self, start: [u64; N]) -> Self {
        self.is_at_start = self.find(|row| *row >= start).is_some();
        self
    }

    #[inline(always)]
    fn number(&mut self) -> Option<u64> {
        let (mut number, mut shift) = (0, 0_u32);
        loop {
            let byte = *self.rest.split_off_first()?;
            number |= u64::from(byte & 0x7f).wrapping_shl(shift);
            if byte < 0x80 {
                return Some(number);
            }
            shift = shift.wrapping_add(7);
        }
    }
}

impl<const N: usize> Iterator for Rows<'_, N> {
    type Item = [u64; N];

    // Every lookup decodes half a chunk. Inlining keeps the row in registers.
    #[inline(always)]
    fn next(&mut self) -> Option<[u64; N]> {
        step();
        if mem::take(&mut self.is_at_start) {
            return Some(self.row);
        }
        let mut is_relative = true;
        for column in 0..N {
            let number = self.number()?;
            self.row[column] = number.wrapping_add(if is_relative { self.row[column] } else { 0 });
            is_relative &= number == 0;
        }
        Some(self.row)
    }
}

/// Returns a column that was stored from a `u32`.
pub(crate) fn narrow(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

impl<const N: usize> PartialEq for PackedSet<N> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<const N: usize> Eq for PackedSet<N> {}

impl<const N: usize> fmt::Debug for PackedSet<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use proptest::{collection::vec, prelude::*};

    use super::*;

    fn number() -> impl Strategy<Value = u64> {
        prop_oneof![6 => 0..6_u64, 2 => 0..300_u64, 1 => any::<u64>(), 1 => Just(u64::MAX)]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(40))]
        #[test]
        fn agrees_with_a_tree(steps in vec((0..4_u8, [number(), number(), number()]), 0..1_500)) {
            let (mut set, mut model) = (PackedSet::new(), BTreeSet::new());
            for (kind, row) in steps {
                if kind == 0 {
                    let row = model.range(row..).next().copied().unwrap_or(row);
                    prop_assert_eq!(set.remove(row), model.remove(&row));
                } else {
                    prop_assert_eq!(set.insert(row), model.insert(row));
                }
                prop_assert!(set.from(row).take(3).eq(model.range(row..).take(3).copied()));
                prop_assert!(set.before(row).take(40).eq(model.range(..row).rev().take(40).copied()));
                prop_assert_eq!(set.last_before(row), model.range(..row).next_back().copied());
            }
            prop_assert!(set.iter().eq(model));
        }
    }

    #[test]
    fn a_reaction_takes_a_few_bytes_in_any_order() {
        const ROWS: u64 = 10_007;
        for (step, bytes_max) in [(1, 7), (ROWS - 1, 10), (3_001, 10)] {
            let mut set = PackedSet::new();
            (0..ROWS).for_each(|at| assert!(set.insert([at * step % ROWS * 2, 1, at % 1_000])));
            let sizes =
                set.chunks.values().map(|it| it.capacity() + size_of::<([u64; 3], Vec<u8>)>());
            assert!(sizes.sum::<usize>() as u64 <= bytes_max * ROWS, "in steps of {step}");
        }
    }
}
