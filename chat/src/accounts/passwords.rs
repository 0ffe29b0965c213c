//! Password hashes and password changes.
//!
//! A change requires the current password. The proposing node verifies it and records its generation, so the command
//! is rejected if the password has changed in the meantime.

use crate::{
    accounts::Role,
    apply::ExecResult,
    id::{AccountId, SessionId},
    limits,
    outcome::CommandResponse,
    rejection::Rejection,
    state::State,
};

/// The hash of an account without a password. A checkpoint needs one for every account, and no password matches it.
pub const NO_PASSWORD: &str = "$none";

/// The data needed to verify a password.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct PasswordHash<'a> {
    /// The account that the password belongs to.
    pub account: AccountId,
    /// The argon2 PHC string.
    pub phc: &'a str,
    /// The number of password changes so far; copied into [`Login`](crate::Login).
    pub generation: u32,
}

impl State {
    /// Changes the password and ends every session except the caller's.
    pub(crate) fn set_password(
        &mut self,
        account: AccountId,
        session: SessionId,
        generation: u32,
        password_hash: &str,
    ) -> ExecResult {
        if !limits::is_password_hash(password_hash) {
            return Err(Rejection::Malformed);
        }
        self.check_generation(account, generation)?;
        self.end_other_sessions(account, Some(session));
        self.replace_password(account, password_hash);
        self.revoke_reset_for(account);
        Ok((CommandResponse::PasswordSet, None))
    }

    pub(crate) fn replace_password(&mut self, account: AccountId, password_hash: &str) {
        let changed = self.account_known_mut(account);
        changed.password_hash = password_hash.into();
        changed.password_generation = changed.password_generation.wrapping_add(1);
    }

    /// Owners can always use their passwords, so that the team works while the single sign-on provider is down. So can
    /// a guest without a linked identity, who has no account there.
    ///
    /// # Errors
    /// [`Rejection::PasswordLoginDisabled`].
    pub fn check_password_login(&self, account: AccountId) -> Result<(), Rejection> {
        let role = self.account_known(account).role;
        if self.settings.sso_only && !self.keeps_password(role, self.has_identity(account)) {
            return Err(Rejection::PasswordLoginDisabled);
        }
        Ok(())
    }

    /// Whether such an account may use a password although the team has turned passwords off.
    pub(crate) fn keeps_password(&self, role: Role, has_identity: bool) -> bool {
        role == Role::Owner
            || (role == Role::Guest && !has_identity && self.level >= limits::LEVEL_16)
    }

    pub(crate) fn check_has_password(&self, account: AccountId) -> Result<(), Rejection> {
        if self.has_password(account) { Ok(()) } else { Err(Rejection::PasswordRequired) }
    }

    /// Whether the account has a password. Bots and accounts from single sign-on start without one.
    #[must_use]
    pub fn has_password(&self, account: AccountId) -> bool {
        self.accounts.get(account).is_some_and(|it| !it.deleted && it.password_hash != NO_PASSWORD)
    }

    /// Whether the account has a password, and the team's policy lets it log in with one.
    #[must_use]
    pub fn can_log_in_with_password(&self, account: AccountId) -> bool {
        self.has_password(account) && self.check_password_login(account).is_ok()
    }

    pub(crate) fn check_generation(
        &self,
        account: AccountId,
        generation: u32,
    ) -> Result<(), Rejection> {
        if self.account_known(account).password_generation == generation {
            Ok(())
        } else {
            Err(Rejection::BadCredentials)
        }
    }

    /// The password hash of the user `name`.
    #[must_use]
    pub fn password_hash(&self, name: &str) -> Option<PasswordHash<'_>> {
        let id = self.accounts.id_of(name)?;
        let account =
            self.accounts.get(id).filter(|account| !account.deleted && !account.is_bot)?;
        Some(PasswordHash {
            account: id,
            phc: &account.password_hash,
            generation: account.password_generation,
        })
    }
}
