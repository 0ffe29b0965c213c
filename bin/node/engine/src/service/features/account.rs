//! Accounts and sessions: registration, login, logout, the user list and account deletion.

use std::{fmt, net::IpAddr};

use chat::{
    AccountPage, Action, CommandResponse, FileId, FirstFactor, Rejection, RequestId, Role,
    SessionId, SessionView, SignIn, Status, limits, normalize, profiles::about::About,
};

use super::{link::extract_token, password, session::generate_token};
use crate::{
    genesis::token_hash,
    service::{
        Caller, RequestContext, ServiceError,
        context::{page_size, unexpected_result},
    },
};

/// An account and its unread count.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Account {
    /// The username.
    pub name: String,
    /// The first username, if it has another now.
    pub key: Option<String>,
    /// The role.
    pub role: Role,
    /// The number of unread messages.
    pub unread: u64,
    /// The display name, if set.
    pub display_name: Option<String>,
    /// The custom status, if set.
    pub status: Option<Status>,
    /// The end of its pause of notifications.
    pub paused_until_us: Option<u64>,
    /// The job title and the time zone.
    pub about: Box<About>,
    /// The avatar.
    pub picture: Option<FileId>,
    /// Whether the account is a bot.
    pub is_bot: bool,
    /// The end of a guest's access.
    pub guest_until_us: Option<u64>,
}

/// A new session, or a short-lived token tied to one.
#[derive(Clone, Eq, PartialEq)]
pub struct NewSession {
    /// The session's account.
    pub account: Account,
    /// The bearer token. It cannot be retrieved again.
    pub token: String,
    /// The expiry time, in microseconds since 1970.
    pub expires_us: u64,
    /// The remaining lifetime, in microseconds.
    pub lasts_us: u64,
}

/// Omits the token, so that it is never logged.
impl fmt::Debug for NewSession {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "a session of {:?} until {}", self.account, self.expires_us)
    }
}

impl RequestContext {
    /// Creates an account and its first session. `from` is the client's address.
    ///
    /// # Errors
    /// The username is taken or invalid, the password is invalid, or registration is closed or rate limited.
    pub async fn register(
        &self,
        request: RequestId,
        from: IpAddr,
        name: &str,
        password: String,
        invite: Option<&str>,
    ) -> Result<NewSession, ServiceError> {
        let name = validate_new_name(name)?;
        let password = password::NewPassword::new(password)?;
        let shared = &self.service.shared;
        let attempt = shared.login_throttle.registration(from)?;
        let invite = invite.map(|invite| token_hash(extract_token(invite)));
        // Do not hash a password for a registration that would be rejected anyway.
        self.barrier().await?;
        if let Err(rejection) =
            self.read_untracked(|state| state.may_register(request, &name, invite))
        {
            attempt.failed();
            return Err(rejection.into());
        }
        let password_hash = shared.passwords.hash(password, request.salt()).await?;
        let (token, token_hash) = generate_token()?;
        let body = chat::Register { name: name.clone(), password_hash, invite, token_hash };
        let accepted =
            match self.submit(&self.sign_in_command(request, SignIn::Register(body))).await {
                Err(error) if error.is_client_error() => {
                    attempt.failed();
                    return Err(error);
                }
                other => other?,
            };
        drop(attempt);
        let CommandResponse::Registered { account, role, expires_us, .. } = accepted.response
        else {
            return Err(unexpected_result(&accepted));
        };
        let (display_name, status, picture) = (None, None, None);
        let account = Account {
            key: None,
            name,
            role,
            unread: 0,
            display_name,
            status,
            picture,
            is_bot: false,
            paused_until_us: None,
            about: Box::default(),
            guest_until_us: self.read_untracked(|state| state.guest_until_us(account)),
        };
        Ok(self.new_session(account, token, expires_us))
    }

    /// Creates a session. A retry with the same request id returns another token for the same session.
    ///
    /// # Errors
    /// The credentials are wrong, the account needs a `code`, or there were too many failed attempts.
    pub async fn log_in(
        &self,
        request: RequestId,
        from: IpAddr,
        name: &str,
        password: &str,
        code: Option<&str>,
    ) -> Result<NewSession, ServiceError> {
        let name = normalize::name(name, '@');
        let shared = &self.service.shared;
        // All names of an account share one limit, or each would give more guesses.
        let key = self.read_untracked(|state| {
            let account = state.undeleted_account(&limits::name(name).ok()?)?;
            state.first_name(account).map(str::to_owned)
        });
        let attempt = shared.login_throttle.attempt(key.as_deref().unwrap_or(name), from)?;
        self.barrier().await?;
        let credentials = limits::name(name).ok().and_then(|name| {
            self.read_untracked(|state| {
                let found = state.password_hash(&name)?;
                Some((found.account, found.generation, found.phc.to_owned()))
            })
        });
        let phc = credentials.as_ref().map(|(_, _, phc)| phc.clone());
        let is_match = shared.passwords.verify(password, phc).await?;
        let Some((account, password_generation, _)) = credentials.filter(|_| is_match) else {
            attempt.failed();
            return Err(Rejection::BadCredentials.into());
        };
        drop(attempt);
        // The fold refuses too, but the user would be asked for a code first.
        self.read_untracked(|state| {
            state.check_password_login(account).and_then(|()| state.check_not_refused(account))
        })?;
        let (token, token_hash) = generate_token()?;
        let body = chat::Login { account, password_generation, token_hash };
        let command = match self.check_request_code(account, request, code)? {
            None => self.sign_in_command(request, SignIn::Login(body)),
            check => self.verified_sign_in_command(request, FirstFactor::Login(body), check),
        };
        let accepted =
            self.submit(&command).await.map_err(|error| self.with_lockout_time(account, error))?;
        let CommandResponse::LoggedIn { expires_us, .. } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        Ok(self.new_session(self.account(account)?, token, expires_us))
    }

