//! Schedules the requests to the app: their order, concurrency, retries and deduplication. It does no I/O.
//!
//! The events of one conversation are posted one at a time and in order. One that waits for a retry holds back no other.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use reqwest::StatusCode;
use serde::Serialize;
use tokio::time::Instant;

use super::{
    receiver::Outcome,
    request::{Kind, Request},
};

const IN_FLIGHT_MAX: usize = 16;
/// Twice the events that a node sends without an acknowledgement. The socket is not read while the queue is full.
const QUEUED_MAX: usize = 2_048;
/// The attempts that are remembered for the events that a new socket repeats.
const HISTORY_MAX: usize = 4_096;
/// Slack's schedule. It ends within the 10 minutes for which a new socket repeats an event.
const RETRY_DELAYS: [Duration; 3] =
    [Duration::from_secs(1), Duration::from_mins(1), Duration::from_mins(5)];
/// The longest wait of a command or a click for a free slot. Its user waits 4 s, of which the app has 3.
const CALL_WAIT_MAX: Duration = Duration::from_secs(1);

/// The values of `X-Slack-Retry-Num` and `X-Slack-Retry-Reason`.
///
/// An envelope's `retry_attempt` is not used. A node sets it for every event that waited in the log, and many apps
/// discard requests with these headers.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Retry {
    pub(super) number: usize,
    pub(super) reason: &'static str,
}

#[derive(Clone, Debug)]
pub(super) struct Attempt {
    pub(super) request: Arc<Request>,
    pub(super) retry: Option<Retry>,
}

/// The state of a request after an attempt.
#[derive(Clone, Copy, Debug, Eq, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Verdict {
    Accepted,
    /// The event will be posted again.
    Pending,
    Dropped,
}

struct Entry {
    attempt: Attempt,
    /// The earliest start, or `None` while it is in flight.
    due: Option<Instant>,
}

#[derive(Default)]
pub(super) struct Queue {
    /// In the order of arrival.
    entries: VecDeque<Entry>,
    /// The keys of posted events, oldest first, each with its next retry unless it is finished.
    history: VecDeque<(String, Option<Retry>)>,
}

impl Queue {
    pub(super) fn has_room(&self) -> bool {
        self.entries.len() < QUEUED_MAX
    }

    /// Forgets the requests, but not the history.
    pub(super) fn clear(&mut self) {
        self.entries.clear();
    }

    /// Queues a request unless it is already queued. Returns false for an event that is finished.
    pub(super) fn push(&mut self, request: Request, now: Instant) -> bool {
        let retry = match self.history.iter().rfind(|(key, _)| *key == request.key) {
            Some((_, None)) => return false,
            Some((_, retry)) => *retry,
            None => None,
        };
        if self.position(&request).is_none() {
            let attempt = Attempt { request: Arc::new(request), retry };
            self.entries.push_back(Entry { attempt, due: Some(now) });
        }
        true
    }

    /// Returns a request to post now. Commands and clicks go first, because a person waits for them.
    pub(super) fn start(&mut self, now: Instant) -> Option<Attempt> {
        let is_call = |entry: &Entry| entry.attempt.request.kind != Kind::Event;
        self.entries.retain(|it| !is_call(it) || it.due.is_none_or(|at| now <= at + CALL_WAIT_MAX));
        let in_flight: Vec<_> = self.entries.iter().filter(|it| it.due.is_none()).collect();
        if in_flight.len() >= IN_FLIGHT_MAX {
            return None;
        }
        let is_ready = |entry: &Entry| {
            let conversation = &entry.attempt.request.conversation;
            let blocks =
                |it: &&Entry| !is_call(it) && it.attempt.request.conversation == *conversation;
            entry.due.is_some_and(|due| due <= now) && !in_flight.iter().any(blocks)
        };
        let call = self.entries.iter().position(|it| is_call(it) && it.due.is_some());
        let at = call.or_else(|| self.entries.iter().position(is_ready))?;
        let entry = self.entries.get_mut(at)?;
        entry.due = None;
        Some(entry.attempt.clone())
    }

    /// The next time after `now` at which a retry is due.
    pub(super) fn next_retry(&self, now: Instant) -> Option<Instant> {
        self.entries.iter().filter_map(|entry| entry.due).filter(|due| *due > now).min()
    }

