//! The results of rechecks that change no token: an acceptance, which extends the trust in the account, and a failure
//! that only this account has.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use super::Identities;
use crate::{
    apply::Entry,
    checkpoint::section::{Section, all, item},
    id::AccountId,
    limits::{self, DAY_US, LEVEL_16, REASON_BYTES_MAX},
    rejection::Rejection,
    state::State,
};

#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(super) struct LastCheck {
    /// The log time of the last recorded acceptance, or 0.
    accepted_us: u64,
    /// The reason why the checks have failed since.
    failure: Option<String>,
}

impl Identities {
    /// The time at which the provider last accepted a linked account, in a sign-in or a recheck.
    pub(super) fn accepted_us(&self, account: AccountId) -> Option<u64> {
        let signed_in_us = self.by_account.get(&account)?.signed_in_us?;
        Some(signed_in_us.max(self.checks.get(&account).map_or(0, |check| check.accepted_us)))
    }
}

impl State {
    pub(crate) fn record_last_check(
        &mut self,
        entry: Entry,
        account: AccountId,
        failure: Option<&str>,
    ) -> Result<(), Rejection> {
        self.refresh_token(account).ok_or(Rejection::NoSuchIdentity)?;
        let accepted_us = match failure {
            Some(reason) => {
                limits::line(reason, REASON_BYTES_MAX).or(Err(Rejection::Malformed))?;
                self.identities.checks.get(&account).map_or(0, |check| check.accepted_us)
            }
            None => entry.time_us,
        };
        self.identities
            .checks
            .insert(account, LastCheck { accepted_us, failure: failure.map(String::from) });
        Ok(())
    }

    /// Whether the result of a recheck needs a log entry: the first failure, the end of one, or one acceptance a day.
    #[must_use]
    pub fn is_check_worth_recording(
        &self,
        account: AccountId,
        has_failed: bool,
        now_us: u64,
    ) -> bool {
        let is_old = self
            .identities
            .accepted_us(account)
            .is_some_and(|it| it + DAY_US <= now_us || self.has_run_for(DAY_US, it));
        self.level >= LEVEL_16
            && (has_failed != self.recheck_failure(account).is_some() || (is_old && !has_failed))
    }

    /// The reason why an account's rechecks fail, although those of others pass.
    #[must_use]
    pub fn recheck_failure(&self, account: AccountId) -> Option<&str> {
        self.refresh_token(account)?;
        self.identities.checks.get(&account)?.failure.as_deref()
    }
}

pub(crate) const LAST_CHECKS: Section = Section {
    tag: 86,
    name: "sso_last_checks",
    items: |state| all(state.identities.checks.iter()),
    load: |state, bytes| {
        let (account, check) = item::<(AccountId, LastCheck)>(bytes)?;
        (check.accepted_us <= state.time_us()).then_some(())?;
        state.identities.checks.push(account, check).ok()
    },
    check: |state, policy| {
        for &account in state.identities.checks.keys() {
            policy.require(account, "missing_identity", state.has_identity(account));
        }
    },
};
