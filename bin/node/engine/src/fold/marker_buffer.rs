//! The recent read markers of each account. They outnumber all other events, so in the shared buffer one person's
//! reading would evict the events that another needs to resume.

use std::collections::{BTreeMap, VecDeque};

use chat::{AccountId, Event};

/// Maximum buffered markers of one account.
pub(super) const MARKERS_PER_ACCOUNT_MAX: usize = 256;

#[derive(Debug, Default)]
pub(super) struct MarkerBuffer(BTreeMap<AccountId, Markers>);

#[derive(Debug, Default)]
struct Markers {
    events: VecDeque<Event>,
    /// The index of the newest evicted marker.
    evicted: u64,
}

impl MarkerBuffer {
    /// Appends a marker, and evicts the account's markers up to the index `outdated` or beyond its limit.
    pub(super) fn push(&mut self, account: AccountId, marker: Event, outdated: u64) {
        let Markers { events, evicted } = self.0.entry(account).or_default();
        while let Some(oldest) = events.front().map(Event::index)
            && (oldest <= outdated || events.len() == MARKERS_PER_ACCOUNT_MAX)
        {
            *evicted = oldest;
            events.pop_front();
        }
        events.push_back(marker);
        events.shrink_to(4 * events.len());
    }

    /// Returns the index of the account's newest evicted marker, and its markers after `cursor`.
    pub(super) fn after(
        &self,
        account: AccountId,
        cursor: u64,
    ) -> (u64, impl Iterator<Item = &Event>) {
        let own = self.0.get(&account);
        let events = own.into_iter().flat_map(move |Markers { events, .. }| {
            events.range(events.partition_point(|event| event.index() <= cursor)..)
        });
        (own.map_or(0, |own| own.evicted), events)
    }
}
