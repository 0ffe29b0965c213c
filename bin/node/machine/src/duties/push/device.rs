//! The queue of one device: for each conversation, the range of messages that it has not been notified of.

use std::{collections::BTreeMap, time::Duration};

use chat::push::due::IndexRange;

use super::{CONVERSATIONS_PER_DEVICE_MAX, RETRY_MAX, RETRY_MIN, Topic};

#[derive(Debug, Default)]
pub(crate) struct Device {
    conversations: BTreeMap<Topic, Pending>,
    /// Messages after this index are not in `conversations` yet. A full queue leaves them in the state.
    backlog: Option<u64>,
    failures: u32,
    retry_at: Duration,
    /// It is in the schedule's ready queue, or has a push in flight.
    pub(crate) is_busy: bool,
}

#[derive(Debug, Default)]
struct Pending {
    /// Empty while the entry only remembers `not_before`.
    range: IndexRange,
    not_before: Duration,
}

impl Pending {
    const fn has_messages(&self) -> bool {
        self.range.after < self.range.upto
    }
}

impl Device {
    /// Records that a message after this index may notify the device.
    pub(crate) fn add_backlog(&mut self, after: u64) {
        self.backlog.get_or_insert(after);
    }

    /// Drops the messages before `live`, and queues as much of the backlog within it as fits.
    pub(crate) fn update(
        &mut self,
        live: IndexRange,
        now: Duration,
        topics_in: impl FnOnce(IndexRange) -> Vec<(u64, Topic)>,
    ) {
        self.conversations.retain(|_, pending| {
            pending.range.after = pending.range.after.max(live.after);
            pending.has_messages() || now < pending.not_before
        });
        self.backlog =
            self.backlog.map(|after| after.max(live.after)).filter(|after| *after < live.upto);
        let Some(after) = self.backlog else { return };
        let mut free = CONVERSATIONS_PER_DEVICE_MAX - self.conversations.len();
        if free == 0 {
            return;
        }
        let mut topics = topics_in(IndexRange { after, ..live });
        topics.sort_unstable();
        // Cut all conversations at one index, so that the rest of the backlog repeats nothing.
        self.backlog = topics.iter().find_map(|&(first, topic)| {
            let slots = usize::from(!self.conversations.contains_key(&topic));
            let fits = slots <= free;
            free = free.saturating_sub(slots);
            (!fits).then(|| first - 1)
        });
        let upto = self.backlog.unwrap_or(live.upto);
        for (first, topic) in topics.into_iter().take_while(|(first, _)| *first <= upto) {
            let pending = self.conversations.entry(topic).or_default();
            let after = if pending.has_messages() { pending.range.after } else { first - 1 };
            pending.range = IndexRange { after, upto };
        }
    }

    /// The conversation with the oldest messages among those that may be pushed now.
    pub(crate) fn next(&self, now: Duration) -> Option<(Topic, IndexRange)> {
        (self.retry_at <= now).then_some(())?;
        let due =
            self.conversations.iter().filter(|(_, it)| it.has_messages() && it.not_before <= now);
        due.map(|(id, pending)| (*id, pending.range)).min_by_key(|(_, range)| range.after)
    }

    /// Records that a conversation's messages up to `upto` need no further push, and when its next one may go.
    pub(crate) fn settle(&mut self, conversation: Topic, upto: u64, not_before: Duration) {
        if let Some(pending) = self.conversations.get_mut(&conversation) {
            (pending.range.after, pending.not_before) = (pending.range.after.max(upto), not_before);
        }
    }

    pub(crate) const fn reset_back_off(&mut self) {
        self.failures = 0;
    }

    pub(crate) fn back_off(&mut self, at_least: Duration, now: Duration) {
        let delay = RETRY_MIN.saturating_mul(2_u32.saturating_pow(self.failures));
        self.retry_at = now + delay.max(at_least).min(RETRY_MAX);
        self.failures = self.failures.saturating_add(1);
    }

    pub(crate) const fn is_failing(&self) -> bool {
        self.failures > 0
    }

    /// The index up to which the device waits for nothing, or `None` if it waits for nothing at all.
    pub(crate) fn settled_upto(&self) -> Option<u64> {
        let waiting = self.conversations.values().filter(|pending| pending.has_messages());
        waiting.map(|pending| pending.range.after).chain(self.backlog).min()
    }

    pub(crate) fn is_idle(&self, now: Duration) -> bool {
        self.conversations.is_empty()
            && self.backlog.is_none()
            && !self.is_busy
            && self.retry_at <= now
    }
}
