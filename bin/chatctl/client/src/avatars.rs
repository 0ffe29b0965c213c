//! Avatars. The image is [uploaded](Client::upload) first.

use reqwest::Method;
use serde_json::json;

use crate::{Client, ClientError, Me, client::call::IdempotencyKey};

impl Client {
    /// Sets the avatar to an uploaded file, or removes it.
    pub async fn set_picture(&self, file: Option<u64>) -> Result<Me, ClientError> {
        let method = if file.is_some() { Method::PUT } else { Method::DELETE };
        let body = file.map(|file| json!({"file": file.to_string()}));
        self.write(method, vec!["me", "picture"], body, IdempotencyKey::Fresh).await?.json()
    }
}
