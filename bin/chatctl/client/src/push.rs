//! The devices that receive the current user's push notifications. Only a browser can add one.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{Client, ClientError, Page, client::call::IdempotencyKey, decimal};

/// A device that receives push notifications.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct PushDevice {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// The client of its session, such as `Firefox on Android`, if the node knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<String>,
    /// The host name of its push service.
    #[serde(default)]
    pub service: String,
    /// The time when it was added.
    pub created: String,
    /// Whether it belongs to the requesting session.
    #[serde(default)]
    pub current: bool,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Client {
    /// Lists the account's devices.
    pub async fn push_devices(&self) -> Result<Vec<PushDevice>, ClientError> {
        let page: Page<PushDevice> = self.get(vec!["me", "push"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Stops the notifications to a device. Its session continues.
    pub async fn remove_push_device(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["me", "push", &id], None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Sends a test notification to a device. A retry through another node may send a second one.
    ///
    /// # Errors
    /// `push_failed` if the push service did not accept it. See also [`ClientError`].
    pub async fn test_push_device(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        let path = vec!["me", "push", &id, "test"];
        self.write(Method::POST, path, None, IdempotencyKey::Fresh).await?;
        Ok(())
    }
}
