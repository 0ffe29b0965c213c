//! Emoji reactions to messages.

use reqwest::Method;

use crate::{Client, ClientError, Message, client::call::IdempotencyKey};

impl Client {
    /// Adds or removes a reaction and returns the updated message.
    pub async fn react(&self, id: u64, emoji: &str, add: bool) -> Result<Message, ClientError> {
        let (id, method) = (id.to_string(), if add { Method::PUT } else { Method::DELETE });
        let path = vec!["messages", &id, "reactions", emoji];
        self.write(method, path, None, IdempotencyKey::Fresh).await?.json()
    }
}
