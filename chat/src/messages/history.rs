//! Message history: pagination and single messages. Bodies are stored in the log, so
//! these queries return the index of the entry to read.

use alloc::{borrow::ToOwned, boxed::Box, format, string::String, vec::Vec};

use crate::{
    bots::{blocks::Blocks, cards::Byline},
    command::{Command, Target},
    id::{AccountId, ConversationId, MessageId},
    limits,
    messages::{details::Details, packed::Post},
    rejection::Rejection,
    state::State,
};

/// The author name shown for a deleted account's messages. It is not a valid username, so it cannot be registered.
pub const DELETED_USER: &str = "deleted user";
/// The text shown in place of a body that cannot be read.
pub const UNREADABLE_TEXT: &str = "[The server cannot read this message.]";

/// The position of a page in a conversation.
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

/// A message without its body, as one reader sees it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct MessageMeta {
    /// The conversation.
    pub conversation: ConversationId,
    /// The message's sequence number, from 1.
    pub seq: u64,
    /// The message's id: the index of the entry that sent it.
    pub id: MessageId,
    /// The message's log time.
    pub time_us: u64,
    /// The account that sent it.
    pub author: AccountId,
    /// The message that it replies to.
    pub reply_to: Option<MessageId>,
    /// The index of the entry that holds the body, which differs from the id after an edit. `None` if the message
    /// is deleted, or hidden for this reader.
    pub body: Option<u64>,
}

/// A page of a conversation.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct History {
    /// The messages by ascending `seq`, which has gaps only in a thread or the collapsed view.
    pub items: Vec<MessageMeta>,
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
    /// The sequence number in the conversation.
    pub seq: u64,
    /// The author's name, of a deleted message too; [`DELETED_USER`] when that account is deleted.
    pub author: String,
    /// The author's display name, if set.
    pub author_name: Option<String>,
    /// Its log time.
    pub time_us: u64,
    /// The content. `None` if the message is deleted, or hidden for this reader.
    pub content: Option<Content>,
    /// Reactions, mentions, thread, pin and attachments.
    pub details: Box<Details>,
}

/// The content of a message.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Content {
    /// The message body.
    pub text: String,
    /// Whether the message was edited.
    pub edited: bool,
    /// The message that it replies to.
    pub reply_to: Option<MessageId>,
}

