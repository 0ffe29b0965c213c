//! Two-factor authentication: checking a code, enrollment, recovery codes and removal.
//!
//! Invariant: only the fold reveals whether a guess was right. A node proposes the result of its comparison, right or
//! wrong. If it answered wrong codes itself, parallel guesses would escape the cluster-wide limit.

mod code;
mod provisioning;

use chat::{
    AccountAction, AccountId, Action, Rejection, RequestId, TokenHash,
    limits::SECOND_US,
    sealed::Sealed,
    second_factor::{Code, CodeCheck, SecondFactor},
};

pub use self::{code::EnteredCode, provisioning::Provisioning};
use super::{session::random, users::lookup_username};
use crate::{
    genesis::token_hash,
    seal::Purpose,
    service::{Caller, RequestContext, ServiceError},
};

/// The 160 bits that RFC 4226 recommends.
const SEED_BYTES: usize = 20;

/// The ways in which an account signs in.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Security {
    /// Whether the account has a password.
    pub has_password: bool,
    /// Whether it may log in with that password.
    pub password_login: bool,
    /// Whether it is linked to the single sign-on provider.
    pub sso_linked: bool,
    /// Whether it cannot be unlinked, because the provider rechecks it.
    pub must_stay_linked: bool,
    /// Whether the session may omit the password now.
    pub confirmed: bool,
    /// Whether the account has a second factor.
    pub totp: bool,
    /// The number of unused recovery codes.
    pub recovery_codes_left: usize,
    /// Whether the team requires a second factor.
    pub second_factor_required: bool,
    /// Whether the session can do nothing until a second factor is set up.
    pub must_enroll: bool,
}

/// The caller's proof of identity for a change to the second factor.
#[derive(Clone, Copy)]
#[expect(missing_debug_implementations, reason = "it must never be logged")]
pub struct Proof<'a> {
    /// The password. A session that was just confirmed at the provider may omit it.
    pub password: Option<&'a str>,
    /// A code of the current factor, if there is one.
    pub code: Option<&'a str>,
}

impl RequestContext {
    /// Returns the caller's sign-in methods.
    ///
    /// # Errors
    /// The caller is an API token.
    pub fn security(&self, caller: Caller) -> Result<Security, ServiceError> {
        caller.require_session()?;
        let (account, now_us) = (caller.account, self.service.inner.clock.cluster_time_us());
        Ok(self.read_state(|state| {
            let factor = state.second_factor(account);
            Security {
                has_password: state.has_password(account),
                password_login: state.can_log_in_with_password(account),
                sso_linked: state.has_identity(account),
                must_stay_linked: self.must_stay_linked(state, account),
                confirmed: state.is_confirmed(account, caller.session, now_us),
                totp: factor.is_some(),
                recovery_codes_left: factor.map_or(0, |factor| factor.recovery_codes.len()),
                second_factor_required: state.settings().require_second_factor,
                must_enroll: state.must_enroll(account),
            }
        }))
    }

    /// Creates a seed, which takes effect with [`confirm_enrollment`](Self::confirm_enrollment).
    ///
    /// # Errors
    /// The password or code is wrong, or the nodes share no seal key.
    pub async fn begin_enrollment(
        &self,
        caller: Caller,
        request: RequestId,
        proof: Proof<'_>,
    ) -> Result<Provisioning, ServiceError> {
        let (password_generation, check) = self.check_proof(caller, request, proof).await?;
        let purpose = Purpose::TotpSeed(caller.account);
        let seed = self.service.seal(purpose, &random::<SEED_BYTES>()?)?;
        let action = AccountAction::BeginEnrollment { password_generation, check, seed };
        self.execute_with_code(caller, request, action).await?;
        // After a retry, the stored seed is that of the first attempt.
        let stored = self
            .read_untracked(|state| state.pending_seed(caller.account, caller.session).cloned());
        let seed = self.service.unseal(purpose, &stored.ok_or(Rejection::NoEnrollment)?)?;
        let team = self.team_name().unwrap_or_else(|| self.service.inner.cluster_name.clone());
        Ok(Provisioning::new(&seed, &team, &self.me(caller)?.name))
    }

