//! The messages of a conversation, without their bodies, packed into about ten bytes each.
//!
//! `seq` numbers messages from 1, without gaps. Ids and times increase strictly with it. A deleted message keeps
//! only its `seq`, id, time and author.
//!
//! Messages are stored in independently packed chunks, so reading one message decodes one chunk. Each full block of
//! chunks has a summary, which lets searches and unread counts skip it.
//!
//! The messages of [erased authors](ErasedAuthors) are returned as deleted, except by [`Chunk`] and where a method
//! speaks of *stored* messages.

use alloc::{sync::Arc, vec::Vec};
use core::{
    iter, mem,
    ops::{Bound, RangeInclusive},
};

use crate::{
    apply::Entry,
    id::MessageId,
    limits::shrinkable,
    messages::{
        erased::ErasedAuthors,
        packed::{Authors, PACKED_BYTES_MAX, Post, Unpacked, pack},
    },
    persistent_map::Map,
};

/// Messages in a full chunk.
pub(crate) const CHUNK_MESSAGES: u64 = 32;
/// Messages in a block.
const BLOCK_MESSAGES: u64 = shrinkable(128) as u64 * CHUNK_MESSAGES;

/// All messages of a conversation, in order.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Posts {
    /// The full chunks, by the `seq` of their first message.
    full: Map<u64, Chunk>,
    /// The messages after the full chunks: fewer than [`CHUNK_MESSAGES`].
    open: Chunk,
    /// The full blocks, by the `seq` of their first message.
    blocks: Map<u64, Block>,
    /// The number of messages.
    count: u64,
    /// The last message, cached because it is read most often.
    last: Option<Post>,
    pub(crate) erased: ErasedAuthors,
}

/// A summary of one author's messages in a conversation.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct Authorship {
    /// `seq` of the first message.
    pub(crate) first: u64,
    /// The number of messages, including deleted ones.
    pub(crate) count: u64,
}

/// A run of consecutive messages.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Chunk {
    /// The index of the chunk's first message.
    first: u64,
    /// The highest log index that holds a body of these messages.
    newest: u64,
    /// Bitmap of the deleted messages; see [`bit`].
    deleted: u32,
    bytes: Vec<u8>,
}

/// A summary of [`BLOCK_MESSAGES`] consecutive messages.
#[derive(Clone, Debug, Eq, PartialEq)]
struct Block {
    /// A range of log indexes that contains all their bodies.
    texts: RangeInclusive<u64>,
    deleted: u64,
    /// The ordinal of each author of undeleted messages, ascending, and their number.
    authors: Arc<Vec<(u32, u32)>>,
}

impl Block {
    fn count_by(&self, author: u32) -> u64 {
        let found = self.authors.binary_search_by_key(&author, |it| it.0);
        found.map_or(0, |at| self.authors[at].1.into())
    }
}

impl Posts {
    /// The `seq` of the last message; 0 when there is none.
    pub(crate) const fn last_seq(&self) -> u64 {
        self.count
    }

    /// The index of the last message; 0 when there is none.
    pub(crate) fn last_index(&self) -> u64 {
        self.end().0
    }

    /// Index and log time of the last message; 0 when there is none.
    fn end(&self) -> (u64, u64) {
        self.last.map_or((0, 0), |post| (post.index, post.time_us))
    }

    pub(crate) fn get(&self, seq: u64) -> Option<Post> {
        if seq == self.count {
            return self.last.map(|post| self.erased.shown(post));
        }
        self.after(seq.checked_sub(1)?).next()
    }

    /// Whether each of `seqs` is stored as an undeleted message. Decodes no chunk.
    pub(crate) fn have_texts(&self, mut seqs: impl Iterator<Item = u64>) -> bool {
        let mut known = None;
        seqs.all(|seq| {
            known = known.filter(|&(first, _)| (first..first + CHUNK_MESSAGES).contains(&seq));
            known = known.or_else(|| self.chunks(seq.checked_sub(1)?, seq).next());
            seq <= self.count && known.is_some_and(|(_, chunk)| chunk.deleted & bit(seq) == 0)
        })
    }

