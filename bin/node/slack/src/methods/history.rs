//! The history of a conversation or a thread. A cursor is a `seq`, so any node continues from it.

use std::ops::RangeInclusive;

use chat::{MessageView, Window, limits::PAGE_MAX};
use engine::service::text_pool::text_bytes;
use serde_json::json;

use super::{invalid_cursor, page, success};
use crate::{Arguments, Bot, Error, ids::Conversation};

const PAGE_DEFAULT: usize = 100;
/// The reads with which one request looks past deleted messages. Its cursor continues from there.
const READS_MAX: usize = 100;

/// Returns the newest messages first, without thread-only replies.
pub(super) async fn history(bot: &Bot, arguments: &Arguments) -> Result<String, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let (range, limit) =
        (range(bot, &conversation, arguments)?, arguments.limit(PAGE_DEFAULT, PAGE_MAX)?);
    let mut next = Some(cursor(arguments)?.unwrap_or(u64::MAX).min(range.end() + 1));
    let mut items = Vec::new();
    for read in 0..READS_MAX {
        let Some(before) = next.filter(|_| items.len() < limit) else { break };
        let size = if read == 0 { limit } else { PAGE_MAX };
        let found = bot
            .context()
            .collapsed_history(bot.caller, &conversation.to, Window::Before(before), Some(size))
            .await?;
        next = (found.more_before && found.first > *range.start()).then_some(found.first);
        items.extend(
            found.items.into_iter().rev().filter(|it| range.contains(&it.seq) && is_shown(it)),
        );
    }
    if items.len() > limit {
        items.truncate(limit);
        next = items.last().map(|it| it.seq);
    }
    messages(bot, conversation, items, next).await
}

/// Returns a thread's oldest messages first, beginning with its root, whatever the bounds.
pub(super) async fn replies(bot: &Bot, arguments: &Arguments) -> Result<String, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let message = bot
        .message_at(&conversation, arguments, "ts")
        .map_err(|it| it.renamed("message_not_found", "thread_not_found"))?;
    let (range, limit) =
        (range(bot, &conversation, arguments)?, arguments.limit(PAGE_MAX, PAGE_MAX)?);
    let window = Window::After(cursor(arguments)?.unwrap_or(0).max(range.start() - 1));
    let found = bot
        .context()
        .thread(bot.caller, &conversation.to, message.seq, window, Some(limit))
        .await?;
    let next = (found.more_after && found.last < *range.end()).then_some(found.last);
    let mut items: Vec<_> = found.items.into_iter().filter(|it| range.contains(&it.seq)).collect();
    if cursor(arguments)?.is_none() && items.first().is_none_or(|it| it.details.thread.is_some()) {
        let root = bot
            .context()
            .thread(bot.caller, &conversation.to, message.seq, Window::After(0), Some(1))
            .await?;
        items.splice(..0, root.items.into_iter().filter(|it| it.details.thread.is_none()));
    }
    items.retain(is_shown);
    messages(bot, conversation, items, next).await
}

fn cursor(arguments: &Arguments) -> Result<Option<u64>, Error> {
    arguments.number("cursor").map_err(|_invalid| invalid_cursor())
}

/// Returns the sequence numbers between `oldest` and `latest`.
fn range(
    bot: &Bot,
    conversation: &Conversation,
    arguments: &Arguments,
) -> Result<RangeInclusive<u64>, Error> {
    let is_inclusive = arguments.is_set("inclusive")?;
    let seq_until = |time_us| {
        let last = bot.context().message_until(bot.caller, &conversation.to, time_us)?;
        Ok::<_, Error>(last.map_or(0, |message| message.seq))
    };
    let before_first = arguments.time("oldest")?.unwrap_or(0).saturating_sub(is_inclusive.into());
    // Slack takes 0 for the present.
    let latest = arguments.time("latest")?.filter(|time_us| *time_us > 0).unwrap_or(u64::MAX);
    Ok(seq_until(before_first)? + 1..=seq_until(latest - u64::from(!is_inclusive))?)
}

/// A deleted message is omitted, unless it is the root of a thread.
fn is_shown(message: &MessageView) -> bool {
    message.content.is_some() || message.details.replies > 0
}

async fn messages(
    bot: &Bot,
    conversation: Conversation,
    shown: Vec<MessageView>,
    next: Option<u64>,
) -> Result<String, Error> {
    bot.try_on_pool(text_bytes(&shown), move |bot| {
        let items = shown.iter().map(|message| bot.message_json(&conversation, message)).collect();
        let mut response = page("messages", items, next.map(|seq| seq.to_string()));
        response["has_more"] = json!(next.is_some());
        success(response)
    })
    .await
}
