//! Registration, login, logout and access tokens.
//!
//! A rejected registration is not remembered: there is no account to hold it, and anyone could fill a shared table.
//! Registration is still at most once, because usernames are unique and the new account remembers the request that
//! created it.

use crate::{
    account::{Account, Registration, Role},
    apply::{Caller, Entry, ExecResult},
    command::{Login, Register},
    hash::{self, Tag},
    id::{AccountId, SessionId, TokenHash},
    limits::{self, SESSIONS_MAX, TEAM_LEVEL, THREADS_LEVEL},
    outcome::{Applied, CommandResponse, Event},
    persistent_map::Map,
    rejection::Rejection,
    request::{self, Admission, RequestId, Requests},
    session::Session,
    state::State,
};

impl State {
    pub(super) fn register(
        &mut self,
        entry: Entry,
        request: RequestId,
        register: &Register,
    ) -> Applied {
        // The hash excludes the token, because a retry carries a new one.
        let Register { name, password_hash, invite, token_hash } = register;
        let body_hash = hash::continued(hash::START, &(Tag::Register, name, password_hash, invite));
        let Some(id) = self.accounts.id_of(name) else {
            let done = request::check_unowned(request, entry)
                .and_then(|()| self.register_new(entry, request, register, body_hash));
            let came = |answer| {
                // Lower feature levels emit no event for a registration.
                let has_event = self.level >= TEAM_LEVEL;
                let event = Event::Person { index: entry.index, account: AccountId(entry.index) };
                (answer, has_event.then_some(event))
            };
            return Applied::fresh(done.map(came));
        };
        let admission = self.account_known(id).requests.admit(request, body_hash, entry);
        match admission {
            Admission::Fresh => Applied::refused(Rejection::NameTaken),
            Admission::Refused(rejection) => Applied::refused(rejection),
            Admission::Repeated(result) => {
                Applied::repeated(self.reopen(entry, id, result, *token_hash))
            }
        }
    }

    fn register_new(
        &mut self,
        entry: Entry,
        request: RequestId,
        register: &Register,
        body_hash: u64,
    ) -> Result<CommandResponse, Rejection> {
        if !limits::is_name(&register.name) {
            return Err(Rejection::NameInvalid);
        }
        // Accounts that registered a reserved name before this level keep it.
        if self.level >= THREADS_LEVEL && limits::is_everyone(&register.name) {
            return Err(Rejection::NameTaken);
        }
        if !limits::is_password_hash(&register.password_hash)
            || self.tokens.contains_key(&register.token_hash)
        {
            return Err(Rejection::Malformed);
        }
        let role = self.initial_role(register.invite, entry.time_us)?;
        let ordinal = self.accounts.next_ordinal().ok_or(Rejection::TooManyAccounts)?;

        let (id, session_id) = (AccountId(entry.index), SessionId(entry.index));
        let session = Session::new(entry.time_us, register.token_hash);
        let expires_us = session.expires_us();
        let answer =
            CommandResponse::Registered { account: id, role, session: session_id, expires_us };
        let (mut requests, mut sessions) = (Requests::default(), Map::new());
        sessions.insert(session_id, session);
        requests.remember(request, body_hash, Ok(answer));
        self.accounts.insert(
            id,
            Account {
                name: register.name.clone(),
                role,
                password_hash: register.password_hash.clone(),
                password_generation: 0,
                sessions,
                conversations: Map::new(),
                requests,
                ordinal,
                hidden: Map::new(),
                wrote: Map::new(),
                deleted: false,
                suspended: false,
            },
        );
        for channel in self.initial_channels(entry, register.invite) {
            self.enter(entry, id, channel);
        }
        self.tokens.insert(register.token_hash, (id, session_id));
        if role == Role::Owner {
            self.owner_token = None;
        }
        Ok(answer)
    }

    pub(crate) fn initial_role(
        &self,
        invite: Option<TokenHash>,
        time_us: u64,
    ) -> Result<Role, Rejection> {
        match (invite, self.registration) {
            (Some(_), _) if invite == self.owner_token => Ok(Role::Owner),
            (Some(invite), registration) => {
                let invite = self.team.invite(&invite, time_us).ok_or(Rejection::InviteUnknown)?;
                // An invite is void once its creator may no longer invite.
                if !self.can_invite(invite.by) {
                    return Err(Rejection::InviteUnknown);
                }
                if registration == Registration::Closed {
                    return Err(Rejection::RegistrationClosed);
                }
                Ok(Role::Member)
            }
            (None, Registration::Open) => Ok(Role::Member),
            (None, Registration::Invite) => Err(Rejection::InviteRequired),
            (None, Registration::Closed) => Err(Rejection::RegistrationClosed),
        }
    }

