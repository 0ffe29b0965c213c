//! Saved messages.

use axum::{http::StatusCode, response::Response};
use chat::MessageId;
use engine::service::{Caller, RequestContext};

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
    wire::{InboxQuery, Page},
};

super::table! {
    /// List your saved messages that you can still read, newest first.
    get "/v1/me/saved" => saved [guest] {
        tag = "message", params(Fresh, InboxQuery),
        responses((status = 200, description = "A page of messages", body = Page<Message>)),
    }

    /// Add a message to your private list of saved messages. Succeeds if it is already saved.
    put "/v1/messages/{id}/saved" => save [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 204, description = "The message is saved")),
    }

    /// Remove a message from your saved messages. Succeeds if it is not saved.
    delete "/v1/messages/{id}/saved" => unsave [guest] {
        tag = "message",
        params(("id" = schema::DecimalId, Path)),
        responses((status = 204, description = "The message is not saved")),
    }
}

async fn save(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    call.save(caller, key.id, message_id(&id)?, true).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn unsave(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    call.save(caller, key.id, message_id(&id)?, false).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn saved(
    Reader { caller, call }: Reader,
    Params(params): Params<InboxQuery>,
) -> Result<Response, ApiError> {
    let (items, next) = call.saved(caller, params.after.map(MessageId), params.limit).await?;
    let render = Message::renderer(&call, caller, params.format, params.reactions)?;
    let bytes = job_bytes(params.format, &items);
    let body = move || Page {
        items: items.into_iter().map(Message::from).map(render).collect(),
        next: next.map(|id| id.to_string()),
    };
    respond(&call, caller, bytes, body).await
}
