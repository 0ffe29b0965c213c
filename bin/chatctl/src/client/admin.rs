//! What owners and admins say for the whole cluster.

use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::{Client, call::Key};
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

    /// The settings, for a reader of more than [`Settings`] has.
    pub(crate) async fn settings_as<T: DeserializeOwned>(&self) -> Result<T, ClientError> {
        self.get(vec!["admin", "settings"], Vec::new()).await
    }

    /// Changes the settings that are given, and gives all of them.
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

    /// Changes the settings of these keys, and gives all of them.
    pub(crate) async fn change_settings<T: DeserializeOwned>(
        &self,
        change: Map<String, Value>,
    ) -> Result<T, ClientError> {
        let path = vec!["admin", "settings"];
        self.write(Method::PATCH, path, Some(change.into()), Key::Fresh).await?.json()
    }
}

/// The keys of an object that have a value: a node refuses a key that it does not know, even as `null`.
pub(crate) fn given(object: Value) -> Map<String, Value> {
    let Value::Object(mut keys) = object else { return Map::new() };
    keys.retain(|_, value| !value.is_null());
    keys
}
