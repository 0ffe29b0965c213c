//! Posting, updating and deleting messages, reactions, and the responses to clicks and commands.

use chat::{MessageId, MessageMeta, MessageView, Rejection, bots::layout::Layout};
use engine::service::{Draft, display_emoji, ephemeral::Ephemeral};
use serde_json::{Value, json};
use slack_format::id::ts;

use crate::{
    Arguments, Bot, Error, Request,
    ids::{self, Conversation},
    ticket::ResponseTicket,
};

pub(super) async fn post(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let message = bot.post(&conversation, arguments).await?;
    Ok(
        json!({"channel": conversation.id(), "ts": ts(message.time_us), "message": bot.message_json(&conversation, &message)}),
    )
}

pub(super) async fn post_ephemeral(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let (user, thread) =
        (ids::account(arguments.required("user")?)?, bot.thread(&conversation, arguments)?);
    let (text, Layout { cards, .. }) = bot.convert(arguments, "text")?;
    let root = match thread {
        Some(message) => bot
            .context()
            .message(bot.caller, message.id)
            .await?
            .details
            .thread
            .or(Some(message.seq)),
        None => None,
    };
    let message = Ephemeral { user, conversation: conversation.key, thread: root, text, cards };
    let posted = bot.context().post_ephemeral(bot.caller, message);
    posted.map_err(|error| Error::from(error).renamed("user_not_found", "user_not_in_channel"))?;
    Ok(json!({"message_ts": ts(bot.request.service.clock_us())}))
}

pub(super) async fn update(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let message = bot.update(bot.message_at(&conversation, arguments, "ts")?.id, arguments).await?;
    let json = bot.message_json(&conversation, &message);
    Ok(
        json!({"channel": conversation.id(), "ts": json["ts"], "text": json["text"], "message": json}),
    )
}

pub(super) async fn delete(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let message = bot.message_at(&conversation, arguments, "ts")?;
    // The service would hide another's message for the bot, which Slack's callers do not expect.
    if message.author != bot.caller.account {
        return Err(Error::new("cant_delete_message", "a bot can delete only its own messages"));
    }
    bot.context().delete(bot.caller, bot.request_id()?, message.id).await?;
    Ok(json!({"channel": conversation.id(), "ts": ts(message.time_us)}))
}

pub(super) async fn react(bot: &Bot, arguments: &Arguments, adds: bool) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let id = bot.message_at(&conversation, arguments, "timestamp")?.id;
    let emoji = slack_format::emoji::reaction(arguments.required("name")?)
        .ok_or(Rejection::EmojiInvalid)?;
    let before = bot.context().message(bot.caller, id).await?.details.reactions;
    bot.context().react(bot.caller, bot.request_id()?, id, &emoji, adds).await?;
    let mut reactors =
        before.iter().filter(|(known, _)| display_emoji(known) == emoji).flat_map(|(_, by)| by);
    let had_reacted = reactors.any(|name| bot.account_id(name) == bot.caller.account);
    // With a key, this may be the retry of the request that made the change.
    match (had_reacted == adds && bot.request.key.is_none(), adds) {
        (false, _) => Ok(json!({})),
        (true, true) => {
            Err(Error::new("already_reacted", "the bot has already added this reaction"))
        }
        (true, false) => Err(Error::new("no_reaction", "the bot has not added this reaction")),
    }
}

/// Handles a request to a `response_url`.
///
/// # Errors
/// The ticket or its token has ended, or the response is invalid or not allowed.
pub async fn respond(request: Request, ticket: &str, arguments: &Arguments) -> Result<(), Error> {
    let (bot, ticket) = request.redeem(ticket).await?;
    bot.respond(ticket, arguments).await
}

impl Bot {
    /// Finds the message whose time is in an argument.
    pub(super) fn message_at(
        &self,
        conversation: &Conversation,
        arguments: &Arguments,
        name: &str,
    ) -> Result<MessageMeta, Error> {
        let time_us = arguments.time(name)?.ok_or_else(|| Error::invalid(name, "given"))?;
        let last = self.context().message_until(self.caller, &conversation.to, time_us)?;
        Ok(last.filter(|message| message.time_us == time_us).ok_or(Rejection::NoSuchMessage)?)
    }

