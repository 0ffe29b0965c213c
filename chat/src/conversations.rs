//! Conversations: members, read markers and messages.
//!
//! Invariants, for each member:
//! - `read_upto` never passes the last message, and decreases only when the member marks a message unread.
//! - The unread count is the number of messages after `read_upto`, excluding deleted, own and hidden ones.

use alloc::{format, string::String, sync::Arc};

use crate::{
    apply::Entry,
    channels::Channel,
    command::Target,
    id::{AccountId, ConversationId},
    limits::{LEVEL_4, shrinkable},
    messages::{
        packed::Post,
        store::{Authorship, Posts},
    },
    persistent_map::Map,
    rejection::Rejection,
    state::{Annotations, State},
};

/// Conversations that one account is in.
pub const CONVERSATIONS_PER_ACCOUNT_MAX: usize = shrinkable(16_384);

/// A conversation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Conversation {
    pub(crate) kind: Kind,
    pub(crate) members: Map<AccountId, Member>,
    pub(crate) posts: Posts,
    pub(crate) annotations: Annotations,
}

/// The kind of a conversation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Kind {
    /// Two people, the lower id first, or one alone. Neither ever leaves.
    Direct(AccountId, AccountId),
    /// A channel.
    Channel(Channel),
}

/// A member of a conversation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Member {
    /// The index of the entry that added the member.
    pub(crate) joined: u64,
    /// The read marker: the highest `seq` read. Messages from before joining count as read.
    pub(crate) read_upto: u64,
    /// The index at which the member last marked a message as unread, or 0.
    pub(crate) marked_unread: u64,
    /// The index at which the member closed the DM, or 0. A later message has reopened it.
    pub(crate) closed: u64,
    /// Own messages after `read_upto` that are not deleted.
    pub(crate) own_after: u64,
    pub(crate) wrote: Authorship,
}

impl Conversation {
    pub(crate) fn new(kind: Kind) -> Self {
        Self {
            kind,
            members: Map::new(),
            posts: Posts::default(),
            annotations: Annotations::default(),
        }
    }

    /// Whether the conversation has members, or is a public channel that anyone can join.
    pub(crate) fn is_readable(&self) -> bool {
        self.members.len() > 0 || matches!(&self.kind, Kind::Channel(channel) if !channel.private)
    }

    /// Whether it is a deleted channel in its undo period.
    pub(crate) const fn is_deleted(&self) -> bool {
        matches!(&self.kind, Kind::Channel(channel) if channel.is_deleted)
    }

    /// Whether its messages and files must stay on disk: it is readable, or it can be restored.
    pub(crate) fn is_retained(&self) -> bool {
        self.is_readable() || self.is_deleted()
    }

    pub(crate) const fn is_archived(&self) -> bool {
        matches!(&self.kind, Kind::Channel(channel) if channel.archived)
    }

    /// Whether an import is still adding messages.
    pub(crate) fn is_locked(&self) -> bool {
        self.annotations.imported.is_locked
    }

    /// Checks that messages can be sent and changed.
    pub(crate) fn check_writable(&self) -> Result<(), Rejection> {
        if self.is_archived() {
            return Err(Rejection::ChannelArchived);
        }
        self.check_unlocked()
    }

    pub(crate) fn check_unlocked(&self) -> Result<(), Rejection> {
        if self.is_locked() { Err(Rejection::ConversationLocked) } else { Ok(()) }
    }

    pub(crate) fn is_imported(&self, seq: u64) -> bool {
        seq <= self.annotations.imported.upto
    }

    /// The first message whose id is above `index` and that is not imported.
    pub(crate) fn first_sent_after(&self, index: u64) -> Option<Post> {
        let first = self.posts.first_after(index)?;
        if self.is_imported(first.seq) {
            self.posts.get(self.annotations.imported.upto + 1)
        } else {
            Some(first)
        }
    }

    /// A member's state as queries show it. Imported messages count as read, but moving every read marker for each
    /// of them would be slow, so the stored markers move only when the conversation is unlocked.
    pub(crate) fn as_shown(&self, member: Member) -> Member {
        if self.is_locked() {
            Member { read_upto: self.posts.last_seq(), own_after: 0, ..member }
        } else {
            member
        }
    }

    /// Whether this is a private channel or a group DM.
    pub(crate) const fn is_private_channel(&self) -> bool {
        matches!(&self.kind, Kind::Channel(channel) if channel.private)
    }

    /// Whether this is a group DM.
    pub(crate) const fn is_group(&self) -> bool {
        matches!(&self.kind, Kind::Channel(channel) if channel.is_group)
    }

    /// Removes a member, and returns its state.
    pub(crate) fn remove_member(&mut self, account: AccountId) -> Option<Member> {
        if let Kind::Channel(channel) = &mut self.kind {
            channel.moderators.remove(&account);
        }
        self.members.remove(&account)
    }

