//! Sending, editing and deleting messages, and read markers.

use alloc::sync::Arc;

use crate::{
    apply::{Done, Entry},
    command::Target,
    conversation::{Conversation, Kind},
    id::{AccountId, ConversationId, MessageId},
    limits::{self, HIDDEN_MAX},
    outcome::{Answer, Event},
    query::access::pair,
    rejection::Rejection,
    request::RequestId,
    state::State,
};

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
        (text, reply_to): (&str, Option<MessageId>),
    ) -> Done {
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
    ) -> Done {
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
            self.check_lives(other)?;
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
        let seq = self.conversation_known_mut(id).post(entry, (account, author), answers);
        let answer = Answer::Sent {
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
            if let Err(full) = self.check_room(person)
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
    ) -> Done {
        let found = self.find(account, message);
        let has_files = found.is_some_and(|(id, post)| {
            self.conversation_known(id).extras.files_of(post.seq).next().is_some()
        });
        let judge = if has_files { limits::caption } else { limits::text };
        judge(text)?;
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
        self.erasure.died(entry.time_us);
        let seq = post.seq;
        let event = Event::Edited { index: entry.index, conversation: id, seq };
        Ok((Answer::Edited { conversation: id, seq, id: message }, Some(event)))
    }

    /// Deletes the caller's own message for everyone, or hides someone else's for the caller. Idempotent.
    pub(super) fn delete(&mut self, entry: Entry, account: AccountId, message: MessageId) -> Done {
        let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
        let (index, seq) = (entry.index, post.seq);
        let is_own = post.author == self.account_known(account).ordinal;
        let (changed, only_for) = if is_own {
            self.remove_files_of(entry, id, seq);
            let changed = self.conversation_known_mut(id).delete_own(account, post);
            if changed {
                self.erasure.died(entry.time_us);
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
        let answer = Answer::Deleted { conversation: id, seq, id: message, only_for_me };
        let event = Event::Deleted { index, conversation: id, seq, only_for };
        Ok((answer, changed.then_some(event)))
    }

    pub(super) fn mark(
        &mut self,
        entry: Entry,
        account: AccountId,
        to: &Target,
        upto: u64,
    ) -> Done {
        let id = self.resolve(account, to)?.ok_or(Rejection::NoSuchMessage)?;
        let ordinal = self.account_known(account).ordinal;
        let marked = self.conversation_known_mut(id).mark(account, ordinal, upto);
        let (upto, moved) = marked.ok_or(Rejection::NotAMember)?;
        let event = Event::Read { index: entry.index, account, conversation: id, upto };
        Ok((Answer::Marked { conversation: id, upto }, moved.then_some(event)))
    }
}
