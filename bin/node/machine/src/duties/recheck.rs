//! Rechecks: the leader asks the single sign-on provider about each account once per `sso.recheck`.
//!
//! One response does not show whether a failure is the account's own or an outage. It counts as the account's own only
//! if the account fails, then another passes, and then the account fails in the same way again.
//!
//! A provider may accept each refresh token only once. If its response is lost, so is the next token, and that person
//! must sign in again. Few requests are therefore in flight, and a lost response pauses all of them.

use std::{
    collections::{BTreeMap, VecDeque},
    mem::discriminant,
    time::Duration,
};

use chat::{AccountId, Body, State, SystemAction, sealed::Sealed, sso::Rechecked};

use crate::duty::{Duty, Effect, Event, Node};

/// Maximum concurrent rechecks. They share the limit on requests to the provider with sign-ins.
const IN_FLIGHT_MAX: usize = 8;
/// The accounts per concurrent request that may use up a token.
const ACCOUNTS_PER_REQUEST: usize = 1_000;
/// Maximum time between searches for due accounts. A new leader waits this long too, so that a token which its
/// predecessor has just redeemed is replaced first: a provider may revoke the access of a token that is used twice.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(10);
/// Maximum time until a failed recheck is repeated.
const RETRY_MAX: Duration = Duration::from_mins(1);

/// The provider's response to a refresh token.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Verdict {
    /// It accepts the account.
    Accepted,
    /// It no longer accepts the account.
    Refused,
    /// It has omitted the groups claim. Providers do that for a person without groups, and some also in an outage.
    NoGroups,
    /// The directory has no such entry in its filter. A wrong filter looks the same.
    NoEntry,
    /// The check has failed for this reason.
    Failed(String),
    /// The response is lost for this reason, so the provider may have used up the token.
    Lost(String),
    /// The token is another provider's, and was not sent.
    OtherIssuer,
}

impl Verdict {
    fn reason(&self) -> Option<&str> {
        match self {
            Self::Accepted | Self::Refused | Self::OtherIssuer => None,
            Self::NoGroups => {
                Some("the provider sends no groups claim, so its user directory may be down")
            }
            Self::NoEntry => Some("ldap.filter finds no entry for an account"),
            Self::Failed(reason) | Self::Lost(reason) => Some(reason),
        }
    }
}

/// An account's consecutive failures of one kind.
#[derive(Debug)]
struct Failing {
    verdict: Verdict,
    /// The end of the first.
    since: Duration,
    /// The end of the first successful check of another account that began after it.
    other_passed: Option<Duration>,
}

/// The duty that redeems refresh tokens.
#[derive(Debug, Default)]
pub struct Recheck {
    period: Duration,
    is_repeatable: bool,
    led_at_last_poll: bool,
    /// The length of the last pause, or zero if a response has arrived since.
    pause: Duration,
    paused_until: Duration,
    /// The time of each account's next recheck.
    next: BTreeMap<AccountId, Duration>,
    due: VecDeque<AccountId>,
    /// The start of each recheck whose result is not recorded yet.
    in_flight: BTreeMap<AccountId, Duration>,
    errors: BTreeMap<AccountId, Failing>,
    /// The nonces of the tokens of other providers. Their accounts are unchecked until they have a new one.
    foreign: BTreeMap<AccountId, [u8; 12]>,
}

impl Duty for Recheck {
    type Request = (AccountId, Sealed);
    /// The verdict, and the token that replaces the redeemed one.
    type Response = (Verdict, Option<Sealed>);

    fn poll_interval(&self) -> Duration {
        POLL_INTERVAL_MAX.min(self.period / 10)
    }

