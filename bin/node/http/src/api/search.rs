//! Full-text message search.

use axum::response::Response;
use chat::MessageId;
use engine::service::{self, SearchHit};
use serde::{Deserialize, Serialize};

use super::messages::Message;
#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::Reader,
    error::ApiError,
    render::{job_bytes, respond},
    request::Params,
    wire::{Format, Page},
};

super::table! {
    /// Search messages.
    ///
    /// Searches the messages and file names in your conversations and all public channels, newest first. A page may
    /// have fewer items than requested, or none, and still have a `next` cursor. Only a page without `next` is the last
    /// one.
    get "/v1/search" => search [guest] {
        tag = "message", params(Fresh, SearchQuery),
        responses((status = 200, description = "A page of results", body = Page<SearchResult>)),
    }
}

async fn search(
    Reader { caller, call }: Reader,
    Params(query): Params<SearchQuery>,
) -> Result<Response, ApiError> {
    let format = query.format;
    let (items, next) = call.search(caller, &query.into()).await?;
    let json = move |SearchHit { message, excerpt }| SearchResult {
        message: Message::from(message).in_format(format),
        excerpt,
    };
    let bytes = job_bytes(format, items.iter().map(|hit| &hit.message));
    let body = move || Page {
        items: items.into_iter().map(json).collect(),
        next: next.map(|id| id.to_string()),
    };
    respond(&call, caller, bytes, body).await
}

/// Search parameters. The filters `in:`, `from:`, `before:` and `after:` can be written in `q` or passed as
/// parameters.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct SearchQuery {
    /// Words and "quoted phrases" that a message must contain. `a OR b` accepts either, `-word` excludes a word, and
    /// `on:DAY`, `from:me`, `has:file` and `has:link` are further filters.
    #[serde(default)]
    #[cfg_attr(test, param(value_type = Option<schema::SearchText>, example = "\"next week\" from:alice in:#general"))]
    q: String,
    /// Search only this conversation: `#channel` or `@user`.
    #[serde(rename = "in")]
    #[cfg_attr(test, param(value_type = Option<String>, example = "#general"))]
    to: Option<String>,
    /// Return only messages by this user.
    #[cfg_attr(test, param(value_type = Option<String>, example = "alice"))]
    from: Option<String>,
    /// Return only messages sent before this date (UTC) or timestamp.
    #[cfg_attr(test, param(value_type = Option<String>, example = "2026-02-01"))]
    before: Option<String>,
    /// Return only messages sent at or after this date (UTC) or timestamp.
    #[cfg_attr(test, param(value_type = Option<String>, example = "2026-01-31T12:00:00+01:00"))]
    after: Option<String>,
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    limit: Option<usize>,
    /// The `next` cursor from the previous page.
    #[cfg_attr(test, param(value_type = Option<schema::DecimalId>))]
    next: Option<u64>,
    /// With `rich`, each message also has its parsed Markdown, and excerpts leave out Markdown syntax.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    pub(crate) format: Format,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// A search result.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[cfg_attr(test, schema(as = Found))]
pub(crate) struct SearchResult {
    #[serde(flatten)]
    message: Message,
    /// An excerpt of the message, as strings that alternate between context and match, starting with context.
    /// If only a file name matches, the excerpt is made from that name.
    excerpt: Vec<String>,
}

impl From<SearchQuery> for service::Search {
    fn from(query: SearchQuery) -> Self {
        let SearchQuery { q: text, to, from: author, before, after, limit, next, format, .. } =
            query;
        Self {
            text,
            to,
            author,
            before,
            after,
            limit,
            next: next.map(MessageId),
            without_markup: format == Format::Rich,
        }
    }
}
