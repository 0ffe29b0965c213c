//! The fold's listeners, and which of them an entry wakes: most entries concern few of many listeners.
//!
//! What always holds: after an entry that may concern an account was applied, each of the account's listeners has
//! been called and knows the first such entry, until it has fetched its events.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::Waker,
};

use chat::AccountId;
use futures_util::task::AtomicWaker;

/// No entry has this index.
const NONE: u64 = u64::MAX;

/// A listener's place among all of them.
#[derive(Debug)]
pub(crate) struct Ear {
    account: AccountId,
    call: Arc<Call>,
}

/// All listeners.
#[derive(Debug, Default)]
pub(crate) struct Ears(BTreeMap<AccountId, Vec<Arc<Call>>>);

/// How a listener is called. The listener reads this again and again, without a lock.
#[derive(Debug)]
pub(crate) struct Call {
    /// The first entry that may concern the listener since it last asked; [`NONE`] when there was none.
    first: AtomicU64,
    /// No later entry concerns the listener.
    last: AtomicU64,
    listener: AtomicWaker,
}

impl Ear {
    pub(crate) const fn account(&self) -> AccountId {
        self.account
    }

    /// The first entry that may concern the listener since it last asked.
    pub(crate) fn first(&self) -> Option<u64> {
        let first = self.call.first.load(Ordering::Acquire);
        (first != NONE).then_some(first)
    }

    /// No later entry concerns the listener. No entry is applied while this is asked.
    pub(crate) fn last(&self) -> u64 {
        self.call.last.load(Ordering::Relaxed)
    }

    /// The listener has asked, and its remaining events begin at `first`. No entry is applied meanwhile.
    pub(crate) fn heard(&self, first: Option<u64>) {
        self.call.first.store(first.unwrap_or(NONE), Ordering::Release);
    }

    /// Set the task to wake when the listener is called. Earlier calls are not repeated: look at
    /// [`first`](Self::first) after this.
    pub(crate) fn wakes(&self, listener: &Waker) {
        self.call.listener.register(listener);
    }
}

impl Ears {
    /// Add a listener to everything above `cursor`.
    pub(crate) fn open(&mut self, account: AccountId, cursor: u64) -> Ear {
        let (first, last) = (AtomicU64::new(cursor.saturating_add(1)), AtomicU64::new(u64::MAX));
        let call = Arc::new(Call { first, last, listener: AtomicWaker::new() });
        self.0.entry(account).or_default().push(Arc::clone(&call));
        Ear { account, call }
    }

    pub(crate) fn close(&mut self, ear: &Ear) {
        let Some(calls) = self.0.get_mut(&ear.account) else { return };
        calls.retain(|call| !Arc::ptr_eq(call, &ear.call));
        if calls.is_empty() {
            self.0.remove(&ear.account);
        }
    }

    /// The entry at `index` was applied, and concerns `only` these, or may concern everyone. The listeners that
    /// have to be woken are added to `calls`.
    pub(crate) fn call(
        &self,
        index: u64,
        only: Option<[AccountId; 2]>,
        calls: &mut Vec<Arc<Call>>,
    ) {
        let note = |call: &Arc<Call>| call.note(index, calls);
        match only {
            Some(two) => two.iter().filter_map(|one| self.0.get(one)).flatten().for_each(note),
            None => self.0.values().flatten().for_each(note),
        }
    }
}

impl Call {
    fn note(self: &Arc<Self>, index: u64, calls: &mut Vec<Arc<Self>>) {
        self.last.store(index, Ordering::Relaxed);
        if self.first.load(Ordering::Acquire) == NONE {
            self.first.store(index, Ordering::Release);
            calls.push(Arc::clone(self));
        }
    }

    /// Wake the listener.
    pub(crate) fn wake(&self) {
        self.listener.wake();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANN: AccountId = AccountId(1);
    const BOB: AccountId = AccountId(2);
    const CARL: AccountId = AccountId(3);

    #[test]
    fn only_those_whom_it_concerns_are_called_and_once() {
        let mut ears = Ears::default();
        let [ann, bob, again, carl] = [ANN, BOB, BOB, CARL].map(|who| ears.open(who, 4));
        for ear in [&ann, &bob, &again, &carl] {
            assert_eq!(ear.first(), Some(5), "nobody has asked yet");
            ear.heard(None);
        }
        let mut calls = Vec::new();
        ears.call(7, Some([ANN, BOB]), &mut calls);
        ears.call(8, Some([BOB, BOB]), &mut calls);
        assert_eq!(calls.len(), 3);
        let firsts = [&ann, &bob, &again, &carl].map(Ear::first);
        assert_eq!(firsts, [Some(7), Some(7), Some(7), None]);
        assert_eq!([&ann, &bob].map(Ear::last), [7, 8]);
        bob.heard(None);
        again.heard(None);
        ears.close(&again);
        ears.call(9, None, &mut calls);
        assert_eq!(calls.len(), 5, "those who know already need no call");
        let firsts = [&ann, &bob, &again, &carl].map(Ear::first);
        assert_eq!(firsts, [Some(7), Some(9), None, Some(9)]);
    }
}
