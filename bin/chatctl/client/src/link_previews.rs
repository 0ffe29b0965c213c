//! Link previews.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{Client, ClientError, Message, client::call::IdempotencyKey};

/// The preview of a link in a message.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct LinkPreview {
    /// The link.
    pub url: String,
    /// The page's title.
    pub title: String,
    /// Additional fields, such as `site`, `description` and `image`.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Client {
    /// Returns the previews of a message's links.
    pub async fn link_previews(&self, id: u64) -> Result<Vec<LinkPreview>, ClientError> {
        #[derive(Deserialize)]
        struct WithPreviews {
            #[serde(default)]
            previews: Vec<LinkPreview>,
        }
        let message: WithPreviews = self.get(vec!["messages", &id.to_string()], Vec::new()).await?;
        Ok(message.previews)
    }

    /// Removes the link previews of one of your messages, and returns it.
    pub async fn remove_link_previews(&self, id: u64) -> Result<Message, ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["messages", &id, "previews"], None, IdempotencyKey::Fresh)
            .await?
            .json()
    }
}
