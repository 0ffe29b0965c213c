//! API tokens: long-lived credentials for programs, with a label, a scope and an optional expiry.
//!
//! A token acts as a session of its account, and its id is a [`SessionId`]. It has the account's current permissions,
//! narrowed by its scope. An incoming webhook is a bot's token that can only post to one channel.

pub(crate) mod scope;

use alloc::{string::String, vec::Vec};
use core::ops::Bound;

use serde::{Deserialize, Serialize};

pub use self::scope::TokenScope;
use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::{AccountId, SessionId, TokenHash},
    limits::{self, DAY_US, SECOND_US},
    outcome::CommandResponse,
    permissions::Permission,
    persistent_map::Map,
    rejection::Rejection,
    sessions::TOKENS_PER_SESSION_MAX,
    state::State,
};

/// API tokens and incoming webhooks of one account.
pub const API_TOKENS_MAX: usize = 64;
/// Maximum size of a token's label, in UTF-8. A webhook's label can become the display name of its bot.
pub const LABEL_BYTES_MAX: usize = limits::DISPLAY_NAME_BYTES_MAX;
/// Minimum lifetime of a token that expires.
pub const TOKEN_LIFETIME_US_MIN: u64 = SECOND_US;
/// Maximum lifetime of a token that expires.
pub const TOKEN_LIFETIME_US_MAX: u64 = 3_650 * DAY_US;

/// The options of a new API token.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct NewToken {
    /// The bot that it acts as, or `None` for the caller.
    pub bot: Option<String>,
    /// A description of its use.
    pub label: String,
    /// Whether it can write as well as read.
    pub can_write: bool,
    /// The lifetime in microseconds, or `None` if it never expires.
    pub lifetime_us: Option<u64>,
    /// SHA-256 of the token. A retry carries a new one.
    pub token_hash: TokenHash,
}

/// The default label of a token for a bot that is written for Slack.
pub const SLACK_LABEL: &str = "Slack API";

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct ApiToken {
    pub(crate) account: AccountId,
    pub(crate) label: String,
    pub(crate) scope: TokenScope,
    pub(crate) created_us: u64,
    pub(crate) expires_us: Option<u64>,
    pub(crate) used_us: Option<u64>,
    /// One hash for each attempt to create it, oldest first, because the client may have received any response.
    pub(crate) hashes: Vec<TokenHash>,
}

impl ApiToken {
    pub(crate) fn has_expired(&self, time_us: u64) -> bool {
        self.expires_us.is_some_and(|expires_us| time_us >= expires_us)
    }
}

/// All API tokens, by id, account and hash.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct ApiTokens {
    by_id: Map<SessionId, ApiToken>,
    by_account: Map<(AccountId, SessionId), ()>,
    by_hash: Map<TokenHash, SessionId>,
}

impl ApiTokens {
    pub(crate) fn get(&self, id: SessionId) -> Option<&ApiToken> {
        self.by_id.get(&id)
    }

    /// An account's tokens, oldest first.
    pub(crate) fn of(&self, account: AccountId) -> impl Iterator<Item = (SessionId, &ApiToken)> {
        let from = self.by_account.after(Bound::Included(&(account, SessionId(0))));
        let own = from.take_while(move |((of, _), ())| *of == account);
        own.filter_map(|((_, id), ())| Some((*id, self.get(*id)?)))
    }

    pub(crate) fn insert(&mut self, id: SessionId, token: ApiToken) {
        for hash in &token.hashes {
            self.by_hash.insert(*hash, id);
        }
        self.by_account.insert((token.account, id), ());
        self.by_id.insert(id, token);
    }

    pub(crate) fn remove(&mut self, id: SessionId) -> Option<ApiToken> {
        let token = self.by_id.remove(&id)?;
        for hash in &token.hashes {
            self.by_hash.remove(hash);
        }
        self.by_account.remove(&(token.account, id));
        Some(token)
    }

    /// Removes the selected tokens of an account.
    pub(crate) fn remove_of(&mut self, account: AccountId, select: impl Fn(&ApiToken) -> bool) {
        let selected = self.of(account).filter(|(_, token)| select(token));
        for id in selected.map(|(id, _)| id).collect::<Vec<_>>() {
            self.remove(id);
        }
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &ApiToken> {
        self.by_id.values()
    }

    pub(crate) fn retain(&mut self, keep: impl Fn(&ApiToken) -> bool) {
        let others = self.by_id.iter().filter(|(_, token)| !keep(token));
        for id in others.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.remove(id);
        }
    }

