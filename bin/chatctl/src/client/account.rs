//! The current user's account and sessions.

use reqwest::Method;
use serde_json::json;

use super::{Client, call::IdempotencyKey};
use crate::{
    ClientError,
    types::{Login, Me, Page},
};

impl Client {
    /// Returns the current user's account.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn me(&self) -> Result<Me, ClientError> {
        self.get(vec!["me"], Vec::new()).await
    }

    /// Lists the account's sessions.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn logins(&self) -> Result<Vec<Login>, ClientError> {
        let page: Page<Login> = self.get(vec!["me", "sessions"], Vec::new()).await?;
        Ok(page.items)
    }

    /// Revokes one of the account's sessions.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn end_login(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["me", "sessions", &id], None, IdempotencyKey::Fresh)
            .await?;
        Ok(())
    }

    /// Changes the password and revokes all other sessions.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn set_password(&self, present: &str, new: &str) -> Result<(), ClientError> {
        let body = Some(json!({"password": present, "new_password": new}));
        self.write(Method::PUT, vec!["me", "password"], body, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Permanently deletes the account and, with `erase_messages`, its messages.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn delete_account(
        &self,
        password: &str,
        erase_messages: bool,
    ) -> Result<(), ClientError> {
        let body = Some(json!({"password": password, "erase_messages": erase_messages}));
        self.write(Method::DELETE, vec!["me"], body, IdempotencyKey::Fresh).await?;
        self.set_token(None);
        Ok(())
    }
}
