//! Storing and redeeming refresh tokens. `machine::duties::recheck` decides when.

use std::{sync::PoisonError, time::Duration};

use chat::{
    AccountId, Role,
    limits::LEVEL_15,
    sealed::Sealed,
    sso::{REFRESH_TOKEN_BYTES_MAX, RecheckCounts},
};
use futures_util::FutureExt as _;
use machine::duties::recheck::Verdict;
use oidc::{OidcError, RefreshToken, Refreshed};

use crate::{
    seal::Purpose,
    service::{Caller, RequestContext, Service, ServiceError},
};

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
        self.sso().is_ok_and(|sso| sso.recheck.is_some()) && self.level() >= LEVEL_15
    }

    /// Seals a refresh token. If that fails, the sign-in goes on, and `doctor` counts the account as unchecked.
    pub(super) fn seal_refresh_token(&self, token: Option<&RefreshToken>) -> Option<Sealed> {
        let token = token.filter(|_| self.stores_refresh_tokens())?;
        let sealed =
            self.seal(Purpose::RefreshToken, token.0.as_bytes()).map_err(|error| error.to_string());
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
        let token =
            self.unseal(Purpose::RefreshToken, sealed).map_err(|error| error.to_string())?;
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
        let sso = self.service.sso().ok();
        Ok(RecheckStatus {
            period: sso.and_then(|sso| sso.recheck),
            counts: self.read_state(chat::State::recheck_counts),
            error: sso.and_then(|sso| {
                sso.recheck_error.lock().unwrap_or_else(PoisonError::into_inner).clone()
            }),
        })
    }
}