    pub(crate) fn record_use(&mut self, id: SessionId, time_us: u64) {
        if let Some(token) = self.by_id.get_mut(&id) {
            token.used_us = Some(time_us);
        }
    }
}

/// An API token without its secret.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct TokenView {
    /// Its id.
    pub id: SessionId,
    /// The bot that it acts as, if it is not the reader's own.
    pub bot: Option<String>,
    /// Its label.
    pub label: String,
    /// Whether it can write as well as read.
    pub can_write: bool,
    /// The log time of its creation.
    pub created_us: u64,
    /// The expiry, in log time.
    pub expires_us: Option<u64>,
    /// The log time of its last recorded use.
    pub used_us: Option<u64>,
}

impl State {
    pub(crate) fn create_token(
        &mut self,
        entry: Entry,
        by: AccountId,
        new: &NewToken,
    ) -> ExecResult {
        let account = match &new.bot {
            Some(bot) => self.managed_bot(by, bot)?,
            None => self.check_permission(by, Permission::CreateOwnTokens).map(|()| by)?,
        };
        let lifetimes = TOKEN_LIFETIME_US_MIN..=TOKEN_LIFETIME_US_MAX;
        if new.lifetime_us.is_some_and(|lifetime_us| !lifetimes.contains(&lifetime_us)) {
            return Err(Rejection::TokenInvalid);
        }
        self.check_new_token(&new.label, &new.token_hash)?;
        self.check_token_limit(account, entry.time_us)?;
        let token = ApiToken {
            account,
            label: new.label.clone(),
            scope: if new.can_write { TokenScope::Write } else { TokenScope::Read },
            created_us: entry.time_us,
            expires_us: new.lifetime_us.map(|lifetime_us| entry.time_us + lifetime_us),
            used_us: None,
            hashes: Vec::from([new.token_hash]),
        };
        let token = self.add_token(entry, token);
        self.audit(entry, by, AuditAction::Token { account, token, created: true });
        Ok((CommandResponse::TokenCreated { token }, None))
    }

    pub(crate) fn check_new_token(&self, label: &str, hash: &TokenHash) -> Result<(), Rejection> {
        if !is_label(label) {
            return Err(Rejection::TokenInvalid);
        }
        if self.api_tokens.by_hash.contains_key(hash) { Err(Rejection::Malformed) } else { Ok(()) }
    }

    pub(crate) fn check_token_limit(
        &self,
        account: AccountId,
        time_us: u64,
    ) -> Result<(), Rejection> {
        let valid = self.api_tokens.of(account).filter(|(_, token)| !token.has_expired(time_us));
        if valid.count() < API_TOKENS_MAX { Ok(()) } else { Err(Rejection::TooManyTokens) }
    }

    /// Stores a token that has passed both checks above, in place of the account's expired ones.
    pub(crate) fn add_token(&mut self, entry: Entry, token: ApiToken) -> SessionId {
        self.api_tokens.remove_of(token.account, |other| other.has_expired(entry.time_us));
        self.api_tokens.insert(SessionId(entry.index), token);
        SessionId(entry.index)
    }

    /// Makes the secret of a retry valid too, if the caller could still create the token.
    pub(crate) fn retry_token(
        &mut self,
        by: AccountId,
        id: SessionId,
        hash: TokenHash,
    ) -> Result<(), Rejection> {
        let known = self.api_tokens.get(id).filter(|token| self.controls(by, token.account));
        let mut token = known.ok_or(Rejection::NoSuchToken)?.clone();
        if let Some(other) = self.api_tokens.by_hash.get(&hash) {
            return if *other == id { Ok(()) } else { Err(Rejection::Malformed) };
        }
        self.api_tokens.remove(id);
        token.hashes.push(hash);
        if token.hashes.len() > TOKENS_PER_SESSION_MAX {
            token.hashes.remove(0);
        }
        self.api_tokens.insert(id, token);
        Ok(())
    }

    pub(crate) fn revoke_token(
        &mut self,
        entry: Entry,
        by: AccountId,
        id: SessionId,
    ) -> ExecResult {
        let token = self.api_tokens.get(id).filter(|token| !token.scope.is_hook());
        let account = token.map(|token| token.account).filter(|it| self.controls(by, *it));
        let account = account.ok_or(Rejection::NoSuchToken)?;
        self.api_tokens.remove(id);
        self.audit(entry, by, AuditAction::Token { account, token: id, created: false });
        Ok((CommandResponse::SettingChanged, None))
    }

