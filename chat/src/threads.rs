//! Threads: a root message and its direct and indirect replies.

pub(crate) mod collapsed;
pub(crate) mod follows;

use alloc::vec::Vec;

use self::collapsed::ThreadOnly;
pub use self::follows::{FOLLOWS_MAX, FollowedThread, ThreadFilter, ThreadStatus};
use crate::{
    checkpoint::section::{Section, all, batched, conversation_mut, conversations, item},
    command::Target,
    id::{AccountId, ConversationId},
    limits,
    messages::{
        erased::ErasedAuthors,
        history::{History, Window},
        store::Posts,
    },
    packed_set::{PackedSet, narrow},
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// The latest repliers that a thread's summary names.
pub const REPLIERS_MAX: usize = 3;
/// The summary of a thread with fewer replies is computed when it is needed.
const STORED_SUMMARY_REPLIES: u64 = 16;

/// The threads of a conversation. A thread holds a root message and its direct and indirect replies.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Threads {
    /// The `seq` of each reply, and its distance from the root. Deleted replies stay, so that replies to them remain in
    /// the thread.
    roots: PackedSet<2>,
    /// The root, the distance from it and the author ordinal of each undeleted reply. Every thread begins with a row at
    /// distance 0, which stays when all its replies are deleted.
    replies: PackedSet<3>,
    /// Those of the long threads, by root.
    summaries: Map<u64, Summary>,
    pub(crate) thread_only: ThreadOnly,
    /// The authors whose replies are stored, but no longer returned.
    pub(crate) erased: ErasedAuthors,
}

/// A summary of a thread's undeleted replies. It is derived from them, and rebuilt when a checkpoint is read.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct Summary {
    pub(crate) replies: u64,
    /// The `seq` and author ordinal of the last reply of each of the latest repliers, latest first. Unused slots have
    /// `seq` 0.
    latest: [(u64, u32); REPLIERS_MAX],
}

impl Summary {
    fn of(replies: impl Iterator<Item = (u64, u32)>) -> Self {
        let mut summary = Self::default();
        replies.for_each(|(seq, author)| summary.push(seq, author));
        summary
    }

    /// Frees the slot of a deleted reply.
    fn without(mut self, seq: u64) -> Self {
        self.latest = self.latest.map(|it| if it.0 == seq { (0, 0) } else { it });
        self.latest.sort_unstable_by(|one, other| other.cmp(one));
        self
    }

    /// Fills the free slot from the replies before the deleted one, newest first.
    fn refilled(mut self, mut older: impl Iterator<Item = (u64, u32)>) -> Self {
        let next = older.find(|(_, author)| self.repliers().all(|known| known != *author));
        self.latest[REPLIERS_MAX - 1] = next.unwrap_or_default();
        self.latest.sort_unstable_by(|one, other| other.cmp(one));
        self
    }

    /// The `seq` of the last reply.
    pub(crate) fn last(&self) -> Option<u64> {
        Some(self.latest[0].0).filter(|seq| *seq > 0)
    }

    /// The ordinals of the latest repliers, latest first.
    pub(crate) fn repliers(&self) -> impl Iterator<Item = u32> {
        self.latest.into_iter().filter(|(seq, _)| *seq > 0).map(|(_, author)| author)
    }

    /// Counts a reply that is newer than all others.
    fn push(&mut self, seq: u64, author: u32) {
        self.replies += 1;
        let slot = self.repliers().position(|known| known == author).unwrap_or(REPLIERS_MAX - 1);
        self.latest[..=slot].rotate_right(1);
        self.latest[0] = (seq, author);
    }
}

impl Threads {
    pub(crate) const fn new() -> Self {
        Self {
            roots: PackedSet::new(),
            replies: PackedSet::new(),
            summaries: Map::new(),
            thread_only: ThreadOnly::new(),
            erased: ErasedAuthors::new(),
        }
    }

    /// The root of a reply's thread.
    pub(crate) fn root_of(&self, seq: u64) -> Option<u64> {
        self.roots.group_from([seq, 0]).next().map(|[_, distance]| seq - distance)
    }

    /// A thread's replies, with their author ordinals.
    pub(crate) fn replies(&self, root: u64) -> impl Iterator<Item = (u64, u32)> {
        self.replies_after(root, 0)
    }

    /// A thread's replies after `seq`, with their author ordinals.
    pub(crate) fn replies_after(&self, root: u64, seq: u64) -> impl Iterator<Item = (u64, u32)> {
        self.stored_after(root, seq).filter(|&(seq, author)| !self.erased.covers(author, seq))
    }

