//! Per-account quotas on channels and memberships. They apply from [`LEVEL_7`](crate::limits::LEVEL_7) on.
//!
//! Channels and memberships from before that level count against no quota, because their origin was not recorded.

use core::ops::Bound;

use crate::{
    checkpoint::section::{Section, all, item},
    id::{AccountId, ConversationId},
    limits::shrinkable,
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// Existing channels and group DMs that one account created: its share of
/// [`CHANNELS_MAX`](crate::limits::CHANNELS_MAX).
pub const CHANNELS_PER_CREATOR_MAX: usize = shrinkable(4_096);
/// An account's channels and group DMs to which one other account added it: that account's share of
/// [`CONVERSATIONS_PER_ACCOUNT_MAX`](crate::limits::CONVERSATIONS_PER_ACCOUNT_MAX).
pub const MEMBERSHIPS_PER_ADDER_MAX: usize = shrinkable(4_096);
/// Direct conversations that an account can always have, even if channels have used up
/// [`CONVERSATIONS_PER_ACCOUNT_MAX`](crate::limits::CONVERSATIONS_PER_ACCOUNT_MAX).
pub const DIRECTS_RESERVED: usize = shrinkable(4_096);

/// The account that each channel and each membership is charged to.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Quotas {
    /// The creator of each channel, who is charged until the channel is deleted, even after leaving it.
    creators: Map<ConversationId, AccountId>,
    /// The number of entries in `creators` per account; never zero.
    created: Map<AccountId, usize>,
    /// The account that added a member to a channel, by member and channel.
    pub(crate) adders: Map<(AccountId, ConversationId), AccountId>,
    /// The number of group DMs, without those that an owner has deleted. It is counted again when a checkpoint is read.
    pub(crate) group_dms: usize,
}

impl Quotas {
    pub(crate) fn creators(&self) -> impl Iterator<Item = (&ConversationId, &AccountId)> {
        self.creators.iter()
    }

    pub(crate) fn has_creator(&self, channel: ConversationId) -> bool {
        self.creators.contains_key(&channel)
    }

    fn created_by(&self, account: AccountId) -> usize {
        self.created.get(&account).copied().unwrap_or(0)
    }

    /// Charges a channel to its creator. Returns false if it was already charged.
    pub(crate) fn charge_channel(&mut self, id: ConversationId, creator: AccountId) -> bool {
        let is_new = self.creators.insert(id, creator).is_none();
        self.created.insert(creator, self.created_by(creator) + 1);
        is_new
    }

    pub(crate) fn release_channel(&mut self, id: ConversationId) {
        let Some(creator) = self.creators.remove(&id) else { return };
        match self.created_by(creator) - 1 {
            0 => self.created.remove(&creator),
            count => self.created.insert(creator, count),
        };
    }

    pub(crate) fn release_membership(&mut self, member: AccountId, id: ConversationId) {
        self.adders.remove(&(member, id));
    }
}

impl State {
    pub(crate) fn check_channel_quota(&self, creator: AccountId) -> Result<(), Rejection> {
        let is_full = self.quotas.created_by(creator) >= CHANNELS_PER_CREATOR_MAX;
        if self.has_quotas() && is_full { Err(Rejection::ChannelQuota) } else { Ok(()) }
    }

    pub(crate) fn charge_channel(&mut self, id: ConversationId, creator: AccountId) {
        if self.has_quotas() {
            let is_new = self.quotas.charge_channel(id, creator);
            assert!(is_new, "a channel is created once");
        }
    }

    /// Checks that `adder` may add `member` to one more channel. Joining by oneself has no quota.
    pub(crate) fn check_membership_quota(
        &self,
        adder: AccountId,
        member: AccountId,
    ) -> Result<(), Rejection> {
        let memberships = self.account_known(member).conversations.len();
        if !self.has_quotas() || adder == member || memberships < MEMBERSHIPS_PER_ADDER_MAX {
            return Ok(());
        }
        let from = self.quotas.adders.after(Bound::Included(&(member, ConversationId::default())));
        let charged = from.take_while(|((of, _), _)| *of == member).filter(|(_, by)| **by == adder);
        let is_full = charged.count() >= MEMBERSHIPS_PER_ADDER_MAX;
        if is_full { Err(Rejection::MembershipQuota) } else { Ok(()) }
    }

    pub(crate) fn charge_membership(
        &mut self,
        adder: AccountId,
        member: AccountId,
        id: ConversationId,
    ) {
        if self.has_quotas() && adder != member {
            self.quotas.adders.insert((member, id), adder);
        }
    }

    /// Whether an account that is at its conversation limit may still start a direct conversation.
    pub(crate) fn has_direct_reserve(&self, account: AccountId) -> bool {
        let conversations = self.account_known(account).conversations.keys();
        let directs = conversations.filter(|id| !self.is_channel(**id));
        self.has_quotas() && directs.count() < DIRECTS_RESERVED
    }
}

pub(crate) const CHANNEL_CREATORS: Section = Section {
    tag: 28,
    name: "channel_creators",
    items: |state| all(state.quotas.creators()),
    load: |state, bytes| {
        let (id, creator) = item::<(ConversationId, AccountId)>(bytes)?;
        state.accounts.get(creator)?;
        (id.0 <= state.applied() && state.quotas.charge_channel(id, creator)).then_some(())
    },
    check: |state, policy| {
        for (&id, _) in state.quotas.creators() {
            policy.require(id, "missing_channel", state.is_channel(id));
        }
    },
};

pub(crate) const MEMBER_ADDERS: Section = Section {
    tag: 29,
    name: "member_adders",
    items: |state| all(state.quotas.adders.iter()),
    load: |state, bytes| {
        let ((member, id), adder) = item::<((AccountId, ConversationId), AccountId)>(bytes)?;
        state.accounts.get(adder)?;
        state.quotas.adders.push((member, id), adder).ok()
    },
    check: |state, policy| {
        for (&(member, id), &adder) in state.quotas.adders.iter() {
            let mut require = policy.about((id, member));
            require("added_by_self", adder != member);
            require("not_a_member", state.is_channel(id) && state.is_member(member, id));
        }
    },
};
