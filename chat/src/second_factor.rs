//! Two-factor authentication with time-based one-time passwords (TOTP) and recovery codes.
//!
//! The fold cannot open a seed, so the proposing node compares the code and logs the result, right or wrong. The fold
//! then decides. A code therefore works once in the whole cluster, and guesses through all nodes share one limit.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Caller, Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::{AccountId, SessionId, TokenHash},
    limits::SECOND_US,
    outcome::{CommandResponse, Event},
    permissions::Permission,
    rejection::Rejection,
    reset_notices::ResetKind,
    sealed::Sealed,
    state::State,
};

/// Recovery codes of one account.
pub const RECOVERY_CODES: usize = 10;
/// Maximum size of a sealed seed.
pub const SEED_BYTES_MAX: usize = 128;
/// Consecutive wrong codes that cause the first lockout. Each further one doubles it.
pub const FAILURES_BEFORE_LOCKOUT: u32 = 5;
/// The first lockout.
pub const LOCKOUT_US_MIN: u64 = 60 * SECOND_US;
/// The longest lockout.
pub const LOCKOUT_US_MAX: u64 = 3_600 * SECOND_US;
/// A sign-in that passed the second factor can be retried for this long.
pub const SIGN_IN_RETRY_US: u64 = 600 * SECOND_US;

/// The result of a node's comparison of a code.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct CodeCheck {
    /// The nonce of the sealed seed that the code was compared with.
    pub seed: [u8; 12],
    /// The cluster's median clock. Log time is not used, because it can stand still.
    pub now_us: u64,
    /// The result.
    pub code: Code,
}

/// The kind of code that a user entered. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Code {
    /// No valid code.
    Wrong,
    /// The TOTP code of this time step.
    Totp(u64),
    /// The recovery code with this SHA-256.
    Recovery(TokenHash),
    /// A code that an operator made with the seal key, up to release 0.8.0. It removes an older factor.
    Rescue {
        /// The time when it was made.
        issued_us: u64,
    },
}

/// An account's second factor.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct SecondFactor {
    /// The TOTP seed.
    pub seed: Sealed,
    /// The hashes of the unused recovery codes.
    pub recovery_codes: Vec<TokenHash>,
    /// The end of the lockout, by the clock of [`CodeCheck::now_us`].
    pub locked_until_us: u64,
    /// The time of the enrollment, by the same clock.
    pub enrolled_us: u64,
    /// The entry that completed the enrollment.
    enrolled_index: u64,
    /// The last accepted time step.
    last_step: u64,
    /// Wrong codes since the last right one.
    failures: u32,
}

/// An enrollment that waits for its first code. Only the session that began it can complete it.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Enrollment {
    session: SessionId,
    pub(crate) seed: Sealed,
}

impl SecondFactor {
    fn record_failure(&mut self, now_us: u64) {
        self.failures = self.failures.saturating_add(1);
        if let Some(doublings) = self.failures.checked_sub(FAILURES_BEFORE_LOCKOUT) {
            let lockout_us = LOCKOUT_US_MIN.saturating_mul(2_u64.saturating_pow(doublings));
            self.locked_until_us = now_us.saturating_add(lockout_us.min(LOCKOUT_US_MAX));
        }
    }
}

impl State {
    /// Uses up a code, if the account has a second factor. Unlike other rejections, a wrong code changes the state,
    /// so call this after all other checks.
    pub(crate) fn check_second_factor(
        &mut self,
        entry: Entry,
        account: AccountId,
        check: Option<CodeCheck>,
    ) -> Result<(), Rejection> {
        let Some(factor) = self.second_factors.get_mut(&account) else { return Ok(()) };
        let check = check.filter(|check| check.seed == factor.seed.nonce);
        let CodeCheck { now_us, code, .. } = check.ok_or(Rejection::SecondFactorRequired)?;
        // Recovery and rescue codes cannot be guessed, so a lockout that an attacker causes does not block them.
        match code {
            Code::Rescue { issued_us } if issued_us > factor.enrolled_us => {
                self.second_factors.remove(&account);
                self.audit_system(entry, AuditAction::SecondFactorRemoved { account });
                self.end_sessions_without_factor(account);
                return Ok(());
            }
            Code::Recovery(hash) if factor.recovery_codes.contains(&hash) => {
                factor.recovery_codes.retain(|unused| *unused != hash);
            }
            _ if now_us < factor.locked_until_us => return Err(Rejection::SecondFactorLocked),
            Code::Totp(step) if step > factor.last_step => factor.last_step = step,
            Code::Wrong | Code::Totp(_) | Code::Recovery(_) | Code::Rescue { .. } => {
                factor.record_failure(now_us);
                return Err(Rejection::SecondFactorInvalid);
            }
        }
        (factor.failures, factor.locked_until_us) = (0, 0);
        Ok(())
    }

