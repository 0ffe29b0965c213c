//! Pinned messages.

use axum::{Json, response::Response};
use chat::Target;
use engine::{
    service,
    service::{Caller, RequestContext},
};

use super::messages::{Message, message_id};
#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::Reader,
    error::ApiError,
    render::{job_bytes, respond},
    request::{Key, Params, Segment},
    wire::{Format, FormatQuery, Page},
};

super::table! {
    /// List all pinned messages of a channel, by ascending `seq`.
    get "/v1/channels/{name}/pins" => channel_pins [guest] {
        tag = "message",
        params(("name" = schema::Name, Path), Fresh, FormatQuery),
        responses((status = 200, description = "The pinned messages", body = Page<Message>)),
    }

    /// List all pinned messages of a direct conversation, by ascending `seq`.
    get "/v1/direct/{user}/pins" => direct_pins [guest] {
        tag = "message",
        params(("user" = schema::Name, Path), Fresh, FormatQuery),
        responses((status = 200, description = "The pinned messages", body = Page<Message>)),
    }

    /// Pin a message for everyone in its conversation. Succeeds if it is already pinned.
    put "/v1/messages/{id}/pin" => pin [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 200, description = "The updated message", body = Message)),
    }

    /// Unpin a message. Succeeds if it is not pinned.
    delete "/v1/messages/{id}/pin" => unpin [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 200, description = "The updated message", body = Message)),
    }
}

async fn pin(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<Json<Message>, ApiError> {
    Ok(Json(call.pin(caller, key.id, message_id(&id)?, true).await?.into()))
}

async fn unpin(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<Json<Message>, ApiError> {
    Ok(Json(call.pin(caller, key.id, message_id(&id)?, false).await?.into()))
}

async fn channel_pins(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    Params(params): Params<FormatQuery>,
) -> Result<Response, ApiError> {
    pins(&call, caller, &service::channel(&name)?, params.format).await
}

async fn direct_pins(
    Reader { caller, call }: Reader,
    Segment(name): Segment,
    Params(params): Params<FormatQuery>,
) -> Result<Response, ApiError> {
    pins(&call, caller, &service::user(&name)?, params.format).await
}

async fn pins(
    call: &RequestContext,
    caller: Caller,
    to: &Target,
    format: Format,
) -> Result<Response, ApiError> {
    let items = call.pins(caller, to).await?;
    let json = move |view| Message::from(view).in_format(format);
    let bytes = job_bytes(format, &items);
    let body = move || Page { items: items.into_iter().map(json).collect(), next: None };
    respond(call, caller, bytes, body).await
}