    /// The stored author of each of `seqs`: `None` for a missing message, `Some(None)` for a deleted one. If `seqs`
    /// ascends, no chunk is read twice.
    pub(crate) fn authors(
        &self,
        seqs: impl Iterator<Item = u64>,
    ) -> impl Iterator<Item = Option<Option<u32>>> {
        // The `seq` after the previous lookup, and the rest of that lookup's chunk.
        let (mut next, mut rest) = (0, Authors::of(&[]));
        seqs.map(move |seq| {
            (1..=self.count).contains(&seq).then_some(())?;
            if seq < next || next == 0 || first_of(seq) != first_of(next - 1) {
                let (first, chunk) = self.chunks(seq - 1, seq).next()?;
                (next, rest) = (first, Authors::of(&chunk.bytes));
            }
            let passed = usize::try_from(seq - mem::replace(&mut next, seq + 1)).ok()?;
            rest.nth(passed)
        })
    }

    /// The messages after `seq`.
    pub(crate) fn after(&self, seq: u64) -> impl Iterator<Item = Post> {
        self.stored_after(seq).map(|post| self.erased.shown(post))
    }

    fn stored_after(&self, seq: u64) -> impl Iterator<Item = Post> {
        let messages = self.chunks(seq, u64::MAX).flat_map(|(first, chunk)| chunk.posts(first));
        messages.skip_while(move |post| post.seq <= seq)
    }

    /// The messages whose bodies are at these log indexes. Decodes only the chunks that may have one.
    pub(crate) fn with_bodies_in(&self, range: RangeInclusive<u64>) -> impl Iterator<Item = Post> {
        let (low, high) = range.into_inner();
        let chunks = self.chunks(0, u64::MAX);
        let near = chunks.filter(move |(_, chunk)| low <= chunk.newest && chunk.first <= high);
        let posts = near.flat_map(|(first, chunk)| chunk.posts(first));
        let posts = posts.map(|post| self.erased.shown(post));
        posts.filter(move |post| post.text.is_some_and(|text| low <= text && text <= high))
    }

    /// The chunks with the messages after `seq` up to `last`, each with the `seq` of its first message.
    pub(crate) fn chunks(&self, seq: u64, last: u64) -> impl Iterator<Item = (u64, &Chunk)> {
        let first = first_of(seq.saturating_add(1));
        let chunks = self.full.after(Bound::Included(&first)).map(|(&first, chunk)| (first, chunk));
        let chunks = chunks.chain(iter::once((first_of(self.count + 1), &self.open)));
        chunks.take_while(move |(first, _)| *first <= last)
    }

    /// Splits the messages after `seq` up to `last` where blocks begin. Each part has the same form, and comes with a
    /// range that contains its bodies if its block is full.
    pub(crate) fn parts(
        &self,
        seq: u64,
        last: u64,
    ) -> impl DoubleEndedIterator<Item = (u64, u64, Option<RangeInclusive<u64>>)> {
        (seq / BLOCK_MESSAGES..last.div_ceil(BLOCK_MESSAGES)).map(move |number| {
            let before = number * BLOCK_MESSAGES;
            let texts = self.blocks.get(&(before + 1)).map(|block| block.texts.clone());
            (seq.max(before), last.min(before + BLOCK_MESSAGES), texts)
        })
    }

    /// Updates the summary of the block with this message, if that block is full.
    fn summarize(&mut self, seq: u64) {
        let last = seq.next_multiple_of(BLOCK_MESSAGES);
        if last > self.count {
            return;
        }
        let (mut first, mut newest, mut deleted) = (u64::MAX, 0, 0);
        for (_, chunk) in self.chunks(last - BLOCK_MESSAGES, last) {
            (first, newest) = (first.min(chunk.first), newest.max(chunk.newest));
            deleted += u64::from(chunk.deleted.count_ones());
        }
        let key = last - BLOCK_MESSAGES + 1;
        let authors = self.blocks.get(&key).map(|block| Arc::clone(&block.authors));
        let authors = authors.unwrap_or_else(|| self.count_authors(key - 1, last).into());
        self.blocks.insert(key, Block { texts: first..=newest, deleted, authors });
    }

    fn count_authors(&self, seq: u64, last: u64) -> Vec<(u32, u32)> {
        let authors = self.chunks(seq, last).flat_map(|(_, chunk)| Authors::of(&chunk.bytes));
        let mut authors: Vec<u32> = authors.flatten().collect();
        authors.sort_unstable();
        let runs = authors.chunk_by(|one, next| one == next);
        let mut counts: Vec<_> = runs.map(|run| (run[0], run.iter().map(|_| 1).sum())).collect();
        counts.shrink_to_fit();
        counts
    }

