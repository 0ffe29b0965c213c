//! The end of access by uptime. A session, token or link normally ends by its date. If a fast clock has put that too
//! far ahead, it is removed once the cluster has run for its lifetime.

use alloc::vec::Vec;

use super::{ExpiryTime, Period};
use crate::{
    api_tokens::ApiToken, import::CLAIM_LIFETIME_US, invites::Invite,
    password_resets::RESET_LIFETIME_US, sessions::ACCESS_TOKEN_LIFETIME_US, state::State,
};

/// The lifetime between two log times, unless it has ended by the date.
fn lifetime(since_us: u64, expires_us: u64, date_us: u64) -> Option<Period> {
    (date_us < expires_us)
        .then(|| Period { since_us, length_us: expires_us.saturating_sub(since_us) })
}

fn of_invite(invite: &Invite, date_us: u64) -> Option<Period> {
    lifetime(invite.created_us?, invite.expires_us, date_us)
}

fn of_token(token: &ApiToken, date_us: u64) -> Option<Period> {
    lifetime(token.created_us, token.expires_us?, date_us)
}

impl State {
    /// Whether the cluster has run for `length_us` since this log time.
    #[must_use]
    pub fn has_run_for(&self, length_us: u64, since_us: u64) -> bool {
        self.uptime.has_ended(Period { since_us, length_us }, 0)
    }

    /// Whether logging the uptime would end an invite or an API token. Other access waits for the next hourly entry.
    #[must_use]
    pub fn has_outlived_access(&self, time: ExpiryTime) -> bool {
        self.chosen_lifetimes(time.date_us).any(|it| self.uptime.has_ended(it, time.unlogged_us))
    }

    /// The lifetimes that users choose, and that may therefore be short.
    pub(super) fn chosen_lifetimes(&self, date_us: u64) -> impl Iterator<Item = Period> {
        let date_us = date_us.max(self.time_us());
        let invites = self.invites.values().filter_map(move |it| of_invite(it, date_us));
        invites.chain(self.api_tokens.all().filter_map(move |it| of_token(it, date_us)))
    }

    pub(super) fn end_outlived_access(&mut self, date_us: u64) {
        let table = self.uptime.clone();
        let is_over = |period: Option<Period>| period.is_some_and(|it| table.has_ended(it, 0));
        let is_fixed_over = |expires_us: u64, length_us| {
            is_over(lifetime(expires_us.saturating_sub(length_us), expires_us, date_us))
        };
        self.invites.retain(|it| !is_over(of_invite(it, date_us)));
        self.api_tokens.retain(|it| !is_over(of_token(it, date_us)));
        self.resets.retain(|it| it.is_used || !is_fixed_over(it.expires_us, RESET_LIFETIME_US));
        self.claims.revoke(|it| is_fixed_over(it.expires_us, CLAIM_LIFETIME_US));
        self.email.revoke(|it| is_over(lifetime(it.created_us, it.expires_us, date_us)));

        let (mut sessions, mut tokens) = (Vec::new(), Vec::new());
        for (account, stored) in self.accounts.iter() {
            for (&id, session) in stored.sessions.iter() {
                let access = session.access().iter();
                let ended = access.filter(|(_, us)| is_fixed_over(*us, ACCESS_TOKEN_LIFETIME_US));
                tokens.extend(ended.map(|(token, _)| *token));
                if is_over(lifetime(session.used_us, session.expires_us(), date_us)) {
                    sessions.push((account, id));
                }
            }
        }
        for token in tokens {
            self.remove_access_token(&token);
        }
        for (account, id) in sessions {
            self.end_session(account, id);
        }
    }
}