    /// A thread's replies before `seq`, newest first, with their author ordinals.
    pub(crate) fn replies_before(&self, root: u64, seq: u64) -> impl Iterator<Item = (u64, u32)> {
        self.stored_before(root, seq).filter(|&(seq, author)| !self.erased.covers(author, seq))
    }

    fn stored_after(&self, root: u64, seq: u64) -> impl Iterator<Item = (u64, u32)> {
        let first = [root, seq.saturating_sub(root).saturating_add(1), 0];
        self.replies.group_from(first).map(reply_of)
    }

    fn stored_before(&self, root: u64, seq: u64) -> impl Iterator<Item = (u64, u32)> {
        let rows = self.replies.before([root, seq.saturating_sub(root), 0]);
        rows.take_while(move |&[of, distance, _]| of == root && distance > 0).map(reply_of)
    }

    /// Whether `root` has ever had a reply.
    pub(crate) fn exists(&self, root: u64) -> bool {
        self.replies.contains([root, 0, 0])
    }

    /// A thread's summary, or `None` if `root` never had a reply.
    pub(crate) fn summary(&self, root: u64) -> Option<Summary> {
        if self.erased.is_empty() {
            self.stored_summary(root)
        } else {
            self.exists(root).then(|| Summary::of(self.replies(root)))
        }
    }

    fn stored_summary(&self, root: u64) -> Option<Summary> {
        self.summaries.get(&root).copied().or_else(|| self.compute_summary(root))
    }

    fn compute_summary(&self, root: u64) -> Option<Summary> {
        let mut rows = self.replies.group_from([root, 0, 0]);
        rows.next().map(|_| Summary::of(rows.map(reply_of)))
    }

    /// The `seq` of a thread's last undeleted reply, or else of its root.
    pub(crate) fn last_seq(&self, root: u64) -> u64 {
        let last = self.replies.last_before([root, u64::MAX, 0]).filter(|row| row[0] == root);
        match last.map(reply_of) {
            Some((seq, author)) if self.erased.covers(author, seq) => {
                self.replies_before(root, seq).next().map_or(root, |(seq, _)| seq)
            }
            last => last.map_or(root, |(seq, _)| seq),
        }
    }

    /// Counts the undeleted thread-only replies after `seq` that `reader` did not write.
    pub(crate) fn count_thread_only(&self, reader: u32, seq: u64) -> u64 {
        let erased = self.erased.iter().map(|(by, last)| self.thread_only.count_by(by, seq, last));
        self.thread_only.count_by_others(reader, seq) - erased.sum::<u64>()
    }

    /// Adds a reply, and returns the root of its thread.
    pub(crate) fn add(&mut self, seq: u64, parent: u64, author: u32) -> u64 {
        let root = self.root_of(parent).unwrap_or(parent);
        self.put(seq, root, author);
        root
    }

    /// Adds the newest reply of the thread of `root`, unless it is known.
    pub(crate) fn put(&mut self, seq: u64, root: u64, author: u32) {
        if self.root_of(seq).is_some() {
            return;
        }
        let mut summary = self.stored_summary(root).unwrap_or_else(|| {
            self.replies.insert([root, 0, 0]);
            Summary::default()
        });
        self.replies.insert([root, seq - root, author.into()]);
        summary.push(seq, author);
        if summary.replies >= STORED_SUMMARY_REPLIES {
            self.summaries.insert(root, summary);
        }
        self.roots.insert([seq, seq - root]);
    }

    /// Builds the indexes after a checkpoint is read, which has only the roots and the runs of thread-only replies.
    pub(crate) fn index(&mut self, posts: &Posts) {
        let authors = posts.authors(self.roots.iter().map(|[seq, _]| seq));
        let replies = self.roots.iter().zip(authors);
        // A deleted reply counts only for the existence of its thread.
        let mut rows = Vec::from_iter(replies.map(|([seq, distance], author)| {
            author
                .flatten()
                .map_or([seq - distance, 0, 0], |it| [seq - distance, distance, it.into()])
        }));
        self.thread_only.index(rows.iter().copied().filter(|row| row[1] > 0).map(reply_of));
        rows.sort_unstable();
        for thread in rows.chunk_by(|one, next| one[0] == next[0]) {
            let (root, undeleted) = (thread[0][0], thread.iter().copied().filter(|row| row[1] > 0));
            self.replies.insert([root, 0, 0]);
            let summary =
                Summary::of(undeleted.inspect(|row| _ = self.replies.insert(*row)).map(reply_of));
            if summary.replies >= STORED_SUMMARY_REPLIES {
                self.summaries.insert(root, summary);
            }
        }
    }

