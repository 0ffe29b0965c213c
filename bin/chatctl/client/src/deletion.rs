//! Deleting a message for everyone, or hiding it for its reader.

use reqwest::Method;
use serde::Deserialize;

use crate::{Client, ClientError, Message, client::call::IdempotencyKey};

impl Client {
    /// Deletes a message, and returns it without its text. Another user's message is only hidden, unless `for_everyone`
    /// is set, which requires being a channel moderator. Repeating it succeeds.
    pub async fn delete_message(
        &self,
        id: u64,
        for_everyone: bool,
    ) -> Result<Message, ClientError> {
        #[derive(Deserialize)]
        struct Response {
            #[serde(flatten)]
            message: Message,
            hidden: Option<bool>,
        }
        // The author selects the route, because it never changes.
        let moderates = for_everyone && !self.is_own(&self.message(id).await?).await?;
        let id = id.to_string();
        let (method, path) = if moderates {
            (Method::POST, vec!["messages", &id, "remove"])
        } else {
            (Method::DELETE, vec!["messages", &id])
        };
        let Response { message, hidden } =
            self.write(method, path, None, IdempotencyKey::Fresh).await?.json()?;
        let hidden = match hidden {
            Some(hidden) => hidden,
            // A node of the previous release does not report it, and may have left another user's message readable.
            None => !for_everyone && !self.is_own(&message).await?,
        };
        Ok(Message { hidden, ..message })
    }

    async fn is_own(&self, message: &Message) -> Result<bool, ClientError> {
        Ok(message.author == self.me().await?.name)
    }
}
