//! Saved messages: a user's private bookmarks.

use reqwest::Method;

use crate::{
    Client, ClientError, Message, Page, client::call::IdempotencyKey, pagination::page_query,
};

impl Client {
    /// Adds a message to the user's saved messages, or removes it.
    pub async fn save(&self, id: u64, saved: bool) -> Result<(), ClientError> {
        let (id, method) = (id.to_string(), if saved { Method::PUT } else { Method::DELETE });
        self.write(method, vec!["messages", &id, "saved"], None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Lists the saved messages, newest first; `after` is the previous page's `next`.
    pub async fn saved(
        &self,
        after: Option<&str>,
        limit: Option<u64>,
    ) -> Result<Page<Message>, ClientError> {
        self.get(vec!["me", "saved"], page_query(None, after, limit)).await
    }
}
