//! Confirms who the caller is before a sensitive change: by the password, or by a fresh sign-in at the single sign-on
//! provider.

use chat::{Rejection, RequestId};

use crate::service::{Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Verifies the password or, without one, that the session was just confirmed at the provider. Returns the
    /// password's generation.
    ///
    /// A retry of `request` always passes, because it gets the original outcome and has no effect. Pass it only if the
    /// change is a command with exactly that id.
    pub(crate) async fn reauthenticate(
        &self,
        caller: Caller,
        request: Option<RequestId>,
        password: Option<&str>,
    ) -> Result<u32, ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        let credentials = self.read_untracked(|state| {
            let name = state.first_name(caller.account)?.to_owned();
            let credentials = state.password_hash(&name)?;
            Some((name, credentials.phc.to_owned(), credentials.generation))
        });
        let (name, phc, generation) = credentials.ok_or(Rejection::SessionEnded)?;
        let is_retry = || {
            request
                .is_some_and(|id| self.read_untracked(|state| state.remembers(caller.account, id)))
        };
        let Some(password) = password else {
            let now_us = self.service.inner.clock.cluster_time_us();
            let is_confirmed = self
                .read_untracked(|state| state.is_confirmed(caller.account, caller.session, now_us));
            return if is_confirmed || is_retry() {
                Ok(generation)
            } else {
                Err(Rejection::ConfirmationRequired.into())
            };
        };
        let shared = &self.service.shared;
        let attempt = shared.login_throttle.reauthentication(&name)?;
        if shared.passwords.verify(password, Some(phc)).await? || is_retry() {
            Ok(generation)
        } else {
            attempt.failed();
            Err(Rejection::BadCredentials.into())
        }
    }
}
