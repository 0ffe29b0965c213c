//! Login, logout, session renewal and access tokens.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Caller, Entry, ExecResult},
    hash::{self, Tag},
    id::{AccountId, SessionId, TokenHash},
    outcome::{Applied, CommandResponse},
    rejection::Rejection,
    request::{Admission, RequestId},
    second_factor::CodeCheck,
    sessions::{SESSIONS_MAX, Session},
    state::State,
};

/// The body of a login.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Login {
    /// The account whose password was verified.
    pub account: AccountId,
    /// The generation of the verified password. The login is rejected if the password has changed since.
    pub password_generation: u32,
    /// SHA-256 of the token that opens the session. A retry carries a new one.
    pub token_hash: TokenHash,
}

impl State {
    pub(crate) fn login(
        &mut self,
        entry: Entry,
        request: RequestId,
        login: &Login,
        check: Option<CodeCheck>,
    ) -> Applied {
        let Login { account: id, password_generation, token_hash } = *login;
        let body_hash = hash::continued(hash::START, &(Tag::Login, id));
        let Some(account) = self.accounts.get(id) else {
            return Applied::rejected(Rejection::BadCredentials);
        };
        // Checked first, even for a retry: the password that was verified may have been changed since.
        if account.deleted || account.is_bot || account.password_generation != password_generation {
            return Applied::rejected(Rejection::BadCredentials);
        }
        if account.suspended || self.has_guest_ended(id, entry.time_us) {
            return Applied::rejected(Rejection::AccountSuspended);
        }
        if let Err(rejection) =
            self.check_password_login(id).and_then(|()| self.check_not_refused(id))
        {
            return Applied::rejected(rejection);
        }
        match account.requests.admit(request, body_hash, entry) {
            Admission::Rejected(rejection) => Applied::rejected(rejection),
            Admission::Repeated(result) => {
                Applied::repeated(self.reopen_session(entry, id, result, token_hash))
            }
            Admission::Fresh => {
                // Not remembered, so that the request can be repeated with a code.
                if let Err(rejection) = self.check_second_factor(entry, id, check) {
                    return Applied::rejected(rejection);
                }
                let result = self.open_session(entry, id, token_hash);
                self.remember(id, request, body_hash, result);
                Applied::fresh(result.map(|response| (response, None)))
            }
        }
    }

    pub(crate) fn open_session(
        &mut self,
        entry: Entry,
        account: AccountId,
        token: TokenHash,
    ) -> Result<CommandResponse, Rejection> {
        self.open_session_until(entry, account, token, None)
    }

    pub(crate) fn open_session_until(
        &mut self,
        entry: Entry,
        account: AccountId,
        token: TokenHash,
        fixed_expiry_us: Option<u64>,
    ) -> Result<CommandResponse, Rejection> {
        if self.tokens.contains_key(&token) {
            return Err(Rejection::Malformed);
        }
        self.claim_account(entry, account);
        self.sweep_sessions(account, entry.time_us);
        let sessions = &self.account_known(account).sessions;
        if sessions.len() >= SESSIONS_MAX
            && let Some((&first_to_expire, _)) =
                sessions.iter().min_by_key(|(id, session)| (session.expires_us(), **id))
        {
            // Evict instead of rejecting, which would lock out a user who never logs out.
            self.end_session(account, first_to_expire);
        }
        let sessions = &mut self.account_known_mut(account).sessions;
        let id = SessionId(entry.index);
        let session = Session { fixed_expiry_us, ..Session::new(entry.time_us, token) };
        let expires_us = session.expires_us();
        sessions.insert(id, session);
        self.tokens.insert(token, (account, id));
        Ok(CommandResponse::LoggedIn { account, session: id, expires_us })
    }

    /// Adds a retry's new token to the session that the first attempt opened.
    pub(crate) fn reopen_session(
        &mut self,
        entry: Entry,
        account: AccountId,
        result: Result<CommandResponse, Rejection>,
        token: TokenHash,
    ) -> Result<CommandResponse, Rejection> {
        let response = result?;
        let (CommandResponse::Registered { session: id, .. }
        | CommandResponse::LoggedIn { session: id, .. }) = response
        else {
            // Hash collision with a different command.
            return Err(Rejection::RequestIdConflict);
        };
        match self.tokens.get(&token) {
            Some(known) if *known == (account, id) => return Ok(response),
            Some(_) => return Err(Rejection::Malformed),
            None => {}
        }
        self.check_sign_in_retry(entry, account, id)?;
        let sessions = &mut self.account_known_mut(account).sessions;
        let session = sessions
            .get_mut(&id)
            .filter(|session| !session.has_ended(entry.time_us))
            .ok_or(Rejection::SessionEnded)?;
        let dropped = session.add_token(token);
        self.tokens.insert(token, (account, id));
        if let Some(dropped) = dropped {
            self.tokens.remove(&dropped);
        }
        Ok(response)
    }

