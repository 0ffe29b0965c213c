//! The methods of the Web API.

mod conversations;
mod files;
mod history;
mod messages;
mod pins;
mod responses;
mod users;

use serde_json::{Value, json};

pub use self::responses::respond;
use crate::{Arguments, Bot, Error, Request, objects::merged, ticket::SocketTicket};

/// The largest page of users or conversations. Many bots read only the first.
const LIST_MAX: usize = 1_000;
/// The methods that release 0.5.0 may have recorded as unknown, and that exist now.
pub const ADDED_METHODS: [&str; 8] = [
    "chat.getPermalink",
    "files.info",
    "pins.add",
    "pins.list",
    "pins.remove",
    "reactions.get",
    "users.conversations",
    "users.profile.get",
];

/// Calls a method, and returns the JSON of the response. Without a `bearer` token, the argument `token` has it.
///
/// # Errors
/// The method does not exist or fails.
pub async fn call(
    request: Request,
    name: &str,
    bearer: Option<&str>,
    arguments: &Arguments,
) -> Result<String, Error> {
    let token = bearer.or(arguments.text("token")?);
    let token = token.ok_or_else(|| Error::new("not_authed", "the request has no token"))?;
    let bot = &request.bot(token).await?;
    let response = match name {
        "apps.connections.open" => open_connection(bot),
        "auth.test" => users::own_identity(bot),
        "bots.info" => users::bot(bot, arguments),
        "chat.delete" => messages::delete(bot, arguments).await,
        "chat.getPermalink" => messages::permalink(bot, arguments),
        "chat.postEphemeral" => messages::post_ephemeral(bot, arguments).await,
        "chat.postMessage" => messages::post(bot, arguments).await,
        "chat.update" => messages::update(bot, arguments).await,
        "conversations.history" => return history::history(bot, arguments).await,
        "conversations.info" => conversations::info(bot, arguments),
        "conversations.join" => conversations::join(bot, arguments).await,
        "conversations.list" => conversations::list(bot, arguments, None).await,
        "conversations.members" => conversations::members(bot, arguments),
        "conversations.open" => conversations::open(bot, arguments).await,
        "conversations.replies" => return history::replies(bot, arguments).await,
        "files.completeUploadExternal" => files::complete(bot, arguments).await,
        "files.getUploadURLExternal" => files::begin(bot, arguments).await,
        "files.info" => files::info(bot, arguments),
        "pins.add" => pins::change(bot, arguments, true).await,
        "pins.list" => return pins::list(bot, arguments).await,
        "pins.remove" => pins::change(bot, arguments, false).await,
        "reactions.add" => messages::react(bot, arguments, true).await,
        "reactions.get" => messages::reactions(bot, arguments).await,
        "reactions.remove" => messages::react(bot, arguments, false).await,
        "team.info" => Ok(users::team(bot)),
        "users.conversations" => conversations::of_user(bot, arguments).await,
        "users.info" => users::info(bot, arguments),
        "users.list" => users::list(bot, arguments),
        "users.profile.get" => users::profile(bot, arguments),
        _ => {
            bot.context().record_unknown_method(bot.caller, name).await;
            Err(Error::new(
                "unknown_method",
                "Holdfast has only a part of Slack's API: see /help/api/slack on this server",
            ))
        }
    };
    Ok(success(response?))
}

/// Serializes a response. The methods that list messages call it themselves, on the text pool.
fn success(response: Value) -> String {
    merged(json!({"ok": true}), response).to_string()
}

fn open_connection(bot: &Bot) -> Result<Value, Error> {
    Ok(
        json!({"url": bot.url(&SocketTicket(bot.request.origin.clone()))?.replacen("http", "ws", 1)}),
    )
}

/// The response with a page of a list. The last page has an empty cursor.
fn page(name: &str, items: Vec<Value>, next: Option<String>) -> Value {
    let metadata = json!({"next_cursor": next.unwrap_or_default()});
    Value::from_iter([(name, items.into()), ("response_metadata", metadata)])
}

/// Joins the service's pages into one of up to `limit` items. `read` gets a cursor and a size.
fn read_pages<T>(
    mut cursor: Option<String>,
    limit: usize,
    read: impl Fn(Option<&str>, usize) -> Result<(Vec<T>, Option<String>), Error>,
) -> Result<(Vec<T>, Option<String>), Error> {
    let mut items = Vec::new();
    loop {
        let (more, next) =
            read(cursor.as_deref(), (limit - items.len()).min(chat::limits::PAGE_MAX))?;
        items.extend(more);
        cursor = next;
        if cursor.is_none() || items.len() == limit {
            return Ok((items, cursor));
        }
    }
}

fn invalid_cursor() -> Error {
    Error::new("invalid_cursor", "use the `next_cursor` of the previous page")
}
