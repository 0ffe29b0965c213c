//! Messages: the pages of a conversation, one message as a reader sees it, and what a subscriber
//! missed. Texts stand in the log: these say which entry to read.

use alloc::{borrow::ToOwned, boxed::Box, collections::BTreeMap, format, string::String, vec::Vec};

use crate::{
    command::{Command, Target},
    conversation::{Conversation, Kind},
    id::{AccountId, ConversationId, MessageId},
    limits,
    map::Map,
    message::Post,
    query::{access::pair, talk::Details},
    rejection::Rejection,
    state::State,
};

/// Which part of a conversation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Window {
    /// The last ones.
    Newest,
    /// The last ones before this `seq`.
    Before(u64),
    /// The first ones after this `seq`.
    After(u64),
    /// This `seq` in the middle.
    Around(u64),
}

/// The author's name that readers see on what a deleted account sent. This is no valid name, so nobody can take
/// it.
pub const DELETED_USER: &str = "deleted user";

/// A message's place, as one reader finds it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Posted {
    /// The conversation.
    pub conversation: ConversationId,
    /// The message's place there, from 1.
    pub seq: u64,
    /// The message's id: the index of the entry that sent it.
    pub id: MessageId,
    /// The message's log time.
    pub time_us: u64,
    /// The account that sent it.
    pub author: AccountId,
    /// The message that it answers.
    pub reply_to: Option<MessageId>,
    /// The index of the entry with its text: another one than its id once it was edited. None when
    /// it is deleted, for everyone or for this reader.
    pub body: Option<u64>,
}

/// A page of a conversation.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct History {
    /// By rising `seq`, and without a gap but in a thread.
    pub items: Vec<Posted>,
    /// `seq` of the first item; 0 without items.
    pub first: u64,
    /// `seq` of the last item; 0 without items.
    pub last: u64,
    /// There are messages before the first item.
    pub more_before: bool,
    /// There are messages after the last item.
    pub more_after: bool,
}

/// A message as one reader sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MessageView {
    /// The message's id: the index of the entry that sent it.
    pub id: MessageId,
    /// `#channel`, or `@other` as the reader sees it.
    pub conversation: String,
    /// Its place there.
    pub seq: u64,
    /// The author's name, of a deleted message too; [`DELETED_USER`] when that account is deleted.
    pub author: String,
    /// What people call the author, if that is something else.
    pub author_name: Option<String>,
    /// Its log time.
    pub time_us: u64,
    /// What there is to read; none when it is deleted, for everyone or for this reader.
    pub content: Option<Content>,
    /// What it has beside that.
    pub details: Box<Details>,
}

/// What there is to read of a message.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Content {
    /// Its text.
    pub text: String,
    /// The text is another one than was sent.
    pub edited: bool,
    /// The message that it answers.
    pub reply_to: Option<MessageId>,
}

impl State {
    /// A conversation that `reader` is in, or a public channel.
    pub(crate) fn seen(
        &self,
        reader: AccountId,
        id: ConversationId,
    ) -> Result<&Conversation, Rejection> {
        let conversation = self.conversations.get(&id).filter(|it| it.is_seen_by(reader));
        conversation.map(|it| &**it).ok_or(Rejection::NoSuchChannel)
    }

