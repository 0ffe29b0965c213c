//! Storing and redeeming refresh tokens. `machine::duties::recheck` decides when.
//!
//! A token is sealed for its issuer, so a node with another provider cannot even open it.

use std::{sync::PoisonError, time::Duration};

use chat::{
    AccountId, Role, State, SystemAction, TokenHash,
    limits::LEVEL_19,
    sealed::Sealed,
    sso::{REFRESH_TOKEN_BYTES_MAX, RecheckCounts},
};
use futures_util::FutureExt as _;
use machine::duties::recheck::Verdict;
use oidc::{OidcError, RefreshToken, Refreshed};
use tokio::time::sleep;

use super::{Backend, names};
use crate::{
    seal::{Purpose, SealError},
    service::{Caller, RequestContext, Service, ServiceError},
};

/// The time between checks for old tokens that have no issuer yet.
const BIND_INTERVAL: Duration = Duration::from_secs(1);

/// The state of rechecks, as one node sees it.
#[derive(Clone, Debug)]
pub struct RecheckStatus {
    /// `sso.recheck`.
    pub period: Option<Duration>,
    /// The numbers of linked accounts.
    pub counts: RecheckCounts,
    /// The reason why this node's last recheck failed, if it did.
    pub error: Option<String>,
}

impl Service {
    pub(super) fn stores_refresh_tokens(&self) -> bool {
        self.sso().is_ok_and(|sso| sso.recheck.is_some()) && self.has_floor()
    }

    /// The hash that binds a token. It covers the client id too, because a provider refuses another client's tokens.
    /// Without a provider it is one that no issuer has.
    fn token_issuer(&self) -> TokenHash {
        self.sso().map_or([0; 32], |sso| match &sso.backend {
            Backend::Oidc(provider) => names::identity(provider.issuer(), provider.client_id()),
            Backend::Directory(_) => names::identity("ldap", ""),
        })
    }

    /// Opens a refresh token. Returns `None` for one of another issuer.
    fn open_refresh_token(
        &self,
        old_issuer: Option<TokenHash>,
        sealed: &Sealed,
    ) -> Result<Option<Vec<u8>>, SealError> {
        let issuer = self.token_issuer();
        let old = old_issuer.is_none_or(|it| it == issuer).then_some(Purpose::RefreshToken);
        for purpose in [Purpose::RefreshTokenOf(issuer)].into_iter().chain(old) {
            match self.unseal(purpose, sealed) {
                Err(SealError::NotAuthentic) => {}
                result => return result.map(Some),
            }
        }
        Ok(None)
    }

    /// Binds the tokens from below level 19 to the leader's issuer, as soon as the cluster has that level. This does not
    /// wait for `recheck` to be on, because the issuer may have changed by then.
    pub(crate) async fn bind_old_tokens(self) {
        while self.inner.fold.state().old_tokens_issuer().is_none() {
            let is_due = self.inner.fold.state().has_unbound_tokens();
            if is_due
                && self.level() >= LEVEL_19
                && self.is_leader()
                && let Err(error) =
                    self.record(SystemAction::BindOldTokens(self.token_issuer())).await
            {
                tracing::debug!(%error, "cannot bind the refresh tokens to their issuer");
            }
            sleep(BIND_INTERVAL).await;
        }
    }

    /// Seals a refresh token. If that fails, the sign-in goes on, and `doctor` counts the account as unchecked.
    pub(super) fn seal_refresh_token(&self, token: Option<&RefreshToken>) -> Option<Sealed> {
        let token = token.filter(|_| self.stores_refresh_tokens())?;
        let purpose = if self.inner.fold.state().has_safe_defaults() {
            Purpose::RefreshTokenOf(self.token_issuer())
        } else {
            Purpose::RefreshToken
        };
        let sealed = self.seal(purpose, token.0.as_bytes()).map_err(|error| error.to_string());
        let sealed = sealed.and_then(|it| {
            let problem = || format!("it has more than {REFRESH_TOKEN_BYTES_MAX} bytes");
            Some(it).filter(|it| it.ciphertext.len() <= REFRESH_TOKEN_BYTES_MAX).ok_or_else(problem)
        });
        sealed.inspect_err(|error| tracing::warn!(error, "cannot store a refresh token")).ok()
    }

    /// Asks the provider whether it still accepts an account. The second value is its next token.
    pub(crate) async fn recheck(
        &self,
        account: AccountId,
        sealed: &Sealed,
    ) -> Result<(Verdict, Option<Sealed>), String> {
        let sso = self.sso().map_err(|error| error.message)?;
        let old_issuer = self.inner.fold.state().old_tokens_issuer();
        let token =
            self.open_refresh_token(old_issuer, sealed).map_err(|error| error.to_string())?;
        let Some(token) = token else { return Ok((Verdict::OtherIssuer, None)) };
        if let Some(directory) = self.directory() {
            return Ok((directory.recheck(self, &token).boxed().await, None));
        }
        let provider = sso.provider().map_err(|error| error.message)?;
        let token = RefreshToken(String::from_utf8_lossy(&token).into_owned());
        let refreshed = provider.refresh(&token, sso.required_group.is_some()).await;
        let (verdict, successor) = match refreshed {
            Ok(Some(Refreshed { successor, groups })) => {
                (verdict(sso.required_group.as_ref(), groups), successor)
            }
            Ok(None) => (Verdict::Refused, None),
            Err(OidcError::Lost(reason)) => (Verdict::Lost(reason), None),
            Err(error) => return Err(error.to_string()),
        };
        if verdict == Verdict::Refused {
            tracing::info!(
                account = account.0,
                "the single sign-on provider no longer accepts an account"
            );
        }
        Ok((verdict, self.seal_refresh_token(successor.as_ref())))
    }
}

fn verdict(required: Option<&String>, groups: Result<Option<Vec<String>>, OidcError>) -> Verdict {
    match (required, groups) {
        (_, Err(error)) => Verdict::Failed(error.to_string()),
        (Some(_), Ok(None)) => Verdict::NoGroups,
        (Some(group), Ok(Some(groups))) if !groups.contains(group) => Verdict::Refused,
        (_, Ok(_)) => Verdict::Accepted,
    }
}

impl RequestContext {
    /// Returns the state of rechecks. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission.
    pub async fn recheck_status(&self, caller: Caller) -> Result<RecheckStatus, ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let (sso, state) = (self.service.sso().ok(), self.read_state(State::clone));
        let is_usable = |token: &Sealed| {
            self.service.open_refresh_token(state.old_tokens_issuer(), token) != Ok(None)
        };
        Ok(RecheckStatus {
            period: sso.and_then(|sso| sso.recheck),
            counts: state.recheck_counts_with(is_usable),
            error: sso.and_then(|sso| {
                sso.recheck_error.lock().unwrap_or_else(PoisonError::into_inner).clone()
            }),
        })
    }
}
