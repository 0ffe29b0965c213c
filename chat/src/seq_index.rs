//! An index from account ordinals to messages of one conversation. It is derived data and is not checkpointed.

use alloc::vec::Vec;

use crate::packed_set::PackedSet;

/// Pairs of ordinal and `seq`.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct SeqIndex(PackedSet<2>);

impl SeqIndex {
    pub(crate) const fn new() -> Self {
        Self(PackedSet::new())
    }

    /// Builds an index from pairs in any order. It sorts them first, because appending is much faster than inserting.
    pub(crate) fn of(pairs: impl Iterator<Item = (u32, u64)>) -> Self {
        let (mut pairs, mut index) = (Vec::from_iter(pairs), Self::new());
        pairs.sort_unstable();
        pairs.into_iter().for_each(|(ordinal, seq)| index.insert(ordinal, seq));
        index
    }

    pub(crate) fn insert(&mut self, ordinal: u32, seq: u64) {
        self.0.insert([ordinal.into(), seq]);
    }

    pub(crate) fn remove(&mut self, ordinal: u32, seq: u64) {
        self.0.remove([ordinal.into(), seq]);
    }

    /// The ordinal's messages after `seq`, in order.
    pub(crate) fn after(&self, ordinal: u32, seq: u64) -> impl Iterator<Item = u64> {
        self.0.group_from([ordinal.into(), seq.saturating_add(1)]).map(|[_, seq]| seq)
    }

    /// The ordinal's last message before `seq`.
    pub(crate) fn last_before(&self, ordinal: u32, seq: u64) -> Option<u64> {
        let [of, seq] = self.0.last_before([ordinal.into(), seq])?;
        (of == u64::from(ordinal)).then_some(seq)
    }
}
