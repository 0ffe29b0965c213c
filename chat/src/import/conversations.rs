//! Imported conversations: creating them, adding their members, and unlocking them.

use alloc::{string::String, sync::Arc, vec::Vec};

use crate::{
    apply::Entry,
    audit::{AuditAction, ChannelChange},
    channels::{Channel, GROUP_MAX},
    conversations::{Conversation, Kind, Member, pair},
    id::{AccountId, ConversationId},
    import::{
        ConversationKind, Effect, NewConversation, STEP_ACCOUNTS_MAX, append, free_name,
        with_suffix,
    },
    limits::{self, shrinkable},
    name::Name,
    outcome::Event,
    rejection::Rejection,
    state::State,
};

/// Conversations of one import.
pub const IMPORTED_CONVERSATIONS_MAX: usize = shrinkable(1_000_000);

/// The suffix of a channel that an imported one replaces.
const REPLACED_SUFFIX: &str = "-old";

impl State {
    pub(super) fn import_conversation(
        &mut self,
        entry: Entry,
        by: AccountId,
        new: &NewConversation,
    ) -> Result<Effect, Rejection> {
        self.check_new_conversation(new)?;
        let mut effect = Effect::default();
        let id = if let Some(id) = self.empty_direct(entry, new) {
            id
        } else {
            let (id, replaced) = self.empty_channel(entry, by, new)?;
            let inherited =
                replaced.iter().flat_map(|old| self.conversation_known(*old).members.keys());
            let members: Vec<_> = inherited.chain(&new.members).copied().collect();
            let event =
                replaced.map(|conversation| Event::Channel { index: entry.index, conversation });
            effect = Effect { event, ..self.add_imported_members(entry, id, &members) };
            id
        };
        let name = self.channel_at(id).map(|channel| Name::new(&channel.name));
        // Nobody could read a private channel without members. Its messages are counted as skipped.
        if !self.delete_if_abandoned(id) {
            self.conversation_known_mut(id).annotations.imported.is_locked = true;
        }
        append(&mut self.running_import().conversations, (id, name));
        Ok(effect)
    }

    pub(super) fn check_new_conversation(
        &mut self,
        new: &NewConversation,
    ) -> Result<(), Rejection> {
        if !limits::is_name(&new.name) {
            return Err(Rejection::NameInvalid);
        }
        limits::topic(&new.topic)?;
        self.check_step_accounts(&new.members)?;
        if new.kind == ConversationKind::Direct && !(1..=2).contains(&new.members.len()) {
            return Err(Rejection::ImportStepInvalid);
        }
        if self.running_import().conversations.len() >= IMPORTED_CONVERSATIONS_MAX {
            return Err(Rejection::TooManyChannels);
        }
        Ok(())
    }

    /// Finds or creates the direct conversation for `new`, unless it must become a channel.
    fn empty_direct(&mut self, entry: Entry, new: &NewConversation) -> Option<ConversationId> {
        (new.kind == ConversationKind::Direct).then_some(())?;
        let (one, other) = pair(*new.members.first()?, *new.members.last()?);
        if let Some(id) = self.direct(one, other) {
            return self.is_unused(id).then_some(id);
        }
        let can_join = |id| self.is_undeleted(id) && self.check_conversation_limit(id).is_ok();
        (can_join(one) && can_join(other)).then(|| self.create_direct(entry, one, other))
    }

    fn is_unused(&self, id: ConversationId) -> bool {
        let conversation = self.conversation_known(id);
        conversation.posts.last_seq() == 0 && !conversation.is_locked()
    }

    /// Finds or creates the channel for `new`. Returns it with the channel that it reuses or replaces.
    pub(super) fn empty_channel(
        &mut self,
        entry: Entry,
        by: AccountId,
        new: &NewConversation,
    ) -> Result<(ConversationId, Option<ConversationId>), Rejection> {
        let private = new.kind != ConversationKind::Public;
        let is_replaceable = |id: &ConversationId| {
            let existing = self.conversation_known(*id);
            new.replace && !private && !existing.is_private_channel() && !existing.is_locked()
        };
        let replaced = self.channels.get(new.name.as_bytes()).copied().filter(is_replaceable);
        let created_us = new.created_us.min(entry.time_us);
        if let Some(id) = replaced.filter(|id| self.is_unused(*id)) {
            if let Some(channel) = self.channel_known_mut(id) {
                channel.archived = new.archived;
                channel.created_us = channel.created_us.min(created_us);
                if !new.topic.is_empty() {
                    channel.topic.clone_from(&new.topic);
                }
            }
            return Ok((id, replaced));
        }
        let is_group =
            new.kind == ConversationKind::Group && (3..=GROUP_MAX).contains(&new.members.len());
        self.check_channel_capacity(is_group)?;
        if let Some(old) = replaced {
            self.rename_replaced(entry, by, old, &new.name)?;
        }
        let name = self.free_channel_name(&new.name)?;
        let id = ConversationId(entry.index);
        self.channels.insert(Name::new(&name), id);
        self.quotas.group_dms += usize::from(is_group);
        let channel = Channel {
            archived: new.archived,
            is_group,
            ..Channel::new(name, new.topic.clone(), private, created_us)
        };
        self.conversations.insert(id, Arc::new(Conversation::new(Kind::Channel(channel))));
        if replaced.is_some_and(|old| self.default_channels.remove(&old).is_some()) {
            self.default_channels.insert(id, ());
        }
        Ok((id, replaced))
    }

