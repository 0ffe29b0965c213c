//! Password-reset links, and the rescue links of `holdfast rescue`.

use std::net::IpAddr;

use chat::{
    Action, Body, Command, CommandResponse, FirstFactor, Rejection, RequestId, SignIn,
    SystemAction, TeamAction, TokenHash,
    email::EmailAction,
    limits::SECOND_US,
    reset_notices::{ResetKind, ResetNotice},
};

use super::{link::extract_token, password, session::generate_token, users::lookup_username};
use crate::{
    clock::utc::date_and_time,
    genesis::token_hash,
    program_name::PROGRAM,
    service::{
        Caller, Kind, Link, NewSession, Operator, RequestContext, ServiceError,
        context::unexpected_result,
    },
};

/// The error for a session that another person's reset has ended.
pub(super) fn ended_by(ResetNotice { kind, by, time_us }: &ResetNotice) -> ServiceError {
    let seconds = i64::try_from(time_us / SECOND_US).ok();
    let (date, time) = seconds.and_then(date_and_time).unwrap_or_default();
    let (field, cause) = match kind {
        ResetKind::Password => {
            ("password", format!("your password was reset with a link from @{by}"))
        }
        ResetKind::SecondFactor => {
            ("second_factor", format!("your second factor was removed by @{by}"))
        }
        ResetKind::Rescue => {
            ("rescue", "your account was rescued with a link from a server".to_owned())
        }
    };
    ServiceError {
        message: format!("your session has ended, because {cause} at {time} UTC on {date}"),
        hint: "log in again; if you did not expect this, tell an owner".to_owned(),
        ..ServiceError::from(Rejection::SessionEnded)
            .with_field("cause", field)
            .with_field("name", by)
    }
}

impl RequestContext {
    /// Creates a single-use password reset link for an account.
    ///
    /// # Errors
    /// The caller may not receive such a link, or the account does not exist.
    pub async fn create_reset_link(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<Link, ServiceError> {
        let (token, token_hash) = generate_token()?;
        let action = TeamAction::OpenReset { user: lookup_username(name)?, token_hash };
        let accepted = self.execute_team_action(caller, request, action).await.map_err(|error| {
            if error.code != Rejection::NotAllowed.code() {
                return error;
            }
            let hint = "only owners receive a reset link; an admin can have one mailed to a member with \
                        `chatctl admin reset-password USER --mail`";
            ServiceError { hint: hint.to_owned(), ..error }
        })?;
        let CommandResponse::ResetOpened { expires_us, .. } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        // A retry succeeds even if the link has been revoked since, so check that the link is still valid.
        self.read_untracked(|state| state.reset_link(&token_hash, 0))
            .ok_or(Rejection::NoSuchReset)?;
        Ok(self.service.link("reset", token, expires_us))
    }

    /// Creates a rescue link whose token has this hash, and tells the owners. Returns the account's username, and the
    /// link without its token. Only the caller knows that, so a replayed request reveals nothing.
    ///
    /// # Errors
    /// The caller is an account, or the user does not exist, is suspended or is a bot.
    pub async fn create_rescue_link(
        &self,
        operator: Operator,
        name: &str,
        token_hash: TokenHash,
    ) -> Result<(String, Link), ServiceError> {
        if let Operator::Account(caller) = operator {
            self.require_role(caller, chat::Role::Owner).await?;
            let hint = format!("run `{PROGRAM} rescue` on a node's host");
            return Err(ServiceError::new(
                Kind::Forbidden,
                "host_only",
                "no account can create a rescue link",
                hint,
            ));
        }
        self.barrier().await?;
        let name = lookup_username(name)?;
        let account = self
            .read_untracked(|state| state.undeleted_account(&name))
            .ok_or(Rejection::NoSuchUser)?;
        let body = Body::System(SystemAction::Rescue(account, token_hash));
        self.submit(&Command::new(self.service.request_id()?, body)).await?;
        let expires_us = self
            .read_untracked(|state| state.rescue_link_expires_us(&token_hash, 0))
            .ok_or(Rejection::NoSuchReset)?;
        let user = self.account(account)?.name;
        tracing::warn!(account = account.0, "a rescue link was created on this host");
        tokio::spawn(self.service.clone().mail_rescue(user.clone()));
        Ok((user, self.service.link("reset", String::new(), expires_us)))
    }

    /// Mails a password-reset link to an account's confirmed address.
    ///
    /// # Errors
    /// The caller may not reset this account's password, there is no relay, or the account cannot get such a mail.
    pub async fn mail_reset_link(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<(), ServiceError> {
        self.require_role(caller, chat::Role::Admin).await?;
        self.service.mailer()?;
        let action = EmailAction::Reset { user: lookup_username(name)? };
        self.execute(caller, request, Action::Email(action)).await.map(drop)
    }

    /// Returns the latest resets of the caller's credentials by other people, newest first.
    ///
    /// # Errors
    /// The caller is an API token.
    pub fn reset_notices(&self, caller: Caller) -> Result<Vec<ResetNotice>, ServiceError> {
        caller.require_session()?;
        Ok(self.read_state(|state| state.reset_notices(caller.account)))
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
        let Some(account) = self.read_untracked(|state| state.reset_link(&link, now_us)) else {
            attempt.failed();
            return Err(Rejection::ResetUnknown.into());
        };
        self.read_untracked(|state| state.check_password_login(account))?;
        let is_rescue = self.read_untracked(|state| state.is_rescue_link(&link, now_us));
        let check = if is_rescue { None } else { self.check_request_code(account, request, code)? };
        let password_hash = shared.passwords.hash(password, request.salt()).await?;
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