    /// Finds the message of `thread_ts`, if that is given.
    pub(super) fn thread(
        &self,
        conversation: &Conversation,
        arguments: &Arguments,
    ) -> Result<Option<MessageMeta>, Error> {
        let found = arguments
            .time("thread_ts")?
            .map(|_| self.message_at(conversation, arguments, "thread_ts"));
        found.transpose().map_err(|error| error.renamed("message_not_found", "thread_not_found"))
    }

    pub(crate) fn convert(
        &self,
        arguments: &Arguments,
        text_name: &str,
    ) -> Result<(String, Layout), Error> {
        let payload = arguments.payload(text_name)?;
        let names = self.context().names_in(self.caller.account, &payload.to_string());
        Ok(slack_format::api::message(payload, &names)?)
    }

    pub(super) fn draft(
        &self,
        conversation: &Conversation,
        arguments: &Arguments,
        text: String,
    ) -> Result<Draft, Error> {
        let reply_to = self.thread(conversation, arguments)?.map(|message| message.id);
        let thread_only = reply_to.is_some() && !arguments.is_set("reply_broadcast")?;
        Ok(Draft {
            to: conversation.to.to_string(),
            text,
            reply_to,
            thread_only,
            ..Draft::default()
        })
    }

    async fn post(
        &self,
        conversation: &Conversation,
        arguments: &Arguments,
    ) -> Result<MessageView, Error> {
        let (text, layout) = self.convert(arguments, "text")?;
        let draft = self.draft(conversation, arguments, text)?;
        Ok(self
            .context()
            .send_with_layout(self.caller, self.request_id()?, draft, layout)
            .await?
            .message)
    }

    async fn update(
        &self,
        message: MessageId,
        arguments: &Arguments,
    ) -> Result<MessageView, Error> {
        let (text, layout) = self.convert(arguments, "text")?;
        let before = self.context().message(self.caller, message).await?;
        // As in Slack, an update cannot change the sender's name.
        let content = (text, Layout { sender: before.details.sender, ..layout });
        Ok(self
            .context()
            .edit_with_layout(self.caller, self.request_id()?, message, content)
            .await?)
    }

    /// A response is public only if it says so, or replaces the message with the button.
    pub(crate) async fn respond(
        &self,
        ticket: ResponseTicket,
        arguments: &Arguments,
    ) -> Result<(), Error> {
        let ResponseTicket { user, conversation: key, message: original } = ticket;
        let kind = arguments.text("response_type")?;
        if let Some(original) = original {
            if arguments.is_set("delete_original")? {
                return Ok(self
                    .context()
                    .delete(self.caller, self.request_id()?, original)
                    .await
                    .map(drop)?);
            }
            // A response that is marked as ephemeral must not become public by replacing a message.
            if kind != Some("ephemeral") && arguments.is_set("replace_original")? {
                return self.update(original, arguments).await.map(drop);
            }
        }
        if kind == Some("in_channel") {
            let conversation = self.conversation_at(key)?;
            // In Slack, a command can answer in a public channel that its bot is not in.
            if let Some(channel) = conversation.channel.as_ref().filter(|it| !it.joined) {
                self.context()
                    .join(self.caller, self.request.service.request_id()?, &channel.name)
                    .await?;
            }
            return self.post(&conversation, arguments).await.map(drop);
        }
        let (text, Layout { cards, .. }) = self.convert(arguments, "text")?;
        let thread = match original {
            Some(original) => self.context().message(self.caller, original).await.ok(),
            None => None,
        };
        let thread = thread.and_then(|it| it.details.thread.filter(|_| it.details.thread_only));
        Ok(self.context().reply_ephemeral(
            self.caller,
            Ephemeral { user, conversation: key, thread, text, cards },
        )?)
    }
}
