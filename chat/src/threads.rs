//! Threads: a root message and its direct and indirect replies.

pub(crate) mod collapsed;
pub(crate) mod follows;

use alloc::vec::Vec;
use core::{iter, ops::Range};

use self::collapsed::ThreadOnly;
pub use self::follows::{FOLLOWS_MAX, FollowedThread, ThreadFilter, ThreadStatus};
use crate::{
    checkpoint::section::{Section, all, batched, conversation_mut, conversations, item},
    command::Target,
    id::{AccountId, ConversationId},
    limits,
    messages::history::{History, Window},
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
        let replies =
            self.replies.group_from([root, seq.saturating_sub(root).saturating_add(1), 0]);
        replies.map(|[root, distance, author]| (root + distance, narrow(author)))
    }

    /// A thread's summary, or `None` if `root` never had a reply.
    pub(crate) fn summary(&self, root: u64) -> Option<Summary> {
        self.summaries.get(&root).copied().or_else(|| self.compute_summary(root))
    }

    fn compute_summary(&self, root: u64) -> Option<Summary> {
        let (mut rows, mut summary) = (self.replies.group_from([root, 0, 0]), Summary::default());
        rows.next()?;
        rows.for_each(|[_, distance, author]| summary.push(root + distance, narrow(author)));
        Some(summary)
    }

    /// The `seq` of a thread's last undeleted reply, or else of its root.
    pub(crate) fn last_seq(&self, root: u64) -> u64 {
        self.summary(root).and_then(|summary| summary.last()).unwrap_or(root)
    }

    /// Adds a reply, and returns the root of its thread.
    pub(crate) fn add(&mut self, seq: u64, parent: u64, author: u32) -> u64 {
        let root = self.root_of(parent).unwrap_or(parent);
        self.put(seq, root, Some(author));
        root
    }

    /// Adds a reply to the thread of `root`; `author` is `None` for a deleted reply. Returns whether it is new.
    pub(crate) fn put(&mut self, seq: u64, root: u64, author: Option<u32>) -> bool {
        if self.root_of(seq).is_some() {
            return false;
        }
        let mut summary = self.summary(root).unwrap_or_else(|| {
            self.replies.insert([root, 0, 0]);
            Summary::default()
        });
        if let Some(author) = author {
            self.replies.insert([root, seq - root, author.into()]);
            summary.push(seq, author);
        }
        if summary.replies >= STORED_SUMMARY_REPLIES {
            self.summaries.insert(root, summary);
        }
        self.roots.insert([seq, seq - root])
    }

    /// All replies, including deleted ones, with their thread roots.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, u64)> {
        self.roots.iter().map(|[seq, distance]| (seq, seq - distance))
    }

    pub(crate) fn forget(&mut self, seq: u64) {
        let Some(root) = self.root_of(seq) else { return };
        let reply = self.replies_after(root, seq - 1).next().filter(|(found, _)| *found == seq);
        let Some((_, author)) = reply else { return };
        self.replies.remove([root, seq - root, author.into()]);
        self.thread_only.forget(seq, author);
        let Some(summary) = self.summaries.get_mut(&root) else { return };
        summary.replies -= 1;
        if summary.replies < STORED_SUMMARY_REPLIES {
            self.summaries.remove(&root);
        } else if summary.latest.contains(&(seq, author)) {
            self.summaries.insert(root, self.compute_summary(root).unwrap_or_default());
        }
    }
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
        let replies = threads.replies(first).map(|(seq, _)| seq);
        let all: Vec<u64> = iter::once(first).chain(replies).collect();
        let page = page_range(&all, window, limit);
        let shown = all.get(page.clone()).unwrap_or_default();
        Ok(History {
            items: shown.iter().filter_map(|seq| self.message_at(reader, id, *seq)).collect(),
            first: shown.first().copied().unwrap_or_default(),
            last: shown.last().copied().unwrap_or_default(),
            more_before: page.start > 0,
            more_after: page.end < all.len(),
        })
    }
}

/// The range of the sorted `all` that `window` selects.
fn page_range(all: &[u64], window: Window, limit: usize) -> Range<usize> {
    let before = |end: usize| end.saturating_sub(limit)..end;
    let from = |start: usize| start..all.len().min(start + limit);
    match window {
        Window::Newest => before(all.len()),
        Window::Before(seq) => before(all.partition_point(|known| *known < seq)),
        Window::After(seq) => from(all.partition_point(|known| *known <= seq)),
        Window::Around(seq) => {
            let middle = all.partition_point(|known| *known < seq);
            from(middle.saturating_sub(limit / 2).min(all.len().saturating_sub(limit)))
        }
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
        for (&(seq, first), author) in
            part.iter().zip(conversation.posts.authors(part.iter().map(|it| it.0)))
        {
            (0 < first && first < seq).then_some(())?;
            conversation.annotations.threads.put(seq, first, author?).then_some(())?;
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