impl State {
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
        let conversation = self.visible_conversation(reader, id)?;
        let last = conversation.posts.last_seq();
        // The range to return is `first..end`.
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
        let items: Vec<_> = posts.filter_map(|post| self.for_reader(reader, id, post)).collect();
        Ok(History {
            first: items.first().map_or(0, |item| item.seq),
            last: items.last().map_or(0, |item| item.seq),
            more_before: first > 1 && last > 0,
            more_after: end <= last,
            items,
        })
    }

    /// A page of a selection of a conversation's messages. `older` lists the selected `seq`s before the one that it
    /// receives, newest first, and `newer` the others, oldest first.
    pub(crate) fn page_of_selection<O: Iterator<Item = u64>, N: Iterator<Item = u64>>(
        &self,
        (reader, id): (AccountId, ConversationId),
        (window, limit): (Window, usize),
        older: impl FnOnce(u64) -> O,
        newer: impl FnOnce(u64) -> N,
    ) -> History {
        let last_seq = self.conversation_known(id).posts.last_seq();
        let split = match window {
            Window::Newest => u64::MAX,
            Window::Before(seq) | Window::Around(seq) => seq,
            Window::After(seq) => seq.saturating_add(1),
        };
        let split = split.clamp(1, last_seq + 1);
        // One extra message on each side shows whether there are more.
        let older: Vec<u64> = older(split).take(limit + 1).collect();
        let newer: Vec<u64> =
            newer(split).take_while(|seq| *seq <= last_seq).take(limit + 1).collect();
        let (older_count, newer_count) = match window {
            Window::Newest | Window::Before(_) => (limit, 0),
            Window::After(_) => (0, limit),
            Window::Around(_) => {
                let count = older.len().min((limit / 2).max(limit.saturating_sub(newer.len())));
                (count, limit - count)
            }
        };
        let shown = older.iter().take(older_count).rev().chain(newer.iter().take(newer_count));
        let items: Vec<_> = shown.filter_map(|seq| self.message_at(reader, id, *seq)).collect();
        History {
            first: items.first().map_or(0, |item| item.seq),
            last: items.last().map_or(0, |item| item.seq),
            more_before: older.len() > older_count,
            more_after: newer.len() > newer_count,
            items,
        }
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

    /// A message of a conversation that `reader` is in, or of a public channel.
    ///
    /// # Errors
    /// [`Rejection::NoSuchMessage`], also for what the reader may not see.
    pub fn message(&self, reader: AccountId, message: MessageId) -> Result<MessageMeta, Rejection> {
        let in_channel = |&id: &ConversationId| {
            Some((id, self.visible_conversation(reader, id).ok()?.posts.find(message)?))
        };
        // A conversation is older than its messages.
        let mut older = self.channels.values().filter(|id| id.0 < message.0);
        let found = self.find(reader, message).or_else(|| older.find_map(in_channel));
        let (id, post) = found.ok_or(Rejection::NoSuchMessage)?;
        self.for_reader(reader, id, post).ok_or(Rejection::NoSuchMessage)
    }

    /// The last message up to the log time `time_us` in the conversation that `reader` calls `to`.
    ///
    /// # Errors
    /// As [`State::resolve`].
    pub fn message_until(
        &self,
        reader: AccountId,
        to: &Target,
        time_us: u64,
    ) -> Result<Option<MessageMeta>, Rejection> {
        let Some(id) = self.resolve(reader, to)? else { return Ok(None) };
        let posts = &self.visible_conversation(reader, id)?.posts;
        Ok(posts
            .last_where(|post| post.time_us <= time_us)
            .and_then(|it| self.for_reader(reader, id, it)))
    }

    /// The message `seq` of a conversation, as `reader` sees it. Does not check membership.
    #[must_use]
    pub fn message_at(
        &self,
        reader: AccountId,
        id: ConversationId,
        seq: u64,
    ) -> Option<MessageMeta> {
        let conversation = self.conversations.get(&id)?;
        let post = conversation.posts.get(seq)?;
        let text = post.text.filter(|_| conversation.is_readable());
        self.for_reader(reader, id, Post { text, ..post })
    }

    pub(super) fn for_reader(
        &self,
        reader: AccountId,
        id: ConversationId,
        post: Post,
    ) -> Option<MessageMeta> {
        let is_hidden = self.has_hidden(reader, id, post.seq);
        let parent = post.parent.and_then(|seq| self.conversation_known(id).posts.get(seq));
        Some(MessageMeta {
            conversation: id,
            seq: post.seq,
            id: MessageId(post.index),
            time_us: post.time_us,
            author: self.accounts.author(post.author)?,
            reply_to: parent.map(|parent| MessageId(parent.index)),
            body: post.text.filter(|_| !is_hidden),
        })
    }

    fn has_hidden(&self, reader: AccountId, id: ConversationId, seq: u64) -> bool {
        self.accounts.get(reader).is_some_and(|reader| reader.hidden.contains_key(&(id, seq)))
    }

    /// The reader's marker outlives a deletion for everyone, so the author's view decides whether the message exists.
    fn is_only_hidden(&self, reader: AccountId, at: &MessageMeta) -> bool {
        self.has_hidden(reader, at.conversation, at.seq)
            && self
                .message_at(at.author, at.conversation, at.seq)
                .is_some_and(|it| it.body.is_some())
    }

    /// Combines a message with `body`, the log entry at `at.body`. Returns `None` if that entry is not this
    /// message's body, or if `reader` is not part of the direct conversation.
    #[must_use]
    pub fn view(
        &self,
        reader: AccountId,
        at: &MessageMeta,
        body: Option<&Command>,
    ) -> Option<MessageView> {
        let content = match at.body {
            None => None,
            Some(index) => Some(Content {
                text: self.body_text(at, body?)?.to_owned(),
                edited: index != at.id.0
                    || body?.body().imported_message().is_some_and(|imported| imported.edited),
                reply_to: at.reply_to,
            }),
        };
        let body = body.filter(|_| content.is_some());
        let cards = body.map(Command::cards).unwrap_or_default();
        let buttons = body.map(Command::buttons).unwrap_or_default().iter().enumerate();
        let blocks = body.and_then(Command::blocks).map(|it| Blocks {
            source: if reader == at.author { it.source.clone() } else { String::new() },
            positions: it.positions.clone(),
        });
        let button_id = |number| format!("{}-{number}", at.body.unwrap_or_default());
        let Byline { sender, command } = body.map(Command::byline).unwrap_or_default();
        let command = command.and_then(|(by, name)| Some((self.author_name(by)?, name)));
        Some(MessageView {
            id: at.id,
            conversation: self.label(reader, at.conversation)?,
            seq: at.seq,
            author: self.author_name(at.author)?,
            author_name: self.display_name(at.author),
            time_us: at.time_us,
            content,
            details: Box::new(Details {
                cards: cards.to_vec(),
                blocks: blocks.unwrap_or_default(),
                buttons: buttons.map(|(number, it)| (button_id(number), it.clone())).collect(),
                sender,
                command,
                hidden: at.body.is_none() && self.is_only_hidden(reader, at),
                ..self.details(at)
            }),
        })
    }

    /// Shows a message whose body cannot be read, with [`UNREADABLE_TEXT`] in its place.
    #[must_use]
    pub fn unreadable_view(&self, reader: AccountId, at: &MessageMeta) -> Option<MessageView> {
        let mut view = self.view(reader, &MessageMeta { body: None, ..*at }, None)?;
        view.content =
            Some(Content { text: UNREADABLE_TEXT.into(), edited: false, reply_to: at.reply_to });
        view.details.unreadable = true;
        Some(view)
    }

    /// The username, or [`DELETED_USER`].
    pub(crate) fn author_name(&self, account: AccountId) -> Option<String> {
        let account = self.accounts.get(account)?;
        Some(if account.deleted { DELETED_USER.to_owned() } else { account.name.clone() })
    }
}