    /// Appends a message, and returns its `seq`.
    pub(crate) fn push(&mut self, entry: Entry, author: u32, parent: Option<u64>) -> u64 {
        let Entry { index, time_us, .. } = entry;
        assert!(self.end().0 < index, "message ids increase");
        assert!(self.end().1 < time_us, "message times increase");
        let is_first = self.count.is_multiple_of(CHUNK_MESSAGES);
        let before = if is_first { (0, 0) } else { self.end() };
        self.count += 1;
        let post = Post { seq: self.count, index, time_us, author, text: Some(index), parent };
        if is_first {
            self.open.first = index;
        }
        pack(&mut self.open.bytes, before, &post);
        self.open.newest = self.open.newest.max(index);
        self.last = Some(post);
        if self.count.is_multiple_of(CHUNK_MESSAGES) {
            // The open chunk keeps its own buffer for the messages that follow.
            self.full.insert(first_of(self.count), self.open.clone());
            self.open.bytes.clear();
            (self.open.first, self.open.newest, self.open.deleted) = (0, 0, 0);
            self.summarize(self.count);
        }
        self.count
    }

    /// Loads the next chunk from [`packed`](Self::packed). Returns `None` if the bytes are invalid or `validate`
    /// rejects a message.
    pub(crate) fn append(
        &mut self,
        messages: u64,
        bytes: &[u8],
        mut validate: impl FnMut(&Post) -> Option<()>,
    ) -> Option<()> {
        let mut unpacked = Unpacked::new(self.count + 1, bytes);
        let mut chunk = Chunk::default();
        for at in 0..messages {
            let post = unpacked.read()?;
            if post.index <= self.end().0 || post.time_us <= self.end().1 {
                return None;
            }
            validate(&post)?;
            self.last = Some(post);
            chunk.deleted |= if post.text.is_none() { bit(post.seq) } else { 0 };
            chunk.newest = chunk.newest.max(post.text.unwrap_or(0));
            if at == 0 {
                chunk.first = post.index;
            }
        }
        if !unpacked.rest().is_empty() {
            return None;
        }
        chunk.bytes = bytes.into();
        self.count += messages;
        if messages == CHUNK_MESSAGES {
            self.full.insert(first_of(self.count), chunk);
            self.summarize(self.count);
        } else {
            self.open = chunk;
        }
        Some(())
    }

    /// The messages as bytes, chunk by chunk: all have [`CHUNK_MESSAGES`] but the last, which has the rest.
    pub(crate) fn packed(&self) -> impl Iterator<Item = &[u8]> {
        let chunks = self.full.values().chain([&self.open]).map(|chunk| &*chunk.bytes);
        chunks.filter(|bytes| !bytes.is_empty())
    }

    /// Points a message's body at the entry `index`.
    pub(crate) fn edit(&mut self, post: Post, index: u64) {
        assert!(post.text.is_some(), "a deleted message cannot be edited");
        self.replace(Post { text: Some(index), ..post });
    }

    /// Deletes a message. Returns whether it was readable.
    pub(crate) fn delete(&mut self, post: Post) -> bool {
        if self.have_texts([post.seq].into_iter()) {
            if let Some(block) = self.blocks.get_mut(&block_of(post.seq)) {
                Arc::make_mut(&mut block.authors).retain_mut(|(author, count)| {
                    *count -= u32::from(*author == post.author);
                    *count > 0
                });
            }
            self.replace(post.deleted());
        }
        post.text.is_some()
    }

    /// Whether the message's author is being erased.
    pub(crate) fn is_erased(&self, seq: u64) -> bool {
        !self.erased.is_empty()
            && self.get(seq).is_some_and(|it| self.erased.covers(it.author, seq))
    }

    /// Re-encodes a message in place.
    fn replace(&mut self, post: Post) {
        if post.seq == self.count {
            self.last = Some(post);
        }
        let first = first_of(post.seq);
        let chunk = self.full.get_mut(&first).unwrap_or(&mut self.open);
        let mut unpacked = chunk.posts(first);
        let mut before = (0, 0);
        for _ in first..post.seq {
            before = unpacked.read().map_or(before, |post| (post.index, post.time_us));
        }
        let start = chunk.bytes.len() - unpacked.rest().len();
        assert!(unpacked.read().is_some_and(|old| old.index == post.index), "the message exists");
        let end = chunk.bytes.len() - unpacked.rest().len();
        let mut bytes = Vec::with_capacity(PACKED_BYTES_MAX);
        pack(&mut bytes, before, &post);
        drop(chunk.bytes.splice(start..end, bytes));
        chunk.newest = chunk.posts(first).filter_map(|post| post.text).max().unwrap_or(0);
        chunk.deleted |= if post.text.is_none() { bit(post.seq) } else { 0 };
        self.summarize(post.seq);
    }

