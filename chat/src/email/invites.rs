//! Mailed invites.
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
    state::State,
};

impl Email {
    /// The hash of the address to which an invite was mailed.
    fn invited_address(&self, invite: InviteId) -> Option<TokenHash> {
        Some(self.mails.get(&MailId(invite.0))?.to.as_ref()?.hash)
    }

    /// Whether an unused invite was mailed to an address that has an account.
    pub(crate) fn is_for_known_address(&self, invite: &Invite) -> bool {
        invite.used == 0
            && self.invited_address(invite.id).is_some_and(|it| self.by_address.contains_key(&it))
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
        self.check_address_free(to, None)?;
        self.check_mail(entry, to, Purpose::Invite)?;
        let made = self.make_invite(entry, by, mails::invite_key(MailId(entry.index)), terms)?;
        if let (CommandResponse::InviteMade { expires_us, .. }, _) = made {
            self.queue_mail(entry, to, (by, Purpose::Invite), expires_us);
            self.revoke_invites_to(to.hash, |it| it.guest.is_some() != terms.guest.is_some());
        }
        Ok(made)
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
