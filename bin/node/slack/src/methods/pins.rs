//! Adding, removing and listing pins.

use chat::limits::SECOND_US;
use engine::service::text_pool::text_bytes;
use serde_json::{Value, json};

use super::success;
use crate::{Arguments, Bot, Error, objects::merged};

pub(super) async fn change(bot: &Bot, arguments: &Arguments, pins: bool) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let id = bot.message_at(&conversation, arguments, "timestamp")?.id;
    let was_pinned = bot.context().message(bot.caller, id).await?.details.pinned;
    bot.context().pin(bot.caller, bot.request_id()?, id, pins).await?;
    // With a key, this may be the retry of the request that made the change.
    match (was_pinned == pins && bot.request.key.is_none(), pins) {
        (false, _) => Ok(json!({})),
        (true, true) => Err(Error::new("already_pinned", "the message is already pinned")),
        (true, false) => Err(Error::new("no_pin", "the message is not pinned")),
    }
}

/// Lists the newest message first. The state does not keep when a message was pinned, so `created` is its own time.
pub(super) async fn list(bot: &Bot, arguments: &Arguments) -> Result<String, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let pinned = bot.context().pins(bot.caller, &conversation.to).await?;
    bot.try_on_pool(text_bytes(&pinned), move |bot| {
        let items = pinned.iter().rev().filter(|it| it.content.is_some()).map(|it| {
            merged(bot.item_json(&conversation, it), json!({"created": it.time_us / SECOND_US}))
        });
        success(Value::from_iter([("items", items.collect::<Value>())]))
    })
    .await
}
