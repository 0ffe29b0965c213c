//! Queries for reactions, mentions, threads, pins and saved messages.

use alloc::{borrow::ToOwned, string::String, vec::Vec};
use core::{iter, ops::Range};

use crate::{
    command::Target,
    extras::EVERYONE,
    id::{AccountId, ConversationId, MessageId},
    limits,
    query::{
        file::FileView,
        history::{History, Posted, Window},
        inbox::Membership,
    },
    rejection::Rejection,
    state::State,
};

/// A message's reactions, mentions, thread, pin and attachments.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Details {
    /// Each emoji, with the usernames of those who reacted with it.
    pub reactions: Vec<(String, Vec<String>)>,
    /// The mentioned usernames, including thread participants for a reply, and `all` for everyone.
    pub mentions: Vec<String>,
    /// The number of replies in the thread that this message starts.
    pub replies: u64,
    /// For a reply, the `seq` of its thread's root.
    pub thread: Option<u64>,
    /// It is pinned to its conversation.
    pub pinned: bool,
    /// The attachments, in order.
    pub files: Vec<FileView>,
    /// The number of attachments that have expired.
    pub files_gone: u64,
}

/// The range of the sorted `all` that `window` selects.
fn cut(all: &[u64], window: Window, limit: usize) -> Range<usize> {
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

impl State {
    pub(crate) fn details(&self, at: &Posted) -> Details {
        let Some(conversation) = self.conversations.get(&at.conversation) else {
            return Details::default();
        };
        let mut reactions: Vec<(String, Vec<String>)> = Vec::new();
        for (emoji, who) in conversation.extras.reactions.to(at.seq) {
            let Some(name) = self.name_by_ordinal(who) else { continue };
            match reactions.last_mut().filter(|(last, _)| last == emoji) {
                Some((_, names)) => names.push(name),
                None => reactions.push((emoji.to_owned(), Vec::from([name]))),
            }
        }
        let mentions = conversation.extras.mentions.of(at.seq).filter_map(|who| {
            if who == EVERYONE { Some("all".to_owned()) } else { self.name_by_ordinal(who) }
        });
        let threads = &conversation.extras.threads;
        let (files, files_gone) = self.files_of(at);
        Details {
            files,
            files_gone,
            reactions,
            mentions: mentions.collect(),
            replies: u64::try_from(threads.answers(at.seq).count()).unwrap_or(u64::MAX),
            thread: threads.first_of(at.seq),
            pinned: conversation.extras.pins.contains_key(&at.seq),
        }
    }

    /// The messages that are pinned to a conversation, by ascending `seq`.
    ///
    /// # Errors
    /// As [`State::history_with`].
    pub fn pins(&self, reader: AccountId, to: &Target) -> Result<Vec<Posted>, Rejection> {
        let Some(id) = self.resolve(reader, to)? else { return Ok(Vec::new()) };
        let conversation = self.seen(reader, id)?;
        let pins = conversation.extras.pins.keys();
        Ok(pins.filter_map(|seq| self.posted(reader, id, *seq)).collect())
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
    ) -> Result<Vec<Posted>, Rejection> {
        let limit = limits::page(limit)?;
        let older = |message: &MessageId| before.is_none_or(|before| *message < before);
        let own = self.team.saved_by(account).take_while(|(message, _)| older(message));
        let mut found: Vec<Posted> =
            own.filter_map(|(message, id)| self.saved_place(account, message, id)).collect();
        found.reverse();
        found.truncate(limit);
        Ok(found)
    }

    /// Looks up a saved message, if the reader can still read it.
    pub(crate) fn saved_place(
        &self,
        reader: AccountId,
        message: MessageId,
        id: ConversationId,
    ) -> Option<Posted> {
        let conversation = self.conversations.get(&id).filter(|talk| talk.is_seen_by(reader))?;
        let post = conversation.posts.find(message)?;
        self.posted(reader, id, post.seq).filter(|place| place.body.is_some())
    }

    /// The ids of a conversation's pinned messages. Does not check permissions.
    #[must_use]
    pub fn pinned(&self, id: ConversationId) -> Vec<MessageId> {
        let Some(conversation) = self.conversations.get(&id) else { return Vec::new() };
        let pins = conversation.extras.pins.keys();
        let posts = pins.filter_map(|seq| conversation.posts.get(*seq));
        posts.map(|post| MessageId(post.index)).collect()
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
        (window, limit): (Window, usize),
    ) -> Result<History, Rejection> {
        let limit = limits::page(limit)?;
        let id = self.resolve(reader, to)?.ok_or(Rejection::NoSuchMessage)?;
        let conversation = self.seen(reader, id)?;
        let threads = &conversation.extras.threads;
        let first = threads.first_of(seq).unwrap_or(seq);
        if conversation.posts.get(first).is_none() {
            return Err(Rejection::NoSuchMessage);
        }
        let answers = threads.answers(first).map(|(seq, _)| seq);
        let all: Vec<u64> = iter::once(first).chain(answers).collect();
        let page = cut(&all, window, limit);
        let shown = all.get(page.clone()).unwrap_or_default();
        Ok(History {
            items: shown.iter().filter_map(|seq| self.posted(reader, id, *seq)).collect(),
            first: shown.first().copied().unwrap_or_default(),
            last: shown.last().copied().unwrap_or_default(),
            more_before: page.start > 0,
            more_after: page.end < all.len(),
        })
    }

    /// Counts the unread messages that mention `account`.
    pub(crate) fn mentions_in(
        &self,
        account: AccountId,
        (id, conversation, member): Membership<'_>,
    ) -> u64 {
        let reader = self.account_known(account);
        let mut before = 0;
        let unread = conversation.extras.mentions.from(member.read_upto + 1);
        let for_it = unread.filter(|(_, who)| [reader.ordinal, EVERYONE].contains(who));
        // Count a message once, even if it mentions both the reader and everyone.
        let each = for_it.filter(|(seq, _)| core::mem::replace(&mut before, *seq) != *seq);
        let is_by_others =
            |seq| conversation.posts.get(seq).is_some_and(|post| post.author != reader.ordinal);
        let count = each
            .filter(|(seq, _)| !reader.hidden.contains_key(&(id, *seq)) && is_by_others(*seq))
            .count();
        u64::try_from(count).unwrap_or(u64::MAX)
    }

    /// The account of this name, unless it is deleted.
    #[must_use]
    pub fn living_account(&self, name: &str) -> Option<AccountId> {
        let id = self.accounts.id_of(name)?;
        self.accounts.get(id).filter(|account| !account.deleted).map(|_| id)
    }

    /// The name of an account that is not deleted.
    fn name_by_ordinal(&self, ordinal: u32) -> Option<String> {
        let account = self.accounts.get(self.accounts.author(ordinal)?)?;
        (!account.deleted).then(|| account.name.clone())
    }
}
