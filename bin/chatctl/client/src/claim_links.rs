//! Claim links, with which people take over their imported accounts.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{Client, ClientError, Page, client::call::IdempotencyKey};

/// A single-use link to an imported account. [`Client::reset_password`] accepts it.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ClaimLink {
    /// The username.
    pub user: String,
    /// The display name, if set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub display_name: Option<String>,
    /// The URL.
    pub url: String,
    /// The expiry time, in RFC 3339.
    pub expires: String,
}

impl Client {
    /// Issues a claim link for each of `users`, or for every unclaimed account if `users` is empty. It replaces the
    /// account's earlier link. Claimed and suspended accounts get none. Only owners can issue links.
    pub async fn claim_links(&self, users: &[String]) -> Result<Vec<ClaimLink>, ClientError> {
        let mut links = Vec::new();
        for users in users.chunks(chat::import::CLAIM_LINKS_PER_COMMAND_MAX) {
            links.extend(self.claim_links_page(json!({"users": users})).await?.items);
        }
        let mut request = users.is_empty().then(|| json!({}));
        while let Some(body) = request {
            let page = self.claim_links_page(body).await?;
            links.extend(page.items);
            request = page.next.map(|after| json!({"after": after}));
        }
        Ok(links)
    }

    async fn claim_links_page(&self, body: Value) -> Result<Page<ClaimLink>, ClientError> {
        let path = vec!["admin", "claim-links"];
        self.write(Method::POST, path, Some(body), IdempotencyKey::Fresh).await?.json()
    }
}