    /// Ends one of the caller's sessions.
    ///
    /// # Errors
    /// The session does not exist, or the write timed out.
    pub async fn end_session(
        &self,
        caller: Caller,
        request: RequestId,
        session: SessionId,
    ) -> Result<(), ServiceError> {
        self.execute(caller, request, Action::Logout { session }).await.map(drop)
    }

    /// Returns the caller's account.
    ///
    /// # Errors
    /// The account is deleted.
    pub fn me(&self, caller: Caller) -> Result<Account, ServiceError> {
        self.account(caller.account)
    }

    /// Permanently deletes the caller's account. The username stays reserved, and the messages are anonymised or
    /// erased. A retry that finds the session ended means that the deletion succeeded.
    ///
    /// # Errors
    /// The password is wrong, or the caller is the last owner.
    pub async fn delete_account(
        &self,
        caller: Caller,
        request: RequestId,
        password: Option<&str>,
        erase_messages: bool,
    ) -> Result<(), ServiceError> {
        let password_generation = self.reauthenticate(caller, Some(request), password).await?;
        let action = Action::DeleteAccount { password_generation, erase_messages };
        self.execute(caller, request, action).await.map(drop)
    }

    /// Changes the password and ends all other sessions.
    ///
    /// # Errors
    /// The old password is wrong, or the new one is invalid.
    pub async fn set_password(
        &self,
        caller: Caller,
        request: RequestId,
        old: Option<&str>,
        new: String,
    ) -> Result<(), ServiceError> {
        let new = password::NewPassword::new(new)?;
        let password_generation = self.reauthenticate(caller, Some(request), old).await?;
        let passwords = &self.service.shared.passwords;
        let password_hash = passwords.hash(new, request.salt()).await?;
        let action = Action::SetPassword { password_generation, password_hash };
        self.execute(caller, request, action).await.map(drop)
    }

    /// Returns all of the caller's sessions, oldest first, each with its device if that is known.
    ///
    /// # Errors
    /// The caller is an API token.
    pub fn sessions(
        &self,
        caller: Caller,
    ) -> Result<Vec<(SessionView, Option<String>)>, ServiceError> {
        caller.require_session()?;
        let now_us = self.service.clock_us();
        Ok(self.read_state(|state| {
            let device = |id| state.session_device(caller.account, id).map(str::to_owned);
            let sessions = state.sessions(caller.account, now_us).into_iter();
            sessions.map(|session| (session, device(session.id))).collect()
        }))
    }

    /// Lists accounts by name, including deleted ones.
    ///
    /// # Errors
    /// `limit` is too large.
    pub fn accounts(
        &self,
        caller: Caller,
        glob: &str,
        after: Option<&str>,
        limit: Option<usize>,
    ) -> Result<AccountPage, ServiceError> {
        let (glob, limit) = (normalize::name(glob, '@'), page_size(limit)?);
        Ok(self.read_state(|state| state.accounts(caller.account, glob, after, limit))?)
    }

    pub(crate) fn new_session(
        &self,
        account: Account,
        token: String,
        expires_us: u64,
    ) -> NewSession {
        let lasts_us = expires_us.saturating_sub(self.service.clock_us());
        NewSession { account, token, expires_us, lasts_us }
    }

    pub(crate) fn account(&self, id: chat::AccountId) -> Result<Account, ServiceError> {
        let now_us = self.service.clock_us();
        let found = self.read_state(|state| {
            let view = state.account(id)?;
            let chat::AccountView { name, role, display_name, avatar, is_bot, .. } = view;
            let (unread, status) = (state.unread(id), state.status(id, now_us));
            let paused_until_us = view.paused_until_us.filter(|until_us| *until_us > now_us);
            Some(Account {
                key: state.first_name(id).filter(|it| *it != name).map(str::to_owned),
                name,
                paused_until_us,
                role,
                unread,
                display_name,
                status,
                picture: avatar,
                about: Box::new(view.about),
                guest_until_us: view.guest_until_us,
                is_bot,
            })
        });
        Ok(found.ok_or(Rejection::SessionEnded)?)
    }
}

/// Validates and lowercases a new name. The error identifies the offending character, which may be invisible.
pub(crate) fn validate_new_name(name: &str) -> Result<String, ServiceError> {
    limits::name(name).map_err(|rejection| {
        ServiceError::from(rejection).with_detail(normalize::invalid_name_character(name))
    })
}
