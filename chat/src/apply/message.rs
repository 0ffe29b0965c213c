//! Sending, editing and deleting messages, and read markers.

use alloc::sync::Arc;

use crate::{
    apply::{Entry, ExecResult, mentions::Recipients, reactions::ReactionChange},
    command::{MessageAction, Posting, Target},
    conversation::{Conversation, Kind},
    id::{AccountId, ConversationId, MessageId},
    limits::{self, HIDDEN_MAX},
    message::Post,
    outcome::{CommandResponse, Event},
    query::access::pair,
    rejection::Rejection,
    request::RequestId,
    state::State,
};

/// The content of a message to send.
#[derive(Clone, Copy, Debug)]
pub(super) struct Draft<'a> {
    pub(super) text: &'a str,
    pub(super) reply_to: Option<MessageId>,
}

impl State {
    /// Checks that the request this message must follow has an outcome. Runs before the other rules, because this
    /// is the only one whose rejection is not remembered.
    pub(super) fn check_order(
        &self,
        entry: Entry,
        account: AccountId,
        after_request: Option<RequestId>,
    ) -> Result<(), Rejection> {
        let requests = &self.account_known(account).requests;
        if after_request.is_none_or(|earlier| requests.is_settled(earlier, entry)) {
            Ok(())
        } else {
            Err(Rejection::OutOfOrder)
        }
    }

    pub(super) fn send(
        &mut self,
        entry: Entry,
        account: AccountId,
        to: &Target,
        Draft { text, reply_to }: Draft<'_>,
    ) -> ExecResult {
        limits::text(text)?;
        self.post(entry, account, to, reply_to)
    }

    /// Appends a message whose body has been validated.
    pub(super) fn post(
        &mut self,
        entry: Entry,
        account: AccountId,
        to: &Target,
        reply_to: Option<MessageId>,
    ) -> ExecResult {
        let (Target::User(name) | Target::Channel(name)) = to else {
            return Err(Rejection::TargetMalformed);
        };
        if !limits::is_name(name) {
            return Err(Rejection::NameInvalid);
        }
        let found = self.resolve(account, to)?;
        if let Some(id) = found {
            let conversation = self.conversation_of_member(account, id)?;
            if conversation.is_archived() {
                return Err(Rejection::ChannelArchived);
            }
            // A direct conversation loses a member only when that account is deleted.
            let is_left = |one, other| one != other && conversation.members.len() < 2;
            if matches!(conversation.kind, Kind::Direct(one, other) if is_left(one, other)) {
                return Err(Rejection::AccountDeleted);
            }
        } else if let Some(other) = self.accounts.id_of(name) {
            self.check_not_deleted(other)?;
        }
        let mut answers = None;
        if let Some(answered) = reply_to {
            let post = found.and_then(|id| self.conversation_known(id).posts.find(answered));
            answers = Some(post.ok_or(Rejection::ReplyUnknown)?.seq);
        }
        let id = match found {
            Some(id) => id,
            None => self.open_direct(entry, account, name)?,
        };
        let author = self.account_known(account).ordinal;
        let seq = self.conversation_known_mut(id).post(entry, account, author, answers);
        let answer = CommandResponse::Sent {
            conversation: id,
            seq,
            id: MessageId(entry.index),
            time_us: entry.time_us,
        };
        Ok((answer, Some(Event::Message { index: entry.index, conversation: id, seq })))
    }

    /// Creates the direct conversation with the user `name`, on its first message.
    fn open_direct(
        &mut self,
        entry: Entry,
        account: AccountId,
        name: &str,
    ) -> Result<ConversationId, Rejection> {
        let other = self.accounts.id_of(name).ok_or(Rejection::NoSuchUser)?;
        for person in [account, other] {
            if let Err(full) = self.check_conversation_limit(person)
                && !self.has_direct_reserve(person)
            {
                return Err(full);
            }
        }
        let id = ConversationId(entry.index);
        let (low, high) = pair(account, other);
        self.conversations.insert(id, Arc::new(Conversation::new(Kind::Direct(low, high))));
        self.directs.insert((low, high), id);
        self.enter(entry, account, id);
        if other != account {
            self.enter(entry, other, id);
        }
        Ok(id)
    }