    pub(crate) fn log_out(
        &mut self,
        entry: Entry,
        Caller { account, session }: Caller,
        id: SessionId,
    ) -> ExecResult {
        // An expired session counts as missing, whether or not it has been swept.
        self.sweep_sessions(account, entry.time_us);
        if !self.end_session(account, id) {
            return Err(Rejection::NoSuchSession);
        }
        // Ending another session is how people lock out a thief.
        if id != session {
            self.hold_scheduled_in(account, |written_in| written_in == Some(id));
        }
        Ok((CommandResponse::LoggedOut { session: id }, None))
    }

    /// Ends a session. Returns whether it existed.
    pub(crate) fn end_session(&mut self, account: AccountId, id: SessionId) -> bool {
        let Some(session) = self.account_known_mut(account).sessions.remove(&id) else {
            return false;
        };
        for token in session.all_tokens() {
            self.tokens.remove(token);
        }
        self.push.end_session(account, id);
        true
    }

    /// Adds a short-lived access token to the caller's session.
    pub(crate) fn open_access(
        &mut self,
        entry: Entry,
        account: AccountId,
        id: SessionId,
        token: TokenHash,
    ) -> ExecResult {
        if self.tokens.contains_key(&token) {
            return Err(Rejection::Malformed);
        }
        let session = self.account_known_mut(account).sessions.get_mut(&id);
        let session = session.ok_or(Rejection::SessionEnded)?;
        let expires_us = session.access_expires_us(entry.time_us);
        let dropped = session.add_access(token, expires_us);
        self.tokens.insert(token, (account, id));
        if let Some(dropped) = dropped {
            self.tokens.remove(&dropped);
        }
        Ok((CommandResponse::TokenOpened { session: id, expires_us }, None))
    }

    /// Adds a retry's new access token, with the same expiry as the first attempt's.
    pub(crate) fn reopen_access(
        &mut self,
        entry: Entry,
        Caller { account, session: caller_session }: Caller,
        result: Result<CommandResponse, Rejection>,
        token: TokenHash,
    ) -> Result<CommandResponse, Rejection> {
        let response = result?;
        let CommandResponse::TokenOpened { session: id, expires_us } = response else {
            // Hash collision with a different command.
            return Err(Rejection::RequestIdConflict);
        };
        match self.tokens.get(&token) {
            Some(known) if *known == (account, caller_session) => return Ok(response),
            Some(_) => return Err(Rejection::Malformed),
            None => {}
        }
        let session = self.account_known_mut(account).sessions.get_mut(&id);
        let session = session
            .filter(|session| id == caller_session && !session.has_ended(entry.time_us))
            .ok_or(Rejection::SessionEnded)?;
        let dropped = session.add_access(token, expires_us);
        self.tokens.insert(token, (account, id));
        if let Some(dropped) = dropped {
            self.tokens.remove(&dropped);
        }
        Ok(response)
    }

    /// Renews a session for a full lifetime. For an API token, the command only records its use.
    pub(crate) fn renew_session(
        &mut self,
        entry: Entry,
        account: AccountId,
        id: SessionId,
    ) -> ExecResult {
        let is_renewable = self.is_renewable(account, id);
        let Some(session) = self.account_known_mut(account).sessions.get_mut(&id) else {
            return Ok((CommandResponse::SettingChanged, None));
        };
        if is_renewable {
            session.used_us = entry.time_us;
        }
        Ok((CommandResponse::SessionKept { expires_us: session.expires_us() }, None))
    }

    /// Also revokes a person's API tokens. A suspended bot keeps its own, so that it can be enabled again.
    pub(crate) fn end_all_sessions(&mut self, account: AccountId) {
        if !self.is_bot(account) {
            self.api_tokens.remove_of(account, |_| true);
        }
        self.end_other_sessions(account, None);
    }

    /// Ends all of an account's login sessions except `kept`, and holds the messages that the others have scheduled.
    pub(crate) fn end_other_sessions(&mut self, account: AccountId, kept: Option<SessionId>) {
        self.hold_scheduled_in(account, |written_in| kept.is_none() || written_in != kept);
        let sessions = self.account_known(account).sessions.keys().copied();
        for session in sessions.filter(|id| Some(*id) != kept).collect::<Vec<_>>() {
            self.end_session(account, session);
        }
    }

    /// Removes an account's expired sessions.
    pub(crate) fn sweep_sessions(&mut self, id: AccountId, time_us: u64) {
        let sessions = self.account_known(id).sessions.iter();
        let ended = sessions.filter(|(_, session)| session.has_ended(time_us));
        for ended in ended.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.end_session(id, ended);
        }
    }
}
