//! The subscriber list. An entry wakes only the subscribers that it concerns, which are usually few.
//!
//! Invariant: once an entry that may concern an account is applied, each subscriber of that account is woken, at
//! once or from the fold's backlog, and records the first such entry until it fetches its events.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    task::Waker,
};

use chat::{AccountId, ConversationId, Event, State};
use futures_util::task::AtomicWaker;

/// Sentinel for "no pending entry".
const NONE: u64 = u64::MAX;

/// The limits on an entry's recipients that hold regardless of later changes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Audience {
    /// The only two accounts that the entry can ever concern, or `None` if there may be others.
    pub(super) only_for: Option<[AccountId; 2]>,
    /// Set if coalescing subscribers get a digest in place of the event, except those of this account.
    pub(super) deferred_except: Option<AccountId>,
}

/// A set of accounts whose subscribers are woken.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Recipients {
    Account(AccountId),
    Members(ConversationId),
    Everyone,
}

/// A subscriber's handle.
#[derive(Debug)]
pub(crate) struct Subscriber {
    account: AccountId,
    /// Set if the subscriber coalesces: it needs digests of the deferred events after this index.
    settled: Option<u64>,
    /// The digests before this number were read.
    unread_digest: u64,
    wakeup: Arc<Wakeup>,
}

/// All subscribers. Those that coalesce are listed apart, so that a deferred event costs nothing for each of them.
#[derive(Debug, Default)]
pub(crate) struct Subscribers {
    plain: ByAccount,
    coalescing: ByAccount,
}

#[derive(Debug, Default)]
struct ByAccount(BTreeMap<AccountId, Vec<Arc<Wakeup>>>);

/// A subscriber's wakeup state, which it polls without a lock.
#[derive(Debug)]
pub(crate) struct Wakeup {
    /// The first pending entry that may concern the subscriber, or [`NONE`].
    first: AtomicU64,
    /// Upper limit of the entries that concern the subscriber.
    last: AtomicU64,
    /// The number of the first pending digest that may concern the subscriber, or [`NONE`].
    digest: AtomicU64,
    /// Whether the subscriber has pending entries but waits in the backlog to be woken.
    is_postponed: AtomicBool,
    /// Whether the backlog has an entry for the subscriber, which may have been woken since.
    is_listed: AtomicBool,
    waker: AtomicWaker,
}

/// The subscribers that wait to be woken for an entry with a large audience. Waking them all at once would queue the
/// deliveries of later messages behind theirs. A subscriber leaves it early if an entry with a small audience concerns it.
#[derive(Debug, Default)]
pub(super) struct Backlog(VecDeque<Arc<Wakeup>>);

impl Backlog {
    /// Adds the subscribers that are not listed yet, which limits the backlog to the number of subscribers.
    pub(super) fn extend(&mut self, wakeups: impl Iterator<Item = Arc<Wakeup>>) {
        for wakeup in wakeups {
            wakeup.is_postponed.store(true, Ordering::Relaxed);
            if !wakeup.is_listed.swap(true, Ordering::Relaxed) {
                self.0.push_back(wakeup);
            }
        }
    }

    /// Removes and returns up to `count` subscribers, oldest first.
    pub(super) fn take(&mut self, count: usize) -> Vec<Arc<Wakeup>> {
        let wakeups: Vec<_> = self.0.drain(..count.min(self.0.len())).collect();
        for wakeup in &wakeups {
            wakeup.is_postponed.store(false, Ordering::Relaxed);
            wakeup.is_listed.store(false, Ordering::Relaxed);
        }
        wakeups
    }
}

impl Audience {
    pub(super) fn may_include(self, account: AccountId, is_coalescing: bool) -> bool {
        self.only_for.is_none_or(|only| only.contains(&account))
            && !(is_coalescing && self.deferred_except.is_some_and(|own| own != account))
    }
}

impl Subscriber {
    pub(crate) const fn account(&self) -> AccountId {
        self.account
    }

    pub(super) const fn settled(&self) -> Option<u64> {
        self.settled
    }

    /// Returns the number of the first pending digest that may concern the subscriber.
    pub(crate) fn next_digest(&self) -> Option<u64> {
        let next = self.wakeup.digest.load(Ordering::Acquire);
        (next != NONE).then(|| next.max(self.unread_digest))
    }

    /// Records that the digests from number `next` up to `newest` remain. No digest may be sealed during the call.
    pub(super) fn mark_digests_read(&mut self, next: u64, newest: u64) {
        self.unread_digest = next;
        self.wakeup.digest.store(if next <= newest { next } else { NONE }, Ordering::Release);
    }

    /// Returns the first pending entry that may concern the subscriber.
    pub(crate) fn first(&self) -> Option<u64> {
        let first = self.wakeup.first.load(Ordering::Acquire);
        (first != NONE).then_some(first)
    }