    /// Whether `account` is `by` or a bot that `by` manages.
    fn controls(&self, by: AccountId, account: AccountId) -> bool {
        by == account || self.check_manager(by, account).is_ok()
    }

    /// The scope of an API token of this account, if the token works at `now_us`, the node's clock.
    #[must_use]
    pub fn token_scope(
        &self,
        account: AccountId,
        id: SessionId,
        now_us: u64,
    ) -> Option<TokenScope> {
        let token = self.api_tokens.get(id).filter(|token| token.account == account)?;
        let now_us = now_us.max(self.time_us());
        let works = !token.has_expired(now_us)
            && self.is_active(account)
            && (token.scope.is_hook() || !self.has_stale_sso(account, now_us));
        works.then_some(token.scope)
    }

    /// Looks up an API token or incoming webhook by hash, if it works at `now_us`.
    #[must_use]
    pub fn api_token(
        &self,
        hash: &TokenHash,
        now_us: u64,
    ) -> Option<(AccountId, SessionId, TokenScope)> {
        let id = *self.api_tokens.by_hash.get(hash)?;
        let account = self.api_tokens.get(id)?.account;
        Some((account, id, self.token_scope(account, id, now_us)?))
    }

    /// The log time of a token's last recorded use. Every command that it authorizes records one.
    #[must_use]
    pub fn token_used_us(&self, id: SessionId) -> Option<u64> {
        self.api_tokens.get(id)?.used_us
    }

    /// Up to `limit` unexpired API tokens of `reader` and the bots that it manages, after the id `after`, oldest
    /// first.
    #[must_use]
    pub fn api_tokens(
        &self,
        reader: AccountId,
        after: SessionId,
        limit: usize,
        now_us: u64,
    ) -> Vec<TokenView> {
        let accounts = self.bots_of(reader).chain([reader]);
        let mut tokens: Vec<_> = accounts.flat_map(|account| self.api_tokens.of(account)).collect();
        tokens.retain(|(id, it)| *id > after && !it.scope.is_hook() && !it.has_expired(now_us));
        tokens.sort_unstable_by_key(|(id, _)| *id);
        let view = |(id, token): (SessionId, &ApiToken)| TokenView {
            id,
            bot: self.name(token.account).filter(|_| token.account != reader),
            label: token.label.clone(),
            can_write: token.scope == TokenScope::Write,
            created_us: token.created_us,
            expires_us: token.expires_us,
            used_us: token.used_us,
        };
        tokens.into_iter().take(limit).map(view).collect()
    }
}

fn is_label(text: &str) -> bool {
    !text.is_empty() && limits::display_name(text).is_ok()
}

pub(crate) const API_TOKENS: Section = Section {
    tag: 41,
    name: "api_tokens",
    items: |state| all(state.api_tokens.by_id.iter()),
    load: |state, bytes| {
        let (id, token) = item::<(SessionId, ApiToken)>(bytes)?;
        let has_valid_scope = match token.scope {
            TokenScope::Post(channel) => {
                state.is_channel(channel) && state.bots.contains_key(&token.account)
            }
            TokenScope::Read | TokenScope::Write => true,
        };
        let tokens = &state.api_tokens;
        let is_valid = has_valid_scope
            && id.0 <= state.applied()
            && tokens.get(id).is_none()
            && state.accounts.get(token.account).is_some()
            && !token.hashes.iter().any(|hash| tokens.by_hash.contains_key(hash));
        is_valid.then(|| state.api_tokens.insert(id, token))
    },
    check: |state, policy| {
        for (&id, token) in state.api_tokens.by_id.iter() {
            let latest_us = token.created_us.saturating_add(TOKEN_LIFETIME_US_MAX);
            let mut require = policy.about((token.account, id));
            require("deleted_account", state.is_undeleted(token.account));
            require("invalid_name", is_label(&token.label));
            require(
                "future_time",
                token.created_us.max(token.used_us.unwrap_or(0)) <= state.time_us(),
            );
            require("invalid_period", token.expires_us <= Some(latest_us));
            require("too_many", state.api_tokens.of(token.account).nth(API_TOKENS_MAX).is_none());
            require("token_count", (1..=TOKENS_PER_SESSION_MAX).contains(&token.hashes.len()));
        }
    },
};
