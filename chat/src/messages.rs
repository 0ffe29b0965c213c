//! Messages: sending, editing, deleting and hiding them.

mod backlog;
pub(crate) mod body;
pub(crate) mod details;
pub(crate) mod erased;
pub(crate) mod history;
pub(crate) mod packed;
pub(crate) mod scan;
pub(crate) mod store;

use alloc::{string::String, sync::Arc, vec::Vec};

use serde::{Deserialize, Serialize};

pub use self::{
    backlog::Backlog,
    details::Details,
    history::{Content, DELETED_USER, History, MessageMeta, MessageView, UNREADABLE_TEXT, Window},
    scan::{MessageFilter, MessageScan, ScannedMessage},
};
use crate::{
    apply::{Entry, ExecResult},
    command::Target,
    conversations::{Conversation, Kind, pair},
    id::{AccountId, ConversationId, MessageId},
    legal_hold::Removal,
    limits,
    limits::shrinkable,
    mentions::Recipients,
    messages::packed::Post,
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    request::RequestId,
    state::State,
};

/// Hidden messages per account.
pub const HIDDEN_MAX: usize = shrinkable(16_384);

/// A message with its mentions. The proposing node parses them from the body, and the fold does not parse it again.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Posting {
    /// The recipient.
    pub to: Target,
    /// The message body.
    pub text: String,
    /// The message of the same conversation that this one replies to.
    pub reply_to: Option<MessageId>,
    /// Reject as `out_of_order` unless this earlier request of the account is settled.
    pub after_request: Option<RequestId>,
    /// The mentioned accounts. Only the first [`MENTIONS_MAX`](crate::limits::MENTIONS_MAX) count.
    pub mentions: Vec<AccountId>,
    /// Everybody in the conversation is mentioned.
    pub everyone: bool,
}

impl Posting {
    /// The part that every retry repeats.
    pub(crate) fn without_mentions(&self) -> Self {
        Self { mentions: Vec::new(), everyone: false, ..self.clone() }
    }

    pub(crate) fn recipients(&self) -> Recipients<'_> {
        let Self { reply_to, mentions, everyone, .. } = self;
        Recipients {
            is_reply: reply_to.is_some(),
            mentions,
            everyone: *everyone,
            thread_only: false,
        }
    }
}

/// The content of a message to send.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Draft<'a> {
    pub(crate) text: &'a str,
    pub(crate) reply_to: Option<MessageId>,
    /// Whether an announcement channel accepts it from any member.
    pub(crate) is_exempt: bool,
}

/// The place of a message that may be posted.
pub(crate) struct Placement<'a> {
    /// `None` for the first message to a user.
    pub(crate) conversation: Option<ConversationId>,
    /// The `seq` of the message that it replies to.
    parent: Option<u64>,
    /// The name of the user or channel.
    pub(crate) name: &'a str,
}

impl State {
    pub(crate) fn send(
        &mut self,
        entry: Entry,
        account: AccountId,
        to: &Target,
        draft: Draft<'_>,
    ) -> ExecResult {
        limits::text(draft.text)?;
        self.post(entry, account, to, draft)
    }

    /// Sends a message and records its mentions.
    pub(crate) fn send_posting(
        &mut self,
        entry: Entry,
        account: AccountId,
        posting: &Posting,
        recipients: Recipients<'_>,
    ) -> ExecResult {
        let Posting { to, text, reply_to, after_request, .. } = posting;
        self.check_order(entry, account, *after_request)?;
        let sent = self.send(
            entry,
            account,
            to,
            Draft { text, reply_to: *reply_to, is_exempt: recipients.thread_only },
        )?;
        Ok(self.record_mentions(account, sent, recipients))
    }

    /// Appends a message whose body has been validated.
    pub(crate) fn post(
        &mut self,
        entry: Entry,
        account: AccountId,
        to: &Target,
        draft: Draft<'_>,
    ) -> ExecResult {
        let Placement { conversation, parent, name } = self.check_post(account, to, draft)?;
        let id = match conversation {
            Some(id) => id,
            None => self.open_direct(entry, account, name)?,
        };
        let author = self.account_known(account).ordinal;
        let seq = self.conversation_known_mut(id).post(entry, account, author, parent);
        let response = CommandResponse::Sent {
            conversation: id,
            seq,
            id: MessageId(entry.index),
            time_us: entry.time_us,
        };
        Ok((response, Some(Event::Message { index: entry.index, conversation: id, seq })))
    }

