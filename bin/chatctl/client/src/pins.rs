//! Pinned messages.

use reqwest::Method;

use crate::{Client, ClientError, Message, Page, Target, client::call::IdempotencyKey};

impl Client {
    /// Pins or unpins a message and returns the updated message.
    pub async fn pin(&self, id: u64, pinned: bool) -> Result<Message, ClientError> {
        let (id, method) = (id.to_string(), if pinned { Method::PUT } else { Method::DELETE });
        self.write(method, vec!["messages", &id, "pin"], None, IdempotencyKey::Fresh).await?.json()
    }

    /// Lists a conversation's pinned messages.
    pub async fn pins(&self, of: &Target) -> Result<Vec<Message>, ClientError> {
        let [kind, name] = of.path();
        let page: Page<Message> = self.get(vec![kind, name, "pins"], Vec::new()).await?;
        Ok(page.items)
    }
}