    /// A page of a conversation that `reader` is in, or of a public channel.
    ///
    /// # Errors
    /// [`Rejection::LimitInvalid`], [`Rejection::NoSuchChannel`] for what the reader may not see.
    pub fn history(
        &self,
        reader: AccountId,
        id: ConversationId,
        window: Window,
        limit: usize,
    ) -> Result<History, Rejection> {
        let limit = u64::try_from(limits::page(limit)?).unwrap_or(1);
        let conversation = self.seen(reader, id)?;
        let last = conversation.posts.last_seq();
        // The page is first..end.
        let (first, end) = match window {
            Window::Newest => ((last + 1).saturating_sub(limit), last + 1),
            Window::Before(seq) => {
                let end = seq.min(last + 1);
                (end.saturating_sub(limit), end)
            }
            Window::After(seq) => {
                let first = seq.min(last) + 1;
                (first, first.saturating_add(limit))
            }
            Window::Around(seq) => {
                let first = seq.clamp(1, last.max(1)).saturating_sub(limit / 2);
                let first = first.min((last + 1).saturating_sub(limit)).max(1);
                (first, first + limit)
            }
        };
        let (first, end) = (first.max(1), end.min(last + 1));
        let posts = conversation.posts.after(first - 1).take_while(|post| post.seq < end);
        let items: Vec<_> = posts.filter_map(|post| self.place(reader, id, post)).collect();
        Ok(History {
            first: items.first().map_or(0, |item| item.seq),
            last: items.last().map_or(0, |item| item.seq),
            more_before: first > 1 && last > 0,
            more_after: end <= last,
            items,
        })
    }

    /// A page of the conversation that `reader` calls `to`; empty for a direct conversation without
    /// a message.
    ///
    /// # Errors
    /// As [`State::resolve`] and [`State::history`].
    pub fn history_with(
        &self,
        reader: AccountId,
        to: &Target,
        window: Window,
        limit: usize,
    ) -> Result<History, Rejection> {
        match self.resolve(reader, to)? {
            Some(id) => self.history(reader, id, window, limit),
            None => limits::page(limit).map(|_| History::default()),
        }
    }

    /// A message of a conversation that `reader` is in.
    ///
    /// # Errors
    /// [`Rejection::NoSuchMessage`], also for what the reader may not see.
    pub fn message(&self, reader: AccountId, message: MessageId) -> Result<Posted, Rejection> {
        let (id, post) = self.find(reader, message).ok_or(Rejection::NoSuchMessage)?;
        self.place(reader, id, post).ok_or(Rejection::NoSuchMessage)
    }

    /// The place of the message `seq` of a conversation, as `reader` finds it. This does not check whether the
    /// reader is in that conversation.
    #[must_use]
    pub fn posted(&self, reader: AccountId, id: ConversationId, seq: u64) -> Option<Posted> {
        let conversation = self.conversations.get(&id)?;
        let post = conversation.posts.get(seq)?;
        let text = post.text.filter(|_| conversation.is_readable());
        self.place(reader, id, Post { text, ..post })
    }

    fn place(&self, reader: AccountId, id: ConversationId, post: Post) -> Option<Posted> {
        let hidden = self.accounts.get(reader).map(|reader| &reader.hidden);
        let is_hidden = hidden.is_some_and(|hidden| hidden.contains_key(&(id, post.seq)));
        let answered = post.answers.and_then(|seq| self.conversation_known(id).posts.get(seq));
        Some(Posted {
            conversation: id,
            seq: post.seq,
            id: MessageId(post.index),
            time_us: post.time_us,
            author: self.accounts.author(post.author)?,
            reply_to: answered.map(|answered| MessageId(answered.index)),
            body: post.text.filter(|_| !is_hidden),
        })
    }

    /// A message as `reader` sees it; `body` is the entry at the index which its place names, if it
    /// names one. None when that entry is not the text of this message, or in a direct conversation
    /// of others.
    #[must_use]
    pub fn view(
        &self,
        reader: AccountId,
        at: &Posted,
        body: Option<&Command>,
    ) -> Option<MessageView> {
        let content = match at.body {
            None => None,
            Some(index) => Some(Content {
                text: self.body_text(at, body?)?.to_owned(),
                edited: index != at.id.0,
                reply_to: at.reply_to,
            }),
        };
        Some(MessageView {
            id: at.id,
            conversation: self.label(reader, at.conversation)?,
            seq: at.seq,
            author: self.author_name(at.author)?,
            author_name: self.display_name(at.author),
            time_us: at.time_us,
            content,
            details: Box::new(self.details(at)),
        })
    }