    pub(super) fn login(&mut self, entry: Entry, request: RequestId, login: &Login) -> Applied {
        let Login { account: id, password_generation, token_hash } = *login;
        let body_hash = hash::continued(hash::START, &(Tag::Login, id));
        let Some(account) = self.accounts.get(id) else {
            return Applied::refused(Rejection::BadCredentials);
        };
        // Checked first, even for a retry: the password that was verified may have been changed since.
        if account.deleted || account.password_generation != password_generation {
            return Applied::refused(Rejection::BadCredentials);
        }
        if account.suspended {
            return Applied::refused(Rejection::AccountSuspended);
        }
        match account.requests.admit(request, body_hash, entry) {
            Admission::Refused(rejection) => Applied::refused(rejection),
            Admission::Repeated(result) => {
                Applied::repeated(self.reopen(entry, id, result, token_hash))
            }
            Admission::Fresh => {
                let result = self.open(entry, id, token_hash);
                self.remember(id, request, body_hash, result);
                Applied::fresh(result.map(|answer| (answer, None)))
            }
        }
    }

    pub(super) fn open(
        &mut self,
        entry: Entry,
        account: AccountId,
        token: TokenHash,
    ) -> Result<CommandResponse, Rejection> {
        if self.tokens.contains_key(&token) {
            return Err(Rejection::Malformed);
        }
        self.sweep_sessions(account, entry.time_us);
        let sessions = &self.account_known(account).sessions;
        if sessions.len() >= SESSIONS_MAX
            && let Some((&first_to_end, _)) =
                sessions.iter().min_by_key(|(id, session)| (session.expires_us(), **id))
        {
            // Evict instead of rejecting, which would lock out a user who never logs out.
            self.end_session(account, first_to_end);
        }
        let sessions = &mut self.account_known_mut(account).sessions;
        let id = SessionId(entry.index);
        let session = Session::new(entry.time_us, token);
        let expires_us = session.expires_us();
        sessions.insert(id, session);
        self.tokens.insert(token, (account, id));
        Ok(CommandResponse::LoggedIn { account, session: id, expires_us })
    }

    /// Adds a retry's new token to the session that the first attempt opened.
    pub(super) fn reopen(
        &mut self,
        entry: Entry,
        account: AccountId,
        result: Result<CommandResponse, Rejection>,
        token: TokenHash,
    ) -> Result<CommandResponse, Rejection> {
        let answer = result?;
        let (CommandResponse::Registered { session: id, .. }
        | CommandResponse::LoggedIn { session: id, .. }) = answer
        else {
            // Hash collision with a different command.
            return Err(Rejection::RequestIdConflict);
        };
        match self.tokens.get(&token) {
            Some(known) if *known == (account, id) => return Ok(answer),
            Some(_) => return Err(Rejection::Malformed),
            None => {}
        }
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
        Ok(answer)
    }

    pub(super) fn log_out(
        &mut self,
        entry: Entry,
        account: AccountId,
        id: SessionId,
    ) -> ExecResult {
        // An expired session counts as missing, whether or not it has been swept.
        self.sweep_sessions(account, entry.time_us);
        if self.end_session(account, id) {
            Ok((CommandResponse::LoggedOut { session: id }, None))
        } else {
            Err(Rejection::NoSuchSession)
        }
    }

    /// Ends a session. Returns whether it existed.
    pub(super) fn end_session(&mut self, account: AccountId, id: SessionId) -> bool {
        let Some(session) = self.account_known_mut(account).sessions.remove(&id) else {
            return false;
        };
        for token in session.all_tokens() {
            self.tokens.remove(token);
        }
        true
    }

    /// Adds a short-lived access token to the caller's session.
    pub(super) fn open_access(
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
    pub(super) fn reopen_access(
        &mut self,
        entry: Entry,
        Caller { account, session: caller_session }: Caller,
        result: Result<CommandResponse, Rejection>,
        token: TokenHash,
    ) -> Result<CommandResponse, Rejection> {
        let answer = result?;
        let CommandResponse::TokenOpened { session: id, expires_us } = answer else {
            // Hash collision with a different command.
            return Err(Rejection::RequestIdConflict);
        };
        match self.tokens.get(&token) {
            Some(known) if *known == (account, caller_session) => return Ok(answer),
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
        Ok(answer)
    }
}
