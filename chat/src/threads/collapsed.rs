//! Thread-only replies, and the collapsed view of a conversation, which omits them.

use alloc::vec::Vec;
use core::{iter, ops::Bound};

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, batched, conversation_mut, conversations, item},
    command::Target,
    id::{AccountId, ConversationId, FileId},
    limits,
    messages::{
        Posting,
        history::{History, Window},
    },
    persistent_map::Map,
    rejection::Rejection,
    seq_index::SeqIndex,
    state::State,
};

/// The messages that one word of a bitmap covers.
const WORD_BITS: u64 = u64::BITS as u64;

/// The thread-only replies of a conversation.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct ThreadOnly {
    /// The first and last `seq` of each run of consecutive replies, including deleted ones. No two runs are
    /// adjacent, so the collapsed view skips any number of replies with one lookup.
    runs: Map<u64, u64>,
    /// A bitmap of the undeleted replies, for unread counts. No word is zero.
    undeleted: Map<u64, u64>,
    /// The undeleted replies by author.
    by_author: SeqIndex,
}

impl ThreadOnly {
    pub(crate) const fn new() -> Self {
        Self { runs: Map::new(), undeleted: Map::new(), by_author: SeqIndex::new() }
    }

    pub(crate) fn contains(&self, seq: u64) -> bool {
        self.run_at(seq).is_some()
    }

    /// The first and last `seq` of the run that contains `seq`.
    fn run_at(&self, seq: u64) -> Option<(u64, u64)> {
        let (first, last) = self.runs.last_where(|first, _| *first <= seq)?;
        (seq <= *last).then_some((*first, *last))
    }

    /// Marks a reply that is newer than all marked ones.
    pub(crate) fn push(&mut self, seq: u64, author: u32) {
        let first = self.run_at(seq - 1).map_or(seq, |(first, _)| first);
        self.runs.insert(first, seq);
        self.set_undeleted(seq);
        self.by_author.insert(author, seq);
    }

    fn set_undeleted(&mut self, seq: u64) {
        let word = self.undeleted.get(&(seq / WORD_BITS)).copied().unwrap_or(0);
        self.undeleted.insert(seq / WORD_BITS, word | bit(seq));
    }

    /// Builds the indexes from the runs, and from all undeleted replies with their authors.
    pub(super) fn index(&mut self, replies: impl Iterator<Item = (u64, u32)>) {
        let own = Vec::from_iter(replies.filter(|(seq, _)| self.contains(*seq)));
        own.iter().for_each(|(seq, _)| self.set_undeleted(*seq));
        self.by_author = SeqIndex::of(own.into_iter().map(|(seq, author)| (author, seq)));
    }

    /// Records the deletion of a reply. It stays thread-only.
    pub(crate) fn forget(&mut self, seq: u64, author: u32) {
        let Some(word) = self.undeleted.get_mut(&(seq / WORD_BITS)) else { return };
        *word &= !bit(seq);
        if *word == 0 {
            self.undeleted.remove(&(seq / WORD_BITS));
        }
        self.by_author.remove(author, seq);
    }

    /// Counts the undeleted replies after `seq` that `author` wrote, up to `last`.
    pub(crate) fn count_by(&self, author: u32, seq: u64, last: u64) -> u64 {
        self.by_author.after(author, seq).take_while(|it| *it <= last).map(|_| 1).sum()
    }

    /// Counts the ascending `seqs` that are undeleted replies. Those in one word share a lookup.
    pub(crate) fn count_among(&self, seqs: impl Iterator<Item = u64>) -> u64 {
        let mut known = (u64::MAX, 0);
        let is_undeleted = |seq: u64| {
            let at = seq / WORD_BITS;
            if known.0 != at {
                known = (at, self.undeleted.get(&at).copied().unwrap_or(0));
            }
            u64::from(known.1 & bit(seq) != 0)
        };
        seqs.map(is_undeleted).sum()
    }

    /// Counts the undeleted replies after `seq` that `reader` did not write.
    pub(crate) fn count_by_others(&self, reader: u32, seq: u64) -> u64 {
        let first = seq + 1;
        let words = self.undeleted.after(Bound::Included(&(first / WORD_BITS)));
        let counts = words.map(|(at, word)| {
            let mask = if *at == first / WORD_BITS { !(bit(first) - 1) } else { u64::MAX };
            u64::from((word & mask).count_ones())
        });
        counts.sum::<u64>() - self.count_by(reader, seq, u64::MAX)
    }

    /// The `seq`s of the collapsed view from `seq` on, without an end.
    fn shown_from(&self, seq: u64) -> impl Iterator<Item = u64> {
        let skip = |seq| self.run_at(seq).map_or(seq, |(_, last)| last + 1);
        iter::successors(Some(skip(seq)), move |seq| Some(skip(seq + 1)))
    }

    /// The `seq`s of the collapsed view before `seq`, newest first.
    fn shown_before(&self, seq: u64) -> impl Iterator<Item = u64> {
        let previous = |seq: &u64| {
            let start = self.run_at(seq - 1).map_or(*seq, |(first, _)| first);
            Some(start - 1).filter(|seq| *seq > 0)
        };
        iter::successors(previous(&seq), previous)
    }
}

const fn bit(seq: u64) -> u64 {
    1 << (seq % WORD_BITS)
}

impl State {
    /// Sends a reply that appears only in its thread.
    pub(crate) fn send_thread_only(
        &mut self,
        entry: Entry,
        account: AccountId,
        posting: &Posting,
        files: &[FileId],
    ) -> ExecResult {
        if posting.reply_to.is_none() {
            return Err(Rejection::Malformed);
        }
        let recipients = posting.recipients().in_thread_only();
        if files.is_empty() {
            self.send_posting(entry, account, posting, recipients)
        } else {
            self.post_files(entry, account, posting, files, recipients)
        }
    }

    /// A page of a conversation without its thread-only replies, and the conversation's newest `seq`. The window may
    /// name any `seq`.
    ///
    /// # Errors
    /// As [`State::history_with`].
    pub fn collapsed_history(
        &self,
        reader: AccountId,
        to: &Target,
        window: Window,
        limit: usize,
    ) -> Result<(History, u64), Rejection> {
        let limit = limits::page(limit)?;
        let Some(id) = self.resolve(reader, to)? else { return Ok((History::default(), 0)) };
        let conversation = self.visible_conversation(reader, id)?;
        let thread_only = &conversation.annotations.threads.thread_only;
        let page = self.page_of_selection(
            (reader, id),
            (window, limit),
            |split| thread_only.shown_before(split),
            |split| thread_only.shown_from(split),
        );
        Ok((page, conversation.posts.last_seq()))
    }
}

/// The runs of thread-only replies.
pub(crate) const THREAD_ONLY: Section = Section {
    tag: 33,
    name: "thread_only",
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            let runs = conversation.annotations.threads.thread_only.runs.iter();
            batched(runs).map(move |part| (id, part))
        }))
    },
    load: |state, bytes| {
        let (id, runs) = item::<(ConversationId, Vec<(u64, u64)>)>(bytes)?;
        let threads = &mut conversation_mut(state, id)?.annotations.threads;
        for (first, last) in runs {
            let replies = threads.roots.from([first, 0]).map(|[seq, _]| seq);
            let are_replies = replies.take_while(|seq| *seq <= last).eq(first..=last);
            let is_apart = threads.thread_only.runs.last().is_none_or(|(_, end)| end + 1 < first);
            (first <= last && are_replies && is_apart).then_some(())?;
            threads.thread_only.runs.insert(first, last);
        }
        Some(())
    },
    check: |_, _| {},
};
