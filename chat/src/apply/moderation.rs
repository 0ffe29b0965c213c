//! Channel moderation: settings, moderators, and removing members and messages.

use crate::{
    apply::{Entry, ExecResult},
    command::SetChannel,
    conversation::{Channel, Kind},
    id::{AccountId, ConversationId, MessageId},
    limits::{self, ACCESS_LEVEL, DEFAULT_CHANNELS_MAX},
    name::Name,
    outcome::{CommandResponse, Event},
    permissions::ChannelPermission,
    rejection::Rejection,
    state::State,
    team::AuditAction,
};

/// A request to add or remove a channel moderator.
#[derive(Clone, Copy, Debug)]
pub(super) struct ModeratorChange<'a> {
    pub(super) channel: &'a str,
    pub(super) user: &'a str,
    pub(super) is_added: bool,
}

impl State {
    /// Changes a channel's settings atomically.
    pub(super) fn set_channel(
        &mut self,
        entry: Entry,
        by: AccountId,
        change: &SetChannel,
    ) -> ExecResult {
        let id = self.channel_seen(by, &change.channel)?;
        let is_changed = change.name.is_some()
            || change.topic.is_some()
            || change.archived.is_some()
            || change.keep.is_some();
        if is_changed {
            self.check_channel_permission(by, ChannelPermission::Change, id)?;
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
            self.check_channel_permission(by, ChannelPermission::SetDefaultChannel, id)?;
            let taking = &self.team.for_newcomers;
            if takes && !taking.contains_key(&id) && taking.len() >= DEFAULT_CHANNELS_MAX {
                return Err(Rejection::TooManyForNewcomers);
            }
        }
        if let Some(keep) = change.keep {
            self.set_channel_retention(by, id, keep)?;
        }
        self.update_channel(id, change, renamed.map(|name| &**name));
        self.audit_in(entry, by, id, AuditAction::ChannelSet { conversation: id });
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }

    fn update_channel(&mut self, id: ConversationId, change: &SetChannel, renamed: Option<&str>) {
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

    pub(super) fn remove_member(
        &mut self,
        entry: Entry,
        by: AccountId,
        channel: &str,
        user: &str,
    ) -> ExecResult {
        let id = self.channel_seen(by, channel)?;
        self.check_channel_permission(by, ChannelPermission::RemoveMember, id)?;
        let account = self.existing_user(user)?;
        let left = self.leave_channel(entry, account, id);
        if left.is_some() {
            self.audit_in(entry, by, id, AuditAction::MemberRemoved { conversation: id, account });
        }
        Ok((CommandResponse::Left { conversation: id }, left))
    }

    /// When the first moderator is named, the implicit one (the longest-standing member) is named too.
    pub(super) fn change_moderator(
        &mut self,
        entry: Entry,
        by: AccountId,
        ModeratorChange { channel, user, is_added }: ModeratorChange<'_>,
    ) -> ExecResult {
        let id = self.channel_seen(by, channel)?;
        self.check_channel_permission(by, ChannelPermission::ManageModerators, id)?;
        let account = self.existing_user(user)?;
        let conversation = self.conversation_known(id);
        if !conversation.members.contains_key(&account) {
            return Err(Rejection::NotAMember);
        }
        if self.is_moderator(conversation, account) == is_added {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if self.level >= ACCESS_LEVEL {
            return self.set_moderator(entry, id, account, is_added);
        }
        let first = conversation.regular_moderators().first().copied();
        let Some(channel) = self.channel_known_mut(id) else {
            return Err(Rejection::NoSuchChannel);
        };
        if channel.moderators.len() == 0
            && let Some(first) = first
        {
            channel.moderators.insert(first, ());
        }
        if is_added {
            channel.moderators.insert(account, ());
        } else if channel.moderators.len() == 1 {
            return Err(Rejection::LastRunner);
        } else {
            channel.moderators.remove(&account);
        }
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }

    /// Adds or removes a moderator. A member who took over from suspended moderators is named too, so that naming
    /// someone else does not cost them the role. The last active moderator cannot be removed.
    fn set_moderator(
        &mut self,
        entry: Entry,
        id: ConversationId,
        account: AccountId,
        is_added: bool,
    ) -> ExecResult {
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
        channel.moderators.remove(&account);
        for moderator in moderators {
            channel.moderators.insert(moderator, ());
        }
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }

    /// Deletes someone else's message for everyone. Idempotent.
    pub(super) fn remove_message(
        &mut self,
        entry: Entry,
        by: AccountId,
        message: MessageId,
    ) -> ExecResult {
        let (id, post) = self.find(by, message).ok_or(Rejection::NoSuchMessage)?;
        self.check_channel_permission(by, ChannelPermission::RemoveMessage, id)?;
        let author = self.accounts.author(post.author).ok_or(Rejection::NoSuchMessage)?;
        self.remove_files_of(entry, id, post.seq);
        let changed = self.conversation_known_mut(id).delete_own(author, post);
        if changed {
            self.erasure.record_deletion(entry.time_us);
            self.audit_in(entry, by, id, AuditAction::MessageRemoved { conversation: id, message });
        }
        let seq = post.seq;
        let answer =
            CommandResponse::Deleted { conversation: id, seq, id: message, only_for_me: false };
        let event = Event::Deleted { index: entry.index, conversation: id, seq, only_for: None };
        Ok((answer, changed.then_some(event)))
    }

    /// Records an action in the audit log, unless the channel is private.
    fn audit_in(&mut self, entry: Entry, by: AccountId, id: ConversationId, deed: AuditAction) {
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
