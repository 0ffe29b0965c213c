//! Point-in-time reads: an earlier state, restricted to what its reader may still see.

use alloc::vec::Vec;

use crate::{conversations::Kind, id::AccountId, state::State};

impl State {
    /// Removes from this earlier state the conversations that `reader` cannot read in `current`, and the profiles
    /// of accounts that have been deleted since. Every query then treats them as missing.
    ///
    /// The result is for the queries of `reader` only: no entry may be applied to it. Message bodies and files are
    /// left as they were, so the caller must look those up in `current`.
    #[must_use]
    pub fn restricted(mut self, reader: AccountId, current: &Self) -> Self {
        let conversations = self.conversations.keys().copied();
        let lost: Vec<_> = conversations
            .filter(|id| self.reads(reader, *id) && !current.reads(reader, *id))
            .collect();
        for id in lost {
            let conversation = self.conversation_known_mut(id);
            conversation.remove_member(reader);
            if let Kind::Channel(channel) = &mut conversation.kind {
                channel.private = true;
            }
            if let Some(account) = self.accounts.get_mut(reader) {
                account.conversations.remove(&id);
                self.drop_follows_in(reader, id);
            }
        }
        self.scheduled.remove_of(reader, |id, it| {
            current.scheduled_item(reader, id).is_none_or(|now| now.revision != it.revision)
        });
        let with_avatar = self.images.avatars().map(|(account, _)| account);
        let with_profile = self.profiles.keys().copied().chain(with_avatar);
        let deleted: Vec<_> = with_profile
            .filter(|id| current.accounts.get(*id).is_none_or(|account| account.deleted))
            .collect();
        for account in deleted {
            self.profiles.remove(&account);
            self.images.set_avatar(account, None);
        }
        self
    }
}
