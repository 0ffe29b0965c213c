//! API tokens. To use one, set [`Options::token`](crate::Options::token).

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{
    Client, ClientError, Page, Secret, client::call::IdempotencyKey, decimal,
    pagination::page_query,
};

/// The scope of a new API token. No scope allows administration.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq, Serialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum TokenScope {
    /// Reads only.
    Read,
    /// Reads, and the writes of everyday chat.
    #[default]
    Write,
}

/// An API token.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ApiToken {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// A description of its use.
    pub label: String,
    /// `read` or `write`.
    pub scope: String,
    /// The bot that it acts as; `None` for the current user's own token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bot: Option<String>,
    /// The creation time.
    pub created: String,
    /// The expiry time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<String>,
    /// The time of its last use: exact for writes, and within an hour for reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_used: Option<String>,
    /// The bearer token; returned only once, to its creator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<Secret>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Client {
    /// Creates an API token for the current user, or for a bot that they manage.
    pub async fn create_token(
        &self,
        label: &str,
        scope: TokenScope,
        bot: Option<&str>,
        expires_in_s: Option<u64>,
    ) -> Result<ApiToken, ClientError> {
        let mut body = json!({"label": label, "scope": scope});
        if let Some(bot) = bot {
            body["bot"] = bot.into();
        }
        if let Some(seconds) = expires_in_s {
            body["expires_in"] = seconds.into();
        }
        self.write(Method::POST, vec!["tokens"], Some(body), IdempotencyKey::Fresh).await?.json()
    }

    /// Lists the API tokens of the current user and their bots; `after` is the previous page's `next`.
    pub async fn tokens(
        &self,
        after: Option<&str>,
        limit: Option<u64>,
    ) -> Result<Page<ApiToken>, ClientError> {
        self.get(vec!["tokens"], page_query(None, after, limit)).await
    }

    /// Revokes an API token and closes its connections.
    pub async fn revoke_token(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["tokens", &id], None, IdempotencyKey::Fresh).await?;
        Ok(())
    }
}
