//! Password-reset links.

use std::net::IpAddr;

use chat::{CommandResponse, FirstFactor, Rejection, RequestId, SignIn, TeamAction};

use super::{link::extract_token, password, session::generate_token, users::lookup_username};
use crate::{
    genesis::token_hash,
    service::{Caller, Link, NewSession, RequestContext, ServiceError, context::unexpected_result},
};

impl RequestContext {
    /// Creates a single-use password reset link for an account.
    ///
    /// # Errors
    /// The caller may not reset this account's password, or it does not exist.
    pub async fn create_reset_link(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<Link, ServiceError> {
        let (token, token_hash) = generate_token()?;
        let action = TeamAction::OpenReset { user: lookup_username(name)?, token_hash };
        let accepted = self.execute_team_action(caller, request, action).await?;
        let CommandResponse::ResetOpened { expires_us, .. } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        // A retry succeeds even if the link has been revoked since, so check that the link is still valid.
        self.read_untracked(|state| state.reset_link(&token_hash, 0))
            .ok_or(Rejection::NoSuchReset)?;
        Ok(self.service.link("reset", token, expires_us))
    }

    /// Revokes an account's unused password-reset link.
    ///
    /// # Errors
    /// The caller may not reset this account's password, or there is no active link.
    pub async fn revoke_reset(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<(), ServiceError> {
        let action = TeamAction::RevokeReset { user: lookup_username(name)? };
        self.execute_team_action(caller, request, action).await.map(drop)
    }

    /// Sets a new password with a reset link, ends all of the account's sessions, and creates a new one.
    ///
    /// # Errors
    /// The link is unknown, used or expired, the password is invalid, or the account needs a `code`.
    pub async fn reset_password(
        &self,
        request: RequestId,
        from: IpAddr,
        link: &str,
        password: String,
        code: Option<&str>,
    ) -> Result<NewSession, ServiceError> {
        let password = password::NewPassword::new(password)?;
        let shared = &self.service.shared;
        let attempt = shared.login_throttle.registration(from)?;
        let link = token_hash(extract_token(link));
        self.barrier().await?;
        let now_us = self.service.clock_us();
        let credentials = self.read_untracked(|state| {
            let account = state.reset_link(&link, now_us)?;
            let phc = state.password_hash(&state.name(account)?)?.phc.to_owned();
            Some((account, phc))
        });
        let Some((account, phc)) = credentials else {
            attempt.failed();
            return Err(Rejection::ResetUnknown.into());
        };
        self.read_untracked(|state| state.check_password_login(account))?;
        let check = self.check_request_code(account, request, code)?;
        let password_hash = shared.passwords.hash(password, request.salt(), Some(phc)).await?;
        let (token, token_hash) = generate_token()?;
        let reset = chat::Reset { account, link, password_hash, token_hash };
        let command = match check {
            None => self.sign_in_command(request, SignIn::Reset(reset)),
            check => self.verified_sign_in_command(request, FirstFactor::Reset(reset), check),
        };
        let accepted =
            self.submit(&command).await.map_err(|error| self.with_lockout_time(account, error))?;
        drop(attempt);
        let CommandResponse::LoggedIn { expires_us, .. } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        Ok(self.new_session(self.account(account)?, token, expires_us))
    }
}
