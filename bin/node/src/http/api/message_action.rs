//! Actions on messages: reactions, pins, saved messages and marking as unread.

use axum::{Json, http::StatusCode};
use chat::{MessageId, Target};

#[cfg(test)]
use super::super::{request::Fresh, schema};
use super::{
    super::{
        auth::Reader,
        error::ApiError,
        request::{Key, Params, Segment, Segments},
        wire,
    },
    message::message_id,
};
use crate::service::{self, Caller, RequestContext};

super::table! {
    get "/v1/me/saved" => saved,
    get "/v1/channels/{name}/pins" => channel_pins,
    get "/v1/direct/{user}/pins" => direct_pins,
    put "/v1/messages/{id}/pin" => pin,
    delete "/v1/messages/{id}/pin" => unpin,
    put "/v1/messages/{id}/saved" => save,
    delete "/v1/messages/{id}/saved" => unsave,
    post "/v1/messages/{id}/unread" => unread,
    put "/v1/messages/{id}/reactions/{emoji}" => react,
    delete "/v1/messages/{id}/reactions/{emoji}" => remove_reaction,
}

/// Add a reaction to a message.
///
/// The emoji in the path is percent-encoded UTF-8. Adding the same reaction again succeeds.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/messages/{id}/reactions/{emoji}", tag = "message",
    params(("id" = schema::DecimalId, Path), ("emoji" = schema::Emoji, Path)),
    responses((status = 200, description = "The updated message", body = wire::Message)),
))]
async fn react(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segments(id, emoji): Segments,
) -> Result<Json<wire::Message>, ApiError> {
    Ok(Json(call.react(caller, key.id, (message_id(&id)?, &emoji, true)).await?.into()))
}

/// Remove your reaction from a message. Succeeds if there is none.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/messages/{id}/reactions/{emoji}", tag = "message", operation_id = "take_back",
    params(("id" = schema::DecimalId, Path), ("emoji" = schema::Emoji, Path)),
    responses((status = 200, description = "The updated message", body = wire::Message)),
))]
async fn remove_reaction(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segments(id, emoji): Segments,
) -> Result<Json<wire::Message>, ApiError> {
    Ok(Json(call.react(caller, key.id, (message_id(&id)?, &emoji, false)).await?.into()))
}

/// Mark a message and all later ones in its conversation as unread. This moves the read marker back.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/messages/{id}/unread", tag = "message",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 204, description = "The messages are marked as unread")),
))]
async fn unread(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    call.unread_from(caller, key.id, message_id(&id)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Pin a message for everyone in its conversation. Succeeds if it is already pinned.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/messages/{id}/pin", tag = "message",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 200, description = "The updated message", body = wire::Message)),
))]
async fn pin(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<Json<wire::Message>, ApiError> {
    Ok(Json(call.pin(caller, key.id, (message_id(&id)?, true)).await?.into()))
}

/// Unpin a message. Succeeds if it is not pinned.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/messages/{id}/pin", tag = "message",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 200, description = "The updated message", body = wire::Message)),
))]
async fn unpin(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<Json<wire::Message>, ApiError> {
    Ok(Json(call.pin(caller, key.id, (message_id(&id)?, false)).await?.into()))
}

/// List all pinned messages of a channel, by ascending `seq`.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/channels/{name}/pins", tag = "message",
    params(("name" = schema::Name, Path), Fresh),
    responses((status = 200, description = "The pinned messages", body = wire::Page<wire::Message>)),
))]
async fn channel_pins(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    _: Params<wire::ReadQuery>,
) -> Result<Json<wire::Page<wire::Message>>, ApiError> {
    pins(&call, caller, &service::channel(&name)?).await
}

/// List all pinned messages of a direct conversation, by ascending `seq`.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/direct/{user}/pins", tag = "message",
    params(("user" = schema::Name, Path), Fresh),
    responses((status = 200, description = "The pinned messages", body = wire::Page<wire::Message>)),
))]
async fn direct_pins(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    _: Params<wire::ReadQuery>,
) -> Result<Json<wire::Page<wire::Message>>, ApiError> {
    pins(&call, caller, &service::user(&name)?).await
}

async fn pins(
    call: &RequestContext,
    caller: Caller,
    to: &Target,
) -> Result<Json<wire::Page<wire::Message>>, ApiError> {
    let items = call.pins(caller, to).await?.into_iter().map(wire::Message::from).collect();
    Ok(Json(wire::Page { items, next: None }))
}

/// Add a message to your private list of saved messages. Succeeds if it is already saved.
#[cfg_attr(test, utoipa::path(
    put, path = "/v1/messages/{id}/saved", tag = "message",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 204, description = "The message is saved")),
))]
async fn save(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    call.save(caller, key.id, (message_id(&id)?, true)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Remove a message from your saved messages. Succeeds if it is not saved.
#[cfg_attr(test, utoipa::path(
    delete, path = "/v1/messages/{id}/saved", tag = "message",
    params(("id" = schema::DecimalId, Path)),
    responses((status = 204, description = "The message is not saved")),
))]
async fn unsave(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    call.save(caller, key.id, (message_id(&id)?, false)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List your saved messages that you can still read, newest first.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/me/saved", tag = "message", params(Fresh, wire::InboxQuery),
    responses((status = 200, description = "A page of messages", body = wire::Page<wire::Message>)),
))]
async fn saved(
    Reader { caller, call }: Reader,
    Params(params): Params<wire::InboxQuery>,
) -> Result<Json<wire::Page<wire::Message>>, ApiError> {
    let (items, next) = call.saved(caller, params.after.map(MessageId), params.limit).await?;
    let items = items.into_iter().map(wire::Message::from).collect();
    Ok(Json(wire::Page { items, next: next.map(|id| id.to_string()) }))
}