    /// Returns the upper limit of the pending entries. No entry may be published during the call.
    pub(crate) fn last(&self) -> u64 {
        self.wakeup.last.load(Ordering::Relaxed)
    }

    /// Records that the remaining events start at `first`. No entry may be published during the call.
    pub(crate) fn mark_polled(&self, first: Option<u64>) {
        self.wakeup.first.store(first.unwrap_or(NONE), Ordering::Release);
    }

    /// Registers the task to wake. Earlier wakeups are not repeated, so check [`first`](Self::first) afterwards.
    pub(crate) fn register_waker(&self, waker: &Waker) {
        self.wakeup.waker.register(waker);
    }
}

impl Subscribers {
    /// Adds a subscriber for events after `cursor`. It coalesces if it has a `settled` index.
    pub(crate) fn open(
        &mut self,
        account: AccountId,
        cursor: u64,
        settled: Option<u64>,
    ) -> Subscriber {
        let wakeup = Arc::new(Wakeup {
            first: AtomicU64::new(cursor.saturating_add(1)),
            last: AtomicU64::new(u64::MAX),
            digest: AtomicU64::new(if settled.is_some() { 0 } else { NONE }),
            is_postponed: AtomicBool::new(false),
            is_listed: AtomicBool::new(false),
            waker: AtomicWaker::new(),
        });
        let subscriber = Subscriber { account, settled, unread_digest: 0, wakeup };
        self.list_of(&subscriber).entry(account).or_default().push(Arc::clone(&subscriber.wakeup));
        subscriber
    }

    pub(crate) fn close(&mut self, subscriber: &Subscriber) {
        let list = self.list_of(subscriber);
        let Some(wakeups) = list.get_mut(&subscriber.account) else { return };
        wakeups.retain(|wakeup| !Arc::ptr_eq(wakeup, &subscriber.wakeup));
        if wakeups.is_empty() {
            list.remove(&subscriber.account);
        }
    }

    const fn list_of(
        &mut self,
        subscriber: &Subscriber,
    ) -> &mut BTreeMap<AccountId, Vec<Arc<Wakeup>>> {
        if subscriber.settled.is_some() { &mut self.coalescing.0 } else { &mut self.plain.0 }
    }

    /// Marks entry `index` as pending for the subscribers that it may concern. Adds those that need waking to
    /// `wakeups`.
    pub(super) fn notify(
        &self,
        state: &State,
        index: u64,
        event: Option<&Event>,
        audience: Audience,
        wakeups: &mut Vec<Arc<Wakeup>>,
    ) {
        let (recipients, also) =
            match (audience.only_for, event.and_then(|it| state.conversation_audience(it))) {
                (Some([one, other]), _) => (Recipients::Account(one), Some(other)),
                (None, Some((conversation, also))) => (Recipients::Members(conversation), also),
                (None, None) => (Recipients::Everyone, None),
            };
        let mut mark_pending = |wakeup: &Arc<Wakeup>| wakeup.mark_pending(index, wakeups);
        let coalescing = audience.deferred_except.map_or(recipients, Recipients::Account);
        for (list, recipients) in [(&self.plain, recipients), (&self.coalescing, coalescing)] {
            list.for_each(state, recipients, &mut mark_pending);
            if let Some(also) = also {
                list.of(also).iter().for_each(&mut mark_pending);
            }
        }
    }

    /// Returns the coalescing subscribers that are in any of the `audiences`, each once.
    pub(super) fn coalescing(
        &self,
        state: &State,
        audiences: impl IntoIterator<Item = Recipients>,
    ) -> Vec<Arc<Wakeup>> {
        let mut wakeups = Vec::new();
        for recipients in audiences {
            self.coalescing.for_each(state, recipients, |wakeup| wakeups.push(Arc::clone(wakeup)));
        }
        wakeups.sort_unstable_by_key(Arc::as_ptr);
        wakeups.dedup_by_key(|wakeup| Arc::as_ptr(wakeup));
        wakeups
    }
}

impl ByAccount {
    fn of(&self, account: AccountId) -> &[Arc<Wakeup>] {
        self.0.get(&account).map_or(&[], Vec::as_slice)
    }

    fn for_each(&self, state: &State, recipients: Recipients, visit: impl FnMut(&Arc<Wakeup>)) {
        match recipients {
            Recipients::Account(account) => self.of(account).iter().for_each(visit),
            // Walk the shorter of the two lists.
            Recipients::Members(id) if state.member_count(id) <= self.0.len() => {
                state.member_ids(id).flat_map(|member| self.of(member)).for_each(visit);
            }
            Recipients::Members(id) => {
                let members = self.0.iter().filter(|(account, _)| state.is_member(**account, id));
                members.flat_map(|(_, wakeups)| wakeups).for_each(visit);
            }
            Recipients::Everyone => self.0.values().flatten().for_each(visit),
        }
    }
}

