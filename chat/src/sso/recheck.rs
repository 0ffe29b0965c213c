//! Rechecks: the leader redeems each identity's refresh token from time to time, and a refusal ends the account's
//! access until its next sign-in at the provider.
//!
//! A refusal suspends nobody and deletes no API token. A provider also refuses a token that was used twice, which a
//! failover can cause, so signing in again must undo it.
//!
//! From level 19 on, a node seals each token for its issuer, so no other provider receives it. Older tokens name none,
//! and the state records one for all of them.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::Identities;
use crate::{
    accounts::Role,
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::{AccountId, TokenHash},
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    sealed::Sealed,
    state::State,
};

/// Maximum size of a sealed refresh token.
pub const REFRESH_TOKEN_BYTES_MAX: usize = 3_072;

/// The provider's standing consent to an identity.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(super) enum Grant {
    Token(Sealed),
    Refused,
}

/// The result of a recheck that changes something.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Rechecked {
    /// The account.
    pub account: AccountId,
    /// The nonce of the sealed token that was redeemed. The result does not apply to a later one.
    pub redeemed: [u8; 12],
    /// The token that replaces it, or `None` if the provider refused the account.
    pub successor: Option<Sealed>,
}

/// The numbers of active accounts that are linked to the provider.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct RecheckCounts {
    /// Those with a refresh token of the current provider.
    pub checked: usize,
    /// Those without one.
    pub unchecked: usize,
    /// Those that the provider has refused.
    pub refused: usize,
}

pub(super) const fn is_token(token: &Sealed) -> bool {
    token.ciphertext.len() <= REFRESH_TOKEN_BYTES_MAX
}

impl Grant {
    const fn token(&self) -> Option<&Sealed> {
        match self {
            Self::Token(token) => Some(token),
            Self::Refused => None,
        }
    }
}

impl Identities {
    pub(super) fn refresh_token(&self, account: AccountId) -> Option<&Sealed> {
        self.grants.get(&account)?.token()
    }

    pub(crate) fn is_refused(&self, account: AccountId) -> bool {
        self.grants.get(&account) == Some(&Grant::Refused)
    }

    pub(crate) fn sealed_values(&self) -> impl Iterator<Item = &Sealed> {
        self.grants.values().filter_map(Grant::token)
    }

    pub(crate) fn remove_refresh_tokens(&mut self, select: impl Fn(&Sealed) -> bool) {
        self.grants.retain(|grant| !grant.token().is_some_and(&select));
    }
}

impl State {
    /// The refresh token of an active account.
    #[must_use]
    pub fn refresh_token(&self, account: AccountId) -> Option<&Sealed> {
        self.identities.refresh_token(account).filter(|_| self.is_active(account))
    }

    /// The accounts that have a [refresh token](Self::refresh_token).
    pub fn rechecked_accounts(&self) -> impl Iterator<Item = AccountId> {
        self.identities.grants.keys().copied().filter(|id| self.refresh_token(*id).is_some())
    }

    /// The issuer of the refresh tokens that name none, once it is recorded.
    #[must_use]
    pub const fn old_tokens_issuer(&self) -> Option<TokenHash> {
        self.identities.old_tokens_issuer
    }

    /// Whether there are refresh tokens, and [their issuer](Self::old_tokens_issuer) has yet to be recorded.
    #[must_use]
    pub fn has_unbound_tokens(&self) -> bool {
        self.old_tokens_issuer().is_none() && self.identities.sealed_values().next().is_some()
    }

    pub(crate) fn bind_old_tokens(&mut self, issuer: TokenHash) -> Result<(), Rejection> {
        self.has_unbound_tokens().ok_or(Rejection::NoSuchIdentity)?;
        self.identities.old_tokens_issuer = Some(issuer);
        Ok(())
    }

    /// Counts the linked accounts.
    #[must_use]
    pub fn recheck_counts(&self) -> RecheckCounts {
        self.recheck_counts_with(|_| true)
    }

    /// Counts them for the provider whose tokens `is_usable` selects.
    #[must_use]
    pub fn recheck_counts_with(&self, is_usable: impl Fn(&Sealed) -> bool) -> RecheckCounts {
        let mut counts = RecheckCounts::default();
        for id in self
            .identities
            .by_account
            .keys()
            .filter(|id| self.has_identity(**id) && self.is_active(**id))
        {
            match self.identities.grants.get(id) {
                Some(Grant::Token(token)) if is_usable(token) => counts.checked += 1,
                Some(Grant::Refused) => counts.refused += 1,
                Some(Grant::Token(_)) | None => counts.unchecked += 1,
            }
        }
        counts
    }

    /// Checks that the provider has not refused the account. Owners are exempt, as they are while it is down.
    ///
    /// # Errors
    /// [`Rejection::SsoRefused`].
    pub fn check_not_refused(&self, account: AccountId) -> Result<(), Rejection> {
        let is_refused =
            self.identities.is_refused(account) && self.account_known(account).role != Role::Owner;
        if is_refused { Err(Rejection::SsoRefused) } else { Ok(()) }
    }

    pub(crate) fn record_recheck(&mut self, entry: Entry, result: &Rechecked) -> ExecResult {
        let account = result.account;
        let token = self.identities.refresh_token(account).filter(|it| it.nonce == result.redeemed);
        token.ok_or(Rejection::NoSuchIdentity)?;
        if let Some(successor) = &result.successor {
            is_token(successor).ok_or(Rejection::Malformed)?;
            self.identities.grants.insert(account, Grant::Token(successor.clone()));
            return Ok((CommandResponse::SettingChanged, None));
        }
        self.identities.grants.insert(account, Grant::Refused);
        if self.account_known(account).role == Role::Owner {
            let sessions = self.account_known(account).sessions.keys().copied();
            for session in
                sessions.filter(|id| !self.is_renewable(account, *id)).collect::<Vec<_>>()
            {
                self.end_session(account, session);
            }
        } else {
            self.end_other_sessions(account, None);
            self.drop_resets(account);
            self.drop_links_by(account, false);
        }
        self.audit_system(entry, AuditAction::SsoRefused { account });
        // The event wakes the account's connections, which then close.
        Ok((
            CommandResponse::SettingChanged,
            Some(Event::AccountChanged { index: entry.index, account }),
        ))
    }
}

pub(crate) const GRANTS: Section = Section {
    tag: 83,
    name: "sso_grants",
    items: |state| all(state.identities.grants.iter()),
    load: |state, bytes| {
        let (account, grant) = item::<(AccountId, Grant)>(bytes)?;
        state.accounts.get(account)?;
        state.identities.grants.push(account, grant).ok()
    },
    check: |state, policy| {
        for (&account, grant) in state.identities.grants.iter() {
            let mut require = policy.about(account);
            require("missing_identity", state.has_identity(account));
            require("too_large", grant.token().is_none_or(is_token));
        }
    },
};

/// Has at most one item.
pub(crate) const OLD_TOKENS_ISSUER: Section = Section {
    tag: 110,
    name: "sso_old_tokens_issuer",
    items: |state| all(state.old_tokens_issuer().into_iter()),
    load: |state, bytes| {
        state.identities.old_tokens_issuer.replace(item(bytes)?).is_none().then_some(())
    },
    check: |_, _| {},
};
