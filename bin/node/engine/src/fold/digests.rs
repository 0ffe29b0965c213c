//! Coalescing of minor events with a large audience: reactions, joins and profile changes.
//!
//! Such an event is deferred: its change joins the open batch of its topic. A batch is sealed into a `Digest` at
//! once if the topic was quiet, and otherwise with exponential backoff. A digest records only which entries changed.
//! Their values are read from the state when it is sent, so repeating or delaying a digest is harmless.
//!
//! Invariants:
//! - whether an event is deferred depends only on the replicated state, so a client can resume on any node;
//! - every deferred event up to a digest's `settled` index is in that digest or in an earlier one.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use chat::State;
pub use machine::SMALL_AUDIENCE_MAX;
pub(crate) use machine::{Change, Topic};
use tokio::time::Instant;

/// Maximum changes in a digest, which keeps its frame within the smallest write buffer. A full batch is sealed at once.
const DIGEST_CHANGES_MAX: usize = 256;
/// Maximum changes in all buffered digests. A subscriber that misses an evicted digest must reload its state.
pub(super) const BUFFERED_CHANGES_MAX: usize = 16_384;
/// Maximum topics with a backoff. A change to any other topic is sealed at once.
const TOPICS_MAX: usize = 1_024;
/// The pause after a topic's first digest. It doubles with each further one.
const PAUSE_MIN: Duration = Duration::from_secs(1);
/// The longest pause. A topic that has no change for this long after a pause starts over.
const PAUSE_MAX: Duration = Duration::from_secs(16);

/// The changes to one topic over some time.
#[derive(Debug)]
pub(crate) struct Digest {
    /// The position among this node's digests.
    pub(crate) number: u64,
    pub(crate) topic: Topic,
    pub(crate) changes: BTreeSet<Change>,
    /// The index of the oldest event in the digest.
    pub(crate) first: u64,
    /// The index of the newest event in the digest.
    pub(super) last: u64,
    /// The index up to which no event was still deferred once the digest was sealed.
    pub(crate) settled: u64,
}

/// The open batches and the buffer of recent digests, shared by all subscribers.
#[derive(Debug, Default)]
pub(super) struct Digests {
    topics: BTreeMap<Topic, Throttle>,
    /// The index of the first event of each open batch.
    open_since: BTreeSet<u64>,
    buffer: VecDeque<Arc<Digest>>,
    buffered_changes: usize,
    /// The number of the newest digest. The first has number 1.
    newest: u64,
    /// The index of the newest event that was evicted.
    evicted: u64,
}

/// A topic's open batch and backoff.
#[derive(Debug, Default)]
struct Throttle {
    batch: Option<Batch>,
    /// The end of the current pause, if there was a digest.
    paused_until: Option<Instant>,
    pause: Duration,
}

#[derive(Debug)]
struct Batch {
    first: u64,
    last: u64,
    changes: BTreeSet<Change>,
}

impl Digests {
    /// Creates an empty buffer that lacks the events before `state`. A small team has never had any.
    pub(super) fn after(state: &State) -> Self {
        let is_large = state.account_count() > SMALL_AUDIENCE_MAX;
        Self { evicted: if is_large { state.applied() } else { 0 }, ..Self::default() }
    }

    /// Adds the change of the newest event, at `index`.
    pub(super) fn push(&mut self, index: u64, topic: Topic, change: Change) {
        let mut batch = Batch { first: index, last: index, changes: BTreeSet::new() };
        if self.topics.len() == TOPICS_MAX && !self.topics.contains_key(&topic) {
            batch.changes.insert(change);
            return self.seal(topic, batch, index);
        }
        let throttle = self.topics.entry(topic).or_default();
        let batch = throttle.batch.get_or_insert(batch);
        batch.last = index;
        batch.changes.insert(change);
        self.open_since.insert(batch.first);
        if let Some(full) = throttle.batch.take_if(|it| it.changes.len() == DIGEST_CHANGES_MAX) {
            self.seal(topic, full, index);
        }
    }

    /// Seals the batches whose pause is over, and forgets quiet topics. `applied` is the newest published index.
    pub(super) fn seal_due(&mut self, now: Instant, applied: u64) {
        let mut due = Vec::new();
        self.topics.retain(|topic, throttle| {
            if throttle.paused_until.is_none_or(|until| until <= now) {
                let Some(batch) = throttle.batch.take() else {
                    return throttle.paused_until.is_some_and(|until| now < until + PAUSE_MAX);
                };
                throttle.pause = (throttle.pause * 2).clamp(PAUSE_MIN, PAUSE_MAX);
                throttle.paused_until = Some(now + throttle.pause);
                due.push((*topic, batch));
            }
            true
        });
        for (topic, batch) in due {
            self.seal(topic, batch, applied);
        }
    }

