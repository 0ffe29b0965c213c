//! Outgoing webhooks: setting, pausing and removing them. `sender.rs` calls them.
//!
//! Invariants:
//! - A URL and its signing key are stored only sealed, and only the bot's manager ever receives the key.
//! - No log line or error contains a URL's path or a key.

mod client;
pub(crate) mod endpoint;
mod sender;

use chat::{AccountId, BotAction, Rejection, RequestId, bots::outgoing::Trigger};

pub use self::{
    client::{HttpClient, HttpFailure, HttpRequest, HttpResponse, Traffic},
    endpoint::URL_BYTES_MAX,
};
use super::bots::lookup_bot_name;
use crate::{
    seal::Purpose,
    service::{Caller, RequestContext, ServiceError},
};

impl RequestContext {
    /// Sets or replaces a bot's outgoing webhook and resumes it. Returns its new signing secret.
    ///
    /// # Errors
    /// The caller does not manage the bot, the URL or trigger is not allowed, or there is no seal key.
    pub async fn set_webhook(
        &self,
        caller: Caller,
        request: RequestId,
        bot: &str,
        url: &str,
        trigger: Trigger,
    ) -> Result<String, ServiceError> {
        let (name, bot) = self.bot_for_endpoint(caller, bot).await?;
        let endpoint = self.service.seal_endpoint(Purpose::Webhook(bot), url)?;
        let action = BotAction::SetWebhook { bot: name.clone(), trigger, endpoint };
        self.execute_bot_action(caller, request, action).await?;
        // The bot may have another manager by now, whose secret the caller must not see.
        let stored = self.read_untracked(|state| {
            state.managed_bot(caller.account, &name)?;
            state.bot(caller.account, &name)?.webhook.ok_or(Rejection::NoSuchHook)
        })?;
        Ok(self
            .service
            .open_stored_endpoint(Purpose::Webhook(bot), &stored.endpoint, url)?
            .secret())
    }

    /// Pauses or resumes a bot's outgoing webhook. Messages wait while it is paused.
    ///
    /// # Errors
    /// The caller does not manage the bot, or it has no webhook.
    pub async fn pause_webhook(
        &self,
        caller: Caller,
        request: RequestId,
        bot: &str,
        paused: bool,
    ) -> Result<(), ServiceError> {
        let action = BotAction::PauseWebhook { bot: lookup_bot_name(bot)?, paused };
        self.execute_bot_action(caller, request, action).await.map(drop)
    }

    /// Removes a bot's outgoing webhook with its undelivered messages.
    ///
    /// # Errors
    /// The caller does not manage the bot, or it has no webhook.
    pub async fn remove_webhook(
        &self,
        caller: Caller,
        request: RequestId,
        bot: &str,
    ) -> Result<(), ServiceError> {
        let action = BotAction::RemoveWebhook { bot: lookup_bot_name(bot)? };
        self.execute_bot_action(caller, request, action).await.map(drop)
    }

    /// Looks up a bot whose URL the caller may set. This precedes the URL check, which reveals `outbound.allow`.
    pub(crate) async fn bot_for_endpoint(
        &self,
        caller: Caller,
        bot: &str,
    ) -> Result<(String, AccountId), ServiceError> {
        caller.require_session()?;
        let name = lookup_bot_name(bot)?;
        self.barrier().await?;
        let id = self.read_untracked(|state| state.managed_bot(caller.account, &name))?;
        Ok((name, id))
    }
}