    /// Adds a member, restoring `wrote` from an earlier membership. Returns false if it already was a member.
    pub(crate) fn join(&mut self, account: AccountId, index: u64, wrote: Authorship) -> bool {
        if self.members.contains_key(&account) {
            return false;
        }
        let read_upto = self.posts.last_seq();
        self.members.insert(
            account,
            Member { joined: index, read_upto, marked_unread: 0, closed: 0, own_after: 0, wrote },
        );
        true
    }

    /// Adds a message of a member. Returns its `seq`.
    pub(crate) fn post(
        &mut self,
        entry: Entry,
        account: AccountId,
        ordinal: u32,
        parent: Option<u64>,
    ) -> u64 {
        let seq = self.posts.push(entry, ordinal, parent);
        let Some(member) = self.members.get_mut(&account) else {
            unreachable!("only members post");
        };
        member.own_after += 1;
        if member.wrote.count == 0 {
            member.wrote.first = seq;
        }
        member.wrote.count += 1;
        seq
    }

    /// Deletes a message that `account` wrote. Returns false if it was already deleted.
    pub(crate) fn delete_own(&mut self, account: AccountId, post: Post) -> bool {
        let changed = self.delete(post);
        if let Some(member) = self.members.get_mut(&account)
            && changed
            && post.seq > member.read_upto
        {
            member.own_after -= 1;
        }
        changed
    }

    /// Like [`delete_own`](Self::delete_own), for the message of a former member.
    pub(crate) fn delete(&mut self, post: Post) -> bool {
        self.annotations.forget(post.seq);
        self.posts.delete(post)
    }

    /// Shows a former member's messages up to `upto` as deleted.
    pub(crate) fn set_erased(&mut self, author: u32, upto: u64) {
        self.posts.erased.set(author, upto);
        self.annotations.threads.erased.set(author, upto);
    }

    /// The pinned messages, by ascending `seq`.
    pub(crate) fn pins(&self) -> impl Iterator<Item = Post> {
        let posts = self.annotations.pins.keys().filter_map(|seq| self.posts.get(*seq));
        posts.filter(|post| post.text.is_some())
    }

    /// Advances a member's read marker to `upto`, at most to the last message. Returns the new marker and whether
    /// it moved, or `None` if `account` is not a member.
    pub(crate) fn mark(
        &mut self,
        account: AccountId,
        ordinal: u32,
        upto: u64,
    ) -> Option<(u64, bool)> {
        let (last, is_locked) = (self.posts.last_seq(), self.is_locked());
        let member = self.members.get_mut(&account)?;
        if is_locked {
            return Some((last, false));
        }
        let before = member.read_upto;
        let after = upto.min(last).max(before);
        if after > before {
            // Count over the shorter side.
            member.own_after = if after - before < last - after {
                member.own_after - self.posts.count_by(ordinal, before + 1, after)
            } else {
                self.posts.count_by(ordinal, after + 1, last)
            };
            member.read_upto = after;
        }
        Some((after, after > before))
    }

    /// Moves a member's read marker back to `upto`, if it is higher. Returns the same as [`mark`](Self::mark).
    pub(crate) fn mark_unread(
        &mut self,
        account: AccountId,
        ordinal: u32,
        upto: u64,
    ) -> Option<(u64, bool)> {
        let member = self.members.get_mut(&account)?;
        let before = member.read_upto;
        if upto >= before {
            return Some((before, false));
        }
        member.own_after += self.posts.count_by(ordinal, upto + 1, before);
        member.read_upto = upto;
        Some((upto, true))
    }

    /// Counts the member's unread messages. `hidden` lists the messages after the read marker that the member has
    /// hidden.
    pub(crate) fn unread(&self, member: &Member, hidden: impl Iterator<Item = u64>) -> u64 {
        let hidden = hidden
            .filter(|&seq| self.posts.get(seq).is_some_and(|post| post.text.is_some()))
            .count();
        self.posts.last_seq()
            - member.read_upto
            - member.own_after
            - self.posts.deleted_after(member.read_upto)
            - u64::try_from(hidden).unwrap_or(u64::MAX)
    }

    /// The sort key for the inbox: the index of the last message, or of the member's join if that is later.
    pub(crate) fn activity(&self, member: &Member) -> u64 {
        self.posts.last_index().max(member.joined)
    }
}

impl State {
    /// A conversation that is known to exist, because the state refers to it.
    pub(crate) fn conversation_known(&self, id: ConversationId) -> &Conversation {
        match self.conversations.get(&id) {
            Some(conversation) => conversation,
            None => unreachable!("conversation {id} is referred to and so exists"),
        }
    }

    pub(crate) fn conversation_known_mut(&mut self, id: ConversationId) -> &mut Conversation {
        match self.conversations.get_mut(&id) {
            Some(conversation) => Arc::make_mut(conversation),
            None => unreachable!("conversation {id} is referred to and so exists"),
        }
    }

