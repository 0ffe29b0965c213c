//! Ephemeral messages: a bot's replies that only one user sees.
//!
//! Invariant: such a message never enters the log. It reaches the user's open pages on all nodes, or nobody.

use std::sync::Arc;

use chat::{AccountId, Rejection, State, bots::cards, limits};

use super::{bot_sockets::relay::Signal, presence::member_label, slash_commands::check_can_write};
pub use crate::presence::Ephemeral;
use crate::service::{Caller, RequestContext, ServiceError};

/// An ephemeral message as its user sees it.
#[derive(Debug)]
pub struct EphemeralView {
    /// `#channel` or `@user`.
    pub conversation: String,
    /// The bot's username.
    pub bot: String,
    /// The message.
    pub message: Arc<Ephemeral>,
}

impl EphemeralView {
    /// Checks the user's current permissions.
    pub(super) fn of(state: &State, bot: AccountId, message: Arc<Ephemeral>) -> Option<Self> {
        state.knows(message.user, bot).then_some(())?;
        let conversation = member_label(state, message.user, message.conversation)?;
        Some(Self { conversation, bot: state.name(bot)?, message })
    }
}

impl RequestContext {
    /// Shows a message to one member of a conversation that the bot is in.
    ///
    /// # Errors
    /// The bot cannot write there, the user is not a member, or the text is invalid.
    pub fn post_ephemeral(&self, bot: Caller, message: Ephemeral) -> Result<(), ServiceError> {
        let to = self.target(bot, message.conversation)?;
        self.read_state(|state| check_can_write(state, bot.account, &to))?;
        self.reply_ephemeral(bot, message)
    }

    /// Like [`post_ephemeral`](Self::post_ephemeral), for the user who has just run one of the bot's commands or
    /// clicked its button. The bot need not be in the conversation.
    ///
    /// # Errors
    /// The token cannot write, the user is not a member, or the text is invalid.
    pub fn reply_ephemeral(&self, bot: Caller, message: Ephemeral) -> Result<(), ServiceError> {
        bot.require_write()?;
        self.require_bot(bot)?;
        limits::text(&message.text)?;
        if !cards::are_valid(&message.cards, &message.text) {
            return Err(Rejection::Malformed.into());
        }
        let label =
            self.read_state(|state| member_label(state, message.user, message.conversation));
        label.ok_or(Rejection::NoSuchUser)?;
        self.service.signal(Signal::Ephemeral(bot.account, message));
        Ok(())
    }
}
