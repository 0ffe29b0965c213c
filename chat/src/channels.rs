//! Channels: creation and membership.

pub(crate) mod announcements;
pub(crate) mod capacity;
pub(crate) mod deletion;
pub(crate) mod directory;
pub(crate) mod group_dm;
mod privacy;
pub(crate) mod quota;
pub(crate) mod renames;
pub(crate) mod settings;
pub mod titles;

use alloc::{string::String, sync::Arc, vec::Vec};

pub use self::{
    deletion::TOMBSTONE_MEMBERS_MAX,
    directory::{ChannelPage, ChannelView, MemberPage},
    group_dm::GROUP_MAX,
    quota::{CHANNELS_PER_CREATOR_MAX, DIRECTS_RESERVED, MEMBERSHIPS_PER_ADDER_MAX},
    settings::{DEFAULT_CHANNELS_MAX, SetChannel},
};
use crate::{
    apply::{Entry, ExecResult},
    audit::ChannelChange,
    conversations::{Conversation, Kind},
    id::{AccountId, ConversationId},
    limits,
    limits::shrinkable,
    name::Name,
    outcome::{Change, CommandResponse, Event},
    persistent_map::Map,
    rejection::Rejection,
    state::State,
    undo::Subject,
};

/// Channels.
pub const CHANNELS_MAX: usize = shrinkable(65_536);
/// Members of a channel, without the suspended ones.
pub const MEMBERS_MAX: usize = shrinkable(10_000);

/// The channel-specific part of a conversation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Channel {
    pub(crate) name: String,
    /// Empty if it has none.
    pub(crate) title: String,
    pub(crate) is_announcement: bool,
    /// Newest first.
    pub(crate) former_names: Vec<String>,
    pub(crate) topic: String,
    pub(crate) private: bool,
    pub(crate) created_us: u64,
    /// An archived channel is read-only.
    pub(crate) archived: bool,
    /// The named moderators. If there are none, the longest-standing member is the moderator.
    pub(crate) moderators: Map<AccountId, ()>,
    /// Whether this is a group DM, which is displayed by its members' names.
    pub(crate) is_group: bool,
    /// Whether it is deleted and waits for the end of its undo period. It is then private and has no members.
    pub(crate) is_deleted: bool,
}

impl Channel {
    pub(crate) const fn new(name: String, topic: String, private: bool, created_us: u64) -> Self {
        Self {
            name,
            title: String::new(),
            is_announcement: false,
            former_names: Vec::new(),
            topic,
            private,
            created_us,
            archived: false,
            moderators: Map::new(),
            is_group: false,
            is_deleted: false,
        }
    }
}

/// The properties of a channel to create.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NewChannel<'a> {
    pub(crate) name: &'a str,
    pub(crate) topic: &'a str,
    pub(crate) private: bool,
}

impl State {
    pub(crate) fn create_channel(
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
        self.check_channel_capacity(false)?;
        self.check_manager_present(account, |_| !private)?;
        self.check_channel_quota(account)?;
        self.check_conversation_limit(account)?;

        let id = ConversationId(entry.index);
        let channel = Channel::new(name.into(), topic.into(), private, entry.time_us);
        self.conversations.insert(id, Arc::new(Conversation::new(Kind::Channel(channel))));
        self.channels.insert(Name::new(name), id);
        self.charge_channel(id, account);
        self.add_member(entry, account, id);
        self.audit_channel(entry, account, id, ChannelChange::Created);
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((CommandResponse::ChannelCreated { conversation: id }, Some(event)))
    }

    pub(crate) fn join(&mut self, entry: Entry, account: AccountId, name: &str) -> ExecResult {
        let id = self.visible_channel(account, name)?;
        let event = self.admit_member(entry, account, account, id)?;
        Ok((CommandResponse::Joined { conversation: id }, event))
    }

    pub(crate) fn invite(
        &mut self,
        entry: Entry,
        account: AccountId,
        name: &str,
        user: &str,
    ) -> ExecResult {
        let id = self.visible_channel(account, name)?;
        self.conversation_of_member(account, id)?;
        let invited = self.accounts.id_of(user).ok_or(Rejection::NoSuchUser)?;
        self.check_not_deleted(invited)?;
        let event = self.admit_member(entry, account, invited, id)?;
        Ok((CommandResponse::Invited { conversation: id, account: invited }, event))
    }

    pub(crate) fn leave(&mut self, entry: Entry, account: AccountId, name: &str) -> ExecResult {
        let id = self.visible_channel(account, name)?;
        let left = self.leave_channel(entry, account, id);
        if left.is_some() {
            self.record_departure(id, account, account);
        }
        Ok((self.departure_response(id, 0), left))
    }

