//! A deleted channel during its undo period, and its return.
//!
//! It stays among the conversations as a private channel without members and without a name in the index. No query
//! shows such a channel to anyone, so none needs a check of its own. Retention and account deletion still reach it.

use alloc::{string::String, vec::Vec};
use core::ops::Bound;

use serde::{Deserialize, Serialize};

use super::{DELETED_CHANNELS_MAX, Delayed, Subject};
use crate::{
    apply::Entry,
    channels::DEFAULT_CHANNELS_MAX,
    conversations::Member,
    id::{AccountId, ConversationId},
    limits,
    name::Name,
    rejection::Rejection,
    state::State,
    threads::follows::{FOLLOWS_MAX, Follow},
};

/// A member of a channel at its deletion.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct FormerMember {
    pub(super) joined: u64,
    pub(super) read_upto: u64,
    is_moderator: bool,
    /// As [`Member::own_after`]. Counting it at the undo would scan the channel once for each member.
    #[serde(skip)]
    own_after: u64,
}

/// The threads that a former member followed, by the `seq` of the root.
type Follows = Vec<(u64, Follow)>;

impl State {
    /// Checks that one more channel can be deleted. A deletion never skips its period for lack of room.
    pub(crate) fn check_deleted_channels(&self, id: ConversationId) -> Result<(), Rejection> {
        let is_full =
            self.delays(Subject::Channel(id)) && self.deleted_by_owners() >= DELETED_CHANNELS_MAX;
        if is_full { Err(Rejection::TooManyDeletedChannels) } else { Ok(()) }
    }

    pub(super) fn deleted_by_owners(&self) -> usize {
        self.deleted_channels().filter(|id| !self.undo.abandoned.contains_key(id)).count()
    }

    pub(crate) fn deleted_channels(&self) -> impl Iterator<Item = ConversationId> {
        self.undo
            .pending
            .keys()
            .map_while(|it| if let Subject::Channel(id) = it { Some(*id) } else { None })
    }

    /// Whether this is a deleted channel that was public.
    pub(crate) fn was_public(&self, id: ConversationId) -> bool {
        let action = self.undo.pending.get(&Subject::Channel(id)).map(|it| it.action);
        matches!(action, Some(Delayed::DeleteChannel { private: false, .. }))
    }

    /// Hides a channel at once, and removes it when the undo period has ended.
    pub(crate) fn delete_after_period(&mut self, entry: Entry, by: AccountId, id: ConversationId) {
        let private = self.conversation_known(id).is_private_channel();
        let is_default = self.default_channels.contains_key(&id);
        if self.delays(Subject::Channel(id)) {
            self.record_former_members(id);
        }
        self.hide_channel(id);
        self.perform_or_delay(
            entry,
            by,
            Delayed::DeleteChannel { channel: id, private, is_default },
            true,
        );
    }

    /// Deletes a private channel that is about to lose its last person, who can then undo that.
    pub(crate) fn abandon_channel(&mut self, entry: Entry, leaver: AccountId, id: ConversationId) {
        // An account's deletion abandons several channels, and each needs its own id.
        self.delete_after_period(Entry { is_batch: true, ..entry }, leaver, id);
        if self.undo.is_pending(Subject::Channel(id)) {
            self.charge_abandoned(id);
        }
    }

    pub(super) fn charge_abandoned(&mut self, id: ConversationId) {
        if self.undo.abandoned.insert(id, ()).is_none() {
            self.quotas.group_dms += usize::from(self.conversation_known(id).is_group());
        }
    }

    pub(super) fn release_abandoned(&mut self, id: ConversationId) {
        if self.undo.abandoned.remove(&id).is_some() {
            self.quotas.group_dms -= usize::from(self.conversation_known(id).is_group());
        }
    }

    fn record_former_members(&mut self, id: ConversationId) {
        let Some(conversation) = self.conversations.get(&id).cloned() else { return };
        for (&account, member) in conversation.members.iter() {
            let Member { joined, read_upto, own_after, .. } = conversation.as_shown(*member);
            let is_moderator =
                self.channel_at(id).is_some_and(|it| it.moderators.contains_key(&account));
            self.undo
                .members
                .insert((id, account), FormerMember { joined, read_upto, is_moderator, own_after });
            let follows = self.account_known(account).follows.clone();
            let here =
                follows.after(Bound::Included(&(id, 0))).take_while(|((of, _), _)| *of == id);
            for ((_, root), follow) in here {
                self.undo.follows.insert((id, account, *root), *follow);
            }
        }
    }

    /// Updates the count of a former member whose message is deleted during the undo period.
    pub(crate) fn uncount_former_own(&mut self, id: ConversationId, account: AccountId, seq: u64) {
        if let Some(member) = self.undo.members.get_mut(&(id, account)) {
            member.own_after -= u64::from(seq > member.read_upto);
        }
    }

    /// Rebuilds those counts after a checkpoint is read.
    pub(crate) fn count_former_own(&mut self) {
        let mut ids: Vec<_> = self.undo.members.keys().map(|(id, _)| *id).collect();
        ids.dedup();
        for id in ids {
            let Some(conversation) = self.conversations.get(&id) else { continue };
            for post in conversation.posts.after(0).filter(|post| post.text.is_some()) {
                let author = self.accounts.author(post.author);
                if let Some(member) = author.and_then(|it| self.undo.members.get_mut(&(id, it))) {
                    member.own_after += u64::from(post.seq > member.read_upto);
                }
            }
        }
    }

