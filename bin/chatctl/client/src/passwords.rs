//! Password changes and reset links.

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::{Client, ClientError, LoginResponse, client::call::IdempotencyKey};

/// A single-use password reset link.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ResetLink {
    /// The URL.
    pub link: String,
    /// The expiry time.
    #[serde(default)]
    pub expires: String,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A reset of one of the current user's credentials by another person.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ResetNotice {
    /// `password` if that person's reset link was used, `second_factor` if they removed it, or `rescue` if a link from a
    /// node's host has reset both.
    pub kind: String,
    /// That person's username; empty for `rescue`.
    #[serde(default)]
    pub by: String,
    /// The time of the reset.
    pub time: String,
}

impl Client {
    /// Changes the password and revokes all other sessions.
    pub async fn set_password(&self, current: &str, new: &str) -> Result<(), ClientError> {
        let body = Some(json!({"password": current, "new_password": new}));
        self.write(Method::PUT, vec!["me", "password"], body, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Like [`set_password`](Self::set_password), for a session that is
    /// [`confirmed`](crate::AccountSecurity::confirmed). The account need not have a password yet.
    pub async fn set_password_confirmed(&self, new: &str) -> Result<(), ClientError> {
        let body = Some(json!({"new_password": new}));
        self.write(Method::PUT, vec!["me", "password"], body, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Creates a single-use password reset link. Owners only.
    pub async fn open_reset(&self, name: &str) -> Result<ResetLink, ClientError> {
        let path = vec!["admin", "users", name, "reset"];
        self.write(Method::POST, path, None, IdempotencyKey::Fresh).await?.json()
    }

    /// Mails a password reset link to a user's confirmed address.
    pub async fn mail_reset(&self, name: &str) -> Result<(), ClientError> {
        let path = vec!["admin", "users", name, "reset", "email"];
        self.write(Method::POST, path, None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Revokes a user's unused password-reset link.
    pub async fn revoke_reset(&self, name: &str) -> Result<(), ClientError> {
        let path = vec!["admin", "users", name, "reset"];
        self.write(Method::DELETE, path, None, IdempotencyKey::Fresh).await?;
        Ok(())
    }

    /// Sets a new password with a reset link or a claim link, and logs in.
    pub async fn reset_password(
        &self,
        link: &str,
        new: &str,
    ) -> Result<LoginResponse, ClientError> {
        self.authenticate("reset", json!({"token": link, "new_password": new})).await
    }
}
