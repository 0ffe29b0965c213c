//! Channel deletion: by an owner, or when a private channel loses its last member.
//!
//! It has two steps. Hiding ends all access, and purging removes the content. The [undo period](crate::undo) lies
//! between them, except for an import's empty channels, and below level 19 for a channel whose last member leaves.
//!
//! Deletion removes every reference to the channel, with two exceptions that would cost a scan of all accounts:
//! saved messages and messages hidden by a reader. Queries skip those, and they are purged when their list is full.
//!
//! A deleted channel's name and its slot in the channel limit become free again. Its id is a log index and is never
//! reused. A tombstone holds only what the audit log and the deletion event still need, and both parts are limited,
//! so creating and deleting channels in a loop cannot grow the state.

use alloc::{collections::BTreeSet, vec::Vec};
use core::ops::Bound;

use crate::{
    apply::{Entry, ExecResult},
    audit::{AUDIT_MAX, AuditAction},
    checkpoint::section::{Section, all, item},
    id::{AccountId, ConversationId},
    limits::{self, LEVEL_7, shrinkable},
    name::Name,
    outcome::{CommandResponse, Event},
    permissions::ChannelPermission,
    persistent_map::Map,
    state::State,
    undo::Subject,
};

/// Former members remembered across all deleted channels, so that they receive the deletion event. The oldest are
/// dropped first.
pub const TOMBSTONE_MEMBERS_MAX: usize = shrinkable(65_536);

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Tombstones {
    /// Names of deleted public channels. A name is dropped when its deletion leaves the audit log.
    pub(crate) names: Map<ConversationId, Name>,
    /// Members at the time of deletion, by the index of the deleting entry, and likewise the guests who knew a deleted
    /// account, the bots that left with their manager, and those who returned to an abandoned channel. At most [`TOMBSTONE_MEMBERS_MAX`].
    pub(crate) members: Map<(u64, AccountId), ()>,
}

impl Tombstones {
    /// Records a member of the channel deleted at `index`, and evicts the oldest record beyond the limit.
    pub(crate) fn add_member(&mut self, index: u64, account: AccountId) {
        self.members.insert((index, account), ());
        if self.members.len() > TOMBSTONE_MEMBERS_MAX {
            self.members.pop_first();
        }
    }

    /// The recorded members of the channel deleted at `index`.
    pub(crate) fn members_at(&self, index: u64) -> impl Iterator<Item = AccountId> {
        let from = self.members.after(Bound::Included(&(index, AccountId::default())));
        from.take_while(move |((at, _), ())| *at == index).map(|((_, account), ())| *account)
    }
}

impl State {
    pub(crate) fn delete_channel(&mut self, entry: Entry, by: AccountId, name: &str) -> ExecResult {
        let id = self.visible_channel(by, name)?;
        self.check_channel_permission(by, ChannelPermission::Delete, id)?;
        self.check_deleted_channels(id)?;
        let private = self.conversation_known(id).is_private_channel();
        self.record_members(entry, id);
        // Admins read the audit log, and must not learn the name of a private channel from it.
        if !private {
            self.tombstones.names.insert(id, Name::new(name));
        }
        self.audit(entry, by, AuditAction::ChannelDeleted { conversation: id });
        self.delete_after_period(entry, by, id);
        let event = Event::ChannelDeleted { index: entry.index, conversation: id, private };
        Ok((CommandResponse::ChannelDeleted { conversation: id }, Some(event)))
    }

    /// Records a channel's members for the event of its deletion or return.
    pub(crate) fn record_members(&mut self, entry: Entry, id: ConversationId) {
        for member in self.member_ids(id).collect::<Vec<_>>() {
            self.tombstones.add_member(entry.index, member);
        }
    }

    /// Whether this is a private channel that has only the account and its bots, and so must begin its undo period
    /// if they leave.
    pub(crate) fn leaving_abandons(&self, account: AccountId, id: ConversationId) -> bool {
        self.has_safe_defaults()
            && self.conversation_known(id).is_private_channel()
            && self.is_member(account, id)
            && self.member_ids(id).all(|it| it == account || self.bots.get(&it) == Some(&account))
    }

    /// Deletes a private channel that has no members, without an undo period. Returns whether it did.
    pub(crate) fn delete_if_abandoned(&mut self, id: ConversationId) -> bool {
        let channel = self.conversation_known(id);
        let is_abandoned =
            self.level >= LEVEL_7 && channel.is_private_channel() && channel.members.len() == 0;
        if is_abandoned {
            self.hide_channel(id);
            self.purge_channel(id);
        }
        is_abandoned
    }

