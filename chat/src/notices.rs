//! Notices: the lines in a channel that say who joined, left or changed it, and the channels that an account was added
//! to.
//!
//! A notice is not a message. It has no `seq`, is never unread, and has no event of its own. It holds no free text, so
//! an old topic is gone once it is replaced.

use alloc::{string::String, vec::Vec};
use core::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::{
    AccountId, ConversationId, Rejection, State,
    checkpoint::section::{Section, all, item},
    limits::{self, LEVEL_14, shrinkable},
    persistent_map::Map,
};

/// Notices of one channel. The newest are kept.
pub const NOTICES_MAX: usize = shrinkable(100);
/// A channel with more members gets no notices about them.
pub const NOTICED_MEMBERS_MAX: usize = shrinkable(100);
/// Additions to channels that one account's activity feed keeps.
pub const ADDITIONS_MAX: usize = shrinkable(20);

/// A change to a channel. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum NoticeKind {
    /// The actor joined.
    Joined,
    /// The actor left.
    Left,
    /// This account was added.
    Added(AccountId),
    /// This account was removed.
    Removed(AccountId),
    /// The channel got this name.
    Renamed(String),
    /// The title changed.
    Title,
    /// The topic changed.
    Topic,
    /// The channel was archived or unarchived.
    Archived(bool),
    /// The channel was made private.
    Private,
}

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
struct Notice {
    after_seq: u64,
    time_us: u64,
    by: AccountId,
    kind: NoticeKind,
}

#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
struct Addition {
    channel: ConversationId,
    time_us: u64,
    by: AccountId,
}

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Notices {
    /// By channel, and a number that ascends within it.
    in_channels: Map<(ConversationId, u64), Notice>,
    /// By account and log index. Queries skip those whose membership has ended.
    additions: Map<(AccountId, u64), Addition>,
}

/// A notice, with usernames.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct NoticeView {
    /// The message that it follows, or 0.
    pub after_seq: u64,
    /// Its log time.
    pub time_us: u64,
    /// The actor.
    pub by: String,
    /// The user who was added or removed.
    pub user: Option<String>,
    /// The change.
    pub kind: NoticeKind,
}

/// The reader's addition to a channel by somebody else.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AdditionView {
    /// The index of its entry.
    pub index: u64,
    /// `#channel`.
    pub conversation: String,
    /// Its log time.
    pub time_us: u64,
    /// The user who added the reader.
    pub by: String,
}

/// The entries of one owner, oldest first.
fn entries_of<K: Copy + Ord, V: Clone>(
    map: &Map<(K, u64), V>,
    owner: K,
) -> impl Iterator<Item = (u64, &V)> {
    let own = map.after(Bound::Included(&(owner, 0))).take_while(move |((of, _), _)| *of == owner);
    own.map(|((_, number), value)| (*number, value))
}

/// Inserts an entry, and evicts its owner's oldest one beyond the limit.
fn insert_newest<K: Copy + Ord, V: Clone>(
    map: &mut Map<(K, u64), V>,
    key: (K, u64),
    value: V,
    limit: usize,
) {
    map.insert(key, value);
    let numbers: Vec<u64> = entries_of(map, key.0).map(|(number, _)| number).collect();
    for number in numbers.into_iter().rev().skip(limit) {
        map.remove(&(key.0, number));
    }
}

impl Notices {
    /// The log time of a channel's oldest notice.
    pub(crate) fn oldest_us(&self, id: ConversationId) -> Option<u64> {
        entries_of(&self.in_channels, id).next().map(|(_, notice)| notice.time_us)
    }

    /// Removes a channel's notices up to a log time.
    pub(crate) fn remove_upto(&mut self, id: ConversationId, time_us: u64) {
        let old = entries_of(&self.in_channels, id).take_while(|(_, it)| it.time_us <= time_us);
        for number in old.map(|(number, _)| number).collect::<Vec<_>>() {
            self.in_channels.remove(&(id, number));
        }
    }
}

impl State {
    /// Records a change that the current entry makes to a channel.
    pub(crate) fn record_notice(&mut self, id: ConversationId, by: AccountId, kind: NoticeKind) {
        // A private channel is deleted when its last member leaves.
        let channel = self.conversations.get(&id).filter(|it| !it.is_deleted());
        let Some(channel) = channel.filter(|_| self.level >= LEVEL_14) else { return };
        let notice =
            Notice { after_seq: channel.posts.last_seq(), time_us: self.time_us(), by, kind };
        let notices = &mut self.notices.in_channels;
        let number = entries_of(notices, id).last().map_or(0, |(last, _)| last.saturating_add(1));
        insert_newest(notices, (id, number), notice, NOTICES_MAX);
    }

