//! Records the clients' calls and results, and checks them against the final history.
//!
//! Each message body holds its sender and a counter, such as `17 204`. A sender has one message in flight at a
//! time.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use holdfast_client::Message;

use crate::sim::linearizability::{LinearizabilityChecker, ReadResult};

/// A sender and its message counter.
pub(super) type MessageKey = (u64, u64);

/// The record of all calls and results of a run, shared by all clients.
#[derive(Debug, Default)]
pub(super) struct CallLog {
    record: Mutex<Record>,
}

#[derive(Debug, Default)]
struct Record {
    calls: LinearizabilityChecker<MessageKey>,
    reads: u64,
    started: BTreeSet<MessageKey>,
    /// The `seq` and `id` of each acknowledged message.
    acknowledged: BTreeMap<MessageKey, (u64, u64)>,
    last: Option<Instant>,
    longest_gap: Duration,
    /// The last `seq` that each subscriber received.
    last_received: BTreeMap<u64, u64>,
    /// Unexpected responses.
    unexpected: BTreeSet<String>,
}

/// Counts of the differences between a history and the acknowledgements.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Anomalies {
    /// Messages that were acknowledged, but are not at the position that the acknowledgement reported.
    pub lost: u64,
    /// Messages that appear more than once.
    pub duplicated: u64,
    /// Messages that are out of their sender's order, or whose `seq`, id or timestamp does not follow the previous
    /// one.
    pub reordered: u64,
    /// Messages that no client sent.
    pub never_sent: u64,
}

impl CallLog {
    pub(super) fn send_begins(&self, name: MessageKey) {
        let mut record = self.record();
        record.started.insert(name);
        record.calls.send_begins(name);
    }

    pub(super) fn send_returns(&self, name: MessageKey, message: &Message) {
        let mut record = self.record();
        record.calls.send_returns(name, message.seq);
        record.acknowledged.insert(name, (message.seq, message.id));
        let now = Instant::now();
        if let Some(last) = record.last.replace(now) {
            record.longest_gap = record.longest_gap.max(now - last);
        }
    }

    pub(super) fn read_begins(&self) -> u64 {
        let mut record = self.record();
        record.reads += 1;
        let call = record.reads;
        record.calls.read_begins(call);
        call
    }

    /// Records the last message that a read returned, if any.
    pub(super) fn read_returns(&self, call: u64, last: Option<&Message>) {
        let seen = ReadResult { count: last.map_or(0, |last| last.seq), last: last.and_then(name) };
        self.record().calls.read_returns(call, seen);
    }

    /// Checks that a subscriber receives each message once and in order.
    pub(super) fn record_delivery(&self, subscriber: u64, message: &Message) {
        let mut record = self.record();
        let before = record.last_received.insert(subscriber, message.seq).unwrap_or(0);
        if message.seq != before + 1 {
            let seq = message.seq;
            record
                .unexpected
                .insert(format!("subscriber {subscriber} received {seq} after {before}"));
        }
    }

    /// Whether every subscriber has received this many messages.
    pub(super) fn all_received(&self, messages: u64) -> bool {
        self.record().last_received.values().all(|last_received| *last_received >= messages)
    }

    pub(super) fn record_unexpected(&self, response: String) {
        self.record().unexpected.insert(response);
    }

    pub(super) fn acknowledged(&self) -> u64 {
        self.record().acknowledged.len() as u64
    }

    pub(super) fn reads(&self) -> u64 {
        self.record().reads
    }

    /// Returns the longest time between two acknowledgements, across all senders.
    pub(super) fn longest_gap(&self) -> Duration {
        self.record().longest_gap
    }

    /// Checks linearizability, and returns any violations and unexpected responses.
    pub(super) fn check(&self) -> Vec<String> {
        let record = self.record();
        let order = record.calls.check().err().map(|violation| violation.0);
        order.into_iter().chain(record.unexpected.iter().cloned()).collect()
    }