    /// Checks the account's conversation limit.
    pub(crate) fn check_conversation_limit(&self, account: AccountId) -> Result<(), Rejection> {
        if self.account_known(account).conversations.len() < CONVERSATIONS_PER_ACCOUNT_MAX {
            Ok(())
        } else {
            Err(Rejection::TooManyConversations)
        }
    }

    /// Adds an account to a conversation. It must not already be a member.
    pub(crate) fn add_member(&mut self, entry: Entry, account: AccountId, id: ConversationId) {
        let wrote = self.account_known_mut(account).wrote.remove(&id).unwrap_or_default();
        let is_new = self.conversation_known_mut(id).join(account, entry.index, wrote);
        assert!(is_new, "the account is already a member");
        let is_new = self.account_known_mut(account).conversations.insert(id, ()).is_none();
        assert!(is_new, "an account's conversation list matches its memberships");
    }

    /// The conversation that `reader` calls `to`; none for a direct conversation without a message.
    ///
    /// # Errors
    /// [`Rejection::NoSuchUser`], [`Rejection::NoSuchChannel`] (also for a private channel of
    /// others), [`Rejection::ToSelf`], or [`Rejection::TargetMalformed`].
    pub fn resolve(
        &self,
        reader: AccountId,
        to: &Target,
    ) -> Result<Option<ConversationId>, Rejection> {
        match to {
            Target::User(name) => {
                let other = self.known_user(reader, name)?;
                // Messages to oneself were introduced at this level.
                if other == reader && self.level < LEVEL_4 {
                    return Err(Rejection::ToSelf);
                }
                Ok(self.directs.get(&pair(reader, other)).copied())
            }
            Target::Channel(name) => self.visible_channel(reader, name).map(Some),
            Target::Neither => Err(Rejection::TargetMalformed),
        }
    }

    /// Whether the conversation exists and is not deleted. The id of a deleted channel is never reused.
    #[must_use]
    pub fn has_conversation(&self, conversation: ConversationId) -> bool {
        self.conversations.get(&conversation).is_some_and(|it| !it.is_deleted())
    }

    /// Whether an import is still adding messages to the conversation, so that nobody else can.
    #[must_use]
    pub fn is_locked(&self, conversation: ConversationId) -> bool {
        self.conversations.get(&conversation).is_some_and(|it| it.is_locked())
    }

    /// Whether the conversation is a channel.
    #[must_use]
    pub fn is_channel(&self, conversation: ConversationId) -> bool {
        self.conversations
            .get(&conversation)
            .is_some_and(|conversation| matches!(conversation.kind, Kind::Channel(_)))
    }

    /// Whether `account` is a member of the conversation.
    #[must_use]
    pub fn is_member(&self, account: AccountId, conversation: ConversationId) -> bool {
        self.conversations
            .get(&conversation)
            .is_some_and(|conversation| conversation.members.contains_key(&account))
    }

    /// The direct conversation of two accounts, if they have one.
    #[must_use]
    pub fn direct(&self, one: AccountId, other: AccountId) -> Option<ConversationId> {
        self.directs.get(&pair(one, other)).copied()
    }

    /// The conversation's label for `reader`: `#channel` or `@other`, or `None` for other people's direct
    /// conversations. Does not check channel visibility, because the event for leaving a private channel must name
    /// it; check [`State::sees`] first.
    #[must_use]
    pub fn label(&self, reader: AccountId, id: ConversationId) -> Option<String> {
        let other = match &self.conversations.get(&id)?.kind {
            Kind::Channel(channel) if channel.is_deleted => return None,
            Kind::Channel(channel) => return Some(format!("#{}", channel.name)),
            Kind::Direct(one, other) if *one == reader => other,
            Kind::Direct(one, other) if *other == reader => one,
            Kind::Direct(..) => return None,
        };
        Some(format!("@{}", self.accounts.get(*other)?.name))
    }

    /// A conversation that `reader` is in, or a public channel.
    pub(crate) fn visible_conversation(
        &self,
        reader: AccountId,
        id: ConversationId,
    ) -> Result<&Conversation, Rejection> {
        let conversation = self.conversations.get(&id).filter(|it| self.is_visible(it, reader));
        conversation.map(|it| &**it).ok_or(Rejection::NoSuchChannel)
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
        } else if self.is_visible(conversation, reader) {
            Err(Rejection::NotAMember)
        } else {
            Err(Rejection::NoSuchChannel)
        }
    }

    /// Whether `reader` may read the conversation.
    #[must_use]
    pub fn reads(&self, reader: AccountId, conversation: ConversationId) -> bool {
        self.visible_conversation(reader, conversation).is_ok()
    }
}

/// Two accounts, the lower id first.
pub(crate) fn pair(one: AccountId, other: AccountId) -> (AccountId, AccountId) {
    (one.min(other), one.max(other))
}
