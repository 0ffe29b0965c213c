//! Validates each part of a checkpoint against the state loaded so far.

#![warn(clippy::indexing_slicing)]

use alloc::sync::Arc;

use crate::{
    accounts::Account,
    channels::Channel,
    checkpoint::{AccountPart, ConversationPart, Head, KindPart, MemberPart, authors::Authors},
    conversations::{Conversation, Kind, Member},
    erasure::Erasure,
    id::{AccountId, ConversationId, SessionId},
    limits::{self, STAMP_US_MAX},
    messages::{packed::Post, store::Authorship},
    name::Name,
    request::Requests,
    sessions::Session,
    state::State,
};

/// No real log reaches this many entries.
const INDEX_MAX: u64 = u64::MAX / 4;

impl State {
    /// The state without its accounts and conversations.
    pub(super) fn begun(head: &Head) -> Option<Self> {
        let Head { applied, time_us, hash, .. } = *head;
        // Log time can exceed the maximum timestamp, because it still increases by one with every command.
        if applied > INDEX_MAX || time_us > STAMP_US_MAX + applied {
            return None;
        }
        let mut state = Self::resumed(applied, time_us, hash);
        state.owner_token = head.owner_token;
        state.registration = head.registration;
        state.erasure = Erasure {
            within_us: head.erase_within_us,
            followed_by_none_us: head.followed_by_none_us,
            followed_by_one_us: head.followed_by_one_us,
        };
        // The erasure deadline must not overflow.
        let deleted_us = head.followed_by_one_us.max(head.followed_by_none_us);
        (deleted_us <= Some(time_us) && head.erase_within_us <= STAMP_US_MAX).then_some(())?;
        state.swept = head.swept;
        Some(state)
    }

    /// Validates the next account, and returns it without sessions, requests or hidden messages.
    pub(super) fn account_of(&self, part: &AccountPart<'_>) -> Option<Account> {
        let AccountPart { id, name, password_hash, deleted, .. } = *part;
        let is_next = id.0 <= self.applied() && self.accounts.last().is_none_or(|last| last < id);
        let is_new_name = limits::is_name(name) && self.accounts.id_of(name).is_none();
        // With a session, a deleted account could be deleted again.
        if !is_next || !is_new_name || (deleted && part.sessions > 0) {
            return None;
        }
        Some(Account {
            password_generation: part.password_generation,
            requests: Requests::after(part.dropped),
            deleted,
            ..Account::new(name, part.role, password_hash, self.accounts.next_ordinal()?)
        })
    }

    /// Validates a session and adds it to its account.
    pub(super) fn restore_session(
        &mut self,
        id: AccountId,
        account: &mut Account,
        session_id: SessionId,
        session: Session,
    ) -> Option<()> {
        if session_id.0 > self.applied() || session.opened_us > self.time_us() {
            return None;
        }
        for token in session.all_tokens() {
            let before = self.tokens.insert(*token, (id, session_id));
            before.is_none().then_some(())?;
        }
        account.sessions.push(session_id, session).ok()
    }

    /// The kind of the next conversation.
    pub(super) fn kind_of(&self, part: &ConversationPart<'_>) -> Option<Kind> {
        if part.id.0 > self.applied() {
            return None;
        }
        match part.kind {
            KindPart::Direct(low, high) => {
                let is_new = low <= high && self.direct(low, high).is_none();
                let exist = self.accounts.get(low).is_some() && self.accounts.get(high).is_some();
                (is_new && exist).then_some(Kind::Direct(low, high))
            }
            KindPart::Channel { name, topic, private, created_us } => {
                let channel = Self::channel_of(name, topic, private, created_us)?;
                (!self.channels.contains_key(name.as_bytes())).then_some(Kind::Channel(channel))
            }
            KindPart::DeletedChannel { name, topic, created_us } => {
                let channel = Self::channel_of(name, topic, true, created_us)?;
                (part.members == 0)
                    .then_some(Kind::Channel(Channel { is_deleted: true, ..channel }))
            }
        }
    }

    fn channel_of(name: &str, topic: &str, private: bool, created_us: u64) -> Option<Channel> {
        limits::is_name(name).then(|| Channel::new(name.into(), topic.into(), private, created_us))
    }

    /// Validates a member of a conversation with `messages` messages, and returns it with its ordinal.
    pub(super) fn member_of(&self, part: &MemberPart, messages: u64) -> Option<(u32, Member)> {
        let MemberPart { id, joined, read_upto } = *part;
        let account = self.accounts.get(id)?;
        if read_upto > messages {
            return None;
        }
        Some((
            account.ordinal,
            Member {
                joined,
                read_upto,
                marked_unread: 0,
                closed: 0,
                own_after: 0,
                wrote: Authorship::default(),
            },
        ))
    }

    /// Whether the message precedes the next entry.
    #[inline]
    pub(super) fn may_hold(&self, post: &Post) -> bool {
        let newest = post.text.unwrap_or(post.index).max(post.index);
        newest <= self.applied() && post.time_us <= self.time_us()
    }

    /// Adds a loaded conversation to the state and to its members' accounts.
    pub(super) fn add_conversation(
        &mut self,
        id: ConversationId,
        mut conversation: Conversation,
        authors: &mut Authors,
    ) -> Option<()> {
        authors.settle(&mut conversation)?;
        for member in conversation.members.keys() {
            self.accounts.get_mut(*member)?.conversations.push(id, ()).ok()?;
        }
        for (ordinal, wrote) in authors.take_others() {
            let author = self.accounts.author(ordinal)?;
            let account = self.accounts.get_mut(author)?;
            // A deleted account keeps no record of its messages.
            (account.deleted || account.wrote.push(id, wrote).is_ok()).then_some(())?;
        }
        match &conversation.kind {
            Kind::Direct(low, high) => drop(self.directs.insert((*low, *high), id)),
            Kind::Channel(channel) if channel.is_deleted => {}
            Kind::Channel(channel) => drop(self.channels.insert(Name::new(&channel.name), id)),
        }
        self.conversations.push(id, Arc::new(conversation)).ok()
    }

    /// Whether every hidden message exists and was written by someone else. Markers that point into a deleted
    /// channel are allowed. An unread count would underflow otherwise.
    pub(super) fn has_valid_hidden_messages(&self) -> bool {
        self.accounts.iter().all(|(_, account)| {
            account.hidden.keys().all(|(id, seq)| {
                let Some(conversation) = self.conversations.get(id) else {
                    return id.0 < self.applied();
                };
                conversation.posts.get(*seq).is_some_and(|post| post.author != account.ordinal)
            })
        })
    }
}
