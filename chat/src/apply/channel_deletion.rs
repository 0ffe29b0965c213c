//! Channel deletion: by an owner, or when a private channel loses its last member.
//!
//! Deletion removes every reference to the channel, with two exceptions that would cost a scan of all accounts:
//! saved messages and messages hidden by a reader. Queries skip those, and they are purged when their list is full.

use alloc::{collections::BTreeSet, vec::Vec};

use crate::{
    apply::{Entry, ExecResult},
    conversation::Kind,
    id::{AccountId, ConversationId},
    limits::ACCESS_LEVEL,
    name::Name,
    outcome::{CommandResponse, Event},
    permissions::ChannelPermission,
    state::State,
    team::AuditAction,
};

impl State {
    pub(super) fn delete_channel(&mut self, entry: Entry, by: AccountId, name: &str) -> ExecResult {
        let id = self.channel_seen(by, name)?;
        self.check_channel_permission(by, ChannelPermission::Delete, id)?;
        let channel = self.conversation_known(id);
        let private = channel.is_private_channel();
        for member in channel.members.keys().copied().collect::<Vec<_>>() {
            self.tombstones.add_member(entry.index, member);
        }
        // Admins read the audit log, and must not learn the name of a private channel from it.
        if !private {
            self.tombstones.names.insert(id, Name::new(name));
        }
        self.audit(entry, by, AuditAction::ChannelDeleted { conversation: id });
        self.remove_channel(id);
        let event = Event::ChannelDeleted { index: entry.index, conversation: id, private };
        Ok((CommandResponse::ChannelDeleted { conversation: id }, Some(event)))
    }

    /// Deletes a private channel that has no members. Returns whether it did.
    pub(crate) fn delete_if_abandoned(&mut self, id: ConversationId) -> bool {
        let channel = self.conversation_known(id);
        let is_abandoned = self.level >= ACCESS_LEVEL
            && channel.is_private_channel()
            && channel.members.len() == 0;
        if is_abandoned {
            self.remove_channel(id);
        }
        is_abandoned
    }

    /// Deletes the private channels whose last member left before [`ACCESS_LEVEL`].
    pub(crate) fn delete_abandoned_channels(&mut self) {
        for id in self.channels.values().copied().collect::<Vec<_>>() {
            self.delete_if_abandoned(id);
        }
    }

    /// Takes time in proportion to the channel's members and messages.
    fn remove_channel(&mut self, id: ConversationId) {
        let Some(conversation) = self.conversations.remove(&id) else {
            unreachable!("channel {id} is deleted once");
        };
        let Kind::Channel(channel) = &conversation.kind else {
            unreachable!("direct conversations are never deleted");
        };
        self.channels.remove(channel.name.as_bytes());
        self.quotas.release_channel(id);
        for member in conversation.members.keys() {
            self.account_known_mut(*member).conversations.remove(&id);
            self.quotas.release_membership(*member, id);
        }
        let mut authors = BTreeSet::new();
        for post in conversation.posts.after(0) {
            if authors.insert(post.author)
                && let Some(author) = self.accounts.author(post.author)
            {
                self.account_known_mut(author).wrote.remove(&id);
            }
        }
        for file in conversation.annotations.files.values() {
            self.files.remove(*file);
        }
        self.team.forget_channel(id);
        self.erasure.record_deletion(self.time_us());
    }

    /// Removes an account's hidden-message markers that point into deleted channels.
    pub(super) fn purge_hidden(&mut self, account: AccountId) {
        let hidden = self.account_known(account).hidden.keys();
        let stale: Vec<_> = hidden.filter(|(id, _)| !self.has_conversation(*id)).copied().collect();
        for key in stale {
            self.account_known_mut(account).hidden.remove(&key);
        }
    }
}
