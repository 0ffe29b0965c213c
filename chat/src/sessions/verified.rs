//! Sessions that rest on more than a password: a second factor, the single sign-on provider, or the approval of
//! another session.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Caller, Entry, ExecResult},
    checkpoint::section::{Section, all, item, sessions},
    id::{AccountId, SessionId, TokenHash},
    limits::{self, SECOND_US},
    outcome::{Applied, CommandResponse},
    password_resets::Reset,
    rejection::Rejection,
    request::RequestId,
    sealed::Sealed,
    second_factor::CodeCheck,
    sessions::{Login, SESSION_LIFETIME_US},
    sso::SsoLogin,
    state::State,
};

/// A fresh sign-in at the provider replaces the password for this long.
pub const CONFIRMATION_LIFETIME_US: u64 = 300 * SECOND_US;

/// The first factor of a sign-in. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum FirstFactor {
    /// A password.
    Login(Login),
    /// A password-reset link.
    Reset(Reset),
    /// The single sign-on provider.
    Sso(SsoLogin),
    /// The provider, with a sealed refresh token for rechecks.
    RecheckedSso(SsoLogin, Sealed),
}

/// A sign-in with an optional second factor. Only the first factor is part of the request's hash. Otherwise a retry
/// with another code would reveal whether that code is right, without counting as a guess.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct VerifiedSignIn {
    /// The first factor.
    pub first: FirstFactor,
    /// The code, if one was entered.
    pub second: Option<CodeCheck>,
    /// The device's description, if known.
    pub device: Option<String>,
}

/// A request to open a session for a program that chose its own token, such as `chatctl login --sso`.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Approval {
    /// The generation of the verified password.
    pub password_generation: u32,
    /// The code of the second factor, if there is one.
    pub check: Option<CodeCheck>,
    /// SHA-256 of the token.
    pub token_hash: TokenHash,
    /// The program's description.
    pub device: String,
    /// Whether the new session gets the rest of the caller's confirmation, and so can change credentials. This is a
    /// separate choice, because an approval can be phished.
    pub share_confirmation: bool,
}

impl State {
    pub(crate) fn sign_in_verified(
        &mut self,
        entry: Entry,
        request: RequestId,
        VerifiedSignIn { first, second, device }: &VerifiedSignIn,
    ) -> Applied {
        if !device.as_deref().is_none_or(limits::is_device) {
            return Applied::rejected(Rejection::Malformed);
        }
        let applied = match first {
            FirstFactor::Login(login) => self.login(entry, request, login, *second),
            FirstFactor::Reset(reset) => self.reset(entry, request, reset, *second),
            FirstFactor::Sso(login) => self.sso_login(entry, request, (login, None), *second),
            FirstFactor::RecheckedSso(login, token) => {
                self.sso_login(entry, request, (login, Some(token)), *second)
            }
        };
        if let Some(device) = device {
            self.record_device(&applied, device);
        }
        applied
    }

    pub(crate) fn approve_session(
        &mut self,
        entry: Entry,
        caller: Caller,
        approval: &Approval,
    ) -> ExecResult {
        let account = caller.account;
        self.check_generation(account, approval.password_generation)?;
        if !limits::is_device(&approval.device) || self.tokens.contains_key(&approval.token_hash) {
            return Err(Rejection::Malformed);
        }
        self.check_factor_in_session(entry, account, approval.check)?;
        // An approval must not extend access that depends on the provider.
        let expires_us = if self.is_renewable(account, caller.session) {
            None
        } else {
            let own_us = self.session_expires_us(account, caller.session);
            own_us.max(self.identities.trusted_until_us(account))
        };
        // The time is copied, so that a chain of approvals cannot keep a confirmation alive.
        let confirmed_us =
            self.confirmed_us(account, caller.session).filter(|_| approval.share_confirmation);
        let response = self.open_session_until(entry, account, approval.token_hash, expires_us)?;
        self.record_device(&Applied::fresh(Ok((response, None))), &approval.device);
        self.set_confirmed_us(Caller { account, session: SessionId(entry.index) }, confirmed_us);
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn set_confirmed_us(
        &mut self,
        Caller { account, session }: Caller,
        at_us: Option<u64>,
    ) {
        if let Some(session) = self.account_known_mut(account).sessions.get_mut(&session) {
            session.confirmed_us = at_us;
        }
    }

    fn confirmed_us(&self, account: AccountId, session: SessionId) -> Option<u64> {
        self.accounts.get(account)?.sessions.get(&session)?.confirmed_us
    }

    /// Whether the session may omit the password where one is asked for. `now_us` is the cluster's median clock.
    #[must_use]
    pub fn is_confirmed(&self, account: AccountId, session: SessionId, now_us: u64) -> bool {
        let confirmed_us = self.confirmed_us(account, session);
        confirmed_us.is_some_and(|at_us| now_us.abs_diff(at_us) < CONFIRMATION_LIFETIME_US)
    }

    /// Whether use extends the session. That requires a password with which the account could still log in.
    #[must_use]
    pub fn is_renewable(&self, account: AccountId, session: SessionId) -> bool {
        let session = self.accounts.get(account).and_then(|known| known.sessions.get(&session));
        session.is_some_and(|session| session.fixed_expiry_us.is_none())
            && self.check_password_login(account).is_ok()
    }

    /// The time at which the session expires unless it is renewed.
    #[must_use]
    pub fn session_expires_us(&self, account: AccountId, session: SessionId) -> Option<u64> {
        Some(self.accounts.get(account)?.sessions.get(&session)?.expires_us())
    }
}

/// Sessions that have a fixed expiry or were confirmed.
pub(crate) const VERIFIED_SESSIONS: Section = Section {
    tag: 49,
    name: "verified_sessions",
    items: |state| {
        all(state.accounts.iter().flat_map(|(account, known)| {
            known.sessions.iter().filter_map(move |(id, session)| {
                let times = (session.fixed_expiry_us, session.confirmed_us);
                (times != (None, None)).then_some((account, id, times))
            })
        }))
    },
    load: |state, bytes| {
        let (account, id, (fixed_expiry_us, confirmed_us)) =
            item::<(AccountId, SessionId, (Option<u64>, Option<u64>))>(bytes)?;
        let session = state.accounts.get_mut(account)?.sessions.get_mut(&id)?;
        (session.fixed_expiry_us, session.confirmed_us) = (fixed_expiry_us, confirmed_us);
        Some(())
    },
    check: |state, policy| {
        let latest_us = state.time_us() + SESSION_LIFETIME_US;
        for (id, session) in sessions(state) {
            let mut require = policy.about(id);
            require("future_time", session.confirmed_us <= Some(state.time_us()));
            require("invalid_period", session.fixed_expiry_us <= Some(latest_us));
        }
    },
};
