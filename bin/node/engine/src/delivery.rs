//! The decisions of the delivery worker, which sends side effects such as webhooks from the leader.
//!
//! This module is deterministic: it receives the state and the time, and does no I/O. `service/delivery.rs` runs it.
//!
//! Invariants:
//! - Work is derived from the state and a replicated cursor, never from the event buffer, which drops entries.
//! - Delivery is at least once: a new leader repeats what came after the stored cursor, under the same id.
//! - A stream has one delivery in flight, so first arrivals are in order. A failing stream delays no other.

use std::{collections::BTreeMap, time::Duration};

use chat::{
    State,
    delivery::{DELIVERY_STREAMS_MAX, Delivered, StreamId},
};

/// Minimum interval between proposals of the cursors.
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

/// The rules that derive deliveries from the state.
pub trait Streams {
    /// All current streams: at most [`DELIVERY_STREAMS_MAX`].
    fn streams(&self, state: &State) -> Vec<StreamId>;

    /// The first entry after `after` that the stream must deliver, given the current permissions and deletions.
    fn next(&self, state: &State, stream: StreamId, after: u64) -> Option<u64>;
}

/// One leader's progress. Times are durations since any fixed moment.
#[derive(Debug, Default)]
pub struct Schedule {
    streams: BTreeMap<StreamId, Progress>,
    /// The applied index at which `streams` was last updated.
    as_of: u64,
    has_unreported: bool,
    next_report: Duration,
}

#[derive(Debug, Default)]
struct Progress {
    upto: u64,
    is_in_flight: bool,
    failures: u32,
    next_attempt: Duration,
}

impl Schedule {
    /// Returns the deliveries to start now. Each must be followed by [`Schedule::finish`].
    ///
    /// # Panics
    /// There are too many streams.
    pub fn start_due(
        &mut self,
        rules: &impl Streams,
        state: &State,
        now: Duration,
    ) -> Vec<DeliveryId> {
        let current = rules.streams(state);
        assert!(current.len() <= DELIVERY_STREAMS_MAX, "every stream can store its cursor");
        self.streams.retain(|stream, _| current.contains(stream));
        self.as_of = state.applied();
        let mut due = Vec::new();
        for stream in current {
            let progress = self.streams.entry(stream).or_default();
            progress.upto = progress.upto.max(state.delivery_cursor(stream));
            if progress.is_in_flight || now < progress.next_attempt {
                continue;
            }
            match rules.next(state, stream, progress.upto) {
                Some(index) => {
                    progress.is_in_flight = true;
                    due.push(DeliveryId { stream, index });
                }
                // This alone is not reported, or every report would cause the next.
                None => progress.upto = state.applied(),
            }
        }
        due
    }

    /// Records the result of an attempt.
    pub fn finish(&mut self, id: DeliveryId, is_delivered: bool, now: Duration) {
        let Some(progress) = self.streams.get_mut(&id.stream) else { return };
        if is_delivered {
            *progress = Progress { upto: progress.upto.max(id.index), ..Progress::default() };
            self.has_unreported = true;
        } else {
            let delay = RETRY_MIN.saturating_mul(2_u32.saturating_pow(progress.failures));
            progress.next_attempt = now + delay.min(RETRY_MAX);
            progress.failures = progress.failures.saturating_add(1);
            progress.is_in_flight = false;
        }
    }

    /// Returns the cursors to propose, if there is progress and the last proposal is old enough.
    pub fn report(&mut self, now: Duration) -> Option<Delivered> {
        if !self.has_unreported || now < self.next_report {
            return None;
        }
        (self.has_unreported, self.next_report) = (false, now + REPORT_INTERVAL);
        let cursors = self.streams.iter().map(|(stream, progress)| (*stream, progress.upto));
        Some(Delivered { as_of: self.as_of, cursors: cursors.collect() })
    }

    /// Records that a report may not have been committed, so that it is repeated.
    pub const fn report_failed(&mut self) {
        self.has_unreported = true;
    }

    /// Whether a new log entry could cause a delivery.
    #[must_use]
    pub fn has_streams(&self) -> bool {
        !self.streams.is_empty()
    }
}

#[cfg(test)]
pub(crate) mod tests;
