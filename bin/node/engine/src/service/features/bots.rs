//! Bots: their management, and the messages that they post from webhooks and slash commands.

use chat::{
    Accepted, AccountId, Action, BotAction, CommandResponse, ConversationId, Rejection, RequestId,
    bots::{
        BotView,
        cards::{BotPost, Byline},
    },
};

use super::{account::validate_new_name, api_tokens::clamp_label, users::lookup_username};
use crate::service::{Caller, RequestContext, ServiceError, context::unexpected_result};

impl RequestContext {
    pub(crate) async fn execute_bot_action(
        &self,
        caller: Caller,
        request: RequestId,
        action: BotAction,
    ) -> Result<Accepted, ServiceError> {
        self.execute(caller, request, Action::Bot(action)).await
    }

    /// Creates a bot that the caller manages. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission, or the name is invalid or taken.
    pub async fn create_bot(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
        display_name: &str,
    ) -> Result<BotView, ServiceError> {
        let name = validate_new_name(name)?;
        let action =
            BotAction::Create { name: name.clone(), display_name: clamp_label(display_name) };
        self.execute_bot_action(caller, request, action).await?;
        self.bot(caller, &name)
    }

    /// Gives a bot another manager, and revokes the secrets through which the previous one could read.
    ///
    /// # Errors
    /// The caller may not transfer the bot, or the new manager is not an admin.
    pub async fn transfer_bot(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
        manager: &str,
    ) -> Result<BotView, ServiceError> {
        let action =
            BotAction::Transfer { bot: lookup_bot_name(name)?, manager: lookup_username(manager)? };
        self.execute_bot_action(caller, request, action).await?;
        self.bot(caller, name)
    }

    /// Permanently deletes a bot. Its messages stay.
    ///
    /// # Errors
    /// The bot does not exist, or the caller is neither its manager nor an owner.
    pub async fn delete_bot(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<(), ServiceError> {
        let action = BotAction::Delete { bot: lookup_bot_name(name)? };
        self.execute_bot_action(caller, request, action).await.map(drop)
    }

    /// Lists all bots, oldest first. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission.
    pub async fn bots(&self, caller: Caller) -> Result<Vec<BotView>, ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        Ok(self.read_state(|state| state.bots(caller.account))?)
    }

    /// The reason why a listed bot has stopped.
    #[must_use]
    pub fn bot_problem(&self, bot: &BotView) -> Option<chat::problems::Problem> {
        let now_us = self.service.clock_us();
        self.read_untracked(|state| state.bot_problem(bot.id, now_us))
    }

    pub(crate) fn bot(&self, caller: Caller, name: &str) -> Result<BotView, ServiceError> {
        let name = lookup_bot_name(name)?;
        Ok(self.read_state(|state| state.bot(caller.account, &name))?)
    }

    /// Posts a converted Slack message. `caller` is the bot, with the id of a webhook or slash command.
    /// Returns the mentioned people who were not notified.
    pub(crate) async fn post_as_bot(
        &self,
        caller: Caller,
        request: RequestId,
        conversation: ConversationId,
        slack_format::Message { text, cards, sender }: slack_format::Message,
        command: Option<(AccountId, String)>,
    ) -> Result<Vec<String>, ServiceError> {
        let (mentions, everyone) = self
            .admit_mentions(caller.account, &text, slack_format::api::Broadcast::Everyone)
            .await?;
        let post = BotPost { conversation, text, cards, mentions: mentions.clone(), everyone };
        let byline = Byline { sender, command };
        let action = if byline == Byline::default() {
            BotAction::Post(post)
        } else {
            BotAction::PostWithByline(post, Box::new(byline))
        };
        let accepted = self.execute_bot_action(caller, request, action).await?;
        let CommandResponse::Sent { seq, .. } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        Ok(self.read_untracked(|state| state.not_notified(conversation, seq, &mentions)))
    }
}

/// Normalizes the name of an existing bot.
pub(crate) fn lookup_bot_name(name: &str) -> Result<String, Rejection> {
    lookup_username(name).or(Err(Rejection::NoSuchBot))
}