    /// Records that `account` has just joined a channel, or was added by somebody else.
    pub(crate) fn record_join(&mut self, id: ConversationId, by: AccountId, account: AccountId) {
        if self.member_count(id) <= NOTICED_MEMBERS_MAX {
            self.record_notice(
                id,
                by,
                if by == account { NoticeKind::Joined } else { NoticeKind::Added(account) },
            );
        }
        if self.level >= LEVEL_14 && by != account {
            let (key, time_us) = ((account, self.applied()), self.time_us());
            insert_newest(
                &mut self.notices.additions,
                key,
                Addition { channel: id, time_us, by },
                ADDITIONS_MAX,
            );
        }
    }

    /// Records that `account` has just left a channel, or was removed by somebody else.
    pub(crate) fn record_departure(
        &mut self,
        id: ConversationId,
        by: AccountId,
        account: AccountId,
    ) {
        if self.member_count(id) < NOTICED_MEMBERS_MAX {
            self.record_notice(
                id,
                by,
                if by == account { NoticeKind::Left } else { NoticeKind::Removed(account) },
            );
        }
    }

    /// The log time at which a channel was made private, or a person was last removed from it.
    pub(crate) fn last_noticed_exclusion_us(&self, id: ConversationId) -> Option<u64> {
        let exclusions = entries_of(&self.notices.in_channels, id).filter(|(_, it)| {
            it.kind == NoticeKind::Private
                || matches!(it.kind, NoticeKind::Removed(account) if !self.is_bot(account))
        });
        exclusions.map(|(_, it)| it.time_us).max()
    }

    /// The log time at which an account last left a channel.
    pub(crate) fn last_noticed_leave_us(
        &self,
        id: ConversationId,
        account: AccountId,
    ) -> Option<u64> {
        let notices = entries_of(&self.notices.in_channels, id).map(|(_, it)| it);
        notices
            .filter(|it| it.by == account && it.kind == NoticeKind::Left)
            .map(|it| it.time_us)
            .max()
    }

    /// A channel's notices, oldest first.
    ///
    /// # Errors
    /// [`Rejection::NoSuchChannel`], also for a private channel of others.
    pub fn notices(&self, reader: AccountId, channel: &str) -> Result<Vec<NoticeView>, Rejection> {
        let notices = entries_of(&self.notices.in_channels, self.visible_channel(reader, channel)?);
        let views = notices.filter_map(|(_, notice)| {
            let Notice { after_seq, time_us, by, kind } = notice.clone();
            // An admin can change a channel without being in it.
            (matches!(kind, NoticeKind::Joined | NoticeKind::Left) || self.knows(reader, by))
                .then_some(())?;
            let user = if let NoticeKind::Added(user) | NoticeKind::Removed(user) = kind {
                self.author_name(user)
            } else {
                None
            };
            Some(NoticeView { after_seq, time_us, by: self.author_name(by)?, user, kind })
        });
        Ok(views.collect())
    }

    /// The latest additions of `account` to channels that it has been in ever since, newest first.
    #[must_use]
    pub fn additions(&self, account: AccountId) -> Vec<AdditionView> {
        let view = |(index, &Addition { channel, time_us, by })| {
            self.conversations
                .get(&channel)?
                .members
                .get(&account)
                .filter(|it| it.joined == index)?;
            Some(AdditionView {
                index,
                conversation: self.label(account, channel)?,
                time_us,
                by: self.author_name(by)?,
            })
        };
        let mut views: Vec<_> =
            entries_of(&self.notices.additions, account).filter_map(view).collect();
        views.reverse();
        views
    }
}

pub(crate) const NOTICES: Section = Section {
    tag: 60,
    name: "notices",
    items: |state| all(state.notices.in_channels.iter()),
    load: |state, bytes| {
        let (key, notice) = item::<((ConversationId, u64), Notice)>(bytes)?;
        state.notices.in_channels.push(key, notice).ok()
    },
    check: |state, policy| {
        for (&(id, _), notice) in state.notices.in_channels.iter() {
            let has_bad_name =
                matches!(&notice.kind, NoticeKind::Renamed(name) if !limits::is_name(name));
            let mut require = policy.about(id);
            require("missing_channel", state.is_channel(id));
            require("future_time", notice.time_us <= state.time_us());
            require("invalid_name", !has_bad_name);
        }
    },
};

pub(crate) const ADDITIONS: Section = Section {
    tag: 61,
    name: "additions",
    items: |state| all(state.notices.additions.iter()),
    load: |state, bytes| {
        let ((account, index), addition) = item::<((AccountId, u64), Addition)>(bytes)?;
        state.accounts.get(account)?;
        state.notices.additions.push((account, index), addition).ok()
    },
    check: |state, policy| {
        for &(account, index) in state.notices.additions.keys() {
            policy.require(account, "future_index", index <= state.applied());
        }
    },
};
