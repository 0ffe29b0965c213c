//! Messages: sending, editing, deletion, history, read markers and the conversation list.

use axum::{Json, http::StatusCode};
use chat::{MessageId, Rejection, Target, Window};

use super::super::{
    auth::Reader,
    error::ApiError,
    request::{Body, Key, Params, Segment},
    wire,
};
#[cfg(test)]
use super::super::{request::Fresh, schema};
use crate::service::{self, Caller, RequestContext};

super::table! {
    get "/v1/channels/{name}/messages" => channel_history,
    post "/v1/channels/{name}/read" => mark_channel,
    get "/v1/direct/{user}/messages" => direct_history,
    post "/v1/direct/{user}/read" => mark_direct,
    get "/v1/conversations" => conversations,
    post "/v1/messages" => send,
    get "/v1/messages/{id}" => get_message,
    patch "/v1/messages/{id}" => edit,
    delete "/v1/messages/{id}" => delete,
    post "/v1/messages/{id}/remove" => remove,
}

/// Send a message.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/messages", tag = "message",
    request_body = wire::SendMessage,
    responses(
        (status = 201, description = "The new message", body = wire::Message),
        (status = 200, description = "The original message, if this is a retry", body = wire::Message),
    ),
))]
async fn send(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<wire::SendMessage>,
) -> Result<(StatusCode, Json<wire::Message>), ApiError> {
    let sent = call.send(caller, key.id, &params.into()).await?;
    // With a server-generated key, only the node can have retried, so the message is new to the client.
    let is_retry = sent.is_repeated && key.is_given;
    let status = if is_retry { StatusCode::OK } else { StatusCode::CREATED };
    Ok((status, Json(wire::Message::from(sent.message).with_request_id(key.id))))
}

/// Get a page of a channel's history, by ascending `seq`. Returns the newest messages by default.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/channels/{name}/messages", tag = "message",
    params(("name" = schema::Name, Path), Fresh, wire::HistoryQuery),
    responses((status = 200, description = "The messages", body = wire::History)),
))]
async fn channel_history(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    Params(params): Params<wire::HistoryQuery>,
) -> Result<Json<wire::History>, ApiError> {
    history(&call, caller, &service::channel(&name)?, &params).await
}

/// Get a page of a direct conversation's history, by ascending `seq`. Returns the newest messages by default.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/direct/{user}/messages", tag = "message",
    params(("user" = schema::Name, Path), Fresh, wire::HistoryQuery),
    responses((status = 200, description = "The messages", body = wire::History)),
))]
async fn direct_history(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    Params(params): Params<wire::HistoryQuery>,
) -> Result<Json<wire::History>, ApiError> {
    history(&call, caller, &service::user(&name)?, &params).await
}

/// Mark a channel as read up to a message. The read marker never moves back.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/channels/{name}/read", tag = "message",
    params(("name" = schema::Name, Path)),
    request_body = wire::MarkRead,
    responses((status = 204, description = "The read marker was updated")),
))]
async fn mark_channel(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<wire::MarkRead>,
) -> Result<StatusCode, ApiError> {
    call.mark(caller, key.id, (service::channel(&name)?, params.upto)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Mark a direct conversation as read up to a message. The read marker never moves back.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/direct/{user}/read", tag = "message",
    params(("user" = schema::Name, Path)),
    request_body = wire::MarkRead,
    responses((status = 204, description = "The read marker was updated")),
))]
async fn mark_direct(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<wire::MarkRead>,
) -> Result<StatusCode, ApiError> {
    call.mark(caller, key.id, (service::user(&name)?, params.upto)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List your conversations, most recently active first.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/conversations", tag = "message", params(Fresh, wire::InboxQuery),
    responses((status = 200, description = "A page of conversations", body = wire::Page<wire::Conversation>)),
))]
async fn conversations(
    Reader { caller, call }: Reader,
    Params(params): Params<wire::InboxQuery>,
) -> Result<Json<wire::Page<wire::Conversation>>, ApiError> {
    let (items, next) = call.conversations(caller, params.after, params.limit).await?;
    let items = items.into_iter().map(wire::Conversation::from).collect();
    Ok(Json(wire::Page { items, next: next.map(|activity| activity.to_string()) }))
}

/// Get a message.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/messages/{id}", tag = "message", operation_id = "message",
    params(("id" = schema::DecimalId, Path), Fresh),
    responses((status = 200, description = "The message", body = wire::Message)),
))]
async fn get_message(
    Reader { caller, call }: Reader,
    Segment(id): Segment,
    _: Params<wire::ReadQuery>,
) -> Result<Json<wire::Message>, ApiError> {
    Ok(Json(call.message(caller, message_id(&id)?).await?.into()))
}

/// Edit one of your messages. A message can be edited any number of times until it is deleted.
#[cfg_attr(test, utoipa::path(
    patch, path = "/v1/messages/{id}", tag = "message",
    params(("id" = schema::DecimalId, Path)),
    request_body = wire::EditMessage,
    responses((status = 200, description = "The updated message", body = wire::Message)),
))]
async fn edit(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
    Body(params): Body<wire::EditMessage>,
) -> Result<Json<wire::Message>, ApiError> {
    let change = (message_id(&id)?, params.text.as_str());
    Ok(Json(call.edit(caller, key.id, change).await?.into()))
}

/// Delete a message.
///
/// Your own message is deleted for everyone; another user's message is hidden only for you. The message keeps its
/// `seq`. Deleting it again succeeds.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/messages/{id}", tag = "message", operation_id = "delete_message",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 200, description = "The deleted message", body = wire::Message)),
))]
async fn delete(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<Json<wire::Message>, ApiError> {
    Ok(Json(call.delete(caller, key.id, message_id(&id)?).await?.into()))
}

/// Delete another user's message for everyone.
///
/// Allowed for the channel's moderators and, in public channels, for admins.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/messages/{id}/remove", tag = "message", operation_id = "remove_message",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 200, description = "The deleted message", body = wire::Message)),
))]
async fn remove(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<Json<wire::Message>, ApiError> {
    Ok(Json(call.remove_message(caller, key.id, message_id(&id)?).await?.into()))
}

pub(super) fn message_id(text: &str) -> Result<MessageId, Rejection> {
    wire::parse_id(text).map(MessageId).ok_or(Rejection::NoSuchMessage)
}

async fn history(
    call: &RequestContext,
    caller: Caller,
    to: &Target,
    params: &wire::HistoryQuery,
) -> Result<Json<wire::History>, ApiError> {
    let part = (window(params)?, params.limit);
    let found = match params.thread {
        Some(seq) => call.thread(caller, to, seq, part).await?,
        None => call.history(caller, to, part).await?,
    };
    Ok(Json(found.into()))
}

/// Returns the history window that a query selects.
pub(in crate::http) fn window(params: &wire::HistoryQuery) -> Result<Window, ApiError> {
    match (params.before, params.after, params.around) {
        (None, None, None) => Ok(Window::Newest),
        (Some(seq), None, None) => Ok(Window::Before(seq)),
        (None, Some(seq), None) => Ok(Window::After(seq)),
        (None, None, Some(seq)) => Ok(Window::Around(seq)),
        _ => Err(ApiError::malformed("use only one of `before`, `after` and `around`")),
    }
}
