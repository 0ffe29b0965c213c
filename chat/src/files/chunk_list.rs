//! The log indexes of a file's chunks, in about one byte per chunk or less.
//!
//! The list is a sequence of tokens in LEB128. An even token `2 * gap` adds the index that is `gap` after the previous
//! one, where `gap` is at least 2. An odd token `2 * count + 1` adds the next `count` consecutive indexes.
//!
//! Invariant: the encoding is canonical, because two odd tokens are never adjacent.

use alloc::vec::Vec;
use core::{fmt, iter};

/// Ascending log indexes.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct ChunkList {
    tokens: Vec<u8>,
    /// The last index, or 0.
    last: u64,
    len: u32,
    /// Checkpoints store the tokens, not every index. Older releases cannot read that, so it needs a chunk that
    /// was added at [`LEVEL_15`](crate::limits::LEVEL_15).
    pub(crate) is_packed: bool,
}

impl ChunkList {
    /// The number of chunks.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.len as usize
    }

    /// Whether there is no chunk.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The index of the last chunk.
    #[must_use]
    pub fn last(&self) -> Option<u64> {
        (!self.is_empty()).then_some(self.last)
    }

    /// The indexes, in order.
    pub fn iter(&self) -> impl Iterator<Item = u64> {
        let runs = self.tokens().scan(0, |last, token| {
            let (gap, count) = run_of(token)?;
            let first = *last + gap;
            *last = first + (count - 1);
            Some(first..=*last)
        });
        runs.flatten()
    }

    pub(crate) fn tokens(&self) -> impl Iterator<Item = u128> {
        let encoded = self.tokens.split_inclusive(|byte| byte & 0x80 == 0);
        encoded.map(decode)
    }

    /// The number of indexes that a token adds.
    pub(crate) fn count_of(token: u128) -> u64 {
        run_of(token).map_or(0, |(_, count)| count)
    }

    /// Appends an index that is greater than all others.
    pub(crate) fn push(&mut self, index: u64) {
        let pushed = index.checked_sub(self.last).and_then(|gap| self.push_run(gap, 1));
        pushed.expect("chunks ascend, and a file has few");
    }

    /// Appends the indexes of a token. Returns `None` if it is invalid.
    pub(crate) fn push_token(&mut self, token: u128) -> Option<()> {
        let (gap, count) = run_of(token)?;
        self.push_run(gap, count)
    }

    /// Appends `count` indexes, each `gap` after the previous one. One of the two is 1.
    fn push_run(&mut self, gap: u64, count: u64) -> Option<()> {
        let last = self.last.checked_add(gap * count).filter(|last| *last > self.last)?;
        (self.last, self.len) = (last, self.len.checked_add(count.try_into().ok()?)?);
        let token = if gap > 1 {
            u128::from(gap) << 1
        } else {
            let before = self.pop_token_if(|token| token & 1 == 1).unwrap_or(1);
            before + (u128::from(count) << 1)
        };
        self.encode(token);
        Some(())
    }

    /// Removes the last index.
    pub(crate) fn pop(&mut self) {
        let Some((gap, count)) = self.pop_token_if(|_| true).and_then(run_of) else { return };
        (self.last, self.len) = (self.last - gap, self.len - 1);
        if count > 1 {
            self.encode(u128::from(count - 1) << 1 | 1);
        }
    }

    /// Releases the spare capacity of a complete list.
    pub(crate) fn shrink(&mut self) {
        self.tokens.shrink_to_fit();
    }

    fn pop_token_if(&mut self, holds: impl Fn(u128) -> bool) -> Option<u128> {
        let (_, earlier) = self.tokens.split_last()?;
        let start = earlier.iter().rposition(|byte| byte & 0x80 == 0).map_or(0, |end| end + 1);
        let token = Some(decode(self.tokens.get(start..)?)).filter(|token| holds(*token))?;
        self.tokens.truncate(start);
        Some(token)
    }

    fn encode(&mut self, token: u128) {
        let rests = iter::successors(Some(token), |rest| Some(rest >> 7).filter(|rest| *rest > 0));
        let byte = |rest: u128| rest.to_le_bytes()[0] & 0x7f | u8::from(rest > 0x7f) << 7;
        self.tokens.extend(rests.map(byte));
    }
}

fn decode(bytes: &[u8]) -> u128 {
    bytes.iter().rfold(0, |token, byte| token << 7 | u128::from(byte & 0x7f))
}

/// The gap and the count of a token.
fn run_of(token: u128) -> Option<(u64, u64)> {
    let number = u64::try_from(token >> 1).ok()?;
    Some(if token & 1 == 0 { (number, 1) } else { (1, number) })
}

impl FromIterator<u64> for ChunkList {
    fn from_iter<I: IntoIterator<Item = u64>>(indexes: I) -> Self {
        let mut list = Self::default();
        indexes.into_iter().for_each(|index| list.push(index));
        list
    }
}

impl fmt::Debug for ChunkList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prop_assert_eq, prop_oneof, proptest};

    use super::*;

    proptest! {
        /// A step of 0 removes the last index.
        #[test]
        fn matches_a_vector(steps in vec(prop_oneof![0..3_u64, 1..2_u64, 60..70_u64, 1..1_u64 << 55], 0..300)) {
            let (mut list, mut model) = (ChunkList::default(), Vec::new());
            for step in steps {
                if step == 0 {
                    list.pop();
                    model.pop();
                } else {
                    model.push(model.last().unwrap_or(&0) + step);
                    list.push(*model.last().unwrap());
                }
            }
            prop_assert_eq!((list.len(), list.last()), (model.len(), model.last().copied()));
            prop_assert_eq!(list.iter().collect::<Vec<_>>(), &model[..]);
            let mut copy = ChunkList::default();
            list.tokens().for_each(|token| copy.push_token(token).unwrap());
            prop_assert_eq!(&copy, &list);
            prop_assert_eq!(list, model.into_iter().collect());
        }
    }

    #[test]
    fn a_chunk_takes_at_most_a_byte_between_dozens_of_other_entries() {
        for (gap, bytes_max) in [(1, 10), (2, 17_010), (63, 17_010)] {
            let list: ChunkList = (0..17_000).map(|number| (1 << 40) + number * gap).collect();
            assert!(list.tokens.len() <= bytes_max, "{} bytes at {gap}", list.tokens.len());
        }
    }

    #[test]
    fn invalid_tokens_are_refused() {
        for token in [0, 1, u128::MAX, 1 << 40 | 1] {
            assert_eq!(ChunkList::default().push_token(token), None, "{token}");
        }
    }
}
