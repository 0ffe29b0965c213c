//! Closing and reopening direct conversations and group DMs.

use axum::http::StatusCode;
use engine::service::{self, Caller, RequestContext};

#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Key, Segment},
};

super::table! {
    /// Close a direct conversation until its next message.
    ///
    /// It stays in `GET /v1/conversations`, with `closed`, and its read marker does not move.
    put "/v1/direct/{user}/closed" => close_direct [guest] {
        tag = "message",
        params(("user" = schema::Name, Path)),
        responses((status = 204, description = "The conversation is closed")),
    }

    /// Reopen a direct conversation. Succeeds if it is open.
    delete "/v1/direct/{user}/closed" => reopen_direct [guest] {
        tag = "message",
        params(("user" = schema::Name, Path)),
        responses((status = 204, description = "The conversation is open")),
    }

    /// Close a group DM until its next message.
    ///
    /// Any other channel is refused with `not_closable`.
    put "/v1/channels/{name}/closed" => close_group [guest] {
        tag = "message",
        params(("name" = schema::Name, Path)),
        responses((status = 204, description = "The group DM is closed")),
    }

    /// Reopen a group DM. Succeeds if it is open.
    delete "/v1/channels/{name}/closed" => reopen_group [guest] {
        tag = "message",
        params(("name" = schema::Name, Path)),
        responses((status = 204, description = "The group DM is open")),
    }
}

async fn close_direct(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.set_closed(caller, key.id, service::user(&name)?, true).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn reopen_direct(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.set_closed(caller, key.id, service::user(&name)?, false).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn close_group(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.set_closed(caller, key.id, service::channel(&name)?, true).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn reopen_group(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(name): Segment,
) -> Result<StatusCode, ApiError> {
    call.set_closed(caller, key.id, service::channel(&name)?, false).await?;
    Ok(StatusCode::NO_CONTENT)
}
