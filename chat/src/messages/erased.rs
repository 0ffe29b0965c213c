//! The authors whose messages count as deleted, although the [cleanup](crate::cleanup) has not reached all of them.

use alloc::vec::Vec;

use crate::messages::packed::Post;

/// Each author's ordinal, ascending, and the conversation's last `seq` at the erasure. An import may add later messages.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct ErasedAuthors(Vec<(u32, u64)>);

impl ErasedAuthors {
    pub(crate) const fn new() -> Self {
        Self(Vec::new())
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (u32, u64)> {
        self.0.iter().copied()
    }

    /// The last `seq` up to which the author's messages are erased, or 0.
    #[inline]
    pub(crate) fn upto(&self, author: u32) -> u64 {
        self.0.binary_search_by_key(&author, |it| it.0).map_or(0, |at| self.0[at].1)
    }

    #[inline]
    pub(crate) fn covers(&self, author: u32, seq: u64) -> bool {
        seq <= self.upto(author)
    }

    /// Returns the message as readers see it.
    #[inline]
    pub(crate) fn shown(&self, post: Post) -> Post {
        if self.covers(post.author, post.seq) { post.deleted() } else { post }
    }

    /// Replaces [`upto`](Self::upto).
    pub(crate) fn set(&mut self, author: u32, upto: u64) {
        self.0.retain(|it| it.0 != author);
        if upto > 0 {
            self.0.insert(self.0.partition_point(|it| it.0 < author), (author, upto));
        }
    }
}
