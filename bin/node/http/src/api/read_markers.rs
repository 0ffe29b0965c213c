//! Read markers: marking conversations as read and messages as unread.

use axum::http::StatusCode;
use chat::Target;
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
    wire::Id,
};

super::table! {
    /// Mark a channel as read up to a message. The read marker never moves back.
    post "/v1/channels/{name}/read" => mark_channel [guest, socket] {
        tag = "message",
        params(("name" = schema::Name, Path)),
        request_body = MarkRead,
        responses((status = 204, description = "The read marker was updated")),
    }

    /// Mark a direct conversation as read up to a message. The read marker never moves back.
    post "/v1/direct/{user}/read" => mark_direct [guest, socket] {
        tag = "message",
        params(("user" = schema::Name, Path)),
        request_body = MarkRead,
        responses((status = 204, description = "The read marker was updated")),
    }

    /// Mark a message and all later ones in its conversation as unread. This moves the read marker back.
    post "/v1/messages/{id}/unread" => unread [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 204, description = "The messages are marked as unread")),
    }

    /// Mark all your conversations and followed threads as read.
    post "/v1/read-all" => mark_all [guest] {
        tag = "message",
        responses((status = 204, description = "Everything is marked as read")),
    }
}

async fn mark_channel(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<MarkRead>,
) -> Result<StatusCode, ApiError> {
    mark(&call, caller, key, service::channel(&name)?, params).await
}

async fn mark_direct(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
    Body(params): Body<MarkRead>,
) -> Result<StatusCode, ApiError> {
    mark(&call, caller, key, service::user(&name)?, params).await
}

async fn mark(
    call: &RequestContext,
    caller: Caller,
    key: Key,
    to: Target,
    MarkRead { upto, as_of }: MarkRead,
) -> Result<StatusCode, ApiError> {
    match as_of {
        Some(Id(as_of)) => call.mark_read_as_of(caller, key.id, to, upto, as_of).await?,
        None => call.mark_read(caller, key.id, to, upto).await?,
    }
    Ok(StatusCode::NO_CONTENT)
}

async fn unread(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    call.mark_unread(caller, key.id, message_id(&id)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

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
    /// The newest `Holdfast-Index` or cursor that you have seen. It replaces the idempotency key: the marker is ignored
    /// if you have joined the conversation or marked a message as unread since. The node may delay such a marker by 250 ms.
    /// It has no effect on threads.
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    as_of: Option<Id>,
}
