//! A channel's title, which is for display and may be in any script, and its former names, by which clients resolve
//! old links. Commands address a channel only by its current name.

use alloc::{string::String, vec::Vec};

use super::{Channel, NewChannel, SetChannel};
use crate::{
    AccountId, ConversationId, Rejection, State,
    apply::{Entry, ExecResult},
    audit::ChannelChange,
    checkpoint::section::{Section, all, channels, item},
    import::free_name,
    limits,
    notices::NoticeKind,
    permissions::ChannelPermission,
};

/// Maximum size of a channel's title, in UTF-8: 80 characters of most scripts.
pub const TITLE_BYTES_MAX: usize = 240;
/// Former names of one channel. The newest are kept.
pub const FORMER_NAMES_MAX: usize = 4;

/// Validates a title: one line, or empty.
///
/// # Errors
/// [`Rejection::TitleInvalid`].
pub fn check_title(title: &str) -> Result<(), Rejection> {
    limits::line(title, TITLE_BYTES_MAX).map_err(|_invalid| Rejection::TitleInvalid)
}

impl Channel {
    /// Keeps the current name as a former one, before it is replaced with `new`.
    pub(crate) fn remember_name(&mut self, new: &str) {
        self.former_names.retain(|name| name != new);
        self.former_names.insert(0, self.name.clone());
        self.former_names.truncate(FORMER_NAMES_MAX);
    }
}

impl State {
    pub(crate) fn create_titled_channel(
        &mut self,
        entry: Entry,
        by: AccountId,
        channel: NewChannel<'_>,
        title: &str,
    ) -> ExecResult {
        check_title(title)?;
        let created = self.create_channel(entry, by, channel)?;
        self.replace_title(ConversationId(entry.index), title);
        Ok(created)
    }

    pub(crate) fn set_titled_channel(
        &mut self,
        entry: Entry,
        by: AccountId,
        change: &SetChannel,
        title: &str,
    ) -> ExecResult {
        let id = self.visible_channel(by, &change.channel)?;
        self.check_channel_permission(by, ChannelPermission::Change, id)?;
        check_title(title)?;
        let changed = self.set_channel(entry, by, change)?;
        if self.channel_title(id) != title {
            self.replace_title(id, title);
            self.record_notice(id, by, NoticeKind::Title);
            self.audit_channel(entry, by, id, ChannelChange::Title);
        }
        Ok(changed)
    }

    pub(crate) fn replace_title(&mut self, id: ConversationId, title: &str) {
        if let Some(channel) = self.channel_known_mut(id) {
            channel.title = title.into();
        }
    }

    /// Returns `name` or the first numbered form of it that is free, or that a channel with this title has.
    ///
    /// # Errors
    /// [`Rejection::ChannelExists`], if all of them are taken.
    pub fn channel_name_for(
        &self,
        reader: AccountId,
        name: &str,
        title: &str,
    ) -> Result<String, Rejection> {
        let title = title.to_lowercase();
        let is_same = |name: &str, id| {
            let other = self.channel_title(id).to_lowercase();
            other == title || (other.is_empty() && name == title.replace(' ', "-"))
        };
        let is_usable = |name: &str| {
            !self.channels.contains_key(name.as_bytes())
                || self.visible_channel(reader, name).is_ok_and(|id| is_same(name, id))
        };
        free_name(name, is_usable).ok_or(Rejection::ChannelExists)
    }

    /// A channel's title; empty if it has none.
    #[must_use]
    pub fn channel_title(&self, id: ConversationId) -> &str {
        self.channel_at(id).map_or("", |channel| &channel.title)
    }
}

pub(crate) const TITLES: Section = Section {
    tag: 62,
    name: "titles",
    items: |state| {
        all(state.stored_channels().filter_map(|id| {
            let Channel { title, former_names, .. } = state.channel_at(*id)?;
            (!title.is_empty() || !former_names.is_empty()).then_some((id, title, former_names))
        }))
    },
    load: |state, bytes| {
        let (id, title, former_names) = item::<(ConversationId, String, Vec<String>)>(bytes)?;
        state.channel_at(id)?;
        let channel = state.channel_known_mut(id)?;
        (channel.title, channel.former_names) = (title, former_names);
        Some(())
    },
    check: |state, policy| {
        for (id, Channel { title, former_names, .. }) in channels(state) {
            let mut require = policy.about(id);
            require("invalid_title", check_title(title).is_ok());
            require("too_many_names", former_names.len() <= FORMER_NAMES_MAX);
            require("invalid_name", former_names.iter().all(|name| limits::is_name(name)));
        }
    },
};
