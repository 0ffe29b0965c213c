//! Channel moderation (settings, moderators, removing members and messages) and group DMs.

use alloc::{format, string::String, sync::Arc, vec::Vec};

use crate::{
    apply::{Done, Entry},
    command::SetChannel,
    conversation::{Channel, Conversation, Kind},
    id::{AccountId, ConversationId, MessageId},
    limits::{self, ACCESS_LEVEL, CHANNELS_MAX, GROUP_MAX, NEWCOMER_CHANNELS_MAX},
    name::Name,
    outcome::{Answer, Event},
    rejection::Rejection,
    rights::ChannelRight,
    state::State,
    team::Deed,
};

impl State {
    /// Changes a channel's settings atomically.
    pub(super) fn set_channel(&mut self, entry: Entry, by: AccountId, change: &SetChannel) -> Done {
        let id = self.channel_seen(by, &change.channel)?;
        let is_changed = change.name.is_some()
            || change.topic.is_some()
            || change.archived.is_some()
            || change.keep.is_some();
        if is_changed {
            self.may_in(by, ChannelRight::Change, id)?;
        }
        if let Some(topic) = &change.topic {
            limits::topic(topic)?;
        }
        let renamed = change.name.as_ref().filter(|name| **name != change.channel);
        if let Some(name) = renamed {
            if !limits::is_name(name) {
                return Err(Rejection::NameInvalid);
            }
            if self.channels.contains_key(name.as_bytes()) {
                return Err(Rejection::ChannelExists);
            }
        }
        if let Some(takes) = change.for_newcomers {
            self.may_in(by, ChannelRight::TakeNewcomers, id)?;
            let taking = &self.team.for_newcomers;
            if takes && !taking.contains_key(&id) && taking.len() >= NEWCOMER_CHANNELS_MAX {
                return Err(Rejection::TooManyForNewcomers);
            }
        }
        if let Some(keep) = change.keep {
            self.set_keep(by, id, keep)?;
        }
        self.carry_out(id, change, renamed.map(|name| &**name));
        self.audit_in(entry, by, id, Deed::ChannelSet { conversation: id });
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((Answer::SettingChanged, Some(event)))
    }

    fn carry_out(&mut self, id: ConversationId, change: &SetChannel, renamed: Option<&str>) {
        if let Some(name) = renamed {
            self.channels.remove(change.channel.as_bytes());
            self.channels.insert(Name::new(name), id);
        }
        if let Some(takes) = change.for_newcomers {
            if takes {
                self.team.for_newcomers.insert(id, ());
            } else {
                self.team.for_newcomers.remove(&id);
            }
        }
        let Some(channel) = self.channel_known_mut(id) else { return };
        if let Some(name) = renamed {
            channel.name = name.into();
        }
        if let Some(topic) = &change.topic {
            channel.topic.clone_from(topic);
        }
        channel.archived = change.archived.unwrap_or(channel.archived);
    }

    /// Finds or creates the group DM of exactly `by` and these users.
    pub(super) fn open_group(&mut self, entry: Entry, by: AccountId, users: &[String]) -> Done {
        if users.len() > GROUP_MAX {
            return Err(Rejection::GroupInvalid);
        }
        let others = users.iter().map(|user| self.living(user));
        let mut people = others.collect::<Result<Vec<_>, _>>()?;
        people.push(by);
        people.sort_unstable();
        people.dedup();
        if !(3..=GROUP_MAX).contains(&people.len()) {
            return Err(Rejection::GroupInvalid);
        }
        let known = self.account_known(by).conversations.keys().copied().find(|id| {
            let talk = self.conversation_known(*id);
            talk.is_group() && talk.members.keys().eq(people.iter())
        });
        if let Some(conversation) = known {
            return Ok((Answer::ChannelCreated { conversation }, None));
        }
        if self.channels.len() >= CHANNELS_MAX {
            return Err(Rejection::TooManyChannels);
        }
        self.check_channel_quota(by)?;
        people.iter().try_for_each(|person| self.check_membership_quota(by, *person))?;
        people.iter().try_for_each(|person| self.check_room(*person))?;
        let mut name = format!("group-{}", entry.index);
        while self.channels.contains_key(name.as_bytes()) {
            name.push('-');
        }
        let id = ConversationId(entry.index);
        self.channels.insert(Name::new(&name), id);
        let channel = Channel::new(name, String::new(), true, entry.time_us);
        let channel = Channel { is_group: true, ..channel };
        self.conversations.insert(id, Arc::new(Conversation::new(Kind::Channel(channel))));
        self.charge_channel(id, by);
        for person in people {
            self.enter(entry, person, id);
            self.charge_membership(by, person, id);
        }
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((Answer::ChannelCreated { conversation: id }, Some(event)))
    }

