//! Preferences that are shared by a user's devices.

use std::collections::BTreeMap;

use reqwest::Method;
use serde::Deserialize;
use serde_json::json;

use crate::{Client, ClientError, client::call::IdempotencyKey};

#[derive(Debug, Deserialize)]
struct Preferences {
    #[serde(default)]
    items: BTreeMap<String, String>,
}

impl Client {
    /// Pauses your notifications until an RFC 3339 time, or with `None` resumes them.
    pub async fn pause_notifications(&self, until: Option<&str>) -> Result<(), ClientError> {
        let body = Some(json!({"until": until}));
        self.write(Method::PUT, vec!["me", "pause"], body, IdempotencyKey::Fresh).await.map(drop)
    }

    /// Replaces the words that notify you. The preference `keywords` has them, separated by commas.
    pub async fn set_keywords(&self, keywords: &[String]) -> Result<(), ClientError> {
        let body = Some(json!({"keywords": keywords}));
        self.write(Method::PUT, vec!["me", "keywords"], body, IdempotencyKey::Fresh).await.map(drop)
    }

    /// Stores a preference shared by the user's devices; an empty value removes it.
    pub async fn set_preference(&self, key: &str, value: &str) -> Result<(), ClientError> {
        let body = Some(json!({"value": value}));
        self.write(Method::PUT, vec!["me", "preferences", key], body, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }

    /// Stores up to 32 preferences, all or none.
    pub async fn set_preferences(
        &self,
        items: &BTreeMap<String, String>,
    ) -> Result<(), ClientError> {
        let body = Some(json!({"items": items}));
        self.write(Method::PATCH, vec!["me", "preferences"], body, IdempotencyKey::Fresh)
            .await
            .map(drop)
    }

    /// Returns the user's preferences.
    pub async fn preferences(&self) -> Result<BTreeMap<String, String>, ClientError> {
        let response: Preferences = self.get(vec!["me", "preferences"], Vec::new()).await?;
        Ok(response.items)
    }
}
