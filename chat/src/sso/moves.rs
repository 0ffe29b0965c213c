//! Moving an identity: an owner's link proves whose account it is for, so it can take the identity from a second account
//! that an earlier sign-in has created.
//!
//! Invariants:
//! - A reset link that was mailed moves nothing, because anybody can request one.
//! - No move suspends an admin or an owner, undoes an offboarding, or bypasses a second factor.
//! - No move suspends an account that has written a message, or that was not created by a sign-in at the provider.

use alloc::vec::Vec;

use crate::{
    accounts::Role,
    apply::Entry,
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    email::Purpose,
    id::{AccountId, TokenHash},
    import::CLAIM_LIFETIME_US,
    limits::LEVEL_18,
    password_resets::RESET_LIFETIME_US,
    state::State,
};

impl State {
    /// Whether the unused `link` may take the identity that `holder` has.
    pub(super) fn may_move_identity(&self, holder: AccountId, link: &TokenHash) -> bool {
        let account = self.account_known(holder);
        let issued_us = self.admin_link_issued_us(link).filter(|_| self.level >= LEVEL_18);
        let Some(issued_us) = issued_us.filter(|_| account.role <= Role::Member) else {
            return false;
        };
        if account.suspended {
            self.identities.suspensions.get(&holder).is_some_and(|it| *it < issued_us)
        } else {
            // Any other account has had a password, or has been through a claim or reset link, which replaces it.
            let is_from_sign_up = account.password_generation == 0 && !self.has_password(holder);
            is_from_sign_up && self.second_factor(holder).is_none() && !self.has_written(holder)
        }
    }

    /// Takes the identity from `holder`, and suspends that account, which could no longer sign in anyway.
    pub(super) fn release_identity(&mut self, entry: Entry, holder: AccountId, to: AccountId) {
        self.identities.forget(holder);
        self.forget_directory_entry(holder);
        self.set_suspended(holder, true);
        self.audit(entry, to, AuditAction::IdentityMoved { from: holder, to });
    }

    /// The log time at which an admin issued this reset or claim link.
    fn admin_link_issued_us(&self, link: &TokenHash) -> Option<u64> {
        if let Some(reset) = self.resets.get(link) {
            Some(reset.expires_us.saturating_sub(RESET_LIFETIME_US))
        } else if let Some(claim) = self.claims.link(link) {
            Some(claim.expires_us.saturating_sub(CLAIM_LIFETIME_US))
        } else {
            let mail = self.usable_mail(link, self.time_us())?;
            matches!(mail.purpose, Purpose::Claim(_)).then_some(mail.created_us)
        }
    }

    fn has_written(&self, id: AccountId) -> bool {
        let account = self.account_known(id);
        let joined = account.conversations.keys().map(|it| self.conversation_known(*it));
        let wrote = joined.filter_map(|it| Some(&it.members.get(&id)?.wrote));
        wrote.chain(account.wrote.values()).any(|it| it.count > 0)
    }

    /// Records the time at which a linked account is first known to be suspended, or that it no longer is.
    pub(crate) fn record_suspension(&mut self, account: AccountId) {
        if !self.account_known(account).suspended || !self.has_identity(account) {
            self.identities.suspensions.remove(&account);
        } else if self.level >= LEVEL_18 && !self.identities.suspensions.contains_key(&account) {
            self.identities.suspensions.insert(account, self.time_us());
        }
    }

    /// Earlier suspensions have no time, so they count from the rise to [`LEVEL_18`].
    pub(crate) fn record_earlier_suspensions(&mut self) {
        for account in self.identities.by_account.keys().copied().collect::<Vec<_>>() {
            self.record_suspension(account);
        }
    }
}

pub(crate) const SUSPENSIONS: Section = Section {
    tag: 103,
    name: "sso_suspensions",
    items: |state| all(state.identities.suspensions.iter()),
    load: |state, bytes| {
        let (account, time_us) = item::<(AccountId, u64)>(bytes)?;
        state.identities.suspensions.push(account, time_us).ok()
    },
    check: |state, policy| {
        for &account in state.identities.suspensions.keys() {
            let mut require = policy.about(account);
            require("missing_identity", state.has_identity(account));
            require("active_account", !state.is_active(account));
        }
    },
};
