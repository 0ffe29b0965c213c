//! Bot accounts and their outgoing webhooks.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{Client, ClientError, Page, Secret, client::call::IdempotencyKey};

/// A bot, as admins see it.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Bot {
    /// Its username.
    pub name: String,
    /// Its display name, if set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    /// The admin who creates its tokens and sets its URLs.
    #[serde(default)]
    pub manager: String,
    /// Whether the manager has been demoted, suspended or deleted.
    #[serde(default)]
    pub unmanaged: bool,
    /// The number of its incoming webhooks that cannot post, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped_hooks: Option<u64>,
    /// Whether it is suspended.
    #[serde(default)]
    pub suspended: bool,
    /// Its outgoing webhook.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhook: Option<OutgoingWebhook>,
    /// The methods of Slack's Web API that it has called and that Holdfast lacks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown_methods: Vec<String>,
    /// The reason why it does not work.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<crate::Problem>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A bot's outgoing webhook. Nodes never return its URL.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct OutgoingWebhook {
    /// The trigger: `all`, `mention` or `word:WORD`.
    pub on: String,
    /// Whether deliveries wait until it is resumed.
    #[serde(default)]
    pub paused: bool,
    /// The last reported attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_result: Option<DeliveryResult>,
    /// The time since which every attempt has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing_since: Option<String>,
}

/// The result of an attempt to deliver to an outgoing webhook.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct DeliveryResult {
    /// The timestamp.
    pub time: String,
    /// Whether the receiver accepted the delivery.
    pub ok: bool,
    /// The receiver's HTTP status, if it responded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// Otherwise `not_allowed`, `dns`, `certificate`, `connection`, `timeout` or `no_seal_key`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The credentials with which a receiver authenticates the cluster's requests.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct SigningSecret {
    /// The Standard Webhooks secret, `whsec_…`.
    pub secret: Secret,
    /// For a slash command: the value of Slack's `token` form field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<Secret>,
}

impl Client {
    /// Lists all bots, oldest first.
    pub async fn bots(&self) -> Result<Vec<Bot>, ClientError> {
        let page: Page<Bot> = self.get(vec!["bots"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Creates a bot that the current user manages.
    pub async fn create_bot(
        &self,
        name: &str,
        display_name: Option<&str>,
    ) -> Result<Bot, ClientError> {
        let mut body = json!({"name": name});
        if let Some(display_name) = display_name {
            body["display_name"] = display_name.into();
        }
        self.write(Method::POST, vec!["bots"], Some(body), IdempotencyKey::Fresh).await?.json()
    }

    /// Gives a bot another manager, which revokes its API tokens, outgoing webhook and slash commands.
    pub async fn transfer_bot(&self, name: &str, manager: &str) -> Result<Bot, ClientError> {
        let body = Some(json!({"manager": manager}));
        self.write(Method::PATCH, vec!["bots", name], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Permanently deletes a bot. Its messages remain.
    pub async fn delete_bot(&self, name: &str) -> Result<(), ClientError> {
        self.write(Method::DELETE, vec!["bots", name], None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Sets a bot's outgoing webhook, resumes it, and returns a new secret. `on` is `all`, `mention` or `word:WORD`.
    pub async fn set_webhook(
        &self,
        bot: &str,
        url: &str,
        on: &str,
    ) -> Result<SigningSecret, ClientError> {
        let (path, body) = (vec!["bots", bot, "webhook"], json!({"url": url, "on": on}));
        self.write(Method::PUT, path, Some(body), IdempotencyKey::Fresh).await?.json()
    }

    /// Pauses or resumes a bot's outgoing webhook.
    pub async fn set_webhook_paused(&self, bot: &str, paused: bool) -> Result<(), ClientError> {
        let (path, body) = (vec!["bots", bot, "webhook"], json!({"paused": paused}));
        self.write(Method::PATCH, path, Some(body), IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Removes a bot's outgoing webhook.
    pub async fn remove_webhook(&self, bot: &str) -> Result<(), ClientError> {
        let path = vec!["bots", bot, "webhook"];
        self.write(Method::DELETE, path, None, IdempotencyKey::Fresh).await?;
        Ok(())
    }
}
