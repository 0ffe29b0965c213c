//! The scheduled items of all accounts, with their indexes and checkpoint sections.

use alloc::{collections::BTreeSet, vec::Vec};
use core::ops::Bound;

use super::{Destination, Ending, Repeat, Scheduled, ScheduledId};
use crate::{
    AccountId, ConversationId, SessionId, State,
    checkpoint::section::{Section, all, item},
    persistent_map::Map,
    push::due::IndexRange,
};

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Schedules {
    pub(super) items: Map<(AccountId, ScheduledId), Scheduled>,
    /// The rule of each item that repeats, and the time that its author chose.
    pub(super) repeats: Map<(AccountId, ScheduledId), (Repeat, u64)>,
    /// The authors of the pending messages that have posted before, by their conversation.
    pub(super) posted: Map<(ConversationId, ScheduledId), AccountId>,
    /// The pending items, by time.
    pub(super) pending: Map<(u64, ScheduledId), AccountId>,
    /// Reminders and failures, which notify their author: the log time and the author, by the index at which they ended.
    pub(crate) alerts: Map<u64, (u64, AccountId)>,
    /// Whether the state is from a backup, and its overdue messages have not been held yet.
    pub(super) is_restored: bool,
}

impl Schedules {
    fn of(&self, account: AccountId) -> impl Iterator<Item = (ScheduledId, Scheduled)> {
        let from = self.items.after(Bound::Included(&(account, 0)));
        from.take_while(move |((of, _), _)| *of == account).map(|((_, id), item)| (*id, *item))
    }

    /// Adds or replaces an item. A reminder keeps its rule while it is pending. A message always does, so that it
    /// repeats again once its author resumes it.
    pub(super) fn insert(&mut self, account: AccountId, id: ScheduledId, item: Scheduled) {
        let repeat = self
            .repeats
            .remove(&(account, id))
            .filter(|_| item.ended.is_none() || item.to.is_some());
        self.remove(account, id);
        if let Some(repeat) = repeat {
            self.repeats.insert((account, id), repeat);
        }
        self.items.insert((account, id), item);
        match item.ended {
            None => {
                self.pending.insert((item.due_us, id), account);
                if let (Some(Destination::Conversation(to)), Some(_)) = (item.to, item.last_post) {
                    self.posted.insert((to, id), account);
                }
            }
            // One entry can hold many messages, and it usually ends the push subscriptions too.
            Some((.., Ending::Held)) => {}
            Some((index, time_us, _)) => {
                self.alerts.insert(index, (time_us, account));
            }
        }
    }

    pub(super) fn remove(&mut self, account: AccountId, id: ScheduledId) {
        let Some(item) = self.items.remove(&(account, id)) else { return };
        self.pending.remove(&(item.due_us, id));
        if let Some(Destination::Conversation(to)) = item.to {
            self.posted.remove(&(to, id));
        }
        self.repeats.remove(&(account, id));
        // A held item has no alert. A restore can hold it under the index of another item's alert.
        if let Some((index, _, Ending::Reminded | Ending::Failed(_))) = item.ended {
            self.alerts.remove(&index);
        }
    }

    /// Removes the selected items of an account, and returns whether there were any.
    pub(crate) fn remove_of(
        &mut self,
        account: AccountId,
        is_selected: impl Fn(ScheduledId, &Scheduled) -> bool,
    ) -> bool {
        let selected: Vec<_> =
            self.of(account).filter(|(id, item)| is_selected(*id, item)).collect();
        for (id, _) in &selected {
            self.remove(account, *id);
        }
        !selected.is_empty()
    }

    /// Without pending items nothing is marked, so that older releases can still restore the backup.
    pub(crate) const fn mark_restored(&mut self) {
        self.is_restored = self.pending.len() > 0;
    }

    /// The entries that hold the texts, with their authors. A repeating reminder shares one with its last occurrence.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (u64, AccountId)> {
        BTreeSet::from_iter(self.items.iter().map(|((account, _), item)| (item.revision, *account)))
            .into_iter()
    }
}

impl State {
    /// An account's items, oldest first.
    pub fn scheduled_by(
        &self,
        account: AccountId,
    ) -> impl Iterator<Item = (ScheduledId, Scheduled)> {
        self.scheduled.of(account)
    }

    /// One of an account's items.
    #[must_use]
    pub fn scheduled_item(&self, account: AccountId, id: ScheduledId) -> Option<Scheduled> {
        self.scheduled.items.get(&(account, id)).copied()
    }

    /// The accounts that were reminded, or whose message failed, in `range`.
    pub fn alerted(&self, range: IndexRange) -> impl Iterator<Item = AccountId> {
        let from = self.scheduled.alerts.after(Bound::Excluded(&range.after));
        from.take_while(move |(index, _)| **index <= range.upto).map(|(_, (_, account))| *account)
    }
}

pub(crate) const SCHEDULED: Section = Section {
    tag: 70,
    name: "scheduled",
    items: |state| all(state.scheduled.items.iter()),
    load: |state, bytes| {
        let ((account, id), scheduled) = item::<((AccountId, ScheduledId), Scheduled)>(bytes)?;
        let is_valid =
            state.accounts.get(account).is_some() && id.max(scheduled.revision) <= state.applied();
        is_valid.then(|| state.scheduled.insert(account, id, scheduled))
    },
    check: |state, policy| {
        for &(account, id) in state.scheduled.items.keys() {
            policy.require((account, id), "deleted_account", state.is_undeleted(account));
        }
    },
};

pub(crate) const RESTORED: Section = Section {
    tag: 71,
    name: "scheduled_restored",
    items: |state| all(state.scheduled.is_restored.then_some(true).into_iter()),
    load: |state, bytes| item::<bool>(bytes)?.then(|| state.scheduled.is_restored = true),
    check: |_, _| {},
};

pub(crate) const SESSIONS: Section = Section {
    tag: 73,
    name: "scheduled_sessions",
    items: |state| {
        all(state.scheduled.items.iter().filter_map(|(key, it)| Some((key, it.session?))))
    },
    load: |state, bytes| {
        let (key, session) = item::<((AccountId, ScheduledId), SessionId)>(bytes)?;
        state.scheduled.items.get_mut(&key)?.session = Some(session);
        Some(())
    },
    check: |_, _| {},
};
