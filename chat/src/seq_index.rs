//! An index from account ordinals to messages of one conversation. It is derived data and is not checkpointed.

use core::ops::Bound;

use crate::persistent_map::Map;

/// A set of `seq`s for each ordinal. Each set is its own map, so new messages are appended. No set is empty.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct SeqIndex(Map<u32, Map<u64, ()>>);

impl SeqIndex {
    pub(crate) const fn new() -> Self {
        Self(Map::new())
    }

    pub(crate) fn insert(&mut self, ordinal: u32, seq: u64) {
        if let Some(seqs) = self.0.get_mut(&ordinal) {
            seqs.insert(seq, ());
        } else {
            let mut seqs = Map::new();
            seqs.insert(seq, ());
            self.0.insert(ordinal, seqs);
        }
    }

    pub(crate) fn remove(&mut self, ordinal: u32, seq: u64) {
        let Some(seqs) = self.0.get_mut(&ordinal) else { return };
        seqs.remove(&seq);
        if seqs.len() == 0 {
            self.0.remove(&ordinal);
        }
    }

    /// The ordinal's messages after `seq`, in order.
    pub(crate) fn after(&self, ordinal: u32, seq: u64) -> impl Iterator<Item = u64> {
        let seqs = self.0.get(&ordinal).map(|seqs| seqs.after(Bound::Excluded(&seq)));
        seqs.into_iter().flatten().map(|(seq, ())| *seq)
    }

    /// The ordinal's last message before `seq`.
    pub(crate) fn last_before(&self, ordinal: u32, seq: u64) -> Option<u64> {
        self.0.get(&ordinal)?.before(&seq).next_back().map(|(seq, ())| *seq)
    }
}
