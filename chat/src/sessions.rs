//! Sessions and their tokens.
//!
//! A session ends at logout, or 30 days of log time after nodes last renewed it. One from single sign-on has a
//! fixed expiry. Expiry is checked on every entry and lookup, and expired sessions are swept gradually.
//!
//! In addition to its login tokens, a session has a few access tokens that last ten minutes each. They are for
//! clients that must not hold the login token, such as JavaScript in a browser.

pub(crate) mod apply;
pub(crate) mod devices;
pub(crate) mod verified;

use alloc::{string::String, vec::Vec};

pub use self::{
    apply::Login,
    devices::{DeviceSignIn, SignIn},
    verified::{Approval, CONFIRMATION_LIFETIME_US, FirstFactor, VerifiedSignIn},
};
use crate::{
    apply::Caller,
    checkpoint::section::{Section, all, item},
    id::{AccountId, SessionId, TokenHash},
    limits::{DAY_US, SECOND_US},
    persistent_map::Map,
    state::State,
};

/// Active sessions per account.
pub const SESSIONS_MAX: usize = 256;
/// Tokens per session. Each retry of a login adds one, and the newest are kept.
pub const TOKENS_PER_SESSION_MAX: usize = 8;
/// Access tokens of one session: the newest ones.
pub const ACCESS_TOKENS_MAX: usize = 8;
/// A session ends this long after its last use.
pub const SESSION_LIFETIME_US: u64 = 30 * DAY_US;
/// Lifetime of an access token, unless its session ends first.
pub const ACCESS_TOKEN_LIFETIME_US: u64 = 600 * SECOND_US;

/// One session of an account.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Session {
    pub(crate) opened_us: u64,
    /// The time of the last renewal.
    pub(crate) used_us: u64,
    /// The hashes of the login tokens, oldest first. Each retry of the login adds one, because the client may have
    /// received the response to any attempt.
    pub(crate) tokens: Vec<TokenHash>,
    /// The access tokens and their expiry times, oldest first.
    access: Vec<(TokenHash, u64)>,
    /// The device that signed in, if known.
    device: Option<String>,
    /// The expiry of a session that cannot be renewed.
    fixed_expiry_us: Option<u64>,
    /// The leader's clock at the last fresh sign-in at the single sign-on provider. Log time can stand still.
    confirmed_us: Option<u64>,
}

impl Session {
    pub(crate) fn new(opened_us: u64, token: TokenHash) -> Self {
        Self::resumed(opened_us, Vec::from([token]), Vec::new())
    }

    /// Restores a session from a checkpoint.
    pub(crate) const fn resumed(
        opened_us: u64,
        tokens: Vec<TokenHash>,
        access: Vec<(TokenHash, u64)>,
    ) -> Self {
        Self {
            opened_us,
            used_us: opened_us,
            tokens,
            access,
            device: None,
            fixed_expiry_us: None,
            confirmed_us: None,
        }
    }

    pub(crate) const fn expires_us(&self) -> u64 {
        match self.fixed_expiry_us {
            Some(expires_us) => expires_us,
            None => self.used_us + SESSION_LIFETIME_US,
        }
    }

    pub(crate) const fn has_ended(&self, time_us: u64) -> bool {
        time_us >= self.expires_us()
    }

    pub(crate) fn access(&self) -> &[(TokenHash, u64)] {
        &self.access
    }

    /// Adds a login token. Returns the oldest one if it had to be evicted.
    pub(crate) fn add_token(&mut self, token: TokenHash) -> Option<TokenHash> {
        assert!(!self.tokens.contains(&token), "a token is added once");
        self.tokens.push(token);
        (self.tokens.len() > TOKENS_PER_SESSION_MAX).then(|| self.tokens.remove(0))
    }

    /// The expiry of an access token created at `time_us`.
    pub(crate) fn access_expires_us(&self, time_us: u64) -> u64 {
        self.expires_us().min(time_us + ACCESS_TOKEN_LIFETIME_US)
    }

    /// Adds an access token. Returns the oldest one if it had to be evicted.
    pub(crate) fn add_access(&mut self, token: TokenHash, expires_us: u64) -> Option<TokenHash> {
        assert!(self.all_tokens().all(|known| *known != token), "a token is added once");
        self.access.push((token, expires_us));
        (self.access.len() > ACCESS_TOKENS_MAX).then(|| self.access.remove(0).0)
    }

