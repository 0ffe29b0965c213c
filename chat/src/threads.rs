//! Storage for threads.

use core::ops::Bound;

use crate::persistent_map::Map;

/// The threads of a conversation. A thread holds a root message and its direct and indirect replies.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Threads {
    /// The thread root of each reply. Deleted replies stay, so that replies to them remain in the thread.
    roots: Map<u64, u64>,
    /// The author ordinal of each undeleted reply, by root and `seq`.
    replies: Map<(u64, u64), u32>,
}

impl Threads {
    pub(crate) const fn new() -> Self {
        Self { roots: Map::new(), replies: Map::new() }
    }

    /// The root of a reply's thread.
    pub(crate) fn root_of(&self, seq: u64) -> Option<u64> {
        self.roots.get(&seq).copied()
    }

    /// A thread's replies, with their author ordinals.
    pub(crate) fn replies(&self, first: u64) -> impl Iterator<Item = (u64, u32)> {
        let replies = self.replies.after(Bound::Included(&(first, 0)));
        let here = replies.take_while(move |((of, _), _)| *of == first);
        here.map(|((_, seq), who)| (*seq, *who))
    }

    /// Adds a reply, and returns the root of its thread.
    pub(crate) fn add(&mut self, seq: u64, answered: u64, author: u32) -> u64 {
        let first = self.root_of(answered).unwrap_or(answered);
        self.put(seq, first, Some(author));
        first
    }

    /// Adds a reply to the thread of `first`; `author` is `None` for a deleted reply. Returns whether it is new.
    pub(crate) fn put(&mut self, seq: u64, first: u64, author: Option<u32>) -> bool {
        if let Some(author) = author {
            self.replies.insert((first, seq), author);
        }
        self.roots.insert(seq, first).is_none()
    }

    /// All replies, including deleted ones, with their thread roots.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, u64)> {
        self.roots.iter().map(|(seq, first)| (*seq, *first))
    }

    pub(crate) fn forget(&mut self, seq: u64) {
        if let Some(first) = self.root_of(seq) {
            self.replies.remove(&(first, seq));
        }
    }
}
