//! Mailed invites.
//!
//! An admin can mail an invite to their own address and pass the link on. From level 19 on, that address therefore gets
//! no reset link and no notification until the newcomer has entered it as theirs. It then needs no second mail.
//!
//! Invariant, from [`LEVEL_16`] on: the unused invites to one address have one role, and end when one of them is
//! used or the address gets an account. A spare link would otherwise outlive a suspension.

use super::{Address, Email, MailId, Purpose, mails};
use crate::{
    apply::{Entry, ExecResult},
    id::{AccountId, InviteId, TokenHash},
    invites::{Invite, InviteTerms},
    limits::LEVEL_16,
    outcome::CommandResponse,
    permissions::Permission,
    persistent_map::Map,
    state::State,
};

/// The hashes of the addresses through whose invites accounts were created. Neither side has a confirmed counterpart.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct InvitedAddresses {
    pub(super) by_account: Map<AccountId, TokenHash>,
    by_address: Map<TokenHash, AccountId>,
}

impl InvitedAddresses {
    pub(super) fn account(&self, address: &TokenHash) -> Option<AccountId> {
        self.by_address.get(address).copied()
    }

    pub(super) fn insert(&mut self, account: AccountId, address: TokenHash) {
        self.remove(account);
        self.by_account.insert(account, address);
        self.by_address.insert(address, account);
    }

    pub(super) fn remove(&mut self, account: AccountId) {
        if let Some(address) = self.by_account.remove(&account) {
            self.by_address.remove(&address);
        }
    }
}

impl Email {
    /// Whether an account has confirmed this address, or was created through it.
    pub(super) fn is_known(&self, address: &TokenHash) -> bool {
        self.by_address.contains_key(address) || self.invited.account(address).is_some()
    }

    /// The hash of the address to which an invite was mailed.
    fn invited_address(&self, invite: InviteId) -> Option<TokenHash> {
        Some(self.mails.get(&MailId(invite.0))?.to.as_ref()?.hash)
    }

    /// Whether an unused invite was mailed to an address that has an account.
    pub(crate) fn is_for_known_address(&self, invite: &Invite) -> bool {
        invite.used == 0 && self.invited_address(invite.id).is_some_and(|it| self.is_known(&it))
    }
}

impl State {
    pub(super) fn mail_invite(
        &mut self,
        entry: Entry,
        by: AccountId,
        to: &Address,
        terms: InviteTerms<'_>,
    ) -> ExecResult {
        self.check_permission(by, Permission::Invite)?;
        self.check_address_unknown(to)?;
        self.check_mail(entry, to, Purpose::Invite)?;
        let made = self.make_invite(entry, by, mails::invite_key(MailId(entry.index)), terms)?;
        if let (CommandResponse::InviteMade { expires_us, .. }, _) = made {
            self.queue_mail(entry, to, (by, Purpose::Invite), expires_us);
            self.revoke_invites_to(to.hash, |it| it.guest.is_some() != terms.guest.is_some());
        }
        Ok(made)
    }

    pub(super) fn add_invited_address(&mut self, account: AccountId, address: TokenHash) {
        self.revoke_invites_to(address, |_| true);
        if !self.email.is_known(&address) {
            self.email.invited.insert(account, address);
        }
    }

    /// Whether the account was created through a mailed invite, and has yet to enter its address.
    #[must_use]
    pub fn has_invited_address(&self, account: AccountId) -> bool {
        self.email.invited.by_account.contains_key(&account)
    }

    /// Revokes the other invites that were mailed to the same address as this used one.
    pub(crate) fn revoke_copies_of(&mut self, invite: InviteId) {
        if let Some(address) = self.email.invited_address(invite) {
            self.revoke_invites_to(address, |_| true);
        }
    }

    pub(super) fn revoke_invites_to(
        &mut self,
        address: TokenHash,
        select: impl Fn(&Invite) -> bool,
    ) {
        if self.level >= LEVEL_16 {
            let is_spare =
                |it: &Invite| it.used == 0 && self.email.invited_address(it.id) == Some(address);
            self.invites.retain(|it| !(is_spare(it) && select(it)));
        }
    }

    /// Revokes the invites that older feature levels have left to addresses with an account.
    pub(crate) fn revoke_spare_invites(&mut self) {
        self.invites.retain(|invite| !self.email.is_for_known_address(invite));
    }
}
