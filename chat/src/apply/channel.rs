//! Channel creation and membership.

use alloc::sync::Arc;

use crate::{
    apply::{Entry, ExecResult},
    conversation::{Channel, Conversation, Kind},
    id::{AccountId, ConversationId},
    limits::{self, CHANNELS_MAX, CONVERSATIONS_PER_ACCOUNT_MAX, MEMBERS_MAX},
    name::Name,
    outcome::{Change, CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

/// The properties of a channel to create.
#[derive(Clone, Copy, Debug)]
pub(super) struct NewChannel<'a> {
    pub(super) name: &'a str,
    pub(super) topic: &'a str,
    pub(super) private: bool,
}

impl State {
    pub(super) fn create_channel(
        &mut self,
        entry: Entry,
        account: AccountId,
        NewChannel { name, topic, private }: NewChannel<'_>,
    ) -> ExecResult {
        if !limits::is_name(name) {
            return Err(Rejection::NameInvalid);
        }
        limits::topic(topic)?;
        if self.channels.contains_key(name.as_bytes()) {
            return Err(Rejection::ChannelExists);
        }
        if self.channels.len() >= CHANNELS_MAX {
            return Err(Rejection::TooManyChannels);
        }
        self.check_channel_quota(account)?;
        self.check_conversation_limit(account)?;

        let id = ConversationId(entry.index);
        let channel = Channel::new(name.into(), topic.into(), private, entry.time_us);
        self.conversations.insert(id, Arc::new(Conversation::new(Kind::Channel(channel))));
        self.channels.insert(Name::new(name), id);
        self.charge_channel(id, account);
        self.enter(entry, account, id);
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((CommandResponse::ChannelCreated { conversation: id }, Some(event)))
    }

    pub(super) fn join(&mut self, entry: Entry, account: AccountId, name: &str) -> ExecResult {
        let id = self.channel_seen(account, name)?;
        let event = self.admit_member(entry, account, account, id)?;
        Ok((CommandResponse::Joined { conversation: id }, event))
    }

    pub(super) fn invite(
        &mut self,
        entry: Entry,
        account: AccountId,
        name: &str,
        user: &str,
    ) -> ExecResult {
        let id = self.channel_seen(account, name)?;
        self.conversation_of_member(account, id)?;
        let invited = self.accounts.id_of(user).ok_or(Rejection::NoSuchUser)?;
        self.check_not_deleted(invited)?;
        let event = self.admit_member(entry, account, invited, id)?;
        Ok((CommandResponse::Invited { conversation: id, account: invited }, event))
    }

    pub(super) fn leave(&mut self, entry: Entry, account: AccountId, name: &str) -> ExecResult {
        let id = self.channel_seen(account, name)?;
        let left = self.leave_channel(entry, account, id);
        Ok((CommandResponse::Left { conversation: id }, left))
    }

    /// Removes an account from a channel, if it is a member.
    pub(super) fn leave_channel(
        &mut self,
        entry: Entry,
        account: AccountId,
        id: ConversationId,
    ) -> Option<Event> {
        let left = self.conversation_known_mut(id).part(account);
        let was_member = left.is_some();
        let leaving = self.account_known_mut(account);
        if let Some(wrote) = left.map(|member| member.wrote).filter(|wrote| wrote.count > 0) {
            leaving.wrote.insert(id, wrote);
        }
        let was_listed = leaving.conversations.remove(&id).is_some();
        assert!(was_member == was_listed, "an account's conversation list matches its memberships");
        self.quotas.release_membership(account, id);
        if was_member && self.delete_if_abandoned(id) {
            self.tombstones.add_member(entry.index, account);
            let index = entry.index;
            return Some(Event::ChannelDeleted { index, conversation: id, private: true });
        }
        if was_member && !self.conversation_known(id).is_readable() {
            self.remove_files_in(entry, id, None);
            self.erasure.record_deletion(entry.time_us);
        }
        was_member.then_some(Event::Member {
            index: entry.index,
            conversation: id,
            account,
            change: Change::Left,
        })
    }

    /// Adds an account to a channel, unless it is already a member.
    fn admit_member(
        &mut self,
        entry: Entry,
        adder: AccountId,
        account: AccountId,
        id: ConversationId,
    ) -> Result<Option<Event>, Rejection> {
        let members = &self.conversation_known(id).members;
        if members.contains_key(&account) {
            return Ok(None);
        }
        if self.conversation_known(id).is_archived() {
            return Err(Rejection::ChannelArchived);
        }
        if members.len() >= MEMBERS_MAX {
            return Err(Rejection::ChannelFull);
        }
        self.check_membership_quota(adder, account)?;
        self.check_conversation_limit(account)?;
        self.enter(entry, account, id);
        self.charge_membership(adder, account, id);
        Ok(Some(Event::Member {
            index: entry.index,
            conversation: id,
            account,
            change: Change::Joined,
        }))
    }

    pub(super) fn check_not_deleted(&self, account: AccountId) -> Result<(), Rejection> {
        if self.account_known(account).deleted { Err(Rejection::AccountDeleted) } else { Ok(()) }
    }

    /// Checks the account's conversation limit.
    pub(super) fn check_conversation_limit(&self, account: AccountId) -> Result<(), Rejection> {
        if self.account_known(account).conversations.len() < CONVERSATIONS_PER_ACCOUNT_MAX {
            Ok(())
        } else {
            Err(Rejection::TooManyConversations)
        }
    }

    /// Adds an account to a conversation. It must not already be a member.
    pub(super) fn enter(&mut self, entry: Entry, account: AccountId, id: ConversationId) {
        let wrote = self.account_known_mut(account).wrote.remove(&id).unwrap_or_default();
        let is_new = self.conversation_known_mut(id).join(account, entry.index, wrote);
        assert!(is_new, "the account is already a member");
        let is_new = self.account_known_mut(account).conversations.insert(id, ()).is_none();
        assert!(is_new, "an account's conversation list matches its memberships");
    }
}
