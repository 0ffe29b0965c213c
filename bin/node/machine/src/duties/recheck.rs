//! Rechecks: the leader asks the single sign-on provider about each account once per `sso.recheck`.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use chat::{AccountId, Body, SystemAction, sealed::Sealed, sso::Rechecked};

use crate::duty::{Duty, Effect, Event, Node};

/// Maximum concurrent rechecks. They share the limit on requests to the provider with sign-ins.
const IN_FLIGHT_MAX: usize = 8;
/// Maximum time between searches for due accounts. A new leader waits this long too, so that a token which its
/// predecessor has just redeemed is replaced first: a provider may revoke the access of a token that is used twice.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(10);
/// Maximum time until a failed recheck is repeated.
const RETRY_MAX: Duration = Duration::from_mins(1);

/// The provider's response to a refresh token.
#[derive(Clone, Debug)]
pub enum Verdict {
    /// It has accepted the token, or could not be asked. Neither changes the account's access.
    Unchanged,
    /// It has replaced the token with this one.
    Rotated(Sealed),
    /// It no longer accepts the account.
    Refused,
}

/// The duty that redeems refresh tokens.
#[derive(Debug, Default)]
pub struct Recheck {
    period: Duration,
    led_at_last_poll: bool,
    /// The time of each account's next recheck.
    next: BTreeMap<AccountId, Duration>,
    due: VecDeque<AccountId>,
    /// The start of each recheck whose result is not recorded yet.
    in_flight: BTreeMap<AccountId, Duration>,
    errors: BTreeMap<AccountId, String>,
}

impl Duty for Recheck {
    type Request = (AccountId, Sealed);
    /// The verdict, and the reason if it is incomplete.
    type Response = (Verdict, Option<String>);

    fn poll_interval(&self) -> Duration {
        POLL_INTERVAL_MAX.min(self.period / 10)
    }

    fn step(&mut self, node: &Node<'_>, event: Event<Self>) -> Vec<Effect<Self>> {
        let mut effects = Vec::new();
        match event {
            Event::Poll => self.find_due(node),
            Event::Sent(request, response) => effects.extend(self.on_response(request, response)),
            // A rejection means that a sign-in has replaced the token meanwhile.
            Event::Proposed(Body::System(SystemAction::Rechecked(result)), _) => {
                self.in_flight.remove(&result.account);
            }
            Event::Proposed(..) => {}
        }
        while node.leads()
            && !node.is_stopping
            && self.in_flight.len() < IN_FLIGHT_MAX
            && let Some(account) = self.due.pop_front()
        {
            if let Some(token) = node.state.refresh_token(account) {
                self.in_flight.insert(account, node.monotonic);
                effects.push(Effect::Send((account, token.clone())));
            }
        }
        effects
    }
}

impl Recheck {
    /// Creates the duty for this `sso.recheck`.
    #[must_use]
    pub fn new(period: Duration) -> Self {
        Self { period, ..Self::default() }
    }

    /// An account whose last recheck failed, with the reason. One account's success does not hide another's failure.
    #[must_use]
    pub fn error(&self) -> Option<(&AccountId, &String)> {
        self.errors.first_key_value()
    }

    fn find_due(&mut self, node: &Node<'_>) {
        if !(std::mem::replace(&mut self.led_at_last_poll, node.leads()) && node.leads()) {
            (self.next, self.due, self.errors) = Default::default();
        } else if self.due.is_empty() {
            let accounts = node.state.rechecked_accounts();
            self.next =
                accounts.map(|id| (id, self.next.remove(&id).unwrap_or_default())).collect();
            self.errors.retain(|id, _| self.next.contains_key(id));
            let due = self.next.iter().filter(|(_, at)| **at <= node.monotonic).map(|(id, _)| *id);
            self.due = due.filter(|id| !self.in_flight.contains_key(id)).collect();
        }
    }

    fn on_response(
        &mut self,
        (account, token): (AccountId, Sealed),
        (verdict, error): (Verdict, Option<String>),
    ) -> Option<Effect<Self>> {
        // The rest of the period is for the poll interval, the queue and the provider's response.
        let pause =
            if error.is_none() { self.period * 3 / 4 } else { RETRY_MAX.min(self.period / 4) };
        self.next.insert(account, *self.in_flight.get(&account)? + pause);
        self.errors.remove(&account);
        self.errors.extend(error.map(|error| (account, error)));
        let successor = match verdict {
            Verdict::Rotated(successor) => Some(successor),
            Verdict::Refused => None,
            Verdict::Unchanged => {
                self.in_flight.remove(&account);
                return None;
            }
        };
        let result = Rechecked { account, redeemed: token.nonce, successor };
        Some(Effect::Record(SystemAction::Rechecked(result)))
    }
}