    /// As [`Self::check_second_factor`], for a sign-in that may have a link.
    pub(crate) fn check_factor_with_link(
        &mut self,
        entry: Entry,
        account: AccountId,
        link: Option<TokenHash>,
        check: Option<CodeCheck>,
    ) -> Result<(), Rejection> {
        if link.is_some_and(|link| self.is_rescue_link(&link, entry.time_us)) {
            return Ok(());
        }
        self.check_second_factor(entry, account, check)
    }

    /// A retry needs no new code, so it must follow a recent sign-in that passed the current factor.
    pub(crate) fn check_sign_in_retry(
        &self,
        entry: Entry,
        account: AccountId,
        id: SessionId,
    ) -> Result<(), Rejection> {
        let Some(factor) = self.second_factors.get(&account) else { return Ok(()) };
        let session = self.account_known(account).sessions.get(&id);
        let opened_us = session.ok_or(Rejection::SessionEnded)?.opened_us;
        if id.0 > factor.enrolled_index && entry.time_us < opened_us + SIGN_IN_RETRY_US {
            Ok(())
        } else {
            Err(Rejection::SecondFactorRequired)
        }
    }

    /// Stores a new seed. An existing factor stays in force until the new one is confirmed.
    pub(crate) fn begin_enrollment(
        &mut self,
        entry: Entry,
        Caller { account, session }: Caller,
        seed: &Sealed,
        check: Option<CodeCheck>,
    ) -> ExecResult {
        if seed.ciphertext.len() > SEED_BYTES_MAX {
            return Err(Rejection::Malformed);
        }
        self.check_factor_in_session(entry, account, check)?;
        self.enrollments.insert(account, Enrollment { session, seed: seed.clone() });
        Ok((CommandResponse::SettingChanged, None))
    }

