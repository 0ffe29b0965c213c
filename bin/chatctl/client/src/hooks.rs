//! Incoming webhooks: Slack-compatible URLs that post to one channel.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    Client, ClientError, Page, Secret,
    client::call::{Body, Call, IdempotencyKey},
    decimal,
    pagination::page_query,
};

/// An incoming webhook.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Hook {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// A description of its use.
    pub label: String,
    /// The bot that posts.
    pub bot: String,
    /// The channel's name, without `#`; `None` if the reader can no longer see the channel.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channel: Option<String>,
    /// Whether it can post: its bot is an active member of the channel, which is not archived.
    #[serde(default)]
    pub active: bool,
    /// The creation time.
    pub created: String,
    /// The time of its last use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_used: Option<String>,
    /// The URL; returned only once, to its creator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<Secret>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Client {
    /// Creates an incoming webhook. Without `bot`, a bot that is named after the label is used or created.
    pub async fn create_hook(
        &self,
        channel: &str,
        label: &str,
        bot: Option<&str>,
    ) -> Result<Hook, ClientError> {
        let mut body = json!({"channel": channel, "label": label});
        if let Some(bot) = bot {
            body["bot"] = bot.into();
        }
        self.write(Method::POST, vec!["hooks"], Some(body), IdempotencyKey::Fresh).await?.json()
    }

    /// Lists incoming webhooks; `after` is the previous page's `next`.
    pub async fn hooks(
        &self,
        after: Option<&str>,
        limit: Option<u64>,
    ) -> Result<Page<Hook>, ClientError> {
        self.get(vec!["hooks"], page_query(None, after, limit)).await
    }

    /// Revokes an incoming webhook.
    pub async fn revoke_hook(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["hooks", &id], None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Posts a Slack payload through an incoming webhook, with failover. `token` is the last segment of its URL.
    pub async fn post_to_hook(&self, token: &str, payload: Value) -> Result<(), ClientError> {
        let call = Call {
            method: Method::POST,
            path: vec!["hooks", token],
            query: Vec::new(),
            body: Some(Body::Json(payload)),
            key: IdempotencyKey::Fresh,
            anonymous: true,
        };
        self.call(&call).await?;
        Ok(())
    }
}
