//! The activity feed: the messages that mention you or have one of your keywords, and the reactions to your own.

use axum::response::Response;
use chat::MessageId;
use engine::service::activity::Mention;
use serde::Deserialize;

use super::messages::Message;
use crate::{
    auth::Reader,
    error::ApiError,
    render::{job_bytes, respond},
    request::Params,
    wire::{Format, InboxQuery, Page, ReactionFormat},
};
#[cfg(test)]
use crate::{request::Fresh, schema};

super::table! {
    /// List the messages that mention you, newest first.
    ///
    /// Includes mentions by name, `@all`, and replies that notify you as a thread participant, in the conversations
    /// that you are in now. Your own, deleted and hidden messages are omitted.
    get "/v1/mentions" => mentions [guest] {
        tag = "message", params(Fresh, InboxQuery),
        responses((status = 200, description = "A page of messages", body = Page<Message>)),
    }

    /// List the messages that have one of your keywords, newest first.
    ///
    /// Covers other people's messages of the last 14 days, in the conversations that you are in now. As in a search, a
    /// page may be short or empty although more follow.
    get "/v1/keyword-matches" => keyword_matches [guest] {
        tag = "message", params(Fresh, InboxQuery),
        responses((status = 200, description = "A page of messages", body = Page<Message>)),
    }

    /// List your recent messages that somebody else has reacted to, newest first.
    ///
    /// Covers the newest 4,096 messages with reactions, by any author, in the conversations that you have written in
    /// and can still read. There is only one page.
    get "/v1/me/reactions" => reacted_messages [guest] {
        tag = "message", params(Fresh, ReactedQuery),
        responses((status = 200, description = "The messages", body = Page<Message>)),
    }
}

async fn mentions(
    Reader { caller, call }: Reader,
    Params(params): Params<InboxQuery>,
) -> Result<Response, ApiError> {
    let (items, next) = call.mentions(caller, params.after.map(MessageId), params.limit).await?;
    let render = Message::renderer(&call, caller, params.format, params.reactions)?;
    let json = move |Mention { message, unread }| render(message.into()).with_unread(unread);
    let bytes = job_bytes(params.format, items.iter().map(|item| &item.message));
    let body = move || Page {
        items: items.into_iter().map(json).collect(),
        next: next.map(|id| id.to_string()),
    };
    respond(&call, caller, bytes, body).await
}

async fn keyword_matches(
    Reader { caller, call }: Reader,
    Params(params): Params<InboxQuery>,
) -> Result<Response, ApiError> {
    let (items, next) =
        call.keyword_matches(caller, params.after.map(MessageId), params.limit).await?;
    let render = Message::renderer(&call, caller, params.format, params.reactions)?;
    let bytes = job_bytes(params.format, &items);
    let body = move || Page {
        items: items.into_iter().map(Message::from).map(render).collect(),
        next: next.map(|id| id.to_string()),
    };
    respond(&call, caller, bytes, body).await
}

async fn reacted_messages(
    Reader { caller, call }: Reader,
    Params(params): Params<ReactedQuery>,
) -> Result<Response, ApiError> {
    let items = call.reacted_messages(caller, params.limit).await?;
    let render = Message::renderer(&call, caller, params.format, params.reactions)?;
    let bytes = job_bytes(params.format, &items);
    let body = move || Page {
        items: items.into_iter().map(Message::from).map(render).collect(),
        next: None,
    };
    respond(&call, caller, bytes, body).await
}

/// The query of `GET /v1/me/reactions`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct ReactedQuery {
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    limit: Option<usize>,
    /// With `rich`, each message also has its parsed Markdown.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    format: Format,
    /// With `summary`, `reactions` has at most three names per emoji, yours first, and `reaction_counts` the totals.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    reactions: ReactionFormat,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}
