//! Custom emoji. The image is [uploaded](Client::upload) first.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{Client, ClientError, Page, client::call::IdempotencyKey, decimal};

/// A custom emoji, used as `:name:` in messages and reactions.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct TeamEmoji {
    /// The name, without colons.
    pub name: String,
    /// The file id of its image.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub file: u64,
    /// The user who added it.
    #[serde(default)]
    pub by: String,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Client {
    /// Lists the custom emoji, sorted by name.
    pub async fn emoji(&self) -> Result<Vec<TeamEmoji>, ClientError> {
        let page: Page<TeamEmoji> = self.get(vec!["emoji"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Adds an uploaded file as a custom emoji.
    pub async fn add_emoji(&self, name: &str, file: u64) -> Result<TeamEmoji, ClientError> {
        let body = Some(json!({"file": file.to_string()}));
        self.write(Method::PUT, vec!["emoji", name], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Removes a custom emoji.
    pub async fn remove_emoji(&self, name: &str) -> Result<(), ClientError> {
        self.write(Method::DELETE, vec!["emoji", name], None, IdempotencyKey::Fresh).await.map(drop)
    }
}
