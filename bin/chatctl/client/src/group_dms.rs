//! Group DMs: direct messages among several users.

use reqwest::Method;
use serde_json::json;

use crate::{Channel, Client, ClientError, client::call::IdempotencyKey};

impl Client {
    /// Returns the group DM with these users, creating it if necessary.
    pub async fn open_group(&self, users: &[String]) -> Result<Channel, ClientError> {
        let body = Some(json!({"users": users}));
        self.write(Method::POST, vec!["groups"], body, IdempotencyKey::Fresh).await?.json()
    }
}