    /// Counts the deleted messages after `seq`.
    pub(crate) fn deleted_after(&self, seq: u64) -> u64 {
        let in_part = |(after, last, _)| match self.blocks.get(&(after + 1)) {
            Some(block) => block.deleted,
            None => self.deleted_in_chunks(after, last),
        };
        let erased = self.erased.iter().map(|(author, last)| self.count_by(author, seq + 1, last));
        if seq >= self.count {
            0
        } else {
            self.parts(seq, self.count).map(in_part).chain(erased).sum()
        }
    }

    /// Counts the deleted messages after `seq`, up to the end of the chunk with `last`.
    fn deleted_in_chunks(&self, seq: u64, last: u64) -> u64 {
        // In the first of these chunks, messages up to `seq` do not count.
        let mut counts = !(bit(seq + 1) - 1);
        self.chunks(seq, last)
            .map(|(_, chunk)| {
                u64::from((chunk.deleted & mem::replace(&mut counts, !0)).count_ones())
            })
            .sum()
    }

    /// If `author` has no stored message in the full block that follows `seq`, returns the end of that block.
    pub(crate) fn skip_block_without(&self, author: u32, seq: u64) -> Option<u64> {
        let first = block_of(seq + 1);
        (self.blocks.get(&first)?.count_by(author) == 0).then_some(first + BLOCK_MESSAGES - 1)
    }

    /// The stored, undeleted messages by `author` after `seq` up to `last`, which are in one block.
    pub(crate) fn stored_by(&self, author: u32, seq: u64, last: u64) -> impl Iterator<Item = Post> {
        let last = if self.skip_block_without(author, seq).is_some() { seq } else { last };
        let in_range = self.stored_after(seq).take_while(move |post| post.seq <= last);
        in_range.filter(move |post| post.author == author && post.text.is_some())
    }

    /// The last message that satisfies `predicate`, which must be true for a prefix of the messages.
    pub(crate) fn last_where(&self, predicate: impl Fn(&Post) -> bool) -> Option<Post> {
        let begins = |first: &u64, chunk: &Chunk| {
            chunk.posts(*first).next().is_some_and(|post| predicate(&post))
        };
        let open = first_of(self.count + 1);
        let (first, chunk) = if begins(&open, &self.open) {
            (open, &self.open)
        } else {
            self.full.last_where(begins).map(|(first, chunk)| (*first, chunk))?
        };
        chunk.posts(first).take_while(&predicate).last().map(|post| self.erased.shown(post))
    }

    /// The number of messages before this log time.
    pub(crate) fn count_before(&self, time_us: u64) -> u64 {
        self.last_where(|post| post.time_us < time_us).map_or(0, |post| post.seq)
    }

    /// The first message whose id is above `index`.
    pub(crate) fn first_after(&self, index: u64) -> Option<Post> {
        if self.last_index() <= index {
            return None;
        }
        let first = if self.open.bytes.is_empty() || self.open.first > index {
            let chunk = self.full.last_where(|_, chunk| chunk.first <= index);
            chunk.map_or(1, |(first, _)| *first)
        } else {
            first_of(self.count)
        };
        self.after(first - 1).find(|post| post.index > index)
    }

    /// A message of this conversation.
    pub(crate) fn find(&self, id: MessageId) -> Option<Post> {
        self.first_after(id.0.checked_sub(1)?).filter(|post| post.index == id.0)
    }

    /// Counts `author`'s stored, undeleted messages from `first` to `last`. Decodes at most two blocks.
    pub(crate) fn count_by(&self, author: u32, first: u64, last: u64) -> u64 {
        let in_part = |(after, upto, _)| match self.blocks.get(&(after + 1)) {
            Some(block) if upto == after + BLOCK_MESSAGES => block.count_by(author),
            Some(_) | None => self.stored_by(author, after, upto).map(|_| 1).sum(),
        };
        if first > last { 0 } else { self.parts(first - 1, last).map(in_part).sum() }
    }
}

impl Chunk {
    /// Its messages, of which the first is at `seq`.
    pub(crate) fn posts(&self, seq: u64) -> Unpacked<'_> {
        Unpacked::new(seq, &self.bytes)
    }

    /// A range of log indexes that contains all bodies of the chunk's messages.
    pub(crate) const fn texts(&self) -> RangeInclusive<u64> {
        self.first..=self.newest
    }
}

