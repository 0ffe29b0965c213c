//! Per-account quotas on limits that the team shares. They apply from [`ACCESS_LEVEL`] on.
//!
//! Channels and memberships from before that level count against no quota, because their origin was not recorded.

use core::ops::Bound;

use crate::{
    account::Role,
    id::{AccountId, ConversationId},
    limits::{
        ACCESS_LEVEL, CHANNELS_PER_CREATOR_MAX, DIRECTS_RESERVED, EMOJI_PER_ACCOUNT_MAX,
        INVITES_PER_ADMIN_MAX, MEMBERSHIPS_PER_ADDER_MAX, REACTION_KINDS_PER_ACCOUNT_MAX,
    },
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// The account that each channel and each membership is charged to.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Quotas {
    /// The creator of each channel, who is charged until the channel is deleted, even after leaving it.
    creators: Map<ConversationId, AccountId>,
    /// The number of entries in `creators` per account; never zero.
    created: Map<AccountId, usize>,
    /// The account that added a member to a channel, by member and channel.
    pub(crate) adders: Map<(AccountId, ConversationId), AccountId>,
}

impl Quotas {
    pub(crate) fn creators(&self) -> impl Iterator<Item = (&ConversationId, &AccountId)> {
        self.creators.iter()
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
    const fn has_quotas(&self) -> bool {
        self.level >= ACCESS_LEVEL
    }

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

    /// Expired and used-up invites must have been removed first.
    pub(crate) fn check_invite_quota(&self, by: AccountId) -> Result<(), Rejection> {
        let own = self.team.invites.values().filter(|invite| invite.by == by);
        let is_full = self.has_team_quotas(by) && own.count() >= INVITES_PER_ADMIN_MAX;
        if is_full { Err(Rejection::InviteQuota) } else { Ok(()) }
    }

    pub(crate) fn check_emoji_quota(&self, by: AccountId) -> Result<(), Rejection> {
        let own = self.images.all_emoji().filter(|(_, emoji)| emoji.by == by);
        let is_full = self.has_team_quotas(by) && own.count() >= EMOJI_PER_ACCOUNT_MAX;
        if is_full { Err(Rejection::EmojiQuota) } else { Ok(()) }
    }

    /// Invites and emoji have small limits that an owner's bulk import may legitimately fill.
    fn has_team_quotas(&self, account: AccountId) -> bool {
        self.has_quotas() && self.account_known(account).role != Role::Owner
    }

    /// Checks that the account with this ordinal may react to a message with `emoji`.
    pub(crate) fn check_reaction_quota(
        &self,
        ordinal: u32,
        id: ConversationId,
        seq: u64,
        emoji: &str,
    ) -> Result<(), Rejection> {
        let reactions = || self.conversation_known(id).annotations.reactions.to(seq);
        let is_full = self.has_quotas()
            && reactions().all(|(known, _)| known != emoji)
            && reactions().filter(|(_, by)| *by == ordinal).count()
                >= REACTION_KINDS_PER_ACCOUNT_MAX;
        if is_full { Err(Rejection::ReactionQuota) } else { Ok(()) }
    }
}
