//! Expiry: the leader finds expired messages, files and scheduled items, and proposes their deletion. It
//! also ends the undo periods and the access of guests, and removes old mails.
//!
//! Expiry is measured by the cluster's clock, never by a log time that is ahead of it. Nothing is deleted while the
//! time is unconfirmed. Entries may get timestamps that are too early meanwhile, so those periods are logged here.

use std::time::Duration;

use chat::{
    Body, ConversationId, State, SystemAction,
    email::MailStep,
    limits::{
        ACCESS_LEVEL, FILES_LEVEL, REQUEST_AHEAD_US_MAX, RESILIENCE_LEVEL, SAFEGUARDS_LEVEL,
        TEAM_LEVEL,
    },
    uncertain_time::{Confirmation, UncertainTime},
};
use replicated_log::clock::UncertainPeriod;

use crate::duty::{Duty, Effect, Event, Node, Proposed};

/// Interval between measurements of overdue retention.
const OVERDUE_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum conversations examined in one step.
const CONVERSATIONS_MAX: usize = 1_000;

type Search = fn(&mut Expiry, &Node<'_>) -> Option<Body>;

/// The searches of a round. It begins again after each success, and continues with the next search after a failure,
/// so that one kind of item cannot block the others.
const SEARCHES: [Search; 6] = [
    Expiry::uncertain_time,
    // Guests are first, because their open pages wait for it.
    |_, node| ended_guest(node).map(Body::System),
    |_, node| due_action(node.state, expiry_us(node, SAFEGUARDS_LEVEL)?).map(Body::System),
    Expiry::expired_messages,
    |_, node| {
        let author = node.state.author_of_expired_item(expiry_us(node, SAFEGUARDS_LEVEL)?)?;
        Some(Body::System(SystemAction::ExpireScheduled(author)))
    },
    |_, node| expired_files(node),
];

/// The duty that deletes. It has one proposal in flight at a time.
#[derive(Debug, Default)]
pub struct Expiry {
    /// The search whose proposal is in flight.
    in_flight: Option<usize>,
    /// This node's own period of uncertain time, as last proposed.
    period: Option<UncertainPeriod>,
    after: ConversationId,
    measure_at: Duration,
}

/// The request to measure overdue retention. Every node does that without the leader's search, so that a fault there
/// shows.
#[derive(Clone, Copy, Debug)]
pub struct MeasureOverdue;

impl Duty for Expiry {
    type Request = MeasureOverdue;
    type Response = ();

    fn poll_interval(&self) -> Duration {
        Duration::from_secs(1)
    }

    fn step(&mut self, node: &Node<'_>, event: Event<Self>) -> Vec<Effect<Self>> {
        let first = match (event, self.in_flight) {
            (Event::Sent(..), _) => {
                self.measure_at = node.monotonic + OVERDUE_INTERVAL;
                return Vec::new();
            }
            (Event::Poll, Some(_)) => return Vec::new(),
            (Event::Proposed(_, Proposed::Accepted), Some(0)) => {
                self.period.into_iter().for_each(|period| node.clock.on_recorded(period));
                1
            }
            (Event::Proposed(_, Proposed::Accepted), _) | (_, None) => 0,
            (Event::Proposed(..), Some(failed)) => failed + 1,
        };
        let mut searches = SEARCHES.iter().enumerate().skip(first);
        let (found, body) =
            searches.find_map(|(at, search)| Some((at, search(self, node)?))).unzip();
        self.in_flight = found;
        let mut effects = Vec::from_iter(body.map(Effect::Propose));
        if node.monotonic >= self.measure_at {
            self.measure_at = Duration::MAX;
            effects.push(Effect::Send(MeasureOverdue));
        }
        effects
    }
}

impl Expiry {
    /// The beginning or the end of a period of uncertain timestamps. Any node logs its own.
    fn uncertain_time(&mut self, node: &Node<'_>) -> Option<Body> {
        if node.status.level < RESILIENCE_LEVEL {
            return None;
        }
        let logged_us = node.state.uncertain_since_us();
        self.period = node.clock.uncertain_period();
        let (since_us, end) = match (self.period, logged_us, node.clock.agreed_us()) {
            (Some(own), ..) if own.end.is_some() || logged_us.is_none() => (own.since_us, own.end),
            // A dispute began the period, or a node that has stopped, so the error of its timestamps is unknown.
            (None, Some(since_us), Some(now_us))
                if node.leads() && node.reports.are_clocks_confirmed() =>
            {
                (since_us, Some((now_us, u64::MAX)))
            }
            _ => return None,
        };
        let end = end.map(|(at_us, lag_us)| Confirmation { at_us, lag_us });
        Some(Body::System(SystemAction::UncertainTime(UncertainTime { since_us, end })))
    }

    fn expired_messages(&mut self, node: &Node<'_>) -> Option<Body> {
        let (tick, next) =
            node.state.due(self.after, CONVERSATIONS_MAX, expiry_us(node, TEAM_LEVEL)?);
        self.after = next;
        tick.map(Body::Tick)
    }
}

/// The time by which items of this feature level expire, if the node may delete them.
fn expiry_us(node: &Node<'_>, level: u16) -> Option<u64> {
    node.clock.deletion_us().filter(|_| node.leads() && node.status.level >= level)
}

fn expired_files(node: &Node<'_>) -> Option<Body> {
    let is_log_ahead =
        node.state.time_us() > node.now().wall_us.saturating_add(REQUEST_AHEAD_US_MAX);
    // Below `ACCESS_LEVEL` the fold selects the expired files by log time.
    let level = if is_log_ahead { ACCESS_LEVEL } else { FILES_LEVEL };
    node.state.files_due(expiry_us(node, level)?).map(Body::FileTick)
}

/// A gap or a doubt pauses this too, but a delay of expiry must not prolong access.
fn ended_guest(node: &Node<'_>) -> Option<SystemAction> {
    node.clock.retention_us().filter(|_| node.leads() && node.status.level >= SAFEGUARDS_LEVEL)?;
    node.state.guest_due(node.clock.due_us()?).map(SystemAction::EndGuest)
}

/// The next action whose time has come.
fn due_action(state: &State, now_us: u64) -> Option<SystemAction> {
    let sweep = || state.unneeded_mails(now_us).next().map(|_| SystemAction::Mail(MailStep::Sweep));
    state.undo_due(now_us).or_else(sweep)
}
