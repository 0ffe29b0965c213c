//! Posting, updating and deleting messages, their links and their reactions.

use chat::{MessageMeta, MessageView, Rejection};
use engine::service::{Draft, display_emoji, ephemeral::Destination, text_pool::text_bytes};
use serde_json::{Value, json};
use slack_format::{api::BotMessage, id::ts};

use crate::{
    Arguments, Bot, Error,
    ids::{self, Conversation},
    objects::{merged, source},
};

pub(super) async fn post(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let message = bot.post(&conversation, arguments).await?;
    let json = bot.render(&conversation, message).await;
    Ok(json!({"channel": conversation.id(), "ts": json["ts"], "message": json}))
}

pub(super) async fn post_ephemeral(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let (user, thread) =
        (ids::account(arguments.required("user")?)?, bot.thread(&conversation, arguments)?);
    let message = bot.convert(arguments, "text").await?;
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
    let to = Destination { user, conversation: conversation.key, thread: root, replaces: None };
    let posted = bot.context().post_ephemeral(bot.caller, to, message);
    posted.map_err(|error| Error::from(error).renamed("user_not_found", "user_not_in_channel"))?;
    Ok(json!({"message_ts": ts(bot.request.service.clock_us())}))
}

pub(super) async fn update(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let before = bot
        .context()
        .message(bot.caller, bot.message_at(&conversation, arguments, "ts")?.id)
        .await?;
    let message = bot.replace(before, arguments, updated).await?;
    let json = bot.render(&conversation, message).await;
    Ok(
        json!({"channel": conversation.id(), "ts": json["ts"], "text": json["text"], "message": json}),
    )
}

/// Adds what an update keeps. As in Slack, attachments and the rest of a message are replaced separately.
fn updated(before: &MessageView, mut given: Value) -> Value {
    let stored = source(before);
    if ["text", "markdown_text", "blocks"].iter().any(|name| !given[name].is_null()) {
        if given["attachments"].is_null() {
            given["attachments"] = stored["attachments"].clone();
        }
        given
    } else if given["attachments"].is_null() {
        given
    } else if stored.is_object() {
        merged(stored, json!({"attachments": given["attachments"]}))
    } else {
        // With cards, the text has the words of the old attachments too.
        let text =
            before.content.as_ref().filter(|_| before.details.cards.is_empty()).map(|it| &it.text);
        merged(given, json!({"markdown_text": text}))
    }
}

pub(super) fn permalink(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let message = bot.message_at(&conversation, arguments, "message_ts")?;
    message.body.ok_or(Rejection::MessageDeleted)?;
    Ok(json!({"channel": conversation.id(), "permalink": bot.context().permalink(message.id)}))
}

pub(super) async fn reactions(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let message = bot.message_at(&conversation, arguments, "timestamp")?;
    message.body.ok_or(Rejection::MessageDeleted)?;
    let message = bot.context().message(bot.caller, message.id).await?;
    bot.try_on_pool(text_bytes([&message]), move |bot| bot.item_json(&conversation, &message)).await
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

    pub(crate) async fn convert(
        &self,
        arguments: &Arguments,
        text_name: &'static str,
    ) -> Result<BotMessage, Error> {
        let (bytes, arguments) = (arguments.bytes(), arguments.clone());
        self.try_on_pool(bytes, move |bot| bot.convert_payload(arguments.payload(text_name)?))
            .await?
    }

    fn convert_payload(&self, payload: Value) -> Result<BotMessage, Error> {
        let names = self.context().names_in(self.caller.account, &payload.to_string());
        Ok(slack_format::api::message(payload, &names)?)
    }

    pub(super) fn draft(
        &self,
        conversation: &Conversation,
        arguments: &Arguments,
        message: &BotMessage,
    ) -> Result<Draft, Error> {
        let reply_to = self.thread(conversation, arguments)?.map(|message| message.id);
        let thread_only = reply_to.is_some() && !arguments.is_set("reply_broadcast")?;
        Ok(Draft {
            to: conversation.to.to_string(),
            text: message.text.clone(),
            broadcast: message.broadcast,
            reply_to,
            thread_only,
            ..Draft::default()
        })
    }

    pub(super) async fn post(
        &self,
        conversation: &Conversation,
        arguments: &Arguments,
    ) -> Result<MessageView, Error> {
        let message = self.convert(arguments, "text").await?;
        let (draft, parts) =
            (self.draft(conversation, arguments, &message)?, (message.layout, message.blocks));
        Ok(self
            .context()
            .send_with_layout(self.caller, self.request_id()?, draft, parts)
            .await?
            .message)
    }

    /// Replaces a message. `complete` adds what the new payload keeps of it.
    pub(super) async fn replace(
        &self,
        before: MessageView,
        arguments: &Arguments,
        complete: fn(&MessageView, Value) -> Value,
    ) -> Result<MessageView, Error> {
        let (id, bytes) = (before.id, arguments.bytes() + text_bytes([&before]));
        let arguments = arguments.clone();
        let convert = move |bot: &Self| {
            let mut message = bot.convert_payload(complete(&before, arguments.payload("text")?))?;
            // As in Slack, an update cannot change the sender's name.
            message.layout.sender = before.details.sender;
            Ok::<_, Error>(message)
        };
        let message = self.try_on_pool(bytes, convert).await??;
        Ok(self.context().edit_with_layout(self.caller, self.request_id()?, id, message).await?)
    }
}
