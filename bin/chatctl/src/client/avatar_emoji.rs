//! Avatars and custom emoji. Both start as an [uploaded](Client::upload) file.

use reqwest::Method;
use serde_json::json;

use super::{Client, call::IdempotencyKey};
use crate::{
    ClientError,
    types::{Me, Page, TeamEmoji},
};

impl Client {
    /// Sets the avatar to an uploaded file, or removes it.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn set_picture(&self, file: Option<u64>) -> Result<Me, ClientError> {
        let method = if file.is_some() { Method::PUT } else { Method::DELETE };
        let body = file.map(|file| json!({"file": file.to_string()}));
        self.write(method, vec!["me", "picture"], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Lists the custom emoji, sorted by name.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn emoji(&self) -> Result<Vec<TeamEmoji>, ClientError> {
        let page: Page<TeamEmoji> = self.get(vec!["emoji"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Adds an uploaded file as a custom emoji.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn add_emoji(&self, name: &str, file: u64) -> Result<TeamEmoji, ClientError> {
        let body = Some(json!({"file": file.to_string()}));
        self.write(Method::PUT, vec!["emoji", name], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Removes a custom emoji.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn remove_emoji(&self, name: &str) -> Result<(), ClientError> {
        self.write(Method::DELETE, vec!["emoji", name], None, IdempotencyKey::Fresh).await.map(drop)
    }

    /// Discards an unused upload.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn drop_file(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["files", &id], None, IdempotencyKey::Fresh).await.map(drop)
    }
}
