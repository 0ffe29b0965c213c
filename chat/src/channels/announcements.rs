//! Announcement channels, in which only moderators and incoming webhooks start messages.

use crate::{
    AccountId, AuditAction, CommandResponse, ConversationId, Event, Rejection, State,
    api_tokens::{TokenScope, scope::Credential},
    apply::{Caller, Entry, ExecResult},
    audit::ChannelChange,
    checkpoint::section::{Section, all, item},
    command::BotAction,
    permissions::ChannelPermission,
};

impl State {
    pub(crate) fn set_announcement(
        &mut self,
        entry: Entry,
        by: AccountId,
        channel: &str,
        enabled: bool,
    ) -> ExecResult {
        let id = self.check_may_restrict_posting(by, channel)?;
        if !self.has_safe_defaults() {
            self.audit_in(entry, by, id, AuditAction::ChannelSet { conversation: id });
        } else if enabled != self.is_announcement(id) {
            self.audit_channel(entry, by, id, ChannelChange::Announcement(enabled));
        }
        self.channel_known_mut(id).ok_or(Rejection::NotAllowed)?.is_announcement = enabled;
        Ok((
            CommandResponse::SettingChanged,
            Some(Event::Channel { index: entry.index, conversation: id }),
        ))
    }

    /// Checks that `by` may set who posts in a channel, and returns its id.
    pub(crate) fn check_may_restrict_posting(
        &self,
        by: AccountId,
        channel: &str,
    ) -> Result<ConversationId, Rejection> {
        let id = self.visible_channel(by, channel)?;
        self.check_channel_permission(by, ChannelPermission::Change, id)?;
        self.channel_at(id).filter(|it| !it.is_group).map(|_| id).ok_or(Rejection::NotAllowed)
    }

    fn is_announcement(&self, id: ConversationId) -> bool {
        self.channel_at(id).is_some_and(|it| it.is_announcement)
    }

    /// Checks that an account may post outside of threads.
    pub(crate) fn check_may_start(
        &self,
        by: AccountId,
        id: ConversationId,
    ) -> Result<(), Rejection> {
        if !self.is_announcement(id) {
            return Ok(());
        }
        self.check_channel_permission(by, ChannelPermission::Change, id)
            .or(Err(Rejection::PostingRestricted))
    }

    /// The same for a bot's post. The reply to a slash command counts as a message of the person who ran it.
    pub(crate) fn check_bot_may_start(
        &self,
        entry: Entry,
        bot: Caller,
        action: &BotAction,
    ) -> Result<(), Rejection> {
        let (BotAction::Post(post) | BotAction::PostWithByline(post, _)) = action else {
            return Ok(());
        };
        if matches!(
            self.credential(bot, entry.time_us),
            Some(Credential::Token(TokenScope::Post(_)))
        ) {
            return Ok(());
        }
        let command = if let BotAction::PostWithByline(_, byline) = action {
            byline.command.as_ref()
        } else {
            None
        };
        self.check_may_start(command.map_or(bot.account, |(by, _)| *by), post.conversation)
    }
}

pub(crate) const ANNOUNCEMENTS: Section = Section {
    tag: 68,
    name: "announcements",
    items: |state| all(state.stored_channels().filter(|id| state.is_announcement(**id))),
    load: |state, bytes| {
        let id = item::<ConversationId>(bytes)?;
        state.channel_at(id)?;
        state.channel_known_mut(id)?.is_announcement = true;
        Some(())
    },
    check: |_, _| {},
};