    /// All replies, including deleted ones, with their thread roots.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, u64)> {
        self.roots.iter().map(|[seq, distance]| (seq, seq - distance))
    }

    pub(crate) fn forget(&mut self, seq: u64) {
        let Some(root) = self.root_of(seq) else { return };
        let reply = self.stored_after(root, seq - 1).next().filter(|(found, _)| *found == seq);
        let Some((_, author)) = reply else { return };
        self.replies.remove([root, seq - root, author.into()]);
        self.thread_only.forget(seq, author);
        let Some(summary) = self.summaries.get_mut(&root) else { return };
        summary.replies -= 1;
        if summary.replies < STORED_SUMMARY_REPLIES {
            self.summaries.remove(&root);
        } else if summary.latest.contains(&(seq, author)) {
            let summary = summary.without(seq);
            let summary = summary.refilled(self.stored_before(root, seq));
            self.summaries.insert(root, summary);
        }
    }
}

fn reply_of([root, distance, author]: [u64; 3]) -> (u64, u32) {
    (root + distance, narrow(author))
}

/// The position and size of a page of a thread.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ThreadPage {
    /// The position.
    pub window: Window,
    /// The maximum number of messages.
    pub limit: usize,
}

impl State {
    /// Builds threads from the existing replies. Scans every message once.
    pub(crate) fn find_threads(&mut self) {
        let ids: Vec<ConversationId> = self.conversations.keys().copied().collect();
        for id in ids {
            let posts = self.conversation_known(id).posts.after(0);
            let replies: Vec<_> =
                posts.filter_map(|post| Some((post.seq, post.parent?, post.author))).collect();
            for (seq, parent, author) in replies {
                let threads = &mut self.conversation_known_mut(id).annotations.threads;
                if threads.root_of(seq).is_none() {
                    threads.add(seq, parent, author);
                }
            }
        }
    }

    /// A page of a thread: its root and all undeleted replies. `seq` may be any message of the thread.
    ///
    /// # Errors
    /// As [`State::history_with`], and [`Rejection::NoSuchMessage`].
    pub fn thread(
        &self,
        reader: AccountId,
        to: &Target,
        seq: u64,
        ThreadPage { window, limit }: ThreadPage,
    ) -> Result<History, Rejection> {
        let limit = limits::page(limit)?;
        let id = self.resolve(reader, to)?.ok_or(Rejection::NoSuchMessage)?;
        let conversation = self.visible_conversation(reader, id)?;
        let threads = &conversation.annotations.threads;
        let first = threads.root_of(seq).unwrap_or(seq);
        if conversation.posts.get(first).is_none() {
            return Err(Rejection::NoSuchMessage);
        }
        let older = |split| {
            let replies = threads.replies_before(first, split).map(|(seq, _)| seq);
            replies.chain((first < split).then_some(first))
        };
        let newer = |split| {
            let replies = threads.replies_after(first, split - 1).map(|(seq, _)| seq);
            (split <= first).then_some(first).into_iter().chain(replies)
        };
        Ok(self.page_of_selection((reader, id), (window, limit), older, newer))
    }
}

/// The thread of every reply. It cannot be derived from the messages, because a deleted reply loses its parent.
pub(crate) const THREADS: Section = Section {
    tag: 17,
    name: "threads",
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            batched(conversation.annotations.threads.iter()).map(move |part| (id, part))
        }))
    },
    load: |state, bytes| {
        let (id, part) = item::<(ConversationId, Vec<(u64, u64)>)>(bytes)?;
        let conversation = conversation_mut(state, id)?;
        let (last_seq, roots) =
            (conversation.posts.last_seq(), &mut conversation.annotations.threads.roots);
        for (seq, root) in part {
            let is_next = roots.last().is_none_or(|[last, _]| last < seq);
            (0 < root && root < seq && seq <= last_seq && is_next).then_some(())?;
            roots.insert([seq, seq - root]);
        }
        Some(())
    },
    check: |state, policy| {
        for (id, conversation) in conversations(state) {
            let threads = &conversation.annotations.threads;
            let is_flat = threads.iter().all(|(_, root)| threads.root_of(root).is_none());
            policy.require(id, "root_is_reply", is_flat);
        }
    },
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_summary_follows_its_thread_in_both_directions() {
        let (mut threads, count) = (Threads::new(), 2 * STORED_SUMMARY_REPLIES + 1);
        for seq in 2..2 + count {
            threads.add(seq, 1, narrow(seq % 5));
        }
        for deleted in 0..count {
            assert_eq!(threads.summary(1), threads.compute_summary(1));
            assert_eq!(threads.summaries.len() == 1, count - deleted >= STORED_SUMMARY_REPLIES);
            threads.forget(1 + count - deleted * 2 % count);
        }
        assert_eq!((threads.summary(1), threads.summary(2)), (Some(Summary::default()), None));
    }
}
