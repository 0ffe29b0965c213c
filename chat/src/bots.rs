//! Bots: accounts without a password, which act through tokens, webhooks and slash commands.
//!
//! A bot's manager is the admin who holds its secrets, and so can read whatever the bot reads. The fold
//! enforces the rules below, so no read needs a check of its own for bots.
//!
//! Invariants:
//! - A bot is in a private channel or group DM only while its manager is.
//! - A bot has API tokens, an outgoing webhook or slash commands only while its manager may manage bots. Incoming
//!   webhooks read nothing, so they stay, and post for as long as the bot is in their channel.
//! - A bot has the member role and no session.

pub mod blocks;
pub mod cards;
pub mod incoming;
pub mod layout;
pub mod outgoing;
pub mod slash_commands;
pub mod sockets;

use alloc::{string::String, vec::Vec};

use crate::{
    accounts::{Account, Role, passwords::NO_PASSWORD},
    api_tokens::TokenScope,
    apply::{Entry, ExecResult},
    audit::{AuditAction, BotChange},
    bots::outgoing::Webhook,
    checkpoint::section::{Section, all, item},
    id::{AccountId, ConversationId},
    limits,
    limits::shrinkable,
    outcome::{Change, CommandResponse, Event},
    permissions::Permission,
    profiles::Profile,
    rejection::Rejection,
    state::State,
};

/// Bots that are not deleted.
pub const BOTS_MAX: usize = shrinkable(1_000);
/// Bots that one admin manages: their share of [`BOTS_MAX`].
pub const BOTS_PER_ADMIN_MAX: usize = shrinkable(250);

/// A bot, as admins see it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct BotView {
    /// Its account.
    pub id: AccountId,
    /// Its username.
    pub name: String,
    /// Its display name, if set.
    pub display_name: Option<String>,
    /// Its manager's username.
    pub manager: String,
    /// Whether the manager has been demoted, suspended or deleted.
    pub is_unmanaged: bool,
    /// Whether it is suspended, which disables its tokens, webhooks and commands.
    pub suspended: bool,
    /// The number of its incoming webhooks that cannot post, for example because it has left their channel.
    pub stopped_hooks: usize,
    /// Its outgoing webhook.
    pub webhook: Option<Webhook>,
    /// The methods of Slack's API that it has called and that do not exist here.
    pub unknown_methods: Vec<String>,
}

impl State {
    pub(crate) fn create_bot(
        &mut self,
        entry: Entry,
        by: AccountId,
        name: &str,
        display_name: &str,
    ) -> ExecResult {
        let account = self.add_bot(entry, by, name, display_name)?;
        self.audit_bot(entry, by, account, BotChange::Created);
        let event = Event::AccountChanged { index: entry.index, account };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }

    fn add_bot(
        &mut self,
        entry: Entry,
        by: AccountId,
        name: &str,
        display_name: &str,
    ) -> Result<AccountId, Rejection> {
        self.check_permission(by, Permission::ManageBots)?;
        if !limits::is_name(name) {
            return Err(Rejection::NameInvalid);
        }
        limits::display_name(display_name)?;
        if !self.is_free_username(name) {
            return Err(Rejection::NameTaken);
        }
        if self.bots.len() >= BOTS_MAX {
            return Err(Rejection::TooManyBots);
        }
        self.check_bot_quota(by, 1)?;
        let ordinal = self.accounts.next_ordinal().ok_or(Rejection::TooManyAccounts)?;
        let id = AccountId(entry.index);
        let account = Account::new(name, Role::Member, NO_PASSWORD, ordinal);
        self.accounts.insert(id, Account { is_bot: true, ..account });
        self.bots.insert(id, by);
        if !display_name.is_empty() {
            let profile = Profile { display_name: display_name.into(), ..Profile::default() };
            self.profiles.insert(id, profile);
        }
        Ok(id)
    }

    pub(crate) fn is_free_username(&self, name: &str) -> bool {
        self.accounts.id_of(name).is_none()
            && !limits::is_everyone(name)
            && self.user_group_id(name).is_none()
    }

    /// Checks that the manager has room for this many more bots.
    pub(crate) fn check_bot_quota(&self, manager: AccountId, more: usize) -> Result<(), Rejection> {
        let is_full = self.bots_of(manager).count() + more > BOTS_PER_ADMIN_MAX;
        if is_full && self.has_team_quotas(manager) { Err(Rejection::TooManyBots) } else { Ok(()) }
    }

    /// Deletes a bot and keeps its messages. Owners may delete any bot, because that reveals nothing to them.
    pub(crate) fn delete_bot(&mut self, entry: Entry, by: AccountId, name: &str) -> ExecResult {
        let bot = self.bot_named(by, name)?;
        if self.account_known(by).role != Role::Owner {
            self.check_manager(by, bot)?;
        }
        self.check_no_legal_hold()?;
        self.revoke_bot_secrets(bot);
        self.bots.remove(&bot);
        self.audit_bot(entry, by, bot, BotChange::Deleted);
        self.remove_account(entry, bot, false)
    }

