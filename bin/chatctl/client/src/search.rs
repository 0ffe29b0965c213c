//! Message search.

use serde::{Deserialize, Serialize};

use crate::{Client, ClientError, Message, Page, Target};

/// A search query.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct SearchQuery {
    /// Words and "phrases"; also `from:`, `in:`, `before:` and `after:`.
    pub text: String,
    /// Only in this conversation.
    pub to: Option<Target>,
    /// Only messages from this user.
    pub author: Option<String>,
    /// Only messages sent before this UTC date or timestamp.
    pub before: Option<String>,
    /// Only messages sent on or after this UTC date or timestamp.
    pub after: Option<String>,
    /// The page size.
    pub limit: Option<u64>,
    /// The previous page's `next`.
    pub next: Option<String>,
}

/// A search result.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Found {
    /// The message.
    #[serde(flatten)]
    pub message: Message,
    /// An excerpt, as strings that alternate between context and match.
    #[serde(default)]
    pub excerpt: Vec<String>,
}

impl Client {
    /// Searches messages, newest first. A page may be short or even empty; only a page without `next` is the last.
    pub async fn search(&self, query: &SearchQuery) -> Result<Page<Found>, ClientError> {
        let SearchQuery { text, to, author, before, after, limit, next } = query;
        let parts = [
            ("q", Some(text.clone())),
            ("in", to.as_ref().map(ToString::to_string)),
            ("from", author.clone()),
            ("before", before.clone()),
            ("after", after.clone()),
            ("limit", limit.map(|limit| limit.to_string())),
            ("next", next.clone()),
        ];
        let parts = parts.into_iter().filter_map(|(name, value)| Some((name, value?)));
        self.get(vec!["search"], parts.collect()).await
    }
}
