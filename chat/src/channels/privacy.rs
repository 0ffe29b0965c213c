//! Making a public channel private. There is no way back.
//!
//! Every query checks visibility against the current state, so the flag alone hides the channel. The rest restores the
//! rules that hold for every private channel: it is no default channel, its bots' managers are members, and its links
//! are fetched only if the team allows that in private conversations. From level 18, it also leaves the invites that
//! were made while it was public.

use alloc::vec::Vec;

use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    id::{AccountId, ConversationId},
    limits::LEVEL_18,
    name::Name,
    notices::NoticeKind,
    outcome::{CommandResponse, Event},
    permissions::ChannelPermission,
    rejection::Rejection,
    state::State,
    undo::Subject,
};

impl State {
    pub(crate) fn make_private(&mut self, entry: Entry, by: AccountId, name: &str) -> ExecResult {
        let id = self.visible_channel(by, name)?;
        let conversation = self.conversation_of_member(by, id)?;
        self.check_channel_permission(by, ChannelPermission::MakePrivate, id)?;
        if conversation.is_private_channel() {
            return Ok((CommandResponse::SettingChanged, None));
        }
        // An import would go on adding the members of a public channel.
        conversation.check_unlocked()?;
        if self.default_channels.contains_key(&id) {
            return Err(Rejection::DefaultChannel);
        }
        // The admins who may undo it would lose sight of it.
        if self.undo.is_pending(Subject::ChannelRetention(id)) {
            return Err(Rejection::UndoPending);
        }
        self.channel_known_mut(id).ok_or(Rejection::NoSuchChannel)?.private = true;
        self.remove_bots_without_manager(entry, by, id);
        if self.data_level() >= LEVEL_18 {
            self.remove_from_invites(id);
        }
        // This drops the queued links that are no longer in scope.
        self.set_preview_scope(self.preview_scope());
        self.record_notice(id, by, NoticeKind::Private);
        self.audit(entry, by, AuditAction::MadePrivate { conversation: id, name: Name::new(name) });
        let event = Event::MadePrivate { index: entry.index, conversation: id };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }

    fn remove_bots_without_manager(&mut self, entry: Entry, by: AccountId, id: ConversationId) {
        let is_member = |account| self.is_member(account, id);
        let bots =
            self.member_ids(id).filter(|it| self.check_manager_present(*it, is_member).is_err());
        for bot in bots.collect::<Vec<_>>() {
            self.leave_channel(entry, bot, id);
            self.record_departure(id, by, bot);
        }
    }
}
