//! Invite links.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{Client, ClientError, Page, client::call::IdempotencyKey, decimal};

/// An invite link.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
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
    /// Its creator.
    #[serde(default)]
    pub by: String,
    /// Whether it creates guests.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub guest: bool,
    /// The end of those guests' access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
    /// The address to which its link is mailed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    /// The progress of that mail: `waiting`, `sent` or `refused`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delivery: Option<String>,
    /// The reason why the relay has not accepted that mail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delivery_error: Option<String>,
    /// The reason why nobody can join with it for now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<crate::Problem>,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// The terms of a new invite. The default admits one member for seven days.
#[derive(Clone, Debug, Default, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct InviteTerms {
    /// Maximum number of uses. A mailed invite must not set it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uses: Option<u32>,
    /// Seconds until the invite expires.
    #[serde(rename = "expires_in", skip_serializing_if = "Option::is_none")]
    pub expires_in_s: Option<u64>,
    /// The channels that invited users join. A guest invite needs one.
    pub channels: Vec<String>,
    /// Whether it creates guests.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub guest: bool,
    /// The end of the guests' access, in RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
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
    pub async fn accept_invite(&self, token: &str) -> Result<AcceptedInvite, ClientError> {
        let body = Some(json!({"token": token}));
        self.write(Method::POST, vec!["me", "invites"], body, IdempotencyKey::Fresh).await?.json()
    }

    /// Creates an invite link.
    pub async fn create_invite(&self, terms: &InviteTerms) -> Result<Invitation, ClientError> {
        self.write(
            Method::POST,
            vec!["admin", "invites"],
            Some(json!(terms)),
            IdempotencyKey::Fresh,
        )
        .await?
        .json()
    }

    /// Lists active invites, newest first.
    pub async fn invites(&self) -> Result<Vec<Invitation>, ClientError> {
        let page: Page<Invitation> = self.get(vec!["admin", "invites"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Revokes an invite.
    pub async fn revoke_invite(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["admin", "invites", &id], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }
}