    pub(super) fn remove_member(
        &mut self,
        entry: Entry,
        by: AccountId,
        channel: &str,
        user: &str,
    ) -> Done {
        let id = self.channel_seen(by, channel)?;
        self.may_in(by, ChannelRight::RemoveMember, id)?;
        let account = self.living(user)?;
        let left = self.leave_channel(entry, account, id);
        if left.is_some() {
            self.audit_in(entry, by, id, Deed::MemberRemoved { conversation: id, account });
        }
        Ok((Answer::Left { conversation: id }, left))
    }

    /// When the first moderator is named, the implicit one (the longest-standing member) is named too.
    pub(super) fn set_runner(
        &mut self,
        entry: Entry,
        by: AccountId,
        (channel, user): (&str, &str),
        runs: bool,
    ) -> Done {
        let id = self.channel_seen(by, channel)?;
        self.may_in(by, ChannelRight::ShareRunning, id)?;
        let account = self.living(user)?;
        let conversation = self.conversation_known(id);
        if !conversation.members.contains_key(&account) {
            return Err(Rejection::NotAMember);
        }
        if self.is_moderator(conversation, account) == runs {
            return Ok((Answer::SettingChanged, None));
        }
        if self.level >= ACCESS_LEVEL {
            return self.set_moderator(entry, id, account, runs);
        }
        let first = conversation.run_by().first().copied();
        let Some(channel) = self.channel_known_mut(id) else {
            return Err(Rejection::NoSuchChannel);
        };
        if channel.runners.len() == 0
            && let Some(first) = first
        {
            channel.runners.insert(first, ());
        }
        if runs {
            channel.runners.insert(account, ());
        } else if channel.runners.len() == 1 {
            return Err(Rejection::LastRunner);
        } else {
            channel.runners.remove(&account);
        }
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((Answer::SettingChanged, Some(event)))
    }

    /// Adds or removes a moderator. A member who took over from suspended moderators is named too, so that naming
    /// someone else does not cost them the role. The last active moderator cannot be removed.
    fn set_moderator(
        &mut self,
        entry: Entry,
        id: ConversationId,
        account: AccountId,
        is_added: bool,
    ) -> Done {
        let mut moderators = self.moderators(self.conversation_known(id));
        if is_added {
            moderators.push(account);
        } else {
            moderators.retain(|other| *other != account);
            if !moderators.iter().any(|other| self.is_active(*other)) {
                return Err(Rejection::LastRunner);
            }
        }
        let channel = self.channel_known_mut(id).ok_or(Rejection::NoSuchChannel)?;
        channel.runners.remove(&account);
        for moderator in moderators {
            channel.runners.insert(moderator, ());
        }
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((Answer::SettingChanged, Some(event)))
    }

    /// Deletes someone else's message for everyone. Idempotent.
    pub(super) fn remove_message(
        &mut self,
        entry: Entry,
        by: AccountId,
        message: MessageId,
    ) -> Done {
        let (id, post) = self.find(by, message).ok_or(Rejection::NoSuchMessage)?;
        self.may_in(by, ChannelRight::RemoveMessage, id)?;
        let author = self.accounts.author(post.author).ok_or(Rejection::NoSuchMessage)?;
        self.remove_files_of(entry, id, post.seq);
        let changed = self.conversation_known_mut(id).delete_own(author, post);
        if changed {
            self.erasure.died(entry.time_us);
            self.audit_in(entry, by, id, Deed::MessageRemoved { conversation: id, message });
        }
        let seq = post.seq;
        let answer = Answer::Deleted { conversation: id, seq, id: message, only_for_me: false };
        let event = Event::Deleted { index: entry.index, conversation: id, seq, only_for: None };
        Ok((answer, changed.then_some(event)))
    }

    /// Records an action in the audit log, unless the channel is private.
    fn audit_in(&mut self, entry: Entry, by: AccountId, id: ConversationId, deed: Deed) {
        // A private channel is already deleted here if its last member was removed.
        let kind = self.conversations.get(&id).map(|conversation| &conversation.kind);
        if matches!(kind, Some(Kind::Channel(channel)) if !channel.private) {
            self.audit(entry, by, deed);
        }
    }

    pub(crate) fn channel_known_mut(&mut self, id: ConversationId) -> Option<&mut Channel> {
        match &mut self.conversation_known_mut(id).kind {
            Kind::Channel(channel) => Some(channel),
            Kind::Direct(..) => None,
        }
    }
}
