//! Outgoing webhooks: which message the leader delivers to which receiver, and when it tries again.
//!
//! Invariants:
//! - Work is derived from the state and a replicated cursor, never from the event buffer, which drops entries.
//! - Delivery is at least once: a new leader repeats what came after the stored cursor, under the same id.
//! - A stream has one delivery in flight, so first arrivals are in order. A failing stream delays no other.
//! - A paused stream keeps its cursor, and so its backlog.

use std::{collections::BTreeMap, time::Duration};

use chat::{
    State, SystemAction,
    bots::outgoing::Attempt,
    delivery::{DELIVERY_STREAMS_MAX, Delivered, StreamId},
};

use crate::duty::{Duty, Effect, Event, Node, Proposed};

/// Minimum interval between proposals of the cursors, and between those of the results.
pub const REPORT_INTERVAL: Duration = Duration::from_secs(5);
/// Delay after a stream's first failure. It doubles with each further one.
pub const RETRY_MIN: Duration = Duration::from_secs(1);
/// Maximum delay between attempts.
pub const RETRY_MAX: Duration = Duration::from_mins(10);

/// The id of a delivery, which is the same for every attempt by every leader.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct DeliveryId {
    /// Its stream.
    pub stream: StreamId,
    /// The log entry that it is about.
    pub index: u64,
}

/// An opaque value that changes when a stream gets another receiver.
pub type Revision = [u8; 12];

/// The outcome of one delivery.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// The receiver was called, or could not be reached.
    Attempted(Attempt),
    /// There is nothing to send, as for a deleted message. The cursor advances.
    Skipped,
    /// This node cannot send it now, through no fault of the receiver. It is retried.
    Postponed,
}

/// The rules that derive deliveries from the state.
trait Streams {
    /// All current streams: at most [`DELIVERY_STREAMS_MAX`]. A paused one has no revision.
    fn streams(&self, state: &State) -> Vec<(StreamId, Option<Revision>)>;

    /// The first entry after `after` that the stream must deliver, given the current permissions and deletions.
    fn next(&self, state: &State, stream: StreamId, after: u64) -> Option<u64>;
}

/// The outgoing webhooks of bots.
struct BotWebhooks;

impl Streams for BotWebhooks {
    fn streams(&self, state: &State) -> Vec<(StreamId, Option<Revision>)> {
        let streams = state.webhooks().map(|(bot, webhook)| {
            // Every new URL is sealed under a new nonce.
            (webhook.stream, state.is_webhook_enabled(bot).then_some(webhook.endpoint.nonce))
        });
        streams.collect()
    }

    fn next(&self, state: &State, stream: StreamId, after: u64) -> Option<u64> {
        let (bot, _) = state.webhook_of(stream)?;
        state.next_for_webhook(bot, after).map(|message| message.0)
    }
}

/// The duty that delivers, with one leader's progress. Times are durations since any fixed moment.
#[derive(Debug, Default)]
pub struct Webhooks {
    streams: BTreeMap<StreamId, Progress>,
    /// The applied index at which `streams` was last updated.
    as_of: u64,
    has_unreported: bool,
    next_report: Duration,
    /// Each stream's latest attempt, until it is reported.
    attempts: BTreeMap<StreamId, Attempt>,
    next_attempts_report: Duration,
}

#[derive(Debug, Default)]
struct Progress {
    upto: u64,
    revision: Option<Revision>,
    /// The revision under which the delivery in flight was started.
    in_flight: Option<Revision>,
    failures: u32,
    next_attempt: Duration,
}

impl Duty for Webhooks {
    type Request = DeliveryId;
    type Response = Outcome;

    fn poll_interval(&self) -> Duration {
        Duration::from_millis(500)
    }

    fn follows_log(&self) -> bool {
        !self.streams.is_empty()
    }

