//! Listing, joining and opening conversations.

use chat::limits::PAGE_MAX;
use engine::service::slack::ConversationKey;
use serde_json::{Value, json};
use slack_format::id::Id;

use super::{LIST_MAX, invalid_cursor, page, read_pages};
use crate::{
    Arguments, Bot, Error,
    ids::{self, Conversation},
};

const KINDS: [&str; 4] = ["public_channel", "private_channel", "mpim", "im"];
/// Begins the cursor of a list that has passed all channels. No channel's name does.
const DIRECT_CURSOR: char = '@';

pub(super) fn info(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    Ok(
        json!({"channel": bot.conversation_json(&bot.conversation(arguments.required("channel")?)?)}),
    )
}

/// Lists a user's conversations, as far as the bot can see them.
pub(super) async fn of_user(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    list(bot, arguments, Some(super::users::user_or_self(bot, arguments)?.id)).await
}

/// Lists channels by name, and then direct conversations.
pub(super) async fn list(
    bot: &Bot,
    arguments: &Arguments,
    member: Option<chat::AccountId>,
) -> Result<Value, Error> {
    let mut kinds = arguments.list("types")?;
    if kinds.is_empty() {
        kinds.push("public_channel");
    }
    if !kinds.iter().all(|kind| KINDS.contains(kind)) {
        return Err(Error::new("invalid_types", format!("the types are {}", KINDS.join(", "))));
    }
    let (cursor, limit) = (arguments.text("cursor")?, arguments.limit(LIST_MAX, LIST_MAX)?);
    let excludes_archived = arguments.is_set("exclude_archived")?;
    let is_wanted = |it: &Conversation| {
        kinds.contains(&it.kind())
            && member.is_none_or(|member| bot.context().is_member(bot.caller, it.key, member))
            && !(excludes_archived && it.channel.as_ref().is_some_and(|it| it.archived))
    };
    let direct_cursor = cursor.and_then(|cursor| cursor.strip_prefix(DIRECT_CURSOR));
    let (mut items, mut next) = (Vec::new(), None);
    if direct_cursor.is_none() {
        (items, next) = read_pages(cursor.map(str::to_owned), limit, |after, limit| {
            let page = bot.context().channels(bot.caller, "*", after, Some(limit))?;
            Ok((
                page.items.into_iter().map(Conversation::of_channel).filter(is_wanted).collect(),
                page.next,
            ))
        })?;
    }
    if next.is_none() && kinds.contains(&"im") {
        let after = direct_cursor
            .filter(|it| !it.is_empty())
            .map(|it| it.parse().map_err(|_invalid| invalid_cursor()))
            .transpose()?;
        next = Some(DIRECT_CURSOR.to_string());
        if items.len() < limit {
            let size = (limit - items.len()).min(PAGE_MAX);
            let (own, after) = bot.context().conversations(bot.caller, after, Some(size)).await?;
            let direct = own.iter().filter(|it| it.label.starts_with('@'));
            items
                .extend(direct.filter_map(|it| bot.conversation(&it.label).ok()).filter(is_wanted));
            next = after.map(|after| format!("{DIRECT_CURSOR}{after}"));
        }
    }
    Ok(page("channels", items.iter().map(|it| bot.conversation_json(it)).collect(), next))
}

pub(super) fn members(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let conversation = bot.conversation(arguments.required("channel")?)?;
    let (cursor, limit) =
        (arguments.text("cursor")?.map(str::to_owned), arguments.limit(LIST_MAX, LIST_MAX)?);
    let (mut members, next) = match conversation.key {
        ConversationKey::Direct(one, other) => (vec![one, other], None),
        ConversationKey::Channel(_) => read_pages(cursor, limit, |after, limit| {
            let page = bot.context().members(
                bot.caller,
                &conversation.to.to_string(),
                after,
                Some(limit),
            )?;
            Ok((page.items.into_iter().map(|(account, _)| account.id).collect(), page.next))
        })?,
    };
    members.dedup();
    Ok(page("members", members.into_iter().map(|id| json!(Id::user(id))).collect(), next))
}

pub(super) async fn join(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let channel = bot.conversation(arguments.required("channel")?)?.channel.ok_or_else(|| {
        Error::new("method_not_supported_for_channel_type", "only a channel can be joined")
    })?;
    let joined = bot.context().join(bot.caller, bot.request_id()?, &channel.name).await?;
    Ok(json!({"channel": bot.conversation_json(&Conversation::of_channel(joined))}))
}

pub(super) async fn open(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let mut others = Vec::new();
    for id in arguments.list("users")? {
        others.push(bot.context().account_by_id(bot.caller, ids::account(id)?)?);
    }
    if others.len() > 1 {
        others.retain(|account| account.id != bot.caller.account);
    }
    let conversation = match others.as_slice() {
        [] => bot.conversation(arguments.required("channel")?)?,
        [other] => bot.conversation_at(ids::direct(bot.caller.account, other.id))?,
        _ => {
            let names: Vec<_> = others.into_iter().map(|account| account.name).collect();
            Conversation::of_channel(
                bot.context().open_group(bot.caller, bot.request_id()?, &names).await?,
            )
        }
    };
    Ok(json!({"channel": bot.conversation_json(&conversation)}))
}