    /// Deletes the private channels whose last member left before [`LEVEL_7`].
    pub(crate) fn delete_abandoned_channels(&mut self) {
        for id in self.channels.values().copied().collect::<Vec<_>>() {
            self.delete_if_abandoned(id);
        }
    }

    /// Frees a channel's name and ends all access to it. Takes time in proportion to its members.
    pub(crate) fn hide_channel(&mut self, id: ConversationId) {
        for member in self.member_ids(id).collect::<Vec<_>>() {
            self.end_membership(member, id);
        }
        let Some(channel) = self.channel_known_mut(id) else {
            unreachable!("direct conversations are never deleted");
        };
        (channel.private, channel.is_deleted) = (true, true);
        let (name, is_group) = (channel.name.clone(), channel.is_group);
        self.quotas.group_dms -= usize::from(is_group);
        self.channels.remove(name.as_bytes());
        self.default_channels.remove(&id);
        // While the channel is deleted, it has no moderator who could withdraw this.
        self.undo.withdraw(Subject::ChannelRetention(id));
        self.remove_from_invites(id);
        if !self.has_safe_defaults() {
            self.remove_hooks_of(id);
        }
    }

    /// Removes a hidden channel.
    pub(crate) fn purge_channel(&mut self, id: ConversationId) {
        self.discard_attachments(id);
        self.cancel_erasures(id);
        let Some(conversation) = self.conversations.remove(&id) else {
            unreachable!("channel {id} is deleted once");
        };
        self.quotas.release_channel(id);
        self.remove_hooks_of(id);
        // Walk the shorter of the two lists.
        let authors: BTreeSet<_> = if conversation.posts.last_seq() < self.accounts.len() as u64 {
            conversation.posts.after(0).filter_map(|it| self.accounts.author(it.author)).collect()
        } else {
            self.accounts.iter().filter(|it| it.1.wrote.contains_key(&id)).map(|it| it.0).collect()
        };
        for author in authors {
            self.account_known_mut(author).wrote.remove(&id);
        }
        self.retention.remove(&id);
        self.forget_renames(id);
        self.forget_previews(id, 0..=u64::MAX, None);
        self.notices.remove_upto(id, u64::MAX);
        self.erasure.record_deletion(self.time_us());
    }

    /// Whether `event` deleted a public channel that has been restored and made private since, without `account`.
    pub(crate) fn is_deletion_hidden(&self, account: AccountId, event: &Event) -> bool {
        let Event::ChannelDeleted { index, conversation, .. } = *event else { return false };
        !(self.tombstones.names.contains_key(&conversation)
            || self.reads(account, conversation)
            || self.was_member_at_deletion(account, index))
    }

    /// Whether `account` was a member of the channel that the entry at `index` deleted. Only recent deletions are
    /// remembered: see [`TOMBSTONE_MEMBERS_MAX`].
    #[must_use]
    pub fn was_member_at_deletion(&self, account: AccountId, index: u64) -> bool {
        self.tombstones.members.contains_key(&(index, account))
    }
}

pub(crate) const TOMBSTONE_NAMES: Section = Section {
    tag: 30,
    name: "tombstone_names",
    items: |state| all(state.tombstones.names.iter().map(|(id, name)| (id, name.as_str()))),
    load: |state, bytes| {
        let (id, name) = item::<(ConversationId, &str)>(bytes)?;
        limits::is_name(name).then_some(())?;
        state.tombstones.names.push(id, Name::new(name)).ok()
    },
    check: |state, policy| {
        policy.limit(state.tombstones.names.len(), AUDIT_MAX);
        for &id in state.tombstones.names.keys() {
            let mut require = policy.about(id);
            require("not_deleted", id.0 < state.applied() && !state.has_conversation(id));
        }
    },
};

pub(crate) const TOMBSTONE_MEMBERS: Section = Section {
    tag: 31,
    name: "tombstone_members",
    items: |state| all(state.tombstones.members.keys()),
    load: |state, bytes| {
        let (index, account) = item::<(u64, AccountId)>(bytes)?;
        state.accounts.get(account)?;
        state.tombstones.members.push((index, account), ()).ok()
    },
    check: |state, policy| {
        policy.limit(state.tombstones.members.len(), TOMBSTONE_MEMBERS_MAX);
        for &(index, account) in state.tombstones.members.keys() {
            policy.require((index, account), "future_index", index <= state.applied());
        }
    },
};
