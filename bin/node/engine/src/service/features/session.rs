//! Token authentication. A token is 256 random bits, and only its SHA-256 is stored or compared.

mod device;

use std::sync::Arc;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use chat::{
    AccountId, Action, Rejection, RequestId, Role, SessionId, State, TeamAction, TokenHash,
    api_tokens::TokenScope,
    limits::{DAY_US, SECOND_US},
};
use futures_util::FutureExt as _;

use crate::{
    genesis::token_hash,
    service::{RequestContext, Service, ServiceError, context::command_of},
};

const TOKEN_BYTES: usize = 32;
/// An API token that only reads has its use logged at most this often.
const TOKEN_USE_INTERVAL_US: u64 = 3_600 * SECOND_US;

/// An authenticated account with a valid session.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Caller {
    /// The account whose session it is.
    pub account: AccountId,
    /// The session or API token.
    pub session: SessionId,
    /// The API token's scope, or `None` for a login session.
    pub scope: Option<TokenScope>,
    /// Whether the account was a guest when it authenticated.
    pub is_guest: bool,
}

impl Caller {
    /// Looks up a bearer token. The secret of an incoming webhook is not one, because it must read nothing.
    pub(crate) fn find(state: &State, token: &TokenHash, now_us: u64) -> Option<Self> {
        if let Some((account, session, _)) = state.session(token, now_us) {
            return Some(Self { account, session, scope: None, is_guest: state.is_guest(account) });
        }
        let (account, session, scope) = state.api_token(token, now_us)?;
        let is_bearer = matches!(scope, TokenScope::Read | TokenScope::Write);
        is_bearer.then_some(Self { account, session, scope: Some(scope), is_guest: false })
    }

    /// Checks that the session or token is still valid, and that the account has not become a guest or stopped being
    /// one. Anything that outlasts its request calls this before each step.
    pub(crate) fn check_current(self, state: &State, now_us: u64) -> Result<(), Rejection> {
        if !state.is_session(self.account, self.session, now_us) {
            Err(Rejection::SessionEnded)
        } else if state.is_guest(self.account) == self.is_guest {
            Ok(())
        } else {
            Err(Rejection::RoleChanged)
        }
    }

    /// Like [`check_current`](Self::check_current), and requires at least this role.
    pub(crate) fn check_role(
        self,
        state: &State,
        now_us: u64,
        role: Role,
    ) -> Result<(), Rejection> {
        self.check_current(state, now_us)?;
        let actual = state.account(self.account).ok_or(Rejection::SessionEnded)?.role;
        if actual >= role { Ok(()) } else { Err(Rejection::NotAllowed) }
    }

    /// Rejects read-only tokens, for the writes that the fold does not see.
    pub(crate) const fn require_write(self) -> Result<(), Rejection> {
        if matches!(self.scope, None | Some(TokenScope::Write)) {
            Ok(())
        } else {
            Err(Rejection::TokenScope)
        }
    }

    /// Rejects API tokens. The fold does this for commands; reads and cluster operations must call it.
    pub(crate) const fn require_session(self) -> Result<(), Rejection> {
        if self.scope.is_none() { Ok(()) } else { Err(Rejection::SessionRequired) }
    }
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
    /// Authenticates a token. Every authenticated request passes here. A refused token is looked up again after this
    /// node has caught up.
    ///
    /// # Errors
    /// The session has ended or never existed, its account must first set up a second factor, or no leader could be
    /// confirmed in time.
    pub async fn caller(&self, token: TokenHash) -> Result<Caller, ServiceError> {
        if let Ok(caller) = self.find_session(token) {
            return Ok(caller);
        }
        self.barrier().await?;
        self.find_session(token).map_err(|rejection| self.refusal(&token, rejection))
    }

    /// Returns this context for one of the few requests that a session may make before it has set up the second factor
    /// that the team requires.
    #[must_use]
    pub fn open_before_enrollment(mut self) -> Self {
        self.is_open_before_enrollment = true;
        self
    }

    /// Returns this context for a request that guests may make. Any other refuses them, in every gateway.
    #[must_use]
    pub const fn open_to_guests(mut self) -> Self {
        self.is_open_to_guests = true;
        self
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

    /// Renews the session at most once a day, or records an API token's use, in the background. If that fails, a
    /// later request retries.
    fn renew_session(&self, caller: Caller) {
        let now_us = self.service.clock_us();
        let due_us = self.read_untracked(|state| match caller.scope {
            None if state.must_enroll(caller.account) => None,
            None if !state.is_renewable(caller.account, caller.session) => None,
            None => {
                // While timestamps are frozen, only the uptime shows that a day has passed.
                let used_us = state.session_used_us(caller.account, caller.session)?;
                Some(if state.has_run_for(DAY_US, used_us) { 0 } else { used_us + DAY_US })
            }
            Some(_) => Some(
                state
                    .token_used_us(caller.session)
                    .map_or(0, |used_us| used_us + TOKEN_USE_INTERVAL_US),
            ),
        });
        let is_due = due_us.is_some_and(|due_us| now_us >= due_us);
        if !is_due {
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
        let ends_us =
            self.read_untracked(|state| state.session_expires_us(caller.account, caller.session));
        ends_us.unwrap_or(0).saturating_sub(self.service.clock_us())
    }

    /// Requires a login session with at least this role. The check is linearizable, so it sees any earlier demotion.
    pub(crate) async fn require_role(
        &self,
        caller: Caller,
        role: Role,
    ) -> Result<(), ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        Ok(self.read_untracked(|state| caller.check_role(state, self.service.clock_us(), role))?)
    }

    /// The error for a refused token. It names the person whose reset has ended the session, if any.
    fn refusal(&self, token: &TokenHash, rejection: Rejection) -> ServiceError {
        let notice = self.read_untracked(|state| state.reset_that_ended(token));
        notice.map_or_else(|| rejection.into(), |it| super::password_resets::ended_by(&it))
    }

    fn find_session(&self, token: TokenHash) -> Result<Caller, Rejection> {
        let now_us = self.service.clock_us();
        self.read_untracked(|state| {
            let caller = Caller::find(state, &token, now_us).ok_or(Rejection::SessionEnded)?;
            let is_gated = caller.scope.is_none() && !self.is_open_before_enrollment;
            if is_gated && state.must_enroll(caller.account) {
                return Err(Rejection::EnrollmentRequired);
            }
            if caller.is_guest && !self.is_open_to_guests {
                return Err(Rejection::NotForGuests);
            }
            Ok(caller)
        })
    }
}

/// Bytes from the system's generator.
pub(crate) fn random<const N: usize>() -> Result<[u8; N], ServiceError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|error| {
        tracing::error!(%error, "the system's random number generator failed");
        ServiceError::unavailable("unavailable", "this node cannot generate random bytes now")
    })?;
    Ok(bytes)
}

/// Generates a token and its hash. Only the hash may enter the log.
///
/// # Errors
/// The system's random number generator fails.
pub fn generate_token() -> Result<(String, TokenHash), ServiceError> {
    let token = URL_SAFE_NO_PAD.encode(random::<TOKEN_BYTES>()?);
    let hash = token_hash(&token);
    Ok((token, hash))
}
