//! Read markers: marking conversations as read and messages as unread.

use axum::http::StatusCode;
use engine::{
    service,
    service::{Caller, RequestContext},
};
use serde::Deserialize;

use super::messages::message_id;
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key, Segment},
};

super::table! {
    post "/v1/channels/{name}/read" => mark_channel,
    post "/v1/direct/{user}/read" => mark_direct,
    post "/v1/messages/{id}/unread" => unread,
    post "/v1/read-all" => mark_all,
}

/// Mark a channel as read up to a message. The read marker never moves back.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/channels/{name}/read", tag = "message",
    params(("name" = schema::Name, Path)),
    request_body = MarkRead,
    responses((status = 204, description = "The read marker was updated")),
))]
async fn mark_channel(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<MarkRead>,
) -> Result<StatusCode, ApiError> {
    call.mark_read(caller, key.id, service::channel(&name)?, params.upto).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Mark a direct conversation as read up to a message. The read marker never moves back.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/direct/{user}/read", tag = "message",
    params(("user" = schema::Name, Path)),
    request_body = MarkRead,
    responses((status = 204, description = "The read marker was updated")),
))]
async fn mark_direct(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<MarkRead>,
) -> Result<StatusCode, ApiError> {
    call.mark_read(caller, key.id, service::user(&name)?, params.upto).await?;
    Ok(StatusCode::NO_CONTENT)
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
    call.mark_unread(caller, key.id, message_id(&id)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Mark all your conversations and followed threads as read.
#[cfg_attr(test, utoipa::path(
    post, path = "/v1/read-all", tag = "message",
    responses((status = 204, description = "Everything is marked as read")),
))]
async fn mark_all(call: RequestContext, caller: Caller, key: Key) -> Result<StatusCode, ApiError> {
    call.mark_all_read(caller, key.id).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The request body for marking a conversation or thread as read.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, schema(as = Mark))]
pub(crate) struct MarkRead {
    #[cfg_attr(test, schema(value_type = schema::Seq))]
    pub(crate) upto: u64,
}