impl Wakeup {
    fn mark_pending(self: &Arc<Self>, index: u64, wakeups: &mut Vec<Arc<Self>>) {
        self.last.store(index, Ordering::Relaxed);
        if self.first.load(Ordering::Acquire) == NONE {
            self.first.store(index, Ordering::Release);
        } else if !self.is_postponed.load(Ordering::Relaxed) {
            return;
        }
        self.is_postponed.store(false, Ordering::Relaxed);
        wakeups.push(Arc::clone(self));
    }

    /// Marks the digests from this number on as pending, and wakes the subscriber.
    pub(super) fn wake_for_digest(&self, number: u64) {
        self.digest.fetch_min(number, Ordering::AcqRel);
        self.wake();
    }

    pub(crate) fn wake(&self) {
        self.waker.wake();
    }
}

#[cfg(test)]
mod tests {
    use chat::{Action, Body, Command, Register, RequestId, SessionId};

    use super::*;

    const ANN: AccountId = AccountId(1);
    const BOB: AccountId = AccountId(2);
    const CARL: AccountId = AccountId(3);

    #[test]
    fn only_affected_subscribers_are_woken_and_only_once() {
        let (state, mut subscribers) =
            (State::new(chat::Genesis::default()), Subscribers::default());
        let only_for = |two| Audience { only_for: Some(two), deferred_except: None };
        let [ann, bob, again, carl] =
            [ANN, BOB, BOB, CARL].map(|account| subscribers.open(account, 4, None));
        for subscriber in [&ann, &bob, &again, &carl] {
            assert_eq!(subscriber.first(), Some(5), "no subscriber has polled yet");
            subscriber.mark_polled(None);
        }
        let mut wakeups = Vec::new();
        subscribers.notify(&state, 7, None, only_for([ANN, BOB]), &mut wakeups);
        subscribers.notify(&state, 8, None, only_for([BOB, BOB]), &mut wakeups);
        assert_eq!(wakeups.len(), 3);
        let firsts = [&ann, &bob, &again, &carl].map(Subscriber::first);
        assert_eq!(firsts, [Some(7), Some(7), Some(7), None]);
        assert_eq!([&ann, &bob].map(Subscriber::last), [7, 8]);
        bob.mark_polled(None);
        again.mark_polled(None);
        subscribers.close(&again);
        subscribers.notify(&state, 9, None, Audience::default(), &mut wakeups);
        assert_eq!(wakeups.len(), 5, "subscribers with pending entries are not woken again");
        let firsts = [&ann, &bob, &again, &carl].map(Subscriber::first);
        assert_eq!(firsts, [Some(7), Some(9), None, Some(9)]);
    }

    /// Returns a state in which Ann, Bob and Carl exist, and the channel that Ann and Bob are in.
    fn state_with_channel() -> (State, ConversationId) {
        let mut state = State::new(chat::Genesis::default());
        let register = |number: u8| {
            let (name, password_hash) = (format!("user{number}"), "$unused".to_owned());
            let token_hash = crate::genesis::token_hash(&name);
            Body::Register(Register { name, password_hash, invite: None, token_hash })
        };
        let act = |account: AccountId, action| Body::Act {
            account,
            session: SessionId(account.0),
            action,
        };
        let create =
            Action::CreateChannel { name: "all".to_owned(), private: false, topic: String::new() };
        let join = Action::Join { channel: "all".to_owned() };
        let bodies = [register(1), register(2), register(3), act(ANN, create), act(BOB, join)];
        for (index, body) in (1..).zip(bodies) {
            let command = Command::new(RequestId::new(1, index.into()), body);
            state.apply(index, 1_000, &command).outcome.unwrap();
        }
        (state, ConversationId(4))
    }

    #[test]
    fn a_channel_event_wakes_only_members_and_a_deferred_one_only_those_who_need_it_now() {
        let (state, conversation) = state_with_channel();
        let event = Event::Reaction { index: 9, conversation, seq: 1, account: ANN };
        // The two cases have more subscribers than members, and fewer.
        for (accounts, members) in [(&[ANN, BOB, CARL][..], &[ANN, BOB][..]), (&[CARL], &[])] {
            let woken = |settled, deferred_except| -> Vec<_> {
                let mut subscribers = Subscribers::default();
                let all: Vec<_> =
                    accounts.iter().map(|it| subscribers.open(*it, 8, settled)).collect();
                all.iter().for_each(|subscriber| subscriber.mark_polled(None));
                let audience = Audience { only_for: None, deferred_except };
                subscribers.notify(&state, 9, Some(&event), audience, &mut Vec::new());
                all.iter().filter(|it| it.first().is_some()).map(Subscriber::account).collect()
            };
            assert_eq!(woken(None, None), members);
            assert_eq!(woken(Some(8), None), members);
            assert_eq!(woken(None, Some(ANN)), members);
            assert_eq!(woken(Some(8), Some(ANN)), members[..members.len().min(1)]);
        }
    }
}