    /// Checks that an account may post this message now, apart from its text.
    pub(crate) fn check_post<'a>(
        &self,
        account: AccountId,
        to: &'a Target,
        Draft { reply_to, is_exempt, .. }: Draft<'_>,
    ) -> Result<Placement<'a>, Rejection> {
        let (Target::User(name) | Target::Channel(name)) = to else {
            return Err(Rejection::TargetMalformed);
        };
        if !limits::is_name(name) {
            return Err(Rejection::NameInvalid);
        }
        let found = self.resolve(account, to)?;
        if let Some(id) = found {
            let conversation = self.conversation_of_member(account, id)?;
            conversation.check_writable()?;
            if !is_exempt {
                self.check_may_start(account, id)?;
            }
            // A direct conversation loses a member only when that account is deleted.
            let is_left = |one, other| one != other && conversation.members.len() < 2;
            if matches!(conversation.kind, Kind::Direct(one, other) if is_left(one, other)) {
                return Err(Rejection::AccountDeleted);
            }
        } else if let Some(other) = self.accounts.id_of(name) {
            self.check_not_deleted(other)?;
        }
        let mut parent = None;
        if let Some(parent_id) = reply_to {
            let post = found.and_then(|id| self.conversation_known(id).posts.find(parent_id));
            parent = Some(post.ok_or(Rejection::ReplyUnknown)?.seq);
        }
        Ok(Placement { conversation: found, parent, name })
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
        Ok(self.create_direct(entry, account, other))
    }

    pub(crate) fn create_direct(
        &mut self,
        entry: Entry,
        account: AccountId,
        other: AccountId,
    ) -> ConversationId {
        let id = ConversationId(entry.index);
        let (low, high) = pair(account, other);
        self.conversations.insert(id, Arc::new(Conversation::new(Kind::Direct(low, high))));
        self.directs.insert((low, high), id);
        self.add_member(entry, account, id);
        if other != account {
            self.add_member(entry, other, id);
        }
        id
    }

    pub(crate) fn edit(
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
        self.conversation_known(id).check_writable()?;
        let removal = Removal { by: account, time_us: entry.time_us, is_deletion: false };
        self.keep_version(id, post, removal);
        self.conversation_known_mut(id).posts.edit(post, entry.index);
        self.erasure.record_deletion(entry.time_us);
        let seq = post.seq;
        let event = Event::Edited { index: entry.index, conversation: id, seq };
        Ok((CommandResponse::Edited { conversation: id, seq, id: message }, Some(event)))
    }

    /// Deletes the caller's own message for everyone, or hides someone else's for the caller. Idempotent.
    pub(crate) fn delete(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
    ) -> ExecResult {
        let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
        let (index, seq) = (entry.index, post.seq);
        let is_own = post.author == self.account_known(account).ordinal;
        let (changed, only_for) = if is_own {
            (self.delete_for_everyone(entry, account, account, (id, post)), None)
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
        let response = CommandResponse::Deleted { conversation: id, seq, id: message, only_for_me };
        let event = Event::Deleted { index, conversation: id, seq, only_for };
        Ok((response, changed.then_some(event)))
    }

    /// Deletes a message of `author` with its attachments. Returns false if it was already deleted.
    pub(crate) fn delete_for_everyone(
        &mut self,
        entry: Entry,
        by: AccountId,
        author: AccountId,
        (id, post): (ConversationId, Post),
    ) -> bool {
        if self.keep_version(id, post, Removal { by, time_us: entry.time_us, is_deletion: true }) {
            self.forget_previews(id, post.seq..=post.seq, None);
        } else {
            self.remove_files_of(entry, id, post.seq);
        }
        let changed = self.conversation_known_mut(id).delete_own(author, post);
        if changed {
            self.erasure.record_deletion(entry.time_us);
        }
        changed
    }

    /// Finds a message that is not deleted, in a conversation that the account can write to.
    pub(crate) fn find_writable(
        &self,
        account: AccountId,
        message: MessageId,
    ) -> Result<(ConversationId, Post), Rejection> {
        let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
        if post.text.is_none() {
            return Err(Rejection::MessageDeleted);
        }
        self.conversation_known(id).check_writable()?;
        Ok((id, post))
    }

    /// Removes an account's hidden-message markers that point into deleted channels.
    fn purge_hidden(&mut self, account: AccountId) {
        let hidden = self.account_known(account).hidden.keys();
        let stale: Vec<_> =
            hidden.filter(|(id, _)| !self.conversations.contains_key(id)).copied().collect();
        for key in stale {
            self.account_known_mut(account).hidden.remove(&key);
        }
    }

    /// Finds a message in the conversations that `reader` is a member of.
    pub(crate) fn find(
        &self,
        reader: AccountId,
        message: MessageId,
    ) -> Option<(ConversationId, Post)> {
        let reader = self.accounts.get(reader)?;
        // Most lookups are for a message that was just sent, so try the reader's latest conversation first.
        let latest = reader.requests.latest_sent_to();
        let latest = latest.filter(|id| reader.conversations.contains_key(id));
        // A conversation is older than its messages.
        let older = reader.conversations.keys().take_while(|id| id.0 <= message.0);
        let mut likely = latest.into_iter().chain(older.copied());
        likely.find_map(|id| Some((id, self.conversation_known(id).posts.find(message)?)))
    }
}
