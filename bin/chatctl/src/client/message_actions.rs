//! Reactions, pins, saved messages and marking as unread.

use reqwest::Method;

use super::{Client, call::IdempotencyKey, page_query};
use crate::{
    ClientError,
    types::{Message, Page, Target},
};

impl Client {
    /// Adds or removes a reaction and returns the updated message.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn react(&self, id: u64, emoji: &str, given: bool) -> Result<Message, ClientError> {
        let (id, method) = (id.to_string(), if given { Method::PUT } else { Method::DELETE });
        let path = vec!["messages", &id, "reactions", emoji];
        self.write(method, path, None, IdempotencyKey::Fresh).await?.json()
    }

    /// Marks a message and all later ones in its conversation as unread.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn unread_from(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::POST, vec!["messages", &id, "unread"], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }

    /// Pins or unpins a message and returns the updated message.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn pin(&self, id: u64, pinned: bool) -> Result<Message, ClientError> {
        let (id, method) = (id.to_string(), if pinned { Method::PUT } else { Method::DELETE });
        self.write(method, vec!["messages", &id, "pin"], None, IdempotencyKey::Fresh).await?.json()
    }

    /// Lists a conversation's pinned messages.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn pins(&self, of: &Target) -> Result<Vec<Message>, ClientError> {
        let [kind, name] = of.path();
        let page: Page<Message> = self.get(vec![kind, name, "pins"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Adds a message to the user's saved messages, or removes it.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn save(&self, id: u64, saved: bool) -> Result<(), ClientError> {
        let (id, method) = (id.to_string(), if saved { Method::PUT } else { Method::DELETE });
        self.write(method, vec!["messages", &id, "saved"], None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Lists the saved messages, newest first; `after` is the previous page's `next`.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn saved(
        &self,
        after: Option<&str>,
        limit: Option<u64>,
    ) -> Result<Page<Message>, ClientError> {
        self.get(vec!["me", "saved"], page_query(None, after, limit)).await
    }
}
