//! JSON types for search queries and results.

use chat::MessageId;
use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::{IntoParams, ToSchema};

#[cfg(test)]
use super::super::schema::{DecimalId, Limit, SearchText};
use super::Message;
use crate::service;

/// Search parameters. The filters `in:`, `from:`, `before:` and `after:` can be written in `q` or passed as
/// parameters.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(in crate::http) struct SearchQuery {
    /// Words and "quoted phrases" that a message must contain.
    #[serde(default)]
    #[cfg_attr(test, param(value_type = Option<SearchText>, example = "\"next week\" from:alice in:#general"))]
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
    #[cfg_attr(test, param(value_type = Option<Limit>))]
    limit: Option<usize>,
    /// The `next` cursor from the previous page.
    #[cfg_attr(test, param(value_type = Option<DecimalId>))]
    next: Option<u64>,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// A search result.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, schema(as = Found))]
pub(in crate::http) struct SearchResult {
    #[serde(flatten)]
    message: Message,
    /// An excerpt of the message, as strings that alternate between context and match, starting with context.
    excerpt: Vec<String>,
}

impl From<SearchQuery> for service::Search {
    fn from(query: SearchQuery) -> Self {
        let SearchQuery { q: text, to, from: author, before, after, limit, next, .. } = query;
        Self { text, to, author, before, after, limit, next: next.map(MessageId) }
    }
}

impl From<service::SearchHit> for SearchResult {
    fn from(found: service::SearchHit) -> Self {
        Self { message: found.message.into(), excerpt: found.excerpt }
    }
}
