//! Saved messages: each account's private list of bookmarks.

use alloc::vec::Vec;
use core::ops::Bound;

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, item},
    id::{AccountId, ConversationId, MessageId},
    limits,
    limits::shrinkable,
    messages::history::MessageMeta,
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

/// Saved messages per account.
pub const SAVED_MAX: usize = shrinkable(1_000);

impl State {
    pub(crate) fn save(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
        saved: bool,
    ) -> ExecResult {
        let key = (account, message);
        let is_changed = if saved {
            let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
            if post.text.is_none() {
                return Err(Rejection::MessageDeleted);
            }
            let is_new = !self.saved.contains_key(&key);
            if is_new && self.saved_by(account).count() >= SAVED_MAX {
                self.drop_unreadable(account)?;
            }
            self.saved.insert(key, id).is_none()
        } else {
            self.saved.remove(&key).is_some()
        };
        let event = Event::Saved { index: entry.index, account };
        Ok((CommandResponse::SettingChanged, is_changed.then_some(event)))
    }

    /// Frees slots in a saved list by dropping the messages that the account can no longer read.
    fn drop_unreadable(&mut self, account: AccountId) -> Result<(), Rejection> {
        let all = self.saved_by(account);
        let lost = all.filter(|(message, id)| self.saved_message(account, *message, *id).is_none());
        let lost: Vec<MessageId> = lost.map(|(message, _)| message).collect();
        for message in &lost {
            self.saved.remove(&(account, *message));
        }
        if lost.is_empty() { Err(Rejection::TooManySaved) } else { Ok(()) }
    }

    /// Removes a deleted account's list of saved messages.
    pub(crate) fn remove_saved_by(&mut self, account: AccountId) {
        for message in self.saved_by(account).map(|(message, _)| message).collect::<Vec<_>>() {
            self.saved.remove(&(account, message));
        }
    }

    /// An account's saved messages, oldest first.
    fn saved_by(&self, account: AccountId) -> impl Iterator<Item = (MessageId, ConversationId)> {
        let own = self.saved.after(Bound::Included(&(account, MessageId::default())));
        let own = own.take_while(move |((of, _), _)| *of == account);
        own.map(|((_, message), conversation)| (*message, *conversation))
    }

    /// The messages that `account` saved and can still read, sent before the message `before`, newest first.
    ///
    /// # Errors
    /// [`Rejection::LimitInvalid`].
    pub fn saved(
        &self,
        account: AccountId,
        before: Option<MessageId>,
        limit: usize,
    ) -> Result<Vec<MessageMeta>, Rejection> {
        let limit = limits::page(limit)?;
        let older = self.saved.before(&(account, before.unwrap_or(MessageId(u64::MAX)))).rev();
        let own = older.take_while(|((of, _), _)| *of == account);
        let found = own.filter_map(|((_, message), id)| self.saved_message(account, *message, *id));
        Ok(found.take(limit).collect())
    }

    /// Looks up a saved message, if the reader can still read it.
    fn saved_message(
        &self,
        reader: AccountId,
        message: MessageId,
        id: ConversationId,
    ) -> Option<MessageMeta> {
        let conversation = self
            .conversations
            .get(&id)
            .filter(|conversation| self.is_visible(conversation, reader))?;
        let post = conversation.posts.find(message)?;
        self.message_at(reader, id, post.seq).filter(|message| message.body.is_some())
    }
}

pub(crate) const SAVED: Section = Section {
    tag: 19,
    name: "saved",
    items: |state| all(state.saved.iter()),
    load: |state, bytes| {
        let ((account, message), id) = item::<((AccountId, MessageId), ConversationId)>(bytes)?;
        state.accounts.get(account)?;
        state.saved.push((account, message), id).ok()
    },
    check: |state, policy| {
        for (&(account, message), id) in state.saved.iter() {
            let is_sent = match state.conversations.get(id) {
                Some(conversation) => conversation.posts.find(message).is_some(),
                // The channel was deleted.
                None => id.0 < message.0 && message.0 < state.applied(),
            };
            let mut require = policy.about((account, message));
            require("deleted_account", state.is_undeleted(account));
            require("missing_message", is_sent);
        }
    },
};
