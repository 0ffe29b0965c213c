//! Messages: send, edit, delete, read, mark as read, and the conversations that they make.

use axum::{Json, http::StatusCode};
use chat::{MessageId, Rejection, Target, Window};

use super::super::{
    auth::Reader,
    error::Refusal,
    request::{Body, Key, Params, Segment},
    wire,
};
#[cfg(test)]
use super::super::{request::Fresh, schema};
use crate::service::{self, Call, Caller};

super::table! {
    get "/v1/channels/{name}/messages" => channel_history,
    post "/v1/channels/{name}/read" => mark_channel,
    get "/v1/direct/{user}/messages" => direct_history,
    post "/v1/direct/{user}/read" => mark_direct,
    get "/v1/conversations" => conversations,
    post "/v1/messages" => send,
    get "/v1/messages/{id}" => one,
    patch "/v1/messages/{id}" => edit,
    delete "/v1/messages/{id}" => delete,
    post "/v1/messages/{id}/remove" => remove,
}

/// Send a message.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/messages", tag = "message",
    request_body = wire::SendMessage,
    responses(
        (status = 201, description = "the message", body = wire::Message),
        (status = 200, description = "the message, sent before under this key", body = wire::Message),
    ),
))]
async fn send(
    call: Call,
    caller: Caller,
    key: Key,
    Body(asked): Body<wire::SendMessage>,
) -> Result<(StatusCode, Json<wire::Message>), Refusal> {
    let sent = call.send(caller, key.id, &asked.into()).await?;
    // Under a key that the node made, it was the node alone that asked again: for the client it is new.
    let is_retry = sent.is_repeated && key.is_given;
    let status = if is_retry { StatusCode::OK } else { StatusCode::CREATED };
    Ok((status, Json(wire::Message::from(sent.message).answering(key.id))))
}

/// A piece of a channel's history, by ascending `seq`; the newest when nothing is said.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/channels/{name}/messages", tag = "message",
    params(("name" = schema::Name, Path), Fresh, wire::HistoryQuery),
    responses((status = 200, description = "the messages", body = wire::History)),
))]
async fn channel_history(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    Params(asked): Params<wire::HistoryQuery>,
) -> Result<Json<wire::History>, Refusal> {
    history(&call, caller, &service::channel(&name)?, &asked).await
}

/// A piece of the history with one other, by ascending `seq`; the newest when nothing is said.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/direct/{user}/messages", tag = "message",
    params(("user" = schema::Name, Path), Fresh, wire::HistoryQuery),
    responses((status = 200, description = "the messages", body = wire::History)),
))]
async fn direct_history(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    Params(asked): Params<wire::HistoryQuery>,
) -> Result<Json<wire::History>, Refusal> {
    history(&call, caller, &service::user(&name)?, &asked).await
}

/// Count a channel as read up to a message; never goes back.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/channels/{name}/read", tag = "message",
    params(("name" = schema::Name, Path)),
    request_body = wire::Mark,
    responses((status = 204, description = "read")),
))]
async fn mark_channel(
    call: Call,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(asked): Body<wire::Mark>,
) -> Result<StatusCode, Refusal> {
    call.mark(caller, key.id, (service::channel(&name)?, asked.upto)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Count the conversation with one other as read up to a message; never goes back.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/direct/{user}/read", tag = "message",
    params(("user" = schema::Name, Path)),
    request_body = wire::Mark,
    responses((status = 204, description = "read")),
))]
async fn mark_direct(
    call: Call,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(asked): Body<wire::Mark>,
) -> Result<StatusCode, Refusal> {
    call.mark(caller, key.id, (service::user(&name)?, asked.upto)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The conversations of the account that asks, latest first.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/conversations", tag = "message", params(Fresh, wire::InboxQuery),
    responses((status = 200, description = "a page", body = wire::Page<wire::Conversation>)),
))]
async fn conversations(
    Reader { caller, call }: Reader,
    Params(asked): Params<wire::InboxQuery>,
) -> Result<Json<wire::Page<wire::Conversation>>, Refusal> {
    let (items, next) = call.conversations(caller, asked.after, asked.limit).await?;
    let items = items.into_iter().map(wire::Conversation::from).collect();
    Ok(Json(wire::Page { items, next: next.map(|activity| activity.to_string()) }))
}

/// One message.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/messages/{id}", tag = "message", operation_id = "message",
    params(("id" = schema::DecimalId, Path), Fresh),
    responses((status = 200, description = "the message", body = wire::Message)),
))]
async fn one(
    Reader { caller, call }: Reader,
    Segment(id): Segment,
    _: Params<wire::Plain>,
) -> Result<Json<wire::Message>, Refusal> {
    Ok(Json(call.message(caller, message_id(&id)?).await?.into()))
}

/// Change the text of one's own message; any number of times, until it is deleted.
#[cfg_attr(test, utoipa::path(
    patch, path = "/v1/messages/{id}", tag = "message",
    params(("id" = schema::DecimalId, Path)),
    request_body = wire::EditMessage,
    responses((status = 200, description = "the message as it is now", body = wire::Message)),
))]
async fn edit(
    call: Call,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
    Body(asked): Body<wire::EditMessage>,
) -> Result<Json<wire::Message>, Refusal> {
    let change = (message_id(&id)?, asked.text.as_str());
    Ok(Json(call.edit(caller, key.id, change).await?.into()))
}

/// Delete a message: one's own for everyone, another's for oneself alone.
///
/// It keeps its place. What is deleted is left so, and that is no error.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/messages/{id}", tag = "message", operation_id = "delete_message",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 200, description = "the message as it is now", body = wire::Message)),
))]
async fn delete(
    call: Call,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<Json<wire::Message>, Refusal> {
    Ok(Json(call.delete(caller, key.id, message_id(&id)?).await?.into()))
}

/// Delete a message of somebody else for everyone: for who runs the channel, and for admins of a public one.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/messages/{id}/remove", tag = "message", operation_id = "remove_message",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 200, description = "the message as it is now", body = wire::Message)),
))]
async fn remove(
    call: Call,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<Json<wire::Message>, Refusal> {
    Ok(Json(call.remove_message(caller, key.id, message_id(&id)?).await?.into()))
}

pub(super) fn message_id(text: &str) -> Result<MessageId, Rejection> {
    wire::parse_id(text).map(MessageId).ok_or(Rejection::NoSuchMessage)
}

async fn history(
    call: &Call,
    caller: Caller,
    to: &Target,
    asked: &wire::HistoryQuery,
) -> Result<Json<wire::History>, Refusal> {
    let part = (window(asked)?, asked.limit);
    let found = match asked.thread {
        Some(seq) => call.thread(caller, to, seq, part).await?,
        None => call.history(caller, to, part).await?,
    };
    Ok(Json(found.into()))
}

/// Which piece of a history is asked for.
pub(in crate::http) fn window(asked: &wire::HistoryQuery) -> Result<Window, Refusal> {
    match (asked.before, asked.after, asked.around) {
        (None, None, None) => Ok(Window::Newest),
        (Some(seq), None, None) => Ok(Window::Before(seq)),
        (None, Some(seq), None) => Ok(Window::After(seq)),
        (None, None, Some(seq)) => Ok(Window::Around(seq)),
        _ => Err(Refusal::malformed("`before`, `after` and `around` exclude each other")),
    }
}