    /// What `account` may see of the messages after the entry `cursor`, oldest first, at most
    /// `limit` of them: what a subscriber missed.
    #[must_use]
    pub fn messages_after(&self, account: AccountId, cursor: u64, limit: usize) -> Vec<Posted> {
        let conversations = self.accounts.get(account).map(|account| &account.conversations);
        // The next message of every conversation that has one, by id.
        let mut next = BTreeMap::new();
        for &id in conversations.into_iter().flat_map(Map::keys) {
            let post = self.conversation_known(id).posts.first_after(cursor);
            let item = post.and_then(|post| self.place(account, id, post));
            next.extend(item.map(|item| (item.id, item)));
        }
        let mut items = Vec::new();
        while items.len() < limit {
            let Some((_, item)) = next.pop_first() else { break };
            let following = self.posted(account, item.conversation, item.seq + 1);
            next.extend(following.map(|item| (item.id, item)));
            items.push(item);
        }
        items
    }

    /// What `reader` calls a conversation: `#channel`, or `@other`; none for a direct conversation of others. An
    /// account that has just left a private channel still hears its name, in the event that says so: for anyone
    /// else ask [`State::sees`] first.
    #[must_use]
    pub fn label(&self, reader: AccountId, id: ConversationId) -> Option<String> {
        let other = match &self.conversations.get(&id)?.kind {
            Kind::Channel(channel) => return Some(format!("#{}", channel.name)),
            Kind::Direct(one, other) if *one == reader => other,
            Kind::Direct(one, other) if *other == reader => one,
            Kind::Direct(..) => return None,
        };
        Some(format!("@{}", self.accounts.get(*other)?.name))
    }

    /// The name of an account.
    #[must_use]
    pub fn name(&self, account: AccountId) -> Option<String> {
        self.accounts.get(account).map(|account| account.name.to_owned())
    }

    /// What people call an account, if it says something else than its name.
    #[must_use]
    pub fn display_name(&self, account: AccountId) -> Option<String> {
        let profile = self.team.profiles.get(&account)?;
        (!profile.display_name.is_empty()).then(|| profile.display_name.clone())
    }

    /// What the author of a message is called.
    fn author_name(&self, account: AccountId) -> Option<String> {
        let account = self.accounts.get(account)?;
        Some(if account.deleted { DELETED_USER.to_owned() } else { account.name.clone() })
    }

    /// Where a message is, among the conversations that `reader` is in.
    pub(crate) fn find(
        &self,
        reader: AccountId,
        message: MessageId,
    ) -> Option<(ConversationId, Post)> {
        let reader = self.accounts.get(reader)?;
        // Most messages that are asked for were sent just now, and most of the others lie not far back.
        let latest = reader.requests.latest_sent_to();
        let latest = latest.filter(|id| reader.conversations.contains_key(id));
        // A conversation is older than its messages.
        let older = reader.conversations.keys().take_while(|id| id.0 <= message.0);
        let mut likely = latest.into_iter().chain(older.copied());
        likely.find_map(|id| Some((id, self.conversation_known(id).posts.find(message)?)))
    }

    /// A conversation that `reader` is in.
    pub(crate) fn conversation_of_member(
        &self,
        reader: AccountId,
        id: ConversationId,
    ) -> Result<&Conversation, Rejection> {
        let conversation = self.conversations.get(&id).ok_or(Rejection::NoSuchChannel)?;
        if conversation.members.contains_key(&reader) {
            Ok(conversation)
        } else if conversation.is_seen_by(reader) {
            Err(Rejection::NotAMember)
        } else {
            Err(Rejection::NoSuchChannel)
        }
    }

    /// The direct conversation of two accounts, if they have one.
    #[must_use]
    pub fn direct(&self, one: AccountId, other: AccountId) -> Option<ConversationId> {
        self.directs.get(&pair(one, other)).copied()
    }
}
