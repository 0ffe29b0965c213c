//! Taking a channel off existing invites.
//!
//! The state does not know who holds a link, and a link also works for a new account. Somebody who loses a private
//! channel against their will may therefore hold any link that names it.

use alloc::{collections::BTreeMap, vec::Vec};

use crate::{
    audit::AuditAction,
    id::{AccountId, ConversationId},
    invites::Invite,
    state::State,
};

impl State {
    /// Removes a channel from all invites. Returns the number of those that could still be used.
    pub(crate) fn remove_from_invites(&mut self, id: ConversationId) -> u32 {
        self.withdraw_channels(|_, _, channel| channel == id)
    }

    /// Keeps a person whom somebody else removes from returning to a private channel through a link. Returns the
    /// number of invites that have changed.
    pub(crate) fn withdraw_invites_after_removal(
        &mut self,
        account: AccountId,
        id: ConversationId,
    ) -> u32 {
        let is_needed = self.has_safe_defaults()
            && !self.is_bot(account)
            && self.conversations.get(&id).is_some_and(|it| it.is_private_channel());
        if is_needed { self.remove_from_invites(id) } else { 0 }
    }

    /// Keeps a suspended person from returning to their private channels with a new account. People often leave those
    /// on their last day, so the channels that they have left since an invite was made count too.
    pub(crate) fn withdraw_invites_after_suspension(&mut self, account: AccountId) {
        if self.has_safe_defaults() && !self.is_bot(account) {
            self.withdraw_channels(|state, invite, id| {
                state.conversation_known(id).is_private_channel()
                    && (state.is_member(account, id)
                        || invite.created_us < state.last_noticed_leave_us(id, account))
            });
        }
    }

    /// Takes each private channel off the invites that are older than its conversion, or than a removal or suspension
    /// of one of its members, as far as the audit log and its notices reach. This runs when the level rises to 19.
    pub(crate) fn withdraw_outdated_invites(&mut self) {
        let named = self.invites.values().flat_map(|it| it.channels.iter().copied());
        let mut closed_us: BTreeMap<_, _> = named.map(|id| (id, None)).collect();
        closed_us.retain(|id, _| self.conversation_known(*id).is_private_channel());
        for (id, time_us) in &mut closed_us {
            *time_us = self.last_audited_exclusion_us(*id).max(self.last_noticed_exclusion_us(*id));
        }
        // An invite without a time is from before level 17, and may be older than anything.
        self.withdraw_channels(|_, invite, id| {
            closed_us.get(&id).is_some_and(|time_us| invite.created_us < *time_us)
        });
    }

    /// The log time at which a channel was made private, or one of its people was last suspended.
    fn last_audited_exclusion_us(&self, id: ConversationId) -> Option<u64> {
        let exclusions = self.audit.values().filter(|it| {
            matches!(it.action, AuditAction::MadePrivate { conversation, .. } if conversation == id)
                || matches!(it.action, AuditAction::Suspended { account, suspended: true }
                    if self.is_member(account, id) && !self.is_active(account) && !self.is_bot(account))
        });
        exclusions.map(|it| it.time_us).max()
    }

    /// Removes the selected channels from each invite. Returns the number of usable invites that have changed.
    fn withdraw_channels(
        &mut self,
        select: impl Fn(&Self, &Invite, ConversationId) -> bool,
    ) -> u32 {
        let mut usable = 0;
        for (token, invite) in self.invites.clone().iter() {
            let is_kept = |id: &ConversationId| !select(self, invite, *id);
            if !invite.channels.iter().all(is_kept) {
                let channels: Vec<_> = invite.channels.iter().copied().filter(is_kept).collect();
                usable += u32::from(invite.is_open(self.time_us()));
                self.invites.insert(*token, Invite { channels, ..invite.clone() });
            }
        }
        usable
    }
}
