//! Conversations: members, read markers and messages.
//!
//! Invariants, for each member:
//! - `read_upto` never passes the last message, and decreases only when the member marks a message unread.
//! - The unread count is the number of messages after `read_upto`, excluding deleted, own and hidden ones.

use alloc::string::String;

use crate::{
    annotations::Annotations,
    apply::Entry,
    id::AccountId,
    limits::MEMBERS_MAX,
    message::{Authorship, Post, Posts},
    persistent_map::Map,
};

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

/// The channel-specific part of a conversation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Channel {
    pub(crate) name: String,
    pub(crate) topic: String,
    pub(crate) private: bool,
    pub(crate) created_us: u64,
    /// An archived channel is read-only.
    pub(crate) archived: bool,
    /// The named moderators. If there are none, the longest-standing member is the moderator.
    pub(crate) moderators: Map<AccountId, ()>,
    /// Whether this is a group DM, which is displayed by its members' names.
    pub(crate) is_group: bool,
}

impl Channel {
    pub(crate) const fn new(name: String, topic: String, private: bool, created_us: u64) -> Self {
        Self {
            name,
            topic,
            private,
            created_us,
            archived: false,
            moderators: Map::new(),
            is_group: false,
        }
    }
}

/// A member of a conversation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Member {
    /// The index of the entry that added the member.
    pub(crate) joined: u64,
    /// The read marker: the highest `seq` read. Messages from before joining count as read.
    pub(crate) read_upto: u64,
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

    pub(crate) const fn is_archived(&self) -> bool {
        matches!(&self.kind, Kind::Channel(channel) if channel.archived)
    }

    /// Whether this is a private channel or a group DM.
    pub(crate) const fn is_private_channel(&self) -> bool {
        matches!(&self.kind, Kind::Channel(channel) if channel.private)
    }

    /// Whether this is a group DM.
    pub(crate) const fn is_group(&self) -> bool {
        matches!(&self.kind, Kind::Channel(channel) if channel.is_group)
    }

    /// Whether another member can join.
    pub(crate) fn has_capacity(&self) -> bool {
        !self.is_archived() && self.members.len() < MEMBERS_MAX
    }

    /// Removes a member, and returns its state.
    pub(crate) fn part(&mut self, account: AccountId) -> Option<Member> {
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
        self.members.insert(account, Member { joined: index, read_upto, own_after: 0, wrote });
        true
    }

    /// Adds a message of a member. Returns its `seq`.
    pub(crate) fn post(
        &mut self,
        entry: Entry,
        account: AccountId,
        ordinal: u32,
        answers: Option<u64>,
    ) -> u64 {
        let seq = self.posts.push(entry, ordinal, answers);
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
        let changed = self.posts.delete(post);
        self.annotations.forget(post.seq);
        if let Some(member) = self.members.get_mut(&account)
            && changed
            && post.seq > member.read_upto
        {
            member.own_after -= 1;
        }
        changed
    }

    /// Deletes all messages of a former member.
    pub(crate) fn delete_by(&mut self, author: u32, wrote: Authorship) {
        for seq in self.posts.delete_by(author, wrote) {
            self.annotations.forget(seq);
        }
    }

    /// Advances a member's read marker to `upto`, at most to the last message. Returns the new marker and whether
    /// it moved, or `None` if `account` is not a member.
    pub(crate) fn mark(
        &mut self,
        account: AccountId,
        ordinal: u32,
        upto: u64,
    ) -> Option<(u64, bool)> {
        let last = self.posts.last_seq();
        let member = self.members.get_mut(&account)?;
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
            - self.posts.gone_after(member.read_upto)
            - u64::try_from(hidden).unwrap_or(u64::MAX)
    }

    /// The sort key for the inbox: the index of the last message, or of the member's join if that is later.
    pub(crate) fn activity(&self, member: &Member) -> u64 {
        self.posts.last_index().max(member.joined)
    }
}
