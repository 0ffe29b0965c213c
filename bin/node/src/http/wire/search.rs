//! What is looked for in the texts, and what is found.

use chat::MessageId;
use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::{IntoParams, ToSchema};

#[cfg(test)]
use super::super::schema::{DecimalId, Limit, SearchText};
use super::Message;
use crate::service;

/// The query of a search. What stands in `q` as `in:`, `from:`, `before:` or `after:` can be a parameter instead.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(in crate::http) struct SearchQuery {
    /// Words and "phrases" that a text must have.
    #[serde(default)]
    #[cfg_attr(test, param(value_type = Option<SearchText>, example = "\"next week\" from:alice in:#general"))]
    q: String,
    /// Only in this conversation: `#channel` or `@user`.
    #[serde(rename = "in")]
    #[cfg_attr(test, param(value_type = Option<String>, example = "#general"))]
    to: Option<String>,
    /// Only what this account wrote.
    #[cfg_attr(test, param(value_type = Option<String>, example = "alice"))]
    from: Option<String>,
    /// Only what was sent before this day (in UTC) or moment.
    #[cfg_attr(test, param(value_type = Option<String>, example = "2026-02-01"))]
    before: Option<String>,
    /// Only what was sent on this day (in UTC), at this moment, or later.
    #[cfg_attr(test, param(value_type = Option<String>, example = "2026-01-31T12:00:00+01:00"))]
    after: Option<String>,
    #[cfg_attr(test, param(value_type = Option<Limit>))]
    limit: Option<usize>,
    /// The `next` of the page before.
    #[cfg_attr(test, param(value_type = Option<DecimalId>))]
    next: Option<u64>,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// A message that was found.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Found {
    #[serde(flatten)]
    message: Message,
    /// A piece of the text in parts, of which every second one is a word or phrase that was looked for.
    excerpt: Vec<String>,
}

impl From<SearchQuery> for service::Search {
    fn from(asked: SearchQuery) -> Self {
        let SearchQuery { q: text, to, from: author, before, after, limit, next, .. } = asked;
        Self { text, to, author, before, after, limit, next: next.map(MessageId) }
    }
}

impl From<service::Found> for Found {
    fn from(found: service::Found) -> Self {
        Self { message: found.message.into(), excerpt: found.excerpt }
    }
}
