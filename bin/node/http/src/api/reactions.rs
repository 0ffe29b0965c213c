//! Adding and removing emoji reactions.

use axum::Json;
use engine::service::{Caller, RequestContext};

use super::messages::{Message, message_id};
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Key, Segments},
};

super::table! {
    /// Add a reaction to a message.
    ///
    /// The emoji in the path is percent-encoded UTF-8. Adding the same reaction again succeeds.
    put "/v1/messages/{id}/reactions/{emoji}" => react [guest, socket] {
        tag = "message",
        params(("id" = schema::DecimalId, Path), ("emoji" = schema::Emoji, Path)),
        responses((status = 200, description = "The updated message", body = Message)),
    }

    /// Remove your reaction from a message. Succeeds if there is none.
    delete "/v1/messages/{id}/reactions/{emoji}" => remove_reaction [guest, socket] {
        tag = "message", operation_id = "take_back",
        params(("id" = schema::DecimalId, Path), ("emoji" = schema::Emoji, Path)),
        responses((status = 200, description = "The updated message", body = Message)),
    }
}

async fn react(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segments(id, emoji): Segments,
) -> Result<Json<Message>, ApiError> {
    Ok(Json(call.react(caller, key.id, message_id(&id)?, &emoji, true).await?.into()))
}

async fn remove_reaction(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segments(id, emoji): Segments,
) -> Result<Json<Message>, ApiError> {
    Ok(Json(call.react(caller, key.id, message_id(&id)?, &emoji, false).await?.into()))
}