    /// Turns the new factor on, ends the account's other sessions, and returns the recovery codes.
    ///
    /// # Errors
    /// The code is wrong, or this session has not begun an enrollment.
    pub async fn confirm_enrollment(
        &self,
        caller: Caller,
        request: RequestId,
        code: &str,
    ) -> Result<Vec<String>, ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        let Caller { account, session, .. } = caller;
        let seed = self.read_untracked(|state| {
            // A retry finds that its seed has become the account's.
            let enrolled =
                state.second_factor(account).filter(|_| state.remembers(account, request));
            state.pending_seed(account, session).or_else(|| Some(&enrolled?.seed)).cloned()
        });
        let seed = seed.ok_or(Rejection::NoEnrollment)?;
        let check = self.compare(account, &seed, code)?;
        self.issue_recovery_codes(caller, request, &seed, |recovery_codes| {
            AccountAction::ConfirmEnrollment { check, recovery_codes }
        })
        .await
    }

    /// Replaces all recovery codes, and returns the new ones.
    ///
    /// # Errors
    /// The password or code is wrong, or the account has no second factor.
    pub async fn replace_recovery_codes(
        &self,
        caller: Caller,
        request: RequestId,
        proof: Proof<'_>,
    ) -> Result<Vec<String>, ServiceError> {
        let (password_generation, check) = self.check_proof(caller, request, proof).await?;
        let factor = self.second_factor(caller.account).ok_or(Rejection::NoSecondFactor)?;
        self.issue_recovery_codes(caller, request, &factor.seed, |recovery_codes| {
            AccountAction::ReplaceRecoveryCodes { password_generation, check, recovery_codes }
        })
        .await
    }

    /// Turns the caller's second factor off.
    ///
    /// # Errors
    /// The password or code is wrong, or the team requires a second factor.
    pub async fn disable_second_factor(
        &self,
        caller: Caller,
        request: RequestId,
        proof: Proof<'_>,
    ) -> Result<(), ServiceError> {
        let (password_generation, check) = self.check_proof(caller, request, proof).await?;
        let action = AccountAction::DisableSecondFactor { password_generation, check };
        self.execute_with_code(caller, request, action).await
    }

    /// Returns whether a user has a second factor.
    ///
    /// # Errors
    /// The user does not exist, or the caller may not remove this user's factor.
    pub fn has_second_factor(&self, caller: Caller, name: &str) -> Result<bool, ServiceError> {
        caller.require_session()?;
        let user = lookup_username(name)?;
        // A point-in-time read needs the permission now, too.
        self.service.inner.fold.state().has_second_factor(caller.account, &user)?;
        Ok(self.read_state(|state| state.has_second_factor(caller.account, &user))?)
    }

    /// Removes another user's second factor.
    ///
    /// # Errors
    /// The user has none, or the caller may not remove it.
    pub async fn remove_second_factor(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<(), ServiceError> {
        let action = AccountAction::RemoveSecondFactor { user: lookup_username(name)? };
        self.execute(caller, request, Action::Account(action)).await.map(drop).map_err(|error| {
            if error.code != Rejection::NoSecondFactor.code() {
                return error;
            }
            let hint = "there is nothing to remove; for a forgotten password, see `chatctl admin reset-password --help`";
            ServiceError { hint: hint.to_owned(), ..error }
        })
    }

    /// Compares a code with the account's second factor. Returns `None` if there is no factor. The result may be a
    /// wrong code, and the caller must propose it either way. Call this after a barrier.
    pub(crate) fn check_code(
        &self,
        account: AccountId,
        code: Option<&str>,
    ) -> Result<Option<CodeCheck>, ServiceError> {
        let Some(factor) = self.second_factor(account) else { return Ok(None) };
        let code = code.filter(|code| !code.is_empty()).ok_or(Rejection::SecondFactorRequired)?;
        let check = self.compare(account, &factor.seed, code)?;
        let bypasses_lockout =
            matches!(check.code, Code::Recovery(hash) if factor.recovery_codes.contains(&hash));
        // The fold would refuse too. Not proposing keeps a flood of guesses out of the log.
        if check.now_us < factor.locked_until_us && !bypasses_lockout {
            return Err(self.with_lockout_time(account, Rejection::SecondFactorLocked.into()));
        }
        Ok(Some(check))
    }

    /// As [`check_code`](Self::check_code), but a retry is never refused: the fold answers it from memory, although
    /// its code is used up and the account may be locked by now.
    pub(crate) fn check_request_code(
        &self,
        account: AccountId,
        request: RequestId,
        code: Option<&str>,
    ) -> Result<Option<CodeCheck>, ServiceError> {
        if self.read_untracked(|state| state.remembers(account, request)) {
            return Ok(None);
        }
        self.check_code(account, code)
    }

    /// Adds the remaining time to a `second_factor_locked` error. Other errors are unchanged.
    pub(crate) fn with_lockout_time(
        &self,
        account: AccountId,
        error: ServiceError,
    ) -> ServiceError {
        if error.code != Rejection::SecondFactorLocked.code() {
            return error;
        }
        let until_us = self.second_factor(account).map_or(0, |factor| factor.locked_until_us);
        let left_us = until_us.saturating_sub(self.service.inner.clock.cluster_time_us());
        let wait = match left_us.div_ceil(60 * SECOND_US) {
            0 | 1 => "try again in 1 minute".to_owned(),
            minutes => format!("try again in {minutes} minutes"),
        };
        error.with_detail(Some(wait))
    }

    fn second_factor(&self, account: AccountId) -> Option<SecondFactor> {
        self.read_untracked(|state| state.second_factor(account).cloned())
    }

    fn compare(
        &self,
        account: AccountId,
        seed: &Sealed,
        input: &str,
    ) -> Result<CodeCheck, ServiceError> {
        let clock = &self.service.inner.clock;
        let code = match EnteredCode::parse(input) {
            None => Code::Wrong,
            Some(EnteredCode::Totp(digits)) => {
                let seed = self.service.unseal(Purpose::TotpSeed(account), seed)?;
                code::check_totp(&seed, &digits, clock.estimate_us())
            }
            Some(EnteredCode::Recovery(code)) => Code::Recovery(token_hash(&code)),
        };
        // The estimate may be far ahead, and a lockout would then last until that time.
        Ok(CodeCheck { seed: seed.nonce, now_us: clock.cluster_time_us(), code })
    }

    /// Returns the generation of the verified password, and the comparison of the code.
    pub(crate) async fn check_proof(
        &self,
        caller: Caller,
        request: RequestId,
        Proof { password, code }: Proof<'_>,
    ) -> Result<(u32, Option<CodeCheck>), ServiceError> {
        let password_generation = self.reauthenticate(caller, Some(request), password).await?;
        Ok((password_generation, self.check_request_code(caller.account, request, code)?))
    }

    pub(crate) async fn execute_with_code(
        &self,
        caller: Caller,
        request: RequestId,
        action: AccountAction,
    ) -> Result<(), ServiceError> {
        let executed = self.execute(caller, request, Action::Account(action)).await;
        executed.map(drop).map_err(|error| self.with_lockout_time(caller.account, error))
    }

    /// Executes an action that stores the hashes of new recovery codes. A late retry omits codes that no longer work.
    async fn issue_recovery_codes(
        &self,
        caller: Caller,
        request: RequestId,
        seed: &Sealed,
        action: impl FnOnce(Vec<TokenHash>) -> AccountAction,
    ) -> Result<Vec<String>, ServiceError> {
        let seed = self.service.unseal(Purpose::TotpSeed(caller.account), seed)?;
        let mut codes = code::recovery_codes(&seed, caller.session, request);
        let hashes = codes.iter().map(|(_, hash)| *hash).collect();
        self.execute_with_code(caller, request, action(hashes)).await?;
        let factor = self.second_factor(caller.account).ok_or(Rejection::NoSecondFactor)?;
        codes.retain(|(_, hash)| factor.recovery_codes.contains(hash));
        if codes.is_empty() {
            let message = "the recovery codes of this request have been used or replaced since";
            return Err(ServiceError::not_found(message, "create new recovery codes"));
        }
        Ok(codes.into_iter().map(|(code, _)| code).collect())
    }
}