    /// Turns the new factor on, and ends the other sessions, which never passed it.
    pub(crate) fn confirm_enrollment(
        &mut self,
        entry: Entry,
        Caller { account, session }: Caller,
        check: CodeCheck,
        recovery_codes: &[TokenHash],
    ) -> ExecResult {
        let seed = self.pending_seed(account, session).filter(|seed| seed.nonce == check.seed);
        let seed = seed.ok_or(Rejection::NoEnrollment)?.clone();
        let Code::Totp(last_step) = check.code else { return Err(Rejection::SecondFactorInvalid) };
        if recovery_codes.len() != RECOVERY_CODES {
            return Err(Rejection::Malformed);
        }
        let factor = SecondFactor {
            seed,
            recovery_codes: recovery_codes.to_vec(),
            locked_until_us: 0,
            enrolled_us: check.now_us,
            enrolled_index: entry.index,
            last_step,
            failures: 0,
        };
        self.enrollments.remove(&account);
        self.second_factors.insert(account, factor);
        self.end_other_sessions(account, Some(session));
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn replace_recovery_codes(
        &mut self,
        entry: Entry,
        account: AccountId,
        check: Option<CodeCheck>,
        recovery_codes: &[TokenHash],
    ) -> ExecResult {
        if recovery_codes.len() != RECOVERY_CODES {
            return Err(Rejection::Malformed);
        }
        self.check_factor_in_session(entry, account, check)?;
        let factor = self.second_factors.get_mut(&account).ok_or(Rejection::NoSecondFactor)?;
        factor.recovery_codes = recovery_codes.to_vec();
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn disable_second_factor(
        &mut self,
        entry: Entry,
        account: AccountId,
        check: Option<CodeCheck>,
    ) -> ExecResult {
        self.second_factors.get(&account).ok_or(Rejection::NoSecondFactor)?;
        if self.settings.require_second_factor {
            return Err(Rejection::SecondFactorMandatory);
        }
        self.check_factor_in_session(entry, account, check)?;
        self.drop_second_factor(account);
        Ok((CommandResponse::SettingChanged, None))
    }

    /// Removes someone else's factor, for example after they lost their phone.
    pub(crate) fn remove_second_factor(
        &mut self,
        entry: Entry,
        by: AccountId,
        user: &str,
    ) -> ExecResult {
        self.check_permission(by, Permission::RemoveSecondFactor)?;
        let account = self.existing_user(user)?;
        self.check_permission_on(by, Permission::RemoveSecondFactor, account)?;
        if account == by {
            return Err(Rejection::OwnAccount);
        }
        self.second_factors.get(&account).ok_or(Rejection::NoSecondFactor)?;
        self.drop_second_factor(account);
        self.record_reset(account, by, ResetKind::SecondFactor);
        self.end_sessions_without_factor(account);
        self.audit(entry, by, AuditAction::SecondFactorRemoved { account });
        let event = Event::AccountChanged { index: entry.index, account };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }

    /// Turning the requirement on signs out everyone who has no factor. Their next session can only enroll.
    pub(crate) fn require_second_factor(
        &mut self,
        by: AccountId,
        is_required: bool,
    ) -> Result<(), Rejection> {
        self.check_permission(by, Permission::SetSignInPolicy)?;
        if is_required && !self.second_factors.contains_key(&by) {
            return Err(Rejection::EnrollmentRequired);
        }
        let was_required =
            core::mem::replace(&mut self.settings.require_second_factor, is_required);
        if !was_required {
            for account in self.accounts.iter().map(|(id, _)| id).collect::<Vec<_>>() {
                self.end_sessions_without_factor(account);
            }
        }
        Ok(())
    }

    pub(crate) fn drop_second_factor(&mut self, account: AccountId) {
        self.second_factors.remove(&account);
        self.enrollments.remove(&account);
    }

    /// A rescue code only signs in.
    pub(crate) fn check_factor_in_session(
        &mut self,
        entry: Entry,
        account: AccountId,
        check: Option<CodeCheck>,
    ) -> Result<(), Rejection> {
        let check = check.filter(|check| !matches!(check.code, Code::Rescue { .. }));
        self.check_second_factor(entry, account, check)
    }

    pub(crate) fn end_sessions_without_factor(&mut self, account: AccountId) {
        if self.must_enroll(account) {
            self.end_other_sessions(account, None);
        }
    }

    /// Whether the account's login sessions can do nothing but set up a second factor.
    #[must_use]
    pub fn must_enroll(&self, account: AccountId) -> bool {
        self.settings.require_second_factor
            && !self.second_factors.contains_key(&account)
            && !self.is_bot(account)
    }

    /// The account's second factor, if it has one.
    #[must_use]
    pub fn second_factor(&self, account: AccountId) -> Option<&SecondFactor> {
        self.second_factors.get(&account)
    }

    /// The number of accounts that have a second factor.
    #[must_use]
    pub fn second_factor_count(&self) -> usize {
        self.second_factors.len()
    }

    /// Whether `user` has a second factor.
    ///
    /// # Errors
    /// The user does not exist, or `by` may not remove this user's factor.
    pub fn has_second_factor(&self, by: AccountId, user: &str) -> Result<bool, Rejection> {
        self.check_permission(by, Permission::RemoveSecondFactor)?;
        let account = self.existing_user(user)?;
        self.check_permission_on(by, Permission::RemoveSecondFactor, account)?;
        Ok(self.second_factors.contains_key(&account))
    }

    /// The seed of the enrollment that this session began.
    #[must_use]
    pub fn pending_seed(&self, account: AccountId, session: SessionId) -> Option<&Sealed> {
        let enrollment = self.enrollments.get(&account)?;
        (enrollment.session == session).then_some(&enrollment.seed)
    }
}

pub(crate) const SECOND_FACTORS: Section = Section {
    tag: 45,
    name: "second_factors",
    items: |state| all(state.second_factors.iter()),
    load: |state, bytes| {
        let (account, factor) = item::<(AccountId, SecondFactor)>(bytes)?;
        state.accounts.get(account)?;
        state.second_factors.push(account, factor).ok()
    },
    check: |state, policy| {
        for (&account, factor) in state.second_factors.iter() {
            let mut require = policy.about(account);
            require("deleted_account", state.is_undeleted(account));
            require("too_large", factor.seed.ciphertext.len() <= SEED_BYTES_MAX);
            require("too_many_codes", factor.recovery_codes.len() <= RECOVERY_CODES);
            require("future_index", factor.enrolled_index <= state.applied());
        }
    },
};

pub(crate) const ENROLLMENTS: Section = Section {
    tag: 46,
    name: "enrollments",
    items: |state| all(state.enrollments.iter()),
    load: |state, bytes| {
        let (account, enrollment) = item::<(AccountId, Enrollment)>(bytes)?;
        state.accounts.get(account)?;
        state.enrollments.push(account, enrollment).ok()
    },
    check: |state, policy| {
        for (&account, enrollment) in state.enrollments.iter() {
            let mut require = policy.about(account);
            require("deleted_account", state.is_undeleted(account));
            require("too_large", enrollment.seed.ciphertext.len() <= SEED_BYTES_MAX);
        }
    },
};
