//! Role changes and suspension.

use crate::{
    accounts::Role,
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::AccountId,
    outcome::{CommandResponse, Event},
    permissions::Permission,
    rejection::Rejection,
    state::State,
    undo::Subject,
};

impl State {
    pub(crate) fn set_role(
        &mut self,
        entry: Entry,
        by: AccountId,
        user: &str,
        role: Role,
    ) -> ExecResult {
        self.check_permission(by, Permission::SetRole)?;
        let account = self.existing_user(user)?;
        self.check_permission_on(by, Permission::SetRole, account)?;
        self.check_not_bot(account)?;
        let before = self.account_known(account).role;
        if before == role {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if role != Role::Owner && self.accounts.is_last_owner(account) {
            return Err(Rejection::LastOwner);
        }
        if role == Role::Owner {
            self.check_has_password(account)?;
        }
        if role == Role::Guest && self.is_active(account) {
            self.check_may_have_guests()?;
        }
        self.accounts.update_role_or_suspension(account, |account| account.role = role);
        if role == Role::Guest {
            self.demote_to_guest(account);
        } else {
            self.store_guest_end(account, None);
        }
        if role > before {
            self.revoke_reset_for(account);
        } else {
            self.revoke_links_by(account);
        }
        Ok(self.audit_account_change(entry, by, account, AuditAction::RoleSet { account, role }))
    }

    /// Makes the bearer of the owner's token an owner, which uses up the token.
    pub(crate) fn claim_ownership(
        &mut self,
        entry: Entry,
        account: AccountId,
    ) -> (CommandResponse, Option<Event>) {
        let role = Role::Owner;
        self.owner_token = None;
        self.accounts.update_role_or_suspension(account, |account| account.role = role);
        self.revoke_reset_for(account);
        self.audit_account_change(entry, account, account, AuditAction::RoleSet { account, role })
    }

    /// Suspension ends all sessions, and revokes a person's API tokens and any password-reset link.
    pub(crate) fn suspend(
        &mut self,
        entry: Entry,
        by: AccountId,
        user: &str,
        suspended: bool,
    ) -> ExecResult {
        let account = self.suspendable(by, user)?;
        if self.account_known(account).suspended == suspended {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if suspended && self.accounts.is_last_owner(account) {
            return Err(Rejection::LastOwner);
        }
        if !suspended {
            self.check_guest_may_return(entry, account)?;
        }
        self.set_suspended(account, suspended);
        Ok(self.audit_account_change(
            entry,
            by,
            account,
            AuditAction::Suspended { account, suspended },
        ))
    }

    /// Looks up another account that `by` may suspend and unsuspend.
    pub(crate) fn suspendable(&self, by: AccountId, user: &str) -> Result<AccountId, Rejection> {
        self.check_permission(by, Permission::Suspend)?;
        let account = self.existing_user(user)?;
        self.check_permission_on(by, Permission::Suspend, account)?;
        if account == by { Err(Rejection::OwnAccount) } else { Ok(account) }
    }

    pub(crate) fn set_suspended(&mut self, account: AccountId, suspended: bool) {
        self.accounts.update_role_or_suspension(account, |account| account.suspended = suspended);
        self.record_suspension(account);
        self.end_all_sessions(account);
        self.drop_resets(account);
        if suspended {
            self.revoke_links_by(account);
            self.withdraw_invites_after_suspension(account);
        } else {
            self.undo.withdraw(Subject::Account(account));
        }
    }

    pub(crate) fn audit_account_change(
        &mut self,
        entry: Entry,
        by: AccountId,
        account: AccountId,
        action: AuditAction,
    ) -> (CommandResponse, Option<Event>) {
        self.audit(entry, by, action);
        (
            CommandResponse::SettingChanged,
            Some(Event::AccountChanged { index: entry.index, account }),
        )
    }
}

pub(crate) const SUSPENDED: Section = Section {
    tag: 8,
    name: "suspended",
    items: |state| {
        let suspended = state.accounts.iter().filter(|(_, account)| account.suspended);
        all(suspended.map(|(id, _)| id))
    },
    load: |state, bytes| {
        let id = item::<AccountId>(bytes)?;
        state.accounts.get(id)?;
        state.accounts.update_role_or_suspension(id, |account| account.suspended = true);
        Some(())
    },
    check: |state, policy| {
        for (id, account) in state.accounts.iter().filter(|(_, it)| it.suspended) {
            let mut require = policy.about(id);
            require("deleted_account", !account.deleted);
            require("signed_in", account.sessions.len() == 0);
            require("last_owner", account.role != Role::Owner || state.has_owner());
        }
    },
};