    pub(super) fn finish(&mut self, attempt: &Attempt, outcome: &Outcome, now: Instant) -> Verdict {
        let Attempt { request, retry } = attempt;
        if request.kind != Kind::Event {
            self.remove(request);
            let is_accepted = outcome.status().is_some_and(|status| status.is_success());
            return if is_accepted { Verdict::Accepted } else { Verdict::Dropped };
        }
        let reason = match outcome {
            // This was no attempt. The socket is closed, and the next one sends the event again.
            Outcome::Unreachable(_)
            | Outcome::Response { status: StatusCode::UNAUTHORIZED, .. } => {
                self.remove(request);
                return Verdict::Pending;
            }
            Outcome::Unhandled => return self.complete(request, Verdict::Accepted),
            Outcome::Response { status, .. } if status.is_success() => {
                return self.complete(request, Verdict::Accepted);
            }
            Outcome::Response { forbids_retry: true, .. } => {
                return self.complete(request, Verdict::Dropped);
            }
            Outcome::Response { .. } => "http_error",
            Outcome::Timeout => "http_timeout",
            Outcome::Broken(_) => "connection_failed",
        };
        let retries = retry.map_or(0, |retry| retry.number);
        let Some(delay) = RETRY_DELAYS.get(retries) else {
            return self.complete(request, Verdict::Dropped);
        };
        let retry = Some(Retry { number: retries + 1, reason });
        if let Some(entry) = self.position(request).and_then(|at| self.entries.get_mut(at)) {
            (entry.attempt.retry, entry.due) = (retry, Some(now + *delay));
        }
        self.remember(request, retry);
        Verdict::Pending
    }

    fn complete(&mut self, event: &Request, verdict: Verdict) -> Verdict {
        self.remove(event);
        self.remember(event, None);
        verdict
    }

    fn remember(&mut self, event: &Request, retry: Option<Retry>) {
        if self.history.len() == HISTORY_MAX {
            self.history.pop_front();
        }
        self.history.push_back((event.key.clone(), retry));
    }

    fn remove(&mut self, request: &Request) {
        self.entries.retain(|entry| entry.attempt.request.key != request.key);
    }

    fn position(&self, request: &Request) -> Option<usize> {
        self.entries.iter().position(|entry| entry.attempt.request.key == request.key)
    }
}

#[cfg(test)]
mod tests {
    use std::iter;

    use serde_json::{Value, json};

    use super::{super::request::example, *};

    fn event(id: usize, channel: usize) -> Request {
        example("events_api", &id.to_string(), &json!({"event": {"channel": channel, "ts": "1"}}))
    }

    fn response(status: u16) -> Outcome {
        let status = status.try_into().unwrap();
        Outcome::Response { status, forbids_retry: false, reply: Ok(Value::Null) }
    }

    /// Posts the next request, and returns its retry headers and its verdict.
    fn post(queue: &mut Queue, outcome: &Outcome, now: Instant) -> (Option<Retry>, Verdict) {
        let attempt = queue.start(now).unwrap();
        (attempt.retry, queue.finish(&attempt, outcome, now))
    }

    fn start_all(queue: &mut Queue, now: Instant) -> Vec<Attempt> {
        iter::from_fn(|| queue.start(now)).collect()
    }

    fn ids(attempts: &[Attempt]) -> Vec<&str> {
        attempts.iter().map(|attempt| attempt.request.id.as_str()).collect()
    }

