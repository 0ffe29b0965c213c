//! Accounts and sessions: register, log in, log out, who is there, and leaving for good.

use std::{fmt, net::IpAddr};

use chat::{
    AccountPage, Action, Answer, Body, Command, FileId, Rejection, RequestId, Role, SessionId,
    SessionView, Status, limits, plain,
};

use super::{
    Call, Caller, Refusal,
    call::{page, wrong_answer},
    password,
    session::fresh_token,
    team::token_in,
};
use crate::genesis::token_hash;

/// An account, and what it has not read.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Account {
    /// Its name.
    pub name: String,
    /// What it may do.
    pub role: Role,
    /// Messages that it has not read.
    pub unread: u64,
    /// What people call it, if it says something else than its name.
    pub display_name: Option<String>,
    /// What it is up to, if it says so.
    pub status: Option<Status>,
    /// The picture of it.
    pub picture: Option<FileId>,
}

/// A session, or a token that dies with one.
#[derive(Clone, Eq, PartialEq)]
pub struct Opened {
    /// The session's account.
    pub account: Account,
    /// What opens it. Nobody can tell it again.
    pub token: String,
    /// When it ends, in microseconds since 1970.
    pub expires_us: u64,
    /// From now until then, in microseconds.
    pub lasts_us: u64,
}

/// Without the token: it stands in no log.
impl fmt::Debug for Opened {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "a session of {:?} until {}", self.account, self.expires_us)
    }
}

impl Call {
    /// Makes an account, and opens its first session. `invite` may be the owner's one-time token; `from` is
    /// the client's address.
    ///
    /// # Errors
    /// The name is taken or none, the password is none, registration is closed …
    pub async fn register(
        &self,
        request: RequestId,
        from: IpAddr,
        (name, password, invite): (&str, String, Option<&str>),
    ) -> Result<Opened, Refusal> {
        let name = new_name(name)?;
        let password = password::New::of(password)?;
        let desk = &self.service.shared;
        let attempt = desk.throttle.registration(from)?;
        let invite = invite.map(|invite| token_hash(token_in(invite)));
        // No password is hashed for who would be refused anyway.
        self.barrier().await?;
        if let Err(rejection) = self.peek(|state| state.may_register(&name, invite)) {
            attempt.failed();
            return Err(rejection.into());
        }
        let known = self.peek(|state| Some(state.password_hash(&name)?.phc.to_owned()));
        let password_hash = desk.passwords.hash(password, request.salt(), known).await?;
        let (token, token_hash) = fresh_token()?;
        let body = chat::Register { name: name.clone(), password_hash, invite, token_hash };
        let accepted = match self.submit(&Command::new(request, Body::Register(body))).await {
            Err(refusal) if refusal.is_of_client() => {
                attempt.failed();
                return Err(refusal);
            }
            other => other?,
        };
        drop(attempt);
        let Answer::Registered { role, expires_us, .. } = accepted.answer else {
            return Err(wrong_answer(&accepted));
        };
        let (display_name, status, picture) = (None, None, None);
        let account = Account { name, role, unread: 0, display_name, status, picture };
        Ok(self.opened(account, token, expires_us))
    }

    /// Opens a session. Repeated under its request id it gives another token for the same one.
    ///
    /// # Errors
    /// Name and password do not belong together, or too many tried that.
    pub async fn log_in(
        &self,
        request: RequestId,
        from: IpAddr,
        (name, password): (&str, &str),
    ) -> Result<Opened, Refusal> {
        let name = plain::name(name, '@');
        let desk = &self.service.shared;
        let attempt = desk.throttle.attempt(name, from)?;
        self.barrier().await?;
        let known = limits::name(name).ok().and_then(|name| {
            self.peek(|state| {
                let found = state.password_hash(&name)?;
                Some((found.account, found.generation, found.phc.to_owned()))
            })
        });
        let phc = known.as_ref().map(|(_, _, phc)| phc.clone());
        let is_right = desk.passwords.verify(password, phc).await?;
        let Some((account, password_generation, _)) = known.filter(|_| is_right) else {
            attempt.failed();
            return Err(Rejection::BadCredentials.into());
        };
        drop(attempt);
        let (token, token_hash) = fresh_token()?;
        let body = chat::Login { account, password_generation, token_hash };
        let accepted = self.submit(&Command::new(request, Body::Login(body))).await?;
        let Answer::LoggedIn { expires_us, .. } = accepted.answer else {
            return Err(wrong_answer(&accepted));
        };
        Ok(self.opened(self.account(account)?, token, expires_us))
    }

