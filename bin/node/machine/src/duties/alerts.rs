//! Alerts: the leader mails the owners when a serious finding has lasted.
//!
//! Invariants:
//! - Every node times the findings, so a failover does not restart the delay.
//! - The time of an alert is in the log before it is sent. A failover in between loses that day's mail, but never
//!   repeats it. An alert that reached nobody is withdrawn, so that any leader tries again.

use std::{collections::BTreeMap, time::Duration};

use chat::{State, SystemAction, email::AlertTime, limits::DAY_US};

use crate::duty::{Duty, Effect, Event, Node, Now};

/// The time for which a finding must last, and the pause after an alert that reached nobody.
pub const DELAY: Duration = Duration::from_mins(15);
const POLLS_PER_DELAY: u32 = 90;

/// A finding's code and node.
pub type FindingKey = (String, Option<u64>);

/// The duty that sends alerts.
#[derive(Debug)]
pub struct Alerter {
    delay: Duration,
    /// The time at which each serious finding appeared.
    since: BTreeMap<FindingKey, Duration>,
    /// This node's proposal, until the state shows its outcome.
    claim: Option<AlertTime>,
    retry_at: Duration,
}

/// A request of an [`Alerter`].
#[derive(Clone, Copy, Debug)]
pub enum Request {
    /// List the serious findings.
    Findings,
    /// Mail them to the owners.
    Mail(AlertTime),
}

/// The result of a [`Request`].
#[derive(Clone, Debug)]
pub enum Response {
    /// The serious findings.
    Findings(Vec<FindingKey>),
    /// Whether the relay has accepted a mail to any owner.
    Mailed(bool),
}

impl Duty for Alerter {
    type Request = Request;
    type Response = Response;

    fn poll_interval(&self) -> Duration {
        self.delay / POLLS_PER_DELAY
    }

    fn step(&mut self, node: &Node<'_>, event: Event<Self>) -> Vec<Effect<Self>> {
        let is_active = node.leads() && !node.is_stopping;
        Vec::from_iter(self.handle(node.state, node.now(), is_active, event))
    }
}

impl Alerter {
    /// Creates the duty. Only tests pass another delay than [`DELAY`].
    #[must_use]
    pub const fn new(delay: Duration) -> Self {
        Self { delay, since: BTreeMap::new(), claim: None, retry_at: Duration::ZERO }
    }

    fn handle(
        &mut self,
        state: &State,
        now: Now,
        is_active: bool,
        event: Event<Self>,
    ) -> Option<Effect<Self>> {
        match event {
            Event::Poll => Some(Effect::Send(Request::Findings)),
            Event::Sent(_, Response::Findings(keys)) => {
                let since = |key| self.since.get(key).copied().unwrap_or(now.monotonic);
                self.since = keys.iter().map(|key| (key.clone(), since(key))).collect();
                self.send_if_claimed(state).or_else(|| self.claim_if_due(state, now, is_active))
            }
            Event::Proposed(..) => self.send_if_claimed(state),
            Event::Sent(Request::Mail(claim), Response::Mailed(false)) => {
                self.retry_at = now.monotonic + self.delay;
                let withdrawal = AlertTime { from_us: claim.to_us, to_us: claim.from_us };
                Some(Effect::Record(SystemAction::Alert(withdrawal)))
            }
            Event::Sent(_, Response::Mailed(_)) => None,
        }
    }

    /// The state decides, because a proposal that has timed out may still be committed.
    fn send_if_claimed(&mut self, state: &State) -> Option<Effect<Self>> {
        let claim = self.claim.take_if(|it| it.from_us != state.alerted_us())?;
        (claim.to_us == state.alerted_us()).then_some(Effect::Send(Request::Mail(claim)))
    }

    fn claim_if_due(&mut self, state: &State, now: Now, is_active: bool) -> Option<Effect<Self>> {
        // A clock that was ahead at the last alert must not silence the cluster until that date.
        let is_due = is_active
            && self.since.values().any(|since| *since + self.delay <= now.monotonic)
            && self.retry_at <= now.monotonic
            && now.wall_us.abs_diff(state.alerted_us()) >= DAY_US
            && !state.settings().email_paused
            && state.alert_recipients().next().is_some();
        is_due.then(|| {
            self.retry_at = now.monotonic + self.delay;
            let claim = AlertTime { from_us: state.alerted_us(), to_us: now.wall_us };
            SystemAction::Alert(*self.claim.insert(claim)).into()
        })
    }
}

#[cfg(test)]
mod tests;
