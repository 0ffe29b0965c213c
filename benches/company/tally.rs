//! The observations of all browsers.

use std::{collections::BTreeMap, ops::Range};

use benches::millis;
use tokio::time::Instant;

use crate::staff::{EVERYBODY, HISTORY};

/// A message that was sent during the run.
pub(crate) struct Posted {
    pub(crate) channel: usize,
    /// The time for which the send was scheduled, so that a late generator counts against the result.
    sent: Instant,
    /// The members who do not have it yet.
    missing: usize,
    last_delivery: Instant,
}

/// Counters and timestamps of the run.
#[derive(Default)]
pub(crate) struct Tally {
    /// Indexed by the number in the message's text.
    pub(crate) messages: Vec<Posted>,
    /// By channel: the highest `seq` that any browser has received.
    pub(crate) newest_seq: Vec<usize>,
    /// Messages that arrived twice, out of order, or at a browser that is no member.
    pub(crate) out_of_sequence: usize,
    /// Browsers with an open WebSocket.
    pub(crate) connected: usize,
    /// WebSockets that closed.
    pub(crate) disconnects: usize,
    pub(crate) resyncs: usize,
    /// Reloads that have not finished.
    pub(crate) reloading: usize,
    /// The end of the last reload.
    pub(crate) caught_up: Option<Instant>,
    /// Browsers whose read marker for the announcement is stored.
    pub(crate) readers: usize,
    /// Browsers that have all reactions to the announcement.
    pub(crate) with_all_reactions: usize,
    /// The most frames that those reactions caused for one browser.
    pub(crate) reaction_frames_max: usize,
    /// The highest term in a cluster status. It shows elections.
    pub(crate) term: usize,
    pub(crate) frames: usize,
    pub(crate) requests: usize,
    pub(crate) http_connections: usize,
    pub(crate) http_connections_max: usize,
    /// Attempts that failed and were repeated, by cause.
    pub(crate) retries: BTreeMap<String, usize>,
    /// Requests and sends that failed permanently, by cause.
    pub(crate) failures: BTreeMap<String, usize>,
}

impl Tally {
    pub(crate) fn new(channels: usize) -> Self {
        Self { newest_seq: vec![HISTORY; channels], ..Self::default() }
    }

    /// Records a send and returns the message's number.
    pub(crate) fn post(&mut self, channel: usize, members: usize, sent: Instant) -> usize {
        self.messages.push(Posted { channel, sent, missing: members, last_delivery: sent });
        self.messages.len() - 1
    }

    pub(crate) fn deliver(&mut self, number: usize, seq: usize) {
        let message = &mut self.messages[number];
        message.missing = message.missing.saturating_sub(1);
        message.last_delivery = Instant::now();
        let newest = &mut self.newest_seq[message.channel];
        *newest = seq.max(*newest);
    }

    pub(crate) fn missing_deliveries(&self) -> usize {
        self.messages.iter().map(|message| message.missing).sum()
    }

    /// Returns the milliseconds from send to last delivery, for the ordinary messages of a period.
    pub(crate) fn latencies(&self, period: &Range<Instant>) -> Vec<f64> {
        let ordinary = self.messages.iter().filter(|message| message.channel != EVERYBODY);
        ordinary.filter(|message| period.contains(&message.sent)).map(Posted::latency_ms).collect()
    }

    pub(crate) fn retry(&mut self, cause: String) {
        *self.retries.entry(cause).or_default() += 1;
    }

    pub(crate) fn fail(&mut self, cause: String) {
        *self.failures.entry(cause).or_default() += 1;
    }
}

impl Posted {
    pub(crate) fn latency_ms(&self) -> f64 {
        millis(self.last_delivery - self.sent)
    }
}