    /// Opens a token for a short while, which may do what the session may and dies with it.
    ///
    /// # Errors
    /// The session has ended, or nobody took it in time.
    pub async fn open_token(&self, caller: Caller, request: RequestId) -> Result<Opened, Refusal> {
        let (token, token_hash) = fresh_token()?;
        let accepted = self.act(caller, request, Action::OpenToken { token_hash }).await?;
        let Answer::TokenOpened { expires_us, .. } = accepted.answer else {
            return Err(wrong_answer(&accepted));
        };
        Ok(self.opened(self.account(caller.account)?, token, expires_us))
    }

    /// Ends a session of the caller's own: this one or another.
    ///
    /// # Errors
    /// There is none such, or nobody took it in time.
    pub async fn end_session(
        &self,
        caller: Caller,
        request: RequestId,
        session: SessionId,
    ) -> Result<(), Refusal> {
        self.act(caller, request, Action::Logout { session }).await.map(drop)
    }

    /// The account that asks.
    ///
    /// # Errors
    /// It is deleted.
    pub fn me(&self, caller: Caller) -> Result<Account, Refusal> {
        self.account(caller.account)
    }

    /// Deletes the account that asks, for good; its name stays taken. What it sent stays under no name, or is
    /// deleted with it. A retry finds the session ended: then it is done.
    ///
    /// # Errors
    /// The password is wrong, or it is the last owner.
    pub async fn delete_account(
        &self,
        caller: Caller,
        request: RequestId,
        (password, erase_messages): (&str, bool),
    ) -> Result<(), Refusal> {
        let (password_generation, _) = self.verified(caller, request, password).await?;
        let action = Action::DeleteAccount { password_generation, erase_messages };
        self.act(caller, request, action).await.map(drop)
    }

    /// Changes the password, and ends every other session.
    ///
    /// # Errors
    /// The old one is wrong, or the new one is none.
    pub async fn set_password(
        &self,
        caller: Caller,
        request: RequestId,
        (old, new): (&str, String),
    ) -> Result<(), Refusal> {
        let new = password::New::of(new)?;
        let (password_generation, phc) = self.verified(caller, request, old).await?;
        let passwords = &self.service.shared.passwords;
        let password_hash = passwords.hash(new, request.salt(), Some(phc)).await?;
        let action = Action::SetPassword { password_generation, password_hash };
        self.act(caller, request, action).await.map(drop)
    }

    /// The sessions of the account that asks, oldest first, all of them.
    #[must_use]
    pub fn sessions(&self, caller: Caller) -> Vec<SessionView> {
        let now_us = self.service.clock_us();
        self.look(|state| state.sessions(caller.account, now_us))
    }

    /// Accounts by name, those that were deleted included.
    ///
    /// # Errors
    /// The page is too large.
    pub fn accounts(
        &self,
        glob: &str,
        after: Option<&str>,
        limit: Option<usize>,
    ) -> Result<AccountPage, Refusal> {
        let (glob, limit) = (plain::name(glob, '@'), page(limit)?);
        Ok(self.look(|state| state.accounts(glob, after, limit))?)
    }

    pub(super) fn opened(&self, account: Account, token: String, expires_us: u64) -> Opened {
        let lasts_us = expires_us.saturating_sub(self.service.clock_us());
        Opened { account, token, expires_us, lasts_us }
    }

    pub(super) fn account(&self, id: chat::AccountId) -> Result<Account, Refusal> {
        let now_us = self.service.clock_us();
        let found = self.look(|state| {
            let view = state.account(id)?;
            let chat::AccountView { name, role, display_name, picture, .. } = view;
            let (unread, status) = (state.unread(id), state.status(id, now_us));
            Some(Account { name, role, unread, display_name, status, picture })
        });
        Ok(found.ok_or(Rejection::SessionEnded)?)
    }

    /// Which of the account's passwords the caller has given, and its hash.
    async fn verified(
        &self,
        caller: Caller,
        request: RequestId,
        password: &str,
    ) -> Result<(u32, String), Refusal> {
        self.barrier().await?;
        let known = self.peek(|state| {
            let name = state.name(caller.account)?;
            let known = state.password_hash(&name)?;
            Some((name, known.phc.to_owned(), known.generation))
        });
        let (name, phc, generation) = known.ok_or(Rejection::SessionEnded)?;
        let desk = &self.service.shared;
        let attempt = desk.throttle.attempt_again(&name)?;
        let is_right = desk.passwords.verify(password, Some(phc.clone())).await?;
        // A retry of what changed the password brings the old one. It is answered, and does nothing.
        if is_right || self.peek(|state| state.remembers(caller.account, request)) {
            Ok((generation, phc))
        } else {
            attempt.failed();
            Err(Rejection::BadCredentials.into())
        }
    }
}

/// The name of what is to be made, with its case folded. What no name has is told with its place: it may be
/// something that the eye does not see.
pub(super) fn new_name(name: &str) -> Result<String, Refusal> {
    limits::name(name).map_err(|rejection| Refusal::from(rejection).at(plain::not_of_name(name)))
}
