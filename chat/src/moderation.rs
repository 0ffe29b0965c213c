//! Channel moderation: moderators, and removing members and messages.

use alloc::vec::Vec;

use crate::{
    apply::{Entry, ExecResult},
    audit::{AuditAction, ChannelChange},
    checkpoint::section::{Section, all, channels, item},
    conversations::{Conversation, Kind},
    id::{AccountId, ConversationId, MessageId},
    limits::LEVEL_7,
    outcome::{CommandResponse, Event},
    permissions::ChannelPermission,
    rejection::Rejection,
    state::State,
    undo::Subject,
};

/// A request to add or remove a channel moderator.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ModeratorChange<'a> {
    pub(crate) channel: &'a str,
    pub(crate) user: &'a str,
    pub(crate) is_added: bool,
}

impl State {
    /// A channel's regular moderators: those who were named, or else its longest-standing member.
    fn regular_moderators(&self, conversation: &Conversation) -> Vec<AccountId> {
        let Kind::Channel(channel) = &conversation.kind else { return Vec::new() };
        if channel.moderators.len() > 0 {
            return channel.moderators.keys().copied().collect();
        }
        self.longest_standing(conversation, |_| true).into_iter().collect()
    }

    /// Whether the account is a regular moderator. Does not allocate, because channel listings call it for every
    /// channel.
    fn is_regular_moderator(&self, conversation: &Conversation, account: AccountId) -> bool {
        let Kind::Channel(channel) = &conversation.kind else { return false };
        if channel.moderators.len() > 0 {
            return channel.moderators.contains_key(&account);
        }
        self.is_longest_standing(conversation, account, |_| true)
    }

    /// Whether [`longest_standing`](Self::longest_standing) is this account. Stops at the first member who joined
    /// earlier, so it takes only a few steps for nearly every member of a large channel.
    fn is_longest_standing(
        &self,
        conversation: &Conversation,
        account: AccountId,
        select: impl Fn(AccountId) -> bool,
    ) -> bool {
        let counts = |id: &AccountId| self.can_moderate(*id) && select(*id);
        let Some(own) = conversation.members.get(&account) else { return false };
        let mut members = conversation.members.iter();
        counts(&account)
            && !members
                .any(|(id, member)| (member.joined, *id) < (own.joined, account) && counts(id))
    }

    fn can_moderate(&self, account: AccountId) -> bool {
        !self.bots.contains_key(&account) && !self.is_guest(account)
    }

    /// The selected member who joined first, of those who can moderate.
    fn longest_standing(
        &self,
        conversation: &Conversation,
        select: impl Fn(AccountId) -> bool,
    ) -> Option<AccountId> {
        let mut first = None;
        for (&id, member) in conversation.members.iter() {
            // The comparison comes first, because it rules out nearly everybody without a lookup.
            let is_earlier = first.is_none_or(|first| (member.joined, id) < first);
            if is_earlier && self.can_moderate(id) && select(id) {
                first = Some((member.joined, id));
            }
        }
        first.map(|(_, id)| id)
    }

    pub(crate) fn remove_member(
        &mut self,
        entry: Entry,
        by: AccountId,
        channel: &str,
        user: &str,
    ) -> ExecResult {
        let id = self.visible_channel(by, channel)?;
        self.check_channel_permission(by, ChannelPermission::RemoveMember, id)?;
        let account = self.existing_user(user)?;
        let left = self.leave_channel(entry, account, id);
        if left.is_some() {
            self.record_departure(id, by, account);
            self.audit_in(entry, by, id, AuditAction::MemberRemoved { conversation: id, account });
        }
        // This includes somebody who has just left, and could return through a link.
        let invites =
            if account == by { 0 } else { self.withdraw_invites_after_removal(account, id) };
        Ok((self.departure_response(id, invites), left))
    }

