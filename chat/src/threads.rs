//! Threads: a root message and its direct and indirect replies.

pub(crate) mod collapsed;
pub(crate) mod follows;

use alloc::vec::Vec;
use core::{
    iter,
    ops::{Bound, Range},
};

use self::collapsed::ThreadOnly;
pub use self::follows::{FOLLOWS_MAX, FollowedThread, ThreadFilter, ThreadStatus};
use crate::{
    checkpoint::section::{Section, all, batched, conversation_mut, conversations, item},
    command::Target,
    id::{AccountId, ConversationId},
    limits,
    messages::history::{History, Window},
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// The latest repliers that a thread's summary names.
pub const REPLIERS_MAX: usize = 3;

/// The threads of a conversation. A thread holds a root message and its direct and indirect replies.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Threads {
    /// The thread root of each reply. Deleted replies stay, so that replies to them remain in the thread.
    roots: Map<u64, u64>,
    /// The author ordinal of each undeleted reply, by root and `seq`.
    replies: Map<(u64, u64), u32>,
    /// By root. A thread keeps its summary when all its replies are deleted.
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

    /// Finds the latest repliers again, in replies that are ordered newest first.
    fn refill(&mut self, replies: impl Iterator<Item = (u64, u32)>) {
        self.latest = Default::default();
        let mut found = 0;
        for (seq, author) in replies {
            if self.repliers().all(|known| known != author) {
                self.latest[found] = (seq, author);
                found += 1;
            }
            if found == REPLIERS_MAX {
                break;
            }
        }
    }
}

impl Threads {
    pub(crate) const fn new() -> Self {
        Self {
            roots: Map::new(),
            replies: Map::new(),
            summaries: Map::new(),
            thread_only: ThreadOnly::new(),
        }
    }

    /// The root of a reply's thread.
    pub(crate) fn root_of(&self, seq: u64) -> Option<u64> {
        self.roots.get(&seq).copied()
    }

    /// A thread's replies, with their author ordinals.
    pub(crate) fn replies(&self, root: u64) -> impl Iterator<Item = (u64, u32)> {
        self.replies_after(root, 0)
    }

    /// A thread's replies after `seq`, with their author ordinals.
    pub(crate) fn replies_after(&self, root: u64, seq: u64) -> impl Iterator<Item = (u64, u32)> {
        let replies = self.replies.after(Bound::Excluded(&(root, seq)));
        let here = replies.take_while(move |((of, _), _)| *of == root);
        here.map(|((_, seq), author)| (*seq, *author))
    }

    /// A thread's summary, or `None` if `root` never had a reply.
    pub(crate) fn summary(&self, root: u64) -> Option<Summary> {
        self.summaries.get(&root).copied()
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
        let mut summary = self.summary(root).unwrap_or_default();
        if let Some(author) = author {
            self.replies.insert((root, seq), author);
            summary.push(seq, author);
        }
        self.summaries.insert(root, summary);
        self.roots.insert(seq, root).is_none()
    }

    /// All replies, including deleted ones, with their thread roots.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, u64)> {
        self.roots.iter().map(|(seq, root)| (*seq, *root))
    }

    pub(crate) fn forget(&mut self, seq: u64) {
        let Some(root) = self.root_of(seq) else { return };
        let Some(author) = self.replies.remove(&(root, seq)) else { return };
        self.thread_only.forget(seq, author);
        let Some(summary) = self.summaries.get_mut(&root) else { return };
        summary.replies -= 1;
        if summary.latest.contains(&(seq, author)) {
            let newest_first = self.replies.before(&(root, u64::MAX)).rev();
            let here = newest_first.take_while(|((of, _), _)| *of == root);
            summary.refill(here.map(|((_, seq), author)| (*seq, *author)));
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
    check: |_, _| {},
};
