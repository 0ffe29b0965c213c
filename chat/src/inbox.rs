//! The inbox and read markers: an account's conversations by recent activity, with unread counts.

use alloc::{string::String, vec::Vec};
use core::ops::Bound;

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, conversation_mut, conversations, item},
    command::Target,
    conversations::{Conversation, Member},
    id::{AccountId, ConversationId, MessageId},
    limits,
    messages::history::MessageMeta,
    outcome::{CommandResponse, Event},
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// A conversation and one member's state in it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Membership<'a> {
    pub(crate) id: ConversationId,
    pub(crate) conversation: &'a Conversation,
    pub(crate) member: Member,
}

/// A conversation, as one of its members sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct InboxItem {
    /// Its id.
    pub id: ConversationId,
    /// `#channel` or `@other`.
    pub conversation: String,
    /// A channel's title; may be empty.
    pub title: String,
    /// For a group DM, the other participants' usernames; otherwise empty.
    pub people: Vec<String>,
    /// Messages by others after the read marker that are not deleted.
    pub unread: u64,
    /// The number of unread messages that mention the reader.
    pub mentions: u64,
    /// Like `unread`, without thread-only replies.
    pub unread_collapsed: u64,
    /// Like `mentions`, without thread-only replies.
    pub mentions_collapsed: u64,
    /// The read marker.
    pub read_upto: u64,
    /// Whether the reader has closed this DM since its last message.
    pub closed: bool,
    /// The last message, deleted or not.
    pub last: Option<MessageMeta>,
    /// The entry by which the inbox is ordered.
    pub activity: u64,
}

/// Conversations, latest first.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct InboxPage {
    /// The conversations.
    pub items: Vec<InboxItem>,
    /// The cursor for the next page, which starts before this activity.
    pub next: Option<u64>,
}

