//! The actions on bots, API tokens, webhooks and slash commands: their encoding, classes and dispatch.

use alloc::{boxed::Box, string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    api_tokens::NewToken,
    apply::{Entry, ExecResult},
    bots::{
        cards::{BotPost, Byline},
        incoming::NewHook,
        outgoing::Trigger,
        slash_commands::SetSlashCommand,
    },
    command::class::{Class, ERASES, NONE, RESERVE, SECRET, TOKEN},
    id::{AccountId, SessionId},
    limits,
    limits::{LEVEL_11, LEVEL_14},
    outcome::CommandResponse,
    rejection::Rejection,
    sealed::Sealed,
    state::State,
};

/// An action on a bot or an API token. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum BotAction {
    /// Create a bot that the caller manages.
    Create {
        /// Its username.
        name: String,
        /// Its display name; may be empty.
        display_name: String,
    },
    /// Permanently delete a bot. Its messages stay.
    Delete {
        /// Its username.
        bot: String,
    },
    /// Give a bot another manager.
    Transfer {
        /// Its username.
        bot: String,
        /// The new manager's username.
        manager: String,
    },
    /// Create an API token.
    CreateToken(NewToken),
    /// Revoke an API token.
    RevokeToken {
        /// The token.
        token: SessionId,
    },
    /// Create an incoming webhook.
    CreateHook(NewHook),
    /// Revoke an incoming webhook.
    RevokeHook {
        /// The webhook.
        hook: SessionId,
    },
    /// Send a bot's message, which may have cards.
    Post(BotPost),
    /// Set a bot's outgoing webhook.
    SetWebhook {
        /// The bot's username.
        bot: String,
        /// The messages to deliver.
        trigger: Trigger,
        /// The URL and signing key. A retry seals them again.
        endpoint: Sealed,
    },
    /// Remove a bot's outgoing webhook.
    RemoveWebhook {
        /// The bot's username.
        bot: String,
    },
    /// Pause or resume a bot's outgoing webhook.
    PauseWebhook {
        /// The bot's username.
        bot: String,
        /// True to pause, false to resume.
        paused: bool,
    },
    /// Add or replace a slash command.
    SetCommand(SetSlashCommand),
    /// Remove a slash command.
    RemoveCommand {
        /// Its name, without `/`.
        name: String,
    },
    /// Like [`Post`](Self::Post), with a byline.
    PostWithByline(BotPost, Box<Byline>),
}

impl BotAction {
    pub(crate) const fn class(&self) -> Class {
        match self {
            Self::Create { .. } => Class(LEVEL_11, NONE),
            Self::Delete { .. } => Class(LEVEL_11, RESERVE | ERASES),
            Self::Transfer { .. } => Class(LEVEL_11, RESERVE | ERASES),
            Self::CreateToken(_) => Class(LEVEL_11, SECRET),
            Self::RevokeToken { .. } => Class(LEVEL_11, RESERVE | ERASES),
            Self::CreateHook(_) => Class(LEVEL_11, SECRET),
            Self::RevokeHook { .. } => Class(LEVEL_11, RESERVE | ERASES),
            Self::Post(_) => Class(LEVEL_11, TOKEN),
            Self::SetWebhook { .. } => Class(LEVEL_11, ERASES),
            Self::RemoveWebhook { .. } => Class(LEVEL_11, RESERVE | ERASES),
            Self::PauseWebhook { .. } => Class(LEVEL_11, RESERVE),
            Self::SetCommand(_) => Class(LEVEL_11, ERASES),
            Self::RemoveCommand { .. } => Class(LEVEL_11, RESERVE | ERASES),
            Self::PostWithByline(..) => Class(LEVEL_14, TOKEN),
        }
    }

    /// The action without the fields that may differ in a retry.
    pub(crate) fn as_retried(&self) -> Self {
        let mut action = self.clone();
        match &mut action {
            Self::CreateToken(NewToken { token_hash, .. })
            | Self::CreateHook(NewHook { token_hash, .. }) => *token_hash = [0; 32],
            Self::SetWebhook { endpoint, .. }
            | Self::SetCommand(SetSlashCommand { endpoint, .. }) => {
                *endpoint = Sealed { key: [0; 8], nonce: [0; 12], ciphertext: Vec::new() };
            }
            // A retry may follow the upgrade that allows a byline.
            Self::PostWithByline(post, _) => return Self::Post(post.clone()).as_retried(),
            Self::Post(post) => (post.mentions, post.everyone) = (Vec::new(), false),
            Self::Create { .. }
            | Self::Delete { .. }
            | Self::Transfer { .. }
            | Self::RevokeToken { .. }
            | Self::RevokeHook { .. }
            | Self::RemoveWebhook { .. }
            | Self::PauseWebhook { .. }
            | Self::RemoveCommand { .. } => {}
        }
        action
    }
}

impl State {
    pub(crate) fn apply_bot_action(
        &mut self,
        entry: Entry,
        by: AccountId,
        action: &BotAction,
    ) -> ExecResult {
        match action {
            BotAction::Create { name, display_name } => {
                self.create_bot(entry, by, name, display_name)
            }
            BotAction::Delete { bot } => self.delete_bot(entry, by, bot),
            BotAction::Transfer { bot, manager } => self.transfer_bot(entry, by, bot, manager),
            BotAction::CreateToken(new) => self.create_token(entry, by, new),
            BotAction::RevokeToken { token } => self.revoke_token(entry, by, *token),
            BotAction::CreateHook(new) => self.create_hook(entry, by, new),
            BotAction::RevokeHook { hook } => self.revoke_hook(entry, by, *hook),
            BotAction::Post(post) => self.post_as_bot(entry, by, post),
            BotAction::PostWithByline(post, byline) => {
                limits::display_name(&byline.sender)?;
                self.post_as_bot(entry, by, post)
            }
            BotAction::SetWebhook { bot, trigger, endpoint } => {
                self.set_webhook(entry, by, bot, trigger, endpoint)
            }
            BotAction::RemoveWebhook { bot } => self.remove_webhook(entry, by, bot),
            BotAction::PauseWebhook { bot, paused } => self.pause_webhook(entry, by, bot, *paused),
            BotAction::SetCommand(command) => self.set_slash_command(entry, by, command),
            BotAction::RemoveCommand { name } => self.remove_slash_command(entry, by, name),
        }
    }

    /// Handles a retry. If the action creates a token, the retry's secret becomes valid too.
    pub(crate) fn retry_bot_action(
        &mut self,
        by: AccountId,
        action: &BotAction,
        response: CommandResponse,
    ) -> Result<CommandResponse, Rejection> {
        if let BotAction::CreateToken(NewToken { token_hash, .. })
        | BotAction::CreateHook(NewHook { token_hash, .. }) = action
            && let CommandResponse::TokenCreated { token } = response
        {
            self.retry_token(by, token, *token_hash)?;
        }
        Ok(response)
    }
}
