//! Finishes the deletions that are too large for one entry: an account's messages, a conversation's files, and what
//! a legal hold has kept.
//!
//! Such a deletion takes effect at once, and leaves garbage. The leader then proposes
//! [`SystemAction::CleanUp`] until it is gone. Below [`LEVEL_19`], the deleting entry does all the work.
//!
//! Invariants:
//! - Garbage is not [live](State::live), and no query shows it. Only the storage quotas and the limit of pins count it.
//! - What a hold has kept is no garbage: it stays live until it is removed, so a new hold can still keep it.
//! - An erasure is in `messages` exactly while its conversation lists the author as erased.

use alloc::vec::Vec;
use core::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::{
    apply::Entry,
    checkpoint::section::{Section, all, item},
    command::SystemAction,
    files::{File, TICK_FILES_MAX},
    id::{ConversationId, FileId},
    legal_hold::VersionKey,
    limits::{LEVEL_19, shrinkable},
    messages::{packed::Post, store::CHUNK_MESSAGES},
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// The work of one entry, which is a few milliseconds. A unit is the check of one file, or of one chunk of messages.
pub const CLEANUP_WORK_MAX: usize = shrinkable(8_192);
/// The work of removing one message, file, reaction or mention.
const REMOVAL_WORK: usize = 8;

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Cleanup {
    /// By conversation and author, the `seq` up to which the author's messages are removed.
    messages: Map<(ConversationId, u32), u64>,
    /// While attachments may have lost their conversation, the file up to which all were checked.
    files: Option<FileId>,
}

/// The position from which the cleanup continues. A command names it, so that its repetition has no effect.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum CleanupCursor {
    /// In this conversation, the messages of the author with this ordinal after this `seq`.
    Messages(ConversationId, u32, u64),
    /// The files after this one.
    Files(FileId),
    /// The versions that a legal hold has kept, from this one on.
    Kept(VersionKey),
}

/// The work that an entry may still do. Its last removal can exceed it.
struct Budget(usize);

impl Budget {
    const fn spend(&mut self, work: usize) {
        self.0 = self.0.saturating_sub(work);
    }
}

impl State {
    /// The action that removes more garbage, if there is any.
    #[must_use]
    pub fn cleanup_due(&self) -> Option<SystemAction> {
        self.cleanup_cursor().filter(|_| self.level >= LEVEL_19).map(SystemAction::CleanUp)
    }

    fn cleanup_cursor(&self) -> Option<CleanupCursor> {
        let messages = self.cleanup.messages.first();
        let messages = messages.map(|(&(id, by), &after)| CleanupCursor::Messages(id, by, after));
        messages
            .or_else(|| self.cleanup.files.map(CleanupCursor::Files))
            .or_else(|| self.legal_hold.released().map(CleanupCursor::Kept))
    }

    /// Whether the file is an attachment of a message that is gone.
    pub(crate) fn is_garbage(&self, file: &File) -> bool {
        let Some((id, seq)) = self.cleanup_cursor().and(file.attached_to) else { return false };
        self.conversations.get(&id).is_none_or(|it| !it.is_retained() || it.posts.is_erased(seq))
    }

    /// Deletes the messages of a former member, of which the first is at `first`. Call [`clean_up`](Self::clean_up) next.
    pub(crate) fn erase_author(&mut self, id: ConversationId, author: u32, first: u64) {
        let conversation = self.conversation_known_mut(id);
        conversation.set_erased(author, conversation.posts.last_seq());
        self.cleanup.messages.insert((id, author), first - 1);
    }

    /// Drops the erasures in a channel that is removed.
    pub(crate) fn cancel_erasures(&mut self, id: ConversationId) {
        let from = self.cleanup.messages.after(Bound::Included(&(id, 0))).map(|(key, _)| *key);
        for key in from.take_while(|key| key.0 == id).collect::<Vec<_>>() {
            self.cleanup.messages.remove(&key);
        }
    }

    /// Deletes the attachments of a conversation that nobody can read or restore, or that is about to be removed.
    pub(crate) fn discard_attachments(&mut self, id: ConversationId) {
        let files = &self.conversation_known(id).annotations.files;
        let mut has_deleted = files.len() > TICK_FILES_MAX && self.level >= LEVEL_19;
        if has_deleted {
            self.cleanup.files = Some(FileId::default());
        } else {
            for file in files.values().copied().collect::<Vec<_>>() {
                has_deleted |= self.files.remove(file);
            }
        }
        if has_deleted {
            self.erasure.record_deletion(self.time_us());
        }
    }

    pub(crate) fn apply_cleanup(
        &mut self,
        entry: Entry,
        cursor: CleanupCursor,
    ) -> Result<(), Rejection> {
        (self.cleanup_cursor() == Some(cursor)).ok_or(Rejection::NoSuchMessage)?;
        self.clean_up(entry);
        Ok(())
    }