    /// Gives a bot another manager. The previous one knows its secrets, so they are revoked.
    pub(crate) fn transfer_bot(
        &mut self,
        entry: Entry,
        by: AccountId,
        name: &str,
        user: &str,
    ) -> ExecResult {
        let bot = self.bot_named(by, name)?;
        if !(self.is_unmanaged(bot) && self.account_known(by).role == Role::Owner) {
            self.check_manager(by, bot)?;
        }
        let manager = self.existing_user(user)?;
        if !self.can_manage_bots(manager) {
            return Err(Rejection::ManagerInvalid);
        }
        if self.bots.get(&bot) == Some(&manager) {
            return Ok((CommandResponse::SettingChanged, None));
        }
        self.check_bot_quota(manager, 1)?;
        self.hand_over_bot(entry, bot, manager);
        self.audit_bot(entry, by, bot, BotChange::Transferred { manager });
        let event = Event::AccountChanged { index: entry.index, account: bot };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }

    pub(crate) fn hand_over_bot(&mut self, entry: Entry, bot: AccountId, manager: AccountId) {
        self.revoke_bot_secrets(bot);
        self.bots.insert(bot, manager);
        self.leave_private_channels(entry, bot, |state, id| state.excludes_bots_of(manager, id));
    }

    /// Whether this is a private channel without the manager.
    pub(crate) fn excludes_bots_of(&self, manager: AccountId, id: ConversationId) -> bool {
        self.conversation_known(id).is_private_channel() && !self.is_member(manager, id)
    }

    /// Removes a bot from the selected ones of its private channels.
    pub(crate) fn leave_private_channels(
        &mut self,
        entry: Entry,
        bot: AccountId,
        select: impl Fn(&Self, ConversationId) -> bool,
    ) {
        let mut channels: Vec<_> = self.account_known(bot).conversations.keys().copied().collect();
        channels
            .retain(|id| self.conversation_known(*id).is_private_channel() && select(self, *id));
        for id in channels {
            self.leave_channel(entry, bot, id);
        }
    }

    /// Removes the bots of a manager who is about to leave a private channel.
    pub(crate) fn remove_bots_from(
        &mut self,
        entry: Entry,
        manager: AccountId,
        id: ConversationId,
    ) {
        if self.conversation_known(id).is_private_channel() && self.is_member(manager, id) {
            let members = self.bots_of(manager).filter(|bot| self.is_member(*bot, id));
            for bot in members.collect::<Vec<_>>() {
                self.leave_channel(entry, bot, id);
                if self.has_safe_defaults() {
                    self.tombstones.add_member(entry.index, bot);
                }
            }
        }
    }

    /// For the event of a manager who has left a private channel, the same event for each bot that has left too.
    pub fn bot_departures(&self, event: &Event) -> impl Iterator<Item = Event> {
        let left = if let Event::Member { index, conversation, change: Change::Left, .. } = *event {
            Some((index, conversation))
        } else {
            None
        };
        left.into_iter().flat_map(|(index, conversation)| {
            let bots = self.tombstones.members_at(index);
            bots.map(move |account| Event::Member {
                index,
                conversation,
                account,
                change: Change::Left,
            })
        })
    }

    /// Checks that an account may be in a private conversation with the people for whom `is_member` holds.
    pub(crate) fn check_manager_present(
        &self,
        account: AccountId,
        is_member: impl Fn(AccountId) -> bool,
    ) -> Result<(), Rejection> {
        let is_present = self.bots.get(&account).is_none_or(|manager| is_member(*manager));
        if is_present { Ok(()) } else { Err(Rejection::ManagerAbsent) }
    }

    /// Revokes the secrets of an account's bots, if it may no longer manage them.
    pub(crate) fn revoke_unmanaged_secrets(&mut self, manager: AccountId) {
        if !self.can_manage_bots(manager) {
            for bot in self.bots_of(manager).collect::<Vec<_>>() {
                self.revoke_bot_secrets(bot);
            }
        }
    }

    /// Revokes everything through which the bot's manager can read.
    pub(crate) fn revoke_bot_secrets(&mut self, bot: AccountId) {
        self.api_tokens.remove_of(bot, |token| !token.scope.is_hook());
        self.webhooks.remove(&bot);
        self.bot_clients.remove(&bot);
        self.slash_commands.retain(|command| command.bot != bot);
    }

    fn audit_bot(&mut self, entry: Entry, by: AccountId, bot: AccountId, change: BotChange) {
        self.audit(entry, by, AuditAction::Bot { bot, change });
    }

