//! Conversations: who is in them, how far each has read, and the messages.
//!
//! What always holds of a member: `read_upto` falls only when the member asks for it and never passes the last message, and
//! unread = messages after `read_upto` - deleted ones among them - own ones that are not deleted -
//! those of others that are not deleted but hidden by the member.

use alloc::string::String;

use crate::{
    apply::Entry,
    extras::Extras,
    id::AccountId,
    limits::MEMBERS_MAX,
    map::Map,
    message::{Post, Posts, Wrote},
};

/// A conversation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Conversation {
    pub(crate) kind: Kind,
    pub(crate) members: Map<AccountId, Member>,
    pub(crate) posts: Posts,
    pub(crate) extras: Extras,
}

/// What a conversation is.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Kind {
    /// Two people, the lower id first, or one alone. Neither ever leaves.
    Direct(AccountId, AccountId),
    /// A channel.
    Channel(Channel),
}

/// What a channel has that a direct conversation has not.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Channel {
    pub(crate) name: String,
    pub(crate) topic: String,
    pub(crate) private: bool,
    pub(crate) created_us: u64,
    /// Nobody writes there any more.
    pub(crate) archived: bool,
    /// The members who were named to run it; none, and the longest member does.
    pub(crate) runners: Map<AccountId, ()>,
    /// It was made as a talk of several people, and is shown by their names.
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
            runners: Map::new(),
            is_group: false,
        }
    }
}

/// A member of a conversation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct Member {
    /// The entry that made it one.
    pub(crate) joined: u64,
    /// The highest `seq` marked as read; of what was there before, all.
    pub(crate) read_upto: u64,
    /// Own messages after `read_upto` that are not deleted.
    pub(crate) own_after: u64,
    pub(crate) wrote: Wrote,
}

impl Conversation {
    pub(crate) fn new(kind: Kind) -> Self {
        Self { kind, members: Map::new(), posts: Posts::default(), extras: Extras::default() }
    }

    /// Is anybody there to read it, or can anybody come?
    pub(crate) fn is_readable(&self) -> bool {
        self.members.len() > 0 || matches!(&self.kind, Kind::Channel(channel) if !channel.private)
    }

    /// Does nobody write there any more?
    pub(crate) const fn is_archived(&self) -> bool {
        matches!(&self.kind, Kind::Channel(channel) if channel.archived)
    }

    /// Whether this is a private channel or a group DM.
    pub(crate) const fn is_private_channel(&self) -> bool {
        matches!(&self.kind, Kind::Channel(channel) if channel.private)
    }

    /// Is it shown by its members' names?
    pub(crate) const fn is_group(&self) -> bool {
        matches!(&self.kind, Kind::Channel(channel) if channel.is_group)
    }

    /// Can one more person come?
    pub(crate) fn has_room(&self) -> bool {
        !self.is_archived() && self.members.len() < MEMBERS_MAX
    }

    /// Take out a member. Gives what it was, if it was one.
    pub(crate) fn part(&mut self, account: AccountId) -> Option<Member> {
        if let Kind::Channel(channel) = &mut self.kind {
            channel.runners.remove(&account);
        }
        self.members.remove(&account)
    }

    /// Make `account` a member, if it is none; it `wrote` this when it was one before. Says whether
    /// that changed anything.
    pub(crate) fn join(&mut self, account: AccountId, index: u64, wrote: Wrote) -> bool {
        if self.members.contains_key(&account) {
            return false;
        }
        let read_upto = self.posts.last_seq();
        self.members.insert(account, Member { joined: index, read_upto, own_after: 0, wrote });
        true
    }

    /// Add a message of a member. Gives its `seq`.
    pub(crate) fn post(
        &mut self,
        entry: Entry,
        (account, ordinal): (AccountId, u32),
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

    /// Delete a message that the member `account` wrote. Says whether that changed anything.
    pub(crate) fn delete_own(&mut self, account: AccountId, post: Post) -> bool {
        let changed = self.posts.delete(post);
        self.extras.forget(post.seq);
        if let Some(member) = self.members.get_mut(&account)
            && changed
            && post.seq > member.read_upto
        {
            member.own_after -= 1;
        }
        changed
    }

    /// Delete all that somebody wrote who is in it no longer.
    pub(crate) fn delete_by(&mut self, author: u32, wrote: Wrote) {
        for seq in self.posts.delete_by(author, wrote) {
            self.extras.forget(seq);
        }
    }

    /// Move a member's read mark up to `upto`, or to the last message if that is lower. Gives the
    /// mark after it, and whether it moved; nothing when `account` is no member.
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

    /// Move a member's read mark back to `upto`, if it is higher. Gives what [`mark`](Self::mark) does.
    pub(crate) fn mark_back(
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

    /// How many messages by others has the member not read, of those that it can read? `hidden` are
    /// the ones after its mark that it has hidden.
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

    /// The entry by which conversations are ordered, latest first: the last message, or else the
    /// moment the member came in.
    pub(crate) fn activity(&self, member: &Member) -> u64 {
        self.posts.last_index().max(member.joined)
    }
}
