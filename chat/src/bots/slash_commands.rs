//! Slash commands: names such as `/deploy`, each with the URL of a bot. An empty URL stands for its socket.
//!
//! Running one is not replicated: the node that receives it calls the URL once. Only a reply that the bot posts enters
//! the log.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Caller, Entry, ExecResult},
    audit::BotChange,
    bots::outgoing::ENDPOINT_BYTES_MAX,
    checkpoint::section::{Section, all, item},
    id::{AccountId, SessionId},
    limits,
    name::Name,
    outcome::CommandResponse,
    rejection::Rejection,
    sealed::Sealed,
    state::State,
};

/// Slash commands.
pub const SLASH_COMMANDS_MAX: usize = 100;
/// Slash commands of one admin's bots: their share of [`SLASH_COMMANDS_MAX`].
pub const SLASH_COMMANDS_PER_ADMIN_MAX: usize = 50;
/// Maximum size of a command's description, in UTF-8.
pub const DESCRIPTION_BYTES_MAX: usize = 128;

/// The options of a slash command.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct SetSlashCommand {
    /// Its name, without `/`.
    pub name: String,
    /// Its bot's username.
    pub bot: String,
    /// One line for the composer's suggestions; may be empty.
    pub description: String,
    /// Its URL and signing key. A retry seals them again.
    pub endpoint: Sealed,
}

/// A slash command.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct SlashCommand {
    /// The session id under which its bot posts replies.
    pub id: SessionId,
    /// Its bot.
    pub bot: AccountId,
    /// Its description.
    pub description: String,
    /// Its URL and signing key.
    pub endpoint: Sealed,
}

impl State {
    /// Adds a command, or replaces one of the caller's.
    pub(crate) fn set_slash_command(
        &mut self,
        entry: Entry,
        by: AccountId,
        SetSlashCommand { name, bot, description, endpoint }: &SetSlashCommand,
    ) -> ExecResult {
        let bot = self.managed_bot(by, bot)?;
        if !limits::is_name(name) {
            return Err(Rejection::NameInvalid);
        }
        let (id, description) = (SessionId(entry.index), description.clone());
        let command = SlashCommand { id, bot, description, endpoint: endpoint.clone() };
        command.validate()?;
        let is_own = |command: &SlashCommand| self.check_manager(by, command.bot).is_ok();
        let own = self.slash_commands.values().filter(|command| is_own(command)).count();
        let is_full = self.slash_commands.len() >= SLASH_COMMANDS_MAX
            || (own >= SLASH_COMMANDS_PER_ADMIN_MAX && self.has_team_quotas(by));
        match self.slash_commands.get(name) {
            Some(existing) if !is_own(existing) => return Err(Rejection::CommandExists),
            None if is_full => return Err(Rejection::TooManyCommands),
            Some(_) | None => {}
        }
        self.slash_commands.insert(name.clone(), command);
        self.audit_command(entry, by, (bot, name), false);
        Ok((CommandResponse::SettingChanged, None))
    }

    pub(crate) fn remove_slash_command(
        &mut self,
        entry: Entry,
        by: AccountId,
        name: &str,
    ) -> ExecResult {
        let bot = self.slash_commands.get(name).ok_or(Rejection::NoSuchCommand)?.bot;
        self.check_manager(by, bot)?;
        self.slash_commands.remove(name);
        self.audit_command(entry, by, (bot, name), true);
        Ok((CommandResponse::SettingChanged, None))
    }

    fn audit_command(
        &mut self,
        entry: Entry,
        by: AccountId,
        (bot, name): (AccountId, &str),
        removed: bool,
    ) {
        let change = if self.has_safe_defaults() && limits::is_name(name) {
            BotChange::Command { name: Name::new(name), removed }
        } else if removed {
            BotChange::CommandRemoved
        } else {
            BotChange::CommandSet
        };
        self.audit_bot(entry, by, bot, change);
    }

    /// Whether the caller's session id is that of a command of this bot, which is not suspended.
    pub(crate) fn is_slash_command(&self, Caller { account, session }: Caller) -> bool {
        let mut commands = self.slash_commands.values();
        commands.any(|it| it.id == session && it.bot == account) && self.is_active(account)
    }

    /// All slash commands by name, including those of suspended bots.
    pub fn slash_commands(&self) -> impl Iterator<Item = (&str, &SlashCommand)> {
        self.slash_commands.iter().map(|(name, command)| (name.as_str(), command))
    }

    /// A command that can be run: its bot is not suspended.
    ///
    /// # Errors
    /// [`Rejection::NoSuchCommand`].
    pub fn slash_command(&self, name: &str) -> Result<&SlashCommand, Rejection> {
        let command = self.slash_commands.get(name).filter(|command| self.is_active(command.bot));
        command.ok_or(Rejection::NoSuchCommand)
    }
}

impl SlashCommand {
    fn validate(&self) -> Result<(), Rejection> {
        if self.endpoint.ciphertext.len() > ENDPOINT_BYTES_MAX {
            return Err(Rejection::Malformed);
        }
        limits::line(&self.description, DESCRIPTION_BYTES_MAX).or(Err(Rejection::CommandInvalid))
    }
}

pub(crate) const SLASH_COMMANDS: Section = Section {
    tag: 43,
    name: "slash_commands",
    items: |state| all(state.slash_commands.iter()),
    load: |state, bytes| {
        let (name, command) = item::<(String, SlashCommand)>(bytes)?;
        state.accounts.get(command.bot)?;
        state.slash_commands.push(name, command).ok()
    },
    check: |state, policy| {
        policy.limit(state.slash_commands.len(), SLASH_COMMANDS_MAX);
        for (name, command) in state.slash_commands() {
            let mut require = policy.about((command.bot, command.id));
            require("invalid_name", limits::is_name(name));
            require("invalid_command", command.validate().is_ok());
            require("future_index", command.id.0 <= state.applied());
            require("missing_bot", state.bots.contains_key(&command.bot));
        }
    },
};
