//! Channel settings: name, topic, archiving, and default channels.

use alloc::{string::String, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    audit::{AuditAction, ChannelChange},
    checkpoint::section::{Section, all, item},
    conversations::Conversation,
    id::{AccountId, ConversationId},
    limits,
    name::Name,
    notices::NoticeKind,
    outcome::{CommandResponse, Event},
    permissions::ChannelPermission,
    rejection::Rejection,
    retention::RetentionPolicy,
    state::State,
};

/// Default channels, which new accounts join automatically.
pub const DEFAULT_CHANNELS_MAX: usize = 16;

/// A change to a channel. `None` leaves a field unchanged.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct SetChannel {
    /// The channel's current name.
    pub channel: String,
    /// The new name.
    pub name: Option<String>,
    /// The new topic.
    pub topic: Option<String>,
    /// Whether the channel is archived, which makes it read-only.
    pub archived: Option<bool>,
    /// Whether it is a default channel, which new accounts join automatically.
    pub is_default: Option<bool>,
    /// The channel's retention.
    pub keep: Option<RetentionPolicy>,
}

impl State {
    /// Changes a channel's settings atomically.
    pub(crate) fn set_channel(
        &mut self,
        entry: Entry,
        by: AccountId,
        change: &SetChannel,
    ) -> ExecResult {
        let id = self.visible_channel(by, &change.channel)?;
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
        if let Some(is_default) = change.is_default {
            self.check_channel_permission(by, ChannelPermission::SetDefaultChannel, id)?;
            let defaults = &self.default_channels;
            if is_default && !defaults.contains_key(&id) && defaults.len() >= DEFAULT_CHANNELS_MAX {
                return Err(Rejection::TooManyDefaultChannels);
            }
        }
        if let Some(keep) = change.keep {
            self.set_channel_retention(entry, by, id, keep)?;
        }
        self.record_changes(entry, by, id, change);
        self.update_channel(id, change, renamed.map(|name| &**name));
        if !self.has_safe_defaults() {
            let action = match change.keep.filter(|_| self.level >= limits::LEVEL_15) {
                Some(keep) => AuditAction::ChannelRetentionSet { conversation: id, keep },
                None => AuditAction::ChannelSet { conversation: id },
            };
            self.audit_in(entry, by, id, action);
        }
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }

    /// Records each setting that is about to change, as a notice and in the audit log.
    fn record_changes(
        &mut self,
        entry: Entry,
        by: AccountId,
        id: ConversationId,
        change: &SetChannel,
    ) {
        let Some(channel) = self.channel_at(id) else { return };
        let name = change.name.clone().filter(|name| *name != channel.name);
        let topic = change.topic.as_ref().filter(|topic| **topic != channel.topic);
        let archived = change.archived.filter(|archived| *archived != channel.archived);
        let is_default =
            change.is_default.filter(|it| *it != self.default_channels.contains_key(&id));
        // The rename is last, because all of them are audited under the former name.
        let audited = [
            topic.map(|_| ChannelChange::Topic),
            archived.map(ChannelChange::Archived),
            is_default.map(ChannelChange::Default),
            change.keep.map(ChannelChange::Retention),
            name.as_deref().map(Name::new).map(ChannelChange::Renamed),
        ];
        let kinds = [
            name.map(NoticeKind::Renamed),
            topic.map(|_| NoticeKind::Topic),
            archived.map(NoticeKind::Archived),
        ];
        for kind in kinds.into_iter().flatten() {
            self.record_notice(id, by, kind);
        }
        for change in audited.into_iter().flatten() {
            self.audit_channel(entry, by, id, change);
        }
    }

    fn update_channel(&mut self, id: ConversationId, change: &SetChannel, renamed: Option<&str>) {
        if let Some(name) = renamed {
            self.channels.remove(change.channel.as_bytes());
            self.channels.insert(Name::new(name), id);
            self.record_rename(id);
        }
        if let Some(is_default) = change.is_default {
            if is_default {
                self.default_channels.insert(id, ());
            } else {
                self.default_channels.remove(&id);
            }
        }
        let keeps_names = self.level >= limits::LEVEL_14;
        let Some(channel) = self.channel_known_mut(id) else { return };
        if let Some(name) = renamed {
            if keeps_names {
                channel.remember_name(name);
            }
            channel.name = name.into();
        }
        if let Some(topic) = &change.topic {
            channel.topic.clone_from(topic);
        }
        channel.archived = change.archived.unwrap_or(channel.archived);
    }
}

pub(crate) const DEFAULT_CHANNELS: Section = Section {
    tag: 5,
    name: "default_channels",
    items: |state| all(state.default_channels.keys()),
    load: |state, bytes| {
        let id = item::<ConversationId>(bytes)?;
        state.has_channel(id).then_some(())?;
        state.default_channels.push(id, ()).ok()
    },
    check: |state, policy| {
        policy.limit(state.default_channels.len(), DEFAULT_CHANNELS_MAX);
        for &id in state.default_channels.keys() {
            let mut require = policy.about(id);
            require("private_channel", state.channel_at(id).is_some_and(|it| !it.private));
        }
    },
};

pub(crate) const ARCHIVED: Section = Section {
    tag: 6,
    name: "archived",
    items: |state| {
        let archived =
            |(id, conversation): (_, &Arc<Conversation>)| conversation.is_archived().then_some(id);
        all(state.conversations.iter().filter_map(archived))
    },
    load: |state, bytes| {
        let id = item::<ConversationId>(bytes)?;
        state.channel_at(id)?;
        state.channel_known_mut(id)?.archived = true;
        Some(())
    },
    check: |_, _| {},
};
