//! The responses to clicks and commands. One is public only if it says so, or replaces a public message.

use engine::service::{ephemeral::Destination, slack::ConversationKey};
use slack_format::api::BotMessage;

use crate::{Arguments, Bot, Error, Request, ticket::ResponseTicket};

/// The errors of a bot that may not post in a conversation.
const CANNOT_POST: [&str; 4] =
    ["channel_not_found", "not_in_channel", "restricted_action", "is_archived"];

/// Handles a request to a `response_url`.
///
/// # Errors
/// The ticket or its token has ended, or the response is invalid or not allowed.
pub async fn respond(request: Request, ticket: &str, arguments: &Arguments) -> Result<(), Error> {
    let (bot, ticket) = request.redeem(ticket).await?;
    bot.respond(ticket, arguments).await
}

impl Bot {
    async fn respond(&self, ticket: ResponseTicket, arguments: &Arguments) -> Result<(), Error> {
        let ResponseTicket { user, conversation, message, ephemeral, thread } = ticket;
        let (context, kind) = (self.context(), arguments.text("response_type")?);
        let (deletes, replaces) =
            (arguments.is_set("delete_original")?, arguments.is_set("replace_original")?);
        let to = Destination {
            user,
            conversation,
            thread,
            replaces: ephemeral.filter(|_| deletes || replaces),
        };
        if let Some(original) = message {
            if deletes {
                return Ok(context
                    .delete(self.caller, self.request_id()?, original)
                    .await
                    .map(drop)?);
            }
            // A response that is marked as ephemeral must not become public by replacing a message.
            if replaces && kind != Some("ephemeral") {
                let before = context.message(self.caller, original).await?;
                return self.replace(before, arguments, |_, given| given).await.map(drop);
            }
        }
        let reply = match self.convert(arguments, "text").await {
            Err(error) if error.code == "no_text" && deletes && ephemeral.is_some() => None,
            reply => Some(reply?),
        };
        let is_public =
            reply.is_some() && kind == Some("in_channel") && (deletes || to.replaces.is_none());
        let is_posted = is_public && self.try_post(conversation, arguments).await?;
        match reply.filter(|_| !is_posted) {
            Some(reply) => context.reply_ephemeral(self.caller, to, reply)?,
            None if to.replaces.is_some() => {
                context.reply_ephemeral(self.caller, to, BotMessage::default())?;
            }
            None => {}
        }
        Ok(())
    }

    /// Posts a response. Returns false if the bot may not post there, so that only its caller can be shown it.
    pub(crate) async fn try_post(
        &self,
        key: ConversationKey,
        arguments: &Arguments,
    ) -> Result<bool, Error> {
        let post = async {
            let conversation = self.conversation_at(key)?;
            // In Slack, a command can answer in a public channel that its bot is not in.
            if let Some(channel) = conversation.channel.as_ref().filter(|it| !it.joined) {
                self.context()
                    .join(self.caller, self.request.service.request_id()?, &channel.name)
                    .await?;
            }
            self.post(&conversation, arguments).await
        };
        match post.await {
            Err(error) if CANNOT_POST.contains(&error.code) => Ok(false),
            result => result.map(|_| true),
        }
    }
}