/// `seq` of the first message of the chunk where `seq` is.
const fn first_of(seq: u64) -> u64 {
    (seq - 1) / CHUNK_MESSAGES * CHUNK_MESSAGES + 1
}

/// `seq` of the first message of the block where `seq` is.
const fn block_of(seq: u64) -> u64 {
    (seq - 1) / BLOCK_MESSAGES * BLOCK_MESSAGES + 1
}

/// The bit of the message at `seq` among those of its chunk.
const fn bit(seq: u64) -> u32 {
    const { assert!(CHUNK_MESSAGES == u32::BITS as u64) };
    1 << ((seq - 1) % CHUNK_MESSAGES)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn block_summaries_follow_edits_and_deletions_and_survive_loading() {
        let (mut posts, total) = (Posts::default(), 2 * BLOCK_MESSAGES + 40);
        for index in 1..=total {
            posts.push(Entry { index, time_us: index, clock_us: index, is_batch: false }, 0, None);
        }
        let texts = |posts: &Posts| Vec::from_iter(posts.parts(5, total).map(|part| part.2));
        let second = Some(BLOCK_MESSAGES + 1..=2 * BLOCK_MESSAGES);
        posts.edit(posts.get(7).unwrap(), 99_999);
        assert_eq!(texts(&posts), [Some(1..=99_999), second.clone(), None]);
        let deleted = [1, 7, BLOCK_MESSAGES, BLOCK_MESSAGES + 1, 2 * BLOCK_MESSAGES + 1, total];
        for seq in deleted {
            posts.delete(posts.get(seq).unwrap());
        }
        assert_eq!(texts(&posts), [Some(1..=BLOCK_MESSAGES - 1), second, None]);
        for (at, seq) in (0..).zip(deleted) {
            assert_eq!((posts.deleted_after(seq - 1), posts.deleted_after(seq)), (6 - at, 5 - at));
        }
        for (first, last) in [(1, total), (2, total - 2), (BLOCK_MESSAGES + 1, 2 * BLOCK_MESSAGES)]
        {
            let undeleted = (first..=last).filter(|seq| !deleted.contains(seq)).count() as u64;
            assert_eq!([0, 1].map(|author| posts.count_by(author, first, last)), [undeleted, 0]);
        }
        let mut loaded = Posts::default();
        for bytes in posts.packed() {
            loaded.append(CHUNK_MESSAGES.min(total - loaded.count), bytes, |_| Some(())).unwrap();
        }
        assert_eq!(loaded, posts);
    }

    proptest! {
        #[test]
        fn all_lookups_agree_with_a_scan(
            count in 0..100_u64,
            shift in 0..56_u32,
            deleted in prop::collection::vec(0..101_u64, 0..9),
            seqs in prop::collection::vec(0..110_u64, 0..40),
        ) {
            let mut posts = Posts::default();
            for index in 1..=count {
                let time_us = index << shift;
                let author = u32::try_from(index * 997).unwrap();
                posts.push(Entry { index: time_us, time_us, clock_us: time_us, is_batch: false }, author, (index % 3 == 0).then_some(1));
                if index % 4 == 1 {
                    posts.edit(posts.get(index).unwrap(), u64::MAX);
                }
            }
            for seq in deleted.into_iter().chain([count]) {
                posts.get(seq).map(|post| posts.delete(post));
            }
            let scanned = |seq: &u64| posts.after(0).find(|post| post.seq == *seq);
            let scanned: Vec<_> = seqs.iter().map(scanned).collect();
            let authors = scanned.iter().map(|post| post.map(|post| post.text.and(Some(post.author))));
            prop_assert!(posts.authors(seqs.iter().copied()).eq(authors));
            let has_text = |seq: &u64| posts.get(*seq).is_some_and(|post| post.text.is_some());
            prop_assert!(posts.have_texts(seqs.iter().copied().filter(has_text)));
            for seq in &seqs {
                let before = seq.checked_sub(1).filter(has_text);
                prop_assert_eq!(posts.have_texts(before.into_iter().chain([*seq])), has_text(seq));
                let deleted = posts.after(*seq).filter(|post| post.text.is_none());
                prop_assert_eq!(posts.deleted_after(*seq), deleted.count() as u64);
            }
            prop_assert_eq!(seqs.iter().map(|seq| posts.get(*seq)).collect::<Vec<_>>(), scanned);
        }
    }
}
