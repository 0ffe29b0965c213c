//! Message search.

use super::Client;
use crate::{
    ClientError,
    types::{Found, Page, SearchQuery},
};

impl Client {
    /// Searches messages, newest first. A page may be short or even empty; only a page without `next` is the last.
    ///
    /// # Errors
    /// See [`ClientError`].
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
