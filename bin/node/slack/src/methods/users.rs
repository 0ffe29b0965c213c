//! The team, its users and its bots.

use serde_json::{Value, json};
use slack_format::id::Id;

use super::{LIST_MAX, page, read_pages};
use crate::{
    Arguments, Bot, Error,
    ids::{self, TEAM},
    objects::{self, app_id},
};

pub(super) fn own_identity(bot: &Bot) -> Result<Value, Error> {
    let account = bot.context().account_by_id(bot.caller, bot.caller.account)?;
    Ok(json!({
        "url": format!("{}/", bot.request.origin),
        "team": bot.team_name(),
        "team_id": TEAM,
        "user": account.name,
        "user_id": Id::user(account.id),
        "bot_id": Id::bot(account.id),
        "is_enterprise_install": false,
    }))
}

pub(super) fn team(bot: &Bot) -> Value {
    let url = format!("{}/", bot.request.origin);
    json!({"team": {"id": TEAM, "name": bot.team_name(), "domain": "holdfast", "url": url, "email_domain": "", "icon": {}}})
}

pub(super) fn bot(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let id = ids::account(arguments.required("bot")?).ok();
    let account =
        id.and_then(|id| bot.context().account_by_id(bot.caller, id).ok()).filter(|it| it.is_bot);
    let account = account.ok_or_else(|| Error::new("bot_not_found", "there is no such bot"))?;
    Ok(json!({"bot": {
        "id": Id::bot(account.id),
        "user_id": Id::user(account.id),
        "app_id": app_id(account.id),
        "name": account.name,
        "deleted": account.deleted,
        "updated": 0,
        "icons": {},
    }}))
}

pub(super) fn info(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let user = |id: &str| {
        Ok::<_, Error>(objects::user(&bot.context().account_by_id(bot.caller, ids::account(id)?)?))
    };
    match arguments.list("users")? {
        ids if ids.is_empty() => Ok(json!({"user": user(arguments.required("user")?)?})),
        ids if ids.len() > LIST_MAX => {
            Err(Error::new("too_many_users", format!("the limit is {LIST_MAX}")))
        }
        ids => Ok(json!({"users": ids.into_iter().map(user).collect::<Result<Value, _>>()?})),
    }
}

pub(super) fn profile(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let account = user_or_self(bot, arguments)?;
    Ok(json!({"profile": objects::user(&account)["profile"]}))
}

/// The account in the argument `user`, or else the bot's own.
pub(super) fn user_or_self(bot: &Bot, arguments: &Arguments) -> Result<chat::AccountView, Error> {
    let id = arguments.text("user")?.map_or(Ok(bot.caller.account), ids::account)?;
    Ok(bot.context().account_by_id(bot.caller, id)?)
}

pub(super) fn list(bot: &Bot, arguments: &Arguments) -> Result<Value, Error> {
    let (cursor, limit) =
        (arguments.text("cursor")?.map(str::to_owned), arguments.limit(LIST_MAX, LIST_MAX)?);
    let (accounts, next) = read_pages(cursor, limit, |after, limit| {
        let page = bot.context().accounts(bot.caller, "*", after, Some(limit))?;
        Ok((page.items, page.next))
    })?;
    Ok(page("members", accounts.iter().map(objects::user).collect(), next))
}
