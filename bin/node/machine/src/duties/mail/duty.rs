//! Runs a [`MailSchedule`] while the node leads and e-mail is not paused.
//!
//! Invariants:
//! - The hash of a link's token is in the log before the mail is sent.
//! - A mail is recorded after the relay has accepted it, so a failover can repeat one but never loses one.

use std::{collections::BTreeMap, time::Duration};

use chat::{
    AccountId, Body, SystemAction, TokenHash,
    email::{Delivery, MailId, MailStep},
    push::due::IndexRange,
};

use super::{MailKey, MailSchedule, Outcome, failures};
use crate::duty::{Duty, Effect, Event, Node, Now, Proposed};

/// Maximum time between searches for queued mails.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// The duty that sends mail.
#[derive(Debug)]
pub struct Mailer {
    schedule: MailSchedule,
    /// The token of each queued mail that this node has tried, so that a failing relay causes no log entries.
    tokens: BTreeMap<MailId, (String, TokenHash)>,
    /// Whether this node sends mail.
    pub is_active: bool,
    /// The number of queued mails, if this node leads.
    pub waiting: usize,
}

/// A request of a [`Mailer`].
#[derive(Clone, Debug)]
pub enum Request {
    /// Send a queued mail with this token in its link. Without one, create a token instead.
    Queued(MailId, Option<String>),
    /// Notify an account of the messages that it has missed in this range.
    Notification(AccountId, IndexRange),
}

impl Request {
    const fn key(&self) -> MailKey {
        match *self {
            Self::Queued(id, _) => MailKey::Queued(id),
            Self::Notification(account, _) => MailKey::Notification(account),
        }
    }
}

/// The result of a [`Request`].
#[derive(Clone, Debug)]
pub enum Response {
    /// A new token, and its hash.
    Token(String, TokenHash),
    /// The relay has accepted the mail, or has refused it permanently.
    Final(Delivery),
    /// Nothing was sent.
    NotSent(Outcome),
}

impl MailSchedule {
    /// Compares a response with those to other mails, which may turn a rejection into a refusal.
    pub(super) fn resolve(&mut self, job: MailKey, response: Response, now: Now) -> Response {
        if matches!(response, Response::Final(Delivery::Sent)) {
            self.on_accepted(job, now);
        }
        let is_rejected = matches!(response, Response::NotSent(Outcome::Rejected));
        if is_rejected && self.is_rejection_final(job) {
            return Response::Final(Delivery::Refused);
        }
        response
    }
}

impl Duty for Mailer {
    type Request = Request;
    /// The result, and the reason if the mail was not sent.
    type Response = (Response, Option<String>);

    fn poll_interval(&self) -> Duration {
        POLL_INTERVAL_MAX.min(self.schedule.delay / 4)
    }

    fn step(&mut self, node: &Node<'_>, event: Event<Self>) -> Vec<Effect<Self>> {
        let (state, now, mut effects) = (node.state, node.now(), Vec::new());
        self.is_active = node.leads() && !node.is_stopping && !state.settings().email_paused;
        match event {
            Event::Poll => {
                self.tokens.retain(|id, _| state.waiting_mail(*id, now.wall_us).is_some());
                self.waiting =
                    if node.leads() { state.waiting_mails(now.wall_us).count() } else { 0 };
                if self.is_active {
                    self.schedule.plan(state, now);
                }
            }
            Event::Sent(request, (response, reason)) => {
                let response = self.schedule.resolve(request.key(), response, now);
                effects.extend(self.report(node, &request, &response, reason));
                effects.extend(self.on_response(node, &request, response));
            }
            Event::Proposed(Body::System(SystemAction::Mail(step)), outcome) => {
                effects.extend(self.on_proposed(node, step, outcome));
            }
            Event::Proposed(..) => {}
        }
        while self.is_active
            && let Some((job, range)) = self.schedule.start(now)
        {
            effects.push(match job {
                MailKey::Queued(id) => self.send_queued(node, id),
                MailKey::Notification(account) => {
                    Effect::Send(Request::Notification(account, range))
                }
            });
        }
        effects
    }
}

impl Mailer {
    /// Creates the duty. `delay` is the age at which an unread message is announced.
    #[must_use]
    pub fn new(delay: Duration) -> Self {
        Self {
            schedule: MailSchedule::new(delay),
            tokens: BTreeMap::new(),
            is_active: false,
            waiting: 0,
        }
    }

    /// Records a new reason for the admins. A relay's responses may all differ by an id, so those of later attempts are
    /// recorded ever more rarely.
    fn report(
        &self,
        node: &Node<'_>,
        request: &Request,
        response: &Response,
        reason: Option<String>,
    ) -> Option<Effect<Self>> {
        let key = request.key();
        let attempts = failures(&self.schedule.failed, key).saturating_add(1);
        let is_due = matches!(response, Response::Final(_))
            || (reason.is_some() && attempts.is_power_of_two());
        let is_new = node.state.mail_failure(key, node.now().wall_us) != reason.as_deref();
        (is_due && is_new).then(|| SystemAction::MailFailure(key, reason).into())
    }

    fn send_queued(&self, node: &Node<'_>, id: MailId) -> Effect<Self> {
        let is_logged = |hash| node.state.mail(id).is_some_and(|mail| mail.has_token(hash));
        let token = self.tokens.get(&id).filter(|(_, hash)| is_logged(hash));
        Effect::Send(Request::Queued(id, token.map(|(token, _)| token.clone())))
    }

    fn on_response(
        &mut self,
        node: &Node<'_>,
        request: &Request,
        response: Response,
    ) -> Option<Effect<Self>> {
        let record = |step| Some(Effect::Record(SystemAction::Mail(step)));
        let (job, outcome) = match (request, response) {
            (&Request::Queued(id, _), Response::Token(token, hash)) => {
                self.tokens.insert(id, (token, hash));
                return Some(SystemAction::Mail(MailStep::AddToken(id, hash)).into());
            }
            (&Request::Queued(id, _), Response::Final(delivery)) => {
                return record(MailStep::Finish(id, delivery));
            }
            (&Request::Queued(id, _), Response::NotSent(outcome)) => (MailKey::Queued(id), outcome),
            (&Request::Notification(account, _), Response::NotSent(outcome)) => {
                (MailKey::Notification(account), outcome)
            }
            (&Request::Notification(account, range), _) => {
                return record(MailStep::Notified(account, range.upto));
            }
        };
        self.schedule.finish(job, outcome, node.now());
        None
    }

    fn on_proposed(
        &mut self,
        node: &Node<'_>,
        step: MailStep,
        outcome: Proposed,
    ) -> Option<Effect<Self>> {
        // A rejected record means that the mail was revoked meanwhile, or that another leader has recorded it.
        let (job, outcome) = match step {
            MailStep::AddToken(id, _) if outcome == Proposed::Accepted => {
                return Some(self.send_queued(node, id));
            }
            MailStep::AddToken(id, _) => (MailKey::Queued(id), Outcome::Failed),
            MailStep::Finish(id, _) => (MailKey::Queued(id), Outcome::Done),
            MailStep::Notified(account, _) => (MailKey::Notification(account), Outcome::Done),
            MailStep::RequestReset(_) | MailStep::Unsubscribe(_) | MailStep::Sweep => return None,
        };
        self.schedule.finish(job, outcome, node.now());
        None
    }
}
