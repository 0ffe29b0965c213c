//! The observations of all browsers.

use std::{collections::BTreeMap, ops::Range};

use benches::millis;
use tokio::time::Instant;

use super::staff::{EVERYBODY, HISTORY};

/// A message that was sent during the run.
pub(super) struct Posted {
    pub(super) channel: usize,
    /// The time for which the send was scheduled, so that a late generator counts against the result.
    sent: Instant,
    /// The members who do not have it yet.
    missing: usize,
    last_delivery: Instant,
}

/// Counters and timestamps of the run.
#[derive(Default)]
pub(super) struct Tally {
    /// Indexed by the number in the message's text.
    pub(super) messages: Vec<Posted>,
    /// By channel: the highest `seq` that any browser has received.
    pub(super) newest_seq: Vec<usize>,
    /// Messages that arrived twice, out of order, or at a browser that is no member.
    pub(super) out_of_sequence: usize,
    /// Browsers with an open WebSocket.
    pub(super) connected: usize,
    /// WebSockets that closed.
    pub(super) disconnects: usize,
    pub(super) resyncs: usize,
    /// Reloads that have not finished.
    pub(super) reloading: usize,
    /// The end of the last reload.
    pub(super) caught_up: Option<Instant>,
    /// Browsers whose read marker for the announcement is stored.
    pub(super) readers: usize,
    /// Browsers that have all reactions to the announcement.
    pub(super) with_all_reactions: usize,
    /// The most frames that those reactions caused for one browser.
    pub(super) reaction_frames_max: usize,
    /// The highest term in a cluster status. It shows elections.
    pub(super) term: usize,
    pub(super) frames: usize,
    pub(super) requests: usize,
    pub(super) http_connections: usize,
    pub(super) http_connections_max: usize,
    /// Attempts that failed and were repeated, by cause.
    pub(super) retries: BTreeMap<String, usize>,
    /// Requests and sends that failed permanently, by cause.
    pub(super) failures: BTreeMap<String, usize>,
}

impl Tally {
    pub(super) fn new(channels: usize) -> Self {
        Self { newest_seq: vec![HISTORY; channels], ..Self::default() }
    }

    /// Records a send and returns the message's number.
    pub(super) fn post(&mut self, channel: usize, members: usize, sent: Instant) -> usize {
        self.messages.push(Posted { channel, sent, missing: members, last_delivery: sent });
        self.messages.len() - 1
    }

    pub(super) fn deliver(&mut self, number: usize, seq: usize) {
        let message = &mut self.messages[number];
        message.missing = message.missing.saturating_sub(1);
        message.last_delivery = Instant::now();
        let newest = &mut self.newest_seq[message.channel];
        *newest = seq.max(*newest);
    }

    pub(super) fn missing_deliveries(&self) -> usize {
        self.messages.iter().map(|message| message.missing).sum()
    }

    /// Returns the milliseconds from send to last delivery, for the ordinary messages of a period.
    pub(super) fn latencies(&self, period: &Range<Instant>) -> Vec<f64> {
        let ordinary = self.messages.iter().filter(|message| message.channel != EVERYBODY);
        ordinary.filter(|message| period.contains(&message.sent)).map(Posted::latency_ms).collect()
    }

    pub(super) fn retry(&mut self, cause: String) {
        *self.retries.entry(cause).or_default() += 1;
    }

    pub(super) fn fail(&mut self, cause: String) {
        *self.failures.entry(cause).or_default() += 1;
    }
}

impl Posted {
    pub(super) fn latency_ms(&self) -> f64 {
        millis(self.last_delivery - self.sent)
    }
}
