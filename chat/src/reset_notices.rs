//! Reset notices: the record that tells a person who has reset their password or removed their second factor.
//!
//! No command dismisses a notice, because whoever has used the link holds the account for a while. The person may be
//! locked out meanwhile, so the tokens of the sessions that a reset has ended lead to its notice too.

use alloc::{string::String, vec::Vec};
use core::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::{
    checkpoint::section::{Section, all, item},
    id::{AccountId, TokenHash},
    limits::shrinkable,
    persistent_map::Map,
    sessions::SESSION_LIFETIME_US,
    state::State,
};

/// Reset notices of one account. The newest are kept.
pub const RESET_NOTICES_MAX: usize = 8;
/// Tokens of ended sessions that lead to a notice, per team. Further ones get the ordinary error.
pub const ENDED_TOKENS_MAX: usize = shrinkable(16_384);

/// The credential that was reset. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum ResetKind {
    /// The other person's password-reset link was used.
    Password,
    /// The other person removed the second factor.
    SecondFactor,
    /// A rescue link from a node's host was used.
    Rescue,
}

/// An account, and the log time of a reset.
type Key = (AccountId, u64);

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct ResetNotices {
    notices: Map<Key, (AccountId, ResetKind)>,
    ended_tokens: Map<TokenHash, Key>,
}

/// A reset by another person.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ResetNotice {
    /// The credential.
    pub kind: ResetKind,
    /// That person's username; empty for a rescue.
    pub by: String,
    /// The log time.
    pub time_us: u64,
}

impl ResetNotices {
    /// An account's keys, oldest first.
    fn keys_of(&self, account: AccountId) -> Vec<Key> {
        let keys = self.notices.after(Bound::Included(&(account, 0))).map(|(key, _)| *key);
        keys.take_while(|(of, _)| *of == account).collect()
    }

    /// Removes all but an account's newest notices.
    pub(crate) fn truncate(&mut self, account: AccountId, count: usize) {
        for key in self.keys_of(account).into_iter().rev().skip(count) {
            self.notices.remove(&key);
            self.ended_tokens.retain(|it| *it != key);
        }
    }

    pub(crate) fn forget_tokens(&mut self) {
        self.ended_tokens = Map::new();
    }
}

impl State {
    /// Records a reset, unless it is the account's own. Call it before the sessions end.
    pub(crate) fn record_reset(&mut self, account: AccountId, by: AccountId, kind: ResetKind) {
        if !self.has_safe_defaults() || by == account {
            return;
        }
        let ends_sessions = kind != ResetKind::SecondFactor || self.must_enroll(account);
        let sessions = self.account_known(account).sessions.values().filter(|_| ends_sessions);
        let tokens: Vec<_> = sessions.flat_map(|it| it.tokens.iter().copied()).collect();
        let now_us = self.time_us();
        let stored = &mut self.reset_notices;
        stored.notices.insert((account, now_us), (by, kind));
        stored.truncate(account, RESET_NOTICES_MAX);
        stored
            .ended_tokens
            .retain(|(_, at_us)| now_us.saturating_sub(*at_us) < SESSION_LIFETIME_US);
        let free = ENDED_TOKENS_MAX.saturating_sub(stored.ended_tokens.len());
        for token in tokens.into_iter().take(free) {
            stored.ended_tokens.insert(token, (account, now_us));
        }
    }

    fn reset_notice(&self, key: Key) -> Option<ResetNotice> {
        let &(by, kind) = self.reset_notices.notices.get(&key)?;
        let by = self.accounts.get(by).map(|it| it.name.clone()).unwrap_or_default();
        Some(ResetNotice { kind, by, time_us: key.1 })
    }

    /// The latest resets of an account by other people, newest first.
    #[must_use]
    pub fn reset_notices(&self, account: AccountId) -> Vec<ResetNotice> {
        let keys = self.reset_notices.keys_of(account).into_iter().rev();
        keys.filter_map(|key| self.reset_notice(key)).collect()
    }

    /// The reset that has ended the session of this login token.
    #[must_use]
    pub fn reset_that_ended(&self, token: &TokenHash) -> Option<ResetNotice> {
        self.reset_notice(*self.reset_notices.ended_tokens.get(token)?)
    }
}

pub(crate) const RESET_NOTICES: Section = Section {
    tag: 107,
    name: "reset_notices",
    items: |state| all(state.reset_notices.notices.iter()),
    load: |state, bytes| {
        let (key, notice) = item::<(Key, (AccountId, ResetKind))>(bytes)?;
        state.reset_notices.notices.push(key, notice).ok()
    },
    check: |state, policy| {
        for &(account, time_us) in state.reset_notices.notices.keys() {
            let mut require = policy.about(account);
            require("deleted_account", state.is_undeleted(account));
            require("future_time", time_us <= state.time_us());
            require("too_many", state.reset_notices.keys_of(account).len() <= RESET_NOTICES_MAX);
        }
    },
};

pub(crate) const ENDED_TOKENS: Section = Section {
    tag: 108,
    name: "reset_ended_tokens",
    items: |state| all(state.reset_notices.ended_tokens.iter()),
    load: |state, bytes| {
        let (token, key) = item::<(TokenHash, Key)>(bytes)?;
        state.reset_notices.ended_tokens.push(token, key).ok()
    },
    check: |state, policy| {
        let ResetNotices { notices, ended_tokens } = &state.reset_notices;
        policy.limit(ended_tokens.len(), ENDED_TOKENS_MAX);
        for key in ended_tokens.values() {
            policy.require(key.0, "missing_notice", notices.contains_key(key));
        }
    },
};
