//! The activity feed: the messages that mention you, or have one of your keywords.

use axum::Json;
use chat::MessageId;
use engine::service::activity::Mention;

use super::messages::Message;
#[cfg(test)]
use crate::request::Fresh;
use crate::{
    auth::Reader,
    error::ApiError,
    request::Params,
    wire::{InboxQuery, Page},
};

super::table! {
    /// List the messages that mention you, newest first.
    ///
    /// Includes mentions by name, `@all`, and replies that notify you as a thread participant, in the conversations
    /// that you are in now. Your own, deleted and hidden messages are omitted.
    get "/v1/mentions" => mentions {
        tag = "message", params(Fresh, InboxQuery),
        responses((status = 200, description = "A page of messages", body = Page<Message>)),
    }

    /// List the messages that have one of your keywords, newest first.
    ///
    /// Covers other people's messages of the last 14 days, in the conversations that you are in now. As in a search, a
    /// page may be short or empty although more follow.
    get "/v1/keyword-matches" => keyword_matches {
        tag = "message", params(Fresh, InboxQuery),
        responses((status = 200, description = "A page of messages", body = Page<Message>)),
    }
}

async fn mentions(
    Reader { caller, call }: Reader,
    Params(params): Params<InboxQuery>,
) -> Result<Json<Page<Message>>, ApiError> {
    let (items, next) = call.mentions(caller, params.after.map(MessageId), params.limit).await?;
    let render = Message::renderer(&call, caller, params.format, params.reactions)?;
    let json = |Mention { message, unread }| render(message.into()).with_unread(unread);
    let items = items.into_iter().map(json).collect();
    Ok(Json(Page { items, next: next.map(|id| id.to_string()) }))
}

async fn keyword_matches(
    Reader { caller, call }: Reader,
    Params(params): Params<InboxQuery>,
) -> Result<Json<Page<Message>>, ApiError> {
    let (items, next) =
        call.keyword_matches(caller, params.after.map(MessageId), params.limit).await?;
    let render = Message::renderer(&call, caller, params.format, params.reactions)?;
    let items = items.into_iter().map(|message| render(message.into())).collect();
    Ok(Json(Page { items, next: next.map(|id| id.to_string()) }))
}