    fn step(&mut self, node: &Node<'_>, event: Event<Self>) -> Vec<Effect<Self>> {
        if !node.leads() {
            *self = Self::default();
            return vec![Effect::Cancel];
        }
        let now = node.monotonic;
        match event {
            Event::Sent(id, outcome) => self.finish(id, outcome, now),
            Event::Poll | Event::Proposed(_, Proposed::Accepted) => {}
            Event::Proposed(..) => self.report_failed(),
        }
        let due = self.start_due(&BotWebhooks, node.state, now).into_iter().map(Effect::Send);
        let cursors = self.report(now).map(SystemAction::Delivered);
        let results = self.report_attempts(now).map(SystemAction::WebhookAttempts);
        due.chain(cursors.into_iter().chain(results).map(Effect::from)).collect()
    }
}

impl Webhooks {
    /// Returns the deliveries to start now. Each must be followed by [`Webhooks::finish`].
    fn start_due(&mut self, rules: &impl Streams, state: &State, now: Duration) -> Vec<DeliveryId> {
        let current: BTreeMap<_, _> = rules.streams(state).into_iter().collect();
        assert!(current.len() <= DELIVERY_STREAMS_MAX, "every stream can store its cursor");
        self.streams.retain(|stream, _| current.contains_key(stream));
        self.as_of = state.applied();
        let mut due = Vec::new();
        for (stream, revision) in current {
            let progress = self.streams.entry(stream).or_default();
            progress.upto = progress.upto.max(state.delivery_cursor(stream));
            // A new receiver, or one that was resumed, starts without the back-off and results of the past.
            if revision.is_some() && revision != progress.revision {
                (progress.failures, progress.next_attempt) = (0, Duration::ZERO);
                self.attempts.remove(&stream);
            }
            progress.revision = revision;
            if revision.is_none() || progress.in_flight.is_some() || now < progress.next_attempt {
                continue;
            }
            match rules.next(state, stream, progress.upto) {
                Some(index) => {
                    progress.in_flight = revision;
                    due.push(DeliveryId { stream, index });
                }
                // This alone is not reported, or every report would cause the next.
                None => progress.upto = state.applied(),
            }
        }
        due
    }

    /// Records the result of an attempt.
    fn finish(&mut self, id: DeliveryId, outcome: Outcome, now: Duration) {
        let Some(progress) = self.streams.get_mut(&id.stream) else { return };
        let is_current = progress.in_flight.take() == progress.revision;
        let is_done = match outcome {
            Outcome::Attempted(attempt) => {
                self.attempts.extend(is_current.then_some((id.stream, attempt)));
                attempt.is_delivered()
            }
            Outcome::Skipped => true,
            Outcome::Postponed => false,
        };
        if is_done {
            (progress.upto, progress.failures) = (progress.upto.max(id.index), 0);
            self.has_unreported = true;
        } else if is_current {
            let delay = RETRY_MIN.saturating_mul(2_u32.saturating_pow(progress.failures));
            progress.next_attempt = now + delay.min(RETRY_MAX);
            progress.failures = progress.failures.saturating_add(1);
        }
    }

    /// Returns the cursors to propose, if there is progress and the last proposal is old enough.
    fn report(&mut self, now: Duration) -> Option<Delivered> {
        if !self.has_unreported || now < self.next_report {
            return None;
        }
        (self.has_unreported, self.next_report) = (false, now + REPORT_INTERVAL);
        let cursors = self.streams.iter().map(|(stream, progress)| (*stream, progress.upto));
        Some(Delivered { as_of: self.as_of, cursors: cursors.collect() })
    }

    /// Records that a report may not have been committed, so that it is repeated.
    const fn report_failed(&mut self) {
        self.has_unreported = true;
    }

    /// Returns the results to propose, if there are any and the last proposal is old enough. A lost proposal is not
    /// repeated, because the stream's next attempt replaces it.
    fn report_attempts(&mut self, now: Duration) -> Option<Vec<(StreamId, Attempt)>> {
        self.attempts.retain(|stream, _| self.streams.contains_key(stream));
        if self.attempts.is_empty() || now < self.next_attempts_report {
            return None;
        }
        self.next_attempts_report = now + REPORT_INTERVAL;
        Some(std::mem::take(&mut self.attempts).into_iter().collect())
    }
}

#[cfg(test)]
mod tests;