    pub(super) fn edit(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
        text: &str,
    ) -> ExecResult {
        let found = self.find(account, message);
        let has_files = found.is_some_and(|(id, post)| {
            self.conversation_known(id).annotations.files_of(post.seq).next().is_some()
        });
        let validate = if has_files { limits::caption } else { limits::text };
        validate(text)?;
        let (id, post) = found.ok_or(Rejection::NoSuchMessage)?;
        if post.author != self.account_known(account).ordinal {
            return Err(Rejection::NotAuthor);
        }
        if post.text.is_none() {
            return Err(Rejection::MessageDeleted);
        }
        if self.conversation_known(id).is_archived() {
            return Err(Rejection::ChannelArchived);
        }
        self.conversation_known_mut(id).posts.edit(post, entry.index);
        self.erasure.record_deletion(entry.time_us);
        let seq = post.seq;
        let event = Event::Edited { index: entry.index, conversation: id, seq };
        Ok((CommandResponse::Edited { conversation: id, seq, id: message }, Some(event)))
    }

    /// Deletes the caller's own message for everyone, or hides someone else's for the caller. Idempotent.
    pub(super) fn delete(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
    ) -> ExecResult {
        let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
        let (index, seq) = (entry.index, post.seq);
        let is_own = post.author == self.account_known(account).ordinal;
        let (changed, only_for) = if is_own {
            self.remove_files_of(entry, id, seq);
            let changed = self.conversation_known_mut(id).delete_own(account, post);
            if changed {
                self.erasure.record_deletion(entry.time_us);
            }
            (changed, None)
        } else if post.text.is_none() {
            (false, None)
        } else {
            if self.account_known(account).hidden.len() >= HIDDEN_MAX {
                self.purge_hidden(account);
            }
            let hidden = &mut self.account_known_mut(account).hidden;
            if hidden.len() >= HIDDEN_MAX && !hidden.contains_key(&(id, seq)) {
                return Err(Rejection::TooManyHidden);
            }
            (hidden.insert((id, seq), ()).is_none(), Some(account))
        };
        let only_for_me = only_for.is_some();
        let answer = CommandResponse::Deleted { conversation: id, seq, id: message, only_for_me };
        let event = Event::Deleted { index, conversation: id, seq, only_for };
        Ok((answer, changed.then_some(event)))
    }

    pub(super) fn mark(
        &mut self,
        entry: Entry,
        account: AccountId,
        to: &Target,
        upto: u64,
    ) -> ExecResult {
        let id = self.resolve(account, to)?.ok_or(Rejection::NoSuchMessage)?;
        let ordinal = self.account_known(account).ordinal;
        let marked = self.conversation_known_mut(id).mark(account, ordinal, upto);
        let (upto, moved) = marked.ok_or(Rejection::NotAMember)?;
        let event = Event::Read { index: entry.index, account, conversation: id, upto };
        Ok((CommandResponse::Marked { conversation: id, upto }, moved.then_some(event)))
    }

    pub(super) fn apply_message_action(
        &mut self,
        entry: Entry,
        account: AccountId,
        act: &MessageAction,
    ) -> ExecResult {
        match act {
            MessageAction::React { message, emoji, given } => self.react(
                entry,
                account,
                ReactionChange { message: *message, emoji, given: *given },
            ),
            MessageAction::Pin { message, pinned } => self.pin(entry, account, *message, *pinned),
            MessageAction::Save { message, saved } => self.save(entry, account, *message, *saved),
            MessageAction::Unread { message } => self.mark_unread(entry, account, *message),
            MessageAction::Post(posting) => {
                let Posting { to, text, reply_to, after_request, mentions, everyone } = posting;
                self.check_order(entry, account, *after_request)?;
                let sent = self.send(entry, account, to, Draft { text, reply_to: *reply_to })?;
                let (is_reply, everyone) = (reply_to.is_some(), *everyone);
                Ok(self.record_mentions(account, sent, Recipients { is_reply, mentions, everyone }))
            }
        }
    }

    fn mark_unread(&mut self, entry: Entry, account: AccountId, message: MessageId) -> ExecResult {
        let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
        let ordinal = self.account_known(account).ordinal;
        let marked = self.conversation_known_mut(id).mark_unread(account, ordinal, post.seq - 1);
        let (upto, moved) = marked.ok_or(Rejection::NotAMember)?;
        let event = Event::Read { index: entry.index, account, conversation: id, upto };
        Ok((CommandResponse::Marked { conversation: id, upto }, moved.then_some(event)))
    }

    /// Finds a message that is not deleted, in a conversation that the account can write to.
    pub(super) fn find_writable(
        &self,
        account: AccountId,
        message: MessageId,
    ) -> Result<(ConversationId, Post), Rejection> {
        let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
        if post.text.is_none() {
            return Err(Rejection::MessageDeleted);
        }
        if self.conversation_known(id).is_archived() {
            return Err(Rejection::ChannelArchived);
        }
        Ok((id, post))
    }
}