    /// Compares the whole conversation with the acknowledgements.
    pub(super) fn compare(&self, history: &[Message]) -> Anomalies {
        let record = self.record();
        let mut anomalies = Anomalies::default();
        let mut found: BTreeMap<MessageKey, (u64, u64)> = BTreeMap::new();
        let mut newest: BTreeMap<u64, u64> = BTreeMap::new();
        let mut before: Option<&Message> = None;
        for message in history {
            let follows = before.map_or(message.seq == 1, |before| {
                message.seq == before.seq + 1
                    && message.id > before.id
                    && message.time > before.time
            });
            before = Some(message);
            let Some(name) = name(message).filter(|name| record.started.contains(name)) else {
                anomalies.never_sent += 1;
                continue;
            };
            if found.insert(name, (message.seq, message.id)).is_some() {
                anomalies.duplicated += 1;
                continue;
            }
            let (sender, number) = name;
            let last = newest.insert(sender, number);
            anomalies.reordered += u64::from(!follows || last.is_some_and(|last| last > number));
        }
        let acknowledged = record.acknowledged.iter();
        anomalies.lost =
            acknowledged.filter(|(name, at)| found.get(name) != Some(at)).count() as u64;
        anomalies
    }

    fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Anomalies {
    pub(super) fn is_empty(self) -> bool {
        self == Self::default()
    }

    pub(super) fn and(self, other: Self) -> Self {
        Self {
            lost: self.lost.max(other.lost),
            duplicated: self.duplicated.max(other.duplicated),
            reordered: self.reordered.max(other.reordered),
            never_sent: self.never_sent.max(other.never_sent),
        }
    }
}

pub(super) fn text((sender, number): MessageKey) -> String {
    format!("{sender} {number}")
}

fn name(message: &Message) -> Option<MessageKey> {
    let (sender, number) = message.text.as_deref()?.split_once(' ')?;
    Some((sender.parse().ok()?, number.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(seq: u64, name: MessageKey) -> Message {
        let time = format!("2026-01-01T00:00:{seq:02}Z");
        let json = serde_json::json!({
            "id": (seq + 10).to_string(), "conversation": "#general", "seq": seq, "author": "owner",
            "time": time, "text": text(name),
        });
        serde_json::from_value(json).unwrap()
    }

    /// Returns a call log in which one sender's messages were acknowledged with these sequence numbers.
    fn log_acknowledging(seqs: &[u64]) -> CallLog {
        let call_log = CallLog::default();
        for (number, seq) in (0..).zip(seqs) {
            call_log.send_begins((1, number));
            call_log.send_returns((1, number), &message(*seq, (1, number)));
        }
        call_log
    }

    #[test]
    fn matching_history_passes() {
        let history = [message(1, (1, 0)), message(2, (1, 1))];
        assert!(log_acknowledging(&[1, 2]).compare(&history).is_empty());
        assert_eq!(log_acknowledging(&[1, 2]).check(), Vec::<String>::new());
    }

    #[test]
    fn subscriber_gaps_and_repeats_are_detected() {
        let call_log = CallLog::default();
        call_log.record_delivery(1, &message(1, (1, 0)));
        call_log.record_delivery(1, &message(2, (1, 1)));
        assert_eq!(call_log.check(), Vec::<String>::new());
        call_log.record_delivery(1, &message(2, (1, 1)));
        call_log.record_delivery(1, &message(4, (1, 3)));
        assert_eq!(
            call_log.check(),
            ["subscriber 1 received 2 after 2", "subscriber 1 received 4 after 2"]
        );
        assert!(call_log.all_received(4) && !call_log.all_received(5));
    }

    #[test]
    fn every_kind_of_anomaly_is_counted() {
        let lost = log_acknowledging(&[1, 2]).compare(&[message(1, (1, 0))]);
        assert_eq!(lost, Anomalies { lost: 1, ..Anomalies::default() });
        let twice = [message(1, (1, 0)), message(2, (1, 1)), message(3, (1, 1))];
        assert_eq!(
            log_acknowledging(&[1, 3]).compare(&twice),
            Anomalies { duplicated: 1, ..Anomalies::default() }
        );
        let swapped = [message(1, (1, 1)), message(2, (1, 0))];
        assert_eq!(
            log_acknowledging(&[2, 1]).compare(&swapped),
            Anomalies { reordered: 1, ..Anomalies::default() }
        );
        assert_eq!(log_acknowledging(&[2, 1]).check().len(), 1);
        let gap = [message(1, (1, 0)), message(3, (1, 1))];
        assert_eq!(
            log_acknowledging(&[1, 3]).compare(&gap),
            Anomalies { reordered: 1, ..Anomalies::default() }
        );
        let history = [message(1, (1, 0)), message(2, (2, 0))];
        assert_eq!(
            log_acknowledging(&[1]).compare(&history),
            Anomalies { never_sent: 1, ..Anomalies::default() }
        );
    }
}