    fn seal(&mut self, topic: Topic, Batch { first, last, changes }: Batch, applied: u64) {
        self.open_since.remove(&first);
        let settled = self.open_since.first().map_or(applied, |oldest| oldest - 1);
        self.newest += 1;
        self.buffered_changes += changes.len();
        let digest = Digest { number: self.newest, topic, changes, first, last, settled };
        self.buffer.push_back(Arc::new(digest));
        while self.buffered_changes > BUFFERED_CHANGES_MAX
            && let Some(oldest) = self.buffer.pop_front()
        {
            self.buffered_changes -= oldest.changes.len();
            self.evicted = self.evicted.max(oldest.last);
        }
    }

    /// Whether no topic has an open batch or a backoff.
    pub(super) fn is_idle(&self) -> bool {
        self.topics.is_empty()
    }

    /// Returns the number of the newest digest.
    pub(super) const fn newest(&self) -> u64 {
        self.newest
    }

    /// Returns the index of the newest event that was evicted.
    pub(super) const fn evicted(&self) -> u64 {
        self.evicted
    }

    /// Returns the number of the oldest buffered digest.
    pub(super) fn oldest(&self) -> u64 {
        self.buffer.front().map_or(self.newest + 1, |digest| digest.number)
    }

    /// Returns the buffered digests from this number on.
    pub(super) fn starting_at(&self, number: u64) -> impl Iterator<Item = &Arc<Digest>> {
        self.buffer.range(self.buffer.partition_point(|digest| digest.number < number)..)
    }
}

#[cfg(test)]
mod tests {
    use chat::{AccountId, ConversationId};

    use super::*;

    const TICK: Duration = Duration::from_millis(250);

    const fn message(seq: u64) -> Topic {
        Topic::Reactions { conversation: ConversationId(1), seq }
    }

    /// Adds a change by an account that is named after the index.
    fn push(digests: &mut Digests, index: u64, topic: Topic) {
        digests.push(index, topic, Change { account: AccountId(index), emoji: String::new() });
    }

    #[test]
    fn a_thousand_changes_within_three_minutes_make_at_most_twenty_digests() {
        for seconds in [0, 1, 5, 20, 60, 120, 180] {
            let (mut digests, start) = (Digests::default(), Instant::now());
            let (spread, mut pushed) = (Duration::from_secs(seconds), 0);
            let mut elapsed = Duration::ZERO;
            while elapsed <= spread + PAUSE_MAX {
                while pushed < 1_000 && spread * pushed / 1_000 <= elapsed {
                    pushed += 1;
                    push(&mut digests, pushed.into(), message(1));
                }
                digests.seal_due(start + elapsed, pushed.into());
                elapsed += TICK;
            }
            assert!(digests.newest() <= 20, "{} in {seconds} s", digests.newest());
            assert_eq!(digests.buffered_changes, 1_000);
            assert_eq!(digests.buffer.back().unwrap().settled, 1_000);
        }
    }

    #[test]
    fn a_busy_topic_backs_off_alone_and_holds_back_the_settled_index() {
        let (mut digests, start) = (Digests::default(), Instant::now());
        let sealed = |digests: &Digests| -> Vec<_> {
            digests.starting_at(0).map(|digest| (digest.last, digest.settled)).collect()
        };
        push(&mut digests, 10, message(1));
        digests.seal_due(start, 11);
        push(&mut digests, 20, message(1));
        push(&mut digests, 30, message(2));
        digests.seal_due(start + TICK, 31);
        assert_eq!(sealed(&digests), [(10, 11), (30, 19)]);
        digests.seal_due(start + PAUSE_MIN, 40);
        assert_eq!(sealed(&digests), [(10, 11), (30, 19), (20, 40)]);
        digests.seal_due(start + PAUSE_MAX, 40);
        assert!(!digests.is_idle());
        digests.seal_due(start + PAUSE_MAX * 2, 40);
        assert!(digests.is_idle());
    }

    #[test]
    fn a_repeated_change_is_stored_once_and_a_full_batch_is_sealed() {
        let mut digests = Digests::default();
        let max = DIGEST_CHANGES_MAX as u64;
        for index in 1..max {
            push(&mut digests, index, Topic::People);
        }
        digests.push(max, Topic::People, Change { account: AccountId(1), emoji: String::new() });
        assert_eq!(digests.newest(), 0);
        push(&mut digests, max + 1, Topic::People);
        assert_eq!((digests.newest(), digests.buffered_changes), (1, DIGEST_CHANGES_MAX));
    }

    #[test]
    fn topic_and_buffer_limits_are_exact() {
        let mut digests = Digests::default();
        let (topics, buffered) = (TOPICS_MAX as u64, BUFFERED_CHANGES_MAX as u64);
        for index in 1..=topics + buffered {
            push(&mut digests, index, message(index));
        }
        assert_eq!((digests.topics.len(), digests.newest()), (TOPICS_MAX, buffered));
        assert_eq!((digests.oldest(), digests.evicted()), (1, 0));
        push(&mut digests, topics + buffered + 1, Topic::People);
        assert_eq!((digests.oldest(), digests.evicted()), (2, topics + 1));
        assert!(digests.starting_at(0).all(|digest| digest.settled == 0), "batches are open");
    }
}