    pub(crate) fn can_manage_bots(&self, account: AccountId) -> bool {
        self.is_active(account) && self.check_permission(account, Permission::ManageBots).is_ok()
    }

    pub(crate) fn is_unmanaged(&self, bot: AccountId) -> bool {
        self.bots.get(&bot).is_none_or(|manager| !self.can_manage_bots(*manager))
    }

    pub(crate) fn bot_named(&self, by: AccountId, name: &str) -> Result<AccountId, Rejection> {
        self.check_permission(by, Permission::ManageBots)?;
        self.accounts
            .id_of(name)
            .filter(|id| self.bots.contains_key(id))
            .ok_or(Rejection::NoSuchBot)
    }

    pub(crate) fn check_manager(&self, by: AccountId, bot: AccountId) -> Result<(), Rejection> {
        let is_manager = self.bots.get(&bot) == Some(&by) && self.can_manage_bots(by);
        if is_manager { Ok(()) } else { Err(Rejection::NotBotManager) }
    }

    pub(crate) fn check_not_bot(&self, account: AccountId) -> Result<(), Rejection> {
        if self.is_bot(account) { Err(Rejection::BotAccount) } else { Ok(()) }
    }

    /// The bots whose manager is this account.
    pub(crate) fn bots_of(&self, manager: AccountId) -> impl Iterator<Item = AccountId> {
        self.bots.iter().filter(move |(_, of)| **of == manager).map(|(bot, _)| *bot)
    }

    /// Looks up a bot that `by` manages.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`], [`Rejection::NoSuchBot`] or [`Rejection::NotBotManager`].
    pub fn managed_bot(&self, by: AccountId, name: &str) -> Result<AccountId, Rejection> {
        let bot = self.bot_named(by, name)?;
        self.check_manager(by, bot).map(|()| bot)
    }

    /// Whether the account is a bot, or was one before its deletion.
    #[must_use]
    pub fn is_bot(&self, account: AccountId) -> bool {
        self.accounts.get(account).is_some_and(|account| account.is_bot)
    }

    /// The username of a bot's manager.
    #[must_use]
    pub fn bot_manager(&self, bot: AccountId) -> Option<String> {
        self.name(*self.bots.get(&bot)?)
    }

    /// One bot.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`] or [`Rejection::NoSuchBot`].
    pub fn bot(&self, reader: AccountId, name: &str) -> Result<BotView, Rejection> {
        self.bot_named(reader, name).map(|bot| self.bot_view(bot))
    }

    /// All bots, oldest first.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`].
    pub fn bots(&self, reader: AccountId) -> Result<Vec<BotView>, Rejection> {
        self.check_permission(reader, Permission::ManageBots)?;
        Ok(self.bots.keys().map(|bot| self.bot_view(*bot)).collect())
    }

    fn bot_view(&self, id: AccountId) -> BotView {
        let account = self.account_known(id);
        let is_stopped = |scope| matches!(scope, TokenScope::Post(to) if !self.hook_posts(id, to));
        BotView {
            stopped_hooks: self.api_tokens.of(id).filter(|(_, it)| is_stopped(it.scope)).count(),
            id,
            name: account.name.clone(),
            display_name: self.display_name(id),
            manager: self.bot_manager(id).unwrap_or_default(),
            is_unmanaged: self.is_unmanaged(id),
            suspended: account.suspended,
            webhook: self.webhooks.get(&id).cloned(),
            unknown_methods: self.unknown_methods(id).to_vec(),
        }
    }
}

/// Each bot with its manager. A deleted bot has none, and is listed so that its messages stay marked.
pub(crate) const BOTS: Section = Section {
    tag: 40,
    name: "bots",
    items: |state| {
        let bots = state.accounts.iter().filter(|(_, account)| account.is_bot);
        all(bots.map(|(id, _)| (id, state.bots.get(&id))))
    },
    load: |state, bytes| {
        let (id, manager) = item::<(AccountId, Option<AccountId>)>(bytes)?;
        let account = state.accounts.get_mut(id)?;
        account.is_bot = true;
        // Otherwise a bot could be deleted twice, or manage its own manager.
        let is_valid = account.sessions.len() == 0 && account.deleted == manager.is_none();
        (is_valid && state.bots_of(id).next().is_none()).then_some(())?;
        let Some(manager) = manager else { return Some(()) };
        (!state.accounts.get(manager)?.is_bot).then_some(())?;
        state.bots.push(id, manager).ok()
    },
    check: |state, policy| {
        policy.limit(state.bots.len(), BOTS_MAX);
        for (id, account) in state.accounts.iter().filter(|(_, it)| it.is_bot) {
            policy.require(id, "invalid_role", account.role == Role::Member);
        }
    },
};
