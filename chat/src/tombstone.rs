//! Tombstones of deleted channels.
//!
//! Deletion removes a channel from the state, which frees its name and its slot in the channel limit. Its id is a log
//! index and is never reused. A tombstone holds only what the audit log and the deletion event still need, and both
//! parts are limited, so creating and deleting channels in a loop cannot grow the state.

use core::ops::Bound;

use crate::{
    id::{AccountId, ConversationId},
    limits::TOMBSTONE_MEMBERS_MAX,
    name::Name,
    persistent_map::Map,
};

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Tombstones {
    /// Names of deleted public channels. A name is dropped when its deletion leaves the audit log.
    pub(crate) names: Map<ConversationId, Name>,
    /// Members at the time of deletion, by the index of the deleting entry. At most [`TOMBSTONE_MEMBERS_MAX`].
    pub(crate) members: Map<(u64, AccountId), ()>,
}

impl Tombstones {
    /// Records a member of the channel deleted at `index`, and evicts the oldest record beyond the limit.
    pub(crate) fn add_member(&mut self, index: u64, account: AccountId) {
        self.members.insert((index, account), ());
        if self.members.len() > TOMBSTONE_MEMBERS_MAX {
            self.members.pop_first();
        }
    }

    /// The recorded members of the channel deleted at `index`.
    pub(crate) fn members_at(&self, index: u64) -> impl Iterator<Item = AccountId> {
        let from = self.members.after(Bound::Included(&(index, AccountId::default())));
        from.take_while(move |((at, _), ())| *at == index).map(|((_, account), ())| *account)
    }
}