    pub(crate) fn former_members(&self, id: ConversationId) -> impl Iterator<Item = AccountId> {
        let from = self.undo.members.after(Bound::Included(&(id, AccountId::default())));
        from.take_while(move |((of, _), _)| *of == id).map(|((_, account), _)| *account)
    }

    pub(super) fn take_former_members(
        &mut self,
        id: ConversationId,
    ) -> Vec<(AccountId, FormerMember, Follows)> {
        let accounts: Vec<_> = self.former_members(id).collect();
        accounts.into_iter().filter_map(|account| self.take_former_member(id, account)).collect()
    }

    fn take_former_member(
        &mut self,
        id: ConversationId,
        account: AccountId,
    ) -> Option<(AccountId, FormerMember, Follows)> {
        let from = self.undo.follows.after(Bound::Included(&(id, account, 0)));
        let own = from.take_while(|((of, by, _), _)| (*of, *by) == (id, account));
        let follows: Follows = own.map(|((.., root), follow)| (*root, *follow)).collect();
        for (root, _) in &follows {
            self.undo.follows.remove(&(id, account, *root));
        }
        Some((account, self.undo.members.remove(&(id, account))?, follows))
    }

    /// Removes a deleted account from the former members of all deleted channels.
    pub(crate) fn forget_former_member(&mut self, account: AccountId) {
        for id in self.deleted_channels().collect::<Vec<_>>() {
            self.take_former_member(id, account);
        }
    }

    /// Makes a deleted channel visible again, with those of its members who can return. `heir` joins it in their place.
    pub(super) fn restore_channel(
        &mut self,
        id: ConversationId,
        new_name: Option<&str>,
        (private, is_default): (bool, bool),
        heir: Option<(Entry, AccountId)>,
    ) -> Result<(), Rejection> {
        let old_name = self.channel_at(id).ok_or(Rejection::NoSuchChannel)?.name.clone();
        let name = new_name.map_or_else(|| old_name.clone(), String::from);
        // The import has skipped its steps for this channel, and must not continue in the middle.
        self.conversation_known(id).check_unlocked()?;
        if !limits::is_name(&name) {
            return Err(Rejection::NameInvalid);
        }
        if self.channels.contains_key(name.as_bytes()) {
            return Err(Rejection::ChannelExists);
        }
        let is_group = self.conversation_known(id).is_group();
        if !self.undo.abandoned.contains_key(&id) {
            self.check_channel_capacity(is_group)?;
        }
        let returning = self.returning_members(id, private);
        if let Some((_, heir)) = heir {
            self.check_conversation_limit(heir)?;
        } else if private && !self.has_active_person(&returning) {
            return Err(Rejection::ChannelAbandoned);
        }

        self.release_abandoned(id);
        self.channels.insert(Name::new(&name), id);
        self.quotas.group_dms += usize::from(is_group);
        self.tombstones.names.remove(&id);
        if is_default && self.default_channels.len() < DEFAULT_CHANNELS_MAX {
            self.default_channels.insert(id, ());
        }
        if name != old_name {
            self.record_rename(id);
        }
        if let Some(channel) = self.channel_known_mut(id) {
            if name != old_name {
                channel.remember_name(&name);
            }
            (channel.name, channel.private, channel.is_deleted) = (name, private, false);
        }
        for (account, member, follows) in self.take_former_members(id) {
            if returning.binary_search(&account).is_ok() {
                self.restore_member(id, account, member, follows);
            }
        }
        if let Some((entry, heir)) = heir {
            self.add_member(entry, heir, id);
        }
        self.hold_scheduled_to(id);
        Ok(())
    }

    fn has_active_person(&self, accounts: &[AccountId]) -> bool {
        accounts.iter().any(|it| self.is_active(*it) && !self.is_bot(*it))
    }

    /// The former members who have room, in ascending order. A bot returns to a private channel only with its manager.
    /// Below level 19, suspended accounts do not return.
    fn returning_members(&self, id: ConversationId, private: bool) -> Vec<AccountId> {
        let can_return = |account: AccountId| {
            self.undo.members.contains_key(&(id, account))
                && (self.has_safe_defaults() || self.is_active(account))
                && self.check_conversation_limit(account).is_ok()
        };
        let has_manager =
            |account| !private || self.check_manager_present(account, can_return).is_ok();
        self.former_members(id).filter(|it| can_return(*it) && has_manager(*it)).collect()
    }

    fn restore_member(
        &mut self,
        id: ConversationId,
        account: AccountId,
        member: FormerMember,
        follows: Follows,
    ) {
        let FormerMember { joined, read_upto, is_moderator, own_after } = member;
        let returning = self.account_known_mut(account);
        let wrote = returning.wrote.remove(&id).unwrap_or_default();
        returning.conversations.insert(id, ());
        let capacity = FOLLOWS_MAX.saturating_sub(returning.follows.len());
        for (root, follow) in follows.into_iter().take(capacity) {
            returning.follows.insert((id, root), follow);
        }
        self.conversation_known_mut(id).members.insert(
            account,
            Member { joined, read_upto, marked_unread: 0, closed: 0, own_after, wrote },
        );
        let may_moderate = self.level < limits::LEVEL_16 || !self.is_guest(account);
        if is_moderator
            && may_moderate
            && let Some(channel) = self.channel_known_mut(id)
        {
            channel.moderators.insert(account, ());
        }
    }
}
