//! Revocation of invites, password-reset links and claim links.
//!
//! From [`LEVEL_7`] on, a link is deleted as soon as the permission behind it is lost, so restoring the
//! permission does not restore the link.

use alloc::collections::BTreeMap;

use crate::{
    accounts::Role,
    audit::{AuditAction, NO_ACCOUNT},
    email::Purpose,
    id::AccountId,
    limits::{LEVEL_7, LEVEL_14, LEVEL_17},
    password_resets::{RESET_LIFETIME_US, ResetLink},
    permissions::Permission,
    state::State,
};

impl State {
    /// Revokes the reset link for an account that was promoted or changed its password.
    pub(crate) fn revoke_reset_for(&mut self, account: AccountId) {
        if self.level >= LEVEL_7 {
            self.drop_resets(account);
        }
    }

    /// Revokes the links, bot secrets and pending changes of an account that was demoted, suspended or deleted. Its invites stay if it
    /// may still invite. A used reset link stays, to answer retries.
    pub(crate) fn revoke_links_by(&mut self, issuer: AccountId) {
        self.revoke_unmanaged_secrets(issuer);
        for subject in self.changes_by(issuer) {
            self.withdraw_if_unauthorized(subject);
        }
        if self.level >= LEVEL_7 {
            self.drop_links_by(issuer, !self.can_invite(issuer));
        }
    }

    /// Revokes the links and pending changes of an account whose password was reset, because a thief may have created them.
    pub(crate) fn revoke_links_after_reset(&mut self, issuer: AccountId) {
        for subject in self.changes_by(issuer) {
            self.undo.withdraw(subject);
        }
        if self.level >= LEVEL_14 {
            self.drop_links_by(issuer, true);
        }
    }

    /// Revokes the unused reset links that admins have received. This runs once, when the level rises to 19.
    pub(crate) fn revoke_admins_links(&mut self) {
        let may_receive = |it| {
            it == NO_ACCOUNT || self.check_permission(it, Permission::ReceiveResetLink).is_ok()
        };
        let mut resets = self.resets.clone();
        resets.retain(|link| link.is_used || link.issuer.is_some_and(may_receive));
        self.resets = resets;
    }

    pub(crate) fn drop_links_by(&mut self, issuer: AccountId, with_invites: bool) {
        self.resets.retain(|link| link.is_used || link.issuer != Some(issuer));
        self.claims.revoke(|link| link.issuer == Some(issuer));
        self.email.revoke(|mail| {
            let is_for_another =
                matches!(mail.purpose, Purpose::Reset(account) if account != issuer);
            mail.by == issuer && (is_for_another || matches!(mail.purpose, Purpose::Claim(_)))
        });
        if with_invites {
            self.invites.retain(|invite| invite.by != issuer);
        }
    }

    /// Applies the rules above to links from before [`LEVEL_7`], using the audit log as their history.
    pub(crate) fn revoke_stale_links(&mut self) {
        // Such data has no old links, and its audit ids cannot be compared with indexes.
        if self.reached_level >= Some(LEVEL_17) {
            return;
        }
        // The last index at which each account lost the permission to invite.
        let mut lost_at = BTreeMap::new();
        for (index, audited) in self.audit.iter() {
            if let AuditAction::RoleSet { account, role: Role::Member }
            | AuditAction::Suspended { account, suspended: true } = audited.action
            {
                lost_at.insert(account, *index);
            }
        }
        let mut invites = self.invites.clone();
        invites.retain(|invite| {
            self.can_invite(invite.by) && lost_at.get(&invite.by).is_none_or(|at| *at < invite.id.0)
        });
        self.invites = invites;

        for (token, link) in self.resets.clone().iter() {
            if link.is_used || link.issuer.is_some() {
                continue;
            }
            match self.issuer_if_valid(link) {
                None => self.resets.remove(token),
                issuer => self.resets.insert(*token, ResetLink { issuer, ..*link }),
            };
        }
    }

    /// The issuer of an old reset link, if the state proves that nothing has invalidated the link since.
    fn issuer_if_valid(&self, link: &ResetLink) -> Option<AccountId> {
        let opened = AuditAction::ResetOpened { account: link.account };
        let newest_first = || self.audit.values().rev();
        let created = newest_first().find(|audited| audited.action == opened)?;
        let affects_link = |action| {
            matches!(action, AuditAction::RoleSet { account, .. } | AuditAction::Suspended { account, .. }
                if account == created.by || account == link.account)
        };
        let mut since =
            newest_first().map(|audited| audited.action).take_while(|action| *action != opened);
        let requests = &self.account_known(link.account).requests;
        let is_valid = created.time_us + RESET_LIFETIME_US == link.expires_us
            && self.is_active(created.by)
            && !since.any(affects_link)
            && !requests.may_have_set_password_since(created.time_us);
        is_valid.then_some(created.by)
    }
}
