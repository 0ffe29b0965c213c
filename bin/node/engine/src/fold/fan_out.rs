//! The subscribers' side of the fold: subscribing, polling events and digests, and the tasks that pace wakeups.
//!
//! Invariant: a subscriber gets a digest only after the events up to the digest's indexes that were not deferred.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use chat::AccountId;
use tokio::{
    task::yield_now,
    time::{Instant, sleep},
};

use super::{
    BufferedEvent, Fold, Lagged, Subscriber,
    digests::{Digest, Topic},
    subscribers::{Recipients, Wakeup},
};

/// Interval at which batches are checked for the end of their pause.
const SEAL_INTERVAL: Duration = Duration::from_millis(250);
/// Subscribers woken at a time, for digests or from the backlog.
const SLICE: usize = 32;
/// Pause between two slices for digests, which leaves most of the CPU to messages.
const SLICE_PAUSE: Duration = Duration::from_millis(10);

/// A subscriber missed digests that are no longer buffered.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) struct MissedDigests;

impl Fold {
    /// Subscribes `account` to events after `cursor`. With `settled`, the subscriber gets digests in place of the
    /// deferred events after that index.
    pub(crate) fn subscribe(
        &self,
        account: AccountId,
        cursor: u64,
        settled: Option<u64>,
    ) -> Subscriber {
        self.progress().subscribers.open(account, cursor, settled)
    }

    /// Removes a subscription.
    pub(crate) fn unsubscribe(&self, subscriber: &Subscriber) {
        self.progress().subscribers.close(subscriber);
    }

    /// Returns up to `count_max` events after `cursor` that may be visible to the subscriber, and advances `cursor`
    /// past them. Returns `None` if nothing has concerned the account since the last call.
    ///
    /// # Errors
    /// Some of the events are no longer buffered.
    pub(crate) fn poll_events(
        &self,
        subscriber: &Subscriber,
        cursor: &mut u64,
        count_max: usize,
    ) -> Result<Option<Vec<BufferedEvent>>, Lagged> {
        let Some(first) = subscriber.first() else { return Ok(None) };
        let progress = self.progress();
        let after = first.saturating_sub(1).max(*cursor);
        let (events, upto) = progress.events.visible_in(
            after + 1..=subscriber.last(),
            subscriber.account(),
            subscriber.settled().is_some(),
            count_max,
        )?;
        let upto = upto.unwrap_or_else(|| progress.applied.max(after));
        *cursor = upto;
        let is_more = upto < progress.applied;
        subscriber.mark_polled(is_more.then_some(upto + 1));
        Ok(Some(events))
    }

    /// Returns the index up to which the subscriber has received everything that is not deferred, or `None` if events
    /// are pending.
    pub(crate) fn delivered_upto(&self, subscriber: &Subscriber) -> Option<u64> {
        let progress = self.progress();
        subscriber.first().is_none().then_some(progress.applied)
    }

    /// Returns the subscriber's next digest, unless there is none or pending events must precede it.
    ///
    /// # Errors
    /// Digests were evicted before the subscriber read them. The next call continues with the remaining ones.
    pub(crate) fn poll_digest(
        &self,
        subscriber: &mut Subscriber,
    ) -> Result<Option<Arc<Digest>>, MissedDigests> {
        let Some((next, settled)) = subscriber.next_digest().zip(subscriber.settled()) else {
            return Ok(None);
        };
        let progress = self.progress();
        let digests = &progress.digests;
        if next < digests.oldest() && settled < digests.evicted() {
            subscriber.mark_digests_read(digests.oldest(), digests.newest());
            return Err(MissedDigests);
        }
        let digest = digests.starting_at(next).find(|digest| digest.last > settled);
        let events_from = subscriber.first().unwrap_or(u64::MAX);
        if digest.is_some_and(|digest| events_from <= digest.last.max(digest.settled)) {
            return Ok(None);
        }
        let read = digest.map_or_else(|| digests.newest(), |digest| digest.number);
        subscriber.mark_digests_read(read + 1, digests.newest());
        Ok(digest.cloned())
    }