    /// When the first moderator is named, the implicit one (the longest-standing member) is named too.
    pub(crate) fn change_moderator(
        &mut self,
        entry: Entry,
        by: AccountId,
        ModeratorChange { channel, user, is_added }: ModeratorChange<'_>,
    ) -> ExecResult {
        let id = self.visible_channel(by, channel)?;
        self.check_channel_permission(by, ChannelPermission::ManageModerators, id)?;
        let account = self.existing_user(user)?;
        self.check_not_bot(account)?;
        if self.is_guest(account) {
            return Err(Rejection::GuestAccount);
        }
        let conversation = self.conversation_known(id);
        if !conversation.members.contains_key(&account) {
            return Err(Rejection::NotAMember);
        }
        if self.is_moderator(conversation, account) == is_added {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if self.level >= LEVEL_7 {
            let changed = self.set_moderator(entry, id, account, is_added)?;
            self.audit_channel(entry, by, id, ChannelChange::Moderator { account, is_added });
            return Ok(changed);
        }
        let first = self.regular_moderators(conversation).first().copied();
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
            return Err(Rejection::LastModerator);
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
                return Err(Rejection::LastModerator);
            }
        }
        let channel = self.channel_known_mut(id).ok_or(Rejection::NoSuchChannel)?;
        channel.moderators.remove(&account);
        for moderator in moderators {
            channel.moderators.insert(moderator, ());
        }
        self.withdraw_if_unauthorized(Subject::ChannelRetention(id));
        let event = Event::Channel { index: entry.index, conversation: id };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }

    /// Deletes someone else's message for everyone. Idempotent.
    pub(crate) fn remove_message(
        &mut self,
        entry: Entry,
        by: AccountId,
        message: MessageId,
    ) -> ExecResult {
        let (id, post) = self.find(by, message).ok_or(Rejection::NoSuchMessage)?;
        self.check_channel_permission(by, ChannelPermission::RemoveMessage, id)?;
        let author = self.accounts.author(post.author).ok_or(Rejection::NoSuchMessage)?;
        let changed = self.delete_for_everyone(entry, by, author, (id, post));
        if changed {
            self.audit_in(entry, by, id, AuditAction::MessageRemoved { conversation: id, message });
        }
        let seq = post.seq;
        let response =
            CommandResponse::Deleted { conversation: id, seq, id: message, only_for_me: false };
        let event = Event::Deleted { index: entry.index, conversation: id, seq, only_for: None };
        Ok((response, changed.then_some(event)))
    }

    /// A channel's moderators, including the member who has taken over from suspended ones.
    pub(crate) fn moderators(&self, conversation: &Conversation) -> Vec<AccountId> {
        let mut moderators = self.regular_moderators(conversation);
        moderators.extend(self.acting_moderator(conversation));
        moderators
    }

    pub(crate) fn is_moderator(&self, conversation: &Conversation, account: AccountId) -> bool {
        self.is_regular_moderator(conversation, account)
            || (self.is_longest_standing(conversation, account, |id| self.is_active(id))
                && self.acting_moderator(conversation) == Some(account))
    }

    /// The longest-standing active member, for as long as all regular moderators are suspended.
    fn acting_moderator(&self, conversation: &Conversation) -> Option<AccountId> {
        if self.level < LEVEL_7 {
            return None;
        }
        let regular = self.regular_moderators(conversation);
        if regular.is_empty() || regular.iter().any(|id| self.is_active(*id)) {
            return None;
        }
        self.longest_standing(conversation, |id| self.is_active(id))
    }
}

pub(crate) const MODERATORS: Section = Section {
    tag: 7,
    name: "moderators",
    items: |state| {
        all(state.conversations.iter().flat_map(|(id, conversation)| {
            let moderators = match &conversation.kind {
                Kind::Channel(channel) => Some(channel.moderators.keys()),
                Kind::Direct(..) => None,
            };
            moderators.into_iter().flatten().map(move |account| (*id, *account))
        }))
    },
    load: |state, bytes| {
        let (id, account) = item::<(ConversationId, AccountId)>(bytes)?;
        state.channel_at(id)?;
        state.accounts.get(account)?;
        state.channel_known_mut(id)?.moderators.push(account, ()).ok()
    },
    check: |state, policy| {
        for (id, channel) in channels(state) {
            for &account in channel.moderators.keys() {
                let mut require = policy.about((id, account));
                require("not_a_member", state.is_member(account, id));
                require("guest_moderator", !state.is_guest(account));
            }
        }
    },
};
