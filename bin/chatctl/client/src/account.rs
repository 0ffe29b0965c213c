//! The current user's account and profile.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{Client, ClientError, client::call::IdempotencyKey};

/// The current user's account.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Me {
    /// The name.
    pub name: String,
    /// `owner`, `admin`, `member` or `guest`.
    pub role: String,
    /// Unread messages.
    #[serde(default)]
    pub unread: u64,
    /// The end of a guest's access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

impl Client {
    /// Returns the current user's account.
    pub async fn me(&self) -> Result<Me, ClientError> {
        self.get(vec!["me"], Vec::new()).await
    }

    /// Updates the profile fields `display_name`, `status` and `status_until`.
    pub async fn set_profile(&self, change: Value) -> Result<Me, ClientError> {
        self.write(Method::PATCH, vec!["me"], Some(change), IdempotencyKey::Fresh).await?.json()
    }

    /// Permanently deletes the account and, with `erase_messages`, its messages.
    pub async fn delete_account(
        &self,
        password: &str,
        erase_messages: bool,
    ) -> Result<(), ClientError> {
        self.delete_me(json!({"password": password, "erase_messages": erase_messages})).await
    }

    /// Like [`delete_account`](Self::delete_account), for a session that is
    /// [`confirmed`](crate::AccountSecurity::confirmed).
    pub async fn delete_account_confirmed(&self, erase_messages: bool) -> Result<(), ClientError> {
        self.delete_me(json!({"erase_messages": erase_messages})).await
    }

    async fn delete_me(&self, body: Value) -> Result<(), ClientError> {
        self.write(Method::DELETE, vec!["me"], Some(body), IdempotencyKey::Fresh).await?;
        self.set_token(None);
        Ok(())
    }
}