    #[test]
    fn a_refused_signature_leaves_the_event_in_the_log() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        queue.push(event(1, 1), now);
        assert_eq!(post(&mut queue, &response(401), now), (None, Verdict::Pending));
        assert!(queue.entries.is_empty() && queue.push(event(1, 1), now));
    }

    #[test]
    fn only_a_2xx_status_or_a_missing_listener_accepts_an_event() {
        let accepted = [response(200), response(204), Outcome::Unhandled];
        let retried = [302, 308, 400, 404, 429, 502].map(|it| (response(it), Verdict::Pending));
        for (outcome, verdict) in
            accepted.map(|it| (it, Verdict::Accepted)).into_iter().chain(retried)
        {
            let (mut queue, now) = (Queue::default(), Instant::now());
            queue.push(event(1, 1), now);
            assert_eq!(post(&mut queue, &outcome, now), (None, verdict), "{outcome:?}");
            assert_eq!(queue.entries.is_empty(), verdict == Verdict::Accepted);
        }
    }

    #[test]
    fn an_event_is_retried_three_times() {
        let (mut queue, mut now) = (Queue::default(), Instant::now());
        queue.push(event(1, 1), now);
        let mut expected = None;
        for (number, outcome, reason) in [
            (1, response(500), "http_error"),
            (2, Outcome::Timeout, "http_timeout"),
            (3, Outcome::Broken(String::new()), "connection_failed"),
        ] {
            assert_eq!(post(&mut queue, &outcome, now), (expected, Verdict::Pending));
            assert!(queue.start(now).is_none());
            assert_eq!(queue.next_retry(now), Some(now + RETRY_DELAYS[number - 1]));
            (now, expected) = (now + RETRY_DELAYS[number - 1], Some(Retry { number, reason }));
        }
        assert_eq!(post(&mut queue, &response(503), now), (expected, Verdict::Dropped));
        assert!(queue.entries.is_empty() && !queue.push(event(1, 1), now));

        queue.push(event(2, 1), now);
        let status = 500.try_into().unwrap();
        let last = Outcome::Response { status, forbids_retry: true, reply: Ok(Value::Null) };
        assert_eq!(post(&mut queue, &last, now), (None, Verdict::Dropped));
    }

    #[test]
    fn commands_and_clicks_are_never_retried() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        let down = [Outcome::Broken(String::new()), Outcome::Unreachable(String::new())];
        for outcome in [response(404), response(500), Outcome::Timeout].iter().chain(&down) {
            for kind in ["slash_commands", "interactive"] {
                queue.push(example(kind, "I", &json!({})), now);
                assert_eq!(post(&mut queue, outcome, now), (None, Verdict::Dropped));
                assert!(queue.entries.is_empty());
            }
        }
    }

    #[test]
    fn at_most_16_requests_are_in_flight_and_commands_go_first_or_expire() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        (0..20).for_each(|id| assert!(queue.push(event(id, id), now)));
        let started = start_all(&mut queue, now);
        assert_eq!(started.len(), 16);
        for id in ["early", "late"] {
            queue.push(example("slash_commands", id, &json!({})), now);
        }
        assert!(queue.start(now).is_none());
        queue.finish(&started[0], &response(200), now);
        assert_eq!(ids(&start_all(&mut queue, now + CALL_WAIT_MAX)), ["early"]);
        queue.finish(&started[1], &response(200), now);
        assert_eq!(ids(&start_all(&mut queue, now + 2 * CALL_WAIT_MAX)), ["16"]);
    }

    #[test]
    fn a_conversations_events_keep_their_order_except_for_retries() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        for (id, channel) in [(1, 1), (2, 1), (3, 2), (4, 1)] {
            queue.push(event(id, channel), now);
        }
        let first = start_all(&mut queue, now);
        assert_eq!(ids(&first), ["1", "3"]);
        queue.finish(&first[0], &response(500), now);
        let second = start_all(&mut queue, now);
        assert_eq!(ids(&second), ["2"]);
        queue.finish(&second[0], &response(200), now);
        assert_eq!(ids(&start_all(&mut queue, now + RETRY_DELAYS[0])), ["1"]);
    }

    #[test]
    fn a_new_socket_repeats_no_accepted_event_and_resets_no_retries() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        let outcomes = [response(200), Outcome::Timeout, Outcome::Unreachable(String::new())];
        for (id, outcome) in outcomes.iter().enumerate() {
            queue.push(event(id, id), now);
            post(&mut queue, outcome, now);
        }
        queue.clear();
        assert_eq!(
            [0, 1, 2, 2].map(|id| queue.push(event(id, id), now)),
            [false, true, true, true]
        );
        let retries = start_all(&mut queue, now).into_iter().map(|it| it.retry.map(|it| it.number));
        assert_eq!(Vec::from_iter(retries), [Some(1), None]);
        assert_eq!(queue.entries.len(), 2);
        let after_restore = example("events_api", "0", &json!({"event": {"ts": "2"}}));
        assert!(queue.push(after_restore, now));
    }

    #[test]
    fn the_queue_and_the_history_are_bounded() {
        let (mut queue, now) = (Queue::default(), Instant::now());
        for id in 0..QUEUED_MAX {
            assert!(queue.has_room());
            queue.push(event(id, 1), now);
        }
        assert!(!queue.has_room());
        (0..=HISTORY_MAX).for_each(|id| queue.remember(&event(id, 1), None));
        assert_eq!([0, 1].map(|id| queue.push(event(id, 1), now)), [true, false]);
    }
}