    fn rename_replaced(
        &mut self,
        entry: Entry,
        by: AccountId,
        id: ConversationId,
        name: &str,
    ) -> Result<(), Rejection> {
        let renamed = self.free_channel_name(&with_suffix(name, REPLACED_SUFFIX))?;
        if self.has_safe_defaults() {
            self.audit_channel(entry, by, id, ChannelChange::Renamed(Name::new(&renamed)));
        } else {
            self.audit(entry, by, AuditAction::ChannelSet { conversation: id });
        }
        self.channels.remove(name.as_bytes());
        self.channels.insert(Name::new(&renamed), id);
        if let Some(channel) = self.channel_known_mut(id) {
            channel.name = renamed;
        }
        self.record_rename(id);
        Ok(())
    }

    pub(crate) fn free_channel_name(&self, name: &str) -> Result<String, Rejection> {
        free_name(name, |name| !self.channels.contains_key(name.as_bytes()))
            .ok_or(Rejection::ChannelExists)
    }

    pub(super) fn import_members(
        &mut self,
        entry: Entry,
        id: ConversationId,
        accounts: &[AccountId],
    ) -> Result<Effect, Rejection> {
        self.check_step_accounts(accounts)?;
        match self.locked_conversation(id)?.map(|conversation| &conversation.kind) {
            None => Ok(Effect { skipped_other: accounts.len() as u64, ..Effect::default() }),
            Some(Kind::Direct(..)) => Err(Rejection::ImportStepInvalid),
            Some(Kind::Channel(_)) => Ok(self.add_imported_members(entry, id, accounts)),
        }
    }

    /// Adds those of `accounts` who can join, and counts the others.
    pub(super) fn add_imported_members(
        &mut self,
        entry: Entry,
        id: ConversationId,
        accounts: &[AccountId],
    ) -> Effect {
        let mut effect = Effect::default();
        // Bots come last, because they can join a private channel only after their manager.
        let (bots, people): (Vec<_>, Vec<_>) = accounts.iter().partition(|id| self.is_bot(**id));
        for account in people.into_iter().chain(bots) {
            if self.is_member(account, id) {
                continue;
            }
            let can_join = self.is_undeleted(account)
                && !self.is_channel_full(id)
                && self.check_conversation_limit(account).is_ok()
                && self.check_manager_present(account, |manager| self.reads(manager, id)).is_ok();
            if can_join {
                self.add_member(entry, account, id);
            } else {
                effect.skipped_other += 1;
            }
        }
        effect
    }

    pub(super) fn check_step_accounts(&self, accounts: &[AccountId]) -> Result<(), Rejection> {
        if accounts.len() > STEP_ACCOUNTS_MAX {
            return Err(Rejection::ImportStepInvalid);
        }
        let exist = accounts.iter().all(|id| self.accounts.get(*id).is_some());
        if exist { Ok(()) } else { Err(Rejection::NoSuchUser) }
    }

    /// The conversation that a step writes to, or `None` if it is deleted or all of its participants are.
    pub(super) fn locked_conversation(
        &self,
        id: ConversationId,
    ) -> Result<Option<&Conversation>, Rejection> {
        match self.conversations.get(&id).filter(|conversation| conversation.is_readable()) {
            None => Ok(None),
            Some(conversation) if conversation.is_locked() => Ok(Some(conversation)),
            Some(_) => Err(Rejection::ImportStepInvalid),
        }
    }

    /// Unlocks a conversation if it is locked, and marks it as read for all members.
    pub(super) fn unlock(&mut self, id: ConversationId) {
        if !self.is_locked(id) {
            return;
        }
        let conversation = self.conversation_known_mut(id);
        let read =
            |(account, member): (&AccountId, &Member)| (*account, conversation.as_shown(*member));
        for (account, member) in conversation.members.iter().map(read).collect::<Vec<_>>() {
            conversation.members.insert(account, member);
        }
        conversation.annotations.imported.is_locked = false;
    }
}
