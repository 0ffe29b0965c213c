//! The last rename of each channel. A message's entry names its channel as it was called then, so the check of
//! message bodies compares names only after that index.
//!
//! Renames are recorded from [`LEVEL_14`](crate::limits::LEVEL_14) on. Earlier ones are known only from the
//! audit log, which is trimmed.

use alloc::collections::BTreeMap;
use core::{iter, ops::Bound};

use crate::{
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::ConversationId,
    persistent_map::Map,
    state::State,
};

impl State {
    /// Records that the current entry renames a channel.
    pub(crate) fn record_rename(&mut self, id: ConversationId) {
        let index = self.applied();
        if let Some(renames) = &mut self.renames {
            renames.insert(id, index);
        }
    }

    pub(crate) fn forget_renames(&mut self, id: ConversationId) {
        if let Some(renames) = &mut self.renames {
            renames.remove(&id);
        }
    }

    /// Whether a channel may have been renamed after the entry at `index`.
    #[must_use]
    pub fn may_be_renamed(&self, id: ConversationId, index: u64) -> bool {
        if let Some(renames) = &self.renames {
            return renames.get(&id).is_some_and(|last| *last > index);
        }
        self.audited_changes(index).any(|(changed, _)| changed == id)
            || index < self.audit_complete_from()
    }

    /// Starts the record with the latest index at which each public channel may have been renamed so far.
    pub(crate) fn begin_recording_renames(&mut self) {
        if self.renames.is_some() {
            return;
        }
        let (complete_from, mut renames) = (self.audit_complete_from(), Map::new());
        let mut changed = BTreeMap::new();
        changed.extend(self.audited_changes(complete_from));
        for id in self.channels.values() {
            let last = changed.get(id).copied().unwrap_or(complete_from);
            if last > id.0 {
                renames.insert(*id, last);
            }
        }
        self.renames = Some(renames);
    }

    /// The changes of public channels after `index`, oldest first. The audit log does not say which were renames.
    fn audited_changes(&self, index: u64) -> impl Iterator<Item = (ConversationId, u64)> {
        self.audit.after(Bound::Excluded(&index)).filter_map(|(at, audited)| {
            let AuditAction::ChannelSet { conversation } = audited.action else { return None };
            Some((conversation, *at))
        })
    }
}

/// The first item is `None`, and says that renames are recorded.
pub(crate) const RENAMES: Section = Section {
    tag: 58,
    name: "renames",
    items: |state| {
        all(state.renames.iter().flat_map(|it| iter::once(None).chain(it.iter().map(Some))))
    },
    load: |state, bytes| {
        let Some((id, index)) = item::<Option<(ConversationId, u64)>>(bytes)? else {
            return state.renames.replace(Map::new()).is_none().then_some(());
        };
        state.renames.as_mut()?.push(id, index).ok()
    },
    check: |state, policy| {
        for (&id, &index) in state.renames.iter().flat_map(Map::iter) {
            let mut require = policy.about(id);
            require("missing_channel", state.is_channel(id));
            require("future_index", index <= state.applied());
        }
    },
};