impl State {
    pub(crate) fn mark(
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

    /// A join also voids older markers, which may be meant for a deleted channel of the same name.
    pub(crate) fn mark_as_of(
        &mut self,
        entry: Entry,
        account: AccountId,
        to: &Target,
        upto: u64,
        as_of: u64,
    ) -> ExecResult {
        let id = self.resolve(account, to)?.ok_or(Rejection::NoSuchMessage)?;
        let member = self.conversation_known(id).members.get(&account);
        let is_outdated = member.is_some_and(|it| as_of < it.joined.max(it.marked_unread));
        self.mark(entry, account, to, if is_outdated { 0 } else { upto })
    }

    pub(crate) fn mark_unread(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
    ) -> ExecResult {
        let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
        self.conversation_known(id).check_unlocked()?;
        let ordinal = self.account_known(account).ordinal;
        let marked = self.conversation_known_mut(id).mark_unread(account, ordinal, post.seq - 1);
        let (upto, moved) = marked.ok_or(Rejection::NotAMember)?;
        if self.level >= limits::LEVEL_14
            && let Some(member) = self.conversation_known_mut(id).members.get_mut(&account)
        {
            member.marked_unread = entry.index;
        }
        let event = Event::Read { index: entry.index, account, conversation: id, upto };
        Ok((CommandResponse::Marked { conversation: id, upto }, moved.then_some(event)))
    }

    /// Marks every conversation and followed thread of the account as read.
    pub(crate) fn mark_all(
        &mut self,
        entry: Entry,
        account: AccountId,
    ) -> (CommandResponse, Option<Event>) {
        let ordinal = self.account_known(account).ordinal;
        let behind = self
            .memberships(account)
            .filter(|it| it.member.read_upto < it.conversation.posts.last_seq());
        let behind: Vec<_> = behind.map(|membership| membership.id).collect();
        for id in &behind {
            self.conversation_known_mut(*id).mark(account, ordinal, u64::MAX);
        }
        let is_changed = self.mark_all_threads(account) || !behind.is_empty();
        let event = Event::ReadAll { index: entry.index, account };
        (CommandResponse::SettingChanged, is_changed.then_some(event))
    }

    /// The conversations of `account` with an activity before `before`, latest first.
    ///
    /// The channels of one invite share an activity, so the cursor cannot point between them. A page ends before such
    /// a group, and exceeds `limit` only if the group alone does.
    ///
    /// # Errors
    /// [`Rejection::LimitInvalid`].
    pub fn inbox(
        &self,
        account: AccountId,
        before: Option<u64>,
        limit: usize,
    ) -> Result<InboxPage, Rejection> {
        let limit = limits::page(limit)?;
        let mut found: Vec<_> = self
            .memberships(account)
            .map(|Membership { id, conversation, member }| (conversation.activity(&member), id))
            .filter(|(activity, _)| before.is_none_or(|before| *activity < before))
            .collect();
        found.sort_unstable_by(|one, other| other.cmp(one));
        let count = found.get(limit).map_or(found.len(), |(cut, _)| {
            match found.partition_point(|(activity, _)| activity > cut) {
                0 => found.partition_point(|(activity, _)| activity == cut),
                count => count,
            }
        });
        let has_more = found.len() > count;
        found.truncate(count);
        let items: Vec<_> =
            found.into_iter().filter_map(|(_, id)| self.inbox_item(account, id)).collect();
        let next = items.last().filter(|_| has_more).map(|item| item.activity);
        Ok(InboxPage { items, next })
    }

    /// One conversation of `account`.
    #[must_use]
    pub fn inbox_item(&self, account: AccountId, id: ConversationId) -> Option<InboxItem> {
        let conversation = self.conversations.get(&id)?;
        let member = conversation.as_shown(*conversation.members.get(&account)?);
        let membership = Membership { id, conversation, member };
        let unread = self.unread_in(account, membership);
        let (mentions, mentions_collapsed) = self.mentions_in(account, membership);
        Some(InboxItem {
            id,
            conversation: self.label(account, id)?,
            title: self.channel_title(id).into(),
            people: self.group_participants(account, id),
            unread,
            mentions,
            unread_collapsed: unread - self.unread_thread_only(account, membership),
            mentions_collapsed,
            read_upto: member.read_upto,
            closed: conversation.is_closed(&member),
            last: self.message_at(account, id, conversation.posts.last_seq()),
            activity: conversation.activity(&member),
        })
    }

    /// Messages by others that `account` has not read, in all its conversations.
    #[must_use]
    pub fn unread(&self, account: AccountId) -> u64 {
        self.memberships(account).map(|membership| self.unread_in(account, membership)).sum()
    }

    fn unread_in(&self, account: AccountId, membership: Membership<'_>) -> u64 {
        membership.conversation.unread(&membership.member, self.hidden_unread(account, membership))
    }

    /// Counts the unread messages that are thread-only replies.
    fn unread_thread_only(&self, account: AccountId, membership: Membership<'_>) -> u64 {
        let Membership { conversation, member, .. } = membership;
        let threads = &conversation.annotations.threads;
        let hidden = self.hidden_unread(account, membership);
        let hidden = hidden.filter(|seq| !conversation.posts.is_erased(*seq));
        threads.count_thread_only(self.account_known(account).ordinal, member.read_upto)
            - threads.thread_only.count_among(hidden)
    }

    /// The messages after the read marker that the account has hidden.
    pub(crate) fn hidden_unread(
        &self,
        account: AccountId,
        Membership { id, member, .. }: Membership<'_>,
    ) -> impl Iterator<Item = u64> {
        let hidden = &self.account_known(account).hidden;
        let after_mark = hidden.after(Bound::Excluded(&(id, member.read_upto)));
        after_mark.take_while(move |((at, _), ())| *at == id).map(|((_, seq), ())| *seq)
    }

    pub(crate) fn memberships(&self, account: AccountId) -> impl Iterator<Item = Membership<'_>> {
        let ids = self.accounts.get(account).map(|account| &account.conversations);
        ids.into_iter().flat_map(Map::keys).filter_map(move |&id| {
            let conversation = &**self.conversations.get(&id)?;
            let member = conversation.as_shown(*conversation.members.get(&account)?);
            Some(Membership { id, conversation, member })
        })
    }
}

pub(crate) const MARKED_UNREAD: Section = Section {
    tag: 59,
    name: "marked_unread",
    items: |state| {
        all(conversations(state).flat_map(|(id, conversation)| {
            let members = conversation.members.iter().filter(|(_, it)| it.marked_unread > 0);
            members.map(move |(account, member)| (id, account, member.marked_unread))
        }))
    },
    load: |state, bytes| {
        let (id, account, index) = item::<(ConversationId, AccountId, u64)>(bytes)?;
        conversation_mut(state, id)?.members.get_mut(&account)?.marked_unread = index;
        Some(())
    },
    check: |state, policy| {
        for (id, conversation) in conversations(state) {
            for (&account, member) in conversation.members.iter() {
                let mut require = policy.about((id, account));
                require("future_index", member.marked_unread <= state.applied());
            }
        }
    },
};
