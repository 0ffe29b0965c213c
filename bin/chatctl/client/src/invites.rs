//! Invite links.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{Client, ClientError, Page, client::call::IdempotencyKey, decimal};

/// An invite link.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Invitation {
    /// Its id.
    #[serde(deserialize_with = "decimal::deserialize", serialize_with = "decimal::serialize")]
    pub id: u64,
    /// The URL; returned only once, to its creator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// Maximum number of uses.
    #[serde(default)]
    pub uses: u32,
    /// Number of uses so far.
    #[serde(default)]
    pub used: u32,
    /// The expiry time.
    #[serde(default)]
    pub expires: String,
    /// The channels that invited users join.
    #[serde(default)]
    pub channels: Vec<String>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// The result of using an invite with an existing account.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct AcceptedInvite {
    /// The account's role afterwards.
    pub role: String,
    /// The invite's channels that the account is now in, as `#channel`.
    #[serde(default)]
    pub channels: Vec<String>,
}

impl Client {
    /// Joins the channels of an invite, or becomes the owner with the unused owner token. Takes a token or a link.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn accept_invite(&self, token: &str) -> Result<AcceptedInvite, ClientError> {
        let body = Some(json!({"token": token}));
        self.write(Method::POST, vec!["me", "invites"], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Creates an invite link.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn make_invite(
        &self,
        uses: Option<u32>,
        expires_in_s: Option<u64>,
        channels: &[String],
    ) -> Result<Invitation, ClientError> {
        let mut body = json!({"channels": channels});
        if let Some(uses) = uses {
            body["uses"] = uses.into();
        }
        if let Some(seconds) = expires_in_s {
            body["expires_in"] = seconds.into();
        }
        self.write(Method::POST, vec!["admin", "invites"], Some(body), IdempotencyKey::Fresh)
            .await?
            .json()
    }

    /// Lists active invites, newest first.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn invites(&self) -> Result<Vec<Invitation>, ClientError> {
        let page: Page<Invitation> = self.get(vec!["admin", "invites"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Revokes an invite.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn revoke_invite(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["admin", "invites", &id], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }
}