    /// Wakes the subscribers in the backlog, and lets all other ready tasks run after each slice. Never returns.
    pub(crate) async fn wake_backlog(&self) {
        loop {
            let slice = self.progress().backlog.take(SLICE);
            if slice.is_empty() {
                self.publisher.postponed.notified().await;
            }
            slice.iter().for_each(|wakeup| wakeup.wake());
            yield_now().await;
        }
    }

    /// Seals digests when they are due, and wakes their recipients a few at a time. Never returns.
    pub(crate) async fn announce_digests(&self) {
        let mut first = 1;
        loop {
            let (recipients, newest) = self.seal_digests(first);
            for slice in recipients.chunks(SLICE) {
                slice.iter().for_each(|wakeup| wakeup.wake_for_digest(first));
                sleep(SLICE_PAUSE).await;
            }
            first = newest + 1;
            sleep(SEAL_INTERVAL).await;
            if self.progress().digests.is_idle() {
                self.publisher.deferred.notified().await;
            }
        }
    }

    /// Seals the batches that are due. Returns the recipients of the digests from number `first` on, and the number of
    /// the newest digest.
    fn seal_digests(&self, first: u64) -> (Vec<Arc<Wakeup>>, u64) {
        let state = self.state();
        let mut progress = self.progress();
        let applied = progress.applied;
        progress.digests.seal_due(Instant::now(), applied);
        let digests = &progress.digests;
        let audience = |digest: &Arc<Digest>| match digest.topic {
            Topic::Reactions { conversation, .. } | Topic::Members(conversation) => {
                Recipients::Members(conversation)
            }
            Topic::People => Recipients::Everyone,
        };
        let mut audiences: BTreeSet<_> = digests.starting_at(first).map(audience).collect();
        if first < digests.oldest() || audiences.contains(&Recipients::Everyone) {
            audiences = [Recipients::Everyone].into();
        }
        (progress.subscribers.coalescing(&state, audiences), digests.newest())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        fold::digests::{BUFFERED_CHANGES_MAX, Change},
        test_log,
    };

    fn fold() -> Fold {
        test_log::fold_at(chat::State::new(chat::Genesis::default()))
    }

    /// Defers one change for each index up to `last`, seals them, and returns the subscribers to wake.
    fn defer(fold: &Fold, last: u64) -> Vec<Arc<Wakeup>> {
        for index in 1..=last {
            let change = Change { account: AccountId(index), emoji: String::new() };
            fold.progress().digests.push(index, Topic::People, change);
        }
        fold.progress().applied = last;
        fold.seal_digests(1).0
    }

    #[test]
    fn a_digest_waits_for_earlier_events_and_is_read_once() {
        let fold = fold();
        let mut subscriber = fold.subscribe(AccountId(1), 0, Some(0));
        let _plain = fold.subscribe(AccountId(1), 0, None);
        let wakeups = defer(&fold, 5);
        assert_eq!(wakeups.len(), 1);
        assert!(fold.poll_digest(&mut subscriber).unwrap().is_none());
        fold.poll_events(&subscriber, &mut 0, 1).unwrap();
        assert_eq!(fold.poll_digest(&mut subscriber).unwrap().unwrap().settled, 5);
        wakeups[0].wake_for_digest(1);
        assert!(fold.poll_digest(&mut subscriber).unwrap().is_none());
        assert_eq!(subscriber.next_digest(), None);
    }

    #[test]
    fn a_subscriber_learns_once_that_it_has_missed_an_evicted_digest() {
        let (fold, last) = (fold(), BUFFERED_CHANGES_MAX as u64 + 1);
        let mut live = fold.subscribe(AccountId(1), last, Some(0));
        assert!(fold.poll_digest(&mut live).unwrap().is_none());
        defer(&fold, last)[0].wake_for_digest(1);
        let evicted = fold.progress().digests.evicted();
        let resumed = |settled| fold.subscribe(AccountId(1), last, Some(settled));
        for mut subscriber in [live, resumed(evicted - 1)] {
            assert_eq!(fold.poll_digest(&mut subscriber).unwrap_err(), MissedDigests);
            assert_eq!(fold.poll_digest(&mut subscriber).unwrap().unwrap().first, evicted + 1);
        }
        assert_eq!(fold.poll_digest(&mut resumed(evicted)).unwrap().unwrap().first, evicted + 1);
    }
}