    /// The response to a departure that has taken the channel off this many invites.
    pub(crate) fn departure_response(&self, id: ConversationId, invites: u32) -> CommandResponse {
        if self.has_safe_defaults() && !self.has_channel(id) {
            CommandResponse::ChannelDeleted { conversation: id }
        } else if invites > 0 {
            CommandResponse::Removed { conversation: id, invites }
        } else {
            CommandResponse::Left { conversation: id }
        }
    }

    /// Removes an account from a channel, if it is a member.
    pub(crate) fn leave_channel(
        &mut self,
        entry: Entry,
        account: AccountId,
        id: ConversationId,
    ) -> Option<Event> {
        if self.leaving_abandons(account, id) {
            self.record_members(entry, id);
            self.abandon_channel(entry, account, id);
            let index = entry.index;
            return Some(Event::ChannelDeleted { index, conversation: id, private: true });
        }
        self.remove_bots_from(entry, account, id);
        let was_member = self.end_membership(account, id);
        self.withdraw_if_unauthorized(Subject::ChannelRetention(id));
        if was_member && self.delete_if_abandoned(id) {
            self.tombstones.add_member(entry.index, account);
            let index = entry.index;
            return Some(Event::ChannelDeleted { index, conversation: id, private: true });
        }
        if was_member && !self.conversation_known(id).is_readable() {
            self.forget_previews(id, 0..=u64::MAX, None);
            self.discard_attachments(id);
            self.erasure.record_deletion(entry.time_us);
        }
        was_member.then_some(Event::Member {
            index: entry.index,
            conversation: id,
            account,
            change: Change::Left,
        })
    }

    /// Removes every record of a membership, and returns whether there was one.
    pub(crate) fn end_membership(&mut self, account: AccountId, id: ConversationId) -> bool {
        let left = self.conversation_known_mut(id).remove_member(account);
        let was_member = left.is_some();
        let leaving = self.account_known_mut(account);
        if let Some(wrote) = left.map(|member| member.wrote).filter(|wrote| wrote.count > 0) {
            leaving.wrote.insert(id, wrote);
        }
        let was_listed = leaving.conversations.remove(&id).is_some();
        assert!(was_member == was_listed, "an account's conversation list matches its memberships");
        self.quotas.release_membership(account, id);
        self.drop_follows_in(account, id);
        was_member
    }

    /// Adds an account to a channel, unless it is already a member.
    pub(crate) fn admit_member(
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
        if self.is_channel_full(id) {
            return Err(Rejection::ChannelFull);
        }
        self.check_manager_present(account, |manager| self.reads(manager, id))?;
        self.check_membership_quota(adder, account)?;
        self.check_conversation_limit(account)?;
        self.add_member(entry, account, id);
        self.charge_membership(adder, account, id);
        self.record_join(id, adder, account);
        Ok(Some(Event::Member {
            index: entry.index,
            conversation: id,
            account,
            change: Change::Joined,
        }))
    }

    /// The channel called `name`, if `reader` may know that it exists.
    pub(crate) fn visible_channel(
        &self,
        reader: AccountId,
        name: &str,
    ) -> Result<ConversationId, Rejection> {
        let id = self.channels.get(name.as_bytes()).copied().ok_or(Rejection::NoSuchChannel)?;
        if self.reads(reader, id) { Ok(id) } else { Err(Rejection::NoSuchChannel) }
    }

    /// All channels by name, followed by those in their undo period.
    pub(crate) fn stored_channels(&self) -> impl Iterator<Item = &ConversationId> {
        let deleted = self.conversations.iter().filter(|(_, it)| it.is_deleted());
        self.channels.values().chain(deleted.map(|(id, _)| id))
    }

    pub(crate) fn channel_at(&self, id: ConversationId) -> Option<&Channel> {
        match &self.conversations.get(&id)?.kind {
            Kind::Channel(channel) => Some(channel),
            Kind::Direct(..) => None,
        }
    }

    pub(crate) fn channel_known_mut(&mut self, id: ConversationId) -> Option<&mut Channel> {
        match &mut self.conversation_known_mut(id).kind {
            Kind::Channel(channel) => Some(channel),
            Kind::Direct(..) => None,
        }
    }

    pub(crate) fn channel_name(&self, id: ConversationId) -> Option<String> {
        if let Some(name) = self.tombstones.names.get(&id) {
            return Some(name.as_str().into());
        }
        self.label(AccountId::default(), id)?.strip_prefix('#').map(String::from)
    }

    /// Whether this is a channel that is not deleted.
    pub(crate) fn has_channel(&self, id: ConversationId) -> bool {
        self.channel_at(id).is_some_and(|channel| !channel.is_deleted)
    }
}