    fn step(&mut self, node: &Node<'_>, event: Event<Self>) -> Vec<Effect<Self>> {
        let mut effects = Vec::new();
        match event {
            Event::Poll => self.find_due(node.state, node.leads(), node.monotonic),
            Event::Sent(request, response) => {
                let now = (node.monotonic, node.clock.due_us().unwrap_or(0));
                effects.extend(self.on_response(node.state, now, request, response));
            }
            // A rejection means that a sign-in has replaced the token meanwhile.
            Event::Proposed(Body::System(SystemAction::Rechecked(result)), _) => {
                self.in_flight.remove(&result.account);
            }
            Event::Proposed(..) => {}
        }
        while node.leads()
            && !node.is_stopping
            && let Some(request) = self.start(node.state, node.monotonic)
        {
            effects.push(Effect::Send(request));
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

    /// Sets whether a check uses nothing up, like a directory search. More of them then run at once.
    #[must_use]
    pub const fn repeatable(mut self, is_repeatable: bool) -> Self {
        self.is_repeatable = is_repeatable;
        self
    }

    /// An account whose last recheck failed, with the reason. One account's success does not hide another's failure.
    #[must_use]
    pub fn error(&self) -> Option<(AccountId, &str)> {
        self.errors.iter().find_map(|(account, it)| Some((*account, it.verdict.reason()?)))
    }

    fn find_due(&mut self, state: &State, leads: bool, now: Duration) {
        if !(std::mem::replace(&mut self.led_at_last_poll, leads) && leads) {
            (self.next, self.due, self.errors) = Default::default();
        } else if self.due.is_empty() && self.paused_until <= now {
            self.foreign
                .retain(|id, nonce| state.refresh_token(*id).is_some_and(|it| it.nonce == *nonce));
            let accounts = state.rechecked_accounts().filter(|id| !self.foreign.contains_key(id));
            self.next =
                accounts.map(|id| (id, self.next.remove(&id).unwrap_or_default())).collect();
            self.errors.retain(|id, _| self.next.contains_key(id));
            let due = self.next.iter().filter(|(_, at)| **at <= now).map(|(id, _)| *id);
            self.due = due.filter(|id| !self.in_flight.contains_key(id)).collect();
            // Failing accounts go last, so that the others do not wait for their timeouts.
            self.due.make_contiguous().sort_by_key(|id| self.errors.contains_key(id));
        }
    }

    fn start(&mut self, state: &State, now: Duration) -> Option<(AccountId, Sealed)> {
        let slots = if self.is_repeatable { IN_FLIGHT_MAX } else { token_slots(self.next.len()) };
        while self.in_flight.len() < slots && self.paused_until <= now {
            let account = self.due.pop_front()?;
            if let Some(token) =
                state.refresh_token(account).filter(|_| !self.in_flight.contains_key(&account))
            {
                self.in_flight.insert(account, now);
                return Some((account, token.clone()));
            }
        }
        None
    }

    fn on_response(
        &mut self,
        state: &State,
        (now, now_us): (Duration, u64),
        (account, token): (AccountId, Sealed),
        (verdict, successor): (Verdict, Option<Sealed>),
    ) -> Vec<Effect<Self>> {
        let Some(&began) = self.in_flight.get(&account) else { return Vec::new() };
        if verdict == Verdict::OtherIssuer {
            self.foreign.insert(account, token.nonce);
            self.in_flight.remove(&account);
            self.next.remove(&account);
            self.errors.remove(&account);
            return Vec::new();
        }
        let retry = RETRY_MAX.min(self.period / 4);
        // The rest of the period is for the poll interval, the queue and the provider's response.
        let interval = if verdict.reason().is_none() { self.period * 3 / 4 } else { retry };
        self.next.insert(account, began + interval);
        let is_certain = self.compare_with_others(account, &verdict, began, now);
        // Neither an account's own failure, nor a request that was lost together with another, causes a pause.
        if !matches!(verdict, Verdict::Lost(_)) {
            self.pause = Duration::ZERO;
        } else if !is_certain && self.paused_until <= began {
            self.pause = (self.pause * 2).clamp(retry, self.period);
            self.paused_until = now + self.pause;
        }
        let ends_access =
            matches!(verdict, Verdict::Refused | Verdict::NoGroups | Verdict::NoEntry);
        let is_refused = is_certain && ends_access;

        let mut effects = Vec::new();
        if is_refused || successor.is_some() {
            let successor = successor.filter(|_| !is_refused);
            let result = Rechecked { account, redeemed: token.nonce, successor };
            effects.push(Effect::Record(SystemAction::Rechecked(result)));
        } else {
            self.in_flight.remove(&account);
        }
        let failure = verdict.reason();
        if is_certain
            && !is_refused
            && state.is_check_worth_recording(account, failure.is_some(), now_us)
        {
            effects.push(SystemAction::LastCheck(account, failure.map(str::to_owned)).into());
        }
        effects
    }

    /// Returns whether the verdict is about the account, and no outage. Brings forward the checks that will show it.
    fn compare_with_others(
        &mut self,
        account: AccountId,
        verdict: &Verdict,
        began: Duration,
        ended: Duration,
    ) -> bool {
        let earlier = self
            .errors
            .remove(&account)
            .filter(|it| discriminant(&it.verdict) == discriminant(verdict));
        if verdict.reason().is_none() {
            for (id, failing) in &mut self.errors {
                if *verdict == Verdict::Accepted
                    && failing.other_passed.is_none()
                    && failing.since <= began
                {
                    failing.other_passed = Some(ended);
                    self.next.insert(*id, ended);
                }
            }
            return true;
        }
        let (since, other_passed) = earlier.map_or((ended, None), |it| (it.since, it.other_passed));
        self.errors.insert(account, Failing { verdict: verdict.clone(), since, other_passed });
        if other_passed.is_none() && self.due.is_empty() {
            let is_healthy =
                |id: &AccountId| !self.errors.contains_key(id) && !self.in_flight.contains_key(id);
            if let Some((_, at)) = self.next.iter_mut().find(|(id, _)| is_healthy(id)) {
                *at = ended;
            }
        }
        other_passed.is_some_and(|at| at <= began)
    }
}

fn token_slots(accounts: usize) -> usize {
    accounts.div_ceil(ACCOUNTS_PER_REQUEST).clamp(1, IN_FLIGHT_MAX)
}

#[cfg(test)]
mod tests;
