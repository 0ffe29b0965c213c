//! Sessions and their tokens.
//!
//! A session ends at logout, or 30 days of log time after nodes last renewed it. Expiry is checked on every entry
//! and lookup, and expired sessions are swept gradually.
//!
//! In addition to its login tokens, a session has a few access tokens that last ten minutes each. They are for
//! clients that must not hold the login token, such as JavaScript in a browser.

use alloc::vec::Vec;

use crate::{
    id::TokenHash,
    limits::{
        ACCESS_TOKEN_LIFETIME_US, ACCESS_TOKENS_MAX, SESSION_LIFETIME_US, TOKENS_PER_SESSION_MAX,
    },
};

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
}

impl Session {
    pub(crate) fn new(opened_us: u64, token: TokenHash) -> Self {
        Self { opened_us, used_us: opened_us, tokens: Vec::from([token]), access: Vec::new() }
    }

    /// Restores a session from a checkpoint.
    pub(crate) const fn resumed(
        opened_us: u64,
        tokens: Vec<TokenHash>,
        access: Vec<(TokenHash, u64)>,
    ) -> Self {
        Self { opened_us, used_us: opened_us, tokens, access }
    }

    pub(crate) const fn expires_us(&self) -> u64 {
        self.used_us + SESSION_LIFETIME_US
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
