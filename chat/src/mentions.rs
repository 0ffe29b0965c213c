//! Storage for mentions.

use alloc::vec::Vec;
use core::ops::Bound;

use crate::persistent_map::Map;

/// The pseudo-ordinal for a mention of everyone in the conversation.
pub(crate) const EVERYONE: u32 = u32::MAX;

/// The mentions of a conversation, as pairs of `seq` and account ordinal.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Mentions(Map<(u64, u32), ()>);

impl Mentions {
    pub(crate) const fn new() -> Self {
        Self(Map::new())
    }

    /// Iterates over the mentions from `seq` on.
    pub(crate) fn from(&self, seq: u64) -> impl Iterator<Item = (u64, u32)> {
        self.0.after(Bound::Included(&(seq, 0))).map(|(mention, ())| *mention)
    }

    /// The ordinals that a message mentions.
    pub(crate) fn of(&self, seq: u64) -> impl Iterator<Item = u32> {
        self.from(seq).take_while(move |(of, _)| *of == seq).map(|(_, who)| who)
    }

    /// Returns whether the mention is new.
    pub(crate) fn add(&mut self, seq: u64, who: u32) -> bool {
        self.0.insert((seq, who), ()).is_none()
    }

    pub(crate) fn forget(&mut self, seq: u64) {
        for who in self.of(seq).collect::<Vec<_>>() {
            self.0.remove(&(seq, who));
        }
    }
}