    /// The expiry of one of the session's tokens.
    pub(crate) fn token_expires_us(&self, token: &TokenHash) -> u64 {
        let access = self.access.iter().find(|(known, _)| known == token);
        access.map_or_else(|| self.expires_us(), |(_, expires_us)| *expires_us)
    }

    /// The hashes of all tokens that open the session.
    pub(crate) fn all_tokens(&self) -> impl Iterator<Item = &TokenHash> {
        self.tokens.iter().chain(self.access.iter().map(|(token, _)| token))
    }
}

/// A session, as its account sees it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SessionView {
    /// The session's id.
    pub id: SessionId,
    /// Log time of the login.
    pub opened_us: u64,
    /// The expiry, in log time.
    pub expires_us: u64,
}

impl State {
    /// Looks up a session by token hash. Expiry is checked against the later of `now_us` (the node's clock) and log
    /// time. The view has the expiry of the token, which may be an access token.
    #[must_use]
    pub fn session(
        &self,
        token: &TokenHash,
        now_us: u64,
    ) -> Option<(AccountId, SessionId, SessionView)> {
        let &(account, id) = self.tokens.get(token)?;
        let session = self.accounts.get(account)?.sessions.get(&id)?;
        let expires_us = session.token_expires_us(token);
        let now_us = now_us.max(self.time_us());
        if now_us >= expires_us || self.has_guest_ended(account, now_us) {
            return None;
        }
        let view = SessionView { id, opened_us: session.opened_us, expires_us };
        Some((account, id, view))
    }

    /// The expiry of an access token that stands for this login token, if it is made at `now_us`. Returns `None` for
    /// any other kind of token.
    pub fn access_expires_us(&self, token: &TokenHash, now_us: u64) -> Option<u64> {
        let &(account, id) = self.tokens.get(token)?;
        let session = self.accounts.get(account)?.sessions.get(&id)?;
        session.tokens.contains(token).then(|| session.access_expires_us(now_us))
    }

    pub(crate) fn remove_access_token(&mut self, token: &TokenHash) {
        if let Some((account, id)) = self.tokens.remove(token)
            && let Some(session) = self.account_known_mut(account).sessions.get_mut(&id)
        {
            session.access.retain(|(known, _)| known != token);
        }
    }

    /// Whether the session or API token is active. `now_us` is as for [`session`](Self::session).
    #[must_use]
    pub fn is_session(&self, account: AccountId, session: SessionId, now_us: u64) -> bool {
        self.credential(Caller { account, session }, now_us.max(self.time_us())).is_some()
    }

    /// The time of the session's last renewal. It expires one lifetime later.
    #[must_use]
    pub fn session_used_us(&self, account: AccountId, session: SessionId) -> Option<u64> {
        self.accounts.get(account)?.sessions.get(&session).map(|session| session.used_us)
    }

    /// The sessions of an account that have not ended, oldest first.
    #[must_use]
    pub fn sessions(&self, account: AccountId, now_us: u64) -> Vec<SessionView> {
        let now_us = now_us.max(self.time_us());
        let sessions = self.accounts.get(account).map(|account| &account.sessions);
        sessions
            .into_iter()
            .flat_map(Map::iter)
            .filter(|(_, session)| !session.has_ended(now_us))
            .map(|(&id, session)| SessionView {
                id,
                opened_us: session.opened_us,
                expires_us: session.expires_us(),
            })
            .collect()
    }
}

/// Sessions that were renewed after they were opened.
pub(crate) const RENEWED_SESSIONS: Section = Section {
    tag: 9,
    name: "renewed_sessions",
    items: |state| {
        all(state.accounts.iter().flat_map(|(account, known)| {
            let kept = |(_, session): &(&SessionId, &Session)| session.used_us > session.opened_us;
            let kept = known.sessions.iter().filter(kept);
            kept.map(move |(id, session)| (account, *id, session.used_us))
        }))
    },
    load: |state, bytes| {
        let (account, id, used_us) = item::<(AccountId, SessionId, u64)>(bytes)?;
        (used_us <= state.time_us()).then_some(())?;
        let session = state.accounts.get_mut(account)?.sessions.get_mut(&id)?;
        (used_us > session.used_us).then_some(())?;
        session.used_us = used_us;
        Some(())
    },
    check: |_, _| {},
};
