//! Token authentication. A token is 256 random bits, and only its SHA-256 is stored or compared.

mod device;

use std::sync::Arc;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use chat::{
    AccountId, Action, Rejection, RequestId, Role, SessionId, TeamAction, TokenHash,
    limits::{DAY_US, SESSION_LIFETIME_US, TEAM_LEVEL},
};
use futures_util::FutureExt as _;

use super::{RequestContext, Service, ServiceError, context::command_of};
use crate::genesis::token_hash;

const TOKEN_BYTES: usize = 32;

/// An authenticated account with a valid session.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Caller {
    /// The account whose session it is.
    pub account: AccountId,
    /// The session.
    pub session: SessionId,
}

impl Service {
    /// Generates a request id for a write that has none, using the node's clock, which is never behind log time.
    ///
    /// # Errors
    /// The system's random number generator fails.
    pub fn request_id(&self) -> Result<RequestId, ServiceError> {
        Ok(RequestId::new(self.clock_us() / 1000, u128::from_le_bytes(random()?)))
    }
}

impl RequestContext {
    /// Authenticates a token. An unknown token is looked up again after this node has caught up.
    ///
    /// # Errors
    /// The session has ended or never existed, or no leader could be confirmed in time.
    pub async fn caller(&self, token: TokenHash) -> Result<Caller, ServiceError> {
        if let Some(caller) = self.find_session(token) {
            return Ok(caller);
        }
        self.barrier().await?;
        self.find_session(token).ok_or_else(ServiceError::session_ended)
    }

    /// Authenticates a token and counts the request against the account's rate limit.
    ///
    /// # Errors
    /// The rate limit is exceeded. See also [`caller`](Self::caller).
    pub async fn authenticate_and_count(&self, token: TokenHash) -> Result<Caller, ServiceError> {
        let caller = self.caller(token).await?;
        self.service.count(caller)?;
        self.renew_session(caller);
        Ok(caller)
    }

    /// Renews the session at most once a day, in the background. If that fails, a later request retries.
    fn renew_session(&self, caller: Caller) {
        let now_us = self.service.clock_us();
        let used_us =
            self.read_untracked(|state| state.session_used_us(caller.account, caller.session));
        let is_due = used_us.is_some_and(|used_us| now_us >= used_us.saturating_add(DAY_US));
        if !is_due || self.service.inner.core.borrow().level < TEAM_LEVEL {
            return;
        }
        let (Ok(permit), Ok(request)) = (
            Arc::clone(&self.service.shared.renewal_permit).try_acquire_owned(),
            self.service.request_id(),
        ) else {
            return;
        };
        let renewal =
            self.submit(&command_of(caller, request, Action::Team(TeamAction::KeepSession)));
        tokio::spawn(
            async move {
                if let Err(error) = renewal.await {
                    tracing::debug!(code = error.code, "cannot renew a session");
                }
                drop(permit);
            }
            .boxed(),
        );
    }

    /// Returns the time until the caller's session expires if it is not used again, in microseconds.
    #[must_use]
    pub fn session_ttl_us(&self, caller: Caller) -> u64 {
        let used_us =
            self.read_untracked(|state| state.session_used_us(caller.account, caller.session));
        let ends_us = used_us.map_or(0, |used_us| used_us.saturating_add(SESSION_LIFETIME_US));
        ends_us.saturating_sub(self.service.clock_us())
    }

    /// Requires at least this role. The check is linearizable, so it sees any earlier demotion.
    pub(super) async fn require_role(
        &self,
        caller: Caller,
        role: Role,
    ) -> Result<(), ServiceError> {
        self.barrier().await?;
        let account = self.read_untracked(|state| state.account(caller.account));
        let actual = account.ok_or(Rejection::SessionEnded)?.role;
        if actual >= role { Ok(()) } else { Err(Rejection::NotAllowed.into()) }
    }

    fn find_session(&self, token: TokenHash) -> Option<Caller> {
        let now_us = self.service.clock_us();
        let (account, session, _) = self.read_untracked(|state| state.session(&token, now_us))?;
        Some(Caller { account, session })
    }
}

/// Bytes from the system's generator.
fn random<const N: usize>() -> Result<[u8; N], ServiceError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| {
        tracing::error!(%error, "the system's random number generator failed");
        ServiceError::unavailable("unavailable", "this node cannot generate random bytes now")
    })?;
    Ok(bytes)
}

/// Generates a token and its hash. Only the hash may enter the log.
pub(super) fn generate_token() -> Result<(String, TokenHash), ServiceError> {
    let token = URL_SAFE_NO_PAD.encode(random::<TOKEN_BYTES>()?);
    let hash = token_hash(&token);
    Ok((token, hash))
}
