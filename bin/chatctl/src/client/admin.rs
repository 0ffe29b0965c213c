//! Cluster-wide settings, for owners and admins.

use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::{Client, call::IdempotencyKey};
use crate::{
    ClientError,
    types::{Registration, Settings},
};

impl Client {
    /// The settings.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn settings(&self) -> Result<Settings, ClientError> {
        self.settings_as().await
    }

    /// Returns the settings as `T`, which may have more fields than [`Settings`].
    pub(crate) async fn settings_as<T: DeserializeOwned>(&self) -> Result<T, ClientError> {
        self.get(vec!["admin", "settings"], Vec::new()).await
    }

    /// Updates the given settings and returns all settings.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn set_settings(
        &self,
        registration: Option<Registration>,
        erase_within_s: Option<u64>,
    ) -> Result<Settings, ClientError> {
        let change = json!({"registration": registration, "erase_within": erase_within_s});
        self.change_settings(given(change)).await
    }

    /// Updates the given keys and returns all settings.
    pub(crate) async fn change_settings<T: DeserializeOwned>(
        &self,
        change: Map<String, Value>,
    ) -> Result<T, ClientError> {
        let path = vec!["admin", "settings"];
        self.write(Method::PATCH, path, Some(change.into()), IdempotencyKey::Fresh).await?.json()
    }
}

/// Drops the `null` values of an object: a node rejects unknown keys even if they are `null`.
pub(crate) fn given(object: Value) -> Map<String, Value> {
    let Value::Object(mut keys) = object else { return Map::new() };
    keys.retain(|_, value| !value.is_null());
    keys
}
