//! Read markers: how far a user has read each conversation.

use reqwest::Method;
use serde_json::json;

use crate::{Client, ClientError, Target, client::call::IdempotencyKey};

impl Client {
    /// Advances the read marker to this `seq`; it never moves back.
    pub async fn mark_read(&self, of: &Target, upto: u64) -> Result<(), ClientError> {
        let [kind, name] = of.path();
        let body = Some(json!({"upto": upto}));
        self.write(Method::POST, vec![kind, name, "read"], body, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Marks all conversations and followed threads as read.
    pub async fn mark_all_read(&self) -> Result<(), ClientError> {
        self.write(Method::POST, vec!["read-all"], None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Marks a message and all later ones in its conversation as unread.
    pub async fn unread_from(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::POST, vec!["messages", &id, "unread"], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }
}
