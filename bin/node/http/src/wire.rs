//! JSON and query types that several features share: ids, pages and pagination parameters. Each feature's own types
//! are in its file under `api`.
//!
//! These types are the public API contract. Ids are decimal strings, and times are RFC 3339 with microseconds. A
//! request with an unknown field is rejected.

use engine::clock::utc::from_rfc3339;
use serde::{Deserialize, Serialize};

use crate::error::ApiError;
#[cfg(test)]
use crate::schema;

/// Query parameters for listing by name, with an optional pattern.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct Listing {
    #[serde(rename = "match")]
    #[cfg_attr(test, param(value_type = Option<schema::Glob>))]
    pub(crate) glob: Option<String>,
    #[cfg_attr(test, param(value_type = Option<schema::Name>))]
    pub(crate) after: Option<String>,
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    pub(crate) limit: Option<usize>,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

impl Listing {
    /// Returns the requested pattern, or `*`.
    pub(crate) fn pattern(&self) -> &str {
        self.glob.as_deref().unwrap_or("*")
    }
}

/// Pagination parameters for listing by name.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct Paging {
    /// Return only names after this one.
    #[cfg_attr(test, param(value_type = Option<schema::Name>))]
    pub(crate) after: Option<String>,
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    pub(crate) limit: Option<usize>,
    #[cfg_attr(test, param(ignore))]
    #[serde(rename = "consistency")]
    _consistency: Option<String>,
}

/// The query of a read that accepts only `consistency`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReadQuery {
    #[serde(rename = "consistency")]
    _consistency: Option<String>,
}

/// The query of a route that accepts no parameters.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct EmptyQuery {}

/// Pagination parameters for conversations and saved messages.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct InboxQuery {
    #[cfg_attr(test, param(value_type = Option<schema::DecimalId>))]
    pub(crate) after: Option<u64>,
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    pub(crate) limit: Option<usize>,
    /// With `rich`, each message also has its parsed Markdown.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    pub(crate) format: Format,
    /// With `summary`, `reactions` has at most three names per emoji, yours first, and `reaction_counts` the totals.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    pub(crate) reactions: ReactionFormat,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// Subscription options for a client that authenticates by header instead of `Hello`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct EventsQuery {
    #[cfg_attr(test, param(value_type = Option<schema::DecimalId>))]
    pub(crate) after: Option<Id>,
    /// Also send the cluster status whenever it changes.
    #[serde(default)]
    pub(crate) cluster: bool,
    /// Coalesce other people's reactions, joins and profile changes where they have a large audience.
    #[serde(default)]
    pub(crate) coalesce: bool,
    /// The last `settled` value received, to resume without missing coalesced events. Implies `coalesce`.
    #[cfg_attr(test, param(value_type = Option<schema::DecimalId>))]
    pub(crate) settled: Option<Id>,
    /// With `rich`, each message also has its parsed Markdown.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    pub(crate) format: Format,
}

/// The form of the messages in a response.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub(crate) enum Format {
    /// Only `text`.
    #[default]
    Plain,
    /// Also `rich`, the parsed Markdown.
    Rich,
}

/// The form of the reactions in a list of messages.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub(crate) enum ReactionFormat {
    /// Every name.
    #[default]
    All,
    /// A count and a few names.
    Summary,
}

/// The query of a read that returns messages without pagination.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct FormatQuery {
    /// With `rich`, each message also has its parsed Markdown.
    #[serde(default)]
    #[cfg_attr(test, param(inline))]
    pub(crate) format: Format,
    #[serde(rename = "consistency")]
    #[cfg_attr(test, param(ignore))]
    _consistency: Option<String>,
}

/// An id in a request: a decimal string.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(try_from = "IdText")]
pub(crate) struct Id(pub(crate) u64);

#[derive(Deserialize)]
#[serde(untagged)]
enum IdText {
    Text(String),
    // A JSON number is accepted too, because scripts write `"after": 0`.
    Number(u64),
}

impl TryFrom<IdText> for Id {
    type Error = &'static str;

    fn try_from(text: IdText) -> Result<Self, Self::Error> {
        match text {
            IdText::Number(id) => Ok(Self(id)),
            IdText::Text(text) => {
                parse_id(&text).map(Self).ok_or("an id must be a decimal number in a string")
            }
        }
    }
}

/// Parses the time in a field of a request.
pub(crate) fn parse_time(field: &str, text: &str) -> Result<u64, ApiError> {
    from_rfc3339(text)
        .ok_or_else(|| ApiError::malformed(format!("`{field}` must be an RFC 3339 timestamp")))
}

pub(crate) fn parse_id(text: &str) -> Option<u64> {
    (text.bytes().all(|byte| byte.is_ascii_digit())).then(|| text.parse().ok()).flatten()
}

/// One page of a list.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Page<T> {
    pub(crate) items: Vec<T>,
    pub(crate) next: Option<String>,
}

/// Predicate for omitting false fields.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(crate) const fn is_false(value: &bool) -> bool {
    !*value
}

/// Predicate for omitting zero counts.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(crate) const fn is_zero(count: &u64) -> bool {
    *count == 0
}

/// Serializes pairs as a JSON object that keeps their order.
pub(crate) fn ordered_map<S: serde::Serializer>(
    pairs: &[(String, impl Serialize)],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_map(pairs.iter().map(|(key, value)| (key, value)))
}
