//! Expiry: the leader finds expired messages, files and scheduled items, and proposes their deletion. It
//! also ends the undo periods and the access of guests, removes old mails, and finishes large deletions.
//!
//! Periods are measured by the cluster's [uptime](chat::uptime), which this duty counts and logs.

mod counter;

use std::time::Duration;

use chat::{
    Body, ConversationId, SystemAction,
    email::MailStep,
    limits::SECOND_US,
    uptime::{ExpiryTime, Uptime},
};

pub use self::counter::UptimeCounter;
use crate::duty::{Duty, Effect, Event, Node, Proposed};

/// Interval between measurements of overdue retention.
const OVERDUE_INTERVAL: Duration = Duration::from_secs(10);
/// Maximum conversations examined in one step.
const CONVERSATIONS_MAX: usize = 1_000;
/// The least uptime that is logged for the sake of an item, so that there is at most one such entry per poll.
const UNLOGGED_US_MIN: u64 = SECOND_US / 2;

type Search = fn(&mut Expiry, &Node<'_>, ExpiryTime) -> Option<Body>;

/// The searches of a round. It begins again after each success, and continues with the next search after a failure, so
/// that one kind of item cannot block the others.
const SEARCHES: [Search; 9] = [
    // Guests are first, because their open pages wait for it.
    |_, node, _| {
        node.state.guest_due(node.clock.due_us()?).map(SystemAction::EndGuest).map(Body::System)
    },
    |duty, node, _| {
        duty.counter.due(node.state, node.now().wall_us, duty.trusted_downtime).map(body_of)
    },
    |_, node, time| node.state.undo_due(time).map(Body::System),
    |_, node, _| {
        node.state.unneeded_mails(node.clock.due_us()?).next()?;
        Some(Body::System(SystemAction::Mail(MailStep::Sweep)))
    },
    Expiry::expired_messages,
    |_, node, time| {
        node.state.author_of_expired_item(time).map(SystemAction::ExpireScheduled).map(Body::System)
    },
    |_, node, time| node.state.files_due(time).map(Body::FileTick),
    Expiry::expiring_uptime,
    |_, node, _| node.state.cleanup_due().map(Body::System),
];

/// The duty that deletes. It has one proposal in flight at a time.
#[derive(Debug, Default)]
pub struct Expiry {
    counter: UptimeCounter,
    trusted_downtime: Duration,
    /// The cluster has no uptime and no content yet. Its first `Uptime` confirms the date only if it comes first.
    is_new: bool,
    /// The search whose proposal is in flight.
    in_flight: Option<usize>,
    /// The cursors of the last search for messages, and of the next.
    searched_after: ConversationId,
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

    fn follows_log(&self) -> bool {
        self.is_new
    }

    fn step(&mut self, node: &Node<'_>, event: Event<Self>) -> Vec<Effect<Self>> {
        let state = node.state;
        self.counter.poll(state, node.monotonic);
        self.is_new = state.uptime().is_none_or(|it| it.index() == 0) && !state.has_content();
        let first = match (event, self.in_flight) {
            (Event::Sent(..), _) => {
                self.measure_at = node.monotonic + OVERDUE_INTERVAL;
                return Vec::new();
            }
            (Event::Poll, Some(_)) => return Vec::new(),
            (Event::Proposed(_, Proposed::Accepted), _) | (_, None) => 0,
            (Event::Proposed(..), Some(failed)) => failed + 1,
        };
        let is_active = node.leads();
        let time = date_us(node).into();
        let searches = SEARCHES.iter().enumerate().skip(first);
        let (found, body) = searches
            .filter(|_| is_active)
            .find_map(|(at, search)| Some((at, search(self, node, time)?)))
            .unzip();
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
    /// Creates the duty. It confirms the date by itself after a downtime of up to `trusted_downtime`.
    #[must_use]
    pub fn new(counter: UptimeCounter, trusted_downtime: Duration) -> Self {
        Self { counter, trusted_downtime, ..Self::default() }
    }

    fn expired_messages(&mut self, node: &Node<'_>, time: ExpiryTime) -> Option<Body> {
        let (tick, next) = node.state.due(self.after, CONVERSATIONS_MAX, time);
        (self.searched_after, self.after) = (self.after, next);
        tick.map(Body::Tick)
    }

    /// The counted uptime, if logging it makes something expire.
    fn expiring_uptime(&mut self, node: &Node<'_>, time: ExpiryTime) -> Option<Body> {
        let state = node.state;
        let uptime =
            self.counter.command(state, None).filter(|it| it.elapsed_us >= UNLOGGED_US_MIN)?;
        let time = ExpiryTime { unlogged_us: uptime.elapsed_us, ..time };
        let has_messages = state.due(self.searched_after, CONVERSATIONS_MAX, time).0.is_some();
        if has_messages {
            self.after = self.searched_after;
        }
        let expires = has_messages
            || state.undo_due(time).is_some()
            || state.files_due(time).is_some()
            || state.author_of_expired_item(time).is_some()
            || state.has_outlived_access(time);
        expires.then(|| body_of(uptime))
    }
}

const fn body_of(uptime: Uptime) -> Body {
    Body::System(SystemAction::Uptime(uptime))
}

/// The date that imported messages need besides the uptime.
fn date_us(node: &Node<'_>) -> u64 {
    node.clock.due_us().unwrap_or_else(|| node.clock.trusted_us().min(node.now().wall_us))
}