    /// Removes as much garbage as one entry may.
    pub(crate) fn clean_up(&mut self, entry: Entry) {
        let budget = &mut Budget(if self.level < LEVEL_19 { usize::MAX } else { CLEANUP_WORK_MAX });
        while let Some(cursor) = self.cleanup_cursor().filter(|_| budget.0 > 0) {
            match cursor {
                CleanupCursor::Messages(id, author, after) => {
                    self.remove_next_messages(entry, (id, author), after, budget);
                }
                CleanupCursor::Files(after) => self.check_next_file(entry, after, budget),
                CleanupCursor::Kept(key) => {
                    budget.spend(REMOVAL_WORK * (1 + self.release_version(entry, key)));
                }
            }
        }
    }

    /// Removes the author's messages in the next chunk, or skips a block that has none.
    fn remove_next_messages(
        &mut self,
        entry: Entry,
        (id, author): (ConversationId, u32),
        after: u64,
        budget: &mut Budget,
    ) {
        let posts = &self.conversation_known(id).posts;
        let last = posts.erased.upto(author);
        let chunk_end = (after + 1).next_multiple_of(CHUNK_MESSAGES);
        let mut upto = posts.skip_block_without(author, after).unwrap_or(chunk_end).min(last);
        budget.spend(1);
        for post in posts.stored_by(author, after, upto).collect::<Vec<_>>() {
            self.remove_erased(entry, id, post, budget);
            if budget.0 == 0 {
                upto = post.seq;
                break;
            }
        }
        if upto < last {
            self.cleanup.messages.insert((id, author), upto);
        } else {
            self.cleanup.messages.remove(&(id, author));
            self.conversation_known_mut(id).set_erased(author, 0);
        }
    }

    fn remove_erased(&mut self, entry: Entry, id: ConversationId, post: Post, budget: &mut Budget) {
        let annotations = &self.conversation_known(id).annotations;
        let parts = annotations.reactions.reactors(post.seq).count()
            + annotations.mentions.of(post.seq).count()
            + annotations.files_of(post.seq).count();
        budget.spend(REMOVAL_WORK * (1 + parts));
        self.remove_files_of(entry, id, post.seq);
        self.conversation_known_mut(id).delete(post);
    }

    fn check_next_file(&mut self, entry: Entry, after: FileId, budget: &mut Budget) {
        let next = self.files.next_after(after).map(|(id, file)| (id, self.is_garbage(file)));
        self.cleanup.files = next.map(|(id, _)| id);
        budget.spend(1);
        if let Some((id, true)) = next {
            self.remove_file(entry, id);
            budget.spend(REMOVAL_WORK);
        }
    }
}

pub(crate) const ERASURES: Section = Section {
    tag: 111,
    name: "erasures",
    items: |state| {
        all(state.cleanup.messages.iter().map(|(&(id, author), after)| {
            (id, author, after, state.conversation_known(id).posts.erased.upto(author))
        }))
    },
    load: |state, bytes| {
        let (id, author, after, last) = item::<(ConversationId, u32, u64, u64)>(bytes)?;
        let (account, conversation) =
            (state.accounts.author(author)?, state.conversations.get(&id)?);
        // The unread count of a member would underflow.
        let is_former = !conversation.members.contains_key(&account) && state.is_deleted(account);
        (is_former && after < last && last <= conversation.posts.last_seq()).then_some(())?;
        state.cleanup.messages.push((id, author), after).ok()?;
        state.conversation_known_mut(id).set_erased(author, last);
        Some(())
    },
    check: |state, policy| {
        for (&(id, author), &after) in state.cleanup.messages.iter() {
            let is_clean = state.conversation_known(id).posts.count_by(author, 1, after) == 0;
            policy.require(id, "never_erased", is_clean);
        }
    },
};

/// Has at most one item.
pub(crate) const FILE_CURSOR: Section = Section {
    tag: 112,
    name: "file_cleanup",
    items: |state| all(state.cleanup.files.into_iter()),
    load: |state, bytes| state.cleanup.files.replace(item(bytes)?).is_none().then_some(()),
    check: |state, policy| {
        for (id, file) in state.files.iter() {
            let conversation = file.attached_to.map(|(id, _)| state.conversations.get(&id));
            let is_needed = conversation.is_none_or(|it| it.is_some_and(|it| it.is_retained()));
            let is_ahead = state.cleanup.files.is_some_and(|after| after < id);
            policy.require(id, "no_reader", is_needed || is_ahead);
        }
    },
};

/// The attachments of removed channels, which would otherwise load as uploads.
pub(crate) const ORPHANED_FILES: Section = Section {
    tag: 113,
    name: "orphaned_files",
    items: |state| {
        let files = state.files.iter().take_while(|_| state.cleanup.files.is_some());
        let attached = files.filter_map(|(id, file)| Some((id, file.attached_to?)));
        all(attached.filter(|(_, (id, _))| !state.conversations.contains_key(id)))
    },
    load: |state, bytes| {
        let (id, message) = item::<(FileId, (ConversationId, u64))>(bytes)?;
        state.files.get(id)?.attached_to.is_none().then_some(())?;
        state.files.change(id, |file| file.attached_to = Some(message));
        Some(())
    },
    check: |_, _| {},
};
